//! A model that is a program of the user's. The search stays in the checker, and asks the program each question once.
//!
//! The program first prints `{"initial": STATE, "per_key": BOOL}`. It then reads a question from each line of its input, and
//! responds with a line that lists the possible next states. It runs until chaos exits, so that all checks share its answers.

use crate::properties::invariants::program::{kill, text, without_secrets};
use chaos_checker::linearizable::retell;
use chaos_checker::{
    Budget, History, NotInModel, Operation, Outcome, Retold, Rules, Value, Verdict, check,
};
use chaos_text::text::{one_line, shortened};
use rustc_hash::FxHashMap;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use std::{env, thread};

/// How long the program may take to start, or to answer one question.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum length of a line of the program, in bytes.
const LONGEST_LINE: u64 = 16 << 20;
/// Once its questions and answers have this many bytes, the next check starts a new program.
const MOST_REMEMBERED: usize = 64 << 20;
/// The number of lines at the end of the program's standard error that an error quotes.
const QUOTED_LINES: usize = 6;

/// The running programs, by their commands.
static PROGRAMS: Mutex<BTreeMap<String, Arc<ModelProgram>>> = Mutex::new(BTreeMap::new());

/// A state or an operation as JSON.
type Encoded = Arc<str>;

pub struct ModelProgram {
    command: String,
    initial: Encoded,
    is_per_key: bool,
    process: Mutex<Process>,
    /// Why the program is unusable. Each later question is then refused, and the check is unknown.
    failure: OnceLock<String>,
}

