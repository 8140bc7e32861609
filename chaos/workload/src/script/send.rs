//! Validates the operation, key and value of a `send` step.

use super::Part;
use super::file::SendFile;
use crate::baseline::VALUES_PER_OPERATION;
use chaos_node::{Operation, Rng, Value, Values};
use chaos_notation::{Diagnostic, Document, Spanned};
use chaos_plan::plan::Faults;
use chaos_plan::plan::Plan;
use chaos_plan::plan::script::MOST_STEPS;

/// How many arguments are generated to validate a step's `value`: enough to see each form that an argument can have.
const SAMPLES: usize = 64;
/// No run generates a value this high, so a larger number in a script cannot collide with a generated value.
const UNREACHED: u64 = 1 << 40;

/// What the clients of a workload can do.
pub struct ClientApi {
    pub operations: Vec<&'static Operation>,
    /// The operation that writes a value.
    pub write: Option<&'static str>,
    pub most_keys: u16,
    /// The number of nodes that clients talk to, counted from n1.
    pub serving: u16,
    /// Whether clients generate load in the background while the script runs.
    pub has_clients: bool,
}

#[derive(Clone, Debug)]
pub struct Request {
    pub(super) operation: &'static Operation,
    pub(super) key: Value,
    /// The value that the step states. If None, each execution of the step generates a new value.
    pub(super) value: Option<Value>,
}

impl ClientApi {
    pub(super) fn request(
        &self,
        document: Document<'_>,
        raw: &SendFile,
    ) -> Result<Request, Diagnostic> {
        let Spanned { value: f, place } = &raw.op;
        let Some(&operation) = self.operations.iter().find(|known| known.f == f) else {
            let known: Vec<_> = self.operations.iter().map(|known| known.f).collect();
            return Err(match known.is_empty() {
                true => document.mistake(*place, "`send` needs `client` in the target".to_owned()),
                false => {
                    let mut error = document.unknown(*place, "operation", f, &known);
                    error.help.get_or_insert_with(|| {
                        "list an operation of your own in `operations`".to_owned()
                    });
                    error
                }
            });
        };
        let key = match &raw.key {
            None if operation.keyless => Value::Nil,
            None => "k1".into(),
            Some(key) => self
                .key(operation, &key.value)
                .map_err(|error| document.mistake(key.place, error))?,
        };
        let value = raw.value.as_ref().map(|value| {
            argument(operation, &value.value).map_err(|error| document.mistake(value.place, error))
        });
        Ok(Request { operation, key, value: value.transpose()? })
    }

    fn key(&self, operation: &Operation, key: &str) -> Result<Value, String> {
        match (key_number(key), self.most_keys) {
            _ if operation.keyless => Err(format!("`{}` has no key: remove it", operation.f)),
            (Some(number), most) if number <= most => Ok(key.into()),
            (_, 1) => Err(format!("expected the only key, k1, found `{key}`")),
            (Some(_), most) => {
                Err(format!("expected a key from k1 to k{most}, found `{key}`: raise `keys`"))
            }
            (_, most) => Err(format!("expected a key from k1 to k{most}, found `{key}`")),
        }
    }
}

fn key_number(key: &str) -> Option<u16> {
    key.strip_prefix('k').filter(|digits| !digits.starts_with(['0', '+']))?.parse().ok()
}

/// Checks that a step's `value` has the form of the operation's generated arguments, which clients and models rely on.
fn argument(operation: &Operation, value: &Value) -> Result<Value, String> {
    let (values, rng) = (&mut Values::new(3, 3), &mut Rng::new(0));
    let mut samples = Vec::new();
    for _ in 0..SAMPLES {
        samples.push((operation.argument)(values, rng));
        // Simulate a write, because some arguments, such as that of a compare-and-set, refer to earlier writes.
        values.write();
    }
    if has_form(value, &Vec::from_iter(&samples)) {
        return Ok(value.clone());
    }
    Err(match &samples[1] {
        Value::Nil => format!("`{}` has no value: remove it", operation.f),
        only if samples.iter().all(|sample| sample == only) => {
            format!("the value of `{}` is always {only}", operation.f)
        }
        sample => format!("expected a value such as {}, found {value}", serde_json::json!(sample)),
    })
}

