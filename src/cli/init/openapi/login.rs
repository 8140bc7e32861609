//! Proposes the steps that create a user and log in, and the header that carries the token.

use super::super::candidate::Candidate;
use super::description::{Description, Object, content, is_json};
use chaos::plan::http::Locator;
use chaos::plan::setup::{DetailedStep, SetupStep};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};

/// Words in paths, the likeliest first.
const LOGIN: [&str; 6] = ["login", "signin", "sign-in", "token", "session", "authenticate"];
const SIGNUP: [&str; 5] = ["signup", "sign-up", "register", "registration", "users"];
const OTHER: [&str; 5] = ["reset", "recover", "refresh", "change", "private"];
const TOKENS: [&str; 6] = ["access_token", "accessToken", "token", "access", "auth_token", "jwt"];

const IN_FORM: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'@');

const NAME: &str = "chaos";
const EMAIL: &str = "chaos@example.com";
const PASSWORD: &str = "Chaos-test-2030";

/// A `POST` whose body has a password.
struct Form<'a> {
    path: &'a str,
    operation: &'a Value,
    is_json: bool,
    object: Object<'a>,
}

impl<'a> Description<'a> {
    pub(super) fn login(self, notes: &mut Vec<String>) -> Option<Candidate> {
        let schemes = [&self.0["components"]["securitySchemes"], &self.0["securityDefinitions"]];
        let schemes = schemes.into_iter().find_map(Value::as_object)?;
        let Some(login) = self.form(&LOGIN, "") else {
            notes.push(
                "the API has authentication: if these requests need it, add `headers`".into(),
            );
            return None;
        };
        let is_open =
            |form: &Form<'_>| form.operation["security"].as_array().is_none_or(Vec::is_empty);
        let signup = self.form(&SIGNUP, login.path).filter(is_open);
        if signup.is_none() {
            notes.push("the API has no registration: write an existing user into `setup`".into());
        }
        // OAuth calls it `username` even if accounts have only an address.
        let name = if signup.as_ref().is_some_and(|it| it.object.field("username").is_none()) {
            EMAIL
        } else {
            NAME
        };
        let mut steps =
            Vec::from_iter(signup.map(|form| SetupStep::Request(self.request(&form, name))));
        let (request, token) = (self.request(&login, name), self.token(&login));
        steps.push(SetupStep::Detailed(DetailedStep {
            request: Some(request),
            capture: [("token".to_owned(), Locator::Text(token))].into(),
            ..DetailedStep::default()
        }));
        let is_bearer =
            schemes.values().any(|it| it["type"] == "oauth2" || it["scheme"] == "bearer");
        let own =
            schemes.values().find(|it| it["in"] == "header").and_then(|it| it["name"].as_str());
        let (header, value) = match own.filter(|_| !is_bearer) {
            None => ("Authorization", "Bearer ${token}"),
            Some("Authorization") => ("Authorization", "Token ${token}"),
            Some(name) => (name, "${token}"),
        };
        let headers = [(header.to_owned(), value.to_owned())].into();
        Some(Candidate { setup: steps, headers, ..Candidate::default() })
    }

