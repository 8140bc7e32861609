//! Reads the stack of a thread of CPython 3.10 to 3.14 from its memory.
//!
//! It needs neither symbols nor files, so it works for stripped interpreters and in containers. The native stack has a
//! pointer to the `PyThreadState`, which is recognized by its `thread_id`: that is the thread pointer of the C library.
//! Each known layout is then tried, and a wrong one finds no valid code object. So other versions and free-threaded builds
//! give no frames.

use std::collections::BTreeMap;

pub(super) const PAGE: u64 = 4096;
/// The bytes of the native stack that are searched.
const SEARCHED: u64 = 32 << 10;
/// With these, a stack fits the 64 KiB that the kernel has for it.
const MOST_FRAMES: usize = 30;
const LONGEST_NAME: usize = 500;
const LONGEST_TABLE: u64 = 1 << 20;

/// Offsets in all versions: `ob_type`, `ob_size` or the length of a string, its `state`, `ob_sval`, and `tp_basicsize`.
const TYPE: u64 = 8;
const SIZE: u64 = 16;
const STRING_STATE: u64 = 32;
const BYTES: u64 = 32;
const BASIC_SIZE: u64 = 32;

#[derive(Debug, PartialEq, Eq)]
pub struct Call {
    pub path: String,
    pub line: u64,
    pub function: String,
}

/// Offsets in CPython's structures on x86-64.
struct Layout {
    /// In the thread's state: its id, and the chain of pointers to the innermost frame.
    thread_id: u64,
    frame: &'static [u64],
    /// In a frame.
    previous: u64,
    code: u64,
    instruction: Instruction,
    /// In a code object. The function's name follows that of the file.
    file: u64,
    first_line: u64,
    line_table: u64,
    /// Where the characters of a string begin: if it is ASCII, and otherwise.
    characters: [u64; 2],
}

enum Instruction {
    Index(u64),
    /// The bytecode is the variable part of its code object.
    Pointer(u64),
}

const V3_10: Layout = Layout {
    thread_id: 176,
    frame: &[24],
    previous: 24,
    code: 32,
    instruction: Instruction::Index(96),
    file: 104,
    first_line: 40,
    line_table: 120,
    characters: [48, 72],
};
const V3_11: Layout = Layout {
    thread_id: 152,
    frame: &[56, 8],
    previous: 48,
    instruction: Instruction::Pointer(56),
    file: 112,
    first_line: 72,
    line_table: 136,
    ..V3_10
};
const V3_12: Layout = Layout {
    thread_id: 136,
    frame: &[56, 0],
    previous: 8,
    code: 0,
    first_line: 68,
    characters: [40, 56],
    ..V3_11
};
/// Also that of 3.14.
const V3_13: Layout = Layout { thread_id: 152, frame: &[72], ..V3_12 };

/// The innermost call first. `page` returns the page at an address other than 0, or nothing if it is not mapped.
pub fn stack(sp: u64, thread: u64, page: &mut dyn FnMut(u64) -> Vec<u8>) -> Vec<Call> {
    let mut process = Process { page, pages: BTreeMap::new() };
    for offset in (0..SEARCHED).step_by(8) {
        let Some(state) = process.word(sp, offset).filter(|it| it % 8 == 0) else { continue };
        for layout in &[V3_10, V3_11, V3_12, V3_13] {
            if process.word(state, layout.thread_id) == Some(thread) {
                let calls = process.calls(state, layout);
                if !calls.is_empty() {
                    return calls;
                }
            }
        }
    }
    Vec::new()
}

struct Process<'a> {
    page: &'a mut dyn FnMut(u64) -> Vec<u8>,
    pages: BTreeMap<u64, Vec<u8>>,
}

impl Process<'_> {
    fn calls(&mut self, state: u64, layout: &Layout) -> Vec<Call> {
        let mut next = layout.frame.iter().try_fold(state, |at, offset| self.word(at, *offset));
        let mut calls = Vec::new();
        for _ in 0..MOST_FRAMES {
            let Some(frame) = next else { break };
            // A frame that marks a call from C has no line.
            calls.extend(self.call(frame, layout).filter(|it| it.path != "<shim>"));
            next = self.word(frame, layout.previous);
        }
        calls
    }

    fn call(&mut self, frame: u64, layout: &Layout) -> Option<Call> {
        // 3.14 has tags in the lowest bits.
        let code = self.word(frame, layout.code)? & !7;
        let (path, function) = (self.word(code, layout.file)?, self.word(code, layout.file + 8)?);
        if self.word(path, TYPE)? != self.word(function, TYPE)? {
            return None;
        }
        let (path, function) = (self.string(path, layout)?, self.string(function, layout)?);
        let table = self.word(code, layout.line_table)?;
        let size = self.word(table, SIZE).filter(|size| *size <= LONGEST_TABLE)?;
        let table = self.bytes(table, BYTES, size)?;
        let lines = match layout.instruction {
            Instruction::Index(at) => line_in_pairs(&table, (self.word(frame, at)? as i32).into()),
            Instruction::Pointer(at) => {
                let class = self.word(code, TYPE)?;
                let start = code.checked_add(self.word(class, BASIC_SIZE)?)?;
                line_in_locations(&table, self.word(frame, at)?.saturating_sub(start) / 2)
            }
        };
        let line =
            u64::from(self.word(code, layout.first_line)? as u32).checked_add_signed(lines?)?;
        Some(Call { path, line, function })
    }

    fn string(&mut self, object: u64, layout: &Layout) -> Option<String> {
        let (length, state) = (self.word(object, SIZE)?, self.word(object, STRING_STATE)?);
        let (width, is_compact, is_ascii) = (state >> 2 & 7, state & 32 != 0, state & 64 != 0);
        if !is_compact || !width.is_power_of_two() || length > LONGEST_NAME as u64 {
            return None;
        }
        let bytes =
            self.bytes(object, layout.characters[usize::from(!is_ascii)], length * width)?;
        let character = |unit: &[u8]| {
            char::from_u32(unit.iter().rfold(0, |sum, byte| sum << 8 | u32::from(*byte)))
                .filter(|c| !c.is_control())
        };
        let text: String = bytes.chunks(width as usize).map(character).collect::<Option<_>>()?;
        (1..=LONGEST_NAME).contains(&text.len()).then_some(text)
    }

    fn word(&mut self, object: u64, offset: u64) -> Option<u64> {
        Some(u64::from_le_bytes(self.bytes(object, offset, 8)?.try_into().ok()?))
    }

    fn bytes(&mut self, object: u64, offset: u64, size: u64) -> Option<Vec<u8>> {
        let mut at = object.checked_add(offset).filter(|at| (PAGE..1 << 47).contains(at))?;
        let (end, mut bytes) = (at + size, Vec::new());
        while at < end {
            let start = at - at % PAGE;
            let page = self.pages.entry(start).or_insert_with(|| (self.page)(start));
            bytes.extend(page.get((at - start) as usize..(end - start).min(PAGE) as usize)?);
            at = start + PAGE;
        }
        Some(bytes)
    }
}

