//! Interactive command-line clients that stay open, and read one request from each line.
//!
//! An operation takes an idle console, and starts one only if there is none. Nothing says which request a line of output
//! belongs to. So a console serves again only if its last response is certainly over.

use super::client_process::{ClientProcess, HANG, START};
use super::contract::Site;
use super::runner::command;
use crate::NodeCommand;
use chaos_node::NodeId;
use chaos_system::{Console, Process, Promise};
use chaos_text::text::whole_lines;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::unix::pipe;
use tokio::time::{Duration, Instant, sleep, timeout};

/// The silence that ends a greeting, or the rest of a response.
const QUIET: Duration = Duration::from_millis(60);
/// The silence after which output that no rule explains is the whole response.
const UNEXPLAINED: Duration = Duration::from_millis(500);
const LONGEST: usize = 1 << 20;
/// A console may never reconnect. Those without a success for so long are replaced, and then for twice as long.
const STALE: Duration = Duration::from_secs(1);

/// The idle consoles of a cluster.
#[derive(Debug, Default)]
pub struct Consoles {
    /// By their variables and arguments.
    pools: BTreeMap<Vec<String>, Pool>,
    slowest_start: Option<Duration>,
    /// By rule and kind of response: whether more output has ever followed the line that explained it.
    has_trailer: BTreeMap<(String, Vec<u8>), bool>,
}

#[derive(Debug, Default)]
struct Pool {
    idle: Vec<Open>,
    failing_since: Option<Instant>,
    /// Since the last success.
    replacements: u32,
}

impl Consoles {
    /// How long a request may take, since it may have to start a console.
    pub fn timeout(&self) -> Duration {
        self.slowest_start.map_or(START, |start| HANG + start * 2)
    }

    fn take(&mut self, pool: &[String]) -> Option<Open> {
        let idle = &mut self.pools.get_mut(pool)?.idle;
        std::iter::from_fn(|| idle.pop()).find(|open| open.process.try_wait().is_none())
    }

    fn release(&mut self, open: Open, has_succeeded: bool) {
        let pool = self.pools.entry(open.pool.clone()).or_default();
        pool.idle.push(open);
        if has_succeeded {
            (pool.failing_since, pool.replacements) = (None, 0);
        } else if pool.failing_since.get_or_insert_with(Instant::now).elapsed()
            > STALE * (1 << pool.replacements.min(5))
        {
            *pool = Pool { replacements: pool.replacements + 1, ..Pool::default() };
        }
    }
}

#[derive(Debug)]
struct Open {
    pool: Vec<String>,
    process: ClientProcess,
    input: pipe::Sender,
    output: pipe::Receiver,
    /// The end of its prompt, if it has one. The rest may have a counter.
    prompt: Vec<u8>,
    /// Whether it prints each character that it reads, as a line editor does.
    echoes: bool,
    has_exited: bool,
}

