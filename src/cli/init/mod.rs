//! `chaos init`: a first workload for the service in this folder.

mod project;

use super::args::InitArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use anyhow::{Context, anyhow};
use chaos::notation::unknown;
use chaos::targets::Targets;
use chaos::workload::load;
use project::{Part, Project};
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
    let mut project = Project::of(Path::new(".")).usage()?;
    let server = &mut project.server;
    server.run = answer(args.run.as_deref(), "Which command starts your server?", &server.run)?;
    if server.run.is_empty() {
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
    let text = workload(&project, api, rules);
    load(FILE, &text, targets).usage()?;
    File::create_new(FILE)
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .context(FILE)
        .unavailable()?;
    let notes: String = project.notes.iter().map(|note| format!("{note}\n")).collect();
    say(&format!(
        "wrote {FILE}: compare its `client` with your server\n{notes}next     chaos run {FILE} -n 10\n"
    ))?;
    Ok(ExitCode::Valid)
}

/// What the command line says, or else the user at a terminal, or else the guess.
fn answer(given: Option<&str>, question: &str, guess: &str) -> Result<String, Failure> {
    let mut line = given.unwrap_or_default().to_owned();
    if given.is_none() && io::stdin().is_terminal() {
        eprint!("{question} [{}] ", chaos::story::text::one_line(guess));
        io::stdin().read_line(&mut line).usage()?;
    }
    Ok(if line.trim().is_empty() { guess } else { line.trim() }.to_owned())
}

fn workload(project: &Project, api: &str, rules: &[&str]) -> String {
    let Project { server, others, .. } = project;
    let (start, nodes) = match others[..] {
        [] => (
            command(server, "  "),
            format!("# If nodes share their data, try 3.\nnodes: {}\n", server.nodes),
        ),
        _ => {
            let roles: String = [server].into_iter().chain(others).map(role).collect();
            (
                format!(
                    "  # Clients talk to the first role. The last one starts first.\n  roles:\n{roles}"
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
    format!(
        "# chaos run {FILE} -n 10
target:
  # Each node has an address of its own, $CHAOS_IP, and those of its kind are in $CHAOS_IPS.
  # It must listen on $CHAOS_PORT, and keep its files in $CHAOS_DATA.
{start}  # How long the start may take.
  patience: 30s
  # Variables of your environment that nodes need.
  # env: [TOKEN]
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
    let keys: String = part.keys.iter().map(|key| format!("      {key}\n")).collect();
    let name = serde_json::Value::from(&*part.name);
    format!("    - name: {name}\n      nodes: {}\n{}{keys}", part.nodes, command(part, "      "))
}

/// A block of YAML, in which no character has a meaning.
fn command(part: &Part, indent: &str) -> String {
    let exports = part.exports.iter().map(|export| format!("export {export}"));
    let script = exports.chain([part.run.clone()]).collect::<Vec<_>>().join("\n");
    let lines: String = script.trim().lines().map(|line| format!("{indent}  {line}\n")).collect();
    format!("{indent}run: |\n{lines}")
}
