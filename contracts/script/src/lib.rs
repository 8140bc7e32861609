//! Golden scripts for the tests of targets: each file is a story, told by what the nodes send,
//! write, answer and observe.
//!
//! `UPDATE_GOLDENFILES=1 cargo test` writes what happens into the scripts; review it as a diff.
//! Timers expire and messages arrive by command only:
//!
//! ```text
//! cluster 3 [mutant=NAME] [OPTION=VALUE…]   creates and starts n1, n2, …
//! TIMER n1                                  this timer expires, see `Stage::timers`
//! pass 100                                  100 ms pass, and nothing else happens
//! wait 100                                  100 ms pass: timers expire, messages arrive
//! REQUEST n1 [VALUE…] [key=K]               a client asks n1 about the key x, or K
//!            [session=S sequence=Q]         … in this session, to repeat a request
//! next                                      delivers the oldest message in flight
//! deliver [from=n1] [to=n2] [last]          delivers all that are in flight now; `last`: in reverse
//! settle                                    delivers until no message is in flight
//! drop [from=n1] [to=n2]                    loses messages
//! hold|double [from=n1] [to=n2]             sets messages, or copies of them, aside
//! release                                   puts those that were set aside back in flight
//! cut n1 n2 … / heal                        partitions these nodes from the others
//! crash n1 [after=3] / restart n1           now, or after 3 actions of its next step
//! tear n1 log 10 / rot n1 log 10            a crashed node's file loses 10 bytes, or bit 0 of byte 10
//! garbage n1 from=n2 TEXT                   n1 receives bytes that are no message
//! status                                    shows each node's role, term, commit index and log
//! ```

mod cluster;
mod fuzz;

use chaos_node::{NodeId, Observation, Op, Options, Target, Timer, Value};
use cluster::{Cluster, Packet};
pub use fuzz::fuzz;
use goldenscript::ArgumentConsumer;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// The parts of the scripts that differ from target to target.
pub struct Stage {
    /// The system under test.
    pub target: &'static dyn Target,
    /// Commands that let a timer expire, and how many milliseconds pass before it does.
    pub timers: &'static [(&'static str, Timer, u64)],
    /// Commands that send a client's request.
    pub requests: &'static [&'static str],
    /// Prints an observation; `None` leaves it out. Notes are always printed.
    pub observation: fn(&Observation) -> Option<String>,
    /// Whether to print a message, given its description.
    pub shows_message: fn(&str) -> bool,
    /// Whether to print what nodes write to their disks.
    pub shows_writes: bool,
}

/// Prints the leader, for the [`Stage`] of a target that only holds elections.
pub fn leadership(observation: &Observation) -> Option<String> {
    match observation {
        Observation::Role { role, term } => Some(format!("is {role:?} in e{term}").to_lowercase()),
        Observation::Follows { leader: Some(leader), .. } => Some(format!("follows {leader}")),
        Observation::Follows { leader: None, .. } => Some("follows no leader".to_owned()),
        _ => None,
    }
}

/// Runs every script of a folder, in the order of their names.
///
/// # Panics
/// If the folder has no script, or if a script's output differs from what the file says.
pub fn play(folder: &Path, stage: &'static Stage) {
    let entries = std::fs::read_dir(folder).expect("a folder of scripts");
    let mut paths: Vec<_> = entries.map(|entry| entry.expect("a readable folder").path()).collect();
    paths.sort();
    assert!(!paths.is_empty());
    for path in paths {
        let mut script = Script { cluster: Cluster::new(stage), stage };
        let played = goldenscript::run(&mut script, &path);
        played.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    }
}

struct Script {
    cluster: Cluster,
    stage: &'static Stage,
}

impl goldenscript::Runner for Script {
    type Command = goldenscript::Command;

    fn run(
        &mut self,
        command: &goldenscript::Command,
        _: &goldenscript::Context,
    ) -> Result<String> {
        let mut args = command.consume_args();
        self.command(&command.name, &mut args)?;
        args.reject_next()?;
        Ok(self.cluster.take_output())
    }
}

