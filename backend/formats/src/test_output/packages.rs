//! Names the package of the tests that follow. Tests of Go and Rust have names that are unique only within one.

/// `chaos test` prints this and the name of a package before each test program, if there are several.
pub const PACKAGE_HEADING: &str = "chaos: testing ";

const MAX_PROGRAMS: usize = 10_000;

/// The test programs that Cargo has announced.
#[derive(Default)]
pub(super) struct Packages {
    paths: Vec<String>,
}

impl Packages {
    /// The package that begins with this line. `is_in_program` says whether a test may have printed it.
    pub(super) fn line(&mut self, line: &str, is_in_program: bool) -> Option<String> {
        // A program that crashed may not have finished its last line.
        if let Some((_, package)) = line.split_once(PACKAGE_HEADING) {
            return Some(package.to_owned());
        } else if is_in_program {
            return None;
        }
        // `     Running unittests src/lib.rs (target/debug/deps/store-0123456789abcdef)`
        let (_, path) = line.strip_circumfix("     Running ", ')')?.rsplit_once(" (")?;
        let name = target(path);
        let earlier = self.paths.iter().take_while(|known| *known != path);
        let namesakes = earlier.filter(|known| target(known) == name).count();
        if self.paths.len() < MAX_PROGRAMS && !self.paths.iter().any(|known| known == path) {
            self.paths.push(path.to_owned());
        }
        Some(match namesakes {
            0 => name.to_owned(),
            _ => format!("{name} #{}", namesakes + 1),
        })
    }
}

/// The name of one of Cargo's programs without its hash, which depends on the flags of the build.
pub fn target(path: &str) -> &str {
    let file = path.rsplit_once('/').map_or(path, |(_, file)| file);
    file.rsplit_once('-').map_or(file, |(name, _)| name)
}
