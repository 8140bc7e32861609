//! Facts as the public API shows them.

use crate::check::{Property, Status, check};
use chaos_checker::Budget;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::notes::{self, Note};
use chaos_plan::facts::stored::to_public;
use chaos_property::{Definition, Verdict};

fn recorded() -> Recorded {
    notes::execution(&[Note::Stalled(Nanos(1)), Note::ClientHung(2)])
}

#[test]
fn a_property_of_a_user_sees_facts_as_notes() {
    static OWN: Definition = Definition {
        name: "own",
        about: "",
        demands: "",
        source: "",
        timed: false,
        check: |run| {
            assert_eq!(run.execution.trace.len(), 2);
            assert_eq!(run.execution.trace, to_public(&recorded()).trace);
            Verdict::Valid
        },
    };
    let plan = crate::testing::plan().with_checks(vec![Property::defined_by(&OWN)]);
    let outcomes = check(&plan, &recorded(), &Budget::default());
    assert_eq!(Status::of(&outcomes), Status::Valid);
}
