//! What can be executed. Workloads are checked as they are read, and plans when they come from a file,
//! because users may edit them.

use crate::faults::NodeSpec;
use crate::plan::script::{Act, MOST_STEPS, MOST_SUBMITTED, NodeRef};
use crate::plan::{MOST_NODES, Moment, NO_MODEL, Plan, Timeouts};
use crate::targets::{Subject, Targets};
use chaos_checker::Kind;
use chaos_client::padding;
use chaos_node::{Nanos, NodeId};
use chaos_notation::units::ValueSize;

/// The longest time that a run may take.
pub const MAX_DURATION: Nanos = Nanos::from_secs(24 * 3600);

pub fn known_model(name: &str) -> Result<(), String> {
    if name == NO_MODEL || crate::plan::is_model_program(name) || name.parse::<Kind>().is_ok() {
        return Ok(());
    }
    let known = Kind::ALL.map(Kind::name).join(", ");
    Err(format!(
        "unknown model `{name}`, expected one of: {known}, {NO_MODEL}, or a program such as `./model.py`"
    ))
}

/// Rejects a cluster that is too small for its target.
pub fn check_size(target: &Subject, nodes: u16) -> Result<(), String> {
    match target.min_nodes() {
        least if nodes < least => {
            Err(format!("nodes: `{}` needs at least {least} nodes, found {nodes}", target.name()))
        }
        _ => Ok(()),
    }
}

pub fn check_value_size(size: u32) -> Result<(), String> {
    if size > padding::MAX_SIZE {
        return Err(format!(
            "expected at most {}, found {}",
            ValueSize(padding::MAX_SIZE),
            ValueSize(size)
        ));
    }
    Ok(())
}

impl Plan {
    /// Checks that it can be executed, because users may edit plans.
    ///
    /// # Errors
    /// The first mistake, with its place.
    pub fn check(&self, targets: &Targets) -> Result<(), String> {
        if !(1..=MOST_NODES).contains(&self.nodes) {
            return Err(format!("nodes: expected 1 to {MOST_NODES}, found {}", self.nodes));
        }
        let target = targets.of(&self.target)?;
        check_size(&target, self.nodes)?;
        target.check(&self.target, self.nodes).map_err(|error| error.to_string())?;
        known_model(&self.oracle.model)?;
        check_value_size(self.load.max_value_size)
            .map_err(|error| format!("max_value_size: {error}"))?;
        self.exact.machine.iter().try_for_each(|machine| machine.check())?;
        self.oracle.logged_crashes.allowed().map_err(|error| format!("logged_crashes: {error}"))?;
        self.oracle
            .refusals
            .patterns(&self.oracle.model)
            .map_err(|error| format!("refusals: {error}"))?;
        let times = [
            ("duration", self.schedule.duration),
            ("recovery", self.oracle.recovery),
            ("settle", self.oracle.settle),
            ("baseline.startup", self.schedule.wait.startup),
            ("baseline.observe", self.schedule.start.observe),
            (
                "baseline.overtime.limit",
                self.schedule.wait.overtime.map_or(Nanos::ZERO, |it| it.limit),
            ),
        ];
        if let Some((name, time)) = times.into_iter().find(|(_, time)| *time > MAX_DURATION) {
            return Err(format!("{name}: expected at most {MAX_DURATION}, found {time}"));
        }
        for (index, invariant) in self.oracle.invariants.iter().enumerate() {
            let valid = invariant.validate(self.oracle.invariants[..index].iter());
            valid.map_err(|error| format!("invariants[{index}]: {error}"))?;
        }
        self.check_start()?;
        self.check_template()?;
        self.check_noise()?;
        self.check_clients()?;
        self.check_faults()?;
        self.check_drill()?;
        self.check_script()
    }

    fn check_start(&self) -> Result<(), String> {
        let lacks_upgrade = self.target.server().is_some_and(|server| {
            server.compose.is_none()
                && (1..=self.nodes).all(|node| server.upgrade_of(NodeId(node)).is_none())
        });
        if self.schedule.start.is_upgraded && lacks_upgrade {
            return Err("baseline.starts_upgraded: the target has no `upgrade`".to_owned());
        }
        Ok(())
    }

    fn check_template(&self) -> Result<(), String> {
        let Some(template) = &self.load.template else { return Ok(()) };
        for command in &template.commands {
            let name = &command.name;
            let exists = command.node.map_or(Ok(()), |node| NodeSpec::Node(node).check(self.nodes));
            exists.map_err(|error| format!("template: `{name}`: {error}"))?;
            if command.argv.is_empty() {
                return Err(format!("template: the `argv` of `{name}` is empty"));
            }
        }
        let mut operations = self.load.clients.iter().flat_map(|client| &client.operations);
        match operations.find(|planned| template.named(&planned.op.f).is_none()) {
            Some(planned) => {
                Err(format!("clients: the template has no command `{}`", planned.op.f))
            }
            None => Ok(()),
        }
    }

