//! Keeps what each node believes about the election, and turns changes of that into observations.
//!
//! Some winners log nothing. If `follows` is the only evidence and no node has ever named itself, a node is *presumed*
//! to lead while another follows it. That has no term, so it never counts for election safety.

use super::rules::Term;
use super::{
    AMBIGUOUS_TERM, CLAIM_DOUBTED, CLAIM_SETTLED, Report, STATUS_LOST, STATUS_RESTORED, TERM_ZERO,
    UNKNOWN_LEADER, unknown_leader,
};
use chaos_node::{NodeId, Observation, Role};
use chaos_plan::plan::Property;
use chaos_plan::plan::members::Directory;
use chaos_plan::plan::server::ServerPlan;
use std::collections::{BTreeMap, BTreeSet};

/// The characters of an unknown name that are kept.
const LONGEST_NAME: usize = 80;

#[derive(Debug)]
pub struct Observer {
    directory: Directory,
    knows_step_downs: bool,
    knows_followers: bool,
    has_status: bool,
    beliefs: BTreeMap<NodeId, Belief>,
    /// Whether any name was that of a node, which shows that the names are right.
    has_found_name: bool,
    may_presume: bool,
    presumptions: u64,
    has_overlapped: bool,
}

/// What a node has reported since its start.
#[derive(Debug, Default)]
struct Belief {
    role: Option<Role>,
    term: u64,
    leader: Option<Leader>,
    /// The leader that it last named itself, which applies again when a presumption ends.
    stated: Option<Leader>,
    /// The nodes that follow it, and have said so since its own last report.
    followers: BTreeSet<NodeId>,
    is_presumed: bool,
    /// Whether its last poll gave no status, so that all this may be out of date.
    is_silent: bool,
    /// Whether the process that logged its election may have exited.
    is_doubted: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Leader {
    Nobody,
    Node(NodeId),
    Unknown(String),
}

impl Observer {
    pub fn new(plan: &ServerPlan, directory: Directory) -> Observer {
        Observer {
            directory,
            knows_step_downs: plan.reports_step_downs(),
            knows_followers: plan.reports_followers(),
            has_status: plan.status.is_some(),
            beliefs: BTreeMap::new(),
            has_found_name: false,
            may_presume: super::presumes_leaders(plan),
            presumptions: 0,
            has_overlapped: false,
        }
    }

    pub fn restarted(&mut self, node: NodeId) {
        self.beliefs.remove(&node);
    }

    /// The note, if a node that has reported before stops responding to `status`, or responds again.
    pub fn polled(&mut self, node: NodeId, has_status: bool) -> Option<Observation> {
        let belief = self.beliefs.get_mut(&node)?;
        if belief.is_silent != has_status {
            return None;
        }
        belief.is_silent = !has_status;
        let (topic, text) = match has_status {
            true => (STATUS_RESTORED, "responds to `status` again"),
            false => (STATUS_LOST, "no longer responds to `status`"),
        };
        Some(Observation::Note { topic: topic.to_owned(), text: text.to_owned() })
    }

    /// What is new in a report, and about which node. `is_current` is false if the node was killed since.
    pub fn observe(
        &mut self,
        node: NodeId,
        report: &Report,
        is_current: bool,
    ) -> Vec<(NodeId, Observation)> {
        let mut news = self.changes(node, report, is_current);
        if is_current
            && let Some(belief) = self.beliefs.get_mut(&node)
            && std::mem::take(&mut belief.is_doubted)
        {
            let text = "has reported its role again".to_owned();
            news.push((node, Observation::Note { topic: CLAIM_SETTLED.to_owned(), text }));
        }
        let leaders = self
            .beliefs
            .values()
            .filter(|belief| belief.role == Some(Role::Leader) && !belief.is_presumed);
        self.has_overlapped |= leaders.count() > 1;
        let (topic, text) = match report.term {
            Term::Stated(0) if report.leads == Some(true) => (TERM_ZERO, "leads in term 0"),
            Term::Ambiguous => (
                AMBIGUOUS_TERM,
                r"`leader` captures several numbers: name the term, as in `(?<term>\d+)`",
            ),
            _ => return news,
        };
        if !news.is_empty() {
            news.push((node, Observation::Note { topic: topic.to_owned(), text: text.to_owned() }));
        }
        news
    }

