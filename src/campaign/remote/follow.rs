//! Follows a campaign's jobs until all shards are over, the campaign is decided, or a signal comes.

use super::agent::{Agent, Setup};
use super::expiry::{Expiry, LEASE};
use super::shards::{Shards, is_transient};
use super::{Engine, EngineError, Inputs, JobState, Jobs};
use crate::campaign::config::options::{EngineOption, IsolationOption};
use crate::campaign::config::spec::Spec;
use crate::campaign::failure::{Blame, Failure};
use crate::campaign::store::results::Results;
use crate::output::print_error;
use crate::shell::quoted;
use chaos::shrink::Interrupt;
use chaos::targets::Targets;
use chaos::world::WorldKind;
use signal_hook::consts::SIGTERM;
use std::io::{self, IsTerminal};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How often journals are read.
const READ: Duration = Duration::from_millis(250);
/// The pauses between two polls of the cluster grow from the first to the second.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(3));
/// Slurm asks for few calls of `squeue`, and its results arrive without them.
const LONGEST_SLURM_PAUSE: Duration = Duration::from_secs(60);

/// Starts the shards that have not ended, and adds their runs to the results.
pub(in crate::campaign) fn follow(
    mut agent: Agent,
    spec: &Spec,
    targets: &Targets,
    interrupt: &Interrupt,
    results: &mut Results,
) -> Result<(), Failure> {
    let is_terminated = Arc::new(AtomicBool::new(false));
    signal_hook::flag::register(SIGTERM, is_terminated.clone()).unavailable()?;
    match agent.open(setup(spec, targets).unavailable()?, interrupt) {
        Ok(()) | Err(EngineError::Interrupted) => {}
        Err(error @ EngineError::Template(_)) => return Err(error).usage(),
        Err(error) => return Err(error).unavailable(),
    }
    let mut shards = Shards::new(&spec.start, &spec.options, print_error);
    let watched = watch(&mut agent, spec, &mut shards, interrupt, results);
    if interrupt.is_set() && !is_terminated.load(Ordering::Relaxed) && wants_to_detach() {
        results.left();
        match agent.detach() {
            Ok(()) | Err(EngineError::Interrupted) => {}
            Err(error) => print_error(&format!("warning: some jobs will exit: {error}")),
        }
        let folder = quoted(&spec.start.out.to_string_lossy());
        print_error(&format!("the jobs go on; to follow them again: chaos run --resume {folder}"));
    } else if let Err(error) = agent.cancel() {
        print_error(&format!(
            "warning: the cluster has not confirmed the end of the jobs, so they may run for ten more minutes: {error}"
        ));
    }
    shards.finish(results);
    match watched {
        Ok(()) | Err(EngineError::Interrupted) => Ok(()),
        Err(error) => Err(error).unavailable(),
    }
}

fn setup(spec: &Spec, targets: &Targets) -> io::Result<Setup> {
    let (options, campaign) = (&spec.options, std::path::absolute(&spec.start.out)?);
    let (inputs, shipment) = Inputs::collect(spec, targets)?;
    inputs.write(&campaign)?;
    Ok(Setup {
        campaign,
        options: options.engine.clone(),
        budget: options.budget.map(Duration::from),
        needs_namespaces: options.world.kind() == WorldKind::Processes
            && options.world.isolation != IsolationOption::Loopback,
        shipment,
    })
}

fn watch(
    engine: &mut dyn Engine,
    spec: &Spec,
    shards: &mut Shards<'_>,
    interrupt: &Interrupt,
    results: &mut Results,
) -> Result<(), EngineError> {
    // A resumed campaign has a new budget, unless it finds its jobs still at work.
    if first_poll(engine, interrupt)?.values().all(|job| matches!(job, JobState::Gone(_))) {
        Expiry::deadline(&spec.start.out).clear()?;
    }
    let (began, mut due) = (Instant::now(), Duration::ZERO);
    while !shards.are_over() && !interrupt.is_set() {
        shards.read(results);
        if results.is_full() || (spec.stops_at_violation() && results.so_far().is_decided()) {
            break;
        }
        if began.elapsed() >= due {
            shards.supervise(engine, began.elapsed(), results)?;
            due = next_poll(began.elapsed(), spec.options.engine.on);
        }
        sleep(READ);
    }
    Ok(())
}

/// An error that does not look transient probably means a wrong configuration.
fn first_poll(engine: &mut dyn Engine, interrupt: &Interrupt) -> Result<Jobs, EngineError> {
    let (began, mut due) = (Instant::now(), Duration::ZERO);
    while !interrupt.is_set() {
        if began.elapsed() >= due {
            match engine.poll() {
                Err(EngineError::Cluster(why)) if is_transient(&why) && began.elapsed() < LEASE => {
                    print_error(&format!("{why}; trying again"));
                    due = (began.elapsed() * 2).clamp(PAUSES.0, LEASE);
                }
                jobs => return jobs,
            }
        }
        sleep(READ);
    }
    Err(EngineError::Interrupted)
}

/// Both times count from the start of the campaign.
pub(super) fn next_poll(now: Duration, engine: Option<EngineOption>) -> Duration {
    let longest = if engine == Some(EngineOption::Slurm) { LONGEST_SLURM_PAUSE } else { PAUSES.1 };
    now + (now / 20).clamp(PAUSES.0, longest)
}

/// After Ctrl-C the user decides about the jobs. Without a terminal they end, as all work does.
fn wants_to_detach() -> bool {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return false;
    }
    print_error("\nEnd the jobs, too? Otherwise they go on. [y/N]");
    let mut response = String::new();
    io::stdin().read_line(&mut response).is_ok() && !response.trim().starts_with(['y', 'Y'])
}