fn has_form(value: &Value, samples: &[&Value]) -> bool {
    let Value::List(parts) = value else {
        let is_constant = samples.iter().all(|sample| *sample == samples[0]);
        return samples
            .iter()
            .any(|sample| *sample == value || (!is_constant && is_alike(sample, value)));
    };
    let mut lists = Vec::new();
    for sample in samples {
        if let Value::List(list) = sample {
            lists.push(list);
        }
    }
    let Some(first) = lists.first() else { return false };
    if lists.iter().all(|list| list.len() == first.len()) {
        let column = |index: usize| Vec::from_iter(lists.iter().map(|list| &list[index]));
        return parts.len() == first.len()
            && (0..parts.len()).all(|index| has_form(&parts[index], &column(index)));
    }
    let elements = Vec::from_iter(lists.into_iter().flatten());
    !parts.is_empty() && parts.iter().all(|part| has_form(part, &elements))
}

/// Whether two values differ only in a number, as `v1` and `v27` do.
fn is_alike(sample: &Value, value: &Value) -> bool {
    let without_number = |text: &str| {
        let start = text.find(|c: char| c.is_ascii_digit())?;
        Some(
            [&text[..start], text[start..].trim_start_matches(|c: char| c.is_ascii_digit())]
                .map(str::to_owned),
        )
    };
    match (sample, value) {
        (Value::Int(sample), Value::Int(value)) => (*sample < 0) == (*value < 0),
        (Value::Text(sample), Value::Text(text)) => {
            without_number(text).is_some_and(|rest| Some(rest) == without_number(sample))
        }
        _ => false,
    }
}

fn scalars(value: &Value) -> Vec<&Value> {
    match value {
        Value::List(parts) => parts.iter().flat_map(scalars).collect(),
        scalar => vec![scalar],
    }
}

/// The range of numbers that a script writes. Checks need unique values, so all other writes use higher numbers.
#[derive(Clone, Copy, Default)]
pub struct Numbers {
    pub(super) highest_stated: u64,
    most_generated: u64,
}

impl Numbers {
    /// The steps of a scenario are not known in advance, so it gets a fixed range.
    pub(super) const OF_SCENARIO: Numbers = Numbers {
        highest_stated: 100_000,
        most_generated: MOST_STEPS as u64 * VALUES_PER_OPERATION,
    };

    pub fn of(parts: &[Part]) -> Numbers {
        let mut all = Numbers::default();
        for part in parts {
            let (times, own) = match part {
                Part::Send { request, .. } => (1, Numbers::of_value(request.value.as_ref())),
                Part::Repeat { times, parts } => (u64::from(*times), Numbers::of(parts)),
                Part::Maybe { parts, .. } => (1, Numbers::of(parts)),
                Part::Scenario { .. } => (1, Numbers::OF_SCENARIO),
                _ => continue,
            };
            all.highest_stated = all.highest_stated.max(own.highest_stated);
            all.most_generated += times * own.most_generated;
        }
        all
    }

    fn of_value(value: Option<&Value>) -> Numbers {
        let number = |scalar: &Value| {
            scalar.plain().trim_matches(|c: char| !c.is_ascii_digit()).parse().ok()
        };
        let stated = value.into_iter().flat_map(scalars).filter_map(number);
        Numbers {
            highest_stated: stated.filter(|number| *number < UNREACHED).max().unwrap_or(0),
            most_generated: VALUES_PER_OPERATION,
        }
    }

    pub fn highest(self) -> u64 {
        self.highest_stated + self.most_generated
    }
}

/// Adds the keys that the script uses to the final reads, because a script may name more keys than `keys` has.
pub fn add_keys(plan: &mut Plan) {
    if plan.load.final_reads == [Value::Nil] {
        return;
    }
    let Faults::Script(steps) = &plan.schedule.faults else { return };
    for planned in steps.iter().flat_map(|step| step.act.operations()) {
        let mut keys = vec![&planned.op.key];
        if let list @ Value::List(_) = &planned.op.value {
            keys.extend(scalars(list));
        }
        for key in keys {
            if key.as_text().and_then(key_number).is_some() && !plan.load.final_reads.contains(key)
            {
                plan.load.final_reads.push(key.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Rng, Values, argument};
    use chaos_node::behaviour::Api;

    #[test]
    fn each_generated_argument_can_be_stated() {
        let (values, rng) = (&mut Values::new(5, 60).above(5000), &mut Rng::new(1));
        for operation in Api::all().flat_map(|api| api.profile.operations) {
            for _ in 0..50 {
                values.next_key(rng);
                let value = (operation.argument)(values, rng);
                assert_eq!(argument(operation, &value), Ok(value), "{}", operation.f);
            }
        }
    }
}
