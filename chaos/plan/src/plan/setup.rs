//! The key `setup`: commands and requests that prepare a cluster once for each boot.

use super::http::{Condition, DetailedRule, Locator};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A request such as `POST /users {"name": "test"}`, or a map with `request` or `run`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a request such as `POST /users`, or a map with `request` or `run`, and any of `in`, `capture`, `ok`, `headers` and `login`"
)]
pub enum SetupStep {
    Request(String),
    Detailed(DetailedStep),
}

/// A request or a command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct DetailedStep {
    /// The method, the path and an optional body. A status of 400 or above fails the step.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<String>,
    /// A shell command that must exit with 0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The service, role or node that gets the request or runs the command. By default requests go where those of
    /// clients go, and commands run on the host.
    #[serde(rename = "in", skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Values to extract from the response or output. With `{ token: /token }`, later steps and rules can use
    /// `${token}`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub capture: BTreeMap<String, Locator>,
    /// The condition that the response or output must meet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ok: Option<Condition>,
    /// More headers for this request.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// Whether the step is repeated when the login expires: true by default for steps that obtain the token or cookies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub login: Option<bool>,
}

impl SetupStep {
    pub fn detailed(&self) -> Cow<'_, DetailedStep> {
        match self {
            SetupStep::Request(request) => Cow::Owned(DetailedStep {
                request: Some(request.clone()),
                ..DetailedStep::default()
            }),
            SetupStep::Detailed(step) => Cow::Borrowed(step),
        }
    }

    pub fn details(&self) -> Option<&DetailedStep> {
        if let SetupStep::Detailed(step) = self { Some(step) } else { None }
    }

    /// The step's request and headers, which may contain placeholders.
    pub fn texts(&self) -> Vec<&String> {
        match self {
            SetupStep::Request(request) => vec![request],
            SetupStep::Detailed(step) => step.request.iter().chain(step.headers.values()).collect(),
        }
    }
}

impl DetailedStep {
    /// Converts the setup step to a request rule. For a step that runs a command, the rule's request is empty.
    pub fn rule(&self) -> DetailedRule {
        DetailedRule {
            request: self.request.clone().unwrap_or_default(),
            capture: self.capture.clone(),
            ok: self.ok.clone(),
            headers: self.headers.clone(),
            ..DetailedRule::default()
        }
    }
}