/// The line of an instruction, from the first of its function. 3.10 has pairs of a length in bytes and a step in lines.
fn line_in_pairs(table: &[u8], instruction: i64) -> Option<i64> {
    const NO_LINE: u8 = 128;
    let (mut line, mut end) = (0, 0);
    for [length, step] in table.as_chunks().0 {
        line += if *step == NO_LINE { 0 } else { i64::from(step.cast_signed()) };
        end += i64::from(*length);
        if end > 2 * instruction {
            return Some(line);
        }
    }
    None
}

/// The same since 3.11. Only the first byte of an entry has its high bit set, and holds its form and its length.
fn line_in_locations(table: &[u8], instruction: u64) -> Option<i64> {
    let (mut line, mut end) = (0, 0);
    for entry in table.chunk_by(|_, next| next & 128 == 0) {
        line += match entry[0] >> 3 & 15 {
            form @ 10..=12 => i64::from(form - 10),
            13 | 14 => {
                let last = entry[1..].iter().take(6).position(|byte| byte & 64 == 0)?;
                let number = entry[1..][..=last]
                    .iter()
                    .rfold(0, |sum, byte| sum << 6 | i64::from(byte & 63));
                if number & 1 == 0 { number >> 1 } else { -(number >> 1) }
            }
            _ => 0,
        };
        end += u64::from(entry[0] & 7) + 1;
        if end > instruction {
            return Some(line);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use chaos_node::Rng;

    const THREAD: u64 = 0x7777;

    /// One page of 3.11 with a stack, a thread, a frame, its code, that type, a name and a line table.
    fn page() -> Vec<u8> {
        let mut words = [0; PAGE as usize / 8];
        let pointers = [
            (8, 200),
            (256, 400),
            (408, 440),
            (472, 600),
            (496, 786),
            (608, 800),
            (712, 840),
            (720, 840),
            (736, 920),
        ];
        let numbers = [
            (352, THREAD),
            (672, 7),
            (832, 184),
            (856, 1),
            (872, 100),
            (888, 97),
            (936, 2),
            (952, 0xe0d0),
        ];
        for (at, word) in pointers.map(|(at, to)| (at, PAGE + to)).into_iter().chain(numbers) {
            words[at / 8] = word;
        }
        words.into_iter().flat_map(u64::to_le_bytes).collect()
    }

    fn read(page: &[u8], thread: u64) -> Vec<Call> {
        stack(PAGE, thread, &mut |at| if at == PAGE { page.to_vec() } else { Vec::new() })
    }

    #[test]
    fn only_the_frames_of_this_thread_are_found() {
        assert_eq!(
            read(&page(), THREAD),
            [Call { path: "a".into(), line: 9, function: "a".into() }]
        );
        assert_eq!(read(&page(), THREAD + 1), []);
    }

    #[test]
    fn lines_advance_and_go_back() {
        let expected = [Some(100), Some(100), Some(99), None];
        assert_eq!(
            [0, 1, 2, 3].map(|at| line_in_locations(&[0xe9, 0x48, 3, 0xe8, 3], at)),
            expected
        );
        assert_eq!([0, 1, 2, 3].map(|at| line_in_pairs(&[2, 100, 2, 128, 2, 255], at)), expected);
    }

    #[test]
    fn damaged_memory_gives_a_bounded_stack() {
        let mut rng = Rng::new(1);
        for _ in 0..200 {
            let mut page = page();
            for _ in 0..4 {
                let word = [rng.next_u64(), u64::MAX, PAGE + 440][rng.below(3) as usize];
                page.as_chunks_mut().0[rng.below(120) as usize] = word.to_le_bytes();
            }
            assert!(read(&page, THREAD).len() <= MOST_FRAMES);
        }
    }
}
