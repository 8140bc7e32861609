//! Reads the kernel's log of events. `backend/kernel/README.md` has its format.

use super::python::Call;
use super::symbols::{Mapping, Symbols, Thread, script_frame};
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::machine_log::{
    Event, EventKind, Feature, FileMoment, MachineLog, Origin, Sighting,
};
use std::collections::BTreeSet;

/// Also returns the numbers of the busy loops that used up their time.
///
/// The files of containers are not those of the host, so they get no symbols.
pub fn read(text: &[u8], symbols: Option<&Symbols>) -> (MachineLog, BTreeSet<usize>) {
    let mut reader = Reader {
        log: MachineLog::default(),
        expired: BTreeSet::new(),
        mappings: Vec::new(),
        is_script: false,
        symbols,
    };
    for line in String::from_utf8_lossy(text).lines() {
        // The last line of a full log is incomplete.
        let _ = reader.line(&line.split(' ').collect::<Vec<_>>());
    }
    let mut seen = BTreeSet::new();
    reader.log.ids.retain(|id| seen.insert(*id));
    (reader.log, reader.expired)
}

struct Reader<'a> {
    log: MachineLog,
    expired: BTreeSet<usize>,
    /// Those of the last event.
    mappings: Vec<Mapping>,
    /// Whether the last event has frames of Python.
    is_script: bool,
    symbols: Option<&'a Symbols>,
}

impl Reader<'_> {
    fn line(&mut self, words: &[&str]) -> Option<()> {
        match *words {
            ["id", id] => self.log.ids.push(number(id)?.try_into().ok()?),
            ["point", node, occurrence, at, count, class] => self.log.points.push(Sighting {
                feature: Feature::Point(class.to_owned().try_into().ok()?),
                node: NodeId(number(node)?.try_into().ok()?),
                occurrence: number(occurrence)?.try_into().ok()?,
                at: Nanos(number(at)?),
                count: number(count)?,
            }),
            ["expired", index] => _ = self.expired.insert(number(index)? as usize),
            ["event", kind, amount, process, thread, other, program, path] => {
                let amount = number(amount)?;
                let counted = |id| number(id)?.checked_sub(number(process)?)?.checked_add(1);
                let kind = match kind {
                    "switch" => EventKind::Switch { length: Nanos(amount), to: counted(other) },
                    "stall" => EventKind::Stall(Nanos(amount)),
                    "directory" => EventKind::Directory(text(path)?),
                    "read" => EventKind::Read(amount),
                    "port" => EventKind::Port,
                    "waiting" => EventKind::Waiting,
                    "running" => EventKind::Running,
                    _ => EventKind::FileSwitch {
                        length: Nanos(amount),
                        moment: file_moment(kind)?,
                        path: text(path)?,
                    },
                };
                let thread = counted(thread).or(number(thread))?;
                self.log.events.push(Event {
                    kind,
                    program: text(program)?,
                    thread,
                    stack: Vec::new(),
                });
            }
            ["map", start, end, offset, path] => self.mappings.push(Mapping {
                addresses: number(start)?..number(end)?,
                offset: number(offset)?,
                path: text(path)?.into(),
            }),
            ["stack", ip, sp, bp, stack] => {
                let mappings = std::mem::take(&mut self.mappings);
                let thread = Thread {
                    mappings,
                    ip: number(ip)?,
                    sp: number(sp)?,
                    bp: number(bp)?,
                    stack: bytes(stack)?,
                };
                self.log.events.last_mut()?.stack = thread.frames(self.symbols);
                self.is_script = false;
            }
            ["script", path, line, function] => {
                let call =
                    Call { path: text(path)?, line: number(line)?, function: text(function)? };
                let stack = &mut self.log.events.last_mut()?.stack;
                // The interpreter's own frames say nothing, but those of the project's extensions do.
                if !std::mem::replace(&mut self.is_script, true) {
                    stack.retain(|frame| frame.origin == Origin::Project);
                }
                stack.push(script_frame(call));
            }
            _ => return None,
        }
        Some(())
    }
}

/// A frame of Python as a line of the log.
pub(super) fn script_line(Call { path, line, function }: &Call) -> String {
    let hex = |text: &str| text.bytes().map(|byte| format!("{byte:02x}")).collect::<String>();
    format!("script {} {line:x} {}\n", hex(path), hex(function))
}

fn file_moment(kind: &str) -> Option<FileMoment> {
    Some(match kind {
        "open" => FileMoment::BeforeOpen,
        "create" => FileMoment::BeforeCreate,
        "truncate" => FileMoment::BeforeTruncate,
        "write" => FileMoment::BeforeWrite,
        "resize" => FileMoment::BeforeResize,
        "rename" => FileMoment::BeforeRename,
        "remove" => FileMoment::BeforeRemove,
        "truncated" => FileMoment::AfterTruncate,
        "emptied" => FileMoment::AfterTruncatingOpen,
        _ => return None,
    })
}

fn number(hex: &str) -> Option<u64> {
    u64::from_str_radix(hex, 16).ok()
}

fn bytes(hex: &str) -> Option<Vec<u8>> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok()).collect()
}

fn text(hex: &str) -> Option<String> {
    Some(String::from_utf8_lossy_owned(bytes(hex)?))
}

#[cfg(test)]
mod tests {
    use super::{Call, EventKind, Nanos, read, script_line};
    use chaos_node::Rng;

    const LOG: &str = "id a\nid 3\nid a\nevent switch 10 5 6 7 6162 \nmap 1000 2000 3000 2f782f6162\nstack 1010 8000 0 00\n";

    #[test]
    fn the_place_in_a_script_is_the_innermost_line_of_the_project() {
        let paths = [
            "<frozen os>",
            "/usr/lib/python3.11/queue.py",
            "/v/site-packages/a.py",
            "/app/b.py",
            "c.py",
        ];
        let call = |path: &str| Call { path: path.into(), line: 17, function: "f".into() };
        let text = LOG.to_owned() + &paths.map(|path| script_line(&call(path))).concat();
        let event = &read(text.as_bytes(), None).0.events[0];
        assert_eq!((event.stack.len(), &*event.frame().unwrap().to_string()), (5, "b.py:17 (f)"));
    }

    #[test]
    fn without_symbols_a_place_is_a_module_and_an_offset() {
        let (log, _) = read(LOG.as_bytes(), None);
        let event = &log.events[0];
        assert_eq!((&log.ids[..], event.thread, &*event.program), (&[10, 3][..], 2, "ab"));
        assert_eq!(event.kind, EventKind::Switch { length: Nanos(16), to: Some(3) });
        assert_eq!(event.frame().unwrap().to_string(), "ab+0x3010");
    }

    #[test]
    fn a_damaged_log_keeps_its_earlier_lines() {
        let mut rng = Rng::new(1);
        for _ in 0..2000 {
            let at = 10 + rng.below(LOG.len() as u64 - 10) as usize;
            let noise = rng.pick(&["ffffffffffff", " ", "\n", "é", "-"]).unwrap();
            let rest = if rng.below(2) == 0 { &LOG[at..] } else { "" };
            assert_eq!(
                read(format!("{}{noise}{rest}", &LOG[..at]).as_bytes(), None).0.ids[..2],
                [10, 3]
            );
        }
    }
}
