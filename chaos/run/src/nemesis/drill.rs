//! The drill: when all faults are healed and the cluster serves again, nodes are killed one after the other,
//! until only as many are left as the system needs. After each kill, the cluster must serve again.
//!
//! A node that has silently stopped voting or storing entries goes unnoticed while the others form a quorum.
//! In the drill, every remaining node is needed. Some runs kill the leaders, so that the others must elect
//! one. Other runs kill followers, so that the leader depends on each of the rest.
//!
//! A *silent* drill pauses or isolates its victims instead, and lets them return at its end.

use super::Nemesis;
use chaos_node::{Nanos, NodeId, Rng};
use chaos_plan::faults::kill::Kill;
use chaos_plan::faults::{NodeSpec, Order, View};
use chaos_plan::plan::{LastPart, Plan, Silence};
use std::collections::VecDeque;

/// The state of the final test with nodes down: the nodes left to take down, or the majorities left to isolate.
#[derive(Debug)]
pub(super) struct Drill {
    victims: VecDeque<NodeSpec>,
    tour: VecDeque<Vec<NodeId>>,
    pub(super) alive: Vec<NodeId>,
    others: Vec<NodeId>,
    rng: Rng,
    silence: Option<Silence>,
    /// The nodes that this test has paused or isolated so far, instead of killing them.
    silenced: Vec<NodeId>,
}

impl Drill {
    pub(super) fn new(plan: &Plan) -> Drill {
        Drill {
            victims: plan.drill().iter().copied().collect(),
            tour: plan.tour().iter().cloned().collect(),
            alive: (1..=plan.serving()).map(NodeId).collect(),
            others: (plan.serving() + 1..=plan.nodes).map(NodeId).collect(),
            rng: Rng::stream(plan.id.seed, "drill victims"),
            silence: plan.schedule.silence,
            silenced: Vec::new(),
        }
    }

    pub(super) fn none() -> Drill {
        Drill {
            victims: VecDeque::new(),
            tour: VecDeque::new(),
            alive: Vec::new(),
            others: Vec::new(),
            rng: Rng::new(0),
            silence: None,
            silenced: Vec::new(),
        }
    }

    pub(super) fn extend(&mut self, ending: &LastPart) {
        self.victims.extend(&ending.drill);
        self.tour.extend(ending.tour.iter().cloned());
    }

    pub(super) fn replace(&mut self, victims: &[NodeSpec]) {
        self.victims = victims.iter().copied().collect();
    }

    /// Chooses the next node to take down. It is a follower, unless the plan asks for the leader or names a node.
    fn next(&mut self, leader: Option<NodeId>) -> Option<NodeId> {
        let rule = self.victims.pop_front()?;
        // The plan may name a replica that no client talks to, which is not in `alive`.
        if let NodeSpec::Node(node) = rule
            && self.others.contains(&node)
        {
            return Some(node);
        }
        let leader = leader.filter(|leader| self.alive.contains(leader));
        let followers = self.alive.iter().copied().filter(|node| Some(*node) != leader);
        let followers: Vec<NodeId> = followers.collect();
        let eligible = if matches!(rule, NodeSpec::Node(_)) { &self.alive } else { &followers };
        let chosen = rule.choose(eligible, leader, &mut self.rng).first().copied();
        let victim = chosen.or_else(|| self.rng.pick(&followers).copied())?;
        self.alive.retain(|node| *node != victim);
        Some(victim)
    }
}

impl Nemesis {
    /// Whether the final test with nodes down has a step left: a node to take down, or a bare majority to try.
    pub fn has_drill(&self) -> bool {
        !(self.drill.victims.is_empty() && self.drill.tour.is_empty())
    }

    /// The nodes that the final test with nodes down has paused or isolated. A request to them would only time out.
    pub fn silenced(&self) -> Vec<NodeId> {
        self.drill.silenced.clone()
    }

    /// The nodes that the final test with nodes down has killed, paused or isolated.
    pub fn drill_victims(&self) -> Vec<NodeId> {
        let (Drill { alive, others, .. }, nodes) = (&self.drill, self.nodes.iter().copied());
        nodes.filter(|node| !alive.contains(node) && !others.contains(node)).collect()
    }

    /// Ends the final test with nodes down: paused or isolated nodes return, and killed nodes stay down.
    pub fn end_drill(&mut self, now: Nanos) -> Vec<Order> {
        if std::mem::take(&mut self.drill.silenced).is_empty() {
            Vec::new()
        } else {
            self.heal(now)
        }
    }

