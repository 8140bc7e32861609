//! Jepsen's histories: operation maps in EDN or JSON, in a list or one after another. Porcupine's
//! key/value files have the same format.
//!
//! `:fail` means that the operation did not take effect, as in Knossos. Knossos' meaning of nil is part of
//! [`Register::knossos`].
//!
//! [`Register::knossos`]: crate::rules::Register::knossos

use std::io::BufRead;

use super::collector::Collector;
use super::edn::Forms;
use super::record::pairs;
use super::{History, HistoryError, Malformed, Renames};

/// Reads a history in EDN.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub fn read_edn(source: impl BufRead) -> Result<History, HistoryError> {
    read(Forms::edn(source), Collector::jepsen(&Renames::default()))
}

/// Reads a history in JSON: a list of operation maps, or one map after another.
///
/// # Errors
/// [`HistoryError`], with the line, if the text is malformed or the events contradict each other.
pub fn read_json(source: impl BufRead) -> Result<History, HistoryError> {
    read(Forms::json(source), Collector::strict(&Renames::default()))
}

pub(super) fn read(
    mut forms: Forms<impl BufRead>,
    mut collector: Collector<'_>,
) -> Result<History, HistoryError> {
    if !forms.enter_list()? && forms.enter_map()? {
        first_map(&mut forms, &mut collector)?;
    }
    while let Some(form) = forms.next()? {
        collector.map(forms.line, form)?;
    }
    collector.finish()
}

/// Reads a record, or streams the records of an object such as `{"history": […]}`.
fn first_map(
    forms: &mut Forms<impl BufRead>,
    collector: &mut Collector<'_>,
) -> Result<(), HistoryError> {
    let (mut others, mut is_record, mut list) = (Vec::new(), false, None::<String>);
    while let Some(key) = forms.key()? {
        let name = key.name().unwrap_or_default();
        is_record |= list.is_none() && collector.marks_record(name);
        if !is_record && collector.names_records(name) {
            let mut count = 0;
            let add = |line, form| {
                count += 1;
                let Some(first) = &list else { return collector.map(line, form) };
                let problem = format!("both `{first}` and `{name}` may hold the history");
                let fix = format!("drop one, as with {}", super::renames::flag(name, "ignore"));
                Err(HistoryError::Malformed { line, reason: Malformed::unclear(problem, fix) })
            };
            if forms.each(add)? {
                list = list.or((count > 0).then(|| name.to_owned()));
                continue;
            }
        }
        others.extend([key, forms.value()?]);
    }
    if list.is_some() || others.is_empty() {
        return Ok(());
    }
    collector.add(forms.line, pairs(others))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Nanos, Outcome};

    #[test]
    fn reads_edn_and_skips_the_nemesis() {
        let text = "[{:process 4, :type :invoke, :f :write, :value 2 :time 5}\n\
            {:process :nemesis, :type :info, :f :start, :value {:a 1.5}}\n\
            {:process 4, :type :ok, :f :write, :value 2 :time 9}]";
        let history = read_edn(text.as_bytes()).unwrap();
        let [write] = history.operations() else { panic!() };
        assert_eq!((write.outcome, write.call), (Outcome::Ok, Nanos(5)));
    }

    #[test]
    fn reads_json_in_a_list() {
        let text = r#"[{"process":1,"type":"invoke","f":"read","value":null},
            {"process":1,"type":"ok","f":"read","value":[1,2]}]"#;
        let history = read_json(text.as_bytes()).unwrap();
        assert_eq!(history.operations()[0].output.to_string(), "[1 2]");
    }

    #[test]
    fn the_list_may_be_a_part_of_an_object() {
        let events =
            r#"{"process":1,"type":"invoke","f":"read"},{"process":1,"type":"ok","value":7}"#;
        for around in [r#"{"history":[…]}"#, r#"{"name":"mine","seeds":[1,2],"events": [ …]}"#]
        {
            let (_, history) = crate::read(around.replace('…', events).as_bytes()).unwrap();
            assert_eq!(history.operations()[0].to_string(), "read → 7");
        }
    }

    #[test]
    fn an_error_names_the_line() {
        let text = "{:process 1, :type :invoke, :f :read}\n{:process 2, :type :ok, :f :read}";
        let error = read_edn(text.as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with("line 2: process 2 completes `read`"), "{error}");
    }
}
