//! How long processes wait for a processor.
//!
//! On a busy machine a node is late although its own code is not slow, so its lateness must not count
//! against it. The kernel knows for each thread how long it was ready to run but did not (`run_delay` in
//! `/proc/PID/task/TID/schedstat`). The tester's own lateness does not show that: it may have another
//! priority than the nodes.
//!
//! A program can also keep itself waiting, as in a livelock, which excuses nothing. So a wait counts only by the share of
//! the machine's busy time that other programs have used.

use chaos_node::Nanos;
use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

/// So much of the time is added up.
const WINDOW: Nanos = Nanos::from_secs(1);

/// The waits of some processes, from look to look.
#[derive(Clone, Debug)]
pub struct Waits {
    threads: BTreeMap<i32, Thread>,
    /// The number of looks in a window.
    looks: usize,
    /// The open file of each process, if only main threads count.
    main_threads: Option<BTreeMap<i32, Arc<File>>>,
    /// The busy time of the machine at the last look.
    busy: Option<Nanos>,
    /// The percentage of it that other programs have used between the last two looks.
    outside: u64,
}

/// How long a thread has run, and has waited for that.
#[derive(Clone, Copy, Debug, Default)]
struct Times {
    ran: Nanos,
    waited: Nanos,
}

#[derive(Clone, Debug, Default)]
struct Thread {
    /// Since it started.
    total: Times,
    /// Between the last looks, the latest at the end.
    recent: VecDeque<Nanos>,
}

impl Waits {
    /// For looks at this interval.
    pub fn every(interval: Nanos) -> Waits {
        let looks = (WINDOW.0 / interval.0.max(1)).max(1) as usize;
        Waits { threads: BTreeMap::new(), looks, main_threads: None, busy: None, outside: 100 }
    }

    /// For processes of one thread, which are far cheaper to look at.
    #[must_use]
    pub fn of_main_threads(self) -> Waits {
        Waits { main_threads: Some(BTreeMap::new()), ..self }
    }

    /// How late the processes are because they waited: the longest time that a thread waited since the last
    /// look, or half of its waits in a second. Many short waits add up, but a node does not need the
    /// processor all the time.
    pub fn look(&mut self, processes: &[i32]) -> Nanos {
        let totals: Vec<(i32, Times)> = match &mut self.main_threads {
            Some(files) => {
                let mut before = std::mem::take(files);
                let mut total = |pid: i32| {
                    let open = || File::open(format!("/proc/{pid}/schedstat")).ok().map(Arc::new);
                    let file = before.remove(&pid).or_else(open)?;
                    let total = times(&file)?;
                    files.insert(pid, file);
                    Some((pid, total))
                };
                processes.iter().filter_map(|pid| total(*pid)).collect()
            }
            None => {
                let total = |(thread, path)| Some((thread, times(&File::open(path).ok()?)?));
                processes.iter().flat_map(|pid| threads(*pid)).filter_map(total).collect()
            }
        };
        let before =
            std::mem::replace(&mut self.busy, if totals.is_empty() { None } else { busy_time() });
        self.update(&totals, self.busy.zip(before).map(|(now, before)| now.saturating_sub(before)))
    }

    /// Forgets all waits before now.
    pub fn reset(&mut self, processes: &[i32]) {
        self.look(processes);
        self.threads.values_mut().for_each(|thread| thread.recent.clear());
    }

    /// How long any thread has waited between the last two looks, which were this far apart. It is an upper bound, because
    /// threads may wait at the same time.
    pub fn latest(&self, elapsed: Nanos) -> Nanos {
        let all: Nanos =
            self.threads.values().filter_map(|thread| thread.recent.back().copied()).sum();
        all.min(elapsed * self.outside / 100)
    }

    /// `busy` is the CPU time of the whole machine since the last look. Without it, all waits count.
    fn update(&mut self, totals: &[(i32, Times)], busy: Option<Nanos>) -> Nanos {
        let mut before = std::mem::take(&mut self.threads);
        let ran = |(id, total): &(i32, Times)| {
            total.ran.saturating_sub(before.get(id).map_or(Nanos::ZERO, |thread| thread.total.ran))
        };
        let own: Nanos = totals.iter().map(ran).sum();
        self.outside = busy.map_or(100, |busy| busy.saturating_sub(own).0 * 100 / busy.0.max(1));
        let mut latest = Nanos::ZERO;
        for &(id, total) in totals {
            let mut thread = before.remove(&id).unwrap_or_default();
            let last = total.waited.saturating_sub(thread.total.waited) * self.outside / 100;
            thread.total = total;
            thread.recent.push_back(last);
            if thread.recent.len() > self.looks {
                thread.recent.pop_front();
            }
            latest = latest.max(last).max(thread.recent.iter().copied().sum::<Nanos>() / 2);
            self.threads.insert(id, thread);
        }
        latest
    }
}

