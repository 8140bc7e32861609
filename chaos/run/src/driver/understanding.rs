//! Detects responses that chaos cannot interpret. They show an error in the workload or client program, not in the server.
//!
//! A run is inconclusive if a result has the wrong type, or if no response to an operation before the faults parses.

use super::{Command, Driver, Phase};
use chaos_client::Attempt;
use chaos_node::behaviour::{Api, Returns};
use chaos_node::{Reply, Value};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Understanding {
    /// By operation, a response before the faults that no rule matches. None once another response has matched a rule.
    unexplained: BTreeMap<String, Option<String>>,
    /// For each operation with a boolean result, whether the client program reports success as null instead of true.
    confirms_with_null: BTreeMap<String, bool>,
}

impl Understanding {
    pub(super) fn wrong_rule(&self) -> Option<String> {
        let (f, response) =
            self.unexplained.iter().find_map(|(f, response)| Some((f, response.as_ref()?)))?;
        Some(format!(
            "no response to `{f}` was understood before any fault, so change its rule in `client`: {response}"
        ))
    }

    fn expected_type(&mut self, f: &str, returns: Returns, result: &Value) -> Option<&'static str> {
        let (fits, name) = match (returns, result) {
            // A program may report success as null or as true, but not both: if it also returns true, its null would mean false.
            (Returns::Whether, Value::Nil | Value::Bool(true)) => {
                let is_null = *result == Value::Nil;
                (
                    *self.confirms_with_null.entry(f.to_owned()).or_insert(is_null) == is_null,
                    "true or false",
                )
            }
            (Returns::Whether, _) => (*result == Value::Bool(false), "true or false"),
            (Returns::Text | Returns::Message, _) => {
                (!matches!(result, Value::Bool(_)), "a text or null")
            }
            (Returns::Sum | Returns::Holder | Returns::Offset, _) => {
                (matches!(result, Value::Int(_) | Value::Nil), "a number")
            }
            (Returns::Token, _) => (
                matches!(result, Value::Int(_) | Value::Nil | Value::Bool(false)),
                "a number or false",
            ),
            (
                Returns::Texts
                | Returns::Records
                | Returns::Numbers
                | Returns::Balances
                | Returns::Leader,
                _,
            ) => (matches!(result, Value::List(_) | Value::Nil), "a list"),
            _ => return None,
        };
        (!fits).then_some(name)
    }
}

impl Driver<'_> {
    /// Checks that a response can be interpreted, and returns the attempt to record. A result of the wrong type becomes `Unexplained`.
    pub(super) fn understand(&mut self, client: usize, attempt: Attempt) -> Attempt {
        let (Some(_), Some(op)) = (self.plan.target.server(), self.clients[client].sending())
        else {
            return attempt;
        };
        let (f, understanding) = (op.f.as_str(), &mut self.understanding);
        if let Attempt::Answered(Reply::Ok(result)) = &attempt
            && self.plan.target.has_client_program()
            && let Some(returns) = Api::of(&self.profile).returns(f)
            && let Some(expected) = understanding.expected_type(f, returns, result)
        {
            let result = serde_json::to_string(result).unwrap_or_default();
            let reason = format!(
                "`{f}` must return {expected}, but the client program responded to `{f} {}` with `\"ok\": {}`",
                op.key,
                chaos_text::text::shortened(&result, 100)
            );
            self.commands.push_back(Command::GiveUp(reason.clone()));
            return Attempt::Unexplained(reason);
        }
        // An unmatched response counts only if it is 2xx or concerns an uncontended lock. Others may be refusals that the rules omit.
        let is_success = self.status.is_some_and(|status| (200..300).contains(&status));
        match &attempt {
            _ if self.phase != Phase::Baseline => {}
            Attempt::Answered(Reply::Ok(_) | Reply::Fail(_)) => {
                _ = understanding.unexplained.insert(f.to_owned(), None);
            }
            Attempt::Unexplained(response) if is_success || Api::of(&self.profile).is_lock(f) => {
                understanding.unexplained.entry(f.to_owned()).or_insert(Some(response.clone()));
            }
            _ => {}
        }
        attempt
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn null_confirms_only_for_a_program_that_never_returns_true() {
        use Value::{Bool, Int, Nil};
        for (results, fits) in [
            ([Nil, Bool(false)], true),
            ([Bool(true), Bool(false)], true),
            ([Bool(true), Nil], false),
            ([Nil, Bool(true)], false),
            ([Int(1), Int(0)], false),
        ] {
            let mut known = Understanding::default();
            let mut errors = results
                .iter()
                .filter_map(|result| known.expected_type("cas", Returns::Whether, result));
            assert_eq!(errors.next().is_none(), fits, "{results:?}");
        }
    }
}
