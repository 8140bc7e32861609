//! Proposes HTTP rules from an OpenAPI 3 or Swagger 2 description.
//!
//! Rules need a resource whose text a client can write and read back. In order of preference:
//!
//! 1. `GET` and `PUT` or `PATCH` of `/notes/{id}`, with `POST /notes` to create it;
//! 2. `GET` and `PUT` of `/notes/{name}`, where the client chooses the name;
//! 3. `POST` and `GET` of `/notes`, if that lists all of them;
//! 4. `POST /orders` and `GET /orders/{id}`, as `submit` and `confirm`.

mod login;
mod readme;
pub(super) mod served;

use super::client::Client;
use super::{FOREIGN, read, scalar};
use serde_json::{Map, Value, json};
use std::fs;
use std::path::{Path, PathBuf};

/// How deep, and in how many directories, a description is looked for.
const LEVELS: usize = 4;
const MOST_DIRECTORIES: usize = 2000;
const MOST_FILES: usize = 8;
/// How many schemas a body may be made of. They can refer to each other.
const MOST_SCHEMAS: usize = 64;
/// Fields that usually take any text, and need not be unique. The likeliest is first.
const FREE_TEXT: [&str; 8] =
    ["value", "text", "content", "body", "description", "message", "title", "name"];
/// Ends of the names of fields that often must be unique.
const UNIQUE: [&str; 3] = ["name", "slug", "title"];
/// Resources that are accepted first and done later, and the states in which they are done.
const JOBS: [&str; 2] = ["job", "task"];
const DONE: [&str; 6] = ["success", "succeeded", "done", "complete", "completed", "finished"];
/// Stands for `${id}` without quotes.
const NUMERIC_ID: &str = "${numeric id}";

/// The clients that the first fitting description in a folder suggests, the best first.
pub(super) fn propose(folder: &Path, notes: &mut Vec<String>) -> Vec<Client> {
    let mut failures = Vec::new();
    for path in descriptions(folder) {
        let name = path.strip_prefix(folder).unwrap_or(&path).display().to_string();
        match read(&path).map_err(|it| it.to_string()).and_then(|text| parse(&text)) {
            Ok(root) if root["paths"].is_object() => {
                let mut own = Vec::new();
                let found = clients(folder, &root, &name, &mut own);
                if !found.is_empty() {
                    notes.append(&mut own);
                    return found;
                }
                failures.append(&mut own);
            }
            Ok(_) => {}
            Err(why) => failures.push(format!("cannot read {name}: {why}")),
        }
    }
    notes.append(&mut failures);
    Vec::new()
}

/// The same for one description.
pub(super) fn clients(
    folder: &Path,
    root: &Value,
    name: &str,
    notes: &mut Vec<String>,
) -> Vec<Client> {
    let description = Description(root);
    let clients = description.clients(&readme::text(folder));
    if clients.is_empty() {
        notes.push(format!("{name} has no resource whose text can be written and read back"));
        return clients;
    }
    notes.push(format!("the rules for HTTP come from {name}"));
    let login = description.login(notes);
    clients.into_iter().map(|client| Client { login: login.clone(), ..client }).collect()
}

/// Files such as `docs/openapi.yaml` and `openapi/v1.json`, the nearest first.
fn descriptions(folder: &Path) -> Vec<PathBuf> {
    let (mut found, mut level) = (Vec::new(), vec![folder.to_owned()]);
    for _ in 0..LEVELS {
        let entries = level.iter().take(MOST_DIRECTORIES).filter_map(|it| fs::read_dir(it).ok());
        let mut entries: Vec<_> = entries.flatten().flatten().collect();
        entries.sort_by_key(fs::DirEntry::path);
        level.clear();
        for entry in entries {
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let whole = path.strip_prefix(folder).unwrap_or(&path).to_string_lossy().to_lowercase();
            if entry.file_type().is_ok_and(|it| it.is_dir()) {
                level
                    .extend((!name.starts_with('.') && !FOREIGN.contains(&&*name)).then_some(path));
            } else if [".json", ".yaml", ".yml"].iter().any(|end| whole.ends_with(end))
                && (whole.contains("openapi")
                    || whole.contains("swagger")
                    || name.starts_with("api."))
                && path.is_file()
            {
                found.push(path);
            }
        }
    }
    found.truncate(MOST_FILES);
    found
}

