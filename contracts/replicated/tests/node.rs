//! The node around the smallest library: a log on a single node.

use chaos_node::{
    Action, Context, MemoryDisk, Nanos, Node, NodeId, Observation, Op, Reply, Request, Rng, Role,
    Ticket, Value,
};
use chaos_replicated::{Apply, Library, Output, Replicated, Standing, Start};

/// Persists each command and applies it. A command may be refused.
struct Alone {
    output: Output,
}

impl Alone {
    fn new(start: &Start) -> Alone {
        let apply = start.records.iter().cloned().map(Apply::Command).collect();
        Alone { output: Output { apply, ..Output::default() } }
    }
}

impl Library for Alone {
    fn tick(&mut self) {}

    fn step(&mut self, _: NodeId, _: &[u8]) {
        self.output.apply.push(Apply::Reset);
    }

    fn propose(&mut self, command: Vec<u8>) -> bool {
        self.output.persist.push(command.clone());
        self.output.send.push((NodeId(2), command.clone()));
        self.output.apply.push(Apply::Command(command));
        true
    }

    fn drain(&mut self) -> Output {
        let standing = Standing { role: Role::Leader, term: 1, leader: None };
        Output { standing, ..std::mem::take(&mut self.output) }
    }
}

/// A node with its disk.
struct Host {
    node: Replicated<Alone>,
    disk: MemoryDisk,
}

impl Host {
    fn start(disk: MemoryDisk) -> Host {
        let node = Replicated::new(Nanos::from_millis(10), Alone::new);
        let mut host = Host { node, disk };
        host.call(|node, ctx| node.start(ctx));
        host
    }

    fn call(&mut self, act: impl FnOnce(&mut Replicated<Alone>, &mut Context<'_>)) -> Vec<Action> {
        let (mut rng, mut actions, nodes) = (Rng::new(1), Vec::new(), [NodeId(1), NodeId(2)]);
        let disk = self.disk.clone();
        let mut ctx = Context::new(NodeId(1), &nodes, Nanos::ZERO, &mut rng, &disk, &mut actions);
        act(&mut self.node, &mut ctx);
        actions.iter().for_each(|action| self.disk.apply(action));
        actions
    }

    fn request(&mut self, sequence: u64, f: &str, value: Value) -> Vec<Action> {
        let op = Op { f: f.to_owned(), key: Value::from("k"), value };
        let request = Request { session: 7, sequence, op };
        self.call(|node, ctx| node.request(ctx, Ticket(sequence), request))
    }
}

fn reply(actions: &[Action]) -> Option<&Reply> {
    actions.iter().find_map(|action| match action {
        Action::Reply { reply, .. } => Some(reply),
        _ => None,
    })
}

#[test]
fn nothing_leaves_the_node_before_the_journal_is_durable() {
    let mut host = Host::start(MemoryDisk::default());
    let actions = host.request(1, "put", Value::Int(3));
    let place = |test: fn(&Action) -> bool| actions.iter().position(test).unwrap();
    let sync = place(|action| *action == Action::Sync);
    assert!(place(|action| matches!(action, Action::Append { .. })) < sync);
    assert!(place(|action| matches!(action, Action::Send { .. })) > sync);
    assert!(place(|action| matches!(action, Action::Reply { .. })) > sync);
    let applied =
        |action: &Action| matches!(action, Action::Observe(Observation::Applied { index: 1, .. }));
    assert!(place(applied) > sync);
}

#[test]
fn a_retry_is_answered_and_not_executed_even_after_a_restart() {
    let mut host = Host::start(MemoryDisk::default());
    host.request(1, "append", Value::from("a"));
    let again = host.request(1, "append", Value::from("a"));
    assert_eq!(reply(&again), Some(&Reply::Ok(Value::Nil)));
    let mut restarted = Host::start(host.disk);
    restarted.request(1, "append", Value::from("a"));
    let read = restarted.request(2, "get", Value::Nil);
    assert_eq!(reply(&read), Some(&Reply::Ok(Value::from("a"))));
}

#[test]
fn a_reset_empties_the_store() {
    let mut host = Host::start(MemoryDisk::default());
    host.request(1, "put", Value::Int(3));
    host.call(|node, ctx| node.receive(ctx, NodeId(2), b""));
    assert_eq!(reply(&host.request(2, "get", Value::Nil)), Some(&Reply::Ok(Value::Nil)));
}
