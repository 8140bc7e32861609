//! `chaos check`: checks recorded histories.

mod drawing;
mod maelstrom;
mod parts;
mod program;
mod progress;
mod saved_run;
mod source;
mod stored;
pub(super) mod transactions;
mod unchecked;

use super::args::CheckArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::{complain, say};
use crate::allocator::when_exhausted;
use crate::report::folder::read_plan;
use crate::report::stored::is_run;
use anyhow::{Context, anyhow};
use chaos::plan::{NO_MODEL, Plan, is_model_program};
use chaos_checker::history::{Events, Renames, read_renamed};
use chaos_checker::maelstrom::Workload;
use chaos_checker::transactions::{Level, SessionLevel};
use chaos_checker::{Budget, Consistency, Finding, Format, History, HistoryBuilder, HistoryError};
use chaos_checker::{Event, EventType, Kind, Outcome, Value, Verdict};
use chaos_node::{BALANCES, is_transaction};
use drawing::Drawing;
use progress::Progress;
use std::collections::BTreeSet;
use std::fmt;
use std::io::BufRead;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use transactions::{Subject, levels};

pub(super) fn check(args: &CheckArgs) -> Result<ExitCode, Failure> {
    if let Some(html) = &args.html {
        // It would overwrite a history if its file name was forgotten.
        if html.extension().is_none_or(|extension| extension != "html" && extension != "htm") {
            return Err(anyhow!(
                "--html: expected the name of a report, such as `report.html`, found `{}`",
                html.display()
            ))
            .usage();
        } else if args.files.len() > 1 {
            return Err(anyhow!(
                "--html: a report shows one history, but there are {}",
                args.files.len()
            ))
            .usage();
        }
    }
    let options = Options {
        drawing: args.html.clone().map(Drawing::new),
        promises: promises(&args.consistency)?,
        names_levels: !args.consistency.is_empty(),
        is_default: args.model == "auto"
            && args.consistency.is_empty()
            && args.initial.is_none()
            && args.rename.is_empty(),
        model: named_model(&args.model)?,
        model_name: args.model.clone(),
        initial: args.initial.as_deref().map(initial),
        renames: renames(args)?,
        limit: Duration::from(args.timeout),
    };
    let judge = |worst: ExitCode, path: &PathBuf| {
        let exhausted = format!("{}: unknown: memory did not suffice\n", path.display());
        when_exhausted(exhausted, worse(worst, ExitCode::Unknown).number());
        let drawn = |code| {
            options
                .drawing
                .as_ref()
                .map_or(Ok(()), |drawing| drawing.write(path, code))
                .map(|()| code)
        };
        let code = one(path, &options).and_then(drawn).unwrap_or_else(|failure| {
            complain(&format!("error: {failure:#}"));
            ExitCode::from(&failure)
        });
        worse(worst, code)
    };
    Ok(args.files.iter().fold(ExitCode::Valid, judge))
}

/// What the command line says about all histories.
struct Options {
    promises: Vec<Promise>,
    /// Whether `--consistency` was given.
    names_levels: bool,
    /// Whether no option says how to check.
    is_default: bool,
    model: Option<Model>,
    /// The argument of `--model`.
    model_name: String,
    initial: Option<Value>,
    renames: Renames,
    limit: Duration,
    drawing: Option<Drawing>,
}

/// A model program gets the operations by their names in the file.
fn renames(args: &CheckArgs) -> Result<Renames, Failure> {
    let mut renames =
        if is_model_program(&args.model) { Renames::default() } else { Renames::standard() };
    args.rename.iter().try_for_each(|rename| renames.add(rename)).context("--rename").usage()?;
    Ok(renames)
}

/// `0` is a number, and `"0"` or `x` are text.
fn initial(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|_| Value::from(text))
}

