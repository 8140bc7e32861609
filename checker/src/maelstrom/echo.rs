//! `echo`. The result is the body of the response, or only its field `echo`.

use super::guarantees::check_echoes;
use super::{Stop, no_evidence, succeeded, violation};
use crate::history::{Brief, By, Operation, Value};

pub(super) const GUARANTEE: &str = "each response repeats its request";

pub(super) fn check(all: &[Operation]) -> Result<(), Stop<'_>> {
    let echoes = all.iter().filter(|one| succeeded(one));
    match check_echoes(echoes.map(|echo| (echo, &echo.input, response(echo)))) {
        Ok(true) => Ok(()),
        Ok(false) => Err(no_evidence("no echo succeeded")),
        Err((echo, found)) => {
            let (sent, found) = (Brief(&echo.input), Brief(found));
            Err(violation(format!("{} sent {sent} and received {found}", By(echo)), &[echo]))
        }
    }
}

fn response(echo: &Operation) -> &Value {
    let field = Value::from("echo");
    let mut body = echo.output.as_list().unwrap_or_default().iter().filter_map(Value::as_pair);
    match body.find(|(name, _)| **name == field) {
        Some((_, value)) if echo.output != echo.input => value,
        _ => &echo.output,
    }
}
