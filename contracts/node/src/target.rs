//! The interface of a system under test.

use crate::{KEY_VALUE, Mark, Nanos, Node, NodeId, OperationId, Profile, Promise, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A system under test.
pub trait Target: Sync {
    /// Its name in workloads.
    fn name(&self) -> &'static str;

    /// A description in one line.
    fn about(&self) -> &'static str {
        ""
    }

    /// The bugs that can be switched on, to test whether the tool finds them. No other name ever
    /// reaches [`Target::node`].
    fn mutants(&self) -> Vec<Mutant> {
        Vec::new()
    }

    /// The paths that its nodes mark, so that a campaign can name those that it has never reached: see
    /// [`crate::marks!`].
    fn marks(&self) -> Vec<Mark> {
        Vec::new()
    }

    /// The default operations and checks of a workload for this target. A key/value store unless
    /// overridden.
    fn profile(&self) -> Profile {
        KEY_VALUE
    }

    /// Properties that hold only while an option is on, with that option. A workload that names no
    /// checks leaves such a property out of runs in which the option is false.
    fn conditions(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }

    /// The smallest cluster that works. Workloads with fewer nodes are rejected, and shrinking does
    /// not go below it.
    fn min_nodes(&self) -> u16 {
        1
    }

    /// Options with values that make a node run other code than its defaults do, such as a small limit
    /// that would otherwise never be reached. Unless the workload sets such an option, each seed draws
    /// one of its values or the default. Nodes must keep all their promises with each of them.
    fn variety(&self) -> Vec<(&'static str, Vec<Value>)> {
        Vec::new()
    }

    /// Options of the [variety](Target::variety) that together make a recovery slow, each set with the time that it adds.
    /// The `recovery` of a run grows by that time if its seed has sampled them all.
    fn slow_variety(&self) -> &'static [(&'static [&'static str], crate::Nanos)] {
        &[]
    }

    /// The default of the workload's `settle`: how long after the last fault its nodes may need to agree.
    fn settle(&self) -> crate::Nanos {
        crate::Nanos::ZERO
    }

    /// Creates a node that is not started yet. It must depend on the configuration only.
    ///
    /// # Errors
    /// If an option is unknown, or its value makes no sense.
    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError>;

    /// Checks a node's configuration. Override it if creating a node is not the simplest way.
    ///
    /// # Errors
    /// As [`Target::node`].
    fn check(&self, config: &NodeConfig) -> Result<(), ConfigError> {
        self.node(config).map(drop)
    }

    /// Its own words for those that reports would use, such as `("term", "epoch")`. Reports speak of a `leader`, a
    /// `candidate`, a `follower` and a `term`, and of the `resource` and the `epoch` of a lease.
    fn vocabulary(&self, options: &Options) -> &'static [(&'static str, &'static str)] {
        let _ = options;
        &[]
    }

    /// Describes a message between nodes in one line for logs and pages: `t3 RequestVote last=4@2`.
    /// `None` if the bytes are not a message, or the target describes none.
    ///
    /// A story reads these fields from the line: the first word without digits is the kind, `t3` or `e3` is the term or
    /// epoch, `4@2` is entry 4 of term 2, and `c1@v2` is version 2 of the leased resource 1.
    fn describe(&self, message: &[u8]) -> Option<String> {
        let _ = message;
        None
    }

    /// Describes the result of an operation for a story, such as `token 7`. `None` if the value speaks for itself.
    fn describe_result(&self, function: &str, result: &Value) -> Option<String> {
        let _ = (function, result);
        None
    }

    /// The rule that this value of an option adds to the protocol, for a story. `None` if its name says enough.
    fn describe_option(&self, name: &str, value: &Value) -> Option<&'static str> {
        let _ = (name, value);
        None
    }

    /// The names of its timers for a story, in the order of their numbers.
    fn timers(&self) -> &'static [&'static str] {
        &[]
    }

    /// The client operations that a message between nodes carries, so that pages can follow an
    /// operation through the cluster.
    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        let _ = message;
        Vec::new()
    }

    /// Passes what the sender promises with a message to `promise`, such as its vote or the entries that it
    /// acknowledges. The property `promises` compares that with what the node
    /// [recalls](crate::Context::recall) after a restart. So it finds a reply that was sent before its fsync.
    fn implies(
        &self,
        link: (NodeId, NodeId),
        message: &[u8],
        promise: &mut dyn FnMut(Promise<'_>),
    ) {
        let _ = (link, message, promise);
    }
}

