//! Turns the arguments of curl into a request. Each one that says what to send is used, refused, or named as left out.

use super::variables::Variables;
use super::{BOUNDARY, Request};
use base64::prelude::{BASE64_STANDARD, Engine};
use chaos::plan::http::is_json_lines;
use chaos::text::URL_RESERVED;
use percent_encoding::{CONTROLS, percent_decode_str, utf8_percent_encode};
use std::collections::BTreeMap;

/// The options that concern curl's output, or ask for what clients do anyway: without an argument, and with one.
const IGNORED: &str = "-s --silent -S --show-error -v --verbose -i --include -k --insecure -L --location -f --fail \
    --fail-with-body -N --no-buffer -4 --http1.1 --no-progress-meter";
const IGNORED_WITH_ARGUMENT: &str = "-o --output -w --write-out -c --cookie-jar -D --dump-header";
/// The other options without an argument.
const FLAGS: &str = "-G --get -g --globoff --compressed --http2 --path-as-is";
const FORM: &str = "application/x-www-form-urlencoded";
const LOCAL_HOSTS: [&str; 4] = ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"];

/// What the options of a command have said so far.
#[derive(Default)]
struct Command {
    method: Option<String>,
    url: Option<String>,
    headers: BTreeMap<String, String>,
    /// The headers of other options than `-H`, which overrides them.
    implied: BTreeMap<String, String>,
    /// The headers that `-H NAME:` removes.
    removed: Vec<String>,
    data: Option<String>,
    /// Whether `--data-urlencode` has a variable and no name. A client escapes variables only in a body that has names.
    has_unnamed_variable: bool,
    form: String,
    is_query: bool,
    is_literal: bool,
    keeps_dots: bool,
    cookie_file: Option<String>,
    variable_headers: Vec<String>,
    left_out: Vec<String>,
}

/// `input` is the command's standard input.
pub(super) fn request(
    words: Vec<String>,
    input: Option<&str>,
    variables: &Variables<'_>,
) -> Result<Request, String> {
    let mut command = Command::default();
    for (name, argument) in options(words)? {
        if matches!(name.as_str(), "-H" | "--header")
            && let Some((header, value)) = argument.split_once(':')
            && value.contains("${")
        {
            command.variable_headers.push(header.trim().to_lowercase());
        }
        command.add(&name, variables.expand(&argument), input)?;
    }
    command.finish(variables)
}

/// Each option with its argument. The URL is that of `--url`.
fn options(words: Vec<String>) -> Result<Vec<(String, String)>, String> {
    let is_in = |list: &str, name: &str| list.split(' ').any(|it| it == name);
    let is_flag = |name: &str| is_in(IGNORED, name) || is_in(FLAGS, name);
    let (mut words, mut options) = (words.into_iter(), Vec::new());
    while let Some(mut name) = words.next() {
        // Short options can be joined, as in `-sXPOST`.
        while name.len() > 2 && name.get(..2).is_some_and(is_flag) {
            options.push((format!("-{}", name.remove(1)), String::new()));
        }
        let argument = if !name.starts_with('-') {
            std::mem::replace(&mut name, "--url".to_owned())
        } else if is_flag(&name) {
            String::new()
        } else if !name.starts_with("--") && name.len() > 2 && name.is_char_boundary(2) {
            name.split_off(2)
        } else {
            words
                .next()
                .ok_or_else(|| format!("`{name}` is not supported, or lacks its argument"))?
        };
        options.push((name, argument));
    }
    options.retain(|(name, _)| !is_in(IGNORED, name) && !is_in(IGNORED_WITH_ARGUMENT, name));
    Ok(options)
}