    /// Takes the next step of the final test with nodes down, once the cluster serves again: kills, pauses or isolates
    /// another node, or cuts off all but the next bare majority. Returns no orders if the test is over.
    pub fn drill(&mut self, now: Nanos, view: &View) -> Vec<Order> {
        if self.is_cancelled {
            return Vec::new();
        }
        if let Some(majority) = self.drill.tour.pop_front() {
            return self.turn(majority, now);
        }
        match self.drill.next(view.leader) {
            Some(victim) if let Some(silence) = self.drill.silence => {
                let fault = silence.fault(victim);
                if !fault.kills() {
                    self.drill.silenced.push(victim);
                }
                self.add(fault, now)
            }
            Some(victim) => self.add(Kill { victims: NodeSpec::Node(victim) }.into(), now),
            None => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::nemesis::Nemesis;
    use chaos_node::{Nanos, NodeId};
    use chaos_plan::faults::{NodeSpec, Order, View, no_limits};
    use chaos_plan::plan::Plan;
    use chaos_workload::{draw, load};
    use std::collections::BTreeSet;

    fn plan(text: &str, seed: u64) -> Plan {
        let workload =
            load("w.yaml", text, &crate::test_targets()).unwrap_or_else(|it| panic!("{it}"));
        draw::plan(&workload, seed)
    }

    fn deaths(plan: &Plan, leader: Option<NodeId>) -> Vec<Order> {
        let mut nemesis = Nemesis::new(plan, no_limits);
        let next = |_| nemesis.drill(Nanos(1), &View { leader });
        (0..plan.nodes).flat_map(next).collect()
    }

    #[test]
    fn a_majority_is_left() {
        for (nodes, left) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)] {
            let plan = plan(&format!("target: raft\nnodes: {nodes}"), 1);
            let dead: BTreeSet<String> =
                deaths(&plan, None).iter().map(|order| format!("{order:?}")).collect();
            assert_eq!(dead.len(), nodes - left, "each node dies once: {dead:?}");
        }
    }

    #[test]
    fn a_turn_of_the_tour_delays_no_message() {
        let tour = vec![(1..=3).map(NodeId).collect(), (2..=4).map(NodeId).collect()];
        let mut nemesis = Nemesis::new(&plan("target: raft", 1).with_tour(tour), no_limits);
        for now in [1, 2] {
            assert!(!nemesis.drill(Nanos(now), &View::default()).is_empty());
            assert_eq!(nemesis.last_arrival(), Nanos::ZERO);
        }
    }

    #[test]
    fn the_leader_dies_if_it_is_known_and_alive() {
        let drill = vec![NodeSpec::Leader; 2];
        let plan = plan("target: raft", 1).with_drill(drill);
        let leader = NodeId(4);
        let deaths = deaths(&plan, Some(leader));
        assert_eq!(deaths[0], Order::Kill(leader));
        assert!(deaths.len() == 2 && deaths[1] != deaths[0], "{deaths:?}");
    }

    #[test]
    fn followers_die_under_their_leader() {
        let leader = NodeId(4);
        for seed in 0..20 {
            let plan = plan("target: raft", seed).with_drill(vec![NodeSpec::One; 2]);
            assert!(!deaths(&plan, Some(leader)).contains(&Order::Kill(leader)));
        }
    }

    #[test]
    fn only_systems_that_promise_it_have_a_drill() {
        let drill = |text| plan(text, 1).drill().len();
        assert_eq!(drill("target: raft"), 2);
        assert_eq!(drill("target: raft\ndrill: false"), 0);
        assert_eq!(drill("target: { name: raft, options: { members: 3 } }"), 0);
        assert_eq!(drill("target: raft\nsteps: [{ wait: 1s }]"), 0);
        assert_eq!(drill("target: raft\nfaults: []"), 0);
        assert_eq!(drill("target: bully"), 0);
        assert_eq!(drill("target: bully\ndrill: true"), 2);
    }

    #[test]
    fn some_runs_kill_leaders_and_others_followers() {
        let rules: BTreeSet<_> =
            (0..20).map(|seed| plan("target: raft", seed).drill().to_vec()).collect();
        assert_eq!(rules.len(), 2, "{rules:?}");
    }
}
