//! What all parts of a cluster use: where it runs, its events, and the record of the run.

mod assertions;

pub(super) use chaos_backend_events::{Event, Input, News, Source, TICK, Timer};

use crate::NodeProcess;
use crate::launcher::{Launcher, Site};
use assertions::Assertions;
use chaos_backend_events::{Events, Recorder, Watched};
use chaos_backend_sys::process::PidFd;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::facts::Payload;
use chaos_plan::facts::notes::Note;
use chaos_property::Traced;
use std::io;
use std::rc::Rc;
use std::sync::Arc;

pub struct Context {
    /// This field must be dropped before `site`, which removes the directories that its mounts use.
    pub assertions: Assertions,
    pub site: Rc<Site>,
    pub launcher: Arc<dyn Launcher>,
    pub events: Events,
    pub recorder: Recorder,
}

impl Context {
    pub fn new(site: Site, launcher: Arc<dyn Launcher>) -> Context {
        Context {
            assertions: Assertions::default(),
            events: Events::new(site.arena.now()),
            site: Rc::new(site),
            launcher,
            recorder: Recorder::default(),
        }
    }

    pub fn now(&self) -> Nanos {
        self.site.arena.now()
    }

    pub fn after(&mut self, time: Nanos, timer: Timer) {
        let now = self.now();
        self.events.set(now, now + time, timer);
    }

    /// Makes the exit of a process wake chaos in a deterministic run, where periodic checks become rare. The end of the
    /// process's output is no substitute, because a child can keep the output open.
    pub fn watch_exit(&mut self, pid: i32) {
        if self.site.world.is_deterministic() {
            // This fails if the process is already gone, which the next periodic check notices.
            let _ = self.events.watch(Watched::Exit(pid), &|| Ok(PidFd::open(pid)?.into()));
        }
    }

    /// Reads the output of a process from now on, and notices its exit.
    pub fn follow(&mut self, process: &mut NodeProcess, source: Source) -> io::Result<()> {
        self.watch_exit(process.id() as i32);
        let Some(output) = process.take_stdout() else { return Ok(()) };
        self.events.read(output, process.take_terminal(), source)
    }

    /// Adds an observation to the trace, without passing it to the driver.
    pub fn note(&mut self, node: NodeId, observation: Observation) {
        let time = self.now();
        self.recorder.observe(Traced { time, node, clock: time, observation });
    }

    pub fn record(&mut self, node: NodeId, payload: impl Into<Payload>) {
        self.recorder.record(self.now(), node, payload.into());
    }

    pub fn inconclusive(&mut self, reason: String) {
        self.recorder.inconclusive(reason);
    }

    pub fn open_assertions(&mut self) -> io::Result<()> {
        self.assertions = Assertions::open(&self.site)?;
        let Some(first_write) = &self.assertions.first_write else { return Ok(()) };
        self.events.watch(Watched::FirstWrite, &|| first_write.descriptor())
    }

    pub fn read_assertions(&mut self) {
        let mut hits = Vec::new();
        self.assertions.read(&mut hits).unwrap_or_else(|reason| self.inconclusive(reason));
        hits.into_iter().for_each(|(node, hit)| self.record(node, Note::Assertion(hit)));
        for (node, length) in std::mem::take(&mut self.assertions.quiet) {
            let text = format!("asked for {length} without faults");
            self.note(node, Observation::Note { topic: "quiet".to_owned(), text });
            let now = self.now();
            let until = now + length;
            self.assertions.requests.entry(node).or_default().request(now, until);
            self.events.announce(News::Quiet { until });
        }
    }
}