pub(super) fn parse(text: &str) -> Result<Value, String> {
    if let Ok(json) = serde_json::from_str(text) {
        return Ok(json);
    }
    let mut options = serde_saphyr::Options::default();
    options.strict_booleans = true;
    options.with_snippet = false;
    serde_saphyr::from_str_with_options(text, options).map_err(|error| error.to_string())
}

#[derive(Clone, Copy)]
struct Description<'a>(&'a Value);

/// An object's schema, with its `allOf` merged.
#[derive(Default)]
struct Object<'a> {
    /// The field that holds it, as in `{"article": {…}}`.
    envelope: Option<&'a str>,
    fields: Vec<(&'a str, &'a Value)>,
    required: Vec<&'a str>,
}

impl<'a> Object<'a> {
    fn field(&self, name: &str) -> Option<&'a Value> {
        self.fields.iter().find(|(own, _)| *own == name).map(|(_, schema)| *schema)
    }

    /// The JSON Pointer to a field.
    fn pointer(&self, name: &str) -> String {
        self.envelope.into_iter().chain([name]).map(|it| format!("/{}", escaped(it))).collect()
    }
}

/// A method of a path that needs nothing but the path's parameter and a body.
struct Operation<'a> {
    /// The schemas of the request and of the response, if they are JSON.
    body: Option<&'a Value>,
    response: Option<&'a Value>,
    /// Whether those are plain text or bytes instead.
    takes_text: bool,
    returns_text: bool,
    /// Whether it may respond with 202.
    is_asynchronous: bool,
    /// The example of its body.
    example: Option<&'a Map<String, Value>>,
    parameters: Vec<&'a Value>,
}

