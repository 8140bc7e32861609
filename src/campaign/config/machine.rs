//! The options for the virtual machine of deterministic runs (`--exact`): its date, its CPUs, and what is randomized.

use chaos::plan::{Date, Dimension, Machine, Plan};
use clap::builder::{
    NonEmptyStringValueParser, PossibleValue, PossibleValuesParser, TypedValueParser,
};
use clap::{Args, value_parser};
use serde::{Deserialize, Serialize};
use std::fmt;

const DIMENSIONS: [(Dimension, &str, &str); 7] = [
    (Dimension::Preemption, "preemption", "Context switches between instructions"),
    (Dimension::Clock, "clock", "The date and time at the start"),
    (Dimension::Slow, "slow", "A slow CPU"),
    (Dimension::Stalls, "stalls", "Threads that stall for up to 450 ms"),
    (Dimension::Directories, "directories", "The order of directory entries"),
    (Dimension::Reads, "reads", "Short reads on TCP sockets"),
    (Dimension::Ports, "ports", "Immediate reuse of a released port"),
];

const HEADING: &str = "Machine of exact runs";

#[derive(Clone, Debug, Default, PartialEq, Args, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineOptions {
    /// Do not vary these, separated by commas
    #[arg(long, value_name = "DIMENSION", value_delimiter = ',', value_parser = dimensions(), help_heading = HEADING)]
    pub no_vary: Vec<Dimension>,
    /// Vary the machine in the first run too
    #[arg(long, help_heading = HEADING)]
    pub vary_first: bool,
    /// Start every run at this time, such as 2030-01-31 or 2030-01-31T23:59:58Z
    #[arg(long, value_name = "DATE", help_heading = HEADING)]
    pub date: Option<Date>,
    /// Start the first run at this time, and the others later; saved runs and resumed campaigns keep their dates [default: the next noon]
    #[arg(long, value_name = "DATE", env = "CHAOS_DATES_FROM", hide_env_values = true, help_heading = HEADING)]
    pub dates_from: Option<Date>,
    /// Number of CPUs that programs see [default: 4 with preemption, otherwise 1]
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..=i64::from(Machine::MOST_CPUS)), help_heading = HEADING)]
    pub cpus: Option<u8>,
    /// Report the lines of your C, C++, Go, Python or Rust that never ran; with =PATHS, of the files whose paths contain one of them
    #[arg(long, value_name = "PATHS", num_args = 0..=1, require_equals = true, value_delimiter = ',', value_parser = NonEmptyStringValueParser::new(), help_heading = HEADING)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coverage: Option<Vec<String>>,
    /// Set once a node is seen to run Python.
    #[arg(skip)]
    #[serde(skip)]
    pub python_coverage: Option<Vec<String>>,
}

fn dimensions() -> impl TypedValueParser<Value = Dimension> {
    let values = DIMENSIONS.map(|(_, name, help)| PossibleValue::new(name).help(help));
    PossibleValuesParser::new(values).try_map(|name| serde_json::from_value(name.into()))
}

impl MachineOptions {
    pub fn is_default(&self) -> bool {
        *self == MachineOptions::default()
    }

    /// Whether the user has given an option that needs deterministic mode (`--exact`).
    pub fn needs_exact(&self) -> bool {
        self.vary_first || self.date.is_some() || self.cpus.is_some() || self.coverage.is_some()
    }

    /// The date at which a run starts unless its clock is randomized. It is the next noon if the target has user files,
    /// so that no file or certificate is from the future. Otherwise it is fixed, so that a seed reproduces on any day.
    pub fn first_date(&self, has_user_files: bool) -> Date {
        let now = || {
            let now = jiff::ZonedDateTime::now();
            Date { local: now.datetime(), offset: now.offset() }
        };
        self.date
            .or(self.dates_from)
            .unwrap_or_else(|| if has_user_files { now() } else { Date::UNNAMED }.next_noon())
    }

    /// Gives a plan its virtual machine settings. They are randomized, except by default in a campaign's first run.
    pub fn assign(&self, plan: Plan, number: u64) -> Plan {
        let start = self.first_date(plan.target.has_user_files());
        let machine = match number == 0 && !self.vary_first {
            true => Machine::ordinary(&plan, start),
            false => Machine::varied(&plan, start),
        };
        self.apply(plan.on(machine))
    }

    /// Gives a saved failure its saved virtual machine settings. If the target has user files, a start date in the past
    /// is replaced, by a random date if the saved one was random.
    pub fn restore(&self, plan: Plan, saved: Option<&Machine>) -> Plan {
        let mut machine = saved.cloned().unwrap_or_else(|| Machine::of(&plan));
        let first = self.first_date(true);
        if plan.target.has_user_files() && machine.start.since_1970() < first.since_1970() {
            let is_varied = machine.varies(Dimension::Clock);
            machine.start = if is_varied { Machine::varied(&plan, first).start } else { first };
            machine.ordinary_start = first;
        }
        self.apply(plan.on(machine))
    }

    /// Overrides the virtual machine settings of a plan with those that the command line states.
    pub fn apply(&self, plan: Plan) -> Plan {
        let saved = Machine::of(&plan);
        let mut machine = saved.without(&self.no_vary);
        machine.cpus = self.cpus.unwrap_or(machine.cpus);
        if let Some(rules) = &self.python_coverage {
            machine.python_coverage.clone_from(rules);
        }
        if let Some(date) = self.date {
            (machine.start, machine.ordinary_start) = (date, date);
        }
        if machine == saved {
            plan
        } else {
            plan.on(Machine { loops: None, narrowed: false, minimal: false, ..machine })
        }
    }

    /// The options that `chaos replay WORKLOAD --seed N` needs to get the virtual machine settings of this plan.
    pub fn of_replay(&self, plan: &Plan) -> MachineOptions {
        let Some(machine) = &plan.exact.machine else { return MachineOptions::default() };
        let is_implied = self.date.is_some()
            || (!plan.target.has_user_files()
                && machine.ordinary_start == Date::UNNAMED.next_noon());
        let dates_from = (!is_implied).then_some(machine.ordinary_start);
        let mut options =
            MachineOptions { vary_first: !machine.is_ordinary(), dates_from, ..self.clone() };
        // A run that shared the first run's boot has that run's date, not the date that its own seed would sample.
        let sampled = Machine::varied(plan, machine.ordinary_start).start;
        if options.vary_first && self.date.is_none() && sampled != machine.start {
            options.no_vary.push(Dimension::Clock);
        }
        options
    }
}

/// Formats the options as words of a command line, each after a space.
impl fmt::Display for MachineOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.vary_first {
            f.write_str(" --vary-first")?;
        }
        for (_, name, _) in DIMENSIONS.iter().filter(|(it, ..)| self.no_vary.contains(it)) {
            write!(f, " --no-vary {name}")?;
        }
        // A replay needs `--coverage` only for Python, where the injected coverage agent changes the execution.
        match (self.coverage.as_deref(), &self.python_coverage) {
            (Some([]), Some(_)) => f.write_str(" --coverage")?,
            (Some(paths), Some(_)) => {
                write!(f, " --coverage={}", crate::shell::quoted(&paths.join(",")))?;
            }
            _ => {}
        }
        self.date.iter().try_for_each(|date| write!(f, " --date {date}"))?;
        self.dates_from.iter().try_for_each(|date| write!(f, " --dates-from {date}"))?;
        self.cpus.iter().try_for_each(|cpus| write!(f, " --cpus {cpus}"))
    }
}
