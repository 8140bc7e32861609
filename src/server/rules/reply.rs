//! What the response to the last request of an operation means.

use super::Learned;
use super::client::{EMPTY, RuleClient};
use super::meaning::{NO_ACKNOWLEDGEMENT, NO_VALUE, Stated};
use super::redirect;
use super::response::{Response, pointer};
use super::result;
use super::step::Step;
use super::submit::CONFIRM;
use chaos::plan::http::{Locator, Protocol, Rule};
use chaos::plan::lookup::{CREATE, captures, handles, needs_handle, offers, rule};
use chaos::plan::matcher::Matcher;
use chaos_node::behaviour::{Api, Returns};
use chaos_node::{Op, Reply, SUBMIT, Value};
use chaos_os::sync::lock;
use chaos_system::Refused;
use std::io;

impl RuleClient {
    /// The error is a [`Refused`].
    pub(super) fn reply(&mut self, op: &Op, response: &Response) -> io::Result<Reply> {
        let shape = self.returns(op);
        let stated = match self.with_reader(op, |reader| reader.stated(response)) {
            Some(Stated::Redirect(hint)) => Some(self.redirect(hint)),
            Some(Stated::Refused) if self.reads(op) => Some(Reply::Redirect(None)),
            Some(Stated::Refused) => {
                return Err(io::Error::other(Refused(
                    self.transcript.refusal(&self.root, response),
                )));
            }
            Some(Stated::Missing) if op.f == CONFIRM => Some(Reply::Ok(Value::Bool(false))),
            Some(Stated::Missing) if Api::of(self.api).creating.contains(&op.f.as_str()) => None,
            Some(Stated::Missing) => result::missing(shape),
            Some(Stated::Mismatch) => result::conflict(shape),
            Some(Stated::Contradiction) => {
                Some(self.unexplained(op, response, "it matches both `ok` and a refusal"))
            }
            None => None,
        };
        Ok(match stated {
            // A `delete` may report a missing key, and be silent otherwise.
            Some(reply) if !self.reads(op) => reply,
            stated => {
                let reply = stated.unwrap_or_else(|| self.by_default(op, response));
                self.check_silence(op, response, reply)
            }
        })
    }

    /// Applies [`super::silence`], unless the workload says what silence means.
    fn check_silence(&self, op: &Op, response: &Response, reply: Reply) -> Reply {
        let (Protocol::Command, Reply::Ok(result)) = (response.protocol, &reply) else {
            return reply;
        };
        let is_stated = match result::needs_no_body(self.returns(op)) {
            true => {
                self.rules.ok.is_some() || self.with_reader(op, |reader| reader.rule.ok.is_some())
            }
            false => self.rules.missing.iter().any(Matcher::is_empty_value),
        };
        let is_silent = response.is_success() && response.text().is_empty();
        if !response.answer.body.is_empty() {
            lock(&self.learned).silence.rule_out(&op.f, result);
        } else if is_silent && !is_stated && !lock(&self.learned).silence.may_mean(&op.f, result) {
            return self.unexplained(op, response, "it printed nothing, unlike before");
        }
        reply
    }

    pub(super) fn redirect(&self, hint: Option<String>) -> Reply {
        let hints = &mut lock(&self.learned).hints;
        Reply::Redirect(hint.and_then(|it| hints.as_mut()?.resolve(&it, self.root.node)))
    }

    fn unexplained(&self, op: &Op, response: &Response, why: &str) -> Reply {
        Reply::Info(format!("{} ({why})", self.transcript.described(&self.root, op, response)))
    }

    /// The reply to a response that the workload does not list.
    fn by_default(&mut self, op: &Op, response: &Response) -> Reply {
        if response.is_success()
            && let Err(why) = self.read(op, response)
        {
            return self.unexplained(op, response, &why);
        }
        let unknown =
            |this: &Self| Reply::Info(this.transcript.described(&this.root, op, response));
        if op.f == CONFIRM {
            return self
                .is_done(op, response)
                .map_or_else(|| unknown(self), |it| Reply::Ok(Value::Bool(it)));
        } else if op.f == SUBMIT.name && response.is_success() {
            let failed = |why, this: &Self| {
                Reply::Info(format!("`{}`: {why}: {}", op.f, this.transcript.excerpt(response)))
            };
            return self.submitted(op, response).map_or_else(|why| failed(why, self), Reply::Ok);
        }
        self.by_status(op, response).unwrap_or_else(|| unknown(self))
    }

    /// Checks the condition of a 2xx response, and captures its values.
    fn read(&mut self, op: &Op, response: &Response) -> Result<(), String> {
        let Some(rule) = rule(&self.rules, &op.f).map(Rule::detailed) else { return Ok(()) };
        let ((sent, id), request_id) = (self.identified(op)?, self.request_id(op));
        let step = Step {
            rule: &rule,
            rules: Some(&self.rules),
            op: &sent,
            id: id.as_deref(),
            request_id: &request_id,
        };
        step.read(response, &mut self.session)
    }

