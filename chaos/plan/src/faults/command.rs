//! The user's own command as a fault, such as a failover, a compaction or a membership change.
//!
//! It **may** do whatever the command does, and lasts until that and its `heal` have exited. It **never** overlaps with
//! another such fault, except where the search or a script starts two at once. A run whose `heal` does not succeed is inconclusive. With `restart` it owns the downtime of its
//! victims: no other fault stops or starts them, and their exit is no crash.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Kind, NodeSpec, Strikes};
use chaos_node::Nanos;
use chaos_notation::units::Time;
use chaos_notation::{Diagnostic, Spanned};
use chaos_text::text::{one_line, shortened};
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "command",
    about: "your shell command runs, for example to trigger a failover",
    by_default: false,
    outage: None,
};

pub const NO_HEAL_IN_CONTAINERS: &str = "with `restart`, `heal` runs while its node is down, which is not possible in a container: remove one of them";

keys! {
    /// Runs a shell command for each victim: in its container, or else among the clients with the victim's variables.
    pub struct CommandFile, lasts 300 ms {
        /// The shell command (required). The fault counts as effective if the command exits with 0.
        run: Option<Spanned<String>>,
        /// The command that ends the fault. It is repeated until it exits with 0, so it must be idempotent.
        heal: Option<Spanned<String>>,
        /// Whether the victim may exit during the fault. If true, chaos kills the victim after `lasts`, runs `heal`,
        /// and restarts the victim.
        restart: Option<bool>,
        /// The nodes for which the command runs: `[one]` by default.
        victims: Option<Victims>,
        /// The time limit of `run`: 30s by default. All attempts of `heal` together get the same time again.
        timeout: Option<Time>,
    }
}

impl Keys for CommandFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let text = |Spanned { value, place }: Spanned<String>| match value.trim().is_empty() {
            true => Err(reader.mistake(place, "expected a shell command".to_owned())),
            false => Ok(value),
        };
        let missing = || reader.mistake(reader.place, "the fault `command` needs `run`".to_owned());
        let (run, heal) = (text(self.run.ok_or_else(missing)?)?, self.heal.map(text).transpose()?);
        let restart = self.restart.unwrap_or_default();
        if restart && heal.is_some() && reader.names.are_services() {
            return Err(reader.mistake(reader.place, NO_HEAL_IN_CONTAINERS.to_owned()));
        }
        let timeout = self.timeout.map_or(Nanos::from_secs(30), |time| time.0);
        let victims = reader.victims(self.victims, &[NodeSpec::One])?;
        Ok(Draw::new(move |rng| Command {
            victims: one_of(&victims, rng),
            run: run.clone(),
            heal: heal.clone(),
            restart,
            timeout,
            overlaps: false,
        }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    pub victims: NodeSpec,
    pub run: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heal: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub restart: bool,
    pub timeout: Nanos,
    /// Whether it also starts while another command is under way.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub overlaps: bool,
}

/// One of the two commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    Run,
    Heal,
}

impl Command {
    pub fn text(&self, stage: Stage) -> &str {
        self.heal.as_ref().filter(|_| stage == Stage::Heal).unwrap_or(&self.run)
    }

    /// For messages.
    pub fn label(&self, stage: Stage) -> String {
        format!("`{}`", shortened(&one_line(self.text(stage).trim()), 60))
    }
}

impl Strikes for Command {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let what = format!(
            "command {}{}",
            self.label(Stage::Run),
            if self.restart { " and restart" } else { "" }
        );
        strike.if_supported(Trouble::Command, &what, |strike| {
            let victims = strike.choose(self.victims);
            strike.done.begin_command(strike.fault, victims, self, strike.orders)
        })
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Command)
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}
