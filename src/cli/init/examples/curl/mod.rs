//! Finds `curl` commands, as a README or a browser's "Copy as cURL" has them. Nothing is executed, and no file is read.

mod options;
mod variables;
mod words;

pub use options::located;

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;
use variables::Variables;

const PROMPT: [char; 5] = ['$', '>', '%', ' ', '\t'];
/// What separates the fields of a multipart form.
pub const BOUNDARY: &str = "chaos-boundary";

/// Variables that the text does not assign are kept as `${NAME}`. The host is not kept, because requests go to the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Request {
    pub method: String,
    /// The path and the query.
    pub target: String,
    /// By their names in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: String,
    pub port: Option<u16>,
    pub is_https: bool,
    /// The file of `-b`, for which the cookies of a login stand in.
    pub cookie_file: Option<String>,
    /// The headers that named a variable, and so may take a token.
    pub variable_headers: Vec<String>,
    /// The parts of the command that are not sent, such as "the option `--retry`".
    pub left_out: Vec<String>,
}

/// The commands of a text, each with its error if it has one. Prose, comments and output are skipped.
pub fn parse(text: &str, environment: &BTreeMap<String, String>) -> Vec<Result<Request, String>> {
    let (text, mut requests) = (text.replace("\r\n", "\n"), Vec::new());
    let (mut chars, mut variables) = (text.chars().peekable(), Variables::new(environment));
    while chars.peek().is_some() {
        let line: String = chars.clone().take_while(|c| *c != '\n').collect();
        assign(&line, &mut variables);
        let request = if let Some((prefix, rest)) =
            mentions(&line).find(|(prefix, _)| precedes_command(prefix))
        {
            chars.nth(line.chars().count() - rest.chars().count() - 1);
            command(&mut chars, prefix, rest, &variables)
        } else {
            chars.find(|c| *c == '\n');
            let Some(why) = unreadable(&line) else { continue };
            Err(why.to_owned())
        };
        requests.push(request.map_err(|why| format!("curl command {}: {why}", requests.len() + 1)));
    }
    requests
}

/// Each `curl` of a line, as the text before it and the text of its arguments.
fn mentions(line: &str) -> impl Iterator<Item = (&str, &str)> {
    line.match_indices("curl").filter_map(|(at, name)| {
        let rest = &line[at + name.len()..];
        Some((&line[..at], rest.trim_prefix(".exe").strip_prefix([' ', '\t'])?))
    })
}

fn is_comment(line: &str) -> bool {
    line.trim_start_matches(PROMPT).starts_with('#') || line.ends_with(" #")
}

/// Whether it is a prompt, the start of inline code, an assignment such as `TOKEN=$(`, or a command with its operator.
fn precedes_command(prefix: &str) -> bool {
    let ends = ["$", ">", "%", "#", "❯", "=$(", "=\"$(", "|", "&&", ";"];
    let rest = prefix.trim_end();
    rest.is_empty()
        || (!is_comment(rest)
            && (prefix.ends_with('`') || ends.iter().any(|end| rest.ends_with(end))))
}

/// Reads the arguments of a command, whose first line has `rest`.
fn command(
    chars: &mut Peekable<Chars<'_>>,
    prefix: &str,
    rest: &str,
    variables: &Variables<'_>,
) -> Result<Request, String> {
    let split = if words::is_cmd(rest) { words::cmd } else { words::posix };
    let code = prefix.rsplit('`').next().unwrap_or_default();
    let is_inline = prefix.ends_with('`') || prefix.matches('`').count() % 2 == 1;
    let words = if is_inline {
        let arguments: String = chars.take_while(|c| *c != '`').collect();
        split(&mut arguments.chars().peekable())?
    } else {
        split(chars)?
    };
    let input = echoed(if is_inline { code } else { prefix }).map(|text| variables.expand(&text));
    let mut request = options::request(words, input.as_deref(), variables)?;
    let next: String = chars
        .clone()
        .skip_while(|c| c.is_whitespace())
        .take_while(|c| !c.is_whitespace())
        .collect();
    let name = next.trim_start_matches('-');
    if name != next && name.starts_with(char::is_alphabetic) {
        request
            .left_out
            .push("a line of options (the line before it must end with `\\`)".to_owned());
    }
    Ok(request)
}

/// Why a line that seems to send a request is not read.
fn unreadable(line: &str) -> Option<&'static str> {
    if is_comment(line) {
        None
    } else if line.contains("Invoke-WebRequest ") || line.contains("Invoke-RestMethod ") {
        Some("it is a cmdlet of PowerShell: write it with `curl`")
    } else {
        mentions(line)
            .any(|(_, rest)| rest.contains(['/', ':', '\\']))
            .then_some("chaos does not understand the text before `curl`: remove it")
    }
}

/// Applies the assignments with which a line begins, as in `export BASE=localhost:80/api`.
fn assign(line: &str, variables: &mut Variables<'_>) {
    let line = match line.split_once("$ ") {
        Some((prompt, rest)) if !prompt.contains('=') && !is_comment(prompt) => rest,
        _ => line.trim_start_matches(PROMPT),
    };
    let line = line.trim_prefix("export ");
    let Some((first, _)) = assignment(line) else { return };
    match words::posix(&mut line.chars().peekable()) {
        Ok(words) => {
            for (name, value) in words.iter().map_while(|word| assignment(word)) {
                // `<your token>` is no value.
                variables.assign(name, Some(value).filter(|value| !value.starts_with('<')));
            }
        }
        Err(_) => variables.assign(first, None),
    }
}

fn assignment(text: &str) -> Option<(&str, &str)> {
    text.split_once('=')
        .filter(|(name, _)| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))
}

/// The text of `echo TEXT |`.
fn echoed(prefix: &str) -> Option<String> {
    let mut chars =
        prefix.trim_start_matches(PROMPT).trim_end().strip_prefix("echo ")?.chars().peekable();
    let text = match &words::posix(&mut chars).ok()?[..] {
        [flag, words @ ..] if flag == "-n" => words.join(" "),
        words => words.join(" ") + "\n",
    };
    chars.eq(['|']).then_some(text)
}
