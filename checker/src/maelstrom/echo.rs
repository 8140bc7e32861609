//! `echo`. The result is the body of the response, or only its field `echo`.

use super::{Stop, no_evidence, succeeded, violation};
use crate::history::{Brief, By, Operation, Value};

pub(super) const GUARANTEE: &str = "each response repeats its request";

pub(super) fn check(all: &[Operation]) -> Result<(), Stop<'_>> {
    let field = Value::from("echo");
    for echo in all.iter().filter(|one| succeeded(one) && one.output != one.input) {
        let mut body = echo.output.as_list().unwrap_or_default().iter().filter_map(Value::as_pair);
        let found = body.find(|(name, _)| **name == field).map_or(&echo.output, |(_, value)| value);
        if *found != echo.input {
            let (sent, found) = (Brief(&echo.input), Brief(found));
            return Err(violation(
                format!("{} sent {sent} and received {found}", By(echo)),
                &[echo],
            ));
        }
    }
    if all.iter().any(succeeded) { Ok(()) } else { Err(no_evidence("no echo succeeded")) }
}
