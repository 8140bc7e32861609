//! A node that executes the commands of its clients. The test program hosts it when started as `host-probe CONFIG`.

use chaos_cli::host::{self, HostConfig, HostError};
use chaos_node::{
    ConfigError, Context, Mark, Mutant, Nanos, Node, NodeConfig, NodeId, Reply, Request, Target,
    Ticket, Timer, Value, decode,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::process::ExitCode;

/// None if this process was not started as the node.
pub(crate) fn main() -> Option<ExitCode> {
    std::env::args().nth(1).filter(|command| command == "host-probe")?;
    let config = std::env::args().nth(2).unwrap_or_default();
    let result = HostConfig::from_json(&config).and_then(|config| host::run(&Probe, config));
    Some(match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => fail(&error),
    })
}

fn fail(error: &HostError) -> ExitCode {
    eprintln!("{error}");
    ExitCode::from(error.exit_code())
}

struct Probe;

impl Target for Probe {
    fn name(&self) -> &'static str {
        "probe"
    }

    fn about(&self) -> &'static str {
        "executes the commands of its clients"
    }

    fn mutants(&self) -> Vec<Mutant> {
        Vec::new()
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        config.options.known(&[])?;
        Ok(Box::new(ProbeNode::default()))
    }
}

#[derive(Default)]
struct ProbeNode {
    heard: Vec<Value>,
    bounces: i64,
    waiting: BTreeMap<Timer, Ticket>,
}

#[derive(Serialize, Deserialize)]
enum Wire {
    Text(String),
    /// Is sent back this many times.
    Ball(u32),
}

impl Node for ProbeNode {
    fn start(&mut self, ctx: &mut Context<'_>) {
        let found = ctx.disk().files().join(" ");
        ctx.note("start", found);
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        match decode(message) {
            Ok(Wire::Text(text)) => self.heard.push(Value::Text(format!("{from} {text}"))),
            Ok(Wire::Ball(left)) => {
                self.bounces += 1;
                if left > 0 {
                    ctx.send(from, &Wire::Ball(left - 1));
                }
            }
            Err(error) => ctx.note("garbage", error.to_string()),
        }
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        if let Some(ticket) = self.waiting.remove(&timer) {
            ctx.reply(ticket, Reply::Ok(millis(ctx.now())));
        }
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        let key = request.op.key.as_text().unwrap_or_default().to_owned();
        let text = request.op.value.as_text().unwrap_or_default().to_owned();
        let done = Reply::Ok(Value::Nil);
        match request.op.f.as_str() {
            "echo" => ctx.reply(ticket, Reply::Ok(request.op.value)),
            "now" => ctx.reply(ticket, Reply::Ok(millis(ctx.now()))),
            "redirect" => ctx.reply(ticket, Reply::Redirect(key.parse().ok())),
            "silence" => {}
            "panic" => panic!("asked to panic: {text}"),
            "read" => {
                let bytes = ctx.disk().read(&key).unwrap_or_default();
                let text = String::from_utf8_lossy(&bytes).into_owned();
                ctx.reply(ticket, Reply::Ok(Value::Text(text)));
            }
            "append" => {
                ctx.append(&key, text.into_bytes());
                ctx.reply(ticket, done);
            }
            "append-sync" => {
                ctx.append(&key, text.into_bytes());
                ctx.sync();
                ctx.reply(ticket, done);
            }
            "write-sync" => {
                ctx.write(&key, text.into_bytes());
                ctx.sync();
                ctx.reply(ticket, done);
            }
            // Shows the order in which the host carries out actions.
            "sync-between" => {
                ctx.note("order", "before".to_owned());
                ctx.append(&key, text.into_bytes());
                ctx.sync();
                ctx.note("order", "after".to_owned());
                ctx.reply(ticket, done);
            }
            "mark" => {
                ctx.reached(Mark { name: "asked", about: "a client asked for it" });
                ctx.reply(ticket, done);
            }
            "send" => {
                key.split(' ').flat_map(str::parse).for_each(|to| {
                    ctx.send(to, &Wire::Text(text.clone()));
                });
                ctx.reply(ticket, done);
            }
            "heard" => ctx.reply(ticket, Reply::Ok(Value::List(self.heard.clone()))),
            "balls" => self.throw(ctx, &key, &request.op.value),
            "bounces" => ctx.reply(ticket, Reply::Ok(Value::Int(self.bounces))),
            "later" => self.later(ctx, ticket, &text),
            other => ctx.reply(ticket, Reply::Fail(format!("no operation `{other}`"))),
        }
    }
}

impl ProbeNode {
    /// `how` is the number of balls, and how often each is sent back.
    fn throw(&mut self, ctx: &mut Context<'_>, to: &str, how: &Value) {
        let Value::List(how) = how else { return };
        let (Ok(to), [Value::Int(balls), Value::Int(times)]) = (to.parse(), how.as_slice()) else {
            return;
        };
        let times = u32::try_from(*times).unwrap_or(0);
        (0..*balls).for_each(|_| ctx.send(to, &Wire::Ball(times)));
    }

    fn later(&mut self, ctx: &mut Context<'_>, ticket: Ticket, after: &str) {
        let timer = Timer(self.waiting.len() as u32);
        self.waiting.insert(timer, ticket);
        ctx.arm(timer, after.parse().unwrap_or(Nanos::ZERO));
    }
}

fn millis(time: Nanos) -> Value {
    Value::Int(time.as_millis() as i64)
}
