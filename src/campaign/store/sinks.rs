//! Chooses the reports that receive the events of a campaign.

use crate::campaign::config::options::{FormatOption, ReportOptions};
use crate::campaign::config::regressions::RegressionSink;
use crate::campaign::config::spec::Spec;
use crate::campaign::config::state::StateSink;
use crate::campaign::failure::{Blame, Failure};
use crate::record::Sink;
use crate::report::{GitHub, IndexPage, Json, JunitFile, RunsFile, Terminal};
use anyhow::Context;
use std::env;
use std::fs;
use std::io;
use std::path::PathBuf;

/// The reports that receive each event of a campaign. Files come first, so that they exist when the terminal names them.
pub fn reports(spec: &Spec, resumed: Option<&fs::File>) -> Result<Vec<Box<dyn Sink>>, Failure> {
    let runs = match resumed {
        Some(file) => RunsFile::behind(file.try_clone().unavailable()?),
        None => RunsFile::new(),
    };
    let mut sinks: Vec<Box<dyn Sink>> = vec![Box::new(runs), Box::new(IndexPage::default())];
    if spec.options.keep_regressions {
        let names = spec.start.workloads.iter().map(|workload| workload.name.clone());
        let files = names.zip(spec.files.iter().cloned()).collect();
        sinks.push(Box::new(RegressionSink::new(files, &spec.options)));
    }
    if let Some(folder) = spec.options.written_state() {
        sinks.push(Box::new(StateSink::new(folder, &spec.options)));
    }
    sinks.extend(github());
    sinks.extend(summaries(&spec.options.report, Terminal::new(spec.options.verbose)));
    Ok(sinks)
}

/// The annotations and the summary of a step, if this is one of GitHub Actions.
pub fn github() -> Option<Box<dyn Sink>> {
    let is_step = env::var_os("GITHUB_ACTIONS").is_some_and(|value| value == "true");
    let summary = env::var_os("GITHUB_STEP_SUMMARY").map(PathBuf::from);
    is_step.then(|| Box::new(GitHub::new(summary)) as Box<dyn Sink>)
}

/// Creates the folder of the JUnit file, so that an error is reported before the first run.
pub fn check_junit(options: &ReportOptions) -> Result<(), Failure> {
    let Some(path) = &options.junit else { return Ok(()) };
    let created = match path.parent() {
        _ if path.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        Some(folder) if !folder.as_os_str().is_empty() => fs::create_dir_all(folder),
        _ => Ok(()),
    };
    created.with_context(|| format!("--junit {}", path.display())).usage()
}

/// The reports that summarize a campaign for its user.
pub fn summaries(options: &ReportOptions, terminal: Terminal) -> Vec<Box<dyn Sink>> {
    let mut sinks: Vec<Box<dyn Sink>> = Vec::new();
    if let Some(path) = &options.junit {
        sinks.push(Box::new(JunitFile::new(path.clone())));
    }
    match options.format {
        FormatOption::Text => sinks.push(Box::new(terminal)),
        FormatOption::Json => {
            sinks.push(Box::new(terminal.without_end()));
            sinks.push(Box::new(Json::on_stdout()));
        }
    }
    sinks
}
