//! `chaos inside`, the first process of a guest: carries out its order on the process backend.

use super::inside::{FOLDER, Order, Task, report, switch_off};
use crate::process::cluster::{Guest, execute};
use crate::process::launcher::launcher;
use crate::process::{Isolation, enter};
use anyhow::Context;
use chaos::targets::Targets;
use std::fs;
use tokio::runtime::Builder;
use tokio::task::LocalSet;

/// Powers the guest off in the end. After an error, the last line on its console says why.
pub fn main(targets: &Targets) {
    if let Err(error) = carry_out(targets) {
        eprintln!("{error:#}");
    }
    switch_off();
}

fn carry_out(targets: &Targets) -> anyhow::Result<()> {
    // The guest's own `/proc` will hide it.
    let folder = fs::canonicalize(FOLDER).context("find the machine's folder")?;
    let order = Order::read(&folder).context("read the order")?;
    let question = Order::question(&folder).context("read the question")?;
    let mut guest = Guest::new(order.chance.links(), question);
    let opened = order.settle().context("prepare the machine")?;
    let (execution, answer) = match &order.task {
        Task::Boot => (None, Vec::new()),
        Task::Version(target) => {
            (None, launcher(target, targets)?.software().version().unwrap_or_default().into_bytes())
        }
        Task::Execute(plan) => {
            let launcher = launcher(&plan.target, targets)?;
            let arenas = enter(Isolation::Namespaces, None)?;
            let runtime = Builder::new_current_thread().enable_all().build()?;
            let run = execute(plan, &arenas, launcher, None, Some(&mut guest));
            (Some(LocalSet::new().block_on(&runtime, run)), guest.printed)
        }
    };
    report(&folder, execution.as_ref(), &answer, opened).context("report")
}