impl Open {
    fn start(site: &Site, node: NodeId, process: &Process, pool: Vec<String>) -> io::Result<Open> {
        let merged = Process::new("sh").args(["-c", r#"exec "$@" 2>&1"#, "sh", &process.program]);
        let mut merged = merged.args(&process.args).env("PAGER", "cat");
        merged.env.extend(process.env.iter().cloned());
        let command = NodeCommand { has_terminal: true, ..command(site, node, &merged)? };
        let (process, input, output) = ClientProcess::start(site, &command)?;
        Ok(Open {
            pool,
            process,
            input,
            output,
            prompt: Vec::new(),
            echoes: false,
            has_exited: false,
        })
    }

    /// Sends the first byte of a request. All that the console prints until it has read that is its greeting.
    async fn greet(&mut self, first: &[u8], greeting: &mut Vec<u8>) -> io::Result<()> {
        // If it has exited, its output says why.
        let _ = self.input.write_all(first).await;
        while !self.has_exited && rustix::io::ioctl_fionread(&self.input)? > 0 {
            self.read(greeting, QUIET / 3).await?;
        }
        while self.read(greeting, QUIET).await? {}
        if self.has_exited {
            return Err(io::Error::other("the console exited before its first request"));
        }
        let prompt = &greeting[whole_lines(greeting).len()..];
        self.echoes = prompt.ends_with(first);
        let prompt = prompt.trim_suffix(first);
        self.prompt = prompt[prompt.len().saturating_sub(2)..].to_vec();
        Ok(())
    }

    /// False if it is silent for this time, or has exited.
    async fn read(&mut self, received: &mut Vec<u8>, time: Duration) -> io::Result<bool> {
        received.reserve(4 << 10);
        match timeout(time, self.output.read_buf(received)).await {
            Ok(Ok(1..)) if received.len() > LONGEST => {
                Err(io::Error::other("the console printed more than 1 MiB"))
            }
            Ok(Ok(1..)) => Ok(true),
            // A terminal reports its end as an error.
            Ok(_) => {
                self.has_exited = true;
                Ok(false)
            }
            Err(_) => Ok(false),
        }
    }

    fn has_prompted(&self, received: &[u8]) -> bool {
        !self.prompt.is_empty() && received.ends_with(&self.prompt)
    }

    /// Reads the response to a line, without its echo. Returns whether a rule explains it, or a prompt has followed.
    async fn respond(
        &mut self,
        line: &str,
        received: &mut Vec<u8>,
        is_explained: &dyn Fn(&[u8]) -> bool,
    ) -> io::Result<bool> {
        let mut may_echo = true;
        loop {
            if may_echo && let Some(end) = received.iter().position(|byte| *byte == b'\n') {
                may_echo = false;
                if self.echoes || received[..end].trim_ascii().ends_with(line.trim().as_bytes()) {
                    received.drain(..=end);
                }
            }
            let (lines, has_prompted) = (whole_lines(received), self.has_prompted(received));
            let may_be_over =
                !lines.trim_ascii().is_empty() && (has_prompted || self.prompt.is_empty());
            if may_be_over && is_explained(lines) {
                return Ok(true);
            }
            let time = match (has_prompted, may_be_over) {
                (true, _) => QUIET,
                (false, true) => UNEXPLAINED,
                (false, false) => Duration::MAX,
            };
            if !self.read(received, time).await? {
                return Ok(has_prompted);
            }
        }
    }
}

/// One client's access to the consoles.
pub(super) struct Borrower {
    site: Rc<Site>,
    node: NodeId,
    /// That of the operation under way, between its requests.
    held: Option<Open>,
    /// How many requests that operation has sent.
    requests: usize,
    received: Vec<u8>,
}

impl Borrower {
    pub(super) fn new(site: Rc<Site>, node: NodeId) -> Borrower {
        Borrower { site, node, held: None, requests: 0, received: Vec::new() }
    }

    async fn send(&mut self, process: &Process, mut line: &[u8]) -> io::Result<Open> {
        let variables = process.env.iter().map(|(_, value)| value);
        let pool =
            Vec::from_iter(variables.chain([&process.program]).chain(&process.args).cloned());
        self.requests += 1;
        self.received.clear();
        let known = match self.held.take() {
            None if self.requests > 1 => {
                return Err(io::Error::other("the console was closed between two requests"));
            }
            held => held.or_else(|| self.site.consoles.borrow_mut().take(&pool)),
        };
        let mut open = if let Some(open) = known {
            // What it has printed while it was idle is no response.
            while rustix::io::read(&open.output, &mut [0; 4 << 10]).is_ok_and(|count| count > 0) {
                sleep(QUIET / 10).await;
            }
            open
        } else {
            let began = Instant::now();
            let mut open = Open::start(&self.site, self.node, process, pool)?;
            open.greet(&line[..1], &mut self.received).await?;
            line = &line[1..];
            let slowest = &mut self.site.consoles.borrow_mut().slowest_start;
            *slowest = Some(began.elapsed()).max(*slowest);
            open
        };
        self.received.clear();
        open.input.write_all(line).await?;
        Ok(open)
    }

    /// Reads what follows the line that explained a response, unless such a response is known to end there.
    async fn read_trailer(&mut self, open: &mut Open, rule: &str) -> io::Result<()> {
        let words = self.received.iter().copied().filter(u8::is_ascii_alphabetic).take(8);
        let kind = (rule.to_owned(), words.collect());
        if self.site.consoles.borrow().has_trailer.get(&kind) == Some(&false) {
            return Ok(());
        }
        while open.read(&mut self.received, QUIET).await? {}
        let has_trailer = self.received.trim_ascii().contains(&b'\n');
        *self.site.consoles.borrow_mut().has_trailer.entry(kind).or_default() |= has_trailer;
        Ok(())
    }
}

impl Console for Borrower {
    fn ask<'a>(
        &'a mut self,
        process: &'a Process,
        rule: &'a str,
        line: &'a str,
        is_explained: &'a dyn Fn(&[u8]) -> bool,
    ) -> Promise<'a, io::Result<()>> {
        Box::pin(async move {
            let mut open = self.send(process, line.as_bytes()).await?;
            let is_over = open.respond(line, &mut self.received, is_explained).await?;
            if is_over && open.prompt.is_empty() {
                self.read_trailer(&mut open, rule).await?;
            }
            if !is_over && open.has_exited {
                return Err(io::Error::other("the console exited"));
            }
            self.received.truncate(whole_lines(&self.received).len());
            self.held = is_over.then_some(open);
            Ok(())
        })
    }

    fn output(&self) -> &[u8] {
        &self.received
    }

    fn release(&mut self, has_succeeded: bool) {
        // Several requests may have left a transaction open, and a console that prompts at once may still respond.
        let is_clean = (std::mem::take(&mut self.requests) == 1
            && !self.received.trim_ascii().is_empty())
            || has_succeeded;
        if let (Some(open), true) = (self.held.take(), is_clean) {
            self.site.consoles.borrow_mut().release(open, has_succeeded);
        }
    }
}
