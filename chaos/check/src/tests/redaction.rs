//! Hiding secrets changes no verdict.

use crate::check::{Property, Status, check};
use crate::testing::{Clients, plan};
use chaos_checker::{Budget, EventType};
use chaos_plan::facts::Recorded;
use chaos_plan::facts::hide_secrets;
use chaos_plan::facts::notes::{self, Exchange, Note};
use serde_json::json;

#[test]
fn a_note_stays_readable() {
    let request = "GET /12345678".to_owned();
    let note = Note::Exchange(Exchange { event: 12_345_678, request, response: None });
    let mut execution = notes::execution(&[note]);
    hide_secrets(&mut execution, &plan(), &["12345678".to_owned()]);
    assert_eq!(Exchange::all(&execution)[&12_345_678].request, "GET /***");
}

#[test]
fn a_refusal_keeps_its_verdict() {
    for (pattern, status, stored) in [
        ("is full", Status::Valid, "*** is full"),
        ("is empty", Status::Invalid, "*** is full"),
        (r"\d is full", Status::Valid, "tenant-17 is full"),
    ] {
        let refusals = serde_json::from_value(json!({ pattern: "transient" })).unwrap();
        let plan = plan()
            .with_checks(vec![Property::REFUSALS])
            .edited(|new| new.oracle.refusals = refusals);
        let mut execution = Recorded::from(Clients::execution(|clients| {
            clients.did(0, (1, 2), ("put", "x", 1.into()), Err(EventType::Fail));
        }));
        execution.history[1].error = Some("tenant-17 is full".to_owned());
        hide_secrets(&mut execution, &plan, &["tenant-17".to_owned()]);
        assert_eq!(Status::of(&check(&plan, &execution, &Budget::default())), status);
        assert_eq!(execution.history[1].error.as_deref(), Some(stored));
    }
}