/// A bug that can be switched on by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mutant {
    /// Its name, such as `forget-vote`.
    pub name: &'static str,
    /// The mistake in one line.
    pub about: &'static str,
}

/// The configuration of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeConfig {
    /// This node.
    pub id: NodeId,
    /// All nodes of the cluster including this one, in order.
    pub nodes: Vec<NodeId>,
    /// The bug to switch on, or `None` for the correct system.
    #[serde(default)]
    pub mutant: Option<String>,
    /// The target's own settings.
    #[serde(default)]
    pub options: Options,
}

impl NodeConfig {
    /// Whether this bug is switched on.
    #[must_use]
    pub fn has(&self, mutant: Mutant) -> bool {
        self.mutant.as_deref() == Some(mutant.name)
    }
}

/// A mistake in a node's configuration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The target has no such option.
    #[error("unknown option `{key}`, expected one of: {}", .known.join(", "))]
    UnknownOption {
        /// The unknown option.
        key: String,
        /// The options of the target.
        known: Vec<&'static str>,
    },
    /// The option's value is invalid.
    #[error("option `{key}`: expected {expected}, found {found}")]
    BadOption {
        /// The option.
        key: String,
        /// A description of valid values.
        expected: String,
        /// The invalid value.
        found: Value,
    },
    /// The target has no such mutant.
    #[error("unknown mutant `{name}`, expected one of: {}", if .known.is_empty() { "none".to_owned() } else { .known.join(", ") })]
    UnknownMutant {
        /// The unknown mutant.
        name: String,
        /// The mutants of the target.
        known: Vec<&'static str>,
    },
}

/// A target's settings by name, as in a workload: a time is a text such as `50ms`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Options(pub BTreeMap<String, Value>);

impl Options {
    /// Rejects unknown options.
    ///
    /// # Errors
    /// On the first unknown option.
    pub fn known(&self, known: &[&'static str]) -> Result<(), ConfigError> {
        match self.0.keys().find(|key| !known.contains(&key.as_str())) {
            Some(key) => {
                Err(ConfigError::UnknownOption { key: key.clone(), known: known.to_vec() })
            }
            None => Ok(()),
        }
    }

    /// A whole number of at least `least`.
    ///
    /// # Errors
    /// If the option is set to anything else.
    pub fn number(&self, key: &str, least: u64, default: u64) -> Result<u64, ConfigError> {
        match self.0.get(key) {
            None => Ok(default),
            Some(Value::Int(number)) if u64::try_from(*number).is_ok_and(|n| n >= least) => {
                Ok(number.unsigned_abs())
            }
            Some(found) => Err(self.bad(key, "a larger whole number", found)),
        }
    }

    /// A positive duration.
    ///
    /// # Errors
    /// If the option is set to anything else.
    pub fn time(&self, key: &str, default: Nanos) -> Result<Nanos, ConfigError> {
        match self.0.get(key) {
            None => Ok(default),
            Some(found) => match found.as_text().and_then(|text| text.parse().ok()) {
                Some(time) if time > Nanos::ZERO => Ok(time),
                Some(_) | None => Err(self.bad(key, "a time, such as 50ms", found)),
            },
        }
    }

    /// A boolean.
    ///
    /// # Errors
    /// If the option is set to anything else.
    pub fn flag(&self, key: &str, default: bool) -> Result<bool, ConfigError> {
        match self.0.get(key) {
            None => Ok(default),
            Some(Value::Bool(yes)) => Ok(*yes),
            Some(found) => Err(self.bad(key, "true or false", found)),
        }
    }

    /// The place of a text in a list of possible ones: the first by default.
    ///
    /// # Errors
    /// If the option is set to anything else.
    pub fn one_of(&self, key: &str, known: &[&str]) -> Result<usize, ConfigError> {
        let Some(found) = self.0.get(key) else { return Ok(0) };
        let text = match found {
            // YAML takes these words for truth values.
            Value::Bool(true) => Some("on"),
            Value::Bool(false) => Some("off"),
            _ => found.as_text(),
        };
        let place = text.and_then(|text| known.iter().position(|word| *word == text));
        place.ok_or_else(|| self.bad(key, &format!("one of: {}", known.join(", ")), found))
    }

    fn bad(&self, key: &str, expected: &str, found: &Value) -> ConfigError {
        ConfigError::BadOption {
            key: key.to_owned(),
            expected: expected.to_owned(),
            found: found.clone(),
        }
    }
}
