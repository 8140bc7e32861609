//! Fits a plan into an upper bound on its age, its operations or its load. Steps that the user wrote are never changed.

use crate::experiment::growth::FACTOR;
use crate::limit::Limit;
use crate::plan::script::{Act, Condition, ScriptStep};
use crate::plan::{Moment, Plan, PlannedOperation};
use chaos_node::Nanos;

/// The shortest time between two operations of a script, for each unit by which its load is divided.
const GAP: Nanos = Nanos::from_millis(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Amount {
    /// The time for which faults are injected.
    Age(Nanos),
    Operations(u64),
    /// The number by which the rate of requests is divided.
    Load(u64),
}

/// What the operations of a step are for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// They keep the clients busy during a wait.
    Filling,
    /// The script waits until all of them are done.
    Work,
    /// They poll the cluster or read data back, so none can be left out.
    Check,
}

impl Amount {
    /// The bound that keeps later runs within a limit.
    pub(crate) fn within(limit: &Limit) -> Amount {
        match limit {
            Limit::Lifetime { failed, .. } => Amount::Age(*failed / FACTOR),
            Limit::Quota { failed, .. } => Amount::Operations(failed / FACTOR),
            Limit::Ban { divisor, .. } => Amount::Load(divisor.0),
        }
    }

    /// Shortens or thins out what exceeds this bound, and drops the episodes that would exceed it together.
    pub(crate) fn fit(self, mut plan: Plan) -> Plan {
        // chaos's own health checks are load too. They are slowed only if a quarter of the other load was still too much.
        if let Amount::Load(divisor) = self
            && divisor > FACTOR
        {
            (plan.baseline.pause, plan.baseline.concurrency) = (GAP * divisor, None);
        }
        if !plan.has_generated_steps() {
            self.fit_timetable(&mut plan);
            return plan;
        }
        let roles = roles(plan.script());
        let (mut total, mut episodes) = (0, Vec::new());
        for (index, (step, role)) in plan.script_mut().iter_mut().zip(&roles).enumerate() {
            if matches!(step.act, Act::Episode { .. }) {
                episodes.push((index, total));
            }
            total += self.fit_step(step, *role);
        }
        // The first episode always stays. Each entry is now the end of an episode, with the amount up to there.
        let ends = episodes.into_iter().skip(1).chain([(roles.len(), total)]).enumerate();
        let fitting =
            ends.take_while(|(number, (_, total))| *number == 0 || *total <= self.bound());
        let (kept, total) = fitting.last().map_or_default(|(_, end)| end);
        let mut steps = plan.script()[..kept].to_vec();
        // That episode may exceed the bound although none of its steps does.
        if let divisor @ 2.. = total / self.bound().max(1) {
            for (step, role) in steps.iter_mut().zip(roles) {
                match (self, &mut step.act) {
                    (Amount::Age(_), Act::Wait { time }) if !step.scaled => *time = *time / divisor,
                    (Amount::Operations(_), Act::Load { operations, .. })
                        if role != Role::Check =>
                    {
                        thin_gaps(operations, divisor);
                    }
                    _ => {}
                }
            }
        }
        plan.with_script(steps)
    }

    fn bound(self) -> u64 {
        match self {
            Amount::Age(time) => time.0,
            Amount::Operations(count) => count,
            Amount::Load(_) => u64::MAX,
        }
    }

    /// Fits one step, and returns how much of this amount the step then has.
    fn fit_step(self, step: &mut ScriptStep, role: Role) -> u64 {
        match (self, &mut step.act) {
            (Amount::Age(_), _) if step.scaled => 0,
            (Amount::Age(most), Act::Wait { time }) => {
                *time = most.min(*time);
                time.0
            }
            (Amount::Age(most), Act::Await { within, .. }) => {
                *within = most.min(*within);
                0
            }
            (Amount::Operations(_), Act::Load { operations, .. }) if role == Role::Check => {
                operations.len().min(1) as u64
            }
            (Amount::Operations(most), Act::Load { operations, .. }) => {
                thin_gaps(operations, (operations.len() as u64).div_ceil(most.max(1)));
                operations.len() as u64
            }
            (Amount::Load(divisor), Act::Load { operations, .. }) => {
                match role {
                    Role::Filling => thin_gaps(operations, divisor),
                    // Pacing is tried first, but does not shorten the queue at a paused node.
                    Role::Work => thin_gaps(operations, divisor / FACTOR),
                    Role::Check => {}
                }
                for operation in operations.iter_mut().skip(1) {
                    operation.at = operation.at.max(GAP * divisor);
                }
                0
            }
            (Amount::Load(divisor), Act::Await { condition: Condition::Idle, within, .. }) => {
                *within = *within * (divisor / FACTOR).max(1);
                0
            }
            _ => 0,
        }
    }

