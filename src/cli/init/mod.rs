//! `chaos init`: a first workload for the service in this folder.

mod paths;
mod project;
mod script;
mod services;

use super::args::InitArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use anyhow::{Context, anyhow};
use chaos::notation::unknown;
use chaos::story::text::one_line;
use chaos::targets::Targets;
use chaos::workload::load;
use project::{Part, Project};
use script::FINISHED;
use serde_json::Value;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::Path;

const FILE: &str = "workload.yaml";

/// Kinds of service, each with its client API and its rules for HTTP.
const KINDS: [(&str, &str, &[&str]); 7] = [
    ("kv", "kv", &["get: GET /kv/${key}", "put: PUT /kv/${key}"]),
    (
        "notes",
        "kv",
        &[
            r#"create: { request: 'POST /notes {"text": "${value}"}', id: /id }"#,
            "get: { request: 'GET /notes/${id}', value: /text }",
            r#"put: 'PUT /notes/${id} {"text": "${value}"}'"#,
        ],
    ),
    (
        "cart",
        "set",
        &[
            r#"add: 'POST /carts/${key}/items {"sku": "${value}"}'"#,
            "remove: DELETE /carts/${key}/items/${value}",
            "list: { request: 'GET /carts/${key}', value: /items, each: /sku }",
        ],
    ),
    ("counter", "counter", &["add: POST /counters/${key}", "read: GET /counters/${key}"]),
    (
        "queue",
        "queue",
        &[
            r#"enqueue: 'POST /queues/${key} {"body": "${value}"}'"#,
            "dequeue: { request: 'POST /queues/${key}/next', value: /body, id: /id }",
            "ack: DELETE /queues/${key}/${id}",
        ],
    ),
    (
        "lock",
        "lock",
        &[
            "acquire: PUT /locks/${key}/${value}",
            "release: DELETE /locks/${key}/${value}",
            "holder: GET /locks/${key}",
        ],
    ),
    ("redis", "kv", &[]),
];

pub(super) fn init(args: &InitArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    if Path::new(FILE).exists() {
        return Err(anyhow!("{FILE} exists already: run it with `chaos run {FILE}`, or remove it"))
            .usage();
    }
    let given = args.run.as_deref().map(str::trim).filter(|run| !run.is_empty());
    let mut project = Project::of(Path::new("."), given).usage()?;
    let guess = project.server.script.command();
    let run = answer(args.run.as_deref(), "Which command starts your server?", guess)?;
    if run != guess {
        project = Project::of(Path::new("."), Some(&run)).usage()?;
    }
    if run.is_empty() {
        return Err(anyhow!(
            "nothing in this folder says how your server starts: add --run COMMAND"
        ))
        .usage();
    }
    let kinds = KINDS.map(|(kind, ..)| kind);
    let question = format!("What is it most like: {}?", kinds.join(", "));
    let kind = answer(args.client.as_deref(), &question, kinds[0])?;
    let found = KINDS.iter().find(|(known, ..)| *known == kind);
    let (_, api, rules) = found.ok_or_else(|| unknown("kind", &kind, &kinds)).usage()?;
    // Variables need not be set until the workload runs.
    load(FILE, &workload(&project, api, rules, &[]), targets).usage()?;
    let text =
        workload(&project, api, rules, &Vec::from_iter(project.secrets.variables.iter().cloned()));
    File::create_new(FILE)
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .context(FILE)
        .unavailable()?;
    let notes: String =
        project.notes.iter().map(|note| format!("note     {}\n", one_line(note))).collect();
    say(&format!(
        "wrote {FILE}: compare its `client` with your server\n{notes}next     chaos run {FILE} -n 10\n"
    ))?;
    Ok(ExitCode::Valid)
}

/// What the command line says, or else the user at a terminal, or else the guess.
fn answer(given: Option<&str>, question: &str, guess: &str) -> Result<String, Failure> {
    let mut line = given.unwrap_or_default().to_owned();
    if given.is_none() && io::stdin().is_terminal() {
        eprint!("{question} [{}] ", one_line(guess));
        io::stdin().read_line(&mut line).usage()?;
    }
    Ok(if line.trim().is_empty() { guess } else { line.trim() }.to_owned())
}

fn workload(project: &Project, api: &str, rules: &[&str], variables: &[String]) -> String {
    let Project { server, others, .. } = project;
    let (target, nodes) = match others[..] {
        [] if !project.needs_role => (
            start(server, "  "),
            format!("# If nodes share their data, try 3.\nnodes: {}\n", server.nodes),
        ),
        _ => {
            let roles: String = [server].into_iter().chain(others).map(role).collect();
            (
                format!(
                    "  # Clients talk to the first role. The last one starts first. Their names are host names.\n  roles:\n{roles}"
                ),
                String::new(),
            )
        }
    };
    let client = match rules {
        [] => " redis\n".to_owned(),
        _ => format!(
            "\n    # One request for each operation. `value` says where an answer of JSON has the result.\n    \
             http:\n      {}\n    # headers: {{ Authorization: 'Bearer ${{TOKEN}}' }}\n",
            rules.join("\n      ")
        ),
    };
    let env = match variables {
        [] => "# env: [TOKEN]".to_owned(),
        _ => format!("env: {}", Value::from(variables)),
    };
    format!(
        "# chaos run {FILE} -n 10
target:
  # Each node has an address of its own, $CHAOS_IP, and those of its kind are in $CHAOS_IPS.
  # It must listen on $CHAOS_PORT, and keep its files in $CHAOS_DATA.
{target}  # How long the start may take.
  patience: 30s
  # Variables of your environment that nodes need.
  {env}
  api: {api}
  client:{client}{nodes}rate: 50/s
duration: 5s
# How soon after the last fault it must serve again.
recovery: 10s
# When it is valid without faults, remove this line: then nodes are killed, paused and cut off.
faults: []
"
    )
}

fn role(part: &Part) -> String {
    let mut keys: String = part.keys.iter().map(|key| format!("      {key}\n")).collect();
    if part.script.runs_once {
        keys += &format!(
            "      # It runs once, and the roles above wait for it.\n      ready: {FINISHED}\n      faults: []\n"
        );
    }
    let name = Value::from(&*part.name);
    format!("    - name: {name}\n      nodes: {}\n{}{keys}", part.nodes, start(part, "      "))
}

/// The keys `run` and `port`. In a block of YAML no character has a meaning, but it cannot hold all of them.
fn start(part: &Part, indent: &str) -> String {
    let script = part.script.text();
    let is_special = |c: char| (c.is_control() && c != '\n' && c != '\t') || c == '\u{feff}';
    let run = if script.contains(is_special) {
        let escape = |c: char| {
            if is_special(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() }
        };
        Value::from(script).to_string().chars().map(escape).collect::<String>() + "\n"
    } else {
        script.lines().fold("|\n".to_owned(), |block, line| block + indent + "  " + line + "\n")
    };
    let port = part.port.map(|port| format!("{indent}port: {port}\n")).unwrap_or_default();
    format!("{indent}run: {run}{port}")
}