fn one(path: &Path, options: &Options) -> Result<ExitCode, Failure> {
    let start = Instant::now();
    let answers = if options.is_default
        && let Some(folder) = saved_run::folder(path)
    {
        if options.drawing.is_some() {
            let place = folder.display();
            return Err(anyhow!(
                "`--html`: the run `{place}` has its own report: `chaos open {place}`"
            ))
            .usage();
        }
        saved_run::check(path, folder, options, start)?
    } else {
        let plan = plan(path)?;
        let parts = match options.promises[..] {
            [Promise::Linearizable]
                if plan.is_none() && !matches!(options.model, Some(Model::Program)) =>
            {
                parts::needed(path)
            }
            _ => 1,
        };
        if parts > 1
            && let Some(code) = parts::check(path, parts, options.model, options, start)?
        {
            return Ok(code);
        }
        let mut answers = by_model(path, plan.as_ref(), options, start)?;
        if is_run(path) && answers.iter().all(|(code, _)| *code == ExitCode::Valid) {
            answers.extend(saved_run::lost_violation(path, options)?);
        }
        answers
    };
    answers.iter().try_for_each(|(_, text)| say(text))?;
    if let Some(drawing) = &options.drawing {
        drawing.add_verdicts(&answers);
    }
    Ok(answers.iter().map(|(code, _)| *code).fold(ExitCode::Valid, worse))
}

/// The verdicts of the history's model, and then notes.
fn by_model(
    path: &Path,
    plan: Option<&Plan>,
    options: &Options,
    start: Instant,
) -> Result<Vec<Answer>, Failure> {
    let named = match options.model {
        Some(model) => Some(model),
        None => planned_model(path, plan)?,
    };
    let progress = Progress::default();
    let Selection { format, history, mut ignored } =
        history(path, plan, named, &options.renames, &progress)?;
    progress.judging(&history);
    let known =
        named.or_else(|| maelstrom::detect(format, &history, options).map(Model::Maelstrom));
    let model = known.map_or_else(|| detect(path, format, &history), Ok)?;
    let judge = |history, start| verdicts(path, plan, model, history, options, start);
    let mut found = judge(&history, start)?;
    if let Some((other, question)) = history.alternative() {
        for (one, other) in found.iter_mut().zip(judge(other, Instant::now())?) {
            match (one.0, other.0) {
                (ExitCode::Unknown, _) => {}
                (_, ExitCode::Unknown) => *one = other,
                (one, other) if one == other => {}
                _ => return Err(anyhow!("{}: {question}", path.display())).usage(),
            }
        }
    }
    if !has_success(&history) {
        found = found.into_iter().map(|answer| without_success(path, answer)).collect();
        found.dedup();
    }
    // Only the plan of a run can say that operations are outside its model.
    if plan.is_none() && !ignored.is_empty() {
        let why = "the results of `get` cannot be checked among transactions: record them as `txn`";
        for answer in found.iter_mut().filter(|(code, _)| *code == ExitCode::Valid) {
            *answer = (ExitCode::Unknown, format!("{}: unknown: {why}\n", path.display()));
        }
        found.dedup();
    }
    if found.iter().any(|(code, _)| *code == ExitCode::Valid) {
        ignored.extend(unchecked::operations(model, &history, options));
        found.extend(unchecked::note(&ignored));
        if plan.is_some_and(Plan::reads_in_transactions) {
            found.push(note(&"only the run's own isolation level is checked for lost commits"));
        }
    }
    found.extend(history.notes().iter().map(note));
    Ok(found)
}

fn note(text: &impl fmt::Display) -> Answer {
    (ExitCode::Valid, format!("  note: {text}\n"))
}

fn has_success(history: &History) -> bool {
    history.operations().iter().any(|one| one.outcome == Outcome::Ok)
}

/// A history in which nothing succeeded is no evidence, for any model or level.
fn without_success(path: &Path, answer: Answer) -> Answer {
    if answer.0 != ExitCode::Valid {
        return answer;
    }
    (ExitCode::Unknown, format!("{}: unknown: no operation succeeded\n", path.display()))
}

