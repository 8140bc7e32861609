//! Makes the clocks of a node wrong, whatever programs it runs.
//!
//! Programs ask for the time by functions that the kernel maps into every process: the *vDSO*. Each
//! process gets a copy of its own when somebody writes to it. So the tester stops the process for a
//! moment, replaces the functions by its own ([`clock_shim`]), and lets it go on. These make a system call
//! for the true time, and add what a [`Table`] beside them says. The tester writes to that table
//! whenever a fault begins or ends. Children inherit all of it.
//!
//! | clock | during a fault | afterwards |
//! | --- | --- | --- |
//! | `CLOCK_REALTIME` | wrong | right at once, so it may go back |
//! | `CLOCK_MONOTONIC_RAW` | wrong | runs right, but keeps what it has gained or lost |
//! | `CLOCK_MONOTONIC` and others | right | right |
//!
//! `CLOCK_MONOTONIC` must stay right, because programs pass its times back to the kernel. If it were
//! an hour ahead, each sleep of a Java thread would take an hour longer. Our own nodes use the raw
//! clock, for which the kernel has no timers.
//!
//! A process that executes another program gets the kernel's functions again, until
//! [`Clocks::tend`] finds it. A program that makes a system call for the time gets the true time, but
//! few programs do that.

mod face;
mod stop;
mod vdso;

use chaos_backend_sys::clock_shim::{self, EXTRA, LATEST, MARK, SEGMENTS};
use chaos_node::Nanos;
use face::{Face, Pair};
use nix::time::{ClockId, clock_gettime};
use std::io;
use vdso::{Layout, Memory};

/// How long it may take to announce a change to all processes before it takes effect.
const NOTICE: i64 = 4_000_000;

/// The clocks of one machine, as its processes see them.
#[derive(Debug)]
pub struct Clocks {
    layout: Layout,
    face: Face,
}

/// The table in the memory of one process.
struct Table {
    pid: i32,
    memory: Memory,
    start: u64,
}

impl Clocks {
    /// Right clocks.
    ///
    /// # Errors
    /// If the vDSO of this machine cannot be changed.
    pub fn new() -> io::Result<Clocks> {
        Ok(Clocks { layout: Layout::own()?, face: Face::default() })
    }

    /// In a few milliseconds the clocks leap ahead, and run so many millionths fast (or slow) from
    /// then on. Returns how many processes see that.
    ///
    /// # Errors
    /// If no process can be changed. [`Clocks::tend`] tries again.
    pub fn skew(&mut self, ppm: i32, leap: Nanos, processes: &[i32]) -> io::Result<usize> {
        self.change(processes, |face, times| face.skew(times, ppm, leap))
    }

    /// As [`Clocks::skew`], but the date jumps back.
    ///
    /// # Errors
    /// If no process can be changed. [`Clocks::tend`] tries again.
    pub fn set_back(&mut self, ppm: i32, by: Nanos, processes: &[i32]) -> io::Result<usize> {
        self.change(processes, |face, times| face.set_back(times, ppm, by))
    }

    /// In a few milliseconds the clocks run right. Returns how many processes see that.
    ///
    /// # Errors
    /// If no process can be changed. [`Clocks::tend`] tries again.
    pub fn correct(&mut self, processes: &[i32]) -> io::Result<usize> {
        self.change(processes, Face::correct)
    }

    /// Makes new processes show the same time as the others. Returns how many processes show it.
    ///
    /// # Errors
    /// If no process can be changed.
    pub fn tend(&self, processes: &[i32]) -> io::Result<usize> {
        let (tables, failure) = self.tables(processes);
        // A child that was forked during a change may have missed it.
        for table in tables.iter().filter(|table| !table.shows(&self.face)) {
            let _ = table.prepare(&self.face).and_then(|()| table.turn(&self.face));
        }
        self.reached(&tables, failure)
    }

    fn change(&mut self, processes: &[i32], change: impl Fn(&mut Face, Pair)) -> io::Result<usize> {
        let (mut tables, mut failure) = self.tables(processes);
        if let Ok(wait) = u64::try_from(self.face.has_room_from() - now()[1]) {
            std::thread::sleep(std::time::Duration::from_nanos(wait));
        }
        let mut notice = NOTICE;
        loop {
            let mut face = self.face.clone();
            let start = now().map(|time| time + notice);
            change(&mut face, start);
            tables.retain(|table| {
                table.prepare(&face).map_err(|error| failure = Some(error)).is_ok()
            });
            // A change that comes late could set the raw clock back.
            if now()[1] + notice / 2 < start[1] {
                tables.retain(|table| table.turn(&face).is_ok());
                self.face = face;
                return self.reached(&tables, failure);
            }
            notice *= 2;
        }
    }

