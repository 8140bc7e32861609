//! The guest's end of the [protocol](super::protocol): a device of our kernel.

use super::protocol::{Report, STATUS};
use chaos_run::driver::RunStatus;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::File;
use std::io::{self, Read, Write};

pub(super) struct Channel(File);

impl Channel {
    /// For the first process, while the root is still the host's.
    pub(super) fn open() -> io::Result<Channel> {
        mount(Some("devtmpfs"), "/dev", Some("devtmpfs"), MsFlags::empty(), None::<&str>)?;
        let device = File::options().read(true).write(true).open("/dev/chaos-host")?;
        umount2("/dev", MntFlags::MNT_DETACH)?;
        Ok(Channel(device))
    }

    /// The machine stands still until the next input. This call returns in each fork of it.
    pub(super) fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut length = [0; size_of::<usize>()];
        self.0.read_exact(&mut length)?;
        let mut input = vec![0; usize::from_ne_bytes(length)];
        self.0.read_exact(&mut input)?;
        Ok(serde_json::from_slice(&input)?)
    }

    /// The host gets it before the next report.
    pub(super) fn send_line(&mut self, line: &impl Serialize) -> io::Result<()> {
        let mut bytes = serde_json::to_vec(line)?;
        bytes.push(b'\n');
        self.0.write_all(&bytes)
    }

    /// The host shows it at once. A report may follow in the same system call.
    pub(super) fn send_status(
        &mut self,
        status: RunStatus,
        report: Option<&Report>,
    ) -> io::Result<()> {
        let mut bytes = vec![STATUS];
        serde_json::to_writer(&mut bytes, &status)?;
        bytes.push(STATUS);
        if let Some(report) = report {
            serde_json::to_writer(&mut bytes, report)?;
        }
        self.0.write_all(&bytes)
    }

    /// Reports, and receives the next input.
    pub(super) fn exchange<T: DeserializeOwned>(
        &mut self,
        report: &impl Serialize,
    ) -> io::Result<T> {
        self.0.write_all(&serde_json::to_vec(report)?)?;
        self.receive()
    }
}
