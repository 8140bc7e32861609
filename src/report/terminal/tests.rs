use super::{Face, Plain, Progress, Terminal};
use crate::record::{CampaignEvent, CampaignKind, Sink, Tried};
use crate::report::sample;
use chaos::finding::Responder;
use chaos::text::Paint;
use chaos::world::WorldKind;
use std::io::{self, Write};
use std::sync::{Arc, Mutex};
use std::time::Duration;

#[derive(Clone, Default)]
struct Page(Arc<Mutex<Vec<u8>>>);

impl Write for Page {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Page {
    fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

fn tell(events: &[CampaignEvent]) -> (String, String) {
    let (progress, out) = (Page::default(), Page::default());
    let face = Face::Lines(Plain::new(Box::new(progress.clone())));
    let mut terminal = Terminal::with(face, Paint::new(false), Box::new(out.clone()));
    for event in events {
        terminal.event(event).unwrap();
    }
    (progress.text(), out.text())
}

#[test]
fn failures_come_first_with_their_commands() {
    let end = sample::campaign();
    let mut events = vec![CampaignEvent::Started(Box::new(end.start.clone()))];
    events.extend(
        sample::runs(&end).into_iter().map(|run| CampaignEvent::RunEnded(Box::new(run.clone()))),
    );
    events.push(CampaignEvent::Ended(Box::new(end)));
    let (progress, out) = tell(&events);
    assert!(progress.contains("0/8 done"), "{progress}");
    insta::assert_snapshot!("summary", out);
}

#[test]
fn a_finding_says_if_another_leader_responds_in_its_counterexample() {
    let mut end = sample::campaign();
    end.shrunk[0].responders = Some([Responder::Leader, Responder::DeposedLeader]);
    let out = tell(&[CampaignEvent::Ended(Box::new(end))]).1;
    let words = Vec::from_iter(out.split_whitespace()).join(" ");
    assert!(words.contains("the newest leader in the run, but from a deposed leader in"), "{out}");
}

#[test]
fn a_test_that_fails_differently_after_shrinking_shows_both_messages() {
    let summary = |message: &str| {
        let mut end = sample::campaign();
        let shrunk = &mut end.shrunk[0];
        (shrunk.is_test, shrunk.summary) = (true, message.to_owned());
        let out = tell(&[CampaignEvent::Ended(Box::new(end))]).1;
        Vec::from_iter(out.split_whitespace()).join(" ")
    };
    let original = sample::runs(&sample::campaign())[3].violation().unwrap().summary.clone();
    let out = summary("stock was lost");
    let remark = format!("before shrinking, {original}");
    assert!(out.contains("stock was lost") && out.contains(&remark), "{out}");
    assert!(!summary(&format!("{original} 1.5s")).contains("before shrinking"));
}

#[test]
fn an_id_is_provisional_until_its_faults_are_examined() {
    let mut end = sample::campaign();
    let mut failure = end.findings()[0].failure.clone();
    failure.id = "linearizable/stale-read@network+restart".parse().unwrap();
    sample::edit(&mut end, |runs| {
        runs.retain(|run| run.seed == 17);
        runs[0].failures = vec![failure];
    });
    assert!(!tell(&[CampaignEvent::Ended(Box::new(end.clone()))]).1.contains("provisional"));
    end.shrunk.clear();
    assert!(tell(&[CampaignEvent::Ended(Box::new(end))]).1.contains("provisional"));
}

#[test]
fn shrinking_that_ran_out_of_time_names_the_command_that_continues() {
    let mut end = sample::campaign();
    end.shrunk.iter_mut().for_each(|shrunk| shrunk.unfinished = true);
    let (_, out) = tell(&[CampaignEvent::Ended(Box::new(end))]);
    assert!(out.contains("smallest counterexample so far") && !out.contains("minimal"), "{out}");
    assert!(out.contains("chaos shrink reports/raft-kv/seed-17/shrunk --time"), "{out}");
}

#[test]
fn texts_and_paths_cannot_move_the_cursor() {
    let mut end = sample::campaign();
    end.start.workload = "evil\u{1b}[2J".to_owned();
    end.start.out = "out\u{1b}[2J".into();
    let mut events = vec![CampaignEvent::Started(Box::new(end.start.clone()))];
    sample::edit(&mut end, |runs| {
        for run in runs {
            sample::spoil(run, "\u{1b}]0;owned\u{7}\r\n\u{202e}");
            run.folder = run.folder.as_ref().map(|folder| folder.join("\u{1b}[2J"));
            events.push(CampaignEvent::RunEnded(Box::new(run.clone())));
        }
    });
    events.push(CampaignEvent::Ended(Box::new(end)));
    let (progress, out) = tell(&events);
    let harmful = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
    assert!(!progress.contains(harmful), "{progress:?}");
    assert!(!out.contains(harmful), "{out:?}");
}

#[test]
fn known_failures_are_reported() {
    let mut end = sample::campaign();
    let known = end.regressions(WorldKind::Sim, None, Some("39317c8\u{1b}[2J"));
    let mut regressions: Vec<_> =
        known.into_iter().map(|regression| Tried { regression, changed: false }).collect();
    end.start.kind = CampaignKind::Search { regressions: regressions.clone(), recipe: None };
    sample::edit(&mut end, |_| ());
    let tried = regressions[0].regression.finding.clone().unwrap().id;
    let (progress, out) = tell(&[
        CampaignEvent::Started(Box::new(end.start.clone())),
        CampaignEvent::Ended(Box::new(end.clone())),
    ]);
    assert!(progress.contains("2 known failures run first"), "{progress}");
    assert!(out.contains("2 known failures, 2 still failing"), "{out}");
    assert!(out.contains(&format!("{tried} (found in 39317c8")), "{out}");
    assert!(!out.contains('\u{1b}'), "{out}");
    for regression in &mut regressions {
        regression.regression.seed = 14;
    }
    regressions[1].changed = true;
    end.start.kind = CampaignKind::Search { regressions, recipe: None };
    sample::edit(&mut end, |runs| runs.retain(|run| run.kind.is_none()));
    let (_, out) = tell(&[CampaignEvent::Ended(Box::new(end))]);
    assert!(out.contains("2 known failures, 0 still failing"), "{out}");
    assert!(out.contains(" passes now: "), "{out}");
    assert!(out.contains(" passes, but its seed gives a different plan now: "), "{out}");
}

#[test]
fn a_campaign_can_be_interrupted_before_its_first_run() {
    let mut end = sample::campaign();
    sample::edit(&mut end, Vec::clear);
    end.interrupted = true;
    let events =
        [CampaignEvent::Started(Box::new(end.start.clone())), CampaignEvent::Ended(Box::new(end))];
    let (progress, out) = tell(&events);
    assert!(progress.contains("0/8 done"), "{progress}");
    assert!(out.contains("no run has finished, interrupted after"), "{out}");
}

#[test]
fn the_summary_does_not_depend_on_the_order_in_which_runs_end() {
    let summary = |reversed: bool| {
        let end = sample::campaign();
        let mut runs = sample::runs(&end);
        let mut events = vec![CampaignEvent::Started(Box::new(end.start.clone()))];
        for run in &runs {
            let (workload, seed) = (run.workload.clone(), run.seed);
            events.push(CampaignEvent::RunStarted { workload, seed });
        }
        if reversed {
            runs.reverse();
        }
        events.extend(runs.into_iter().map(|run| CampaignEvent::RunEnded(Box::new(run.clone()))));
        events.push(CampaignEvent::Ended(Box::new(end)));
        tell(&events).1
    };
    assert!(summary(false).contains(" violated"), "{}", summary(false));
    assert_eq!(summary(false), summary(true));
}

#[test]
fn progress_fits_into_a_line() {
    let end = sample::campaign();
    let (mut start, runs) = (end.start.clone(), sample::runs(&end));
    start.runs = Some(1000);
    let mut progress = Progress::of(&start);
    assert_eq!(progress.line(Duration::ZERO), "0 s · starting");
    runs.iter().for_each(|run| progress.started(&run.workload, run.seed));
    runs[..4].iter().for_each(|run| progress.ended(run));
    let line = progress.line(Duration::from_secs(1));
    let wanted =
        "1 s · 3 valid, 1 violated, 0 unknown · 4.0/s, 4 min 9 s left · running 18 19 20 +1";
    assert_eq!(line, wanted);
    assert_eq!(progress.count(), "4/1000");
    progress.shrinking("seed 17", None);
    let line = progress.line(Duration::from_secs(9));
    assert_eq!(line, "9 s · shrinking seed 17");
}

#[test]
fn a_control_is_not_shown_as_the_run_that_was_cancelled() {
    let start = sample::campaign().start;
    let workload = start.workloads[0].name.clone();
    let face = Face::Lines(Plain::new(Box::new(io::sink())));
    let mut terminal = Terminal::with(face, Paint::new(false), Box::new(io::sink()));
    for event in [
        CampaignEvent::Started(Box::new(start)),
        CampaignEvent::RunStarted { workload: workload.clone(), seed: 3 },
        CampaignEvent::Controlling { workload, seed: 2 },
    ] {
        terminal.event(&event).unwrap();
    }
    let line = terminal.progress.line(Duration::from_secs(9));
    assert_eq!(line, "9 s · repeating seed 2 with one client and no fault, as a control");
}

#[test]
fn a_long_run_and_a_verification_show_how_far_they_are() {
    let (start, seconds) = (sample::campaign().start, chaos_node::Nanos::from_secs);
    let mut progress = Progress::of(&start);
    for (seed, time) in [(1, None), (2, Some(seconds(90)))] {
        progress.started(&start.workloads[0].name, seed);
        progress.reached(seed, time, seconds(100), Duration::ZERO);
    }
    assert!(progress.line(Duration::from_secs(1)).ends_with("running 1 2"));
    assert!(progress.line(Duration::from_secs(40)).ends_with("running 1 (40 %) 2 (90 %)"));
    progress.is_at(Some(2), chaos::driver::RunStatus::Faults(3), seconds(9));
    progress.trial_ended();
    progress.is_at(None, chaos::driver::RunStatus::Booting, seconds(1));
    let line = progress.line(Duration::from_secs(400));
    for part in ["trial 2 at 1", "booting", "running 1 (for 6", "; 2 at 9", "3 faults (90 %)"] {
        assert!(line.contains(part), "{line}");
    }
    progress.verifying(0, 39, Duration::ZERO);
    progress.verification_advanced();
    assert!(progress.line(Duration::ZERO).contains("verifying: 1 of 39 executions"));
}

#[test]
fn a_failure_is_printed_once_and_before_it_is_saved() {
    let end = sample::campaign();
    let run =
        Box::new(sample::runs(&end).into_iter().find(|run| run.violation().is_some()).unwrap());
    let events = [
        CampaignEvent::Started(Box::new(end.start)),
        CampaignEvent::Failed(run.clone()),
        CampaignEvent::RunEnded(run),
    ];
    for count in [2, 3] {
        assert_eq!(tell(&events[..count]).0.matches(" violated: ").count(), 1);
    }
}

#[test]
fn a_green_summary_only_names_its_notes() {
    use super::summary::{Detail, summary};
    let sample = sample::campaign();
    let mut end = crate::record::CampaignEnd::of(&sample.start);
    end.runs.add(&sample::runs(&sample)[0]);
    end.start
        .diagnostics
        .insert(chaos::diagnostic::Diagnostic::CostlyClients { percent: 90, processes: 7 });
    for (detail, text) in
        [(Detail::Brief, "notes    costly-clients"), (Detail::Verbose, "in 7 processes")]
    {
        let printed = summary(&end, detail, Paint::new(false));
        assert!(printed.contains(text), "{printed}");
    }
}

#[test]
fn a_narrow_terminal_still_shows_what_changes() {
    let line = "3 s · shrinking seed 7 · trial 2 at 1.6 s";
    let fitted = |width| super::progress::fitted(line, 15, width);
    assert_eq!(fitted(80), line);
    assert_eq!(fitted(40), "3 s · shrinking seed 7\n  trial 2 at 1.6 s");
    assert_eq!(fitted(30), "3 s\n  shrinking seed 7\n  trial 2 at 1.6 s");
}
