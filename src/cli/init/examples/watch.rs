//! Watches a new object, to find the state in which it is done.
//!
//! A state is a word or a boolean of the response, outside any list. It is final if it has changed and then stays.
//! Observation alone cannot tell a long step from the end, so the usual names of states take precedence.
//!
//! A second object, the control, is read only at the end. It rules out a field that differs between objects, and one
//! that reading changes, such as `cached`.

use super::super::candidate::DONE;
use super::curl::Request;
use super::response::Response;
use super::session::{Server, Session};
use chaos::plan::http::Condition;
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

/// Times in calls of [`Server::settle`]. The gap before each write lets a worker finish the earlier ones.
const GAP: usize = 10;
const POLL: usize = 2;
/// The number of reads for which a final state stays.
const QUIET_READS: usize = 10;
const MAX_READS: usize = 3000;
const MAX_STATE_LENGTH: usize = 32;
/// States that others follow, besides those that end in "ing".
const UNFINISHED: [&str; 9] = [
    "enqueued",
    "inprogress",
    "notstarted",
    "progress",
    "queued",
    "retry",
    "scheduled",
    "started",
    "submitted",
];
/// Parts of the names of failures.
const FAILED: [&str; 15] = [
    "abort", "cancel", "crash", "dead", "declin", "denied", "discard", "error", "expir", "fail",
    "invalid", "kill", "reject", "timedout", "timeout",
];

pub(super) const ONLY_STORED: &str = "`confirm` checks that each object is stored: if it must also reach a state, add that to `until`";

/// How an object is created and read.
pub(super) struct Requests<'a> {
    pub(super) write: &'a Request,
    pub(super) read: &'a Request,
    /// Finds its id in the response to the write.
    pub(super) id: &'a dyn Fn(&Response) -> Option<String>,
}

/// The `until` of a rule, and the note that explains it.
pub(super) struct Until {
    pub(super) condition: Option<Condition>,
    pub(super) note: String,
}

#[derive(Clone, PartialEq)]
struct State {
    /// It is empty for the whole body.
    pointer: String,
    value: Value,
}

struct Object {
    value: String,
    id: String,
    /// All states that it has had, the earliest first.
    history: Vec<State>,
    last: Response,
}

/// `shown` is the response for an earlier object, which has this value.
pub(super) async fn until(
    session: &mut Session<impl Server>,
    requests: &Requests<'_>,
    shown: &Response,
    value: &str,
) -> Until {
    let mut until = Until { condition: shown.condition(value), note: ONLY_STORED.to_owned() };
    if states(shown).is_empty() {
        return until;
    }
    let deadline = session.deadline;
    let Ok(Some([object, control])) = timeout_at(deadline, watch(session, requests)).await else {
        return until;
    };
    let Some(state) = object.state() else { return until };
    if state.is_unfinished() || state.is_failure() {
        until.note = format!(
            "{} was {} when chaos stopped watching, so `confirm` checks only that each object is stored: add the state \
             of success to `until`, or raise --patience",
            state.place(),
            state.value
        );
    } else if state.is_among(&DONE) || states(&control.last).contains(&state) {
        until.note = format!(
            "`confirm` waits until {} is {}: if there are other final or later states, list them in `until` too",
            state.place(),
            state.value
        );
        until.condition = Some(state.and(object.last.condition(&object.value)));
    }
    until
}

/// The watched object and the control.
async fn watch(session: &mut Session<impl Server>, requests: &Requests<'_>) -> Option<[Object; 2]> {
    let mut control = Object::create(session, requests).await?;
    let mut object = Object::create(session, requests).await?;
    let (began, mut quiet_reads) = (Instant::now(), 0);
    let limit = session.deadline.saturating_duration_since(began) / 2;
    for _ in 0..MAX_READS {
        let before = object.state();
        object.read(session, requests.read).await;
        let state = object.state();
        quiet_reads = if state == before { quiet_reads + 1 } else { 0 };
        // A word that is not known may be a long step.
        let is_known =
            state.as_ref().is_none_or(|state| state.is_among(&DONE) || state.is_failure());
        let enough = if is_known { QUIET_READS } else { QUIET_READS * 3 };
        let is_unfinished = state.is_some_and(|state| state.is_unfinished());
        if (quiet_reads >= enough && !is_unfinished) || began.elapsed() > limit {
            break;
        }
        wait(&session.server, POLL).await;
    }
    control.read(session, requests.read).await;
    Some([object, control])
}

