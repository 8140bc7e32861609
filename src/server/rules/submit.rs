//! The operations `submit` and `confirm`. A `confirm` has the id, the captured values and the new cookies of its `submit`.

use super::client::RuleClient;
use super::request::filled;
use super::response::Response;
use super::session::Session;
use chaos::plan::http::{Condition, PLACEHOLDERS, Rule, names};
use chaos::plan::lookup::rule;
use chaos_node::behaviour::Probe;
use chaos_node::{Op, Reply, SUBMIT, Value};
use chaos_os::sync::lock;
use std::io;

pub(super) const CONFIRM: &str = SUBMIT.read;
/// The value of the trial before the run. Clients have the ones above it.
const TRIAL: &str = "100000";
/// A trial that failed may still have taken a unique value, so further ones count down from here.
const RETRIALS: u32 = 1_000_000;
/// A value that nobody submits.
const NEVER: &str = "099999";
const ACCEPTED: u16 = 202;

impl RuleClient {
    /// Keeps what `confirm` needs of an acknowledged submission. Returns what identifies it to the server.
    pub(super) fn submitted(&mut self, op: &Op, response: &Response) -> Result<Value, String> {
        let rules = self.rules.clone();
        let confirm = rule(&rules, CONFIRM);
        let has = |name: &str| confirm.is_some_and(|it| it.has(name));
        if has("id") && !self.session.values.contains_key("id") && !rules.creates_objects() {
            let id = self.new_id(op, response)?;
            self.session.values.insert("id".to_owned(), id);
        }
        let learned = &mut *lock(&self.learned);
        let steps = confirm.into_iter().flat_map(Rule::steps);
        let is_its_own = |name: &&str| {
            (*name == "id" || !PLACEHOLDERS.contains(name))
                && !learned.session.values.contains_key(*name)
        };
        let used = steps.flat_map(|step| names(step.request())).filter(is_its_own);
        let parts: Vec<&str> =
            used.filter_map(|name| Some(self.session.values.get(name)?.as_str())).collect();
        let is_unique = has("id") && !has("value") && !parts.is_empty();
        learned.submissions.insert(op.value.clone(), self.session.clone());
        Ok(if is_unique { Value::Text(parts.join("/")) } else { Value::Nil })
    }

    pub(super) async fn confirm(&mut self, op: &Op) -> io::Result<Reply> {
        if op.value == Value::Nil {
            return self.trial().await;
        }
        let (undone, mut pages) = (Reply::Ok(Value::Bool(false)), 0);
        let is_decided = |page: Reply| {
            pages += 1;
            Some(page).filter(|it| *it != undone)
        };
        if let Some(reply) = self.read_pages(op, is_decided).await? {
            return Ok(reply);
        }
        let own = rule(&self.rules, CONFIRM).and_then(Rule::details);
        if let Some(Condition::Pattern(pattern)) = own.and_then(|it| it.until.as_ref()) {
            let pattern = filled(pattern, |name| self.arguments(op, None).text(name));
            self.transcript.lacks(&pattern, pages);
        }
        Ok(undone)
    }

    /// Before the run, one submission must be confirmed and a made-up one must not, or else the rules are wrong.
    async fn trial(&mut self) -> io::Result<Reply> {
        let (value, is_submitted) = {
            let learned = &mut *lock(&self.learned);
            let is_submitted = learned.submissions.contains_key(&trial_value(learned.trials));
            learned.trials += u32::from(!is_submitted);
            (trial_value(learned.trials), is_submitted)
        };
        let op = |f: &str| Op { f: f.to_owned(), key: Probe::KEY.into(), value: value.clone() };
        if !is_submitted {
            match Box::pin(self.operation(&op(SUBMIT.name))).await? {
                Reply::Ok(_) => {}
                other => return Ok(other),
            }
        }
        let reply = Box::pin(self.operation(&op(CONFIRM))).await?;
        let done = Reply::Ok(Value::Bool(true));
        if lock(&self.learned).has_confirmed || !matches!(reply, Reply::Ok(_)) {
            return Ok(reply);
        }
        let why = if reply == done {
            self.make_up_submission(&value);
            if !self.is_confirmed(&Op { value: NEVER.into(), ..op(CONFIRM) }).await? {
                lock(&self.learned).has_confirmed = true;
                return Ok(done);
            }
            "a submission that was never made counts as done, so `confirm` needs a stricter `until`"
        } else {
            "a first submission is never confirmed, so raise `patience` if jobs take longer, or else check `confirm` and its `until`"
        };
        Ok(Reply::Info(format!("{why}: {}", self.transcript.last_exchange())))
    }

    /// A handler that throws on an unknown id may close the connection each time, which confirms nothing.
    async fn is_confirmed(&mut self, op: &Op) -> io::Result<bool> {
        for _ in 0..2 {
            match Box::pin(self.operation(op)).await {
                Ok(reply) => return Ok(reply == Reply::Ok(Value::Bool(true))),
                Err(_) => self.reconnect().await?,
            }
        }
        Ok(false)
    }

    /// Gives [`NEVER`] ids that look like those of the trial.
    fn make_up_submission(&self, trial: &Value) {
        let (learned, mut session) = (&mut *lock(&self.learned), Session::default());
        let values = learned.submissions.get(trial).into_iter().flat_map(|it| &it.values);
        session.values.extend(values.map(|(name, id)| (name.clone(), another(id))));
        learned.submissions.insert(NEVER.into(), session);
    }

    /// Whether a response to `confirm` says that the submission is done. None if it says nothing.
    pub(super) fn is_done(&self, op: &Op, response: &Response) -> Option<bool> {
        let (answer, own) = (&response.answer, rule(&self.rules, CONFIRM)?.details());
        if answer.status == ACCEPTED {
            return Some(false);
        }
        let until = own.and_then(|it| it.until.as_ref());
        let holds =
            |until| response.meets(until, &|name| self.arguments(op, None).text(name)).is_ok();
        answer.is_success().then(|| until.is_none_or(holds))
    }
}

/// The value of the last of so many trials.
fn trial_value(trials: u32) -> Value {
    if trials <= 1 {
        TRIAL.into()
    } else {
        Value::Text(RETRIALS.saturating_sub(trials).to_string())
    }
}

/// An id of the same form that hardly exists. A UUID keeps its version and its variant.
fn another(id: &str) -> String {
    match id.parse::<u32>() {
        Ok(number) => (u64::from(number) + 900_000_000).to_string(),
        Err(_) => {
            let kept = id.char_indices().rev().nth(3).map_or("", |(at, _)| &id[..at]);
            format!("{kept}{}", if id.ends_with("7391") { "1937" } else { "7391" })
        }
    }
}
