//! `unique-ids`: a generator of ids.

use super::{Api, Operation, Profile, Returns};

/// A generator of ids, at any node, that never returns one twice.
pub const UNIQUE_IDS: Profile = Profile {
    name: "unique-ids",
    operations: &[Operation { anywhere: true, ..Operation::read("generate", 100) }],
    read: "generate",
    write: None,
    model: Some("unique-ids"),
    checks: &["linearizable", "no-crash", "recovery"],
    spare: None,
};

pub(super) const APIS: &[Api] =
    &[Api { creating: &["generate"], ..Api::new(UNIQUE_IDS, &[("generate", Returns::Text)]) }];
