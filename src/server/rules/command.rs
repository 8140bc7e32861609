//! The project's own command-line client, which runs once for each request or stays open as a console.
//!
//! A rule is split into words before its placeholders are filled in, and no shell reads the result. So a key, a value
//! or an id that a server chose stays inside its argument.

use super::request::{Arguments, line, word};
use super::response::Response;
use super::transcript::Transcript;
use crate::server::{environment, members};
use chaos::plan::http::{DetailedRule, HttpRules, Protocol, Rule, names};
use chaos::plan::server::ServerPlan;
use chaos_node::{NodeId, Options};
use chaos_system::{Console, Place, Process, Runner};
use regex_lite::Regex;
use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::sync::LazyLock;

/// The placeholders for the node that is asked, and for all that serve.
pub(super) const OF_NODE: [&str; 9] =
    ["address", "ip", "port", "node", "number", "index", "name", "peer_port", "addresses"];
const SHELLS: [&str; 6] = ["sh", "ash", "bash", "dash", "ksh", "zsh"];
const OPERATORS: [&str; 10] = ["|", "||", "&", "&&", ";", "<", "<<<", ">", "2>&1", "2>/dev/null"];
const WITH_SHELL: &str = r#"`sh -c './cli get "$1" | tail -1' - ${key}`"#;

/// Runs the commands that ask one node.
pub(in crate::server) struct Commands {
    of_node: BTreeMap<String, String>,
    env: Vec<(String, String)>,
    runner: Runner,
    pub(super) console: Option<Box<dyn Console>>,
}

impl Commands {
    pub(in crate::server) fn new(
        plan: &ServerPlan,
        to: &Place,
        cluster: &[Place],
        runner: Runner,
    ) -> Commands {
        let serving = cluster.iter().take(plan.serving().map_or(usize::MAX, usize::from));
        let fill = |at: &Place, template: &str| members::of(plan, at, at.node).fill(template);
        let address = |at: &Place| fill(at, "${ip}:${port}");
        let value = |name: &str| match name {
            "address" => address(to),
            "addresses" => Vec::from_iter(serving.clone().map(address)).join(","),
            "node" => to.node.to_string(),
            _ => fill(to, &format!("${{{name}}}")),
        };
        Commands {
            of_node: OF_NODE.map(|name| (name.to_owned(), value(name))).into(),
            env: environment(plan, to),
            runner,
            console: None,
        }
    }

    pub(super) async fn run(
        &mut self,
        rule: &DetailedRule,
        arguments: &Arguments<'_>,
        transcript: &mut Transcript,
        is_explained: &dyn Fn(&Response) -> bool,
    ) -> io::Result<Response> {
        let mut values = self.of_node.clone();
        values.extend(arguments.captured.clone());
        let arguments = Arguments { captured: &values, ..*arguments };
        let mut process =
            process(&rule.request, &self.env, &arguments).map_err(io::Error::other)?;
        process.env.splice(..0, self.env.iter().cloned());
        let input = rule.input.as_ref().map(|it| line(it, &arguments)).transpose()?;
        let shown = input.as_ref().map_or_default(|it| format!("<<< {it:?}"));
        transcript.sent(&format!("{} {} {shown}", process.program, process.args.join(" ")));
        if let (Some(console), Some(template), Some(input)) =
            (&mut self.console, &rule.input, &input)
        {
            let is_explained = |output: &[u8]| is_explained(&of_console(output));
            let Err(error) = console.ask(&process, template, input, &is_explained).await else {
                return Ok(of_console(console.output()));
            };
            let (request, printed) =
                (transcript.last_request(), self.printed(transcript).unwrap_or_default());
            return Err(io::Error::other(format!("{error}: `{request}` printed {printed}")));
        }
        let output = (self.runner)(process, input.unwrap_or_default()).await?;
        // A shell reports a signal so.
        let code = output.status.code().unwrap_or(128 + output.status.signal().unwrap_or_default());
        Ok(Response::of_text(Protocol::Command, code as u16, &output.stdout, &output.stderr))
    }

    /// What its console has printed since the last request, for an error.
    pub(super) fn printed(&self, transcript: &Transcript) -> Option<String> {
        let output = transcript.excerpt(&of_console(self.console.as_ref()?.output()));
        Some(if output.is_empty() { "nothing".to_owned() } else { format!("`{output}`") })
    }

    /// An operation is over.
    pub(super) fn release(&mut self, has_succeeded: bool) {
        if let Some(console) = &mut self.console {
            console.release(has_succeeded);
        }
    }
}

/// Like the lines of a connection, it has no status, and silence acknowledges nothing.
fn of_console(output: &[u8]) -> Response {
    Response::of_text(Protocol::Tcp, 0, output, &[])
}

/// Checks that one process can serve all requests.
pub(super) fn check_console(rules: &HttpRules) -> Result<(), String> {
    if !rules.console {
        return Ok(());
    }
    let steps = Vec::from_iter(rules.command.values().flat_map(Rule::steps).map(Rule::detailed));
    let command = &steps.first().ok_or("`console` needs rules in `command`")?.request;
    if let Some(name) = names(command).find(|name| chaos::plan::http::PLACEHOLDERS.contains(name)) {
        return Err(format!(
            "a console serves many requests: move `${{{name}}}` from `request` to `input`"
        ));
    }
    for step in &steps {
        if step.request != *command {
            return Err(format!(
                "all rules of a console need the same `request`, found `{command}` and `{}`",
                step.request
            ));
        } else if step
            .input
            .as_ref()
            .is_none_or(|input| input.lines().count() != 1 || input.trim().is_empty())
        {
            return Err("each rule of a console needs an `input` of one line. Leave out the line that quits it, and write several lines as a list of rules".to_owned());
        }
    }
    Ok(())
}

