//! `chaos inside`, the first process of a guest: follows the [protocol](super::protocol) on the process backend.

use super::chance::Chance;
use super::channel::Channel;
use super::inside::{allow_more_files, settle, switch_off, tune_memory};
use super::protocol::{Booted, Input, Order, Report, Run, Task, Time};
use anyhow::Context;
use chaos_backend_process::cluster::{
    Activity, Change, Guest, Host, Keys, Outcome, Question, Screen,
};
use chaos_backend_process::launcher::launcher;
use chaos_backend_process::{Arenas, Isolation, Recording, enter};
use chaos_backend_sys::random::reseed;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::ClusterSpec;
use chaos_plan::plan::script::ScriptStep;
use chaos_plan::targets::Targets;
use chaos_run::driver::RunStatus;
use nix::sys::sysinfo::sysinfo;
use nix::sys::time::TimeSpec;
use nix::time::{ClockId, clock_settime};
use std::time::Duration;
use std::{fs, io, thread};
use tokio::runtime::Builder;

const NOISE: &str = "/sys/module/chaos/parameters/noise";

/// The host kills the guest when it has all that it needs. After an error the guest powers off, and the last line on
/// its console says why.
pub fn main(targets: &Targets) {
    if let Err(error) = carry_out(targets) {
        eprintln!("{error:#}");
    }
    switch_off();
}

fn carry_out(targets: &Targets) -> anyhow::Result<()> {
    let mut channel = Channel::open().context("open the channel to the host")?;
    let order: Order = channel.receive().context("read the order")?;
    // Until its first ticks Linux has no high-resolution timers, and rounds each sleep up to 10 ms.
    thread::sleep(Duration::from_millis(20));
    set_clock(order.date)?;
    let opened = settle(&order).context("prepare the machine")?;
    let (report, recording) = match order.task {
        Task::Nothing => (Report::Printed(Vec::new()), Recording::default()),
        Task::Version(target) => {
            let version = launcher(&target, targets)?.software().version();
            (Report::Printed(version.unwrap_or_default().into_bytes()), Recording::default())
        }
        Task::Boot(spec, pause) => {
            let arenas = enter(Isolation::Namespaces, None)?.with_user(order.user);
            allow_more_files().context("raise the limit on open files")?;
            if spec.target.server().is_some() && !spec.target.is_test() {
                tune_memory(arenas.files()).context("configure the memory")?;
            }
            let runtime = Builder::new_current_thread().enable_all().build()?;
            let run = run(&mut channel, &arenas, targets, *spec, order.chance, pause);
            chaos_backend_events::block_on(&runtime, run)?
        }
    };
    channel.exchange::<()>(&report).context("report")?;
    channel.exchange::<()>(&opened.paths()?).context("report the opened files")?;
    channel.exchange(&recording).context("report the packets")
}

async fn run(
    channel: &mut Channel,
    arenas: &Arenas,
    targets: &Targets,
    spec: ClusterSpec,
    chance: Chance,
    pause: Time,
) -> anyhow::Result<(Report, Recording)> {
    let launcher = launcher(&spec.target, targets)?;
    let mut guest = Guest::new(spec, chance.links(), arenas, launcher)?;
    let idle = work()?;
    if let Some(serves) = guest.boot(pause.0).await? {
        let booted =
            Report::Booted(Booted { serves, at: guest.now(), work: work()?.saturating_sub(idle) });
        let Run { head, pause, date } = channel.exchange(&booted).context("read the plan")?;
        let chance = Chance::of(head.id.seed);
        follow(chance)?;
        date.map_or(Ok(()), set_clock)?;
        let mut host = Checkpoints { channel, chance };
        guest = match guest.run(&head, &mut host, chance.links(), pause.0).await? {
            Outcome::Executed(execution, recording) => {
                return Ok((Report::Executed(execution), recording));
            }
            Outcome::Paused(guest) => *guest,
        };
    }
    let question = channel.exchange(&Report::Paused).context("read the question")?;
    Ok((Report::Screen(converse(channel, &guest, &question)?), Recording::default()))
}

struct Checkpoints<'a> {
    channel: &'a mut Channel,
    chance: Chance,
}

impl Host for Checkpoints<'_> {
    fn checkpoint(&mut self, status: RunStatus) -> io::Result<(Change, Nanos)> {
        self.channel.send_status(status, Some(&Report::Checkpoint))?;
        let Input { change, next } = self.channel.receive()?;
        if let Change::Branch { seed, .. } = change {
            follow(self.chance.reseeded(seed))?;
        }
        Ok((change, next.0))
    }

    fn steps(&mut self) -> io::Result<Vec<ScriptStep>> {
        self.channel.exchange(&Report::NeedsSteps)
    }

    fn show(&mut self, status: RunStatus) {
        // The next report meets the same error.
        let _ = self.channel.send_status(status, None);
    }

    fn store(&mut self, part: &Recorded) -> io::Result<()> {
        self.channel.send_line(part)
    }
}

/// The context switches so far, and the pages in use. Each costs the host some tens of microseconds.
fn work() -> io::Result<u64> {
    let statistics = fs::read_to_string("/proc/stat")?;
    let switches: Option<u64> =
        statistics.lines().find_map(|line| line.strip_prefix("ctxt ")?.parse().ok());
    let memory = sysinfo()?;
    Ok(switches.unwrap_or(0) + (memory.ram_total() - memory.ram_unused()) / 4096)
}

/// Runs the command of a question, and returns its last screen.
fn converse(channel: &mut Channel, guest: &Guest, question: &Question) -> io::Result<Screen> {
    // No pauses, and system calls of 2 µs on average. If they took no time, `yes` could never be interrupted.
    fs::write(NOISE, "0,4000")?;
    let mut console = match guest.console(question) {
        Ok(console) => console,
        Err(error) => {
            let Question { node, words, .. } = question;
            let bytes = format!("cannot run `{}` in {node}: {error}\n", words.join(" ")).into();
            return Ok(Screen { bytes, activity: Activity::Exited, now: guest.now() });
        }
    };
    let mut screen = console.advance(Keys::default())?;
    while screen.activity != Activity::Exited {
        screen = console.advance(channel.exchange(&Report::Screen(screen))?)?;
    }
    Ok(screen)
}

/// Gives the kernel its noise and its random numbers.
fn follow(chance: Chance) -> io::Result<()> {
    fs::write(NOISE, chance.noise_parameter())?;
    reseed(chance.entropy)
}

fn set_clock(Time(date): Time) -> anyhow::Result<()> {
    clock_settime(ClockId::CLOCK_REALTIME, TimeSpec::from_duration(date.into()))
        .context("set the clock")
}
