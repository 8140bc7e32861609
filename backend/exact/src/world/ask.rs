//! Pauses a run, and executes a command of the user in its guest.

use super::boot::{BootUse, Started};
use super::run::answer;
use super::{Exact, out_of_turn};
use crate::loops;
use crate::machine::Stop;
use crate::protocol::{Report, Run, Time};
use crate::schedule::Schedule;
use crate::settings::{Detection, Settings};
use chaos_backend_process::cluster::{Activity, Keys, Question, Screen};
use chaos_check::explanation::words::span;
use chaos_node::Nanos;
use chaos_plan::plan::Plan;
use std::io;

impl Exact {
    /// Executes a plan up to a time of the run, and runs the command of a question then. The user gets each screen,
    /// and the machine stands still until they respond.
    ///
    /// # Errors
    /// Why there is no answer.
    pub fn ask(
        &self,
        plan: &Plan,
        at: Nanos,
        question: &Question,
        user: &mut dyn FnMut(&Screen) -> io::Result<Keys>,
    ) -> Result<(), String> {
        let asked = self.with_loops(plan, &|| false, |loops, cpu, watch| {
            let ((head, mut schedule), pause) = (Schedule::of(plan, None), Time(at));
            let Started { mut machine, booted, spec } =
                self.cluster(plan, BootUse::Unknown, cpu, watch)?;
            let mut report = Report::Booted(booted);
            let loops = loops::join(&machine.boot_loops, loops);
            if at < booted.at {
                drop(machine);
                (machine, report) = self.start(
                    &self.boot_order(plan, spec, pause),
                    &loops,
                    Detection::Off,
                    cpu.number,
                    watch,
                )?;
            }
            loop {
                report = match report {
                    Report::Booted(_) => {
                        machine.set(&Settings::of(plan, &loops))?;
                        machine.exchange(&Run::new(head.clone(), plan, pause), watch)?
                    }
                    Report::Checkpoint | Report::NeedsSteps => {
                        answer(&mut machine, &report, &mut schedule, watch)?
                    }
                    Report::Paused => {
                        // Nothing is injected into the user's commands.
                        machine.set(&Settings::unvaried(&loops, Detection::Off))?;
                        machine.exchange(question, watch)?
                    }
                    Report::Screen(screen) => {
                        let keys =
                            user(&screen).map_err(|error| Stop::Failed(error.to_string()))?;
                        if screen.activity == Activity::Exited {
                            return Ok(());
                        }
                        machine.exchange(&keys, watch)?
                    }
                    Report::Printed(_) => return Err(out_of_turn()),
                    Report::Executed(execution) => {
                        let over = format!("the run is over after {}", span(execution.phases.end));
                        return Err(Stop::Failed(execution.execution.trouble.unwrap_or(over)));
                    }
                };
            }
        });
        asked.map(drop)
    }
}
