//! `index.html`, the page of a campaign: rewritten while the campaign runs, complete when it has ended.

use super::html::sources::{SOURCES_PAGE, sources_page};
use super::{file, html};
use crate::record::{CampaignEnd, CampaignEvent, RunRecord, Sink};
use std::io;
use std::time::{Duration, Instant};

/// The page of a running campaign is rewritten at most this often.
const EVERY: Duration = Duration::from_secs(2);

/// Writes the page of a campaign into its folder.
#[derive(Debug)]
pub struct IndexPage {
    every: Duration,
    running: Option<Running>,
}

/// The campaign so far.
#[derive(Debug)]
struct Running {
    campaign: CampaignEnd,
    began: Instant,
    written: Instant,
    /// Whether runs have ended since.
    is_outdated: bool,
}

impl Default for IndexPage {
    fn default() -> IndexPage {
        IndexPage::every(EVERY)
    }
}

impl IndexPage {
    /// Rewrites the page at most once per interval.
    pub fn every(every: Duration) -> IndexPage {
        IndexPage { every, running: None }
    }

    fn ran(&mut self, run: &RunRecord) {
        let Some(running) = &mut self.running else { return };
        running.campaign.runs.add(run);
        running.is_outdated = true;
        self.update(self.every);
    }

    fn update(&mut self, interval: Duration) {
        let is_due =
            |running: &&mut Running| running.is_outdated && running.written.elapsed() >= interval;
        if let Some(running) = self.running.as_mut().filter(is_due) {
            running.write();
        }
    }
}

impl Running {
    /// Errors are ignored: the page that is written at the end reports them.
    fn write(&mut self) {
        self.campaign.elapsed = self.began.elapsed().into();
        let now = jiff::ZonedDateTime::now().strftime("%Y-%m-%d %H:%M:%S %:z").to_string();
        let _ = write(&self.campaign, &html::running_page(&self.campaign, &now));
        (self.written, self.is_outdated) = (Instant::now(), false);
    }
}

fn write(end: &CampaignEnd, page: &str) -> io::Result<()> {
    file::write(&end.start.out.join("index.html"), |out| out.write_all(page.as_bytes()))
}

impl Sink for IndexPage {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        match event {
            CampaignEvent::Started(start) => {
                let (campaign, now) = (CampaignEnd::of(start), Instant::now());
                let running = Running { campaign, began: now, written: now, is_outdated: true };
                self.running.insert(running).write();
            }
            CampaignEvent::Recalled(run) | CampaignEvent::RunEnded(run) => self.ran(run),
            CampaignEvent::Ended(end) => {
                self.running = None;
                if let Some(coverage) = &end.coverage {
                    file::write(&end.start.out.join(SOURCES_PAGE), |out| {
                        out.write_all(sources_page(coverage).as_bytes())
                    })?;
                }
                return write(end, &html::index_page(end));
            }
            // The runs are over, and these may take minutes.
            CampaignEvent::Examining(_) | CampaignEvent::Shrinking { .. } => {
                self.update(Duration::ZERO);
            }
            _ => self.update(self.every),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::IndexPage;
    use crate::record::{CampaignEvent, Sink};
    use crate::report::sample;
    use std::fs;
    use std::time::Duration;

    #[test]
    fn the_page_is_rewritten_while_the_campaign_runs() {
        let folder = tempfile::tempdir().unwrap();
        let mut end = sample::campaign();
        end.start.out = folder.path().to_owned();
        let page = || fs::read_to_string(folder.path().join("index.html")).unwrap();
        let mut sink = IndexPage::every(Duration::ZERO);
        sink.event(&CampaignEvent::Started(Box::new(end.start.clone()))).unwrap();
        assert!(page().contains("<h1>No run has finished</h1>"), "{}", page());
        for run in &sample::runs(&end)[..4] {
            sink.event(&CampaignEvent::RunEnded(Box::new(run.clone()))).unwrap();
        }
        assert!(page().contains("<h1>4 runs so far") && page().contains("data-running"));
        assert!(page().contains("chaos replay reports/raft-kv/seed-17"), "the failure is there");
        assert!(page().contains("Still running at 2"), "a killed campaign leaves this page");
        sink.every = Duration::MAX;
        let run = Box::new(sample::runs(&end)[4].clone());
        sink.event(&CampaignEvent::RunEnded(run.clone())).unwrap();
        assert!(page().contains("<h1>4 runs so far"));
        sink.event(&CampaignEvent::Shrinking { run, size: None }).unwrap();
        assert!(page().contains("<h1>5 runs so far"));
        sink.event(&CampaignEvent::Ended(Box::new(end))).unwrap();
        assert!(page().contains("<h1>8 runs in") && !page().contains("data-running"));
    }
}
