//! Shell commands that a user's script runs as faults. Each must exit with 0, so a command can be an assertion.
//!
//! The script does not wait for a command, so one may fail during a later step, or after the last.

use super::{Nemesis, Script};
use chaos_node::Nanos;
use chaos_plan::faults::Fault;
use chaos_plan::faults::command::Stage;
use chaos_property::{ScriptEnd, ScriptFailure};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub(super) struct Commands {
    /// The commands that have started, by the index of the fault that runs each.
    started: BTreeMap<usize, StartedCommand>,
    /// A message about the first step that could not start its command.
    pub(super) skipped: Option<String>,
}

#[derive(Debug)]
struct StartedCommand {
    step: usize,
    line: u64,
    label: String,
    time: Nanos,
}

impl Script {
    /// Remembers which commands the current step has started. The step's faults have the indices from `first` on.
    pub(super) fn expect_commands(&mut self, first: usize, nemesis: &Nemesis) {
        if self.is_generated {
            return;
        }
        let (step, line) = (self.place + 1, self.steps[self.place].line);
        for (&index, record) in nemesis.records.range(first..) {
            let Fault::Command(command) = &nemesis.faults[index].fault else { continue };
            if let Some(applied) = record.applied {
                let (label, time) = (command.label(Stage::Run), self.origin + applied);
                self.commands.started.insert(index, StartedCommand { step, line, label, time });
            } else if self.commands.skipped.is_none() {
                let why = format!("step {step} (line {line}) could not run its {}", record.what);
                self.commands.skipped = Some(why);
            }
        }
    }

    /// Fails the script because the command of this fault has failed, unless the script has failed already.
    pub fn command_failed(&mut self, fault: usize, how: &str, now: Nanos) {
        if let Some(StartedCommand { step, line, label, time }) =
            self.commands.started.remove(&fault)
            && !matches!(self.end, Some(ScriptEnd::Failed(_)))
        {
            let (expected, seen) = (format!("{label} to exit with 0"), format!("that {how}"));
            let failure = ScriptFailure { step, line, expected, seen, entered: time, time: now };
            match &mut self.scenario {
                Some(scenario) if self.end.is_none() => {
                    scenario.failed_command.get_or_insert(failure);
                }
                _ => self.end = Some(ScriptEnd::Failed(failure)),
            }
        }
    }
}
