//! A node cannot resolve the names of other nodes.
//!
//! A lookup **may** fail with SERVFAIL, or get no response until the fault ends or the resolver gives up. The fault
//! **never** returns a wrong address, hides the node's own name or `localhost`, or touches open connections.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Kind, NodeSpec, Strikes};
use chaos_notation::{Diagnostic, Spanned};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "dns",
    about: "lookups of the names of other nodes fail or hang",
    by_default: false,
    outage: None,
};

const VICTIMS: [NodeSpec; 2] = [NodeSpec::One, NodeSpec::All];

keys! {
    /// Makes lookups of host names fail. It has an effect only if a node looks up a name meanwhile.
    pub struct DnsFile, lasts 500 ms {
        /// The affected nodes: `[one, all]` by default.
        victims: Option<Victims>,
        /// The failures to sample from: both by default.
        kinds: Option<Spanned<Vec<DnsFailure>>>,
    }
}

/// How lookups fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DnsFailure {
    /// The name server responds with SERVFAIL.
    Fail,
    /// It responds only when the fault ends.
    Hang,
}

impl Keys for DnsFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let kinds = reader.list("kinds", self.kinds, &[DnsFailure::Fail, DnsFailure::Hang])?;
        let victims = reader.victims(self.victims, &VICTIMS)?;
        Ok(Draw::new(move |rng| Dns {
            victims: one_of(&victims, rng),
            failure: one_of(&kinds, rng),
        }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dns {
    pub victims: NodeSpec,
    pub failure: DnsFailure,
}

impl Strikes for Dns {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let what = match self.failure {
            DnsFailure::Fail => "dns: lookups fail on",
            DnsFailure::Hang => "dns: lookups hang on",
        };
        strike.trouble(self.victims, Trouble::Dns(self.failure), what)
    }

    fn keys(&self) -> Option<Vec<String>> {
        Some(vec![format!("kinds: [{}]", serde_json::json!(self.failure).as_str()?)])
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Dns(self.failure))
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }
}
