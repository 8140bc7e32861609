//! The workloads that detectors propose, and the choice among them.

use super::suite::Suite;
use super::trial::{Failed, Tried};
use super::yaml::{flow, pairs};
use chaos::plan::http::{Condition, DetailedRule, Rule};
use chaos::plan::setup::SetupStep;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The usual names of the state in which a job is done.
pub(super) const DONE: [&str; 6] =
    ["success", "succeeded", "done", "complete", "completed", "finished"];

/// A workload that may fit the project. A detector proposes only the parts that it knows about.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Candidate {
    /// A workload that only starts the nodes. It may be the user's own, so its keys are passed on unread.
    pub(super) start: Option<Value>,
    pub(super) setup: Vec<SetupStep>,
    pub(super) check: Option<Check>,
    /// The headers of all HTTP requests.
    pub(super) headers: BTreeMap<String, String>,
    pub(super) is_https: bool,
    /// Where it comes from, and what to check about it. It is printed if the candidate is chosen.
    pub(super) evidence: Vec<String>,
}

/// What puts load on the project and checks the results.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Check {
    Http { api: Api, rules: BTreeMap<String, Rule>, missing: Option<Missing> },
    Redis,
    Suite(Suite),
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Api {
    Kv,
    Set,
    Counter,
    Queue,
    Lock,
    Submit,
}

/// The response for an unknown key, if that is not 404.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Missing {
    EmptyValue,
    Response { status: u16, pattern: String },
}

impl Check {
    /// Its keys of the target.
    fn keys(&self) -> Value {
        let (api, rules, missing) = match self {
            Check::Redis => return json!({ "client": "redis" }),
            Check::Suite(suite) => return json!({ "tests": suite.notation() }),
            Check::Http { api, rules, missing } => (api, rules, missing),
        };
        let mut keys = json!({ "client": { "http": rules } });
        // The rules imply these two.
        if !matches!(api, Api::Kv | Api::Submit) {
            keys["api"] = json!(api);
        }
        if let Some(missing) = missing {
            keys["client"]["missing"] = match missing {
                Missing::EmptyValue => json!(""),
                Missing::Response { status, pattern } => {
                    json!({ "status": status, "body": pattern })
                }
            };
        }
        keys
    }
}

impl Candidate {
    pub(super) fn starting(workload: Value) -> Candidate {
        Candidate { start: Some(workload), ..Candidate::default() }
    }

    pub(super) fn checking(check: Check) -> Candidate {
        Candidate { check: Some(check), ..Candidate::default() }
    }

    /// With an HTTP rule for each operation of a client API.
    pub(super) fn http(
        api: Api,
        rules: impl IntoIterator<Item = (&'static str, DetailedRule)>,
    ) -> Candidate {
        let rules =
            rules.into_iter().map(|(name, rule)| (name.to_owned(), shortest(rule))).collect();
        Candidate::checking(Check::Http { api, rules, missing: None })
    }

    /// Its keys, as a workload file has them.
    pub(super) fn workload(&self) -> Value {
        let mut target = self.check.as_ref().map_or_else(|| json!({}), Check::keys);
        if !self.setup.is_empty() {
            target["setup"] = json!(self.setup);
        }
        if !self.headers.is_empty() {
            target["client"]["headers"] = json!(self.headers);
        }
        if self.is_https {
            target["client"]["https"] = true.into();
        }
        let mut workload = self.start.clone().unwrap_or_default();
        merge(&mut workload["target"], &target);
        workload
    }

    /// Adds the parts of another one, whose steps of `setup` come last.
    pub(super) fn and(mut self, other: &Candidate) -> Candidate {
        let Candidate { start, setup, check, headers, is_https, evidence } = other.clone();
        self.start = start.or(self.start);
        self.setup.extend(setup);
        self.check = check.or(self.check);
        self.headers.extend(headers);
        self.is_https |= is_https;
        self.evidence.extend(evidence);
        self
    }

    /// Its rules or its suite, as YAML.
    pub(super) fn checks(&self) -> Vec<String> {
        match &self.check {
            Some(Check::Http { rules, .. }) => json!(rules).as_object().map_or_default(pairs),
            Some(Check::Suite(suite)) => vec![format!("tests: {}", flow(&suite.notation()))],
            Some(Check::Redis) | None => Vec::new(),
        }
    }

    /// Those that the chosen candidate does not have.
    fn beside(&self, chosen: &Candidate) -> String {
        let own = self.checks().into_iter().filter(|it| !chosen.checks().contains(it));
        Vec::from_iter(own.map(|it| format!("`{it}`"))).join(", ")
    }

    /// With this as the first step of `setup`.
    pub(super) fn after(&self, step: Option<&SetupStep>) -> Candidate {
        Candidate { setup: Vec::from_iter(step.cloned()), ..Candidate::default() }.and(self)
    }
}

/// A rule that has only a request.
pub(super) fn rule(request: &str) -> DetailedRule {
    DetailedRule { request: request.to_owned(), ..DetailedRule::default() }
}

fn shortest(details: DetailedRule) -> Rule {
    if details == rule(&details.request) {
        Rule::Request(details.request)
    } else {
        Rule::Detailed(Box::new(details))
    }
}

/// The condition that the field at a JSON Pointer has this text.
pub(super) fn field_is(pointer: &str, text: &str) -> Condition {
    Condition::Fields([(pointer.to_owned(), text.into())].into())
}

/// Whether a header must be new for each operation, as that of the IETF's draft, in any of its spellings.
pub(super) fn is_idempotency_key(header: &str) -> bool {
    header.to_ascii_lowercase().contains("idempoten")
}

/// Adds the keys of maps, and appends to lists.
pub(super) fn merge(into: &mut Value, from: &Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            for (key, value) in from {
                merge(into.entry(key).or_insert(Value::Null), value);
            }
        }
        (Value::Array(into), Value::Array(from)) => into.extend_from_slice(from),
        (into, from) => into.clone_from(from),
    }
}

