//! Separates a program's own frames from those of libraries, and from functions that only raise their caller's error.

use super::parse::rust_calls;
use super::{Frame, name};

/// Parts of the paths of libraries and runtimes.
const LIBRARIES: [&str; 14] = [
    "site-packages/",
    "dist-packages/",
    "/lib/python2",
    "/lib/python3",
    "/lib64/python3",
    "<frozen ",
    "node_modules/",
    "/pkg/mod/",
    "/rustc/",
    "cargo/registry/",
    "cargo/git/",
    "library/std/src/",
    "library/core/src/",
    "library/alloc/src/",
];
/// Common libraries of the JVM, for traces that do not show the program's `main`.
const PACKAGES: [&str; 22] = [
    "akka.",
    "ch.qos.",
    "clojure.",
    "com.fasterxml.",
    "com.google.",
    "com.mongodb.",
    "com.mysql.",
    "com.rabbitmq.",
    "com.zaxxer.",
    "io.grpc.",
    "io.lettuce.",
    "io.quarkus.",
    "io.vertx.",
    "jakarta.",
    "kotlinx.",
    "okhttp3.",
    "okio.",
    "org.apache.",
    "org.eclipse.",
    "org.hibernate.",
    "org.postgresql.",
    "redis.clients.",
];

impl Frame {
    pub fn is_in_library(&self) -> bool {
        let is_compiled = self.path.ends_with(".go") || self.path.ends_with(".rs");
        // With Go's `-trimpath`, only the version marks a dependency.
        let is_dependency =
            is_compiled && (self.path.contains("/vendor/") || self.path.contains("@v"));
        self.is_runtime
            || is_dependency
            || self.path.starts_with("node:")
            || LIBRARIES.iter().any(|part| self.path.contains(part))
    }

    /// A method of the JVM, without its module and class loader.
    fn method(&self) -> Option<&str> {
        let is_jvm = [".java", ".kt", ".scala", ".clj"].iter().any(|end| self.path.ends_with(end));
        if is_jvm { self.function.rsplit('/').next() } else { None }
    }

    /// `example` in `com.example.shop.Main.main`.
    fn organization(&self) -> Option<&str> {
        let (domain, rest) = self.method()?.split_once('.')?;
        if ["com", "org", "net", "io", "dev"].contains(&domain) {
            rest.split('.').next()
        } else {
            None
        }
    }

    fn is_in_known_package(&self) -> bool {
        self.method()
            .is_some_and(|method| PACKAGES.iter().any(|package| method.starts_with(package)))
    }
}

/// The program's own frames, the innermost first.
pub(super) fn own_frames(frames: &[Frame]) -> Vec<&Frame> {
    let mut own: Vec<_> = frames.iter().filter(|frame| !frame.is_in_library()).collect();
    // Otherwise the program under test is itself one of those projects.
    if own.iter().any(|frame| !frame.is_in_known_package()) {
        own.retain(|frame| !frame.is_in_known_package());
    }
    let is_main = |frame: &&Frame| frame.method().is_some_and(|method| method.ends_with(".main"));
    if let Some(main) = own.iter().copied().find(is_main) {
        own.retain(|frame| {
            frame.organization().is_none() || frame.organization() == main.organization()
        });
    }
    own
}

/// Whether a function only raises its caller's error, as `must` and `failOnError` do, but not `mustLoadConfig`.
pub(super) fn is_assertion(function: &str) -> bool {
    const VERBS: &str = "abort assert bug check die ensure expect fail fatal invariant must panic \
        raise require throw unreachable unwrap";
    const ENDS: &str = "f ln ok err error iferr iferror onerr onerror noerr noerror nil notnil \
        notnull true false that eq equal equals state if on";
    let name = name(function).unwrap_or_default().to_lowercase().replace('_', "");
    let name = name.trim_end_matches(|c: char| c.is_ascii_digit());
    let mut rests = VERBS.split(' ').filter_map(|verb| name.strip_prefix(verb));
    ["handleerr", "handleerror", "ordie"].contains(&name)
        || rests.any(|rest| rest.is_empty() || ENDS.split(' ').any(|end| end == rest))
}

/// The innermost own function of the Rust panic in the first line, if it has a backtrace.
pub(super) fn rust_function(lines: &[&str]) -> Option<String> {
    let is_own = |(symbol, frame): &(&str, Option<Frame>)| {
        let root =
            symbol.trim_start_matches(['<', '&']).split([':', '[']).next().unwrap_or_default();
        // `<usize as core::slice::SliceIndex>::index` has no crate of its own.
        let is_standard =
            ["std", "core", "alloc", "__rustc"].contains(&root) || root.contains(" as ");
        symbol.contains("::")
            && !is_standard
            && !is_assertion(symbol)
            && !frame.as_ref().is_some_and(Frame::is_in_library)
    };
    name(rust_calls(lines).into_iter().find(is_own)?.0)
}
