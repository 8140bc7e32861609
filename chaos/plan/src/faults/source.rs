//! A fault as a workload has it: it strikes again and again, at random times.

use super::{DefaultFaults, Fault, FaultFile, NodeSpec};
use crate::names::Names;
use chaos_node::{Nanos, Rng};
use chaos_notation::units::Time;
use chaos_notation::{Diagnostic, Document};
use chaos_notation::{Location, Spanned};
use std::fmt;
use std::sync::Arc;

/// The most strikes that a plan may have.
const MOST_FAULTS: u64 = 1_000_000;

/// The shortest time between two strikes of a source.
pub const SHORTEST: Nanos = Nanos::from_millis(1);

/// A fault that strikes again and again.
#[derive(Clone, Debug)]
pub struct Source {
    /// The fault's name.
    pub kind: &'static str,
    /// Makes each strike.
    pub draw: Draw,
    /// The mean time between two injections.
    pub every: Nanos,
    /// The mean time that a strike lasts.
    pub lasts: Nanos,
    /// Whether the workload leaves `lasts` to chaos.
    pub has_default_length: bool,
    /// The same for `every`.
    pub has_default_interval: bool,
    /// `None` if each injection samples it.
    pub when: Option<When>,
    /// Whether the fault is a default only because the target is a Compose project.
    pub is_compose_default: bool,
}

/// Delays a scheduled fault until this event.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum When {
    /// None: it is injected at once.
    Anytime,
    /// A node becomes a candidate.
    Election,
    /// A node becomes leader.
    Leadership,
    /// A node reports any event. Each injection samples the kind among those that were reported before.
    AnyEvent,
    /// A node reports this event, such as `{ event: snapshot }`: the topic of a note, or the name of
    /// another observation. The victim `one` is that node.
    Event(String),
}

type Sample = Arc<dyn Fn(&mut Rng) -> Fault + Send + Sync>;

/// Draws a strike, with its victims and its form.
#[derive(Clone)]
pub struct Draw {
    sample: Sample,
    /// The sampler without truncated responses, if the fault has those only by default.
    untruncated: Option<Sample>,
    /// Whether a workload with it selects exact runs for unmodified programs.
    pub needs_exact: bool,
}

impl Draw {
    pub(super) fn new<F: Into<Fault>>(
        draw: impl Fn(&mut Rng) -> F + Send + Sync + 'static,
    ) -> Draw {
        Draw {
            sample: Arc::new(move |rng| draw(rng).into()),
            untruncated: None,
            needs_exact: false,
        }
    }

    pub(super) fn with_untruncated(self, other: Draw) -> Draw {
        Draw { untruncated: Some(other.sample), ..self }
    }

    pub fn omit_truncation(&mut self) {
        if let Some(sample) = self.untruncated.take() {
            self.sample = sample;
        }
    }

    pub(super) fn needing_exact(self, needs_exact: bool) -> Draw {
        Draw { needs_exact, ..self }
    }

    /// The strike that the random numbers say.
    pub fn fault(&self, rng: &mut Rng) -> Fault {
        (self.sample)(rng)
    }
}

impl fmt::Debug for Draw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Draw")
    }
}

pub(super) fn one_of<T: Copy>(items: &[T], rng: &mut Rng) -> T {
    *rng.pick(items).expect("the reader rejects empty lists")
}

/// The keys of a fault in a workload file.
pub(super) trait Keys {
    /// Checks the keys and puts defaults for those that are missing.
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic>;
}

