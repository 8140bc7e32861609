//! `chaos replay --until` without a command.

use super::redis;
use crate::cli_support::{Ended, Home, eventually};
use nix::pty::openpty;
use nix::sys::termios::tcgetattr;
use std::fs::File;
use std::io::{Read, Write};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

const ARGS: [&str; 7] = ["replay", "w.yaml", "--exact", "--seed", "1", "--until", "500ms"];

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_shell_reads_piped_commands() {
    let home = Home::with(&redis("no", ""));
    let script = home.write("script", "echo $NODE\nredis-cli -p $PORT\nping\n");
    let piped = home.command(&ARGS).stdin(File::open(script).unwrap()).output().unwrap();
    assert_eq!(Ended::from(piped).code(0).out, "n1\nPONG\n");
    assert!(home.chaos(&ARGS).code(64).err.contains("nothing to run"));
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn time_stands_still_at_the_prompt_of_an_interactive_shell() {
    let (home, pty) = (Home::with(&redis("no", "")), openpty(None, None).unwrap());
    let (mode, slave) = (tcgetattr(&pty.slave).unwrap(), || pty.slave.try_clone().unwrap());
    let mut command = home.command(&ARGS);
    command.env("TERM", "xterm").stdin(slave()).stdout(slave()).stderr(slave());
    let mut chaos = command.spawn().unwrap();
    let (mut keyboard, screen) = (File::from(pty.master), Arc::new(Mutex::new(String::new())));
    let (mut master, shown) = (keyboard.try_clone().unwrap(), screen.clone());
    thread::spawn(move || {
        let mut bytes = [0; 4096];
        while let Ok(count @ 1..) = master.read(&mut bytes) {
            shown.lock().unwrap().push_str(&String::from_utf8_lossy(&bytes[..count]));
        }
    });
    let mut enter = |keys: &str, awaited: &str| {
        keyboard.write_all(keys.as_bytes()).unwrap();
        eventually(awaited, || screen.lock().unwrap().contains(awaited));
        std::mem::take(&mut *screen.lock().unwrap())
    };
    let uptime = |shown: String| -> f64 {
        shown.rsplit_once("up=").unwrap().1.split(' ').next().unwrap().parse().unwrap()
    };
    const UPTIME: &str = "echo up=$(cat /proc/uptime) $((6 * 7))!\r";

    enter("", "n1# ");
    let first = uptime(enter(UPTIME, "42!"));
    thread::sleep(Duration::from_millis(500));
    let second = uptime(enter(UPTIME, "42!"));
    let third = uptime(enter(&format!("sleep 0.3; {UPTIME}"), "42!"));
    assert!(second - first < 0.1 && third - second > 0.28, "{first}, {second}, {third}");

    enter("sh -c 'echo $((6 * 7))!; exec sleep 999'\r", "42!");
    enter("\x03", "n1# ");
    enter("redis-cli -p $PORT\r", "127.0.0.1:");
    enter("pinx\x7fg\r", "PONG");
    enter("quit\r", "n1# ");
    enter("\x04", "left n1 at");
    assert!(chaos.wait().unwrap().success());
    assert_eq!(tcgetattr(&pty.slave).unwrap(), mode);
}
