//! Measures a run of the README's campaign beside its floor, which is the CPU time of its messages over bare TCP.
//!
//! ```sh
//! cargo bench --profile dev --bench campaign -- [RUNS [OTHER_CHAOS...]]
//! ```

#![allow(clippy::disallowed_methods, reason = "it measures real processes and sockets")]

use anyhow::{Context, Result, ensure};
use chaos_node::{Nanos, Rng};
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::resource::{UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use std::io::{Read, Write, stdin};
use std::net::{TcpListener, TcpStream};
use std::os::fd::{AsFd, OwnedFd};
use std::process::Command;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

/// A typical run has 150 operations a second for 3 s. Each is a round, in which the leader asks all followers.
const ROUNDS: u64 = 450;
const INTERVAL: Nanos = Nanos::from_micros(1_000_000 / 150);
const FOLLOWERS: usize = 4;
const MESSAGE: [u8; 64] = [0; 64];
const CLUSTERS_PER_CPU: u64 = 8;
/// Samples of the floor vary by half, and the lowest counts.
const SAMPLES: usize = 5;

fn main() -> Result<()> {
    let mut args = env::args().skip(1).filter(|argument| argument != "--bench");
    let runs = match args.next().as_deref() {
        Some("follower") => return follow(),
        Some(runs) => runs.parse().context("the first argument is the number of runs")?,
        None => 1000,
    };
    let cpus = thread::available_parallelism()?.get() as u64;
    let mut floor = f64::MAX;
    for _ in 0..SAMPLES {
        floor = floor.min(bare_run(cpus * CLUSTERS_PER_CPU)?);
    }
    let least_wall = floor / cpus as f64;
    println!("for each of {runs} runs on {cpus} CPUs:");
    println!(" CPU ms  wall ms  wall/floor  successful operations");
    println!("{floor:7.0} {least_wall:8.0} {:11.1} {ROUNDS:6}  the floor", 1.0);
    for program in [env!("CARGO_BIN_EXE_chaos").to_owned()].into_iter().chain(args) {
        let Cost { cpu, wall, operations } = campaign(&program, runs)?;
        println!("{cpu:7.0} {wall:8.0} {:11.1} {operations:6.0}  {program}", wall / least_wall);
    }
    Ok(())
}

/// Of one run, with times in milliseconds. An overloaded run is cheaper, because fewer operations succeed.
struct Cost {
    cpu: f64,
    wall: f64,
    operations: f64,
}

fn campaign(program: &str, runs: u32) -> Result<Cost> {
    let (out, began, before) = (tempfile::tempdir()?, Instant::now(), cpu_millis()?);
    let output = Command::new(program)
        .args(["run", "raft-kv", "--seed", "1", "-n", &runs.to_string(), "--out"])
        .arg(out.path())
        .output()
        .with_context(|| format!("cannot start `{program}`"))?;
    let (cpu, wall) = (cpu_millis()? - before, began.elapsed().as_secs_f64() * 1e3);
    let printed = [output.stderr, output.stdout].concat();
    // An unknown run costs as much as a valid one.
    ensure!(matches!(output.status.code(), Some(0 | 2)), "{}", String::from_utf8_lossy(&printed));
    let folder = fs::read_dir(out.path())?.next().context("the campaign has no folder")??.path();
    let mut operations = 0.0;
    for line in fs::read_to_string(folder.join("runs.jsonl"))?.lines() {
        let run: serde_json::Value = serde_json::from_str(line)?;
        operations += run["operations"]["ok"].as_f64().context("a run has no operations")?;
    }
    let [cpu, wall, operations] = [cpu, wall, operations].map(|total| total / f64::from(runs));
    Ok(Cost { cpu, wall, operations })
}

/// Of this process and the descendants that have exited.
fn cpu_millis() -> Result<f64> {
    let usages = [getrusage(UsageWho::RUSAGE_SELF)?, getrusage(UsageWho::RUSAGE_CHILDREN)?];
    let micros = usages.map(|usage| (usage.user_time() + usage.system_time()).num_microseconds());
    Ok((micros[0] + micros[1]) as f64 / 1e3)
}

/// The CPU milliseconds of one cluster, while this number of them run.
fn bare_run(clusters: u64) -> Result<f64> {
    let before = cpu_millis()?;
    let leaders = Vec::from_iter((0..clusters).map(|seed| thread::spawn(move || lead(seed))));
    for leader in leaders {
        leader.join().expect("a leader does not panic")?;
    }
    Ok((cpu_millis()? - before) / clusters as f64)
}

fn lead(seed: u64) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let (mut streams, mut followers) = (Vec::new(), Vec::new());
    for _ in 0..FOLLOWERS {
        streams.push(TcpStream::connect(listener.local_addr()?)?);
        let theirs = OwnedFd::from(listener.accept()?.0);
        followers.push(Command::new(env::current_exe()?).arg("follower").stdin(theirs).spawn()?);
    }
    let (mut rng, mut due, mut buffer) = (Rng::new(seed), Instant::now(), MESSAGE);
    for _ in 0..ROUNDS {
        due += Duration::from(rng.time(Nanos::ZERO..=INTERVAL * 2));
        thread::sleep(due.saturating_duration_since(Instant::now()));
        for stream in &mut streams {
            stream.write_all(&MESSAGE)?;
        }
        for stream in &mut streams {
            stream.read_exact(&mut buffer)?;
        }
    }
    drop(streams);
    for mut follower in followers {
        ensure!(follower.wait()?.success(), "a follower failed");
    }
    Ok(())
}

/// Echoes the socket that is its standard input. Like any node, it polls with an election timeout.
fn follow() -> Result<()> {
    let mut stream = TcpStream::from(stdin().as_fd().try_clone_to_owned()?);
    let (poll, mut buffer) = (Epoll::new(EpollCreateFlags::empty())?, MESSAGE);
    poll.add(&stream, EpollEvent::new(EpollFlags::EPOLLIN, 0))?;
    loop {
        if poll.wait(&mut [EpollEvent::empty()], 150_u8)? > 0 {
            match stream.read(&mut buffer)? {
                0 => return Ok(()),
                length => stream.write_all(&buffer[..length])?,
            }
        }
    }
}
