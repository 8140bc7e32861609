//! Turns the registers and the stack of a guest's thread into source lines.

use super::python::Call;
use addr2line::Loader;
use addr2line::gimli::{
    BaseAddresses, CfaRule, DebugFrame, EhFrame, EndianSlice, LittleEndian, RegisterRule,
    UnwindContext, UnwindSection, X86_64,
};
use chaos_plan::facts::machine_log::{Frame, Origin};
use object::{Object, ObjectSection, ObjectSegment};
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::{env, fs};

const MOST_FRAMES: usize = 40;

/// Parts of the paths of standard libraries, and of other code that a project does not own.
const RUNTIMES: [&str; 9] = [
    "/rustc/",
    "/rustlib/",
    "/usr/include/",
    "/libc.so",
    "/ld-",
    "/libstdc++",
    "/src/runtime/",
    "/src/internal/",
    "/src/sync/",
];
const DEPENDENCIES: [&str; 6] =
    ["/.cargo/", "/pkg/mod/", "/vendor/", "/node_modules/", "/site-packages/", "/dist-packages/"];

/// Code from a file.
pub(super) struct Mapping {
    pub(super) addresses: Range<u64>,
    pub(super) offset: u64,
    pub(super) path: PathBuf,
}

pub(super) struct Thread {
    pub(super) mappings: Vec<Mapping>,
    pub(super) ip: u64,
    pub(super) sp: u64,
    pub(super) bp: u64,
    /// From `sp` on.
    pub(super) stack: Vec<u8>,
}

/// The programs and libraries that were needed so far.
#[derive(Default)]
pub struct Symbols(Mutex<BTreeMap<PathBuf, Option<Module>>>);

struct Module {
    debug: Loader,
    /// Offsets in the file, with their first address.
    segments: Vec<(Range<u64>, u64)>,
    /// With its address.
    eh_frame: (Vec<u8>, u64),
    /// Go has only this.
    debug_frame: Vec<u8>,
    /// Shrinking meets the same addresses again and again, and finding a rule reads a whole section.
    rules: BTreeMap<u64, Option<Rule>>,
}

/// How to find the caller's frame. The return address is just below its stack pointer.
#[derive(Clone, Copy)]
struct Rule {
    /// Whether `distance` to the caller's stack pointer counts from `rbp`, instead of `rsp`.
    uses_bp: bool,
    distance: i64,
    /// Where the caller's `rbp` is, from its stack pointer.
    saved_bp: Option<i64>,
}

impl Thread {
    /// The innermost first, as far as the stack can be unwound.
    pub(super) fn frames(&self, symbols: Option<&Symbols>) -> Vec<Frame> {
        let mut modules = symbols.map(|it| it.0.lock().unwrap_or_else(PoisonError::into_inner));
        let (mut frames, mut next) = (Vec::new(), Some([self.ip, self.sp, self.bp]));
        while let Some([ip, sp, bp]) = next.filter(|_| frames.len() < MOST_FRAMES) {
            let Some(mapping) = self.mappings.iter().find(|it| it.addresses.contains(&ip)) else {
                break;
            };
            let (path, offset) =
                (&mapping.path, mapping.offset.wrapping_add(ip - mapping.addresses.start));
            let module = modules.as_mut().and_then(|it| {
                it.entry(path.clone()).or_insert_with(|| Module::open(path)).as_mut()
            });
            let Some((address, module)) = module.and_then(|it| Some((it.address(offset)?, it)))
            else {
                frames.push(without_line(path, offset, None));
                break;
            };
            frames.extend(module.frames(path, address));
            next = module.rule(address).and_then(|rule| self.caller(rule, sp, bp));
        }
        frames
    }

    fn caller(&self, rule: Rule, sp: u64, bp: u64) -> Option<[u64; 3]> {
        let sp = if rule.uses_bp { bp } else { sp }.checked_add_signed(rule.distance)?;
        let word = |distance: i64| {
            let at = sp.checked_add_signed(distance)?.checked_sub(self.sp)?;
            Some(u64::from_le_bytes(*self.stack.get(at as usize..)?.first_chunk()?))
        };
        // The return address itself may belong to the next line.
        Some([word(-8)?.checked_sub(1)?, sp, rule.saved_bp.and_then(word).unwrap_or(bp)])
    }
}

