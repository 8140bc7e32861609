//! `chaos kernel`: builds the Linux kernel of exact runs.

use crate::campaign::interrupt_on_signals;
use crate::cli::args::KernelArgs;
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::say::{complain, say};
use crate::platform::exact::kernel::{BuildError, LinuxSource, build, cached, find};
use anyhow::Context;

pub(super) fn kernel(args: &KernelArgs) -> Result<ExitCode, Failure> {
    let interrupt = interrupt_on_signals().unavailable()?;
    let output = args.output.clone().or_else(cached);
    let output = output.context("no HOME: choose a place with `--output FILE`").usage()?;
    let source = match (&args.source, &args.mirror) {
        (Some(path), _) => LinuxSource::Local(path),
        (None, Some(url)) => LinuxSource::Mirror(url),
        (None, None) if args.debian => LinuxSource::Debian,
        (None, None) => LinuxSource::KernelOrg,
    };
    if matches!(source, LinuxSource::KernelOrg)
        && args.output.is_none()
        && let Ok(kernel) = find(Some(&output))
        && super::doctor::boot(kernel.clone()).is_ok()
    {
        let (version, path) = (kernel.version, kernel.path.display());
        say(&format!("Linux {version} is already built. To build it again, delete {path}\n"))?;
        return Ok(ExitCode::Valid);
    }
    match build(source, &output, &interrupt, &complain) {
        Ok(kernel) => {
            say(&format!("built Linux {}: {}\n", kernel.version, kernel.path.display()))?;
            // It is no error, because the kernel may be meant for another machine.
            if let Err(why) = super::doctor::boot(kernel) {
                complain(&format!("warning: the new kernel does not work on this machine: {why}"));
            }
            Ok(ExitCode::Valid)
        }
        Err(BuildError::Interrupted) => Ok(ExitCode::Interrupted),
        Err(error @ BuildError::NotLinux(_)) => Err(error).usage(),
        Err(error) => Err(error).unavailable(),
    }
}
