//! The node that a redirect names.
//!
//! A wrong guess cannot corrupt a history: that node redirects the request again.

use crate::plan::members::Directory;
use crate::plan::server::ServerPlan;
use chaos_node::NodeId;
use std::net::Ipv4Addr;

/// Resolves the leader's name in a redirect through a [`Directory`], and otherwise guesses from a number, as in `node-2`.
#[derive(Debug)]
pub struct LeaderHints {
    directory: Directory,
    addresses: Vec<Ipv4Addr>,
    /// Whether the program seems to count its nodes from 0, so that `node-0` means n1.
    is_zero_based: bool,
}

impl LeaderHints {
    /// The arguments are the same as for [`Directory::new`].
    pub fn new(plan: &ServerPlan, addresses: &[Ipv4Addr], port: u16) -> LeaderHints {
        LeaderHints {
            directory: Directory::new(plan, addresses, port),
            addresses: addresses.to_vec(),
            is_zero_based: false,
        }
    }

    /// The node that `hint` names. `from` is the node whose redirect contained the hint.
    pub fn resolve(&mut self, hint: &str, from: NodeId) -> Option<NodeId> {
        let hint = hint.trim_matches(|c: char| c.is_whitespace() || "\"'().,;".contains(c));
        match self.directory.find(hint) {
            None if !hint.contains(['.', ':']) => self.by_number(hint, from),
            // Nodes that run on localhost are listed as 127.0.0.1, so also try the addresses that clients use.
            None => {
                let ip: Ipv4Addr = hint.split(':').next()?.parse().ok()?;
                self.addresses.iter().position(|it| *it == ip).map(|index| NodeId(index as u16 + 1))
            }
            found => found,
        }
    }

    /// Finds a node by the number at the end of `name`. If that yields the redirecting node `from` or a node that does
    /// not exist, the guess switches between counting from 0 and counting from 1.
    fn by_number(&mut self, name: &str, from: NodeId) -> Option<NodeId> {
        let prefix = name.trim_end_matches(|c: char| c.is_ascii_digit());
        let number: u16 = name[prefix.len()..].parse().ok().filter(|_| prefix != "-")?;
        for is_zero_based in [self.is_zero_based, !self.is_zero_based] {
            let node = NodeId(number.saturating_add(is_zero_based.into()));
            if node != from && (1..=self.addresses.len()).contains(&usize::from(node.0)) {
                self.is_zero_based = is_zero_based;
                return Some(node);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::{LeaderHints, NodeId};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn hints() -> LeaderHints {
        let plan =
            serde_saphyr::from_str("{ api: kv, patience: 1, localhost: [8001, 8002, 8003] }")
                .unwrap();
        LeaderHints::new(&plan, &[1, 2, 3].map(|it| [10, 0, 0, it].into()), 8001)
    }

    fn resolve(hints: &mut LeaderHints, hint: &str, from: u16) -> Option<u16> {
        hints.resolve(hint, NodeId(from)).map(|node| node.0)
    }

    #[test]
    fn a_leader_is_named_in_many_ways() {
        for hint in
            "n2 node-2 2 10.0.0.2 10.0.0.2:9 http://n2:9/k1 localhost:8002. [::1]:8002 :8002 8002"
                .split(' ')
        {
            assert_eq!(resolve(&mut hints(), hint, 1), Some(2), "{hint}");
        }
        for hint in ["", "-1", "none", "n9", "10.0.1.2", "localhost:2", "127.0.0.1"] {
            assert_eq!(resolve(&mut hints(), hint, 3), None, "{hint}");
        }
    }

    #[test]
    fn a_node_that_seems_to_name_itself_corrects_the_base() {
        let mut hints = hints();
        assert_eq!(
            [1, 2, 1, 3, 1].map(|from| resolve(&mut hints, "2", from)),
            [2, 3, 3, 2, 2].map(Some)
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_hint_never_leaves_the_cluster(hint in r"(10\.0\.0\.|localhost|65535|800|[0-4:/né-]){0,5}") {
            prop_assert!(matches!(resolve(&mut hints(), &hint, 1), None | Some(1..=3)));
        }
    }
}
