//! Nodes under damaged messages and random bytes.

use super::Stage;
use super::cluster::{Cluster, Packet};
use chaos_node::{Message, NodeId, Op, Options, Rng, Value};

/// Messages beyond this many are lost.
const MOST_IN_FLIGHT: usize = 50;

/// Runs three nodes for so many steps, in which messages arrive late, damaged or made up.
///
/// # Panics
/// If a node does: no message from a peer may crash it.
pub fn fuzz(stage: &'static Stage, steps: u32) {
    let mut rng = Rng::new(1);
    let mut cluster = Cluster::new(stage);
    cluster.build(3, None, &Options::default()).expect("three nodes with default options");
    for _ in 0..steps {
        let to = NodeId(rng.within(1..=3) as u16);
        match rng.below(20) {
            0 => cluster.expire_first(to, rng.below(100)),
            1 => cluster.request(to, operation(stage, &mut rng), None, None),
            2 => {
                let from = NodeId(rng.below(5) as u16);
                let message = rng.next_u64().to_le_bytes().to_vec();
                cluster.deliver(Packet { from, to, message });
            }
            _ => {
                let Some(mut packet) = cluster.in_flight.pop_back() else { continue };
                if rng.chance(200_000) {
                    damage(&mut rng, &mut packet.message);
                }
                cluster.deliver(packet);
            }
        }
        cluster.in_flight.truncate(MOST_IN_FLIGHT);
        cluster.take_output();
    }
}

fn operation(stage: &Stage, rng: &mut Rng) -> Op {
    let f = stage.requests[rng.below(stage.requests.len() as u64) as usize];
    let number = Value::Int(rng.below(9) as i64);
    let value = match rng.below(4) {
        0 => Value::Nil,
        1 => number,
        2 => Value::from("a"),
        _ => Value::List(vec![number, Value::from("a")]),
    };
    Op { f: f.to_owned(), key: Value::from("x"), value }
}

fn damage(rng: &mut Rng, message: &mut Message) {
    if message.is_empty() {
        return;
    }
    let at = rng.below(message.len() as u64) as usize;
    match rng.below(3) {
        0 => message[at] = rng.next_u64() as u8,
        1 => message.truncate(at),
        _ => message.insert(at, rng.next_u64() as u8),
    }
}