    /// A leader that exits by itself has stepped down. Many do that when they lose their lease.
    pub fn exited(&mut self, node: NodeId) -> Option<Observation> {
        let belief = self.beliefs.get_mut(&node)?;
        let has_led =
            self.knows_step_downs && !belief.is_presumed && belief.role == Some(Role::Leader);
        has_led.then(|| Observation::Role { role: *belief.role.insert(Role::Follower), term: 0 })
    }

    /// Whether a node counts as leader until it logs something else.
    pub fn leads_by_log(&self, node: NodeId) -> bool {
        let leads = |belief: &Belief| belief.role == Some(Role::Leader) && !belief.is_presumed;
        self.knows_step_downs && !self.has_status && self.beliefs.get(&node).is_some_and(leads)
    }

    /// A process has exited that may have logged the election of this node. Returns the note, if that is news.
    pub fn doubt_claim(&mut self, node: NodeId) -> Option<Observation> {
        if !self.leads_by_log(node)
            || std::mem::replace(&mut self.beliefs.get_mut(&node)?.is_doubted, true)
        {
            return None;
        }
        let text = "a process has exited that may have been the leader".to_owned();
        Some(Observation::Note { topic: CLAIM_DOUBTED.to_owned(), text })
    }

    /// Ends the doubt about a leader, unless another node has been elected in its place. Returns the note, if that is news.
    pub fn restore_claim(&mut self, node: NodeId) -> Option<Observation> {
        let has_rival =
            self.beliefs.keys().any(|other| *other != node && self.leads_by_log(*other));
        if has_rival || !std::mem::take(&mut self.beliefs.get_mut(&node)?.is_doubted) {
            return None;
        }
        let text =
            "still counts as the leader, because that process exited before any fault".to_owned();
        Some(Observation::Note { topic: CLAIM_SETTLED.to_owned(), text })
    }

    /// Whether several of these nodes seem to lead, but at most one certainly does.
    pub fn is_in_doubt(&self, live: &[NodeId]) -> bool {
        let leaders = live.iter().filter(|node| self.leads_by_log(**node));
        leaders.clone().count() > 1
            && leaders.filter(|node| !self.beliefs[*node].is_doubted).count() <= 1
    }

    fn changes(
        &mut self,
        node: NodeId,
        report: &Report,
        is_current: bool,
    ) -> Vec<(NodeId, Observation)> {
        let term = if let Term::Stated(term) = report.term { term } else { 0 };
        if !self.knows_step_downs {
            // The node may have stepped down in between, so each report is an election.
            self.beliefs.entry(node).or_default().role = Some(Role::Leader);
            return vec![(node, Observation::Role { role: Role::Leader, term })];
        } else if !is_current {
            // It would be taken for the state of the next start.
            return Vec::new();
        }
        let named = report.follows.as_deref().map(|name| self.resolve(name));
        let (belief, itself) = (self.beliefs.entry(node).or_default(), Some(Leader::Node(node)));
        let leads = report.leads.unwrap_or(named == itself);
        let leader = match named.clone().or(belief.stated.clone()) {
            _ if leads => itself,
            stale if stale == itself => Some(Leader::Nobody),
            other => other,
        };
        belief.stated.clone_from(&leader);
        belief.followers.clear();
        let leader = leader.or(std::mem::take(&mut belief.is_presumed).then_some(Leader::Nobody));
        let mut news = self.update(node, leads, leader, term);
        if self.may_presume {
            self.may_presume = !leads;
            news.extend(self.presume(node, named.as_ref()));
        }
        news
    }

    /// Begins and ends presumptions, after a node has named this leader.
    fn presume(&mut self, follower: NodeId, named: Option<&Leader>) -> Vec<(NodeId, Observation)> {
        for belief in self.beliefs.values_mut().filter(|_| named.is_some()) {
            belief.followers.remove(&follower);
        }
        if let Some(Leader::Node(leader)) = named {
            self.beliefs.entry(*leader).or_default().followers.insert(follower);
        }
        let mut changes = Vec::new();
        for (node, belief) in &mut self.beliefs {
            let leads = self.may_presume && !belief.followers.is_empty();
            if std::mem::replace(&mut belief.is_presumed, leads) != leads {
                self.presumptions += u64::from(leads);
                let stated = belief.stated.clone().unwrap_or(Leader::Nobody);
                changes.push((*node, leads, if leads { Leader::Node(*node) } else { stated }));
            }
        }
        changes
            .into_iter()
            .flat_map(|(node, leads, leader)| self.update(node, leads, Some(leader), 0))
            .collect()
    }

