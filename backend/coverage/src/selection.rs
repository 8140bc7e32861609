//! Which source files are the user's.

/// Parts of the paths of standard libraries, dependencies and generated code.
const FOREIGN: [&str; 18] = [
    "/rustc/",
    "/rust/deps/",
    "/rustlib/",
    "/.cargo/",
    "/cargo/registry/",
    "/usr/include/",
    "/usr/local/include/",
    "/usr/lib/",
    "/include/c++/",
    "/lib/python",
    "/site-packages/",
    "/vendor/",
    "/third_party/",
    "/_deps/",
    "/chaos_reporter.",
    ".pb.",
    "_pb2",
    "<",
];

/// The texts of which a path must have one. Without any, each path counts that is not foreign.
#[derive(Clone, Debug, Default)]
pub struct Selection(pub Vec<String>);

impl Selection {
    pub(crate) fn is_default(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has(&self, path: &str) -> bool {
        match self.is_default() {
            true => !FOREIGN.iter().any(|part| path.contains(part)),
            false => self.0.iter().any(|part| path.contains(part.trim_start_matches("./"))),
        }
    }

    /// For the agent in Python: `+` before a part that selects a path, and `-` before one that excludes it.
    #[must_use]
    pub fn rules(&self) -> Vec<String> {
        match self.is_default() {
            true => FOREIGN.iter().map(|part| format!("-{part}")).collect(),
            false => {
                self.0.iter().map(|part| format!("+{}", part.trim_start_matches("./"))).collect()
            }
        }
    }
}
