//! The course of a run, which is the same in every world.
//!
//! The cluster first serves; clients work and faults strike; all faults end; every key must be read once; nodes die
//! one after the other, and the cluster must answer again after each death. The conductor owns these phases and
//! knows who leads. It is pure: a world tells it what happened and when, and asks what comes next. Worlds only
//! carry time and bytes.

use crate::faults::View;
use crate::plan::{Plan, PlannedOperation};
use chaos_node::{Nanos, NodeId, Role};
use chaos_property::Phases;

/// The state of a run.
#[derive(Clone, Debug)]
pub struct Conductor {
    duration: Nanos,
    /// How long the cluster may take to answer after the last fault or death.
    patience: Nanos,
    settle: Nanos,
    phases: Phases,
    leader: Option<(u64, NodeId)>,
    deaths: usize,
    last_death: Option<Nanos>,
}

impl Conductor {
    pub fn new(plan: &Plan) -> Conductor {
        Conductor {
            duration: plan.duration,
            patience: plan.settle + plan.recovery,
            settle: plan.settle,
            phases: Phases::default(),
            leader: None,
            deaths: 0,
            last_death: None,
        }
    }

    pub fn phases(&self) -> Phases {
        self.phases
    }

    /// The cluster first serves: clients and faults begin.
    pub fn serves(&mut self, now: Nanos) {
        assert!(self.phases.ready.is_none(), "a cluster first serves once");
        self.phases.ready = Some(now);
    }

    /// When clients and faults began.
    pub fn ready(&self) -> Nanos {
        self.phases.ready.unwrap_or_default()
    }

    /// The time of the plan, which begins with the first service.
    pub fn time(&self, now: Nanos) -> Nanos {
        now.saturating_sub(self.ready())
    }

    /// When the faults end, unless a script says so.
    pub fn end_of_faults(&self) -> Nanos {
        self.ready() + self.duration
    }

    /// Whether the cluster serves and the faults are not over.
    pub fn is_under_way(&self) -> bool {
        self.phases.ready.is_some() && self.phases.healed.is_none()
    }

    /// Whether a client of the plan may begin an operation. One that is late stops when the faults are over.
    pub fn is_open(&self, now: Nanos) -> bool {
        self.is_under_way() && now < self.end_of_faults()
    }

    /// All faults are over. Returns when the last reads begin.
    pub fn healed(&mut self, now: Nanos) -> Nanos {
        assert!(self.is_under_way(), "faults end once");
        self.phases.healed = Some(now);
        now + self.settle
    }

    /// What the cluster must answer now: after the faults, or after the last death.
    pub fn questions(&self, plan: &Plan) -> Vec<PlannedOperation> {
        match self.deaths {
            0 => plan.last_reads(),
            deaths => plan.after_death(deaths),
        }
    }

    /// By when it must have answered them.
    pub fn deadline(&self) -> Option<Nanos> {
        self.last_death.or(self.phases.healed).map(|since| since + self.patience)
    }

    /// The cluster has answered them all.
    pub fn answered(&mut self, now: Nanos) {
        self.phases.recovered.get_or_insert(now);
    }

    /// A node of the drill dies.
    pub fn died(&mut self, now: Nanos) {
        assert!(self.phases.recovered.is_some(), "the drill needs a cluster that serves");
        self.deaths += 1;
        self.last_death = Some(now);
    }

    /// The cluster has answered after the last death of the drill.
    pub fn drilled(&mut self, now: Nanos) {
        self.phases.drilled = self.last_death.map(|_| now);
    }

    pub fn ended(&mut self, now: Nanos) {
        self.phases.end = now;
    }

    /// A node reports its role. The leader of the newest term counts.
    pub fn took_role(&mut self, node: NodeId, role: Role, term: u64) {
        match (role, self.leader) {
            (Role::Leader, Some((newest, _))) if newest > term => {}
            (Role::Leader, _) => self.leader = Some((term, node)),
            (Role::Follower | Role::Candidate, _) => self.leads_no_more(node),
        }
    }

    /// The node is no leader any more, if it was.
    pub fn leads_no_more(&mut self, node: NodeId) {
        self.leader = self.leader.filter(|(_, leader)| *leader != node);
    }

    /// What the nemesis sees.
    pub fn view(&self) -> View {
        View { leader: self.leader.map(|(_, node)| node) }
    }
}

#[cfg(test)]
mod tests {
    use super::Conductor;
    use crate::testing::plan;
    use chaos_node::{Nanos, NodeId, Role};

    #[test]
    fn each_death_gives_the_cluster_its_time_again() {
        let plan = plan();
        let at = Nanos::from_secs;
        let mut run = Conductor::new(&plan);
        assert!(!run.is_open(at(0)));
        run.serves(at(1));
        assert!(run.is_open(at(1)) && !run.is_open(at(1) + plan.duration));
        assert_eq!(run.deadline(), None);
        assert_eq!(run.healed(at(50)), at(50) + plan.settle);
        assert!(!run.is_open(at(1)));
        let patience = plan.settle + plan.recovery;
        assert_eq!(run.deadline(), Some(at(50) + patience));
        run.answered(at(51));
        run.died(at(52));
        assert_eq!(run.deadline(), Some(at(52) + patience));
        run.answered(at(53));
        run.drilled(at(53));
        let phases = run.phases();
        assert_eq!((phases.recovered, phases.drilled), (Some(at(51)), Some(at(53))));
    }

    #[test]
    fn a_late_word_of_an_old_leader_does_not_count() {
        let mut run = Conductor::new(&plan());
        let leader = |run: &Conductor| run.view().leader;
        run.took_role(NodeId(1), Role::Leader, 2);
        run.took_role(NodeId(3), Role::Leader, 1);
        assert_eq!(leader(&run), Some(NodeId(1)));
        run.leads_no_more(NodeId(3));
        assert_eq!(leader(&run), Some(NodeId(1)));
        run.took_role(NodeId(1), Role::Follower, 3);
        assert_eq!(leader(&run), None);
    }
}