fn process(
    rule: &str,
    env: &[(String, String)],
    arguments: &Arguments<'_>,
) -> Result<Process, String> {
    let mut process = parse(rule, env)?;
    for text in process.args.iter_mut().chain(process.env.iter_mut().map(|(_, value)| value)) {
        *text = word(text, arguments);
    }
    Ok(process)
}

/// Checks a rule before there is a cluster. Only the names of the variables matter.
pub(super) fn check(plan: &ServerPlan, rule: &str) -> Result<(), String> {
    let anywhere = Place {
        node: NodeId(1),
        addresses: vec![Ipv4Addr::LOCALHOST],
        first_port: 1,
        data: PathBuf::new(),
        drive: PathBuf::new(),
        shared: PathBuf::new(),
        options: Options::default(),
    };
    parse(rule, &environment(plan, &anywhere)).map(drop)
}

/// The process of a rule, which still has its placeholders. `variables` are those of the cluster.
fn parse(rule: &str, variables: &[(String, String)]) -> Result<Process, String> {
    let written = shlex::split(rule).ok_or("a quote is not closed")?;
    let (script, mut words) = (script(&written), Vec::new());
    if let Some(name) = script.and_then(|script| names(script).next()) {
        return Err(format!(
            "`${{{name}}}` would be shell text: pass it as an argument, as in {WITH_SHELL}"
        ));
    }
    for word in &written {
        if Some(word) == script {
            words.push(word.clone());
        } else if OPERATORS.contains(&word.as_str()) {
            return Err(format!(
                "no shell reads `{word}`: put standard input into `input`, or start a shell, as in {WITH_SHELL}"
            ));
        } else if word.starts_with("$CHAOS_") && rule.split_whitespace().any(|bare| bare == word) {
            words.extend(expanded(word, variables)?.split_whitespace().map(str::to_owned));
        } else {
            words.push(expanded(word, variables)?);
        }
    }
    let env = words.iter().map_while(|word| word.split_once('='));
    let env = Vec::from_iter(env.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let (program, args) = words[env.len()..]
        .split_first()
        .ok_or("expected a command such as `./kvctl ${address} get ${key}`")?;
    if program.contains("${") {
        return Err(
            "placeholders belong in arguments, and not in the name of the program".to_owned()
        );
    }
    Ok(Process { env, ..Process::new(program).args(args) })
}

/// The word that a shell would execute, as in `sh -c SCRIPT`.
fn script(words: &[String]) -> Option<&String> {
    let is_shell = |word: &str| word.rsplit('/').next().is_some_and(|name| SHELLS.contains(&name));
    let is_c = |word: &str| word.starts_with('-') && !word.starts_with("--") && word.contains('c');
    let after_shell = words.iter().skip_while(|word| !is_shell(word)).skip(1);
    // The options after a script's file are that script's.
    let own = after_shell.take_while(|word| !word.ends_with(".sh") || word.contains(' '));
    own.skip_while(|word| !is_c(word)).find(|word| !word.starts_with('-'))
}

/// Replaces each `$CHAOS_NAME`.
fn expanded(word: &str, variables: &[(String, String)]) -> Result<String, String> {
    static VARIABLE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\$CHAOS_\w+").expect("it is a constant"));
    let (mut text, mut end) = (String::new(), 0);
    for found in VARIABLE.find_iter(word) {
        let Some((_, value)) = variables.iter().find(|(name, _)| *name == found.as_str()[1..])
        else {
            let known = Vec::from_iter(variables.iter().map(|(name, _)| name.as_str())).join(", ");
            return Err(format!(
                "a client has no `{}`: use a placeholder such as `${{ip}}`, or one of: {known}",
                found.as_str()
            ));
        };
        text.extend([&word[end..found.start()], value]);
        end = found.end();
    }
    Ok(text + &word[end..])
}

#[cfg(test)]
mod tests {
    use super::{Arguments, line, process};
    use chaos_node::Op;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn a_variable_is_split_only_outside_quotes() {
        let variables = [("CHAOS_ALL".to_owned(), "a b".to_owned())];
        let made = super::parse(r#"cli $CHAOS_ALL "-p=$CHAOS_ALL""#, &variables).unwrap();
        assert_eq!(made.args, ["a", "b", "-p=a b"]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_value_stays_inside_its_argument_and_its_line(value in r#"(\$\{key\}|[a '"$;\\\né]){0,9}"#) {
            let op = Op { f: "put".to_owned(), key: "k1".into(), value: value.as_str().into() };
            let arguments = Arguments { op: &op, id: None, request_id: "", captured: &[].into() };
            let made = process(r#"K=${key} ./cli ${value} '["${value}"]'"#, &[], &arguments).unwrap();
            prop_assert_eq!(made.args, [value.clone(), serde_json::json!([value]).to_string()]);
            prop_assert_eq!(made.env, [("K".to_owned(), "k1".to_owned())]);
            prop_assert_eq!(line("SET ${value}", &arguments).is_err(), value.contains('\n'));
        }
    }
}
