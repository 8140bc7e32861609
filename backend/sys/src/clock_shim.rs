//! The code that answers a process that asks for the time, and the data that it reads.
//!
//! It is copied into the process, so it refers to nothing outside itself. It asks the kernel by a
//! system call, and then adds what the current segment says.

#![allow(unsafe_code, reason = "this is machine code for other processes")]

use std::arch::global_asm;

/// The first bytes of the data, which tell a patched process from others.
pub const MARK: [u8; 8] = *b"chaosclk";
/// The number of the latest segment, in one byte.
pub const LATEST: usize = 8;
/// What the process adds to each clock.
pub const EXTRA: usize = 16;
/// The segments. Each holds `since`, `shift` and `rate`, for both clocks.
pub const SEGMENTS: usize = 32;
pub const SEGMENT: usize = 48;
/// How many segments there are: a power of two.
pub const COUNT: usize = 8;

global_asm!(
    ".pushsection .rodata.chaos_clock, \"a\", @progbits",
    ".balign 16",
    ".globl chaos_clock_data, chaos_clock_gettime, chaos_clock_gettimeofday, chaos_clock_time",
    ".globl chaos_clock_end",
    ".hidden chaos_clock_data, chaos_clock_gettime, chaos_clock_gettimeofday, chaos_clock_time",
    ".hidden chaos_clock_end",
    "chaos_clock_data:",
    ".fill {SEGMENTS} + {COUNT} * {SEGMENT}",
    // int clock_gettime(clockid_t edi, struct timespec *rsi)
    "chaos_clock_gettime:",
    "3: movzx r10d, byte ptr [rip + chaos_clock_data + {LATEST}]",
    "mov eax, 228",
    "syscall",
    "test eax, eax",
    "jnz 9f",
    // r8 is the place of the clock in each pair: 0 for CLOCK_REALTIME and its coarse form, 8 for
    // CLOCK_MONOTONIC_RAW. All others are right.
    "xor r8d, r8d",
    "test edi, edi",
    "je 2f",
    "cmp edi, 5",
    "je 2f",
    "mov r8d, 8",
    "cmp edi, 4",
    "jne 9f",
    // r9 is the true time in nanoseconds.
    "2: imul r9, [rsi], 1000000000",
    "add r9, [rsi + 8]",
    "push rdi",
    "lea rdi, [rip + chaos_clock_data]",
    // Finds the latest segment that has begun, and gives up after the oldest.
    "mov r11d, r10d",
    "4: mov ecx, r11d",
    "and ecx, {COUNT} - 1",
    "imul ecx, ecx, {SEGMENT}",
    "lea rcx, [rdi + rcx + {SEGMENTS}]",
    "mov rax, r9",
    "sub rax, [rcx + r8]",
    "jns 5f",
    "dec r11d",
    "lea edx, [r11 + {COUNT}]",
    "cmp edx, r10d",
    "jne 4b",
    // shown = time + (time - since) * rate / 2^32 + shift + extra
    "5: imul qword ptr [rcx + r8 + 32]",
    "shrd rax, rdx, 32",
    "add rax, r9",
    "add rax, [rcx + r8 + 16]",
    "add rax, [rdi + r8 + {EXTRA}]",
    // A preempted thread starts over: the segment for its time may have been overwritten.
    "cmp r10b, [rdi + {LATEST}]",
    "pop rdi",
    "jne 3b",
    "cqo",
    "mov ecx, 1000000000",
    "idiv rcx",
    "mov [rsi], rax",
    "mov [rsi + 8], rdx",
    "xor eax, eax",
    "9: ret",
    // int gettimeofday(struct timeval *rdi, struct timezone *rsi)
    "chaos_clock_gettimeofday:",
    "push rdi",
    "push rsi",
    "sub rsp, 24",
    "test rdi, rdi",
    "jz 6f",
    "xor edi, edi",
    "mov rsi, rsp",
    "call chaos_clock_gettime",
    "mov rax, [rsp + 8]",
    "xor edx, edx",
    "mov ecx, 1000",
    "div rcx",
    "mov rcx, [rsp]",
    "mov rdi, [rsp + 32]",
    "mov [rdi], rcx",
    "mov [rdi + 8], rax",
    "6: xor eax, eax",
    "mov rsi, [rsp + 24]",
    "test rsi, rsi",
    "jz 7f",
    "xor edi, edi",
    "mov eax, 96",
    "syscall",
    "7: add rsp, 40",
    "ret",
    // time_t time(time_t *rdi)
    "chaos_clock_time:",
    "push rdi",
    "sub rsp, 16",
    "xor edi, edi",
    "mov rsi, rsp",
    "call chaos_clock_gettime",
    "mov rax, [rsp]",
    "add rsp, 16",
    "pop rdi",
    "test rdi, rdi",
    "jz 8f",
    "mov [rdi], rax",
    "8: ret",
    "chaos_clock_end:",
    ".popsection",
    SEGMENTS = const SEGMENTS,
    COUNT = const COUNT,
    SEGMENT = const SEGMENT,
    LATEST = const LATEST,
    EXTRA = const EXTRA,
);

unsafe extern "C" {
    safe static chaos_clock_data: u8;
    safe static chaos_clock_gettime: u8;
    safe static chaos_clock_gettimeofday: u8;
    safe static chaos_clock_time: u8;
    safe static chaos_clock_end: u8;
}

/// The data, all zeros, and the code behind it.
pub fn bytes() -> &'static [u8] {
    let length = offset(&raw const chaos_clock_end);
    // SAFETY: the assembler put this many constant bytes between the two labels.
    unsafe { std::slice::from_raw_parts(&raw const chaos_clock_data, length) }
}

/// The functions of the vDSO that are replaced, each with the place of its replacement in
/// [`bytes()`].
pub fn functions() -> [(&'static [u8], usize); 3] {
    [
        (b"__vdso_clock_gettime", offset(&raw const chaos_clock_gettime)),
        (b"__vdso_gettimeofday", offset(&raw const chaos_clock_gettimeofday)),
        (b"__vdso_time", offset(&raw const chaos_clock_time)),
    ]
}

fn offset(label: *const u8) -> usize {
    label.addr() - (&raw const chaos_clock_data).addr()
}
