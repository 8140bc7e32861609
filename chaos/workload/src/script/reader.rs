//! Validates the `steps` of a workload file.

use super::file::{AwaitFile, ConditionFile, InjectFile, SendFile, StepFile, Steps, WatchFile};
use super::{ClientApi, Part};
use chaos_node::NodeId;
use chaos_notation::{Diagnostic, Document, Spanned};
use chaos_plan::faults::{self, NodeSpec};
use chaos_plan::plan::IoPoint;
use chaos_plan::plan::script::{
    Act, Condition, MOST_STEPS, MOST_SUBMITTED, NodeRef, ScriptStep, Selection, default_within,
};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The most bytes that a script may submit.
const MOST_BYTES: usize = 100_000_000;
const DEEPEST: usize = 8;

/// The size of a script after all repetitions.
#[derive(Clone, Copy, Debug, Default)]
struct Size {
    steps: usize,
    operations: usize,
    bytes: usize,
}

impl Size {
    fn plus(self, parts: &[Part]) -> Size {
        parts.iter().fold(self, |sum, part| {
            let (times, one) = match part {
                Part::Step(_)
                | Part::Send { .. }
                | Part::Inject { .. }
                | Part::Wait { .. }
                | Part::Scenario { .. } => (1, Size { steps: 1, ..Size::default() }),
                Part::Submit { count, bytes, .. } => {
                    let operations = usize::from(*count);
                    (1, Size { steps: 1, operations, bytes: operations * *bytes as usize })
                }
                Part::Maybe { parts, .. } => (1, Size::default().plus(parts)),
                Part::Repeat { times, parts } => (usize::from(*times), Size::default().plus(parts)),
            };
            let add = |sum: usize, one: usize| sum.saturating_add(one.saturating_mul(times));
            Size {
                steps: add(sum.steps, one.steps),
                operations: add(sum.operations, one.operations),
                bytes: add(sum.bytes, one.bytes),
            }
        })
    }
}

/// What the earlier steps of a script have left for the next.
#[derive(Clone, Debug, Default)]
pub(super) struct Earlier {
    /// The names that steps gave.
    names: BTreeSet<String>,
    /// The names from `names` that also identify a fault, and so may appear in an `end` step.
    fault_names: BTreeSet<String>,
    size: Size,
}

/// Validates the file's `steps`, and converts them to the parts of a script.
pub fn read(
    faults: faults::Reader<'_>,
    written: Option<Spanned<Steps>>,
    api: &ClientApi,
) -> Result<Vec<Part>, Diagnostic> {
    let Some(written) = written else { return Ok(Vec::new()) };
    Ok(read_after(Earlier::default(), faults, written, api, MOST_SUBMITTED)?.0)
}

/// Validates the next steps of a script.
pub(super) fn read_after(
    earlier: Earlier,
    faults: faults::Reader<'_>,
    written: Spanned<Steps>,
    api: &ClientApi,
    most_submitted: usize,
) -> Result<(Vec<Part>, Earlier), Diagnostic> {
    let (place, document) = (written.place, faults.document);
    let Earlier { names, fault_names, size } = earlier;
    let mut reader = Reader {
        document,
        faults,
        api,
        is_repeated: false,
        names,
        fault_names,
        unused_watch: None,
    };
    let parts = reader.parts(written.value, 0)?;
    if let Some(error) = reader.unused_watch {
        return Err(error);
    }
    let size @ Size { steps, operations, bytes } = size.plus(&parts);
    let message = match () {
        () if steps == 0 => "`steps` is empty: add a step, or remove the key".to_owned(),
        () if steps > MOST_STEPS => format!("expected at most {MOST_STEPS} steps, found {steps}"),
        () if operations > most_submitted => {
            format!("expected at most {most_submitted} submitted operations, found {operations}")
        }
        () if bytes > MOST_BYTES => {
            format!("expected at most {MOST_BYTES} submitted bytes, found {bytes}")
        }
        () => {
            return Ok((
                parts,
                Earlier { names: reader.names, fault_names: reader.fault_names, size },
            ));
        }
    };
    Err(document.mistake(place, message))
}