/// The verdict on each consistency level, with its whole text.
fn verdicts(
    path: &Path,
    plan: Option<&Plan>,
    model: Model,
    history: &History,
    options: &Options,
    start: Instant,
) -> Result<Vec<Answer>, Failure> {
    let kind = match model {
        Model::Sequential(kind) => kind,
        Model::Maelstrom(workload) => {
            return Ok(vec![maelstrom::check(path, workload, history, options, start)?]);
        }
        Model::Program => return Ok(vec![program::check(path, history, options, start)?]),
        Model::Transactions(subject) => {
            let levels = levels(&options.promises, plan, history)?;
            return subject.check(path, history, &levels, options, start);
        }
    };
    if kind.has_initial() {
        check_keys(path, history)?;
    }
    let verdict = |(number, promise): (usize, &Promise)| {
        let began = Instant::now();
        // Reading the file counts too.
        let since = if number == 0 { start } else { began };
        let expired = || since.elapsed() > options.limit;
        let object = Object { path, kind, options, history };
        Ok(report(path, kind, *promise, began, object.judge(*promise, &budget(&expired))?))
    };
    options.promises.iter().enumerate().map(verdict).collect()
}

/// How a history is judged.
#[derive(Clone, Copy)]
enum Model {
    Sequential(Kind),
    Transactions(Subject),
    Maelstrom(Workload),
    /// The program that `--model` names.
    Program,
}

fn budget<'e>(expired: &'e (dyn Fn() -> bool + Sync)) -> Budget<'e> {
    // It reads the files of the cgroup.
    static THREADS: LazyLock<usize> =
        LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZeroUsize::get));
    Budget { expired, threads: *THREADS, ..Budget::default() }
}

/// The verdict, and its explanation up to the end of the output.
type Answer = (ExitCode, String);

fn valid() -> Answer {
    (ExitCode::Valid, "\n".to_owned())
}

fn violated(why: &impl fmt::Display) -> Answer {
    (ExitCode::Violation, format!("\n{why}"))
}

fn unknown(why: &impl fmt::Display) -> Answer {
    (ExitCode::Unknown, format!(": {why}\n"))
}

fn answer(finding: &Finding) -> Answer {
    match finding {
        Finding::Valid => valid(),
        Finding::Invalid(why) => violated(why),
        Finding::Unknown(why) => unknown(why),
    }
}

/// A history of objects with the same model.
struct Object<'a> {
    path: &'a Path,
    kind: Kind,
    options: &'a Options,
    history: &'a History,
}

impl Object<'_> {
    /// Checks one consistency level.
    fn judge(&self, promise: Promise, budget: &Budget<'_>) -> Result<Answer, Failure> {
        let Object { path, kind, options, history } = *self;
        let initial = options.initial.as_ref();
        let place = || path.display().to_string();
        let misfit = |error| anyhow!("{}: {error}{}", place(), suggestion(history));
        if initial.is_some() && !kind.has_initial() {
            let model = kind.name();
            return Err(anyhow!("--initial: a {model} always begins in the same state")).usage();
        }
        Ok(match promise {
            Promise::Linearizable => {
                let verdict = match initial {
                    Some(initial) => kind.check_from(initial, history, budget),
                    None => kind.check(history, budget),
                };
                let verdict = verdict.map_err(misfit).usage()?;
                if let (Some(drawing), Verdict::Invalid(violation)) = (&options.drawing, &verdict) {
                    // The attempts begin with the model's own initial state.
                    let retold = initial
                        .is_none()
                        .then(|| kind.retell(history, violation.key.as_ref(), budget));
                    drawing.add_violation(violation, retold.and_then(Result::ok).flatten());
                }
                let (code, why) = match &verdict {
                    Verdict::Valid(_) => valid(),
                    Verdict::Invalid(why) => violated(why),
                    Verdict::Unknown(why) => unknown(why),
                };
                let remarks = kind.remarks(history, &verdict, budget);
                let remarks = remarks.iter().map(|remark| format!("  note: {remark}\n"));
                (code, why + &remarks.collect::<String>())
            }
            Promise::Less(level) => {
                let finding = kind.check_consistency_from(initial, history, level, budget);
                let finding = finding.map_err(misfit).usage()?;
                if let (Some(drawing), Finding::Invalid(anomaly)) = (&options.drawing, &finding) {
                    drawing.add_cycle(anomaly);
                }
                answer(&finding)
            }
            Promise::Isolated(_) | Promise::InSessions(_) => {
                let (place, model) = (place(), kind.name());
                let error =
                    anyhow!("{place}: {promise} is a level of transactions, not of a {model}");
                return Err(error).usage();
            }
        })
    }
}