    /// None if the status says nothing about the operation.
    fn by_status(&self, op: &Op, response: &Response) -> Option<Reply> {
        let (shape, status, node) = (self.returns(op), response.answer.status, self.root.node);
        match status {
            202 if response.is_http() && (!self.rules.accepted || self.reads(op)) => {
                Some(Reply::Info(format!("{node} answered 202: accepted, but not done yet")))
            }
            _ if response.is_success() => Some(
                self.result(op, response)
                    .map_or_else(|why| self.unexplained(op, response, &why), Reply::Ok),
            ),
            // A conflict, a condition that does not hold, or a lock.
            409 | 412 | 423 => result::conflict(shape).map(|reply| {
                let conflicts = &mut lock(&self.learned).conflicts;
                match matches!(reply, Reply::Ok(_))
                    && !conflicts.shows_state(&op.f, &response.answer)
                {
                    true => Reply::Fail(self.transcript.described(&self.root, op, response)),
                    false => reply,
                }
            }),
            403 | 404 | 410 if shape == Returns::Returned => result::conflict(shape),
            _ => None,
        }
    }

    /// Reads the result of an answer, and keeps the id that a later request needs.
    fn result(&self, op: &Op, response: &Response) -> Result<Value, String> {
        let shape = self.returns(op);
        let gives_handle =
            handles().any(|(gives, needs)| gives == op.f && needs_handle(&self.rules, needs));
        let (result, is_located) =
            self.with_reader(op, |it| (it.result(response), it.locator().is_some()));
        let result = match result {
            // The id shows that it happened.
            Err(_) if gives_handle && shape == Returns::Whether && !is_located => Value::Bool(true),
            Ok(Value::Text(text)) if text.is_empty() && self.is_empty_missing() => Value::Nil,
            Ok(Value::Text(text)) if text.is_empty() && !is_located && !response.is_http() => {
                return Err(NO_VALUE.to_owned());
            }
            Err(advice)
                if [NO_VALUE, NO_ACKNOWLEDGEMENT].contains(&&*advice)
                    && lock(&self.learned).understood.contains(&op.f) =>
            {
                return Err("unlike its successful results".to_owned());
            }
            result => result?,
        };
        if shape != Returns::Text || result != Value::Nil {
            lock(&self.learned).understood.insert(op.f.clone());
        }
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
        self.keep(op, element, response)?;
        Ok(result)
    }

    /// An empty value before the first write is how the server reports a missing key.
    fn is_empty_missing(&self) -> bool {
        let learned = &mut *lock(&self.learned);
        learned.starts_empty |= !learned.has_written;
        learned.starts_empty || self.rules.missing.iter().any(Matcher::is_empty_value)
    }

    /// Keeps the id and the captured values of a new object or element.
    fn keep(&self, op: &Op, element: &Value, response: &Response) -> Result<(), String> {
        let mut captured = self.session.values.clone();
        captured.retain(|name, _| captures(&self.rules, &op.f).any(|it| it == name));
        let uses_id = self.rules.operations().values().any(|it| it.has("id"))
            || self.rules.has_in_header("id");
        let id = match captured.remove("id").map_or_else(|| self.new_id(op, response), Ok) {
            // The captured values identify it.
            Err(_) if !captured.is_empty() && !uses_id => op.key.plain(),
            id => id?,
        };
        let Learned { ids, captures, .. } = &mut *lock(&self.learned);
        // All objects are created with the same value, so an idempotency key may make them one object.
        if op.f == CREATE && self.rules.has_in_header("value") && ids.values().any(|it| *it == id) {
            return Err(format!(
                "two keys got the id `{id}`; add `${{key}}` to the header with `${{value}}`"
            ));
        }
        ids.insert((op.key.clone(), element.clone()), id);
        captures.insert((op.key.clone(), element.clone()), captured);
        Ok(())
    }

    /// The id at its place in a response, or else at the end of its `Location`.
    pub(super) fn new_id(&self, op: &Op, response: &Response) -> Result<String, String> {
        if let Some(locator) = self.with_reader(op, |it| it.rule.id.clone().map(Locator::Text))
            && let Some(pattern) = locator.pattern()
        {
            let found = self.with_reader(op, |it| response.find(&locator, it.argument));
            return found.ok_or_else(|| format!("no id matches `{pattern}` in the response"));
        }
        let place =
            self.with_reader(op, |it| pointer(it.rule.id.as_deref().unwrap_or("/id"), it.argument));
        let json = serde_json::from_str::<serde_json::Value>(&response.document()).ok();
        let found = json.and_then(|json| Some(result::text(json.pointer(&place)?)?.plain()));
        let located = || redirect::segments(response.answer.location.as_deref()?).pop();
        found.or_else(located).ok_or_else(|| format!("no id at `{place}` in the answer"))
    }
}
