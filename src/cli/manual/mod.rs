//! `chaos help`, `chaos schema`, `chaos completions` and `chaos man`: the documentation in the program.

mod pages;
mod reference;

pub(super) use pages::help;

use super::args::{Cli, CompletionsArgs, SchemaArg, SchemaArgs};
use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use crate::campaign::remote;
use crate::report;
use chaos::check::Property;
use chaos::check::{PropertyExt, Requirement};
use chaos::diagnostic::{CODES, Code, Severity};
use chaos::workload;
use clap::{Command, CommandFactory};
use clap_mangen::Man;
use std::io;

pub(super) fn schema(args: &SchemaArgs) -> Result<ExitCode, Failure> {
    say(&match args.of {
        SchemaArg::Workload => workload::schema(),
        SchemaArg::Report => report::schema(),
        SchemaArg::Reference => reference::reference(&workload::schema()).unavailable()?,
        SchemaArg::Properties => properties(),
        SchemaArg::Diagnostics => diagnostics(),
        SchemaArg::Python => chaos::PYTHON_MODULE.to_owned(),
        SchemaArg::Kubernetes => remote::TEMPLATE.to_owned(),
    })?;
    Ok(ExitCode::Valid)
}

/// `docs/reference/PROPERTIES.md`
fn properties() -> String {
    let row = |property: &Property| {
        let (demands, source) = (property.demands(), property.source());
        let programs = Requirement::of(*property).for_programs();
        format!("| `{property}` | {demands} | {programs} | {source} |\n")
    };
    let rows: String = Property::all().iter().map(row).collect();
    format!(
        "# Properties\n\nA workload lists its properties in `checks`. Limits such as `settle` are also \
         [keys of the workload](REFERENCE.md#keys).\nA Rust protocol can [add properties](../guides/YOUR_PROTOCOL.md#checks). `chaos schema properties` prints this \
         page.\n\nThe column \"your program\" says whether [a server of your own](SERVERS.md) can have the property. If it cannot, chaos \
         rejects the workload.\nA property is unknown if the workload does not describe its evidence, such as [elections](SERVERS.md#elections).\n\n\
         | property | demands | your program | source |\n| --- | --- | --- | --- |\n{rows}"
    )
}

/// `docs/reference/DIAGNOSTICS.md`
fn diagnostics() -> String {
    let mut page = "# Diagnostics\n\nA diagnostic reports something other than a violation. \
        You can [gate on its code](VERDICTS.md#no-evidence-no-pass), which is stable. The advice names\n[keys of the workload](REFERENCE.md). `chaos schema diagnostics` prints this page.\n"
        .to_owned();
    for (severity, heading, effect) in [
        (
            Severity::Unknown,
            "Missing evidence",
            "With one of these, a campaign exits with 2 unless it found a violation.",
        ),
        (
            Severity::Warning,
            "Warnings",
            "With `--deny-warnings`, a warning counts as missing evidence unless `allow_warnings` lists it.",
        ),
        (Severity::Note, "Notes", "They never change the exit code."),
    ] {
        page += &format!(
            "\n## {heading}\n\n{effect}\n\n| code | meaning | what to do |\n| --- | --- | --- |\n"
        );
        for Code { name, meaning, fix, .. } in CODES.iter().filter(|code| code.severity == severity)
        {
            page += &format!("| `{name}` | {meaning} | {fix}. |\n");
        }
    }
    page
}

pub(super) fn completions(args: &CompletionsArgs) -> Result<ExitCode, Failure> {
    let mut text = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "chaos", &mut text);
    say(&String::from_utf8_lossy(&text))?;
    Ok(ExitCode::Valid)
}

pub(super) fn man() -> Result<ExitCode, Failure> {
    say(&page().unavailable()?)?;
    Ok(ExitCode::Valid)
}

/// One manual page with a section for each subcommand.
fn page() -> io::Result<String> {
    let mut command = Cli::command();
    command.build();
    let mut text = Vec::new();
    Man::new(command.clone()).render(&mut text)?;
    let mut text = String::from_utf8_lossy_owned(text);
    let visible = |sub: &&Command| !sub.is_hide_set() && sub.get_name() != "help";
    for sub in command.get_subcommands().filter(visible) {
        text.push_str(&section(sub)?);
    }
    Ok(text)
}

fn section(sub: &Command) -> io::Result<String> {
    let man = Man::new(sub.clone());
    let mut text = Vec::new();
    man.render_description_section(&mut text)?;
    man.render_synopsis_section(&mut text)?;
    man.render_options_section(&mut text)?;
    let text = String::from_utf8_lossy(&text).replace(".SH ", ".SS ");
    Ok(format!(".SH \"CHAOS {}\"\n{text}", sub.get_name().to_uppercase()))
}