impl<'a> Description<'a> {
    fn paths(self) -> impl Iterator<Item = &'a str> {
        let is_sendable = |path: &&str| {
            path.starts_with('/') && path.chars().all(|c| c.is_ascii_graphic() && c != '$')
        };
        self.0["paths"]
            .as_object()
            .into_iter()
            .flat_map(Map::keys)
            .map(String::as_str)
            .filter(is_sendable)
    }

    /// The first resource of each shape.
    fn clients(self, readme: &str) -> Vec<Client> {
        let mut paths: Vec<&str> = self.paths().collect();
        // Accounts have passwords and unique names, and short paths are the main resources.
        paths.sort_by_key(|path| {
            (path.contains("user") || path.contains("admin"), path.matches('/').count())
        });
        let shapes = [Self::created, Self::named, Self::listed];
        let stores = shapes.iter().map(|fits| paths.iter().find_map(|path| fits(self, path)));
        let submitted = paths.iter().find_map(|path| self.submitted(path, readme));
        stores.flatten().chain(submitted.into_iter().flatten()).collect()
    }

    /// The path and the `POST` that creates the objects of a path such as `/notes/{id}`, and the pointer to their id.
    fn creation<'p>(self, path: &'p str) -> Option<(&'p str, Operation<'a>, String)> {
        let (before, parameter, _) = split(path).filter(|it| ["", "/"].contains(&it.2))?;
        let mut parents = [before.trim_end_matches('/'), before].into_iter();
        let (parent, post) = parents.find_map(|it| Some((it, self.operation(it, "post")?)))?;
        let plain = |name: &str| name.replace(['_', '-'], "").to_lowercase();
        // Accounts are the login's business.
        if post.body.is_some_and(|body| self.unwrapped(body).required.contains(&"password")) {
            return None;
        }
        let created = post.response.map(|it| self.unwrapped(it)).unwrap_or_default();
        let field = |name| created.fields.iter().find(|(own, _)| plain(own) == plain(name));
        // `{article_slug}` is the field `slug`.
        let last = parameter.rsplit(['_', '-']).next().unwrap_or_default();
        let described = [parameter, last, "id", "uuid"].into_iter().find_map(field);
        // A stored object calls it `id`, and the receipt for a job `job_id`.
        let is_own = is_job(parameter) || !plain(parameter).ends_with("id");
        let name = described.map_or(if is_own { parameter } else { "id" }, |(name, _)| name);
        Some((parent, post, created.pointer(name)))
    }

    /// Where the server owns a state that can be done, the first client waits for that.
    fn submitted(self, path: &str, readme: &str) -> Option<Vec<Client>> {
        let ((before, parameter, after), get) = (split(path)?, self.operation(path, "get")?);
        let (parent, post, id) = self.creation(path)?;
        let (base, schema) = (self.base(), post.body?);
        let shared = self.shared_field(&[schema], get.response.unwrap_or(schema), parameter);
        let example = || {
            let stated = post.example.cloned();
            let example = stated.or_else(|| readme::body(readme, &format!("{base}{parent}")))?;
            Some(Value::from(example).to_string()).filter(|it| !it.contains("${"))
        };
        let body = match self.object(schema).fields.is_empty().then(example).flatten() {
            Some(example) => example,
            None => self.body(schema, shared.as_ref().map_or("", |(field, _)| field), None)?,
        };
        let shown = shared.filter(|_| get.response.is_some());
        let stored = shown.map(|(_, pointer)| format!("{{ {}: '${{value}}' }}", scalar(&pointer)));
        let is_described = get.response.is_some_and(|it| !self.unwrapped(it).fields.is_empty());
        let conditions = match self.done(get.response) {
            Some(done) if post.is_asynchronous || is_job(before) => vec![Some(done)],
            // It may wait for a person, which only a trial shows.
            Some(done) if is_described && self.done(Some(schema)).as_ref() != Some(&done) => {
                vec![Some(done), stored]
            }
            _ => vec![stored],
        };
        let confirm = scalar(&format!("GET {base}{before}${{id}}{after}"));
        let client = |until: Option<String>| {
            let until = until.map(|it| format!(", until: {it}")).unwrap_or_default();
            let rules = vec![
                rule("submit", &format!("POST {base}{parent} {body}"), &[("id", &id)]),
                format!("confirm: {{ request: {confirm}{until} }}"),
            ];
            Client::new("submit", rules)
        };
        Some(conditions.into_iter().map(client).collect())
    }

    /// The condition that a job is done, if its response is not described or lists such a state.
    fn done(self, response: Option<&'a Value>) -> Option<String> {
        let object = response.map(|it| self.unwrapped(it)).unwrap_or_default();
        if object.fields.is_empty() {
            return Some(scalar(&format!(r#"(?i)(status|state)": *"({})""#, DONE.join("|"))));
        }
        object.fields.iter().find_map(|(name, schema)| {
            let mut states = schema["enum"].as_array()?.iter().filter_map(Value::as_str);
            let done = states.find(|state| DONE.contains(&state.to_lowercase().as_str()))?;
            Some(format!("{{ {}: {} }}", scalar(&object.pointer(name)), scalar(done)))
        })
    }

    fn created(self, path: &str) -> Option<Client> {
        let ((before, parameter, after), (parent, post, id)) = (split(path)?, self.creation(path)?);
        let (method, put) =
            ["put", "patch"].into_iter().find_map(|it| Some((it, self.operation(path, it)?)))?;
        let get = self.operation(path, "get")?;
        let (field, pointer) =
            self.shared_field(&[post.body?, put.body?], get.response?, parameter)?;
        let (base, item) = (self.base(), format!("{}{before}${{id}}{after}", self.base()));
        let create = self.body(post.body?, field, Some((parameter, "${key}")))?;
        let create = format!("POST {base}{parent} {create}");
        let body = self.body(put.body?, field, Some((parameter, "${id}")))?;
        let rules = vec![
            rule("create", &create, &[("id", &id)]),
            rule("get", &format!("GET {item}"), &[("value", &pointer)]),
            rule("put", &format!("{} {item} {body}", method.to_uppercase()), &[]),
        ];
        Some(Client::new("kv", rules))
    }

    fn named(self, path: &str) -> Option<Client> {
        let (before, parameter, after) = split(path)?;
        let (get, put) = (self.operation(path, "get")?, self.operation(path, "put")?);
        let key = put.parameters.iter().find(|it| it["in"] == "path")?;
        // Where objects are created by POST, a PUT only updates them.
        let has_post = [before.trim_end_matches('/'), before]
            .iter()
            .any(|it| self.0["paths"][*it]["post"].is_object());
        if has_post || !self.is_free_text(key.get("schema").unwrap_or(key)) {
            return None;
        }
        let item = format!("{}{before}${{key}}{after}", self.base());
        let (read, write) = (format!("GET {item}"), format!("PUT {item}"));
        if put.takes_text && get.returns_text {
            return Some(Client::new(
                "kv",
                vec![rule("get", &read, &[]), rule("put", &write, &[])],
            ));
        }
        let (field, pointer) = self.shared_field(&[put.body?], get.response?, parameter)?;
        let write =
            format!("{write} {}", self.body(put.body?, field, Some((parameter, "${key}")))?);
        Some(Client::new(
            "kv",
            vec![rule("get", &read, &[("value", &pointer)]), rule("put", &write, &[])],
        ))
    }

    fn listed(self, path: &str) -> Option<Client> {
        let (get, post) = (self.operation(path, "get")?, self.operation(path, "post")?);
        // A parameter may page or filter the list, and then elements would seem lost.
        if path.contains('{') || get.parameters.iter().any(|it| it["in"] == "query") {
            return None;
        }
        // Any other field of an envelope may lead to the next page.
        let (list, place) = match self.object(get.response?).fields[..] {
            [(name, list)] => (list, Some(format!("/{}", escaped(name)))),
            _ => (self.resolved(get.response?), None),
        };
        let element = list.get("items")?;
        let (field, pointer) = self.shared_field(&[post.body?], element, "")?;
        let path = format!("{}{path}", self.base());
        let add = format!("POST {path} {}", self.body(post.body?, field, None)?);
        let places = place.as_deref().map(|it| ("value", it)).into_iter();
        let places = Vec::from_iter(places.chain([("each", pointer.as_str())]));
        let rules = vec![rule("add", &add, &[]), rule("list", &format!("GET {path}"), &places)];
        Some(Client::new("set", rules))
    }

    /// What all paths start with.
    fn base(self) -> String {
        let server = &self.0["servers"][0];
        let url = server["url"].as_str().or(self.0["basePath"].as_str()).unwrap_or_default();
        let variables = server["variables"].as_object().into_iter().flatten().take(8);
        let url = variables.fold(url.to_owned(), |url, (name, variable)| {
            url.replacen(
                &format!("{{{name}}}"),
                variable["default"].as_str().unwrap_or_default(),
                1,
            )
        });
        let path = url
            .split_once("//")
            .map_or(&*url, |(_, rest)| rest.find('/').map_or("", |at| &rest[at..]));
        let is_plain = path.starts_with('/')
            && path.chars().all(|c| c.is_ascii_graphic() && !"${?#".contains(c));
        if is_plain { path.trim_end_matches('/') } else { "" }.to_owned()
    }

    /// Follows `$ref` within the file, and takes the type of a nullable value.
    fn resolved(self, mut value: &'a Value) -> &'a Value {
        for _ in 0..8 {
            let target =
                value["$ref"].as_str().and_then(|it| self.0.pointer(it.strip_prefix('#')?));
            let nullable = match value["anyOf"].as_array().map(Vec::as_slice) {
                Some([one, other] | [other, one]) if other["type"] == "null" => Some(one),
                _ => None,
            };
            let Some(next) = target.or(nullable) else { break };
            value = next;
        }
        value
    }

    fn operation(self, path: &str, method: &str) -> Option<Operation<'a>> {
        let item = self.resolved(&self.0["paths"][path]);
        let operation = item.get(method)?;
        let parameters = [item, operation].into_iter().filter_map(|it| it["parameters"].as_array());
        let parameters: Vec<&Value> = parameters.flatten().map(|it| self.resolved(it)).collect();
        if parameters
            .iter()
            .any(|it| it["required"] == true && it["in"] != "path" && it["in"] != "body")
        {
            return None;
        }
        let request = parameters.iter().copied().find(|it| it["in"] == "body");
        let request = request.unwrap_or_else(|| self.resolved(&operation["requestBody"]));
        let response = ["200", "201", "202", "2XX", "default"]
            .into_iter()
            .find_map(|it| operation["responses"].get(it));
        let response = self.resolved(response.unwrap_or(&Value::Null));
        let json = |it: &'a Value| content(it, is_json).or(it.get("schema"));
        let is_text = |it: &Value| {
            ["text/plain", "application/octet-stream"]
                .iter()
                .any(|kind| it["content"].get(kind).is_some())
        };
        let examples = [
            &request["content"]["application/json"]["example"],
            &self.resolved(json(request).unwrap_or(&Value::Null))["example"],
        ];
        Some(Operation {
            is_asynchronous: operation["responses"].get("202").is_some(),
            example: examples.into_iter().find_map(Value::as_object),
            body: json(request),
            response: json(response),
            takes_text: is_text(request),
            returns_text: is_text(response) && json(response).is_none(),
            parameters,
        })
    }

    fn object(self, schema: &'a Value) -> Object<'a> {
        let (mut object, mut parts) = (Object::default(), vec![schema]);
        for _ in 0..MOST_SCHEMAS {
            let Some(part) = parts.pop().map(|part| self.resolved(part)) else { break };
            let fields = part["properties"].as_object().into_iter().flatten();
            object.fields.extend(
                fields.take(MOST_SCHEMAS).map(|(name, it)| (name.as_str(), self.resolved(it))),
            );
            let required = part["required"].as_array().into_iter().flatten();
            object.required.extend(required.take(MOST_SCHEMAS).filter_map(Value::as_str));
            parts.extend(part["allOf"].as_array().into_iter().flatten().take(MOST_SCHEMAS));
        }
        object
    }

    /// The object of a body, which may be in an envelope: its only field, or `data` unless the body has an id or a name itself.
    fn unwrapped(self, schema: &'a Value) -> Object<'a> {
        let outer = self.object(schema);
        let is_payload = |(name, schema): &(&str, &Value)| {
            type_of(schema) == Some("string") && (*name == "id" || UNIQUE.contains(name))
        };
        let envelope = match outer.fields[..] {
            [only] => Some(only),
            _ if outer.fields.iter().any(is_payload) => None,
            _ => outer.field("data").map(|data| ("data", data)),
        };
        let inner = envelope.map(|(name, it)| Object { envelope: Some(name), ..self.object(it) });
        inner.filter(|inner| !inner.fields.is_empty()).unwrap_or(outer)
    }

    /// Whether a short number is a valid text for it.
    fn is_free_text(self, schema: &'a Value) -> bool {
        let schema = self.resolved(schema);
        type_of(schema) == Some("string")
            && ["enum", "const", "format", "pattern"].iter().all(|key| schema.get(key).is_none())
            && schema["minLength"].as_u64().is_none_or(|least| least <= 1)
            && schema["maxLength"].as_u64().is_none_or(|most| most >= 8)
            && schema["readOnly"] != true
            && schema["writeOnly"] != true
    }

    /// A field of free text that all requests and the response have, and the pointer to it in the latter. It is
    /// not the path's `parameter`, which names the object.
    fn shared_field(
        self,
        requests: &[&'a Value],
        response: &'a Value,
        parameter: &str,
    ) -> Option<(&'a str, String)> {
        let response = self.unwrapped(response);
        let requests = Vec::from_iter(requests.iter().map(|schema| self.unwrapped(schema)));
        let is_written = |name: &&str| {
            let is_special = ["id", "key", "url", "email", "password", "slug", "type", "status"];
            *name != parameter
                && !is_special.iter().any(|end| name.to_lowercase().ends_with(end))
                && requests.iter().all(|it| it.field(name).is_some_and(|it| self.is_free_text(it)))
        };
        let names = response.fields.iter().map(|(name, _)| *name).filter(is_written);
        let name = names.min_by_key(|name| {
            FREE_TEXT.iter().position(|it| it == name).unwrap_or(FREE_TEXT.len())
        })?;
        Some((name, response.pointer(name)))
    }

    /// A body with `${value}` in `field` unless that is empty, and a valid value in each required one. `key` is the name of the path's
    /// parameter with its placeholder.
    fn body(self, schema: &'a Value, field: &str, key: Option<(&str, &str)>) -> Option<String> {
        let object = self.unwrapped(schema);
        // What differs between the objects that clients create.
        let unique = key.map_or("${value}", |(_, placeholder)| placeholder);
        let mut body =
            Map::from_iter((!field.is_empty()).then(|| (field.to_owned(), json!("${value}"))));
        // Descriptions often forget to require the name that the client chooses.
        let is_chosen = |name: &&str| {
            *name != "id" && object.field(name).is_some_and(|it| self.is_free_text(it))
        };
        let chosen = key.map(|(parameter, _)| parameter).filter(is_chosen);
        for name in object.required.iter().chain(&chosen).filter(|name| **name != field) {
            let schema = object.field(name)?;
            let value = match key.filter(|(parameter, _)| name == parameter || *name == "id") {
                _ if schema["readOnly"] == true => continue,
                Some((_, "${id}")) if type_of(schema) == Some("integer") => json!(NUMERIC_ID),
                Some((_, "${key}")) if !self.is_free_text(schema) => return None,
                Some((_, placeholder)) => json!(placeholder),
                None if self.may_be_unique(name, schema) => json!(format!("chaos-{unique}")),
                None => self.example(name, schema).filter(|it| !it.to_string().contains("${"))?,
            };
            body.insert((*name).to_owned(), value);
        }
        if body.keys().any(|name| name.contains("${")) {
            return None;
        }
        let fields = body.iter().map(|(name, value)| format!("{}: {value}", json!(name)));
        let text = format!("{{{}}}", Vec::from_iter(fields).join(", "));
        let text = match object.envelope {
            Some(name) if name.contains("${") => return None,
            Some(name) => format!("{{{}: {text}}}", json!(name)),
            None => text,
        };
        Some(text.replace(&json!(NUMERIC_ID).to_string(), "${id}"))
    }

    /// Whether it is a name that has room for a UUID.
    fn may_be_unique(self, name: &str, schema: &'a Value) -> bool {
        UNIQUE.iter().any(|end| name.to_lowercase().ends_with(end))
            && self.is_free_text(schema)
            && schema["maxLength"].as_u64().is_none_or(|most| most >= 48)
    }

    /// A value that the server should accept. There is none for a reference to another object.
    fn example(self, name: &str, schema: &'a Value) -> Option<Value> {
        if name.ends_with("_id") || name.ends_with("Id") {
            return None;
        }
        let stated = [
            &schema["const"],
            &schema["default"],
            &schema["example"],
            &schema["examples"][0],
            &schema["enum"][0],
        ];
        if let Some(stated) = stated.into_iter().find(|it| !it.is_null()) {
            return Some(stated.clone());
        }
        Some(match (type_of(schema)?, schema["format"].as_str()) {
            ("string", Some("date")) => json!("2030-01-01"),
            ("string", Some("date-time")) => json!("2030-01-01T00:00:00Z"),
            ("string", _) if self.is_free_text(schema) => json!("chaos"),
            ("integer" | "number", _) => {
                json!(schema["minimum"].as_i64().map_or(1, |least| least.max(1)))
            }
            ("boolean", _) => json!(false),
            ("array", _) if schema["minItems"].as_u64().is_none_or(|least| least == 0) => json!([]),
            ("object", _) if self.object(schema).required.is_empty() => json!({}),
            _ => return None,
        })
    }
}

fn is_job(name: &str) -> bool {
    JOBS.iter().any(|it| name.to_lowercase().contains(it))
}

/// In OpenAPI 3.1 a nullable type is a list.
fn type_of(schema: &Value) -> Option<&str> {
    let mut listed = schema["type"].as_array().into_iter().flatten().filter_map(Value::as_str);
    schema["type"].as_str().or_else(|| listed.find(|it| *it != "null"))
}

/// The schema of a request or a response for the first media type that fits, whatever its parameters are.
fn content(message: &Value, fits: fn(&str) -> bool) -> Option<&Value> {
    let mut all = message["content"].as_object()?.iter();
    all.find(|(kind, _)| fits(kind.split(';').next().unwrap_or_default().trim()))?.1.get("schema")
}

/// Springdoc describes JSON as `*/*`.
fn is_json(kind: &str) -> bool {
    ["application/json", "*/*"].contains(&kind) || kind.ends_with("+json")
}

/// A path with one parameter: the text before it, its name, and the text after it.
fn split(path: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = path.split_once('{')?;
    let (name, after) = rest.split_once('}')?;
    (!after.contains('{')).then_some((before, name, after))
}

/// A name as a segment of a JSON Pointer.
fn escaped(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

fn rule(name: &str, request: &str, pointers: &[(&str, &str)]) -> String {
    let more: String =
        pointers.iter().map(|(key, it)| format!(", {key}: {}", scalar(it))).collect();
    match pointers {
        [] => format!("{name}: {}", scalar(request)),
        _ => format!("{name}: {{ request: {}{more} }}", scalar(request)),
    }
}

#[cfg(test)]
mod tests {
    use super::{Description, parse};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const NOTES: &str = "
servers: [{ url: 'https://{host}/{v}/', variables: { host: { default: a.example }, v: { default: v1 } } }]
paths:
  /notes:
    get: { responses: { 200: { content: { application/json: { schema: { type: array, items: &note { $ref: '#/Note' } } } } } } }
    post: &write
      requestBody: &json { content: { application/json: { schema: *note } } }
      responses: { 201: *json }
  /notes/{note}:
    parameters: [{ name: note, in: path, required: true, schema: { type: string } }]
    get: { responses: { 200: *json } }
    put: *write
Note:
  allOf: [{ $ref: '#/Note' }]
  required: [id, kind, done]
  properties:
    id: { type: integer, readOnly: true }
    kind: { type: string, enum: [it's] }
    done: { type: boolean }
    name: { type: string }
    text: { anyOf: [{ type: string }, { type: 'null' }] }";

    const README: &str = "$ curl https://a.example/jobs/1 -d '{}'
$ curl -X POST http://localhost:80/jobs \\\n  --data '{\"size\": 2}'";

    fn rules(text: &str) -> Option<Vec<String>> {
        Description(&parse(text).ok()?)
            .clients(README)
            .into_iter()
            .next()
            .map(|client| client.rules)
    }

    #[test]
    fn each_shape_of_resource_gets_its_rules() {
        let body = r#"{"done": false, "kind": "it''s", "text": "${value}"}"#;
        let created = [
            format!("create: {{ request: 'POST /v1/notes {body}', id: /id }}"),
            "get: { request: 'GET /v1/notes/${id}', value: /text }".to_owned(),
            format!("put: 'PUT /v1/notes/${{id}} {body}'"),
        ];
        assert_eq!(rules(NOTES).unwrap(), created);
        let named = created[1..].iter().map(|rule| rule.replace("${id}", "${key}"));
        assert_eq!(rules(&NOTES.replace("post:", "x-post:")).unwrap(), Vec::from_iter(named));
        let listed = [
            format!("add: 'POST /v1/notes {body}'"),
            "list: { request: 'GET /v1/notes', each: /text }".to_owned(),
        ];
        assert_eq!(rules(&NOTES.replace("put:", "delete:")).unwrap(), listed);
    }

    #[test]
    fn an_object_that_cannot_be_changed_or_listed_is_submitted_and_confirmed() {
        let fixed = NOTES.replace("put:", "delete:").replacen("get:", "x-get:", 1);
        let until = "confirm: { request: 'GET /v1/notes/${id}', until: { /text: '${value}' } }";
        assert_eq!(rules(&fixed).unwrap()[1], until);
    }

    #[test]
    fn bodies_may_be_wrapped_and_titles_differ() {
        let text = "
swagger: '2.0'
basePath: /api
paths:
  /posts:
    post:
      parameters: [{ in: body, schema: { properties: { post: { required: [title], properties: &fields { title: &text { type: string }, body: *text } } } } }]
      responses: { 201: &one { schema: { properties: { post: { properties: { id: {}, slug: *text, body: *text } } } } } }
  /posts/{post_slug}:
    get: { responses: { 200: *one } }
    put: { parameters: [{ in: body, schema: { properties: { post: { properties: *fields } } } }] }";
        let wanted = [
            r#"create: { request: 'POST /api/posts {"post": {"body": "${value}", "title": "chaos-${key}"}}', id: /post/slug }"#,
            "get: { request: 'GET /api/posts/${id}', value: /post/body }",
            r#"put: 'PUT /api/posts/${id} {"post": {"body": "${value}"}}'"#,
        ];
        assert_eq!(rules(text).unwrap(), wanted);
        let list = NOTES.replace("put:", "delete:").replace(
            "{ type: array, items: &note { $ref: '#/Note' } }",
            "{ properties: { notes: { items: &note { $ref: '#/Note' } } } }",
        );
        let wanted = "list: { request: 'GET /v1/notes', value: /notes, each: /text }";
        assert_eq!(rules(&list).unwrap()[1], wanted);
    }

    #[test]
    fn an_order_is_confirmed_by_a_state_that_only_the_server_sets() {
        let text = "
swagger: '2.0'
paths:
  /orders:
    post:
      parameters: [{ in: body, schema: { properties: { note: { type: string } } } }]
      responses: { 201: &order { schema: { properties: { id: {}, note: { type: string }, status: { enum: [pending, done] } } } } }
  /orders/{id}: { get: { responses: { 200: *order } } }";
        assert!(rules(text).unwrap()[1].ends_with("until: { /status: done } }"));
        let settable = text.replacen("note: {", "status: { enum: [pending, done] }, note: {", 1);
        assert!(rules(&settable).unwrap()[1].ends_with("until: { /note: '${value}' } }"));
    }

    #[test]
    fn a_job_is_confirmed_when_it_is_done() {
        let text = "
paths:
  /jobs: { post: { requestBody: &any { content: { application/json: { schema: {} } } }, responses: { 201: *any } } }
  /jobs/{jobId}: { get: { responses: { 200: *any } } }";
        let found = rules(text).unwrap();
        assert_eq!(found[0], r#"submit: { request: 'POST /jobs {"size":2}', id: /jobId }"#);
        assert!(found[1].contains("until: '(?i)(status|state)"), "{found:?}");
        let schema = "schema: { properties: { job_id: {}, state: { enum: [new, DONE] } } }";
        let found = rules(&text.replace("schema: {}", schema)).unwrap();
        assert_eq!(found[0], "submit: { request: 'POST /jobs {}', id: /job_id }");
        assert!(found[1].ends_with("until: { /state: DONE } }"), "{found:?}");
    }

    #[test]
    fn json_may_be_declared_in_other_ways() {
        for (old, new) in [
            ("application/json", "'*/*'"),
            ("application/json", "'application/json; charset=utf-8'"),
            ("application/json", "application/hal+json"),
            ("anyOf: [{ type: string }, { type: 'null' }]", "type: ['null', string]"),
        ] {
            assert_eq!(rules(&NOTES.replace(old, new)), rules(NOTES), "{new}");
        }
    }

    #[test]
    fn the_name_of_an_object_is_not_its_value() {
        let found = rules(&NOTES.replace("{note}", "{text}")).unwrap();
        assert!(
            found[0].contains(r#""name": "${value}", "text": "${key}"}', id: /text"#),
            "{found:?}"
        );
        assert!(found[2].contains(r#""name": "${value}", "text": "${id}"}"#), "{found:?}");
    }

    #[test]
    fn what_would_not_work_is_not_proposed() {
        let paged = "get: { parameters: [{ name: page, in: query }], responses: { 200: { content";
        for changes in [
            &[
                ("put:", "delete:"),
                ("/{note}", "/{a}/b"),
                ("get: { responses: { 200: { content", paged),
            ][..],
            &[("post:", "x-post:"), ("schema: { type: string }", "schema: { type: integer }")],
            &[("post:", "x-post:"), ("{ type: string }", "{ type: string, format: uuid }")],
            &[("done", "owner_id")],
            &[
                ("done", "password"),
                ("put:", "delete:"),
                ("/notes:\n    get:", "/notes:\n    x-get:"),
            ],
            &[("it's", "'${key}'")],
        ] {
            let text =
                changes.iter().fold(NOTES.to_owned(), |text, (old, new)| text.replace(old, new));
            assert!(parse(&text).is_ok() && rules(&text).is_none(), "{changes:?}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_name_gives_rules_that_are_yaml(name in r#"[a~/'"\\ #:{}$\n]{1,6}"#) {
            let named = NOTES.replace(" text:", &format!(" {}:", serde_json::json!(name))).replace("name: {", "x: { enum: [],");
            let Some(rules) = rules(&named) else {
                prop_assert!(name.contains("${"), "no rules");
                return Ok(());
            };
            let rules = parse(&rules.join("\n")).unwrap();
            let body = rules["put"].as_str().unwrap().splitn(3, ' ').nth(2).unwrap();
            let body: serde_json::Value = serde_json::from_str(body).unwrap();
            prop_assert_eq!(body.pointer(rules["get"]["value"].as_str().unwrap()).unwrap(), "${value}");
        }
    }
}
