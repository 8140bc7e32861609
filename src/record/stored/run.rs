//! The lines of `runs.jsonl`.

use crate::record::run::RunRecord;
use chaos::check::Status;
use chaos::facts::notes::ServiceKind;
use chaos::finding::Failure;
use serde::Deserialize;

/// Reads a line of `runs.jsonl`. None if it is damaged.
pub fn read_run(line: &[u8]) -> Option<RunRecord> {
    /// Earlier releases stored a sentence about each lack of evidence, and no diagnostics.
    #[derive(Deserialize)]
    struct Caveats {
        #[serde(default)]
        caveats: Vec<String>,
    }
    let line = str::from_utf8(line).ok()?;
    let mut run: RunRecord = serde_json::from_str(line).ok()?;
    // A journal may have millions of lines, so only the few with this key are parsed twice.
    if line.contains("\"caveats\"") {
        let Caveats { caveats } = serde_json::from_str(line).ok()?;
        run.diagnostics = super::or_sentences(run.diagnostics, caveats);
    }
    // Earlier releases stored no `kind` for a service, only whether it is a job.
    for service in run.services.values_mut().filter(|service| service.is_job) {
        service.kind = Some(ServiceKind::Job);
    }
    derive_failures(&mut run);
    Some(run)
}

/// Appends a record to `line`, without a newline. Failures that were derived while reading an older record are left
/// out, so that the next reader derives them again and knows that their ids are coarse.
pub fn write_run(line: &mut Vec<u8>, run: &RunRecord) -> serde_json::Result<()> {
    if run.has_coarse_ids {
        return serde_json::to_writer(line, &RunRecord { failures: Vec::new(), ..run.clone() });
    }
    serde_json::to_writer(line, run)
}

/// Derives `failures` from the violations of a run that an earlier release stored without them.
pub(crate) fn derive_failures(run: &mut RunRecord) {
    if run.failures.is_empty() {
        let first = |run: &RunRecord| run.violation().map(Failure::without_execution);
        let others = run.other_failures().filter_map(|other| first(&other));
        run.failures = first(run).into_iter().chain(others).collect();
        run.has_coarse_ids = !run.failures.is_empty();
    }
}

impl RunRecord {
    /// Whether a resumed campaign can base its search on this run. Among runs of an earlier release, only the first
    /// qualifies, since all releases measure the size of values alike. The other runs still count as done.
    pub fn informs_search(&self) -> bool {
        self.progress.generator.is_some() || self.progress.value_size.is_some()
    }

    /// How many fault scenarios this run of the initial systematic search tried. Earlier releases tried one per run.
    pub fn swept_situations(&self) -> u64 {
        match self.progress.generator {
            Some(_) => self.progress.episodes.iter().filter(|is_tried| **is_tried).count() as u64,
            None => u64::from(self.status != Status::Unknown),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ServiceKind, read_run, write_run};
    use crate::record::CampaignStart;
    use crate::report::sample;
    use serde_json::{Value, json};

    #[test]
    fn the_sentences_that_an_older_release_stored_stay_warnings() {
        let mut end = sample::campaign();
        let mut start = json!(end.start);
        start["warnings"] = json!(["of the start"]);
        end.start = serde_json::from_value::<CampaignStart>(start).unwrap();
        sample::edit(&mut end, |runs| {
            for run in runs {
                let mut stored = json!(run);
                stored["caveats"] = json!(["of runs"]);
                *run = read_run(stored.to_string().as_bytes()).unwrap();
            }
        });
        let all: Vec<_> = end.diagnostics().iter().map(|it| it.diagnostic.to_string()).collect();
        assert_eq!(all, ["of the start", "of runs"]);
    }

    #[test]
    fn an_older_run_gets_failures_that_are_not_written_back_and_its_jobs_a_kind() {
        let mut stored = json!(sample::runs(&sample::campaign())[3]);
        stored.as_object_mut().unwrap().remove("failures");
        stored["services"] = json!({ "migrate": { "job": true, "faults": {} } });
        let run = read_run(stored.to_string().as_bytes()).unwrap();
        assert_eq!((run.failures.len(), run.has_coarse_ids), (1, true));
        assert_eq!(run.services["migrate"].kind, Some(ServiceKind::Job));
        let mut line = Vec::new();
        write_run(&mut line, &run).unwrap();
        assert!(serde_json::from_slice::<Value>(&line).unwrap()["failures"].is_null());
        assert_eq!(read_run(&line), Some(run));
    }
}
