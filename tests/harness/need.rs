//! What a test may require of the machine.

use chaos_cli::process::find_program;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

/// A requirement of a test. `.ci/run` must provide each one that a test names.
#[derive(Clone, Copy)]
pub(crate) enum Need {
    /// Nodes can run in network namespaces.
    Namespaces,
    /// Exact runs work.
    Kernel,
    /// Exact runs take the fast path, which needs a CPU with memory protection keys.
    FastPath,
    Root,
    /// File systems can be mounted in a new mount namespace.
    Mounts,
    /// Root can switch to an unprivileged user, who may create user namespaces.
    UnprivilegedNamespaces,
    /// Chromium or Chrome.
    Browser,
    /// `python3` in `PATH`.
    Python,
    /// A module of the system's Python, `/usr/bin/python3`.
    PythonModule(&'static str),
    /// A program in `PATH`, or at an absolute path.
    Program(&'static str),
    /// Anything else. The error says what is missing.
    Check(fn() -> Result<(), String>),
}

impl Need {
    /// The error says what is missing.
    pub(crate) fn check(self) -> Result<(), String> {
        let (met, what) = match self {
            Need::Namespaces => {
                let refused = doctor().lines().any(|line| line.starts_with("missing  namespaces"));
                (!refused, "network namespaces, see `chaos doctor`".to_owned())
            }
            Need::Kernel => {
                let works = doctor().lines().any(|line| line.starts_with("ok       exact runs"));
                (works, "the kernel of exact runs, see `chaos doctor`".to_owned())
            }
            Need::FastPath => {
                let works = doctor().lines().any(|line| line.starts_with("ok       fast path"));
                (works, "the fast path of exact runs, see `chaos doctor`".to_owned())
            }
            Need::Root => (nix::unistd::geteuid().is_root(), "root".to_owned()),
            Need::Mounts => {
                let mount = ["--mount", "mount", "-t", "tmpfs", "tmpfs", "/tmp"];
                (succeeds(Command::new("unshare").args(mount)), "the right to mount".to_owned())
            }
            Need::UnprivilegedNamespaces => {
                const NOBODY: u32 = 65_534;
                Need::Root.check()?;
                let mut unshare = Command::new("unshare");
                unshare.args(["--user", "--map-root-user", "true"]).uid(NOBODY).gid(NOBODY);
                (succeeds(&mut unshare), "user namespaces for unprivileged users".to_owned())
            }
            Need::Browser => (super::browser().is_some(), "`chromium`".to_owned()),
            Need::Python => return Need::Program("python3").check(),
            Need::PythonModule(module) => {
                let mut python = Command::new("/usr/bin/python3");
                python.args(["-c", &format!("import {module}")]);
                (succeeds(&mut python), format!("the module `{module}` for /usr/bin/python3"))
            }
            Need::Program(program) => (find_program(program).is_ok(), format!("`{program}`")),
            Need::Check(check) => return check(),
        };
        if met { Ok(()) } else { Err(format!("needs {what}")) }
    }
}

fn succeeds(command: &mut Command) -> bool {
    command.stdin(Stdio::null()).output().is_ok_and(|output| output.status.success())
}

/// The output of `chaos doctor`. It boots a kernel, so it runs only once.
fn doctor() -> &'static str {
    static OUTPUT: OnceLock<String> = OnceLock::new();
    OUTPUT.get_or_init(|| {
        let mut doctor = Command::new(env!("CARGO_BIN_EXE_chaos"));
        let output = doctor.arg("doctor").env("NO_COLOR", "1").output().expect("chaos starts");
        let output = String::from_utf8_lossy(&output.stdout).into_owned();
        // A broken `chaos doctor` must fail the tests instead of skipping them.
        assert!(output.contains("namespaces") && output.contains("exact runs"), "{output}");
        output
    })
}