struct Reader<'a> {
    document: Document<'a>,
    faults: faults::Reader<'a>,
    api: &'a ClientApi,
    is_repeated: bool,
    names: BTreeSet<String>,
    fault_names: BTreeSet<String>,
    /// The error to report if no `inject` follows the last `watch`. The next `inject` clears it.
    unused_watch: Option<Diagnostic>,
}

impl Reader<'_> {
    fn parts(&mut self, written: Steps, depth: usize) -> Result<Vec<Part>, Diagnostic> {
        written.into_iter().map(|step| self.part(step, depth)).collect()
    }

    fn part(&mut self, written: Spanned<StepFile>, depth: usize) -> Result<Part, Diagnostic> {
        let place = written.place;
        let line = place.line;
        if depth > DEEPEST {
            let message = format!("steps are nested more than {DEEPEST} deep");
            return Err(self.document.mistake(place, message));
        }
        Ok(match written.value {
            StepFile::Repeat(raw) => {
                let times = self.number(&raw.times, 1..=10_000, "times")? as u16;
                let was_repeated = std::mem::replace(&mut self.is_repeated, true);
                let parts = self.parts(raw.steps, depth + 1)?;
                self.is_repeated = was_repeated;
                Part::Repeat { times, parts }
            }
            StepFile::Maybe(raw) => {
                Part::Maybe { chance: raw.chance.0.0, parts: self.parts(raw.steps, depth + 1)? }
            }
            StepFile::WaitBetween(raw) => {
                let (least, most) = (raw.least.0, raw.most.value.0);
                if least > most {
                    let message = format!("expected at least {least}, found {most}");
                    return Err(self.document.mistake(raw.most.place, message));
                }
                Part::Wait { line, least, most }
            }
            StepFile::Submit(raw) => {
                let Some(f) = self.api.write else {
                    let message = "`submit`: the target has no operation that writes a value";
                    return Err(self.document.mistake(place, message.to_owned()));
                };
                let count = self.number(&raw.count, 1..=1000, "operations")? as u16;
                let bytes =
                    raw.bytes.as_ref().map(|bytes| self.number(bytes, 0..=100_000, "bytes"));
                let to = raw.to.as_ref().map(|node| self.node(node)).transpose()?;
                Part::Submit { line, f, to, count, bytes: bytes.transpose()?.unwrap_or(0) as u32 }
            }
            StepFile::Inject(raw) => self.inject(*raw, line)?,
            StepFile::Send(raw) => self.send(&raw, line)?,
            plain => {
                let act = self.act(plain)?;
                if !matches!(act, Act::AwaitLeader { .. }) {
                    self.fault_names.extend(act.name().map(str::to_owned));
                }
                Part::Step(ScriptStep::new(line, act))
            }
        })
    }

    fn inject(&mut self, raw: InjectFile, line: u64) -> Result<Part, Diagnostic> {
        let place = raw.fault.place;
        let mut source = self.faults.single(raw.fault)?;
        source.draw.needs_exact |= self.unused_watch.take().is_some();
        let on = Selection { nodes: self.all(&raw.nodes)?, not: self.all(&raw.not)? };
        let on = (on != Selection::default()).then_some(on);
        if on.is_some() && source.forms().iter().any(|it| it.aimed_at(NodeId(1)).is_none()) {
            let message = format!(
                "this `{}` cannot be aimed at nodes: remove `nodes` and `not`, or isolate nodes with the step `cut`",
                source.kind
            );
            return Err(self.document.mistake(place, message));
        }
        let name = self.name(raw.name)?;
        self.fault_names.extend(name.clone());
        Ok(Part::Inject { line, source, seed: raw.seed, on, name })
    }

    fn send(&self, raw: &SendFile, line: u64) -> Result<Part, Diagnostic> {
        let error = |message: &str| Err(self.document.mistake(raw.op.place, message.to_owned()));
        let (request, waits) = (self.api.request(self.document, raw)?, raw.wait.unwrap_or(true));
        let to = Selection { nodes: self.all(raw.to.as_slice())?, not: self.all(&raw.not)? };
        match to.nodes[..] {
            [NodeRef::Spec(NodeSpec::Node(node))] if node.0 > self.api.serving => {
                return error("clients do not talk to the node in `to`");
            }
            [
                NodeRef::Spec(NodeSpec::All | NodeSpec::Majority | NodeSpec::Minority)
                | NodeRef::Followers,
            ] => {
                return error("`to` takes one node: write a step for each");
            }
            _ if self.is_repeated && request.value.is_some() => {
                return error("checks need a new value in each repetition: remove `value`");
            }
            _ if !waits && raw.within.is_some() => {
                return error("with `wait: false` an operation is not repeated: remove `within`");
            }
            _ if !waits && raw.expect.is_some() => {
                return error("with `wait: false` the step has no result: remove `expect`");
            }
            _ => {}
        }
        let within = raw.within.map_or(default_within(&to, waits), |time| time.0);
        Ok(Part::Send { line, request, to, within, waits, expect: raw.expect.clone() })
    }

    fn watch(&mut self, raw: WatchFile) -> Result<Act, Diagnostic> {
        let (document, place) = (self.document, raw.point.place);
        let mut point =
            IoPoint::try_from(raw.point.value).map_err(|error| document.mistake(place, error))?;
        point.occurrence = point.occurrence.max(1);
        let of = Selection { nodes: self.all(&raw.nodes)?, not: self.all(&raw.not)? };
        let message =
            "each `watch` needs a later `inject` of its own: add the fault for this point";
        match self.unused_watch.replace(document.mistake(place, message.to_owned())) {
            Some(earlier) => Err(earlier),
            None => Ok(Act::Watch { of, points: vec![point] }),
        }
    }

    fn awaited(&self, raw: &AwaitFile) -> Result<Act, Diagnostic> {
        let error =
            |message: &str| Err(self.document.mistake(raw.condition.place, message.to_owned()));
        let count = raw.count.as_ref().map(|count| self.number(count, 1..=1_000_000, "operations"));
        let count = count.transpose()?.map(|count| count as u32);
        let (condition, needs_clients) = match (raw.condition.value, count) {
            (ConditionFile::Operations, _) => (Condition::Operations(count.unwrap_or(1)), true),
            (ConditionFile::Writes, _) => (Condition::Writes(count.unwrap_or(1)), true),
            (_, Some(_)) => {
                return error("only `operations` and `writes` have a `count`: remove it");
            }
            (ConditionFile::Leader, None) => (Condition::Leader, !self.faults.leaders),
            (ConditionFile::Listening, None) => (Condition::Listening, false),
        };
        if needs_clients && !self.api.has_clients {
            return error(
                "only clients can see this, and a script has none by default: add `clients: 3`",
            );
        }
        let of = Selection { nodes: self.all(&raw.nodes)?, not: self.all(&raw.not)? };
        Ok(Act::Await { condition, of, within: raw.within.0, optional: raw.optional })
    }

    fn act(&mut self, written: StepFile) -> Result<Act, Diagnostic> {
        Ok(match written {
            StepFile::AwaitLeader(raw) => {
                let not = self.all(&raw.not)?;
                Act::AwaitLeader { within: raw.within.0, not, name: self.name(raw.name)? }
            }
            StepFile::Watch(raw) => self.watch(raw)?,
            StepFile::Await(raw) => self.awaited(&raw)?,
            StepFile::End(Spanned { value: name, place }) => {
                if !self.fault_names.contains(&name) {
                    let message = format!("no earlier step injects a fault with `as: {name}`");
                    return Err(self.document.mistake(place, message));
                }
                Act::End { name }
            }
            StepFile::NoLeader(time) => Act::NoLeader { during: time.0 },
            StepFile::SameTerm(time) => Act::SameTerm { during: time.0 },
            StepFile::StepsDown(raw) => {
                Act::StepsDown { nodes: self.all(&raw.nodes)?, within: raw.within.0 }
            }
            StepFile::Cut(raw) => {
                Act::Cut { nodes: self.all(&raw.nodes)?, name: self.name(raw.name)? }
            }
            StepFile::Split(raw) => {
                Act::Split { nodes: self.all(&raw.nodes)?, name: self.name(raw.name)? }
            }
            StepFile::Reconnect(raw) => Act::Reconnect { nodes: self.all(&raw.nodes)? },
            StepFile::Heal => Act::Heal,
            StepFile::Kill(raw) => {
                Act::Kill { nodes: self.all(&raw.nodes)?, name: self.name(raw.name)? }
            }
            StepFile::Start(raw) => Act::Start { nodes: self.all(&raw.nodes)? },
            StepFile::KeepMajority => Act::KeepMajority,
            StepFile::Links(raw) => Act::Links { params: raw.params() },
            StepFile::Committed(time) => Act::Committed { within: time.0 },
            StepFile::NoCommit(time) => Act::NoCommit { during: time.0 },
            StepFile::Agree(time) => Act::Agree { within: time.0 },
            StepFile::Wait(time) => Act::Wait { time: time.0 },
            StepFile::Count => Act::Count,
            StepFile::Messages(raw) => Act::Messages { most: raw.most },
            StepFile::Bytes(raw) => Act::Bytes { most: raw.most },
            StepFile::Log(raw) => Act::Log { most: raw.most },
            StepFile::Repeat(_)
            | StepFile::Inject(_)
            | StepFile::Send(_)
            | StepFile::Maybe(_)
            | StepFile::WaitBetween(_)
            | StepFile::Submit(_) => unreachable!("`part` reads these"),
        })
    }

    fn number(
        &self,
        written: &Spanned<u64>,
        range: RangeInclusive<u64>,
        what: &str,
    ) -> Result<u64, Diagnostic> {
        if range.contains(&written.value) {
            return Ok(written.value);
        }
        let (least, most) = range.into_inner();
        let message = format!("expected {least} to {most} {what}, found {}", written.value);
        Err(self.document.mistake(written.place, message))
    }

    fn all(&self, written: &[Spanned<NodeRef>]) -> Result<Vec<NodeRef>, Diagnostic> {
        let mut all = Vec::new();
        for reference in written {
            let of_role = match &reference.value {
                NodeRef::Named(name) if !self.names.contains(name) => self.faults.names.find(name),
                _ => Vec::new(),
            };
            if of_role.is_empty() {
                all.push(self.node(reference)?);
            }
            all.extend(of_role.into_iter().map(|node| NodeRef::Spec(NodeSpec::Node(node))));
        }
        Ok(all)
    }

    fn node(&self, written: &Spanned<NodeRef>) -> Result<NodeRef, Diagnostic> {
        let checked = match &written.value {
            NodeRef::Spec(spec @ NodeSpec::Node(_)) => spec.check(self.faults.nodes),
            NodeRef::Named(name) if !self.names.contains(name) => {
                match self.faults.names.find(name)[..] {
                    [] => {}
                    [node] => return Ok(NodeRef::Spec(NodeSpec::Node(node))),
                    _ => {
                        let message =
                            format!("`{name}` has several nodes: name one, such as `{name}-1`");
                        return Err(self.document.mistake(written.place, message));
                    }
                }
                let known = self.names.iter().chain(self.faults.names.services());
                let known: Vec<&str> = known.map(String::as_str).collect();
                Err(match known.is_empty() {
                    true => format!("no earlier step gives the name `{name}`"),
                    false => {
                        format!("unknown name `{name}`, expected one of: {}", known.join(", "))
                    }
                })
            }
            _ => Ok(()),
        };
        match checked {
            Ok(()) => Ok(written.value.clone()),
            Err(message) => Err(self.document.mistake(written.place, message)),
        }
    }

    /// Reads the name that a step gives to nodes.
    fn name(&mut self, written: Option<Spanned<NodeRef>>) -> Result<Option<String>, Diagnostic> {
        match written {
            None => Ok(None),
            Some(Spanned { value: NodeRef::Named(name), .. }) => {
                self.names.insert(name.clone());
                Ok(Some(name))
            }
            Some(taken) => {
                let message = format!("`{}` has a fixed meaning: use another name", taken.value);
                Err(self.document.mistake(taken.place, message))
            }
        }
    }
}