    /// Counts the processes that show the right thing, by reading it back.
    fn reached(&self, tables: &[Table], failure: Option<io::Error>) -> io::Result<usize> {
        match (tables.iter().filter(|table| table.shows(&self.face)).count(), failure) {
            (0, Some(error)) => Err(error),
            (count, _) => Ok(count),
        }
    }

    /// The tables of all processes that have one or can get one, and why another one cannot.
    fn tables(&self, processes: &[i32]) -> (Vec<Table>, Option<io::Error>) {
        let (mut tables, mut failure) = (Vec::new(), None);
        for pid in processes {
            match self.table(*pid) {
                Ok(table) => tables.push(table),
                Err(error) => failure = Some(error),
            }
        }
        (tables, failure)
    }

    fn table(&self, pid: i32) -> io::Result<Table> {
        let memory = Memory::open(&pid.to_string())?;
        let table = Table { pid, start: memory.vdso + self.layout.room as u64, memory };
        if table.read(0)? != MARK {
            stop::while_stopped(pid, |addresses| self.install(&table, addresses))?;
        }
        Ok(table)
    }

    /// Replaces the functions in a process whose threads stand still at these addresses.
    fn install(&self, table: &Table, addresses: &[u64]) -> io::Result<()> {
        const JUMP: u64 = 5;
        let vdso = table.memory.vdso;
        if !self.layout.fits(&table.memory)? {
            return Err(io::Error::other("the process has an unknown vDSO"));
        }
        let places = self.layout.functions.iter();
        let places = places.map(|(old, new)| (vdso + *old as u64, table.start + *new as u64));
        let places: Vec<(u64, u64)> = places.collect();
        // A thread that has just begun a function would go on in the middle of our jump. That a signal
        // handler returns there is too unlikely to look for.
        let is_inside = |at: &u64| places.iter().any(|(old, _)| (old + 1..old + JUMP).contains(at));
        if addresses.iter().any(is_inside) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        // The raw clock of the process goes on from where it is, whatever those of others show.
        let extra = [0, -self.face.shift(now())[1]].map(i64::to_le_bytes).concat();
        // We are its tracer already. If this is refused, nothing helps.
        table.memory.write(table.start, clock_shim::bytes())?;
        table.write(EXTRA, &extra)?;
        table.prepare(&self.face)?;
        table.turn(&self.face)?;
        for (old, new) in places {
            let distance = (new as i64 - (old + JUMP) as i64) as i32;
            let jump = [&[0xe9], &distance.to_le_bytes()[..]].concat();
            table.memory.write(old, &jump)?;
        }
        table.write(0, &MARK)
    }
}

impl Table {
    /// Writes what the clocks will show after the next [`Table::turn`].
    fn prepare(&self, face: &Face) -> io::Result<()> {
        self.write(SEGMENTS, &face.segments())
    }

    fn turn(&self, face: &Face) -> io::Result<()> {
        self.write(LATEST, &[face.latest()])
    }

    fn shows(&self, face: &Face) -> bool {
        self.read(LATEST).is_ok_and(|latest| latest == [face.latest()])
    }

    fn read<const N: usize>(&self, place: usize) -> io::Result<[u8; N]> {
        let mut bytes = [0; N];
        self.memory.read(self.start + place as u64, &mut bytes)?;
        Ok(bytes)
    }

    fn write(&self, place: usize, bytes: &[u8]) -> io::Result<()> {
        let write = || self.memory.write(self.start + place as u64, bytes);
        match write() {
            // With `proc_mem.force_override=ptrace`, as in exact runs, only a tracer may write to code.
            Err(error) if error.raw_os_error() == Some(libc::EIO) => {
                stop::while_traced(self.pid, write)
            }
            written => written,
        }
    }
}

/// The true times.
fn now() -> Pair {
    [ClockId::CLOCK_REALTIME, ClockId::CLOCK_MONOTONIC_RAW].map(|clock| {
        let time = clock_gettime(clock).expect("every Linux has these clocks");
        time.tv_sec() * 1_000_000_000 + time.tv_nsec()
    })
}