    fn check_noise(&self) -> Result<(), String> {
        if let Some(index) = self.exact.noise.iter().position(|noise| noise.at > MAX_DURATION) {
            let at = self.exact.noise[index].at;
            return Err(format!(
                "noise[{index}]: expected a time of at most {MAX_DURATION}, found {at}"
            ));
        }
        match self.exact.noise.array_windows().position(|[one, next]| one.at > next.at) {
            Some(index) => Err(format!(
                "noise[{}]: is earlier than the entry before it: sort them by `at`",
                index + 1
            )),
            None => Ok(()),
        }
    }

    fn check_clients(&self) -> Result<(), String> {
        let Timeouts { attempt, operation } = self.load.policy.timeouts;
        if attempt == Nanos::ZERO || attempt > operation {
            return Err(format!(
                "timeouts: expected `attempt` ({attempt}) to be above 0s and at most `operation` \
                 ({operation})"
            ));
        }
        for (index, client) in self.load.clients.iter().enumerate() {
            let mut firsts = client.operations.iter().filter_map(|operation| operation.first);
            let checked = firsts.try_for_each(|node| NodeSpec::Node(node).check(self.nodes));
            checked.map_err(|mistake| format!("clients[{index}]: {mistake}"))?;
        }
        Ok(())
    }

    fn check_faults(&self) -> Result<(), String> {
        for (index, planned) in self.faults().iter().enumerate() {
            if planned.at + planned.lasts > self.schedule.duration
                && planned.when != Moment::Startup
            {
                return Err(format!("faults[{index}]: lasts longer than the plan's duration"));
            }
            if !planned.fault.is_possible(self.nodes) {
                let kind = planned.fault.kind();
                return Err(format!(
                    "faults[{index}]: this `{kind}` is impossible with {} nodes",
                    self.nodes
                ));
            }
        }
        Ok(())
    }

    fn check_drill(&self) -> Result<(), String> {
        let checked = self.drill().iter().try_for_each(|victim| victim.check(self.nodes));
        checked.map_err(|mistake| format!("drill: {mistake}"))?;
        let is_majority = |nodes: &Vec<NodeId>| {
            let known = (1..=self.serving()).filter(|node| nodes.contains(&NodeId(*node)));
            2 * known.count() > usize::from(self.serving())
        };
        if !self.tour().iter().all(is_majority) {
            return Err("tour: expected majorities of the nodes, and no `drill`".to_owned());
        }
        match self.drill().len() {
            1.. if self.target.is_test() => Err("drill: a test command has no replicas".to_owned()),
            deaths if deaths < usize::from(self.nodes) => Ok(()),
            deaths => Err(format!("drill: {deaths} deaths leave none of {} nodes", self.nodes)),
        }
    }

    fn check_act(&self, act: &Act) -> Result<(), String> {
        match act {
            Act::Inject { fault, .. } if !fault.is_possible(self.nodes) => {
                Err(format!("this `{}` is impossible with {} nodes", fault.kind(), self.nodes))
            }
            Act::Scenario(_) if self.script().len() > 1 || self.target.scenario.is_none() => {
                Err("`scenario` must be the only step, and needs a command in the target"
                    .to_owned())
            }
            Act::Drill { victims } => victims.iter().try_for_each(|it| it.check(self.nodes)),
            Act::Send { .. }
                if self.load.clients.iter().all(|client| !client.operations.is_empty()) =>
            {
                Err("`send` needs a client without operations".to_owned())
            }
            Act::Load { .. } if self.load.clients.is_empty() || !self.has_generated_steps() => {
                Err("`load` needs clients, and a script that begins with a pattern".to_owned())
            }
            _ => Ok(()),
        }
    }

    fn check_script(&self) -> Result<(), String> {
        if self.script().len() > MOST_STEPS || self.submitted() > MOST_SUBMITTED {
            return Err(format!(
                "script: expected at most {MOST_STEPS} steps and {MOST_SUBMITTED} operations"
            ));
        }
        for (index, step) in self.script().iter().enumerate() {
            let check = |node: &NodeRef| match node {
                NodeRef::Spec(spec @ NodeSpec::Node(_)) => spec.check(self.nodes),
                _ => Ok(()),
            };
            let checked =
                step.act.references().try_for_each(check).and_then(|()| self.check_act(&step.act));
            checked.map_err(|mistake| format!("script[{index}]: {mistake}"))?;
        }
        Ok(())
    }
}
