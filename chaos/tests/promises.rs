//! Programs that were written for earlier versions. They still compile and work, so never change them.

use chaos::sim;

/// The example `own_node.rs` of d8fd55d, which had a `main` function in place of this test.
mod own_node {
    use chaos_node::{
        ConfigError, Context, Mutant, Node, NodeConfig, NodeId, Reply, Request, Target, Ticket,
        Timer, Value,
    };
    use std::collections::BTreeMap;

    /// The target: it makes nodes and knows their mutants.
    pub(super) struct Solo;

    const REPLY_BEFORE_SYNC: Mutant =
        Mutant { name: "reply-before-sync", about: "answers before the write is durable" };

    impl Target for Solo {
        fn name(&self) -> &'static str {
            "solo"
        }

        fn about(&self) -> &'static str {
            "one node with a file; the others send clients there"
        }

        fn mutants(&self) -> Vec<Mutant> {
            vec![REPLY_BEFORE_SYNC]
        }

        fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
            config.options.known(&[])?;
            let early = match config.mutant.as_deref() {
                None => false,
                Some(name) if name == REPLY_BEFORE_SYNC.name => true,
                Some(name) => {
                    let (name, known) = (name.to_owned(), vec![REPLY_BEFORE_SYNC.name]);
                    return Err(ConfigError::UnknownMutant { name, known });
                }
            };
            Ok(Box::new(Keeper { early, values: BTreeMap::new() }))
        }
    }

    /// A node. Only n1 ever holds values.
    struct Keeper {
        early: bool,
        values: BTreeMap<String, String>,
    }

    impl Node for Keeper {
        fn start(&mut self, ctx: &mut Context<'_>) {
            for file in ctx.disk().files() {
                let bytes = ctx.disk().read(&file).unwrap_or_default();
                self.values.insert(file, String::from_utf8_lossy(&bytes).into_owned());
            }
        }

        fn receive(&mut self, _: &mut Context<'_>, _: NodeId, _: &[u8]) {}

        fn timeout(&mut self, _: &mut Context<'_>, _: Timer) {}

        fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
            if ctx.id() != NodeId(1) {
                return ctx.reply(ticket, Reply::Redirect(Some(NodeId(1))));
            }
            let key = request.op.key.as_text().unwrap_or_default().to_owned();
            match (request.op.f.as_str(), request.op.value) {
                ("get", _) => {
                    let value = self.values.get(&key).cloned().map_or(Value::Nil, Value::Text);
                    ctx.reply(ticket, Reply::Ok(value));
                }
                ("put", Value::Text(value)) => self.put(ctx, ticket, key, value),
                (f, _) => ctx.reply(ticket, Reply::Fail(format!("no such operation: {f}"))),
            }
        }
    }

    impl Keeper {
        fn put(&mut self, ctx: &mut Context<'_>, ticket: Ticket, key: String, value: String) {
            ctx.write(&key, value.clone().into_bytes());
            self.values.insert(key, value);
            let done = Reply::Ok(Value::Nil);
            if self.early {
                ctx.reply(ticket, done);
                ctx.sync();
            } else {
                ctx.sync();
                ctx.reply(ticket, done);
            }
        }
    }
}

/// A replicated log as the guide of cf0f6e1 shows it, on one node.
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

/// Its workload, `own_node.yaml`.
const OWN_NODE: &str = "\
about: one node with a file, the smallest system that can lose a write
nodes: 3
clients: 4
operations: { get: 50, put: 50 }
faults:
  - kill: { victims: [n1, all], every: 500ms, lasts: 100ms }
checks: [linearizable, no-crash, recovery]
";

#[test]
fn a_node_is_tested() {
    sim(&own_node::Solo).yaml(OWN_NODE).runs(10).assert_valid();
    let broken = sim(&own_node::Solo).yaml(OWN_NODE).mutant("reply-before-sync");
    broken.assert_violates("linearizable");
}

#[test]
fn a_library_is_tested() {
    sim(&library::MyLog).yaml("nodes: 3\nfaults: [kill: {}]\n").runs(10).assert_valid();
    sim(&library::MyLog).yaml("nodes: 3").mutant("forget").assert_violates("linearizable");
}

/// The test of a user's own property builds an execution, with all fields of 210cc40.
#[test]
fn an_execution_is_built_by_a_literal() {
    let execution = chaos::property::Execution {
        history: vec![],
        trace: vec![],
        reached: Default::default(),
        messages: None,
        faults: vec![],
        script: None,
        traffic: Default::default(),
        nodes: vec![],
        phases: Default::default(),
        node_cpu: Default::default(),
        lag: Default::default(),
        lost: 0,
        trace_hash: None,
        exact: None,
        trouble: None,
    };
    assert_eq!(execution.messages_sent(), None);
}

#[test]
fn names_of_d8fd55d_remain() {
    assert_eq!(chaos_raft::describe(&[]), None);
    assert_eq!(chaos_node::Profile::KEY_VALUE.model, Some("kv"));
    assert_eq!(chaos_node::Profile::FENCED_LOCK.read, "holder");
}

/// Implied promises, derived state and records, as d423be8d offered them.
#[test]
fn names_of_d423be8d_remain() {
    use chaos::node::{Context, Derived, NodeId, Promise, Target};
    use chaos::replicated::records;

    let _report = |ctx: &mut Context<'_>| {
        ctx.recall(Promise::AtLeast("term", 1));
        ctx.release("vote".to_owned());
        ctx.derived("members", 12, "n1 n2");
    };
    assert_eq!(Derived::parse("members at 12 = n1 n2").map(|it| it.index), Some(12));
    let (matched_9_in_term_2, mut promised) = ([2, 6, 0, 0, 9], Vec::new());
    chaos_raft::Raft.implies((NodeId(1), NodeId(2)), &matched_9_in_term_2, &mut |promise| {
        promised.push(promise.to_string());
    });
    assert_eq!(promised, ["term >= 2", "log in term 2 >= 9"]);
    let mut file = Vec::new();
    records::write_with(&mut file, 0, |out| out.push(7));
    assert_eq!(records::scan(&file).map(|scan| scan.payloads.len()), Ok(1));
}
