//! What a kernel build needs of the machine, and how each distribution installs it.

use super::command::run;
use super::error::{BuildError, in_file};
use chaos_plan::interrupt::Interrupt;
use std::fs;
use std::path::Path;
use std::process::Command;

const INSTALLERS: [(&str, &str); 3] = [("apt", "install"), ("dnf", "install"), ("pacman", "-S")];

struct Tool {
    name: &'static str,
    /// For each of the [`INSTALLERS`].
    packages: [&'static str; 3],
}

const fn program(name: &'static str) -> Tool {
    Tool { name, packages: [name; 3] }
}

const PROGRAMS: [Tool; 11] = [
    program("gcc"),
    program("make"),
    program("flex"),
    program("bison"),
    program("bc"),
    program("perl"),
    program("tar"),
    Tool { name: "xz", packages: ["xz-utils", "xz", "xz"] },
    Tool { name: "strip", packages: ["binutils"; 3] },
    Tool { name: "cmp", packages: ["diffutils"; 3] },
    Tool { name: "find", packages: ["findutils"; 3] },
];
const CURL: Tool = program("curl");
/// The kernel is linked statically.
const STATIC_LIBC: Tool = Tool { name: "libc.a", packages: ["libc6-dev", "glibc-static", "glibc"] };

/// Names all that is missing at once.
pub(super) fn check(
    needs_curl: bool,
    work: &Path,
    interrupt: &Interrupt,
) -> Result<(), BuildError> {
    let programs = PROGRAMS.iter().chain(needs_curl.then_some(&CURL));
    let mut missing: Vec<_> = programs.filter(|tool| !is_installed(tool.name)).collect();
    fs::write(work.join("static.c"), "int main(void) { return 0; }\n").map_err(in_file(work))?;
    if run(interrupt, Command::new("gcc").args(["-static", "static.c"]).current_dir(work)).is_err()
    {
        missing.push(&STATIC_LIBC);
    }
    if missing.is_empty() { Ok(()) } else { Err(BuildError::Tools(advice(&missing))) }
}

fn is_installed(program: &str) -> bool {
    which::which(program).is_ok()
}

/// With the command of this machine's package manager, or with all if it has none of them.
fn advice(missing: &[&Tool]) -> String {
    let names: Vec<_> = missing.iter().map(|tool| format!("`{}`", tool.name)).collect();
    let mut text = format!("building the kernel needs {}. As root, run:", names.join(", "));
    let has_none = !INSTALLERS.iter().any(|(installer, _)| is_installed(installer));
    for (index, (installer, verb)) in INSTALLERS.iter().enumerate() {
        if has_none || is_installed(installer) {
            let packages: Vec<_> = missing.iter().map(|tool| tool.packages[index]).collect();
            text += &format!("\n  {installer} {verb} {}", packages.join(" "));
        }
    }
    text
}
