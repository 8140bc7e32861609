//! The programs of the nodes.

use chaos_cli::host::{PREFIX, READY, true_time};
use nix::sys::time::TimeValLike;
use nix::time::{ClockId, clock_gettime};
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::{Command, ExitCode};
use std::thread::sleep;
use std::time::Duration;

pub(crate) fn play(part: &str, args: &[&str]) -> ExitCode {
    match part {
        "beacon" => beacon(args),
        "echo" => echo(args[0]),
        "ping" => ping(args[0], number(args[1])),
        "sink" => sink(args[0]),
        "pour" => pour(args[0], number(args[1])),
        "shout" => shout(number(args[0])),
        "family" => family(),
        "hermit" => hermit(),
        "beats" => beats(),
        "clocks" => clocks(),
        "parent" => parent(args),
        "sleep" => sleep(Duration::from_secs(1_000)),
        _ => panic!("no part `{part}`"),
    }
    ExitCode::SUCCESS
}

/// Sends a datagram with the time to each peer every so many microseconds, and prints for each that
/// it gets: the sender's address, its number, when it was sent and how long it took, in nanoseconds.
fn beacon(args: &[&str]) {
    let socket = UdpSocket::bind(args[0]).expect("an address of its own");
    let pause = Duration::from_micros(number(args[1]));
    let peers: Vec<SocketAddr> = args[2..].iter().filter_map(|peer| peer.parse().ok()).collect();
    let sender = socket.try_clone().expect("a descriptor");
    std::thread::spawn(move || {
        for number in 0..u64::MAX {
            let mut datagram = number.to_le_bytes().to_vec();
            datagram.extend(true_time().0.to_le_bytes());
            for peer in &peers {
                let _ = sender.send_to(&datagram, peer);
            }
            sleep(pause);
        }
    });
    listen(&socket);
}

fn listen(socket: &UdpSocket) {
    let mut datagram = [0; 16];
    let mut out = io::stdout().lock();
    while let Ok((16, from)) = socket.recv_from(&mut datagram) {
        let field = |at: usize| {
            u64::from_le_bytes(datagram[at..at + 8].try_into().expect("8 bytes are 8 bytes"))
        };
        let took = true_time().0 - field(8);
        let _ = writeln!(out, "{} {} {} {took}", from.ip(), field(0), field(8));
        let _ = out.flush();
    }
}

/// Sends back what it gets.
fn echo(address: &str) {
    let listener = TcpListener::bind(address).expect("an address of its own");
    for stream in listener.incoming().flatten() {
        std::thread::spawn(move || {
            let _ = stream.set_nodelay(true);
            let mut writer = stream.try_clone().expect("a descriptor");
            io::copy(&mut &stream, &mut writer)
        });
    }
}

/// Measures so many round trips of a framed message and prints the nanoseconds of each.
fn ping(target: &str, count: u64) {
    let mut stream = connect(target);
    let _ = stream.set_nodelay(true);
    let mut message = [0; 68];
    message[0] = 64;
    for _ in 0..count {
        let start = true_time();
        stream.write_all(&message).expect("a connection");
        stream.read_exact(&mut message).expect("an answer");
        println!("{}", (true_time() - start).0);
    }
}

/// Reads one connection to its end; prints the bytes and the nanoseconds that took.
fn sink(address: &str) {
    let listener = TcpListener::bind(address).expect("an address of its own");
    let (mut stream, _) = listener.accept().expect("a connection");
    let start = true_time();
    let (mut total, mut bytes) = (0u64, vec![0; 1 << 20]);
    while let Ok(count @ 1..) = stream.read(&mut bytes) {
        total += count as u64;
    }
    println!("{total} {}", (true_time() - start).0);
}

fn pour(target: &str, total: u64) {
    let mut stream = connect(target);
    let bytes = vec![7; 1 << 18];
    let mut left = total;
    while left > 0 {
        let count = left.min(bytes.len() as u64) as usize;
        stream.write_all(&bytes[..count]).expect("a connection");
        left -= count as u64;
    }
}

/// Prints so many megabytes on standard error and then a word on standard output.
fn shout(megabytes: u64) {
    let line = [b'a'; 1 << 10];
    for _ in 0..megabytes << 10 {
        io::stderr().write_all(&line).expect("a reader");
    }
    eprint!("the last words");
    println!("done");
}

/// Syncs a file and observes something, every millisecond. Its own clock is the real-time clock.
fn beats() {
    let file = File::create("beats").expect("room for a file");
    println!("{READY}");
    loop {
        file.sync_all().expect("a disk");
        let (time, clock) = (true_time().0, read(ClockId::CLOCK_REALTIME));
        let note = r#"{"note":{"topic":"beat","text":""}}"#;
        println!(r#"{PREFIX}{{"time":{time},"clock":{clock},"observation":{note}}}"#);
        sleep(Duration::from_millis(1));
    }
}

/// The nanoseconds that a clock shows.
fn read(clock: ClockId) -> i64 {
    clock_gettime(clock).expect("a clock").num_nanoseconds()
}

/// Prints how far each clock is ahead of the monotonic one, how far the raw clock just went back, and two
/// monotonic times around that, in nanoseconds.
fn clocks() {
    let (mut last, mut since) = (0, 0);
    loop {
        let began = read(ClockId::CLOCK_MONOTONIC);
        let [real, raw, right] =
            [ClockId::CLOCK_REALTIME, ClockId::CLOCK_MONOTONIC_RAW, ClockId::CLOCK_MONOTONIC]
                .map(read);
        println!("{} {} {} {since} {right}", real - right, raw - right, (last - raw).max(0));
        (last, since) = (raw, began);
        sleep(Duration::from_micros(200));
    }
}

/// Has one child, which plays this part.
fn parent(part: &[&str]) {
    let program = std::env::current_exe().expect("a test knows its program");
    let _ = Command::new(program).arg("node").args(part).status();
}

/// Has two children, one in its process group and one that leaves it, and waits.
fn family() {
    let program = std::env::current_exe().expect("a test knows its program");
    let child = |part| Command::new(&program).args(["node", part]).spawn().expect("a child");
    let mut children = ["hermit", "sleep"].map(child);
    println!("complete");
    for child in &mut children {
        let _ = child.wait();
    }
}

fn hermit() {
    nix::unistd::setsid().expect("a child can leave");
    sleep(Duration::from_secs(1_000));
}

fn connect(target: &str) -> TcpStream {
    for _ in 0..500 {
        if let Ok(stream) = TcpStream::connect(target) {
            return stream;
        }
        sleep(Duration::from_millis(10));
    }
    panic!("no node listens at {target}")
}

fn number(text: &str) -> u64 {
    text.parse().expect("a number")
}