    /// How often a node became the presumed leader. Rivals that both send heartbeats take turns at that.
    pub fn presumptions(&self) -> u64 {
        self.presumptions
    }

    fn update(
        &mut self,
        node: NodeId,
        leads: bool,
        leader: Option<Leader>,
        term: u64,
    ) -> Vec<(NodeId, Observation)> {
        let belief = self.beliefs.entry(node).or_default();
        let (role, mut news) = (if leads { Role::Leader } else { Role::Follower }, Vec::new());
        if belief.role != Some(role) || (term != 0 && term != belief.term) {
            (belief.role, belief.term) = (Some(role), term);
            news.push(Observation::Role { role, term });
        }
        if self.knows_followers && leader != belief.leader {
            belief.leader.clone_from(&leader);
            news.extend(leader.map(|leader| match leader {
                Leader::Nobody => Observation::Follows { leader: None, term },
                Leader::Node(leader) => Observation::Follows { leader: Some(leader), term },
                Leader::Unknown(text) => {
                    Observation::Note { topic: UNKNOWN_LEADER.to_owned(), text }
                }
            }));
        }
        news.into_iter().map(|it| (node, it)).collect()
    }

    fn resolve(&mut self, name: &str) -> Leader {
        // A group such as `(\S+)` includes the punctuation around a name.
        let name = name.trim_matches(|c: char| !c.is_alphanumeric() && c != '-');
        if let Some(node) = self.directory.find(name) {
            self.has_found_name = true;
            return Leader::Node(node);
        }
        match name {
            "" | "-1" => Leader::Nobody,
            "0" if self.directory.knows_numbers() => Leader::Nobody,
            _ => Leader::Unknown(name.chars().take(LONGEST_NAME).collect()),
        }
    }

    /// Whether two nodes have ever claimed to lead at once.
    pub fn has_overlapped(&self) -> bool {
        self.has_overlapped
    }

    pub fn has_leader(&self) -> bool {
        self.beliefs.values().any(|belief| belief.role == Some(Role::Leader))
    }

    /// The error, if nodes name leaders and none of those was ever a node.
    pub fn wrong_names(&self) -> Option<String> {
        self.beliefs.iter().find_map(|(node, belief)| match &belief.leader {
            Some(Leader::Unknown(name)) if !self.has_found_name => {
                Some(unknown_leader(*node, name))
            }
            _ => None,
        })
    }

    /// The error, if `follows` has never led to a node. Then the rule is more likely wrong than the election.
    pub fn wrong_rule(&self) -> Option<String> {
        const NEVER: &str = "no node has ever named a leader: check `follows` against the log or the status of a follower";
        (self.knows_followers && !self.has_found_name)
            .then(|| self.wrong_names().unwrap_or(NEVER.to_owned()))
    }

    /// Whether these nodes are in a state that the checks accept, so that a run need not wait any longer.
    pub fn is_settled(&self, live: &[NodeId], checks: &[Property]) -> bool {
        let leads =
            |node: &&NodeId| self.beliefs.get(node).is_some_and(|it| it.role == Some(Role::Leader));
        let Some(lowest) = live.iter().filter(leads).min() else { return false };
        let follows = |node| {
            self.beliefs.get(node).is_some_and(|it| it.leader == Some(Leader::Node(*lowest)))
        };
        let must_agree = self.knows_followers && checks.contains(&Property::AGREEMENT);
        let is_silent = |node| self.beliefs.get(node).is_some_and(|it| it.is_silent);
        !live.iter().any(is_silent)
            && (!checks.contains(&Property::TERMINATION) || live.iter().filter(leads).count() == 1)
            && (!must_agree || live.iter().all(follows))
            && (!checks.contains(&Property::VALIDITY) || live.iter().max() == Some(lowest))
    }
}