/// Declares the keys of a fault, and adds those that every fault has. (`#[serde(flatten)]` could add
/// them too, but then mistakes would have no line and unknown keys would be accepted.)
macro_rules! keys {
    (
        $(#[$about:meta])*
        pub struct $name:ident, lasts $lasts:literal ms, on links { $($keys:tt)* }
    ) => {
        keys! {
            $(#[$about])*
            pub struct $name, lasts $lasts ms {
                $($keys)*
                /// Affects only links between two victims, such as `[web, db]`.
                between: Option<$crate::faults::source::Victims>,
                /// Affects only traffic from this victim.
                from: Option<chaos_notation::Spanned<$crate::faults::source::Victim>>,
                /// Affects only traffic to this victim.
                to: Option<chaos_notation::Spanned<$crate::faults::source::Victim>>,
            }
        }

        impl $name {
            fn between(
                &self,
                reader: &$crate::faults::Reader<'_>,
            ) -> Result<Option<$crate::faults::Between>, chaos_notation::Diagnostic> {
                let ends = [self.from.as_ref(), self.to.as_ref()];
                $crate::faults::Between::read(reader, self.between.as_ref().map(|it| &it.value[..]), ends)
            }
        }
    };
    (
        $(#[$about:meta])*
        pub struct $name:ident, lasts $lasts:literal ms { $($keys:tt)* }
    ) => {
        $(#[$about])*
        #[derive(Debug, Default, serde::Deserialize, schemars::JsonSchema)]
        #[serde(deny_unknown_fields)]
        pub struct $name {
            $($keys)*
            /// The event that each injection waits for, such as `election` (`chaos help workloads`). By default chaos
            /// samples one, or waits for none if `swarm` is false.
            when: Option<$crate::faults::When>,
            /// The mean time between two injections: 800ms by default. Containers quadruple the defaults of `every` and
            /// `lasts`.
            every: Option<chaos_notation::Spanned<chaos_notation::units::Time>>,
            #[doc = concat!("The mean duration: ", $lasts, "ms by default.")]
            lasts: Option<chaos_notation::units::Time>,
        }

        impl $name {
            pub(super) fn timing(&self) -> $crate::faults::source::Timing {
                let lasts = self.lasts.map_or(chaos_node::Nanos::from_millis($lasts), |time| time.0);
                let (every, when) = (self.every.clone(), self.when.clone());
                let has_default_length = self.lasts.is_none();
                $crate::faults::source::Timing { every, lasts, has_default_length, when }
            }
        }
    };
}
pub(super) use keys;

/// The values of the keys that every fault has.
pub(super) struct Timing {
    pub(super) every: Option<Spanned<Time>>,
    pub(super) lasts: Nanos,
    pub(super) has_default_length: bool,
    pub(super) when: Option<When>,
}

/// Rules that choose nodes, each with its place in the file.
pub(super) type Victims = Spanned<Vec<Spanned<Victim>>>;

/// Which nodes: one, minority, majority, all, leader, a name such as n2, or a service of the Compose project.
#[derive(Debug, serde::Deserialize, schemars::JsonSchema)]
#[serde(transparent)]
pub(super) struct Victim(pub(super) String);

/// Reads the faults of a workload file.
pub struct Reader<'a> {
    pub document: Document<'a>,
    /// The size of the cluster, or of the smallest one if seeds draw it.
    pub nodes: u16,
    pub names: &'a Names,
    /// For how long faults strike.
    pub duration: Nanos,
    /// Whether nodes report their leader. Otherwise a fault that waits for an election never strikes.
    pub leaders: bool,
    /// Faults are so many times longer and rarer than their defaults.
    pub pace: u64,
    /// The place of the fault that is being read.
    pub place: Location,
}

impl Reader<'_> {
    /// The default faults of this level, unless the cluster is too small for them.
    pub fn default_faults(&self, level: DefaultFaults) -> Vec<Source> {
        let read = |fault: FaultFile| fault.source(self).ok().map(|it| self.possible(it));
        let more = level.of_compose().into_iter().filter(|_| self.names.are_services());
        let more =
            more.filter_map(read).map(|source| Source { is_compose_default: true, ..source });
        level.faults(self.nodes).into_iter().filter_map(read).chain(more).collect()
    }

    /// The faults that the file lists.
    pub fn faults(&mut self, written: Vec<Spanned<FaultFile>>) -> Result<Vec<Source>, Diagnostic> {
        let (mut sources, mut strikes) = (Vec::new(), 0);
        for fault in written {
            self.place = fault.place;
            let source = fault.value.source(self)?;
            strikes += self.duration.0 / source.every.max(SHORTEST).0;
            if strikes > MOST_FAULTS {
                let message = format!(
                    "more than {MOST_FAULTS} injections in {}: raise `every` or lower `duration`",
                    self.duration
                );
                return Err(self.mistake(self.place, message));
            }
            sources.push(self.possible(source));
        }
        Ok(sources)
    }

    /// The fault of a step, which is injected once.
    pub fn single(&mut self, written: Spanned<FaultFile>) -> Result<Source, Diagnostic> {
        self.place = written.place;
        let source = written.value.source(self)?;
        if !source.has_default_interval || source.waits() {
            let message = "a step injects its fault once and at once: remove `every` and `when`";
            return Err(self.mistake(self.place, message.to_owned()));
        }
        Ok(source)
    }

    fn possible(&self, source: Source) -> Source {
        let at_once = (!self.leaders).then_some(When::Anytime);
        Source { when: source.when.or(at_once), ..source }
    }

    pub(super) fn mistake(&self, place: Location, message: String) -> Diagnostic {
        self.document.mistake(place, message)
    }

    /// The values of a key, or the default ones if it is missing.
    pub(super) fn list<T: Clone>(
        &self,
        key: &str,
        written: Option<Spanned<Vec<T>>>,
        default: &[T],
    ) -> Result<Vec<T>, Diagnostic> {
        match written {
            None => Ok(default.to_vec()),
            Some(list) if list.value.is_empty() => {
                let message = format!("`{key}` is empty: add a value, or remove the fault");
                Err(self.mistake(list.place, message))
            }
            Some(list) => Ok(list.value),
        }
    }

    /// The time of a key, or the default one if it is missing.
    pub(super) fn time_up_to(
        &self,
        written: Option<Spanned<Time>>,
        default: Nanos,
        most: Nanos,
    ) -> Result<Nanos, Diagnostic> {
        match written {
            Some(Spanned { value: Time(time), place }) if time > most => {
                Err(self.mistake(place, format!("expected at most {most}, found {time}")))
            }
            written => Ok(written.map_or(default, |time| time.value.0)),
        }
    }

    /// The rules that choose victims. Defaults that choose no node of a small cluster are left out.
    pub(super) fn victims(
        &self,
        written: Option<Victims>,
        default: &[NodeSpec],
    ) -> Result<Vec<NodeSpec>, Diagnostic> {
        let Some(victims) = written else {
            let strikes = |spec: &NodeSpec| {
                spec.count(self.nodes) > 0 && (self.leaders || *spec != NodeSpec::Leader)
            };
            return Ok(default.iter().copied().filter(strikes).collect());
        };
        let mut specs = Vec::new();
        for Spanned { value: Victim(name), place } in &victims.value {
            specs.extend(self.named(name).map_err(|message| self.mistake(*place, message))?);
        }
        self.list("victims", Some(Spanned { value: specs, place: victims.place }), &[])
    }

    /// A service stands for any one of its replicas.
    pub(super) fn named(&self, name: &str) -> Result<Vec<NodeSpec>, String> {
        let (replicas, services) = (self.names.find(name), self.names.services());
        match name.parse::<NodeSpec>() {
            _ if !replicas.is_empty() => Ok(replicas.into_iter().map(NodeSpec::Node).collect()),
            Ok(spec) => spec.check(self.nodes).map(|()| vec![spec]),
            Err(message) if services.is_empty() => Err(message),
            Err(message) => Err(format!("{message}. The services are: {}", services.join(", "))),
        }
    }
}

impl Source {
    /// The warning, if it is stated to last longer than the whole run.
    pub fn cut_short(&self, duration: Nanos) -> Option<crate::diagnostic::Diagnostic> {
        let (fault, lasts) = (self.kind.to_owned(), self.lasts);
        (!self.has_default_length && lasts > duration)
            .then_some(crate::diagnostic::Diagnostic::FaultCutShort { fault, lasts, duration })
    }

    /// Whether the workload makes it wait for an event.
    pub fn waits(&self) -> bool {
        !matches!(self.when, None | Some(When::Anytime))
    }

    /// The different faults that it injects.
    pub fn forms(&self) -> Vec<Fault> {
        /// Enough to see each of them.
        const SAMPLES: usize = 256;
        let (mut rng, mut forms) = (Rng::new(0), Vec::new());
        for fault in (0..SAMPLES).map(|_| self.draw.fault(&mut rng)) {
            if !forms.contains(&fault) {
                forms.push(fault);
            }
        }
        forms
    }

    pub(super) fn new(kind: &'static str, timing: Timing, pace: u64, draw: Draw) -> Source {
        let Timing { every, lasts, has_default_length, when } = timing;
        let has_default_interval = every.is_none();
        let every = every.map_or(Nanos::from_millis(800) * pace, |time| time.value.0);
        let lasts = if has_default_length { lasts * pace } else { lasts };
        Source {
            kind,
            draw,
            every,
            lasts,
            has_default_length,
            has_default_interval,
            when,
            is_compose_default: false,
        }
    }
}
