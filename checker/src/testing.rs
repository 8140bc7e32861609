//! What tests of several modules draw and build.

use crate::history::{Event, EventType, History, Nanos, Value};

/// Numbers below what each call asks for, the same for the same seed (a linear congruential generator,
/// of which the upper bits are given).
pub(crate) fn draws(seed: u64) -> impl FnMut(u64) -> u64 {
    let mut state = seed;
    move |most| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695);
        (state >> 33) % most
    }
}

/// An event of an object without a key; its number is its time.
pub(crate) fn event(index: u64, process: u64, kind: EventType, f: &str, value: Value) -> Event {
    let (time, f) = (Nanos(index), f.to_owned());
    Event { index, time, process, kind, f, key: None, value, error: None, node: None }
}

/// What three clients do that call and return at random, in so many events. `call` draws an operation with its
/// input, `ret` what is returned; one in five has an unknown outcome.
pub(crate) fn three_clients(
    seed: u64,
    events: u64,
    call: impl Fn(&mut dyn FnMut(u64) -> u64) -> (&'static str, Value),
    ret: impl Fn(&mut dyn FnMut(u64) -> u64, &str, Value) -> Value,
) -> History {
    let mut below = draws(seed);
    let mut open: Vec<Option<(&str, Value)>> = vec![None; 3];
    let mut processes = [0, 1, 2];
    let events = (0..events).map(|index| {
        let client = below(3) as usize;
        let process = processes[client];
        let event = |kind, f: &str, value| event(index, process, kind, f, value);
        let Some((f, input)) = open[client].take() else {
            let (f, input) = call(&mut below);
            open[client] = Some((f, input.clone()));
            return event(EventType::Invoke, f, input);
        };
        if below(5) == 0 {
            processes[client] += 3;
            return event(EventType::Info, f, Value::Nil);
        }
        event(EventType::Ok, f, ret(&mut below, f, input))
    });
    History::from_events(events.collect::<Vec<_>>()).unwrap()
}

#[path = "../tests/common/oracle.rs"]
#[allow(unreachable_pub, reason = "shared with the integration tests")]
mod oracle;

pub(crate) use oracle::linearizable as by_definition;

/// The number of random cases, multiplied by the environment variable `CHAOS_TEST_FACTOR`.
#[allow(clippy::disallowed_methods, reason = "tests may read their environment")]
pub(crate) fn cases(default: u64) -> u64 {
    std::env::var("CHAOS_TEST_FACTOR").map_or(1, |factor| factor.parse().unwrap()) * default
}

/// What up to five clients see of an object that now and then uses an earlier state, so that the history is nearly
/// linearizable. `call` samples an operation, `apply` executes it and returns its result, or `None` if it fails.
pub(crate) fn simulated<S: Clone>(
    seed: u64,
    operations: u64,
    initial: S,
    mut call: impl FnMut(&mut dyn FnMut(u64) -> u64, &S) -> (&'static str, Value),
    mut apply: impl FnMut(&mut S, &str, &Value) -> Option<Value>,
) -> History {
    let mut below = draws(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let (clients, unknown) = (1 + below(5), below(3) * 150 / operations.max(10));
    let (mut states, mut events) = (vec![initial], Vec::new());
    // A process makes one call. Those of unknown outcome stay here, to take effect late.
    let mut open = vec![None; clients as usize];
    let (mut late, mut calls) = (Vec::<(&str, Value)>::new(), 0);
    while calls < operations || open.iter().any(Option::is_some) {
        let mut emit = |process, kind, f, value| {
            events.push(event(events.len() as u64, process, kind, f, value));
        };
        let back = if below(operations) < 2 { 1 + below(3) as usize } else { 0 };
        let mut state = states[(states.len() - 1).saturating_sub(back)].clone();
        let client = &mut open[below(clients) as usize];
        match client.take() {
            None if !late.is_empty() && below(6) == 0 => {
                let (f, input) = late.swap_remove(below(late.len() as u64) as usize);
                apply(&mut state, f, &input);
                states.push(state);
            }
            None if calls == operations => {}
            None => {
                let (f, input) = call(&mut below, &state);
                emit(calls, EventType::Invoke, f, input.clone());
                match below(100) < unknown {
                    true => late.push((f, input)),
                    false => *client = Some((calls, f, input, None)),
                }
                calls += 1;
            }
            Some((process, f, input, None)) => {
                let result = apply(&mut state, f, &input);
                states.push(state);
                *client = Some((process, f, input, Some(result)));
            }
            Some((process, f, _, Some(Some(result)))) => emit(process, EventType::Ok, f, result),
            Some((process, f, input, Some(None))) => emit(process, EventType::Fail, f, input),
        }
    }
    History::from_events(events).unwrap()
}
