//! The programs of the last release's guide `YOUR_PROTOCOL.md`. They must keep working unchanged until the next release.

use chaos::sim;

/// A replicated log on one node.
mod library {
    use chaos::node::{
        ConfigError, KEY_VALUE, Mutant, Nanos, Node, NodeConfig, NodeId, Profile, Role, Target,
    };
    use chaos::replicated::{Apply, Library, Output, Replicated, Standing, Start};
    use std::mem::take;

    pub(super) struct MyLog;

    const FORGET: Mutant = Mutant { name: "forget", about: "persists nothing" };

    impl Target for MyLog {
        fn name(&self) -> &'static str {
            "my-log"
        }

        fn profile(&self) -> Profile {
            let checks = &[
                "linearizable",
                "election-safety",
                "state-machine-safety",
                "no-crash",
                "recovery",
            ];
            Profile { checks, ..KEY_VALUE }
        }

        fn mutants(&self) -> Vec<Mutant> {
            vec![FORGET]
        }

        fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
            let forgets = config.has(FORGET);
            let replica = move |start: &Start| {
                let log = start.records.iter().cloned().map(Apply::Command).collect();
                Replica { is_leader: start.id == NodeId(1), forgets, fresh: Vec::new(), log }
            };
            Ok(Box::new(Replicated::new(Nanos::from_millis(10), replica)))
        }
    }

    struct Replica {
        is_leader: bool,
        forgets: bool,
        fresh: Vec<Vec<u8>>,
        log: Vec<Apply>,
    }

    impl Library for Replica {
        fn tick(&mut self) {}

        fn step(&mut self, _: NodeId, _: &[u8]) {}

        fn propose(&mut self, command: Vec<u8>) -> bool {
            self.log.push(Apply::Command(command.clone()));
            self.fresh.push(command);
            true
        }

        fn drain(&mut self) -> Output {
            let role = if self.is_leader { Role::Leader } else { Role::Follower };
            let fresh = take(&mut self.fresh);
            Output {
                persist: if self.forgets { vec![] } else { fresh },
                send: vec![],
                apply: take(&mut self.log),
                standing: Standing { role, term: 1, leader: Some(NodeId(1)) },
            }
        }
    }
}

/// A node that takes every write, and keeps none.
mod node {
    use chaos::node::{
        ConfigError, Context, Node, NodeConfig, NodeId, Reply, Request, Target, Ticket, Timer,
    };

    chaos::node::marks! {
        Echoed "echoed" "a node responds with the argument of a request"
    }

    pub(super) struct Echo;

    impl Target for Echo {
        fn name(&self) -> &'static str {
            "echo"
        }

        fn marks(&self) -> Vec<chaos::node::Mark> {
            Mark::all()
        }

        fn node(&self, _: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
            Ok(Box::new(Echo))
        }
    }

    impl Node for Echo {
        fn start(&mut self, _: &mut Context<'_>) {}

        fn receive(&mut self, _: &mut Context<'_>, _: NodeId, _: &[u8]) {}

        fn timeout(&mut self, _: &mut Context<'_>, _: Timer) {}

        fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
            ctx.reached(Mark::Echoed);
            ctx.reply(ticket, Reply::Ok(request.op.value));
        }
    }
}

#[test]
fn a_node_is_tested() {
    let yaml = "nodes: 1\nfaults: []\nchecks: [no-crash]\n";
    sim(&node::Echo).yaml(&format!("{yaml}operations: {{ get: 1 }}")).runs(10).assert_valid();
    sim(&node::Echo).yaml("operations: { get: 1, put: 1 }").assert_violates("linearizable");
}

#[test]
fn a_library_is_tested() {
    let yaml = "nodes: 3\nnetwork: { ordered: true }\nfaults: [kill: {}]\n";
    sim(&library::MyLog).yaml(yaml).runs(10).assert_valid();
    sim(&library::MyLog).yaml("nodes: 3").mutant("forget").assert_violates("linearizable");
}
