//! The I/O points of an exact run, through `backend/kernel/points.c`.

use super::output::Source;
use super::state::Cluster;
use chaos::plan::{Moment, PlannedFault};
use std::os::fd::AsRawFd;
use std::{fs, io};

const CONTROL: &str = "/sys/module/chaos_points/parameters/control";

fn has_points(cluster: &Cluster) -> bool {
    cluster.site.world.is_deterministic() && !cluster.site.spec.target.is_test()
}

/// The plan's time begins now.
pub(super) fn start(cluster: &mut Cluster) -> io::Result<()> {
    if !has_points(cluster) {
        return Ok(());
    }
    for node in &cluster.nodes {
        if let Some(pid) = node.leaders().first() {
            fs::write(CONTROL, format!("node {} {pid}", node.id.0))?;
        }
    }
    let (reader, writer) = io::pipe()?;
    fs::write(CONTROL, format!("start {}", writer.as_raw_fd()))?;
    cluster.read(reader.into(), Source::Points)
}

pub(super) fn arm(cluster: &Cluster, fault: usize, planned: &PlannedFault) -> Result<(), String> {
    match &planned.when {
        Moment::Point { node, point } if has_points(cluster) => {
            fs::write(CONTROL, format!("arm {fault} {} {}", node.0, String::from(point.clone())))
                .map_err(|error| format!("cannot wait for an I/O point: {error}"))
        }
        _ => Err("the plan has a fault at an I/O point: add --exact".to_owned()),
    }
}