/// Puts the file and the level before the answer.
fn report(path: &Path, kind: Kind, promise: Promise, began: Instant, answer: Answer) -> Answer {
    let said = match answer.0 {
        ExitCode::Valid => promise.to_string(),
        ExitCode::Violation => format!("NOT {promise}"),
        _ if promise == Promise::Linearizable => "unknown".to_owned(),
        _ => format!("unknown whether {promise}"),
    };
    headed(path, &said, kind.name(), began, answer)
}

fn headed(path: &Path, said: &str, model: &str, began: Instant, (code, why): Answer) -> Answer {
    let millis = began.elapsed().as_secs_f64() * 1e3;
    (code, format!("{}: {said} ({model}, {millis:.1} ms){why}", path.display()))
}

/// The plan in the folder of a run. It says which operations the model contains.
fn plan(path: &Path) -> Result<Option<Plan>, Failure> {
    let path = path.join("plan.json");
    path.is_file().then(|| read_plan(&path)).transpose().usage()
}

/// The part of a file that is checked.
struct Selection {
    format: Format,
    history: History,
    /// The names of the other operations that succeeded.
    ignored: BTreeSet<String>,
}

fn history(
    path: &Path,
    plan: Option<&Plan>,
    model: Option<Model>,
    renames: &Renames,
    progress: &Progress,
) -> Result<Selection, Failure> {
    let place = || path.display().to_string();
    let open = || source::open(&source::file(path), progress).with_context(place).usage();
    let transactions = |event: &Event| is_transaction(&event.f) || event.f == BALANCES.f;
    let judged: &dyn Fn(&Event) -> bool = match model {
        _ if plan.is_none() => {
            let (format, history) = read_renamed(open()?, renames).with_context(place).usage()?;
            if format != Format::JsonLines
                || matches!(model, Some(Model::Program))
                || !path.is_file()
                || !stored::has_plain_reads(&history)
            {
                return Ok(Selection { format, history, ignored: BTreeSet::new() });
            }
            &transactions
        }
        Some(Model::Transactions(_)) => &transactions,
        _ => &|event| is_modelled(event, plan),
    };
    selected(open()?, judged).with_context(place).usage()
}

/// The history without the operations that are not judged.
fn selected(
    file: impl BufRead,
    judged: &dyn Fn(&Event) -> bool,
) -> Result<Selection, HistoryError> {
    let (mut builder, mut events) = (HistoryBuilder::default(), Events::new(file));
    let mut ignored = BTreeSet::new();
    while let Some(event) = events.next().transpose()? {
        if judged(&event) {
            builder.push(events.line(), event)?;
        } else if event.kind == EventType::Ok {
            ignored.insert(event.f);
        }
    }
    Ok(Selection { format: Format::JsonLines, history: builder.finish(), ignored })
}

fn is_modelled(event: &Event, plan: Option<&Plan>) -> bool {
    plan.is_none_or(|plan| !plan.load.unmodelled.contains(&event.f))
}

/// The model that the command line names.
fn named_model(name: &str) -> Result<Option<Model>, Failure> {
    if name == "auto" {
        return Ok(None);
    } else if is_model_program(name) {
        return Ok(Some(Model::Program));
    }
    if let Some(subject) = Subject::named(name) {
        return Ok(Some(Model::Transactions(subject)));
    }
    if let Some(workload) = Workload::ALL.iter().find(|one| one.name() == name) {
        return Ok(Some(Model::Maelstrom(*workload)));
    }
    let kind = name.parse().with_context(|| "--model".to_owned()).usage()?;
    Ok(Some(Model::Sequential(kind)))
}

