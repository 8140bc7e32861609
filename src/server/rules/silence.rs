//! What a command means that prints nothing and exits with 0.
//!
//! For many clients that is a success, a missing key or an empty list. But `nc` and most pipelines also end so if the
//! server dies. So silence never stands for a result that the same operation has put into words.

use chaos_node::Value;
use std::collections::BTreeSet;

#[derive(Debug, Default)]
pub(super) struct Silence {
    /// Operations, each with a result for which its command has printed something.
    printed: BTreeSet<(String, Value)>,
}

impl Silence {
    pub(super) fn rule_out(&mut self, f: &str, result: &Value) {
        let is_empty = matches!(result, Value::List(all) if all.is_empty());
        if is_empty || matches!(result, Value::Nil | Value::Bool(_) | Value::Int(0)) {
            self.printed.insert((f.to_owned(), result.clone()));
        }
    }

    pub(super) fn may_mean(&self, f: &str, result: &Value) -> bool {
        !self.printed.contains(&(f.to_owned(), result.clone()))
    }
}