impl Command {
    fn add(&mut self, name: &str, argument: String, input: Option<&str>) -> Result<(), String> {
        match name {
            "--url" if self.url.is_some() => {
                return Err(format!("expected one URL, but `{argument}` follows it"));
            }
            "--url" => self.url = Some(argument),
            "-X" | "--request" => self.method = Some(argument),
            "-G" | "--get" => self.is_query = true,
            "-g" | "--globoff" => self.is_literal = true,
            "--path-as-is" => self.keeps_dots = true,
            "-H" | "--header" if let Some((name, "")) = argument.trim().split_once(':') => {
                self.removed.push(name.to_lowercase());
            }
            "-H" | "--header" => {
                let (name, value) = argument
                    .split_once([':', ';'])
                    .ok_or("expected a header such as `Name: value`")?;
                self.header(&name.trim().to_lowercase(), value.trim());
            }
            "-A" | "--user-agent" => self.imply("user-agent", argument),
            "-e" | "--referer" => self.imply("referer", argument),
            "-u" | "--user" if argument.contains("${") => {
                return Err(format!("`{name}` cannot have a variable"));
            }
            "-u" | "--user" => self.imply("authorization", basic(argument.as_bytes())),
            "-b" | "--cookie" if argument.contains('=') => self.header("cookie", argument.trim()),
            "-b" | "--cookie" => self.cookie_file = Some(argument),
            "-d" | "--data" if argument.starts_with('@') => {
                self.append("&", &content(&argument, &['@'], input)?.replace(['\r', '\n'], ""));
            }
            "--data-binary" => self.append("&", &content(&argument, &['@'], input)?),
            "-d" | "--data" | "--data-raw" => self.append("&", &argument),
            "--data-urlencode" => {
                let field = url_encoded(&argument, input)?;
                self.has_unnamed_variable |= field.contains("${") && !field.contains('=');
                self.append("&", &field);
            }
            "-F" | "--form" => self.form += &part(&argument, input)?,
            "--json" => {
                self.imply("content-type", "application/json".to_owned());
                self.imply("accept", "application/json".to_owned());
                self.append("", &content(&argument, &['@'], input)?);
            }
            "--compressed" | "--http2" | "-m" | "--max-time" | "--connect-timeout" | "--retry"
            | "--cacert" => self.left_out.push(format!("the option `{name}`")),
            _ => {
                return Err(format!(
                    "the option `{name}` is not supported: remove it, or write the rule by hand"
                ));
            }
        }
        Ok(())
    }

    fn append(&mut self, separator: &str, text: &str) {
        let data = self.data.get_or_insert_default();
        if !data.is_empty() {
            *data += separator;
        }
        *data += text;
    }

    fn imply(&mut self, name: &str, value: String) {
        self.implied.insert(name.to_owned(), value);
    }

    /// A rule has each header once, so further cookies join the first, and of other values the last one wins.
    fn header(&mut self, name: &str, value: &str) {
        let mut value = value.to_owned();
        match self.headers.get(name) {
            Some(earlier) if name == "cookie" => value = format!("{earlier}; {value}"),
            Some(earlier) if *earlier != value => {
                self.left_out.push(format!("an earlier value of the header `{name}`"));
            }
            _ => {}
        }
        self.headers.insert(name.to_owned(), value);
    }

    fn finish(self, variables: &Variables<'_>) -> Result<Request, String> {
        let Command { data, form, is_query, cookie_file, variable_headers, .. } = self;
        let mut url = variables.expand_host(&self.url.ok_or("the URL is missing")?);
        if !self.is_literal {
            for bracket in ["[", "]", "{", "}"] {
                url = url.replace(&format!("\\{bracket}"), bracket);
            }
        }
        let mut request = Request { cookie_file, variable_headers, ..located(&url) };
        request.headers.extend(self.implied.into_iter().chain(self.headers));
        request.left_out.extend(self.left_out);
        request.method = self.method.unwrap_or_else(|| {
            if is_query || (data.is_none() && form.is_empty()) { "GET" } else { "POST" }.to_owned()
        });
        request.target = normalized(&request.target, self.keeps_dots);
        if is_query && let Some(query) = &data {
            request.target.push(if request.target.contains('?') { '&' } else { '?' });
            request.target += query;
        } else if let Some(body) = data {
            if self.has_unnamed_variable {
                let part = "the encoding of a variable without a name in `--data-urlencode`";
                request.left_out.push(part.to_owned());
            }
            body.trim().clone_into(&mut request.body);
            // A server that accepts JSON as a form ignores its type, so it needs no header in the workload.
            if !body.is_empty() && !request.body.starts_with(['{', '[']) {
                request.headers.entry("content-type".to_owned()).or_insert(FORM.to_owned());
            }
            let is_json = request
                .headers
                .get("content-type")
                .is_none_or(|kind| kind.starts_with("application/json"));
            if body != request.body && !is_json && !is_json_lines(&request.body) {
                request
                    .left_out
                    .push("the white space around a body, such as its last line break".to_owned());
            }
        }
        if !form.is_empty() {
            if !request.body.is_empty() {
                return Err("a request has one body: remove either `-F` or `-d`".to_owned());
            }
            let content_type = format!("multipart/form-data; boundary={BOUNDARY}");
            request.headers.insert("content-type".to_owned(), content_type);
            request.body = format!("{form}--{BOUNDARY}--\r\n");
        }
        request.headers.retain(|name, _| !self.removed.contains(name));
        request.target = request.target.replace(char::is_whitespace, "%20");
        Ok(request)
    }
}

/// The target without the segments `.` and `..` (RFC 3986, section 5.2.4), and with only ASCII in its path.
fn normalized(target: &str, keeps_dots: bool) -> String {
    let (path, query) = target.split_at(target.find('?').unwrap_or(target.len()));
    let (mut segments, mut kept) = (path.split('/').skip(1).peekable(), Vec::new());
    while let Some(segment) = segments.next() {
        if keeps_dots || !matches!(segment, "." | "..") {
            kept.push(segment);
            continue;
        }
        if segment == ".." {
            kept.pop();
        }
        if segments.peek().is_none() {
            kept.push("");
        }
    }
    format!("/{}{query}", utf8_percent_encode(&kept.join("/"), CONTROLS))
}