struct Process {
    child: Child,
    /// A thread writes these, so that a program which does not read cannot block the check.
    questions: Sender<String>,
    lines: Receiver<Vec<u8>>,
    errors: File,
    answers: FxHashMap<(Encoded, Encoded), Vec<Encoded>>,
    remembered: usize,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Greeting {
    initial: Json,
    #[serde(default)]
    per_key: bool,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ModelProgram {
    /// The program with this command, which is started unless it runs.
    ///
    /// # Errors
    /// If it does not start as a model.
    pub fn start(command: &str) -> Result<Arc<ModelProgram>, String> {
        let mut programs = lock(&PROGRAMS);
        let is_usable = |known: &&Arc<ModelProgram>| {
            known.failure.get().is_none() && lock(&known.process).remembered < MOST_REMEMBERED
        };
        if let Some(known) = programs.get(command).filter(is_usable) {
            return Ok(known.clone());
        }
        let failed = |why: &str| format!("the model `{command}` {why}");
        let unstarted = |error: io::Error| failed(&format!("could not start: {error}"));
        let module = tempfile::tempdir().map_err(unstarted)?;
        let mut process = Process::spawn(command, module.path()).map_err(unstarted)?;
        let Greeting { initial, per_key } =
            process.receive(r#"`{"initial": STATE}`"#).map_err(|why| failed(&why))?;
        let program = Arc::new(ModelProgram {
            command: command.to_owned(),
            initial: initial.to_string().into(),
            is_per_key: per_key,
            process: Mutex::new(process),
            failure: OnceLock::new(),
        });
        programs.insert(command.to_owned(), program.clone());
        Ok(program)
    }

    /// The program with this command, if a check has started it. A report must start none, because its run may come from elsewhere.
    pub fn running(command: &str) -> Option<Arc<ModelProgram>> {
        lock(&PROGRAMS).get(command).cloned()
    }

    /// # Errors
    /// If the program has crashed, hung or printed something else than an answer.
    pub fn check(&self, history: &History, budget: &Budget<'_>) -> Result<Verdict, String> {
        self.unless_failed(budget, |budget| check(self, history, budget))
    }

    /// See [`Kind::retell`](chaos_checker::Kind::retell).
    pub fn retell(
        &self,
        history: &History,
        key: Option<&Value>,
        budget: &Budget<'_>,
    ) -> Option<Retold> {
        self.unless_failed(budget, |budget| retell(self, history, key, budget)).ok()?
    }

    fn unless_failed<T>(
        &self,
        budget: &Budget<'_>,
        search: impl FnOnce(&Budget<'_>) -> Result<T, NotInModel>,
    ) -> Result<T, String> {
        let expired = || self.failure.get().is_some() || (budget.expired)();
        let result = search(&Budget { expired: &expired, threads: 1, ..*budget });
        match self.failure.get() {
            Some(why) => Err(format!("the model `{}` {why}", self.command)),
            None => result.map_err(|error| error.to_string()),
        }
    }
}

impl Rules for ModelProgram {
    type State = Encoded;
    type Action = Encoded;

    fn initial(&self) -> Encoded {
        self.initial.clone()
    }

    fn action(&self, operation: &Operation) -> Result<Encoded, NotInModel> {
        let Operation { f, key, input, output, outcome, .. } = operation;
        let is_unknown = *outcome != Outcome::Ok;
        Ok(json!({ "f": f, "key": key, "value": input, "result": output, "unknown": is_unknown })
            .to_string()
            .into())
    }

    fn step(&self, state: &Encoded, action: &Encoded) -> Vec<Encoded> {
        let mut process = lock(&self.process);
        if self.failure.get().is_some() {
            return Vec::new();
        }
        process.ask(state, action).unwrap_or_else(|why| {
            self.failure.get_or_init(|| why);
            Vec::new()
        })
    }

    fn partition(&self, operation: &Operation) -> Option<Value> {
        if self.is_per_key { operation.key.clone() } else { None }
    }

    fn heap(&self, state: &Encoded) -> usize {
        state.len()
    }

    /// A state that is a JSON string is shown without its quotes, so that a program can choose the notation.
    fn describe(&self, state: &Encoded) -> String {
        let text = serde_json::from_str::<String>(state).unwrap_or_else(|_| state.to_string());
        shortened(&one_line(&text), 200).into_owned()
    }
}

impl Process {
    /// `module` is an empty directory for the Python module.
    fn spawn(command: &str, module: &Path) -> io::Result<Process> {
        fs::write(module.join("chaos_api.py"), chaos_plan::PYTHON_MODULE)?;
        let paths = env::var_os("PYTHONPATH").unwrap_or_default();
        let paths = env::split_paths(&paths)
            .filter(|path| path != Path::new(""))
            .chain([module.to_owned()]);
        let is_python = Path::new(command).is_file()
            && Path::new(command).extension().is_some_and(|own| own == "py");
        let mut program = Command::new(if is_python { "python3" } else { "sh" });
        program.args((!is_python).then_some("-c")).arg(command);
        let errors = tempfile::tempfile()?;
        program.env("PYTHONPATH", env::join_paths(paths).map_err(io::Error::other)?);
        program.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors.try_clone()?);
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut program, 0);
        let mut child = program.spawn()?;
        let (mut input, output) =
            child.stdin.take().zip(child.stdout.take()).expect("both are pipes");
        let ((questions, unsent), (received, lines)) = (channel::<String>(), sync_channel(1));
        thread::spawn(move || {
            unsent.iter().try_for_each(|question| input.write_all(question.as_bytes()))
        });
        thread::spawn(move || {
            let mut output = BufReader::new(output);
            loop {
                let mut line = Vec::new();
                let length = output.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line);
                if !matches!(length, Ok(1..)) || received.send(line).is_err() {
                    break;
                }
            }
        });
        Ok(Process {
            child,
            questions,
            lines,
            errors,
            answers: FxHashMap::default(),
            remembered: 0,
        })
    }

    fn ask(&mut self, state: &Encoded, action: &Encoded) -> Result<Vec<Encoded>, String> {
        let key = (state.clone(), action.clone());
        if let Some(states) = self.answers.get(&key) {
            return Ok(states.clone());
        }
        // If the program has exited, `receive` says so.
        let _ = self.questions.send(format!("{{\"state\":{state},\"op\":{action}}}\n"));
        let states: Vec<Json> = self
            .receive("a list of states")
            .map_err(|why| format!("{why} (while asked about {action})"))?;
        let states = Vec::from_iter(states.iter().map(|state| Encoded::from(state.to_string())));
        self.remembered +=
            state.len() + action.len() + states.iter().map(|state| state.len()).sum::<usize>();
        self.answers.insert(key, states.clone());
        Ok(states)
    }

    /// Reads the next line. The error is a clause about the program, with the end of its standard error.
    fn receive<T: DeserializeOwned>(&mut self, expected: &str) -> Result<T, String> {
        let what = match self.lines.recv_timeout(TIMEOUT) {
            Ok(line) => match serde_json::from_slice(&line) {
                Ok(value) => return Ok(value),
                Err(_) => format!(
                    "printed `{}` instead of {expected}",
                    shortened(without_secrets(&String::from_utf8_lossy(&line)).trim_end(), 200)
                ),
            },
            Err(RecvTimeoutError::Timeout) => {
                format!("did not respond within {} s", TIMEOUT.as_secs())
            }
            Err(RecvTimeoutError::Disconnected) => "exited".to_owned(),
        };
        let _ = kill(&mut self.child);
        let errors = text(&mut self.errors).unwrap_or_default();
        let lines = Vec::from_iter(
            errors.lines().map(str::trim).filter(|line| line.contains(char::is_alphanumeric)),
        );
        let last = &lines[lines.len().saturating_sub(QUOTED_LINES)..];
        Err(if last.is_empty() {
            what
        } else {
            format!("{what}: {}", shortened(&last.join(" | "), 1000))
        })
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Ok(None) = self.child.try_wait() {
            let _ = kill(&mut self.child);
        }
    }
}
