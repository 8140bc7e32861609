//! Reads what a node says about the election.

use chaos_plan::plan::server::{Mistake, ServerPlan, StatusRequest};
use chaos_text::text::without_colours;
use regex_lite::{Captures, Regex};
use serde_json::Value;

const TERM: &str = "term";

/// What one log line or one response says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    pub(super) leads: Option<bool>,
    /// The leader, in the program's words. It is empty if the node knows none.
    pub(super) follows: Option<String>,
    pub(super) term: Term,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Term {
    #[default]
    Unstated,
    Stated(u64),
    /// The pattern captures several numbers, and does not say which.
    Ambiguous,
}

impl From<Option<u64>> for Term {
    fn from(term: Option<u64>) -> Term {
        term.map_or(Term::Unstated, Term::Stated)
    }
}

/// The keys `leader`, `follows`, `steps_down` and `status`.
#[derive(Clone, Debug)]
pub struct Rules {
    leader: Option<Regex>,
    follows: Option<Regex>,
    steps_down: Option<Regex>,
    status: Option<StatusRequest>,
    /// Whether each of the three patterns has matched a line.
    matches: [bool; 3],
    /// Whether a response has had a field of `status`.
    has_seen_status: bool,
}

impl Rules {
    pub fn new(plan: &ServerPlan) -> Result<Rules, Mistake> {
        let pattern = |key, text: &Option<String>| {
            let parsed = text.as_deref().map(Regex::new).transpose();
            parsed.map_err(|error| Mistake {
                key,
                message: format!("not a regular expression: {error}"),
            })
        };
        let mistake = |key, message: &str| Mistake { key, message: message.to_owned() };
        let follows = pattern("follows", &plan.follows)?;
        if follows.as_ref().is_some_and(|it| leader_groups(it).next().is_none()) {
            return Err(mistake(
                "follows",
                r"expected a group for the leader, as in `the leader is (\S+)`",
            ));
        }
        if plan.steps_down.is_some() && !plan.reports_leaders() {
            return Err(mistake(
                "steps_down",
                "nothing says when a node becomes leader: add `leader`",
            ));
        }
        if let Some(status) = &plan.status {
            check_status(status).map_err(|message| mistake("status", message))?;
        }
        Ok(Rules {
            leader: pattern("leader", &plan.leader)?,
            steps_down: pattern("steps_down", &plan.steps_down)?,
            status: plan.status.clone(),
            follows,
            matches: [false; 3],
            has_seen_status: false,
        })
    }

    /// Whether a leader reports its term.
    pub fn has_terms(&self) -> bool {
        let of_log = match (&self.leader, &self.follows) {
            (Some(leader), _) => leader.captures_len() > 1,
            (None, Some(follows)) => follows.capture_names().any(|name| name == Some(TERM)),
            (None, None) => false,
        };
        of_log || self.status.as_ref().is_some_and(|status| status.term.is_some())
    }

    /// Explains why the patterns have found no leader.
    pub fn why_no_leader(&self) -> String {
        let patterns = [
            ("leader", &self.leader),
            ("follows", &self.follows),
            ("steps_down", &self.steps_down),
        ];
        let stated = patterns.iter().zip(self.matches).filter(|((_, it), _)| it.is_some());
        let results = stated.map(|((key, _), has)| {
            format!("`{key}` {}", if has { "matched" } else { "never matched" })
        });
        let advice = match self.matches {
            [true, ..] => {
                "the first group of `leader` must be the term, so write others as `(?:…)`"
            }
            [_, true, _] if self.leader.is_some() => {
                "correct `leader`, or remove it if the winner logs nothing"
            }
            [_, true, _] => "check that its group is the leader's name, or raise `patience`",
            _ => "compare each pattern with the log, which must be flushed, or raise `patience`",
        };
        format!("{}: {advice}", Vec::from_iter(results).join(", "))
    }

    /// A pattern may spell out the colour codes of a line, or ignore them.
    pub fn line(&mut self, line: &str) -> Option<Report> {
        let plain = without_colours(line);
        self.search(&plain).or_else(|| (plain != line).then(|| self.search(line))?)
    }