/// The model that the plan of a run names.
fn planned_model(path: &Path, plan: Option<&Plan>) -> Result<Option<Model>, Failure> {
    let Some(plan) = plan else { return Ok(None) };
    let place = path.display();
    if let Some(subject) = Subject::planned(plan) {
        return Ok(Some(Model::Transactions(subject)));
    }
    if plan.oracle.model == NO_MODEL {
        return Err(anyhow!("{place}: its plan has no model: add --model")).usage();
    } else if is_model_program(&plan.oracle.model) {
        // The folder may come from elsewhere.
        let model = chaos::text::one_line(&plan.oracle.model);
        return Err(anyhow!(
            "{place}: its model is the program `{model}`: if you trust it, name it with --model"
        ))
        .usage();
    }
    let kind = plan.oracle.model.parse().with_context(|| format!("{place}: plan.json")).usage()?;
    Ok(Some(Model::Sequential(kind)))
}

fn detect(path: &Path, format: Format, history: &History) -> Result<Model, Failure> {
    let place = path.display();
    if history.is_empty() {
        return Err(anyhow!("{place}: the history is empty")).usage();
    }
    if let Some(subject) = Subject::detect(history) {
        return Ok(Model::Transactions(subject));
    }
    let unclear = || match Kind::misfit(format, history) {
        Some(why) => anyhow!("{place}: no model fits: {why}. Add --model, see `chaos list`"),
        None => anyhow!(
            "{place}: the operations {} fit no model or several models: add --model{}",
            names(history),
            suggestion(history)
        ),
    };
    Kind::detect(format, history).map(Model::Sequential).ok_or_else(unclear).usage()
}

/// A line about `--rename`, if an operation has a name that no model has.
fn suggestion(history: &History) -> String {
    Renames::suggest(history).map_or_else(String::new, |fix| format!("\n  help: {fix}"))
}

/// The names of the operations, or the first of them.
fn names(history: &History) -> String {
    const SHOWN: usize = 5;
    let mut names: Vec<&str> = Vec::new();
    for operation in history.operations() {
        if names.len() < SHOWN && !names.contains(&operation.f.as_str()) {
            names.push(&operation.f);
        }
    }
    names.join(", ")
}

/// Operations on different keys are checked apart, so a key that is missing now and then would make a
/// correct system look wrong.
fn check_keys(path: &Path, history: &History) -> Result<(), Failure> {
    let operations = history.operations();
    let without = operations.iter().find(|operation| operation.key.is_none());
    match without {
        Some(one) if operations.iter().any(|one| one.key.is_some()) => {
            let (place, event) = (path.display(), one.invoke_index + 1);
            Err(anyhow!("{place}: event {event} has no `key`, but others have one")).usage()
        }
        _ => Ok(()),
    }
}

/// A consistency level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Promise {
    Linearizable,
    Isolated(Level),
    /// Of transactions, like the levels before.
    InSessions(SessionLevel),
    Less(Consistency),
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Promise::Linearizable => f.write_str("linearizable"),
            Promise::Isolated(level) => f.write_str(level.name()),
            Promise::InSessions(level) => f.write_str(level.name()),
            Promise::Less(level) => f.write_str(level.name()),
        }
    }
}

fn promises(names: &[String]) -> Result<Vec<Promise>, Failure> {
    if names.is_empty() {
        return Ok(vec![Promise::Linearizable]);
    }
    let mut promises = Vec::new();
    for name in names {
        let levels = Consistency::ALL.into_iter();
        match name.as_str() {
            "linearizable" => promises.push(Promise::Linearizable),
            "session" => {
                let session = levels.filter(|level| *level != Consistency::Sequential);
                promises.extend(session.map(Promise::Less));
            }
            _ if let Ok(level) = name.parse() => promises.push(Promise::Isolated(level)),
            // `causal` is a level of single objects, too.
            _ if let (Ok(level), Err(_)) = (name.parse(), name.parse::<Consistency>()) => {
                promises.push(Promise::InSessions(level));
            }
            _ => {
                let all = levels.map(Consistency::name).collect::<Vec<_>>().join(", ");
                let known = || format!("--consistency: expected linearizable, {all} or session");
                promises.push(Promise::Less(name.parse().with_context(known).usage()?));
            }
        }
    }
    Ok(promises)
}

fn worse(one: ExitCode, other: ExitCode) -> ExitCode {
    let rank = |code| match code {
        ExitCode::Valid => 0,
        ExitCode::Unknown => 1,
        ExitCode::Violation => 3,
        _ => 2,
    };
    if rank(other) > rank(one) { other } else { one }
}