/// The threads of a process, each with its file.
fn threads(pid: i32) -> impl Iterator<Item = (i32, String)> {
    let tasks = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    tasks.filter_map(move |task| {
        let thread = task.file_name().to_str()?.parse().ok()?;
        Some((thread, format!("/proc/{pid}/task/{thread}/schedstat")))
    })
}

pub static CPUS: LazyLock<Option<usize>> = LazyLock::new(|| {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    // The first such line is their sum.
    stat.lines().filter(|line| line.starts_with("cpu")).count().checked_sub(1)
});

/// The time for which all CPUs together were not idle. `/proc/stat` has that too, but is slow to read on large machines.
pub fn busy_time() -> Option<Nanos> {
    let text = fs::read_to_string("/proc/uptime").ok()?;
    let (up, idle) = text.trim().split_once(' ')?;
    let busy = up.parse::<f64>().ok()? * (*CPUS)? as f64 - idle.parse::<f64>().ok()?;
    Duration::try_from_secs_f64(busy).ok().map(Nanos::from)
}

/// The first two numbers of a thread's file. None if the thread has exited, or if the kernel does not count.
fn times(file: &File) -> Option<Times> {
    let mut text = [0; 64];
    let length = file.read_at(&mut text, 0).ok()?;
    let mut words = str::from_utf8(&text[..length]).ok()?.split_whitespace();
    let mut next = || words.next()?.parse().ok().map(Nanos);
    Some(Times { ran: next()?, waited: next()? })
}

#[cfg(test)]
mod tests {
    use super::{Times, Waits};
    use chaos_node::Nanos;

    /// Looks after threads have waited so many milliseconds since they started.
    fn look(waits: &mut Waits, totals: &[(i32, u64)]) -> u64 {
        let totals = totals.iter().map(|(id, total)| {
            (*id, Times { ran: Nanos::ZERO, waited: Nanos::from_millis(*total) })
        });
        waits.update(&totals.collect::<Vec<_>>(), None).as_millis()
    }

    #[test]
    fn threads_that_wait_for_each_other_excuse_nothing() {
        let each = Times { ran: Nanos::from_millis(100), waited: Nanos::from_millis(100) };
        for (busy, excused) in [(190, 0), (200, 0), (400, 50), (2000, 90)] {
            let mut waits = Waits::every(Nanos::from_millis(250));
            let longest = waits.update(&[(1, each), (2, each)], Some(Nanos::from_millis(busy)));
            assert_eq!(longest.as_millis(), excused);
        }
    }

    #[test]
    fn a_long_wait_and_many_short_ones_count() {
        let waits = &mut Waits::every(Nanos::from_millis(250));
        assert_eq!(look(waits, &[(1, 100), (2, 50)]), 100);
        assert_eq!(waits.latest(Nanos::from_millis(250)).as_millis(), 150);
        assert_eq!(look(waits, &[(1, 100), (2, 140)]), 90, "half of 50 and 90 is less");
        assert_eq!(look(waits, &[(1, 100), (2, 240)]), 120, "half of 50, 90 and 100");
        assert_eq!(look(waits, &[(1, 100), (3, 7)]), 50, "2 has ended, 3 is new");
        assert_eq!(look(waits, &[(1, 100), (3, 7)]), 3, "the wait of 1 is a second ago");
    }

    #[test]
    fn the_kernel_counts_the_waits_of_each_thread() {
        let own = std::process::id() as i32;
        let (mut all, mut main) =
            (Waits::every(Nanos(1)), Waits::every(Nanos(1)).of_main_threads());
        for _ in 0..2 {
            all.look(&[own]);
            main.look(&[own, i32::MAX]);
            assert!(all.threads.contains_key(&own));
            assert_eq!(main.threads.keys().collect::<Vec<_>>(), [&own]);
        }
        assert_eq!(Waits::every(Nanos(1)).look(&[i32::MAX]), Nanos::ZERO, "no such process");
    }
}