async fn wait(server: &impl Server, times: usize) {
    for _ in 0..times {
        server.settle().await;
    }
}

impl Object {
    async fn create(session: &mut Session<impl Server>, requests: &Requests<'_>) -> Option<Object> {
        wait(&session.server, GAP).await;
        let value = session.mark("value", "");
        let created = Some(session.send(requests.write).await).filter(Response::is_success)?;
        // A fast job is pending only here. Other words of this response may describe the request, as "created" does.
        let history = states(&created).into_iter().filter(State::is_unfinished).collect();
        Some(Object { value, id: (requests.id)(&created)?, history, last: Response::default() })
    }

    async fn read(&mut self, session: &mut Session<impl Server>, request: &Request) {
        session.set("value", &self.value);
        session.set("id", &self.id);
        let response = session.send(request).await;
        if !response.is_success() {
            return;
        }
        for state in states(&response) {
            if !self.history.contains(&state) {
                self.history.push(state);
            }
        }
        self.last = response;
    }

    /// The present state of the field that most likely shows its progress.
    fn state(&self) -> Option<State> {
        let rank = |state: &State| {
            let history = || self.history.iter().filter(|earlier| earlier.pointer == state.pointer);
            let (has_changed, is_done) = (history().count() > 1, state.is_among(&DONE));
            let signs = [
                has_changed && (is_done || history().any(State::is_unfinished)),
                has_changed && state.is_named_so(),
                state.is_named_so() && (state.is_unfinished() || state.is_failure()),
                has_changed,
                state.is_named_so() && is_done,
            ];
            Some((signs.iter().position(|holds| *holds)?, state.pointer.matches('/').count()))
        };
        states(&self.last).into_iter().filter(|state| rank(state).is_some()).min_by_key(rank)
    }
}

impl State {
    fn word(&self) -> String {
        self.value.as_str().unwrap_or_default().to_lowercase().replace(['_', '-', ' '], "")
    }

    fn is_among(&self, words: &[&str]) -> bool {
        words.contains(&self.word().as_str())
    }

    fn is_failure(&self) -> bool {
        FAILED.iter().any(|part| self.word().contains(part))
    }

    fn is_unfinished(&self) -> bool {
        self.is_among(&UNFINISHED) || self.word().ends_with("ing")
    }

    /// Whether its place says that it is a state, unlike the title "Shopping".
    fn is_named_so(&self) -> bool {
        let name = self.pointer.to_lowercase();
        name.is_empty()
            || ["status", "state", "phase", "stage"].iter().any(|end| name.ends_with(end))
    }

    fn place(&self) -> String {
        if self.pointer.is_empty() {
            "the response".to_owned()
        } else {
            format!("`{}`", self.pointer)
        }
    }

    /// The condition that an object is in this state, and has the fields of `stored`.
    fn and(self, stored: Option<Condition>) -> Condition {
        match (self.value, stored) {
            (Value::String(word), _) if self.pointer.is_empty() => {
                Condition::Pattern(format!(r"^\W*{word}\W*$"))
            }
            (value, Some(Condition::Fields(mut fields))) => {
                fields.insert(self.pointer, value);
                Condition::Fields(fields)
            }
            (value, _) => Condition::Fields([(self.pointer, value)].into()),
        }
    }
}

fn states(response: &Response) -> Vec<State> {
    let is_word = |text: &str| {
        (1..=MAX_STATE_LENGTH).contains(&text.len())
            && text.chars().all(|c| c.is_alphabetic() || "_- ".contains(c))
    };
    let root = serde_json::from_str(&response.body)
        .unwrap_or_else(|_| Value::from(response.body.as_str()));
    let (mut open, mut found) = (vec![(String::new(), root)], Vec::new());
    while let Some((pointer, value)) = open.pop() {
        if let Value::Object(fields) = value {
            // A name such as an id differs between objects.
            let fields = fields.into_iter().filter(|(name, _)| is_word(name));
            open.extend(fields.map(|(name, value)| (format!("{pointer}/{name}"), value)));
        } else if value.is_boolean() || value.as_str().is_some_and(is_word) {
            found.push(State { pointer, value });
        }
    }
    found
}
