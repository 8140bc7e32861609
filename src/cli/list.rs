//! `chaos list`: all names that a workload can use.

use super::check::transactions::Subject;
use super::exit::{ExitCode, Failure};
use super::say::say;
use crate::campaign::shipped;
use chaos::check::PropertyExt;
use chaos::faults::Kind as FaultKind;
use chaos::plan::{NO_MODEL, Property};
use chaos::targets::Targets;
use chaos_checker::{Kind, maelstrom};
use chaos_node::APIS;
use serde_json::Value;
use std::fmt::{Result as Written, Write};

pub(super) fn list(targets: &Targets) -> Result<ExitCode, Failure> {
    let mut text = String::new();
    write(&mut text, targets).expect("writing to a string cannot fail");
    say(&text)?;
    Ok(ExitCode::Valid)
}

fn write(out: &mut String, targets: &Targets) -> Written {
    writeln!(out, "workloads, for `chaos run NAME`")?;
    for (name, text) in shipped::ALL {
        // A build without the backend cannot load the workload of a server.
        let keys: Value = serde_saphyr::from_str(text).unwrap_or_default();
        let about = keys["about"].as_str().unwrap_or_default();
        writeln!(out, "  {name:<25} {about}")?;
    }
    writeln!(out, "\ntargets")?;
    let mutants = targets.iter().flat_map(|target| target.mutants());
    let width = mutants.map(|mutant| mutant.name.len()).max().unwrap_or(0);
    for target in targets.iter() {
        writeln!(out, "  {:<26}{}", target.name(), target.about())?;
        for mutant in target.mutants() {
            writeln!(out, "    --mutant {:<width$}  {}", mutant.name, mutant.about)?;
        }
    }
    writeln!(out, "\nfaults")?;
    for fault in FaultKind::ALL {
        writeln!(out, "  {:<26}{}", fault.name, fault.about)?;
    }
    let on: Vec<&str> = FaultKind::ALL.iter().filter(|f| f.by_default).map(|f| f.name).collect();
    writeln!(
        out,
        "  A workload without `faults` has {}; `faults: []` turns all off.",
        on.join(", ")
    )?;
    writeln!(out, "  victims of faults: one, minority, majority, all, leader, n1, n2, …")?;
    writeln!(out, "\nclient APIs")?;
    for api in APIS {
        let operations: Vec<&str> = api.operations.iter().map(|operation| operation.f).collect();
        writeln!(out, "  {:<26}{}", api.name, operations.join(", "))?;
    }
    writeln!(out, "\nmodels\n  {}, {NO_MODEL}", Kind::ALL.map(Kind::name).join(", "))?;
    let of_maelstrom: Vec<_> = maelstrom::Workload::ALL.iter().map(|it| it.name()).collect();
    let subjects = Subject::ALL.map(|subject| subject.to_string()).join(", ");
    writeln!(out, "  for `chaos check` alone: {subjects}, {}", of_maelstrom.join(", "))?;
    writeln!(out, "\nproperties")?;
    for property in Property::all() {
        writeln!(out, "  {:<26}{}", property.name(), property.about())?;
    }
    Ok(())
}
