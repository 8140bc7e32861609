//! The shapes of resources, and the HTTP rules for each.
//!
//! Rules need a resource whose text a client can write and read back. In order of preference:
//!
//! 1. `GET` and `PUT` or `PATCH` of `/notes/{id}`, with `POST /notes` to create it;
//! 2. `GET` and `PUT` of `/notes/{name}`, where the client chooses the name;
//! 3. `POST` and `GET` of `/notes`, if that lists all of them;
//! 4. `POST /orders` and `GET /orders/{id}`, as `submit` and `confirm`.

use super::super::candidate::{Api, Candidate, DONE, field_is, rule};
use super::description::{Description, Operation, escaped};
use super::readme;
use chaos::plan::http::{Condition, DetailedRule, Locator};
use serde_json::Value;

/// Resources that are accepted first and done later.
const JOBS: [&str; 2] = ["job", "task"];

impl<'a> Description<'a> {
    /// The first resource of each shape.
    pub(super) fn clients(self, readme: &str) -> Vec<Candidate> {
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
        let created = post.response.map_or_default(|it| self.unwrapped(it));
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
    fn submitted(self, path: &str, readme: &str) -> Option<Vec<Candidate>> {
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
        let stored = shown.map(|(_, pointer)| field_is(&pointer, "${value}"));
        let is_described = get.response.is_some_and(|it| !self.unwrapped(it).fields.is_empty());
        let conditions = match self.done(get.response) {
            Some(done) if post.is_asynchronous || is_job(before) => vec![Some(done)],
            // It may wait for a person, which only a trial shows.
            Some(done) if is_described && self.done(Some(schema)).as_ref() != Some(&done) => {
                vec![Some(done), stored]
            }
            _ => vec![stored],
        };
        let submit =
            DetailedRule { id: Some(id), ..post.rule(&format!("POST {base}{parent} {body}")) };
        let client = |until| {
            let confirm =
                DetailedRule { until, ..get.rule(&format!("GET {base}{before}${{id}}{after}")) };
            Candidate::http(Api::Submit, [("submit", submit.clone()), ("confirm", confirm)])
        };
        Some(conditions.into_iter().map(client).collect())
    }

    /// The condition that a job is done, if its response is not described or lists such a state.
    fn done(self, response: Option<&'a Value>) -> Option<Condition> {
        let object = response.map_or_default(|it| self.unwrapped(it));
        if object.fields.is_empty() {
            return Some(Condition::Pattern(format!(
                r#"(?i)(status|state)": *"({})""#,
                DONE.join("|")
            )));
        }
        object.fields.iter().find_map(|(name, schema)| {
            let mut states = schema["enum"].as_array()?.iter().filter_map(Value::as_str);
            let done = states.find(|state| DONE.contains(&state.to_lowercase().as_str()))?;
            Some(field_is(&object.pointer(name), done))
        })
    }

    fn created(self, path: &str) -> Option<Candidate> {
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
        let create = DetailedRule { id: Some(id), ..post.rule(&create) };
        let get = get.read(&item, Some(pointer));
        let put = put.rule(&format!("{} {item} {body}", method.to_uppercase()));
        Some(Candidate::http(Api::Kv, [("create", create), ("get", get), ("put", put)]))
    }

    fn named(self, path: &str) -> Option<Candidate> {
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
        let (write, pointer) = if put.takes_text && get.returns_text {
            (format!("PUT {item}"), None)
        } else {
            let (field, pointer) = self.shared_field(&[put.body?], get.response?, parameter)?;
            let body = self.body(put.body?, field, Some((parameter, "${key}")))?;
            (format!("PUT {item} {body}"), Some(pointer))
        };
        Some(Candidate::http(
            Api::Kv,
            [("get", get.read(&item, pointer)), ("put", put.rule(&write))],
        ))
    }

    fn listed(self, path: &str) -> Option<Candidate> {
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
        let list = DetailedRule { each: Some(pointer), ..get.read(&path, place) };
        Some(Candidate::http(Api::Set, [("add", post.rule(&add)), ("list", list)]))
    }
}

fn is_job(name: &str) -> bool {
    JOBS.iter().any(|it| name.to_lowercase().contains(it))
}

/// A path with one parameter: the text before it, its name, and the text after it.
fn split(path: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = path.split_once('{')?;
    let (name, after) = rest.split_once('}')?;
    (!after.contains('{')).then_some((before, name, after))
}

impl Operation<'_> {
    fn rule(&self, request: &str) -> DetailedRule {
        DetailedRule { headers: self.headers.clone(), ..rule(request) }
    }

    fn read(&self, path: &str, pointer: Option<String>) -> DetailedRule {
        DetailedRule { value: pointer.map(Locator::Text), ..self.rule(&format!("GET {path}")) }
    }
}

#[cfg(test)]
mod tests {
    use super::super::parse;
    use super::Description;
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
            .map(|client| client.checks())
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
    fn a_required_header_is_sent_or_named_as_the_obstacle() {
        let with = |name| {
            NOTES.replace(
                "&write",
                &format!(
                    "&write\n      parameters: [{{ name: {name}, in: header, required: true }}]"
                ),
            )
        };
        assert!(
            rules(&with("Idempotency-Key")).unwrap()[0]
                .contains("headers: { Idempotency-Key: '${request_id}' }")
        );
        assert_eq!(rules(&with("X-Tenant")), None);
        assert!(
            Description(&parse(&with("X-Tenant")).unwrap())
                .obstacle()
                .unwrap()
                .contains("`X-Tenant` of `POST /notes`")
        );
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
