//! Runs every client API and every fault in every world, each from one test body.
//!
//! The trials are generated from the product's own lists, so a new API or fault fails here until it has a case in
//! [`apis`] or [`faults`]. They use the command line and read saved runs.
//!
//! This program is also the tool under test, with the targets [`reference`] and [`witness`], and the
//! [server and client](server) that run those nodes as a user's commands.

#![allow(clippy::disallowed_methods, reason = "it starts real processes")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

#[path = "../cli_support/mod.rs"]
mod cli_support;
#[path = "../harness/mod.rs"]
mod harness;

mod apis;
mod faults;
mod matrix;
mod observed;
mod reference;
mod server;
mod setup;
mod witness;

use chaos::world::WorldKind;
use chaos_node::{APIS, Target};
use harness::Tier;
use setup::{Launcher, Setup};
use std::process::ExitCode;

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["run" | "check" | "schema" | "node" | "fork-server" | "inside", ..] => {
            chaos_cli::main(&targets())
        }
        ["test-server", name, ref mutant @ ..] => {
            let target = targets().into_iter().find(|target| target.name() == name).unwrap();
            server::serve(target, mutant.first().copied())
        }
        ["test-client"] => server::relay(),
        _ => run_trials(),
    }
}

fn targets() -> Vec<&'static dyn Target> {
    let references =
        APIS.iter().map(|api| &*Box::leak(Box::new(reference::Reference::of(api))) as _);
    references.chain([&witness::Witness as &dyn Target]).collect()
}

fn run_trials() -> ExitCode {
    let arguments = harness::arguments();
    let faults = faults::names();
    let mut trials = matrix::trials(&arguments);
    for setup in Setup::ALL {
        let tier = if setup.world == WorldKind::Sim { Tier::Quick } else { Tier::Slow };
        // An exact run costs seconds. What a command has in common with a hosted node there, the switch and the
        // clients, is tested with that node, and with the command in real time.
        let only_machine = setup.world == WorldKind::Exact && setup.launcher == Launcher::Command;
        for api in APIS.iter().filter(|_| !only_machine) {
            let name = format!("api::{}::{}", api.name, setup.name);
            trials.push(harness::trial(&arguments, &name, tier, setup.needs, move || {
                Ok(apis::conforms(api, setup)?)
            }));
        }
        let mut faults = faults.clone();
        faults.retain(|fault| !(only_machine && faults::is_of_network(fault)));
        for fault in faults {
            let name = format!("fault::{fault}::{}", setup.name);
            trials.push(harness::trial(&arguments, &name, tier, setup.needs, move || {
                Ok(faults::conforms(&fault, setup)?)
            }));
        }
    }
    libtest_mimic::run(&arguments, trials).exit_code()
}