    fn search(&mut self, line: &str) -> Option<Report> {
        let term = |found: &Captures<'_>| {
            found
                .name(TERM)
                .or_else(|| found.iter().skip(1).flatten().next())?
                .as_str()
                .parse()
                .ok()
        };
        if let Some(found) = self.leader.as_ref().and_then(|it| it.captures(line)) {
            self.matches[0] = true;
            let term = match found.len() {
                1 => Term::Unstated,
                _ if is_ambiguous(&found, line) => Term::Ambiguous,
                _ => Term::Stated(term(&found)?),
            };
            return Some(Report { leads: Some(true), follows: None, term });
        }
        if let Some(pattern) = &self.follows
            && let Some(found) = pattern.captures(line)
        {
            self.matches[1] = true;
            let leader = leader_groups(pattern).find_map(|group| found.get(group));
            let follows = Some(leader.map_or("", |it| it.as_str()).to_owned());
            let term = found.name(TERM).and_then(|it| it.as_str().parse().ok());
            return Some(Report { leads: None, follows, term: term.into() });
        }
        let found = self.steps_down.as_ref()?.captures(line)?;
        self.matches[2] = true;
        Some(Report { leads: Some(false), follows: None, term: term(&found).into() })
    }

    /// None if the body is no status. Go leaves out fields that are empty, false or 0, so once the fields are known to
    /// exist, a successful response may lack all of them.
    pub fn response(&mut self, is_success: bool, body: &[u8]) -> Option<Report> {
        let (status, json) = (self.status.as_ref()?, serde_json::from_slice::<Value>(body).ok()?);
        let has_field = pointers(status).any(|pointer| json.pointer(pointer).is_some());
        self.has_seen_status |= has_field;
        let is_empty_status = self.has_seen_status && is_success && json.is_object();
        if !has_field && !is_empty_status {
            return None;
        }
        let field = |pointer: &String| json.pointer(pointer).map_or_default(text);
        let leads = status.leads.iter().all(|(pointer, value)| field(pointer) == text(value));
        Some(Report {
            leads: (!status.leads.is_empty()).then_some(leads),
            follows: status.follows.as_ref().map(field),
            term: status.term.as_ref().and_then(|it| field(it).parse().ok()).into(),
        })
    }
}

/// The first of several numbers is the term only if the line calls it that.
fn is_ambiguous(found: &Captures<'_>, line: &str) -> bool {
    const NAMES: [&str; 6] = [TERM, "epoch", "view", "ballot", "round", "generation"];
    let mut numbers =
        found.iter().skip(1).flatten().filter(|group| group.as_str().parse::<u64>().is_ok());
    let (None, Some(first), Some(_)) = (found.name(TERM), numbers.next(), numbers.next()) else {
        return false;
    };
    let before =
        line[..first.start()].trim_end_matches(|c: char| !c.is_alphabetic()).to_lowercase();
    !NAMES.iter().any(|name| before.ends_with(name))
}

/// Each alternative of a pattern may have its own.
fn leader_groups(pattern: &Regex) -> impl Iterator<Item = usize> {
    pattern
        .capture_names()
        .enumerate()
        .skip(1)
        .filter(|(_, name)| *name != Some(TERM))
        .map(|(group, _)| group)
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn pointers(status: &StatusRequest) -> impl Iterator<Item = &String> {
    status.leads.keys().chain(&status.follows).chain(&status.term)
}

fn check_status(status: &StatusRequest) -> Result<(), &'static str> {
    if status.path().is_none() {
        Err("expected a `request` such as `GET /status`")
    } else if pointers(status).any(|it| !it.is_empty() && !it.starts_with('/')) {
        Err("a JSON Pointer begins with `/`, as in `/leader`")
    } else if status.leads.is_empty() && status.follows.is_none() {
        Err("nothing says who leads: add `leads: { /state: Leader }` or `follows: /leader`")
    } else if status.leads.is_empty() && status.term.is_some() {
        Err(
            "a node may still name the last leader in a new term, so `term` needs `leads`, as in `leads: { /state: Leader }`",
        )
    } else {
        Ok(())
    }
}