/// The first candidate that works, or else the first. There is at least one. Each other that fails gets a note.
pub(super) fn choose(
    candidates: &[Candidate],
    mut migration: Option<SetupStep>,
    trial: impl Fn(&Value) -> Tried,
    notes: &mut Vec<String>,
) -> (Candidate, Tried) {
    let mut failures: Vec<(&Candidate, Failed)> = Vec::new();
    for candidate in candidates {
        if failures.iter().any(|(other, why)| why.step.is_some() && other.setup == candidate.setup)
        {
            continue;
        }
        let mut tried = trial(&candidate.after(migration.as_ref()).workload());
        if let Err(why) = &tried
            && let Some(step) = migration.take_if(|_| why.step == Some(1))
        {
            notes.push(format!(
                "the migration `{}` is left out, because it fails: {why}",
                flow(&json!(step))
            ));
            tried = trial(&candidate.workload());
        }
        let Err(why) = tried else {
            for (better, why) in failures {
                notes.push(format!(
                    "a better check fails, so it is left out: {}: {why}",
                    better.beside(candidate)
                ));
            }
            return (candidate.after(migration.as_ref()), tried);
        };
        failures.push((candidate, why));
    }
    let (first, why) = failures.remove(0);
    for (other, why) in failures {
        notes.push(format!("{} does not work either: {why}", other.beside(first)));
    }
    (first.after(migration.as_ref()), Err(why))
}

#[cfg(test)]
mod tests {
    use super::{Api, Candidate, Failed, SetupStep, Value, choose, rule};
    use crate::cli::init::trial::Works;
    use std::cell::Cell;

    #[test]
    fn a_setup_that_failed_is_not_tried_again() {
        let login = Candidate {
            setup: vec![SetupStep::Request("POST /login".into())],
            ..Candidate::default()
        };
        let (candidates, boots) = ([login.clone(), login, Candidate::default()], Cell::new(0));
        let trial = |workload: &Value| {
            boots.set(boots.get() + 1);
            match workload["target"].get("setup") {
                None => Ok(Works::default()),
                Some(_) => Err(Failed { why: "no".to_owned(), step: Some(1) }),
            }
        };
        let mut notes = Vec::new();
        let (chosen, _) = choose(
            &candidates,
            Some(SetupStep::Request("POST /migrate".into())),
            trial,
            &mut notes,
        );
        assert_eq!((chosen.setup.len(), boots.get(), notes.len()), (0, 3, 2));
    }

    #[test]
    fn a_weaker_check_is_not_chosen_in_silence() {
        let candidates = ["done", "stored"].map(|confirm| {
            Candidate::http(Api::Submit, [("submit", rule("a")), ("confirm", rule(confirm))])
        });
        let trial = |workload: &Value| {
            if *workload == candidates[0].workload() {
                Err(Failed { why: "pending".into(), step: None })
            } else {
                Ok(Works::default())
            }
        };
        let mut notes = Vec::new();
        assert_eq!(
            choose(&candidates, None, trial, &mut notes).0.workload(),
            candidates[1].workload()
        );
        assert_eq!(notes, ["a better check fails, so it is left out: `confirm: done`: pending"]);
    }
}
