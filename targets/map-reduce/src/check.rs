//! Exactly once: however often tasks run, the output is that of a single run on a single machine (§3.3).

use crate::job::Job;
use chaos_checker::Value;
use chaos_property::{Definition, Operation, Timeline, Verdict};

/// The properties of this system.
pub const PROPERTIES: &[&Definition] = &[&EXACTLY_ONCE];

static EXACTLY_ONCE: Definition = Definition {
    name: "exactly-once",
    about: "the output of a job is that of a single machine, and stays",
    demands: "Each output file of a MapReduce job must be absent, or equal that of a run on one \
        machine. The output of a job that is done must not disappear.",
    source: "Dean and Ghemawat 2004, §3.3",
    timed: false,
    check: |run| check(run.timeline),
};

/// A job with the operation that submitted it.
type Submitted<'a> = (Job, &'a Operation<'a>);

fn check(timeline: &Timeline<'_>) -> Verdict {
    let submits = timeline.operations.iter().filter(|done| done.call.f == "submit");
    let jobs: Vec<Submitted<'_>> = submits.filter_map(|one| Some((job(one)?, one))).collect();
    let mut decided = false;
    for read in &timeline.operations {
        let Some(answer) = read.ok() else { continue };
        let answer = answer.value.as_list().and_then(<[Value]>::split_first);
        let named = |name: &Value| jobs.iter().find(|(job, _)| *name == i64::from(job.name).into());
        let found = answer.and_then(|(name, lines)| Some((named(name)?, lines)));
        decided |= found.is_some();
        if let Some(violation) = hidden(&jobs, found.map(|(job, _)| job), read) {
            return violation;
        }
        if let Some(violation) = found.and_then(|(job, lines)| wrong(job, lines, read)) {
            return violation;
        }
    }
    match decided {
        true => Verdict::Valid,
        false => Verdict::Unknown("no output was read".to_owned()),
    }
}

fn job(submit: &Operation<'_>) -> Option<Job> {
    match &submit.call.value {
        Value::Text(text) => Job::parse(text),
        _ => None,
    }
}

/// A read finds no job, or an old one, although a newer one was done before.
fn hidden(
    jobs: &[Submitted<'_>],
    found: Option<&Submitted<'_>>,
    read: &Operation<'_>,
) -> Option<Verdict> {
    let is_newer = |submit: &Operation<'_>| {
        let after = found.is_none_or(|(_, found)| found.is_before(submit));
        after && submit.key() == read.key() && submit.is_before(read)
    };
    let (job, submit) = jobs.iter().find(|(_, submit)| is_newer(submit))?;
    let what = found.map_or("no job".to_owned(), |(job, _)| format!("the older job {}", job.name));
    let summary =
        format!("job {} was done, but a later read of {} finds {what}", job.name, read.key());
    Some(Verdict::contradicted("job-lost", summary, &[submit, read]))
}

/// The lines are not those of a single machine.
fn wrong((job, submit): &Submitted<'_>, lines: &[Value], read: &Operation<'_>) -> Option<Verdict> {
    let part = read.call.value.as_int().map(|part| part as usize % usize::from(job.reduces.get()));
    let wanted: Vec<Value> = job.run_alone(part).lines().map(Value::from).collect();
    let (flaw, what) = match lines {
        [Value::Nil] if submit.is_before(read) => ("output-lost", "has no file".to_owned()),
        [Value::Nil] => return None,
        lines if lines == wanted => return None,
        lines => {
            let whole = lines.iter().any(|line| !wanted.contains(line));
            let flaw = if whole { "output-wrong" } else { "output-incomplete" };
            (flaw, format!("is {}", Value::list(lines.iter().cloned())))
        }
    };
    let output = match part {
        Some(part) => format!("output file {part} of job {}", job.name),
        None => format!("the output of job {}", job.name),
    };
    let summary = format!("{output} {what}, but a single machine writes {}", Value::list(wanted));
    let both = [submit, read];
    let evidence = if submit.call.index == read.call.index { &both[1..] } else { &both };
    Some(Verdict::contradicted(flaw, summary, evidence))
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_checker::{EventType, Value};
    use chaos_property::testing::{Clients, invalid, is_unknown, is_valid};
    use chaos_property::{Timeline, Verdict};

    const JOB: &str = "7 word-count 1 | ant bee / bug | ant";

    fn answer(job: i64, lines: &[&str]) -> Result<Value, EventType> {
        let lines = lines.iter().map(|line| Value::from(*line));
        Ok(Value::list(std::iter::once(job.into()).chain(lines)))
    }

    fn judged(script: impl FnOnce(&mut Clients)) -> Verdict {
        check(&Timeline::of(&Clients::execution(script)))
    }

    /// A client reads after the job is done.
    fn read(f: &str, argument: Value, result: Result<Value, EventType>) -> Verdict {
        judged(|clients| {
            clients
                .did(0, (1, 2), ("submit", "x", JOB.into()), answer(7, &["ant 2", "bee 1"]))
                .did(1, (3, 4), (f, "x", argument), result);
        })
    }

    #[test]
    fn the_output_must_be_that_of_a_single_machine() {
        is_valid(&read("output", Value::Nil, answer(7, &["ant 2", "bee 1"])));
        is_valid(&read("part", 2.into(), answer(7, &["ant 2", "bee 1"])));
        let twice = invalid(read("output", Value::Nil, answer(7, &["ant 3", "bee 1"])));
        let wanted = "the output of job 7 is [\"ant 3\" \"bee 1\"], but a single machine writes [\"ant 2\" \"bee 1\"]";
        assert_eq!((twice.flaw.as_str(), twice.summary.as_str()), ("output-wrong", wanted));
        assert_eq!(
            invalid(read("part", 0.into(), answer(7, &["ant 2"]))).flaw,
            "output-incomplete"
        );
    }

    #[test]
    fn what_is_done_stays() {
        let nothing = || Ok(Value::list([7.into(), Value::Nil]));
        assert_eq!(invalid(read("part", 0.into(), nothing())).flaw, "output-lost");
        let lost = invalid(read("output", Value::Nil, Ok(Value::Nil)));
        assert_eq!(lost.summary, "job 7 was done, but a later read of \"x\" finds no job");
        is_valid(&judged(|clients| {
            clients
                .did(0, (1, 9), ("submit", "x", JOB.into()), answer(7, &["ant 2", "bee 1"]))
                .did(1, (2, 3), ("output", "x", Value::Nil), Ok(Value::Nil))
                .did(1, (4, 5), ("part", "x", 0.into()), nothing());
        }));
    }

    #[test]
    fn an_old_job_is_found_only_until_the_next_one_is_done() {
        let judged = |end| {
            judged(|clients| {
                clients
                    .did(0, (1, 2), ("submit", "x", JOB.into()), answer(7, &["ant 2", "bee 1"]))
                    .did(
                        0,
                        (3, end),
                        ("submit", "x", "8 word-count 1 | fox".into()),
                        answer(8, &["fox 1"]),
                    )
                    .did(1, (5, 6), ("output", "x", Value::Nil), answer(7, &["ant 2", "bee 1"]));
            })
        };
        is_valid(&judged(7));
        assert_eq!(invalid(judged(4)).flaw, "job-lost");
    }

    #[test]
    fn without_an_answer_nothing_is_decided() {
        is_unknown(&judged(|_| {}), "no output was read");
    }
}