    fn fit_timetable(self, plan: &mut Plan) {
        let planned = plan.load.clients.iter().map(|client| client.operations.len() as u64);
        let divisor = match self {
            Amount::Age(_) if plan.has_written_steps() => 1,
            Amount::Age(most) => plan.schedule.duration.0.div_ceil(most.0.max(1)),
            Amount::Operations(most) => planned.sum::<u64>().div_ceil(most.max(1)),
            Amount::Load(divisor) => divisor,
        };
        if divisor <= 1 {
            return;
        }
        // One count runs through all clients, so that few operations are still spread over the whole time.
        let mut numbers = 0..;
        for client in &mut plan.load.clients {
            client
                .operations
                .retain(|_| numbers.next().is_some_and(|own: u64| own.is_multiple_of(divisor)));
        }
        if let Amount::Age(_) = self {
            for operation in plan.load.clients.iter_mut().flat_map(|client| &mut client.operations)
            {
                operation.at = operation.at / divisor;
            }
            for fault in plan.faults_mut().iter_mut().filter(|own| own.when != Moment::Startup) {
                (fault.at, fault.lasts) = (fault.at / divisor, fault.lasts / divisor);
            }
            plan.schedule.duration = plan.schedule.duration / divisor;
        }
    }
}

/// The role of each step, which matters only if it has operations.
fn roles(script: &[ScriptStep]) -> Vec<Role> {
    let role = |(index, step): (usize, &ScriptStep)| match (
        &step.act,
        script.get(index + 1).map(|next| &next.act),
    ) {
        (Act::Load { retry: true, .. }, _) => Role::Check,
        (_, Some(Act::Await { condition: Condition::Idle, .. })) => Role::Work,
        (_, Some(Act::Await { .. })) => Role::Check,
        _ => Role::Filling,
    };
    script.iter().enumerate().map(role).collect()
}

/// Keeps one in `divisor` operations of a step. Their times are gaps, so each inherits the gaps of those dropped before it.
fn thin_gaps(operations: &mut Vec<PlannedOperation>, divisor: u64) {
    let (mut numbers, mut gap) = (0.., Nanos::ZERO);
    operations.retain_mut(|operation| {
        gap += operation.at;
        let is_kept = numbers.next().is_some_and(|own: u64| own.is_multiple_of(divisor.max(1)));
        if is_kept {
            operation.at = std::mem::take(&mut gap);
        }
        is_kept
    });
}

#[cfg(test)]
mod tests {
    use super::{Act, Amount, ScriptStep};
    use crate::plan::script::Selection;
    use crate::testing::plan;

    #[test]
    fn operations_are_bounded_over_all_steps_and_episodes() {
        let fitted = |episodes: &[&[usize]]| {
            let mut acts = Vec::new();
            for loads in episodes {
                acts.push(Act::Episode { name: String::new() });
                for count in *loads {
                    let operations = vec![plan().read_of(&"k1".into()); *count];
                    acts.push(Act::Load { operations, to: Selection::default(), retry: false });
                }
            }
            let steps = acts.into_iter().map(|act| ScriptStep::new(0, act)).collect();
            Amount::Operations(20).fit(plan().with_script(steps)).operations().count()
        };
        assert_eq!(fitted(&[&[5, 5], &[10], &[1]]), 20);
        assert_eq!(fitted(&[&[100], &[1]]), 20);
        assert_eq!(fitted(&[&[20; 10], &[1]]), 20);
    }
}