    fn form(self, words: &[&str], except: &str) -> Option<Form<'a>> {
        let fits = |path: &&str, word: &str| {
            let lower = path.to_lowercase();
            *path != except
                && !path.contains('{')
                && lower.contains(word)
                && !OTHER.iter().any(|it| lower.contains(it))
        };
        let mut paths =
            words.iter().flat_map(|word| self.paths().filter(move |path| fits(path, word)));
        paths.find_map(|path| {
            let operation = self.resolved(&self.0["paths"][path]).get("post")?;
            let request = self.resolved(&operation["requestBody"]);
            let json = content(request, is_json).or_else(|| self.operation(path, "post")?.body);
            let schema = json.or_else(|| content(request, |it| it.ends_with("form-urlencoded")));
            let object = schema.map_or_else(|| self.form_data(operation), |it| self.unwrapped(it));
            object.field("password")?;
            Some(Form { path, operation, is_json: json.is_some(), object })
        })
    }

    /// Swagger 2 lists the fields of a form as parameters.
    fn form_data(self, operation: &'a Value) -> Object<'a> {
        let mut object = Object::default();
        let all = operation["parameters"].as_array().into_iter().flatten();
        for field in all.map(|it| self.resolved(it)).filter(|it| it["in"] == "formData") {
            let name = field["name"].as_str().unwrap_or_default();
            object.fields.push((name, field));
            object.required.extend((field["required"] == true).then_some(name));
        }
        object
    }

    fn request(self, form: &Form<'a>, user: &str) -> String {
        let value = |&(name, schema): &(&str, &'a Value)| {
            let value = match name {
                "email" => json!(EMAIL),
                "username" | "login" | "user" => json!(user),
                "grant_type" => json!("password"),
                _ if name.to_lowercase().contains("password") => json!(PASSWORD),
                _ if form.object.required.contains(&name) => self.example(name, schema)?,
                _ => return None,
            };
            Some((name.to_owned(), value))
        };
        let fields: Map<String, Value> = form.object.fields.iter().filter_map(value).collect();
        let encoded = |(name, value): (&String, &Value)| {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            format!("{name}={}", utf8_percent_encode(&text, IN_FORM))
        };
        let body = match form.object.envelope {
            _ if !form.is_json => Vec::from_iter(fields.iter().map(encoded)).join("&"),
            Some(name) => json!({ name: fields }).to_string(),
            None => Value::from(fields).to_string(),
        };
        // The description must not name a variable of the environment.
        format!("POST {}{} {body}", self.base(), form.path).replace("${", "$ {")
    }

    /// The pointer to the token in the response.
    fn token(self, login: &Form<'a>) -> String {
        let found = self.operation(login.path, "post").and_then(|post| {
            let object = self.unwrapped(post.response?);
            Some(object.pointer(TOKENS.into_iter().find(|name| object.field(name).is_some())?))
        });
        found.unwrap_or_else(|| format!("/{}", TOKENS[0]))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Description, parse};
    use crate::cli::init::yaml::flow;

    #[test]
    fn a_user_registers_with_json_and_logs_in_with_a_form() {
        let text = "
components: { securitySchemes: { a: { type: oauth2 } } }
paths:
  /users/: { post: { security: [a: []], requestBody: &new { content: { application/json: { schema: { properties: { email: {}, password: {} } } } } } } }
  /users/signup: { post: { requestBody: *new } }
  /login/token:
    post:
      requestBody: { content: { application/x-www-form-urlencoded: { schema: { properties: { username: {}, password: {} } } } } }
      responses: { 200: { content: { application/json: { schema: { properties: { data: { properties: { jwt: {} } } } } } } } }";
        let login = Description(&parse(text).unwrap()).login(&mut Vec::new()).unwrap();
        let steps = [
            r#"'POST /users/signup {"email":"chaos@example.com","password":"Chaos-test-2030"}'"#,
            "{ request: 'POST /login/token password=Chaos-test-2030&username=chaos@example.com', capture: { token: /data/jwt } }",
        ];
        assert_eq!(flow(&login.workload()["target"]["setup"]), format!("[{}]", steps.join(", ")));
        assert_eq!(login.headers["Authorization"], "Bearer ${token}");
    }

    #[test]
    fn swagger_2_has_its_forms_in_parameters() {
        let text = "
securityDefinitions: { a: { type: apiKey, in: header, name: X-Key } }
paths: { /login: { post: { parameters: [{ in: formData, name: username }, { in: formData, name: password }] } } }";
        let login = Description(&parse(text).unwrap()).login(&mut Vec::new()).unwrap();
        assert!(
            flow(&login.workload())
                .contains("'POST /login password=Chaos-test-2030&username=chaos'")
        );
    }
}
