//! What the response to the last request of an operation means.

use super::client::{EMPTY, HttpClient};
use super::redirect;
use super::response::Response;
use super::result::{self, returns};
use super::rules::{CREATE, handles, needs_handle, offers, rule};
use super::step::Step;
use super::submit::CONFIRM;
use crate::sync::lock;
use chaos::plan::http::Rule;
use chaos_connection::http::Answer;
use chaos_node::behaviour::{Api, Returns};
use chaos_node::{Op, Reply, SUBMIT, Value};

impl HttpClient {
    pub(super) fn reply(&mut self, op: &Op, response: &Response) -> Reply {
        let answer = &response.answer;
        if answer.is_success()
            && let Err(why) = self.read(op, response)
        {
            return Reply::Info(format!(
                "{why}: {}",
                self.transcript.described(&self.root, op, answer)
            ));
        }
        let unknown = |this: &Self| Reply::Info(this.transcript.described(&this.root, op, answer));
        if op.f == CONFIRM {
            return self
                .is_done(op, response)
                .map_or_else(|| unknown(self), |it| Reply::Ok(Value::Bool(it)));
        } else if op.f == SUBMIT.name && answer.is_success() {
            let failed = |why, this: &Self| {
                Reply::Info(format!("`{}`: {why}: {}", op.f, this.transcript.excerpt(answer)))
            };
            return self.submitted(op, response).map_or_else(|why| failed(why, self), Reply::Ok);
        }
        self.by_status(op, answer).unwrap_or_else(|| unknown(self))
    }

    /// Checks the condition of a 2xx response, and captures its values.
    fn read(&mut self, op: &Op, response: &Response) -> Result<(), String> {
        let Some(rule) = rule(&self.rules, &op.f).map(Rule::detailed) else { return Ok(()) };
        let step = Step { rule: &rule, rules: Some(&self.rules), op, id: None, request_id: "" };
        step.read(response, &mut self.session)
    }

    /// None if the status says nothing about the operation.
    fn by_status(&self, op: &Op, answer: &Answer) -> Option<Reply> {
        let (shape, status, node) = (returns(self.api, &op.f), answer.status, self.root.node);
        let missing = result::missing(shape).filter(|_| {
            self.rules.missing.contains(&status)
                && !Api::of(self.api).creating.contains(&op.f.as_str())
        });
        match status {
            // 204 is also the usual answer to a write that happened.
            _ if missing.is_some() && (self.reads(op) || !answer.is_success()) => missing,
            202 if !self.rules.accepted || self.reads(op) => {
                Some(Reply::Info(format!("{node} answered 202: accepted, but not done yet")))
            }
            200..=299 => Some(match self.result(op, answer) {
                Ok(result) => Reply::Ok(result),
                Err(mistake) => Reply::Info(format!(
                    "`{}`: {mistake}: {}",
                    op.f,
                    self.transcript.excerpt(answer)
                )),
            }),
            _ if self.rules.refused.contains(&status) => Some(Reply::Redirect(None)),
            // A conflict, a condition that does not hold, or a lock.
            409 | 412 | 423 => result::conflict(shape).map(|reply| {
                let conflicts = &mut lock(&self.learned).conflicts;
                match matches!(reply, Reply::Ok(_)) && !conflicts.shows_state(&op.f, answer) {
                    true => Reply::Fail(self.transcript.described(&self.root, op, answer)),
                    false => reply,
                }
            }),
            403 | 404 | 410 if shape == Returns::Returned => result::conflict(shape),
            _ => None,
        }
    }

    /// Reads the result of an answer, and keeps the id that a later request needs.
    fn result(&self, op: &Op, answer: &Answer) -> Result<Value, String> {
        let (shape, body) = (returns(self.api, &op.f), String::from_utf8_lossy(&answer.body));
        let own = rule(&self.rules, &op.f).and_then(Rule::details);
        let general = self
            .rules
            .value
            .as_deref()
            .filter(|_| ![Returns::Whether, Returns::Leader].contains(&shape));
        let place = own.and_then(|own| own.value.as_deref()).or(general);
        let gives_handle =
            handles().any(|(gives, needs)| gives == op.f && needs_handle(&self.rules, needs));
        let result =
            match result::read(shape, &body, place, own.and_then(|own| own.each.as_deref())) {
                // The id shows that it happened.
                Err(_) if gives_handle && shape == Returns::Whether && place.is_none() => {
                    Value::Bool(true)
                }
                result => result?,
            };
        let result = match shape {
            Returns::Text | Returns::Texts | Returns::Message => {
                let names = [op.key.plain()].into_iter().chain(self.id(op, &Value::Nil));
                self.frames.remove(result, &Vec::from_iter(names))
            }
            _ => result,
        };
        let element = match (shape, &result) {
            _ if op.f == CREATE => &Value::Nil,
            (_, Value::Text(text)) if text == EMPTY && offers(&self.rules, CREATE) => {
                return Ok(Value::Nil);
            }
            (Returns::Message, Value::Nil) | (_, Value::Bool(false)) => return Ok(result),
            (Returns::Message, message) if gives_handle => message,
            _ if gives_handle => &op.value,
            _ => return Ok(result),
        };
        let id = match own.filter(|own| own.capture.contains_key("id")) {
            Some(_) => self.session.values["id"].clone(),
            None => id(answer, own.and_then(|own| own.id.as_deref()).unwrap_or("/id"))?,
        };
        let ids = &mut lock(&self.learned).ids;
        // All objects are created with the same value, so an idempotency key may make them one object.
        if op.f == CREATE && self.rules.has_in_header("value") && ids.values().any(|it| *it == id) {
            return Err(format!(
                "two keys got the id `{id}`; add `${{key}}` to the header with `${{value}}`"
            ));
        }
        ids.insert((op.key.clone(), element.clone()), id);
        Ok(result)
    }
}

/// The id at a place of an answer, or else at the end of its `Location`.
pub(super) fn id(answer: &Answer, place: &str) -> Result<String, String> {
    let json = serde_json::from_slice::<serde_json::Value>(&answer.body).ok();
    let found = json.and_then(|json| Some(result::text(json.pointer(place)?)?.plain()));
    let located = || redirect::segments(answer.location.as_deref()?).pop();
    found.or_else(located).ok_or_else(|| format!("no id at `{place}` in the answer"))
}