impl Script {
    fn command(&mut self, name: &str, args: &mut ArgumentConsumer<'_>) -> Result<()> {
        let (cluster, stage) = (&mut self.cluster, self.stage);
        match name {
            "cluster" => {
                let count = word(args)?.parse()?;
                let mutant = args.take_key("mutant").map(str::to_owned);
                let mut options = BTreeMap::new();
                while let Some((key, text)) = args.next_key() {
                    options.insert(key.to_owned(), value(text));
                }
                cluster.build(count, mutant.as_deref(), &Options(options))?;
            }
            "pass" => cluster.pass(word(args)?.parse()?),
            "wait" => cluster.wait(word(args)?.parse()?),
            "next" => cluster.next().ok_or("no message is in flight")?,
            "settle" => cluster.settle(),
            "deliver" => {
                let mut packets = cluster.take(&link(args)?);
                if args.next_pos() == Some("last") {
                    packets.reverse();
                }
                packets.into_iter().for_each(|packet| cluster.deliver(packet));
            }
            "drop" => drop(cluster.take(&link(args)?)),
            "hold" => cluster.hold(&link(args)?),
            "double" => cluster.double(&link(args)?),
            "release" => cluster.release(),
            "cut" => {
                let ids = std::iter::from_fn(|| args.next_pos()).map(str::parse);
                cluster.apart = ids.collect::<std::result::Result<_, _>>()?;
            }
            "heal" => cluster.apart.clear(),
            "crash" => {
                let id = node(args)?;
                cluster.crash(id, number(args, "after")?);
            }
            "restart" => cluster.start(node(args)?)?,
            "tear" | "rot" => {
                let (id, file, at) = (node(args)?, word(args)?, word(args)?.parse()?);
                let bytes = cluster.file(id, file).ok_or("no such file")?;
                match name {
                    "tear" => bytes.truncate(bytes.len().saturating_sub(at)),
                    _ => *bytes.get_mut(at).ok_or("the file is shorter")? ^= 1,
                }
            }
            "garbage" => {
                let from = args.take_key("from").ok_or("expected from=NODE")?.parse()?;
                let (to, message) = (node(args)?, word(args)?.into());
                cluster.deliver(Packet { from, to, message });
            }
            "status" => cluster.status(),
            request if stage.requests.contains(&request) => self.request(request, args)?,
            timer => {
                let known = stage.timers.iter().find(|(command, ..)| *command == timer);
                let (_, timer, after) = known.ok_or_else(|| format!("no such command: {name}"))?;
                cluster.expire(node(args)?, *timer, *after);
            }
        }
        Ok(())
    }

    fn request(&mut self, f: &str, args: &mut ArgumentConsumer<'_>) -> Result<()> {
        let id = node(args)?;
        let key = args.take_key("key").unwrap_or("x").into();
        let (session, sequence) = (number(args, "session")?, number(args, "sequence")?);
        let mut values: Vec<Value> = std::iter::from_fn(|| args.next_pos()).map(value).collect();
        let value = match values.len() {
            0 => Value::Nil,
            1 => values.remove(0),
            _ => Value::List(values),
        };
        self.cluster.request(id, Op { f: f.to_owned(), key, value }, session, sequence);
        Ok(())
    }
}

fn word<'a>(args: &mut ArgumentConsumer<'a>) -> Result<&'a str> {
    args.next_pos().ok_or_else(|| "an argument is missing".into())
}

fn node(args: &mut ArgumentConsumer<'_>) -> Result<NodeId> {
    Ok(word(args)?.parse()?)
}

fn number<T: std::str::FromStr<Err: Error + 'static>>(
    args: &mut ArgumentConsumer<'_>,
    key: &str,
) -> Result<Option<T>> {
    Ok(args.take_key(key).map(str::parse).transpose()?)
}

/// Selects messages by their sender and receiver; `None` selects all.
fn link(args: &mut ArgumentConsumer<'_>) -> Result<(Option<NodeId>, Option<NodeId>)> {
    Ok((number(args, "from")?, number(args, "to")?))
}

/// A word, a number, or a list such as `append,x,1`.
fn value(text: &str) -> Value {
    if text.trim_end_matches(',').contains(',') {
        return Value::List(text.split(',').map(value).collect());
    }
    match (text, text.parse()) {
        ("nil", _) => Value::Nil,
        ("true" | "false", _) => Value::Bool(text == "true"),
        (_, Ok(number)) => Value::Int(number),
        (_, Err(_)) => Value::from(text),
    }
}
