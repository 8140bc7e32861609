//! Operations of a server that speaks the protocol of Redis.

use chaos::plan::LeaderHints;
use chaos::plan::server::ServerPlan;
use chaos_connection::resp::{Connection, Frame, NotExecuted, text};
use chaos_node::{KEY_VALUE, NodeId, Profile, Reply, Request, Value};
use chaos_system::{Client, Place, Promise};
use std::io;
use std::net::SocketAddr;

/// The command of an operation.
pub(super) fn command(f: &str) -> Option<&'static str> {
    match f {
        "get" => Some("GET"),
        "put" => Some("SET"),
        "append" => Some("APPEND"),
        "delete" => Some("DEL"),
        _ => None,
    }
}

pub(super) fn check(api: &Profile) -> Result<(), String> {
    match api.name == KEY_VALUE.name {
        true => Ok(()),
        false => Err(format!("`redis` knows the API `{}` only: use a command", KEY_VALUE.name)),
    }
}

pub(super) fn connect<'a>(
    plan: &ServerPlan,
    to: &'a Place,
) -> Promise<'a, io::Result<Box<dyn Client>>> {
    let hints = LeaderHints::new(plan, &to.addresses, to.port(0));
    let ports = to.nodes().map(|node| plan.port_of(node).unwrap_or(to.port(0)));
    let nodes = to.addresses.iter().zip(ports).map(|(ip, port)| (*ip, port).into()).collect();
    Box::pin(async move {
        let connection = Connection::open(to.socket(0)).await?;
        Ok(Box::new(RedisClient { connection, node: to.node, hints, nodes }) as Box<dyn Client>)
    })
}

struct RedisClient {
    connection: Connection,
    node: NodeId,
    hints: LeaderHints,
    /// The addresses of all nodes, n1 first.
    nodes: Vec<SocketAddr>,
}

impl Client for RedisClient {
    fn call<'a>(&'a mut self, request: &'a Request) -> Promise<'a, io::Result<Reply>> {
        Box::pin(async {
            let op = &request.op;
            let Some(command) = command(&op.f) else {
                return Ok(Reply::Fail(format!("no command of Redis does `{}`", op.f)));
            };
            let (key, value) = (op.key.plain(), op.value.plain());
            let words = [command, &key, &value];
            let words = if op.value == Value::Nil { &words[..2] } else { &words[..] };
            let mut frame = self.connection.command(words).await?;
            if let Some(NotExecuted::Ask(address)) = not_executed(&frame)
                && let Some(mut importing) = self.ask(address).await
            {
                frame = importing.command(words).await?;
            }
            Ok(match not_executed(&frame) {
                Some(NotExecuted::Moved(address)) => {
                    Reply::Redirect(self.hints.resolve(address, self.node))
                }
                Some(_) => Reply::Redirect(None),
                None => reply(&op.f, &frame),
            })
        })
    }
}

impl RedisClient {
    /// A connection on which the node that imports a slot accepts one command for it.
    async fn ask(&mut self, address: &str) -> Option<Connection> {
        let node = self.hints.resolve(address, self.node)?;
        let mut connection =
            Connection::open(*self.nodes.get(usize::from(node.0) - 1)?).await.ok()?;
        connection.command(&["ASKING"]).await.ok().map(|_| connection)
    }
}

fn not_executed(frame: &Frame) -> Option<NotExecuted<'_>> {
    if let Frame::Error(error) = frame { NotExecuted::of(error) } else { None }
}

fn reply(f: &str, frame: &Frame) -> Reply {
    match frame {
        Frame::Error(error) => Reply::Info(error.clone()),
        Frame::Null => Reply::Ok(Value::Nil),
        found if f == "get" => match text(found) {
            Some(text) => Reply::Ok(Value::Text(text)),
            None => Reply::Info(format!("unexpected answer to GET: {found:?}")),
        },
        _ => Reply::Ok(Value::Nil),
    }
}
