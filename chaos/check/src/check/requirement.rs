//! What a target must offer so that a property can be checked on it.

use super::Property;
use chaos_checker::transactions::Level;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Requirement {
    None,
    /// The target's clients must use one of these APIs.
    Api(&'static [&'static str]),
    /// The target must be a protocol in Rust, because no other node reports the state that the property reads.
    Protocol,
}

impl Requirement {
    pub fn of(property: Property) -> Requirement {
        Requirement::Api(match property.name() {
            "same-answer" => &["echo"],
            "same-set" => &["set", "g-set", "broadcast", "log"],
            "same-sum" => &["counter", "g-counter", "pn-counter"],
            "record-append" => &["records"],
            "offsets" => &["kafka"],
            "queue-delivery" | "queue-once" | "queue-order" => &["queue", "pop-queue"],
            "confirmation" => &["submit"],
            "mutual-exclusion" | "lock-liveness" => &["lock", "fenced-lock"],
            "transfers" | "constant-total" => &["bank"],
            level if level.parse::<Level>().is_ok() => &["txn", "rw-txn"],
            "leader-append-only"
            | "log-matching"
            | "leader-completeness"
            | "commit-rule"
            | "state-machine-safety"
            | "log-durability"
            | "one-value"
            | "lease-exclusive"
            | "lease-fencing" => return Requirement::Protocol,
            _ if property.is_general() => return Requirement::None,
            _ => return Requirement::Protocol,
        })
    }

    /// Says whether the property can be checked on a user's program, as a cell of a table in the manual.
    pub fn for_programs(self) -> String {
        match self {
            Requirement::None => "yes".to_owned(),
            Requirement::Api(names) => format!("with the `api` `{}`", names.join("` or `")),
            Requirement::Protocol => "no".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Property, Requirement};
    use chaos_node::APIS;

    #[test]
    fn each_api_can_have_its_default_checks_and_each_named_api_exists() {
        for property in Property::all() {
            let mut users = APIS.iter().filter(|api| api.checks.contains(&property.name()));
            match Requirement::of(*property) {
                Requirement::None => {}
                Requirement::Protocol => assert!(users.next().is_none(), "{property}"),
                Requirement::Api(names) => {
                    assert!(users.all(|api| names.contains(&api.name)), "{property}");
                    let exists = |name: &&str| APIS.iter().any(|api| api.name == *name);
                    assert!(names.iter().all(exists), "{property}");
                }
            }
        }
    }
}
