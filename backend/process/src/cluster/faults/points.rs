//! Faults at I/O points: `backend/kernel/points.c` stops a node just before a file change or a send.

use crate::cluster::context::{Context, Source};
use crate::cluster::nodes::Nodes;
use chaos_plan::plan::{Moment, PlannedFault};
use std::os::fd::AsRawFd;
use std::{fs, io};

const CONTROL: &str = "/sys/module/chaos_points/parameters/control";

fn has_points(context: &Context) -> bool {
    context.site.world.is_deterministic() && !context.site.spec.target.is_test()
}

/// Makes the kernel of a deterministic run watch the nodes' I/O. It is called when the plan begins.
pub fn watch_points(context: &mut Context, nodes: &Nodes) -> io::Result<()> {
    if !has_points(context) {
        return Ok(());
    }
    for node in nodes.iter() {
        if let Some(pid) = node.leaders().first() {
            fs::write(CONTROL, format!("node {} {pid}", node.id.0))?;
        }
    }
    let (reader, writer) = io::pipe()?;
    fs::write(CONTROL, format!("start {}", writer.as_raw_fd()))?;
    context.events.read(reader.into(), None, Source::Points)
}

pub(super) fn arm(context: &Context, fault: usize, planned: &PlannedFault) -> Result<(), String> {
    match &planned.when {
        Moment::Point { node, point } if has_points(context) => fs::write(
            CONTROL,
            format!("arm {fault} {} {} {}", node.0, point.occurrence, point.class()),
        )
        .map_err(|error| format!("cannot wait for an I/O point: {error}")),
        _ => Err("the plan has a fault at an I/O point: add --exact".to_owned()),
    }
}