fn basic(credentials: &[u8]) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(credentials))
}

/// The argument is `TEXT`, `=TEXT`, `NAME=TEXT`, `@FILE` or `NAME@FILE`.
fn url_encoded(argument: &str, input: Option<&str>) -> Result<String, String> {
    let (name, text) = match (argument.split_once('='), argument.find('@')) {
        (Some((name, text)), _) => (name, text.to_owned()),
        (None, Some(at)) => (&argument[..at], content(&argument[at..], &['@'], input)?),
        (None, None) => ("", argument.to_owned()),
    };
    let encode = |text| utf8_percent_encode(text, URL_RESERVED).to_string().replace("%20", "+");
    let equals = if name.is_empty() { "" } else { "=" };
    let (mut encoded, mut rest) = (format!("{name}{equals}"), text.as_str());
    // The client encodes a variable when it fills it in.
    while let Some((before, after)) = rest.split_once("${")
        && let Some((variable, after)) = after.split_once('}')
    {
        encoded += &format!("{}${{{variable}}}", encode(before));
        rest = after;
    }
    Ok(encoded + &encode(rest))
}

/// The text of an argument, which names a file if it begins with one of the signs.
fn content(argument: &str, signs: &[char], input: Option<&str>) -> Result<String, String> {
    match (argument.strip_prefix(signs), input) {
        (None, _) => Ok(argument.to_owned()),
        (Some("-"), Some(input)) => Ok(input.to_owned()),
        _ => Err(format!(
            "chaos reads no file and runs no command: write the content of `{argument}` in its place"
        )),
    }
}

/// A field of a multipart form (RFC 7578).
fn part(argument: &str, input: Option<&str>) -> Result<String, String> {
    let (name, value) = argument.split_once('=').ok_or("expected a field such as `name=value`")?;
    let name = name.replace('"', "%22");
    let file = if value.starts_with('@') { "; filename=\"-\"" } else { "" };
    let (value, attributes) = if let Some(quoted) = unquoted(value) {
        quoted
    } else {
        let (word, attributes) = value.split_at(value.find(';').unwrap_or(value.len()));
        (content(word.trim(), &['@', '<'], input)?, attributes)
    };
    let kind = match attributes.trim_start_matches([';', ' ']).split_once('=') {
        None if attributes.is_empty() => String::new(),
        Some(("type", kind)) if !kind.contains(';') => format!("\r\nContent-Type: {kind}"),
        _ => {
            return Err(format!(
                "`{attributes}` in a field is not supported: if it is text, put the value in double quotes"
            ));
        }
    };
    Ok(format!(
        "--{BOUNDARY}\r\nContent-Disposition: form-data; name=\"{name}\"{file}{kind}\r\n\r\n{value}\r\n"
    ))
}

/// The text of a field in double quotes, and what follows them.
fn unquoted(value: &str) -> Option<(String, &str)> {
    let (mut letters, mut text) = (value.trim_start().strip_prefix('"')?.chars(), String::new());
    loop {
        match letters.next()? {
            '"' => return Some((text, letters.as_str().trim())),
            '\\' if letters.as_str().starts_with(['"', '\\']) => text.push(letters.next()?),
            letter => text.push(letter),
        }
    }
}

/// The URL may lack its scheme, or begin with a variable.
pub fn located(url: &str) -> Request {
    let rest = url.strip_prefix("http://").or(url.strip_prefix("https://")).unwrap_or(url);
    let rest = rest.split('#').next().unwrap_or_default();
    let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    let is_https = url.starts_with("https://");
    // The port of a public host says nothing about that of the project.
    let default = LOCAL_HOSTS.contains(&host).then_some(if is_https { 443 } else { 80 });
    let stated = host.rsplit_once(':').and_then(|(name, port)| Some((name, port.parse().ok()?)));
    let (host, port) = stated.map_or((host, default), |(name, port)| (name, Some(port)));
    let target = format!("/{}", target.trim_prefix('/'));
    let mut request = Request { target, port, is_https, ..Request::default() };
    if host.contains("${") {
        request.left_out.push(format!("`{host}` (if it holds a port or a path, set the variable)"));
    } else if !host.is_empty() && !LOCAL_HOSTS.contains(&host) {
        request.left_out.push(format!("the host `{host}`"));
    }
    if user.contains("${") {
        request.left_out.push("the credentials in a URL (they cannot have a variable)".to_owned());
    } else if !user.is_empty() {
        let mut credentials = Vec::from_iter(percent_decode_str(user));
        if !user.contains(':') {
            credentials.push(b':');
        }
        request.headers.insert("authorization".to_owned(), basic(&credentials));
    }
    request
}