impl Module {
    fn open(path: &Path) -> Option<Module> {
        let bytes = path.is_file().then(|| fs::read(path))?.ok()?;
        let file = object::File::parse(&*bytes).ok()?;
        let section = |name| {
            let section = file.section_by_name(name)?;
            Some((section.uncompressed_data().ok()?.into_owned(), section.address()))
        };
        let segments = file.segments().map(|it| (it.file_range(), it.address()));
        Some(Module {
            debug: Loader::new(path).ok()?,
            segments: segments
                .map(|((start, size), address)| (start..start.saturating_add(size), address))
                .collect(),
            eh_frame: section(".eh_frame").unwrap_or_default(),
            debug_frame: section(".debug_frame").unwrap_or_default().0,
            rules: BTreeMap::new(),
        })
    }

    fn address(&self, offset: u64) -> Option<u64> {
        let (range, address) = self.segments.iter().find(|(range, _)| range.contains(&offset))?;
        address.checked_add(offset - range.start)
    }

    /// Several if functions were inlined.
    fn frames(&self, path: &Path, address: u64) -> Vec<Frame> {
        let (mut frames, mut inlined) = (Vec::new(), self.debug.find_frames(address).ok());
        while let Some(frame) = inlined.as_mut().and_then(|it| it.next().ok()?) {
            let Some((file, line)) = frame.location.and_then(|it| it.file.zip(it.line)) else {
                continue;
            };
            let function = frame.function.and_then(|it| Some(short(&it.demangle().ok()?)));
            frames.push(Frame {
                place: format!("{}:{line}", name(Path::new(file))),
                function,
                origin: origin(Path::new(file)),
            });
        }
        if frames.is_empty() {
            // The dynamic symbols of a stripped file would name some earlier function.
            let symbol = self
                .debug
                .get_section_range(b".symtab")
                .and_then(|_| self.debug.find_symbol(address));
            frames.push(without_line(
                path,
                address,
                symbol.map(|it| short(&addr2line::demangle_auto(it.into(), None))),
            ));
        }
        frames
    }

    fn rule(&mut self, address: u64) -> Option<Rule> {
        *self.rules.entry(address).or_insert_with(|| {
            let bases = BaseAddresses::default().set_eh_frame(self.eh_frame.1);
            rule(&EhFrame::new(&self.eh_frame.0, LittleEndian), &bases, address).or_else(|| {
                rule(&DebugFrame::new(&self.debug_frame, LittleEndian), &bases, address)
            })
        })
    }
}

fn rule<'a, S: UnwindSection<EndianSlice<'a, LittleEndian>>>(
    section: &S,
    bases: &BaseAddresses,
    address: u64,
) -> Option<Rule> {
    let mut context = UnwindContext::new();
    let row =
        section.unwind_info_for_address(bases, &mut context, address, S::cie_from_offset).ok()?;
    let CfaRule::RegisterAndOffset { register: register @ (X86_64::RBP | X86_64::RSP), offset } =
        *row.cfa()
    else {
        return None;
    };
    let saved = |register| {
        if let Some(RegisterRule::Offset(at)) = row.register(register) { Some(at) } else { None }
    };
    // The first function of a thread has no return address.
    saved(X86_64::RA).map(|_| Rule {
        uses_bp: register == X86_64::RBP,
        distance: offset,
        saved_bp: saved(X86_64::RBP),
    })
}

/// A script that was not installed is the project's, wherever a container has it.
pub(super) fn script_frame(Call { path, line, function }: Call) -> Frame {
    let origin = if DEPENDENCIES.iter().any(|part| path.contains(part)) {
        Origin::Dependency
    } else if ["<frozen ", "/lib/python3", "/lib64/python3"].iter().any(|part| path.contains(part))
    {
        Origin::Runtime
    } else if path.starts_with('<') {
        // Code that a library has generated, as for a dataclass
        Origin::Dependency
    } else {
        Origin::Project
    };
    Frame { place: format!("{}:{line}", name(Path::new(&path))), function: Some(function), origin }
}

fn without_line(module: &Path, address: u64, function: Option<String>) -> Frame {
    let origin = origin(module).max(Origin::Dependency);
    Frame { place: format!("{}+{address:#x}", name(module)), function, origin }
}

fn name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

fn origin(path: &Path) -> Origin {
    let is_among = |parts: &[&str]| parts.iter().any(|part| path.to_string_lossy().contains(part));
    match env::current_dir().is_ok_and(|here| path.starts_with(here)) {
        _ if is_among(&DEPENDENCIES) => Origin::Dependency,
        true => Origin::Project,
        false if is_among(&RUNTIMES) => Origin::Runtime,
        false => Origin::Dependency,
    }
}

/// Without the import path of Go, and the closures of Rust.
fn short(function: &str) -> String {
    let path = function.split(['[', '(', '<', ':']).next().unwrap_or_default();
    let name = &function[path.rfind('/').map_or(0, |at| at + 1)..];
    chaos_text::text::shortened(name.trim_end_matches("::{{closure}}"), 80).into_owned()
}
