//! The [`World`] of real processes in real time. One thread drives all clusters, and each finished run is checked on a
//! thread of its own.

use crate::cluster::{Overtime, execute_with};
use crate::launcher::Launcher;
use crate::pressure::Pressure;
use crate::{Arenas, Recording, Throttle};
use chaos_backend_events::{Tasks, block_on};
use chaos_node::Nanos;
use chaos_plan::facts::notes::Note;
use chaos_plan::facts::{Recorded, hide_secrets};
use chaos_plan::plan::{Plan, TargetPlan};
use chaos_run::driver::RunStatus;
use chaos_run::world::{Batch, World, WorldKind};
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Scope};
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::task::{AbortHandle, spawn_local};

/// The targets of a campaign, each with the launcher that starts its nodes.
pub type Launchers = Vec<(TargetPlan, Arc<dyn Launcher>)>;

/// Executes plans on real processes.
pub struct Processes {
    arenas: Arenas,
    launchers: Launchers,
    throttle: Mutex<Throttle>,
    run_timeout: Option<Duration>,
    runtime: Runtime,
    /// Further secrets to remove from executions, besides those that the launchers know.
    pub secrets: Vec<String>,
}

struct Running {
    number: usize,
    plan: Arc<Plan>,
    overtime: Rc<Overtime>,
    task: AbortHandle,
    began: Instant,
    /// The run's age in seconds when its progress was last reported.
    shown: u64,
}

impl Running {
    /// Reports the run's progress once per second. Aborts the run, or cancels its overtime, if the batch no longer needs
    /// it.
    fn attend(&mut self, batch: &dyn Batch) {
        let Running { number, plan, overtime, task, began, shown } = self;
        let age = began.elapsed().as_secs();
        if std::mem::replace(shown, age) < age {
            batch.is_at(
                *number,
                plan,
                overtime.status.get().unwrap_or(RunStatus::Booting),
                Nanos::from_secs(age),
            );
        }
        if batch.is_cancelled(*number) {
            task.abort();
        } else if overtime.overdue().is_some_and(|it| !batch.keeps_waiting(plan, it)) {
            overtime.cancel();
        }
    }
}

/// A finished run that has yet to be checked.
struct Run {
    number: usize,
    plan: Plan,
    execution: Recorded,
    recording: Recording,
}

impl Processes {
    pub fn new(
        arenas: Arenas,
        launchers: Launchers,
        throttle: Throttle,
        run_timeout: Option<Duration>,
    ) -> io::Result<Processes> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let throttle = Mutex::new(throttle);
        Ok(Processes { arenas, launchers, throttle, run_timeout, runtime, secrets: Vec::new() })
    }

    fn throttle(&self) -> MutexGuard<'_, Throttle> {
        self.throttle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn launcher(&self, plan: &Plan) -> Arc<dyn Launcher> {
        let known = self.launchers.iter().find(|(target, _)| target.runs_like(&plan.target));
        known.expect("the world is opened with all targets").1.clone()
    }

    async fn drive<'scope>(
        &'scope self,
        batch: &'scope dyn Batch,
        scope: &'scope Scope<'scope, '_>,
    ) {
        // A run counts against the throttle until it has been checked, because checks need a CPU too.
        let mut tasks: Tasks<Option<Run>> = Tasks::default();
        let mut running: Vec<Running> = Vec::new();
        let mut sample = spawn_local(Pressure::sample());
        loop {
            while self.throttle().admits(tasks.count()) {
                let Some((number, plan)) = batch.next() else { break };
                let (arenas, launcher, limit) =
                    (self.arenas.clone(), self.launcher(&plan), self.run_timeout);
                let (plan, overtime) = (Arc::new(plan), Rc::<Overtime>::default());
                let task = tasks.spawn(Box::pin({
                    let (plan, overtime) = (Plan::clone(&plan), overtime.clone());
                    async move {
                        let (execution, recording) =
                            execute_with(&plan, &arenas, launcher, limit, overtime).await;
                        Some(Run { number, plan, execution, recording })
                    }
                }));
                running.push(Running {
                    number,
                    plan,
                    overtime,
                    task,
                    began: Instant::now(),
                    shown: 0,
                });
            }
            let ended = tokio::select! {
                biased;
                pressure = &mut sample => {
                    self.throttle().measured(pressure.expect("it is not cancelled"), tasks.count());
                    sample = spawn_local(Pressure::sample());
                    Ok(None)
                }
                ended = tasks.join_next() => match ended {
                    Some(ended) => ended,
                    None => return,
                },
            };
            match ended {
                Ok(Some(mut run)) => {
                    let stalled = Note::stalled(&run.execution).unwrap_or_default();
                    self.throttle().ended(run.execution.lag.max(stalled));
                    let (done, checked) = oneshot::channel();
                    scope.spawn(move || {
                        hide_secrets(&mut run.execution, &run.plan, &self.secrets);
                        run.recording.add_to(&mut run.execution, &self.secrets);
                        batch.ended(run.number, run.plan, run.execution);
                        let _ = done.send(());
                    });
                    tasks.spawn(Box::pin(async move {
                        checked.await.expect("a panic while a run was checked");
                        None
                    }));
                }
                Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
                Ok(None) | Err(_) => {}
            }
            // Each sample of the machine's load also wakes this loop, so a cancelled run is noticed soon.
            running.retain(|run| !run.task.is_finished());
            running.iter_mut().for_each(|run| run.attend(batch));
        }
    }
}

impl World for Processes {
    fn name(&self) -> &str {
        match self.arenas.loopback() {
            None => "processes in network namespaces",
            Some(_) => "processes on loopback",
        }
    }

    fn warning(&self) -> Option<String> {
        let why = self.arenas.loopback()?;
        Some(format!(
            "nodes share the loopback device, with relays between them: {why} \
             (`chaos doctor` shows details)"
        ))
    }

    fn throttled(&self) -> Option<String> {
        self.throttle().warning()
    }

    fn kind(&self) -> WorldKind {
        WorldKind::Processes
    }

    fn versions(&self) -> Vec<String> {
        let version = |launcher: &Arc<dyn Launcher>| {
            let printed = self.arenas.in_view(|| launcher.software().version());
            printed.unwrap_or_else(|error| Some(format!("an unknown version: {error}")))
        };
        let launchers = self.launchers.iter().map(|(_, launcher)| launcher);
        launchers.filter(|launcher| launcher.software().has_version()).filter_map(version).collect()
    }

    fn jobs(&self) -> usize {
        self.throttle().most()
    }

    fn execute(&self, batch: &dyn Batch) {
        thread::scope(|scope| block_on(&self.runtime, self.drive(batch, scope)));
    }

    fn record(&self, _: &Plan, execution: Recorded) -> Recorded {
        execution
    }
}

/// Finds a program as a shell does. Symbolic links are not resolved, because some programs depend on the name by which they
/// are called.
pub fn find_program(word: &str) -> io::Result<PathBuf> {
    let path = match word.contains('/') {
        true => PathBuf::from(word),
        false => which::which(word).map_err(|_| io::ErrorKind::NotFound)?,
    };
    std::fs::metadata(&path)?;
    std::path::absolute(path)
}
