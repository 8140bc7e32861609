//! The switch: one thread that carries every frame of every cluster.
//!
//! It works through the clusters that have frames. For each it receives a batch, reads the clock,
//! sends what is due, judges each frame by the rules of its link, sends on the frames that may pass
//! at once, and holds back the others until their time has come. The clock is read after the batch
//! was received, so no frame arrives before its delay is over. What is due leaves before new frames
//! are judged by the same clock, so each link keeps its order.
//!
//! Like a bridge, it floods multicasts and broadcasts to all other nodes. Each copy follows the rules of its link.

use crate::addresses::{
    Fixed, LONGEST_FRAME, LocalPorts, VNET_HEADER, destination, fixed_destination, is_for_all,
    of_endpoint, of_node, owners, programs,
};
use crate::bypass::Bypass;
use crate::devices::{device, endpoint};
use crate::loopback::Loopback;
use crate::middlebox::{Delivery, Middlebox, SharedLocalhost, is_ipv6, reset};
use crate::offload::Offload;
use crate::recording::Sent;
use crate::rtnl::Rtnl;
use chaos_backend_sys::packet::{BATCH, Batch, Outgoing, PacketSocket};
use chaos_backend_sys::process::{niceness, schedule_promptly};
use chaos_backend_sys::switch::Device;
use chaos_host::true_time;
use chaos_network::{Endpoint, Fate, Links};
use chaos_node::Nanos;
use chaos_os::sync::lock;
use chaos_plan::facts::capture::Capture;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::Builder;
use std::time::Duration;

/// Events of the poll that belong to no cluster.
const WAKE: u64 = u64::MAX;
const TIMER: u64 = u64::MAX - 1;

/// With so many clusters, the thread pauses between two turns, and then carries several frames. Otherwise each
/// frame would preempt its sender, which costs more than carrying it.
const CROWD: usize = 12;
const BATCHING: Duration = Duration::from_micros(400);

/// The links of the cluster that uses a slot now, if one does: shared by its arena, which changes
/// them, and the thread that carries the messages, which obeys them.
#[derive(Debug, Default)]
pub struct SharedLinks {
    run: Mutex<Option<Run>>,
    number: AtomicU64,
    lost: AtomicU64,
    late: AtomicU64,
    /// For how long at least one frame has waited for the tester, and when the last of those waits ended.
    stalled: AtomicU64,
    stalled_until: AtomicU64,
    /// Set if the kernel carries the frames.
    offload: OnceLock<Offload>,
    /// Set if it carries those of healthy links. It is locked after `run`.
    bypass: OnceLock<Mutex<Bypass>>,
}

/// The links of one run.
#[derive(Debug)]
struct Run {
    links: Links,
    middlebox: Middlebox,
    epoch: Nanos,
    capture: Option<Capture>,
    /// When the next healed link has delivered its delayed frames, and can be bypassed.
    bypass_due: Option<Nanos>,
}

impl SharedLinks {
    /// Messages pass by these links from now on. Returns the time.
    pub fn open(&self, links: Links) -> Nanos {
        let epoch = true_time();
        self.lost.store(0, Ordering::Relaxed);
        let middlebox = Middlebox::new(links.clients());
        let run = Run { middlebox, links, epoch, capture: None, bypass_due: None };
        self.update_bypass(self.lock().insert(run));
        epoch
    }

    /// No message passes any more, not even one that is under way.
    pub fn close(&self) {
        let run = self.lock().take();
        self.number.fetch_add(1, Ordering::Release);
        if let Some(mut run) = run {
            self.with_bypass(|bypass| {
                bypass.update(Nanos::ZERO, &|_| None)?;
                // Otherwise the last segments would count for the next run.
                bypass.count(&mut run.links)
            });
        }
    }

    /// Replaces the capture of the run. Without one, nothing is captured.
    pub fn swap_capture(&self, new: Option<Capture>) -> Option<Capture> {
        let mut run = self.lock();
        let run = run.as_mut()?;
        let old = std::mem::replace(&mut run.capture, new);
        self.update_bypass(run);
        old
    }

    /// The number of the run. Frames held back in another run are dropped.
    fn number(&self) -> u64 {
        self.number.load(Ordering::Acquire)
    }

    /// Works on the links between two messages.
    ///
    /// # Panics
    /// If no cluster runs.
    pub fn with<R>(&self, work: impl FnOnce(&mut Links, Nanos) -> R) -> R {
        self.change(|run| work(&mut run.links, true_time().saturating_sub(run.epoch)))
    }

    /// The same, with totals that include the bypass.
    pub fn with_traffic<R>(&self, work: impl FnOnce(&mut Links) -> R) -> R {
        self.change(|run| {
            self.with_bypass(|bypass| bypass.count(&mut run.links));
            work(&mut run.links)
        })
    }

    /// The same for the middlebox.
    pub fn with_middlebox<R>(&self, work: impl FnOnce(&mut Middlebox) -> R) -> R {
        self.change(|run| {
            if let Some((offload, localhost)) =
                self.offload.get().zip(run.middlebox.localhost.as_mut())
            {
                offload.contacts().for_each(|contact| localhost.record(contact));
            }
            work(&mut run.middlebox)
        })
    }

    pub fn share_localhost(&self, mut localhost: SharedLocalhost) {
        localhost.is_offloaded = self.offload.get().is_some();
        self.with_middlebox(|middlebox| middlebox.localhost = Some(localhost));
    }

    fn change<R>(&self, work: impl FnOnce(&mut Run) -> R) -> R {
        let mut run = self.lock();
        let run = run.as_mut().expect("an arena's links are open");
        let Some(offload) = self.offload.get() else {
            let result = work(run);
            self.update_bypass(run);
            return result;
        };
        self.recall(run);
        let (was_idle, result) = (run.middlebox.is_idle(), work(run));
        run.middlebox.follow(&run.links);
        if was_idle != run.middlebox.is_idle() {
            offload.copy_frames(was_idle);
        }
        result
    }

    fn update_bypass(&self, run: &mut Run) {
        let opens_at = |(from, to): (Endpoint, Endpoint)| {
            let is_captured = run.capture.is_some() && from.max(to) < run.links.clients();
            if is_captured || run.middlebox.intercepts((from, to)) {
                return None;
            }
            Some(run.epoch + run.links.perfect_from(from, to)?)
        };
        run.bypass_due = self.with_bypass(|bypass| bypass.update(true_time(), &opens_at)).flatten();
    }

    /// # Panics
    /// If the kernel refuses, because a fault could then be reported that was never injected.
    fn with_bypass<R>(&self, work: impl FnOnce(&mut Bypass) -> io::Result<R>) -> Option<R> {
        let result = work(&mut lock(self.bypass.get()?));
        Some(result.expect("the kernel has accepted the same requests before"))
    }

    /// Brings the links up to date with what the kernel has carried.
    fn recall(&self, run: &mut Run) {
        if let Some(offload) = self.offload.get() {
            self.lose(offload.recall(&mut run.links, &run.middlebox));
        }
    }

    /// Decides about one message. If no cluster runs, it is dropped.
    pub fn judge(&self, from: Endpoint, to: Endpoint, bytes: usize) -> Option<Fate> {
        self.lock().as_mut().map(|run| run.judge(from, to, true_time(), bytes).0)
    }

    /// Frames that the kernel or a full queue lost, against the rules of the links.
    pub fn lost(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }

    pub fn lose(&self, frames: u64) {
        self.lost.fetch_add(frames, Ordering::Relaxed);
    }

    /// By how much a frame was late at most since the last call, because the tester had no processor.
    pub fn take_late(&self) -> Nanos {
        Nanos(self.late.swap(0, Ordering::Relaxed))
    }

    /// For how long frames have waited since the last call. Waits that overlap count once.
    pub fn take_stalled(&self) -> Nanos {
        Nanos(self.stalled.swap(0, Ordering::Relaxed))
    }

    fn was_late(&self, by: Nanos, now: Nanos) {
        self.late.fetch_max(by.0, Ordering::Relaxed);
        let uncounted = now.0.saturating_sub(self.stalled_until.swap(now.0, Ordering::Relaxed));
        self.stalled.fetch_add(by.0.min(uncounted), Ordering::Relaxed);
    }

    fn lock(&self) -> MutexGuard<'_, Option<Run>> {
        self.run.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Run {
    /// Times in and out are those of the machine's clock.
    fn judge(&mut self, from: Endpoint, to: Endpoint, now: Nanos, bytes: usize) -> (Fate, bool) {
        match self.links.judge_frame(from, to, now.saturating_sub(self.epoch), bytes) {
            (Fate::Deliver { at, copy }, resets) => (
                Fate::Deliver { at: self.epoch + at, copy: copy.map(|copy| self.epoch + copy) },
                resets,
            ),
            dropped => dropped,
        }
    }
}

/// The handle of the thread, which ends when this is dropped.
#[derive(Debug)]
pub struct Switch {
    ports: Option<Sender<Port>>,
    wake: Arc<EventFd>,
}

/// One cluster's side of the switch.
#[derive(Debug)]
pub struct Port {
    pub slot: u8,
    pub nodes: u16,
    pub fixed: Fixed,
    pub local: LocalPorts,
    pub tap: Arc<PacketSocket>,
    pub loopbacks: Vec<Loopback>,
    pub links: Arc<SharedLinks>,
}

impl Switch {
    pub fn start() -> io::Result<Switch> {
        let (ports, inbox) = channel();
        let wake = Arc::new(EventFd::from_flags(EfdFlags::EFD_NONBLOCK | EfdFlags::EFD_CLOEXEC)?);
        let mut machine = Machine::new(inbox, wake.clone())?;
        Builder::new().name("chaos-switch".to_owned()).spawn(move || {
            prefer_this_thread();
            while machine.turn() {}
        })?;
        Ok(Switch { ports: Some(ports), wake })
    }

    /// Carries the frames of one more cluster from now on.
    pub fn plug(&self, port: Port, rtnl: Rtnl<'static>) -> io::Result<()> {
        let end = |end| (device(end), of_endpoint(port.slot, end, port.nodes));
        let ends: Vec<_> = (0..=port.nodes).map(Endpoint).map(end).collect();
        let alias = |(node, address): &(_, _)| (Endpoint::of(*node).0.into(), *address);
        let later = |node: u16| {
            of_node(port.slot, Endpoint(node), port.nodes).skip(1).map(move |it| (node.into(), it))
        };
        let aliases: Vec<_> =
            port.fixed.iter().map(alias).chain((0..port.nodes).flat_map(later)).collect();
        if let Some(device) = Device::plug(port.tap.as_fd(), &ends, &aliases)? {
            if !port.local.is_empty() {
                let owners = owners(port.slot, port.nodes, &port.local);
                device.share_localhost(end(programs(port.nodes)), &owners)?;
                port.loopbacks.iter().try_for_each(Loopback::mute)?;
            }
            offload(Offload::new(device, port.tap.clone(), ends.len()), port.links.clone())?;
        } else if port.local.is_empty() {
            match Bypass::new(rtnl, port.slot, port.nodes) {
                Ok(bypass) => _ = port.links.bypass.set(Mutex::new(bypass)),
                Err(error) => log::debug!("healthy links cannot bypass the switch: {error}"),
            }
        }
        let gone = |_| io::Error::other("the switch is gone");
        self.ports.as_ref().map_or(Ok(()), |ports| ports.send(port)).map_err(gone)?;
        self.wake.write(1)?;
        Ok(())
    }
}

/// Leaves the frames to the kernel, and starts the thread that makes its forecasts.
fn offload(offload: Offload, shared: Arc<SharedLinks>) -> io::Result<()> {
    shared.offload.get_or_init(|| offload).copy_frames(false);
    Builder::new().name("chaos-offload".to_owned()).spawn(move || {
        prefer_this_thread();
        while let Some(offload) = shared.offload.get() {
            let link = offload.starved();
            offload
                .forecast(link, shared.lock().as_mut().map(|run| (&mut run.links, &run.middlebox)));
        }
    })?;
    Ok(())
}

impl Drop for Switch {
    fn drop(&mut self) {
        drop(self.ports.take());
        let _ = self.wake.write(1);
    }
}

/// The state of the thread.
struct Machine {
    epoll: Epoll,
    timer: TimerFd,
    armed: Option<Nanos>,
    wake: Arc<EventFd>,
    inbox: Receiver<Port>,
    ports: BTreeMap<u8, Port>,
    held: HeldFrames,
    batch: Batch,
}

impl Machine {
    fn new(inbox: Receiver<Port>, wake: Arc<EventFd>) -> io::Result<Machine> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let timer = TimerFd::new(
            ClockId::CLOCK_MONOTONIC,
            TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK,
        )?;
        epoll.add(&*wake, EpollEvent::new(EpollFlags::EPOLLIN, WAKE))?;
        // By edge: then a timer that went off needs no reading.
        epoll.add(&timer, EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLET, TIMER))?;
        let (ports, held, batch) =
            (BTreeMap::new(), HeldFrames::default(), Batch::new(LONGEST_FRAME));
        Ok(Machine { epoll, timer, armed: None, wake, inbox, ports, held, batch })
    }

    /// Waits for something to do and does it. False if the switch was dropped.
    fn turn(&mut self) -> bool {
        let mut events = [EpollEvent::empty(); 64];
        let count = self.epoll.wait(&mut events, EpollTimeout::NONE).unwrap_or(0);
        self.send_due(true_time());
        let mut is_backlogged = false;
        for event in &events[..count] {
            match event.data() {
                WAKE if !self.take_ports() => return false,
                WAKE | TIMER => {}
                token => {
                    self.carry(token as u8, (token >> u8::BITS) as usize);
                    is_backlogged |= self.batch.frames().count() == BATCH;
                }
            }
        }
        self.arm();
        if self.ports.len() >= CROWD && !is_backlogged {
            std::thread::sleep(BATCHING);
        }
        true
    }

    fn take_ports(&mut self) -> bool {
        let _ = self.wake.read();
        loop {
            match self.inbox.try_recv() {
                Ok(port) => self.add(port),
                Err(TryRecvError::Empty) => return true,
                Err(TryRecvError::Disconnected) => return false,
            }
        }
    }

    fn add(&mut self, port: Port) {
        for (index, (tap, _)) in (0_u64..).zip(port.taps()) {
            let event =
                EpollEvent::new(EpollFlags::EPOLLIN, index << u8::BITS | u64::from(port.slot));
            self.epoll.add(tap, event).expect("a new socket can be watched");
        }
        if let Some(old) = self.ports.insert(port.slot, port) {
            for (tap, _) in old.taps() {
                self.epoll.delete(tap).expect("it was watched");
            }
            // Closing a packet socket takes milliseconds, which the frames of other clusters must not wait for.
            let _ = Builder::new().name("chaos-unplug".to_owned()).spawn(move || drop(old));
        }
    }

    /// Carries what a cluster's nodes and clients sent, up to a batch. The rest has its turn after
    /// the other clusters.
    fn carry(&mut self, slot: u8, tap: usize) {
        if !self.receive(slot, tap) {
            return;
        }
        let now = true_time();
        self.send_due(now);
        let Some(port) = self.ports.get(&slot) else { return };
        let mut out = Express::new();
        let mut run = port.links.lock();
        if let Some(run) = run.as_mut() {
            port.links.was_late(self.batch.waited(), now);
            let tapped = port.taps().nth(tap).and_then(|(_, device)| device);
            for (device, frame) in self.batch.frames() {
                let device = tapped.unwrap_or(device);
                port.route(run, &mut self.held, &mut out, (device, frame), now);
            }
        }
        let is_due = run.as_ref().and_then(|run| run.bypass_due).is_some_and(|due| due <= now);
        drop(run);
        out.send(port);
        if is_due && let Some(run) = port.links.lock().as_mut() {
            port.links.update_bypass(run);
        }
    }

    /// Fills the batch. False if it cannot.
    fn receive(&mut self, slot: u8, tap: usize) -> bool {
        let Some(port) = self.ports.get(&slot) else { return false };
        let Some((tap, _)) = port.taps().nth(tap) else { return false };
        let received = tap.receive(&mut self.batch);
        if let Ok(true) = received {
            port.links.lose(tap.overflows());
        }
        received.is_ok()
    }

    fn send_due(&mut self, now: Nanos) {
        loop {
            let due: Vec<Held> =
                std::iter::from_fn(|| self.held.pop_due(now)).take(BATCH).collect();
            if due.is_empty() {
                return;
            }
            self.armed = None;
            for frames in due.chunk_by(|one, other| one.slot == other.slot) {
                self.send_held(frames, now);
            }
        }
    }

    /// Sends what was held back of one cluster, unless its run is over.
    fn send_held(&self, frames: &[Held], now: Nanos) {
        let Some(port) = self.ports.get(&frames[0].slot) else { return };
        let number = port.links.number();
        let mut out = Express::new();
        for held in frames.iter().filter(|held| held.run == number) {
            port.links.was_late(now.saturating_sub(held.at), now);
            out.push(held.device, &held.frame);
        }
        out.send(port);
    }

    fn arm(&mut self) {
        let next = self.held.next();
        if next.is_none() || next == self.armed {
            return;
        }
        self.armed = next;
        let time = TimeSpec::from_duration(next.unwrap_or_default().into());
        let flags = TimerSetTimeFlags::TFD_TIMER_ABSTIME;
        self.timer.set(Expiration::OneShot(time), flags).expect("any time can be waited for");
    }
}

impl Port {
    /// The sockets that receive its frames. That of a loopback device comes with the wire that they count for.
    fn taps(&self) -> impl Iterator<Item = (&PacketSocket, Option<u32>)> {
        let loopbacks = self.loopbacks.iter().map(|it| (&it.tap, Some(device(it.end))));
        [(&*self.tap, None)].into_iter().chain(loopbacks)
    }

    /// Sends a frame now or later, or drops it.
    fn route<'a>(
        &self,
        run: &mut Run,
        held: &mut HeldFrames,
        out: &mut Express<'a>,
        (came_by, original): (u32, &'a [u8]),
        now: Nanos,
    ) {
        let mut localhost = run.middlebox.localhost.as_mut();
        if let Some((localhost, wire)) = localhost.as_mut().zip(endpoint(came_by)) {
            localhost.observe(wire, original);
            if is_ipv6(original) {
                return;
            }
        }
        let translated = localhost.and_then(|it| it.admit(endpoint(came_by)?, original));
        let frame = translated.as_deref().unwrap_or(original);
        let Some(link @ (from, to)) = self.ends(came_by, frame) else {
            return self.flood(run, held, (came_by, frame), now);
        };
        let is_intercepted = run.middlebox.intercepts(link);
        if !is_intercepted && self.links.offload.get().is_some() {
            return;
        }
        let (fate, resets) = run.judge(from, to, now, frame.len() - VNET_HEADER);
        let arrivals = arrivals(fate);
        let sent = Sent { link, time: now, frame };
        let mut capture = run.capture.as_mut().filter(|_| from.0.max(to.0) < self.nodes);
        let mut replace = |deliveries: Vec<Delivery>, middlebox: &Middlebox| {
            if let Some(capture) = &mut capture {
                sent.record(&deliveries, capture);
            }
            for Delivery { to, at, mut frame } in deliveries {
                let to = middlebox.localize(to, &mut frame);
                self.hold(held, at, to, &addressed(frame, middlebox.mac(to)));
            }
        };
        if resets && let Some((at, rsts)) = arrivals[0].zip(reset::both_ends(frame)) {
            run.links.count_resets(from, to, 1);
            let delivery = |(to, mut frame): (_, Vec<u8>)| {
                run.middlebox.translate(&mut frame);
                Delivery { to, at, frame }
            };
            replace([to, from].into_iter().zip(rsts).map(delivery).collect(), &run.middlebox);
        } else if is_intercepted && arrivals[0].is_some() {
            for at in arrivals.into_iter().flatten() {
                replace(run.middlebox.carry(link, at, frame), &run.middlebox);
            }
        } else {
            if let Some(capture) = capture {
                capture.push(sent.packet(arrivals.into_iter().flatten().collect()));
            }
            for at in arrivals.into_iter().flatten() {
                if at > now || !out.push(device(to), original) {
                    self.hold(held, at, to, frame);
                }
            }
        }
    }

    /// Sends a frame to all other nodes, if it is for them.
    fn flood(
        &self,
        run: &mut Run,
        held: &mut HeldFrames,
        (came_by, frame): (u32, &[u8]),
        now: Nanos,
    ) {
        let Some(from) = endpoint(came_by) else { return };
        if from.0 > self.nodes || !is_for_all(frame, self.slot) {
            return;
        }
        self.links.recall(run);
        let frame = addressed(frame.to_vec(), [0xff; 6]);
        for to in (0..self.nodes).map(Endpoint).filter(|to| *to != from) {
            let (fate, _) = run.judge(from, to, now, frame.len() - VNET_HEADER);
            let arrivals = arrivals(fate).into_iter().flatten();
            if from.0 < self.nodes
                && let Some(capture) = &mut run.capture
            {
                let sent = Sent { link: (from, to), time: now, frame: &frame };
                capture.push(sent.packet(arrivals.clone().collect()));
            }
            for at in arrivals {
                self.hold(held, at, to, &frame);
            }
        }
    }

    fn hold(&self, held: &mut HeldFrames, at: Nanos, to: Endpoint, frame: &[u8]) {
        let kept = held.push(at, (self.slot, self.links.number()), device(to), frame);
        self.links.lose(u64::from(!kept));
    }

    fn ends(&self, came_by: u32, frame: &[u8]) -> Option<(Endpoint, Endpoint)> {
        // The wire of client programs is the last, and has the links of the clients.
        let from = Endpoint(endpoint(came_by)?.0.min(self.nodes));
        let to = destination(frame, self.slot, self.nodes)
            .or_else(|| fixed_destination(frame, &self.fixed))?;
        Some((from, to))
    }
}

/// When a frame and its copy arrive.
fn arrivals(fate: Fate) -> [Option<Nanos>; 2] {
    match fate {
        Fate::Deliver { at, copy } => [Some(at), copy],
        Fate::Drop(_) => [None; 2],
    }
}

/// The frame with this MAC address as its destination.
fn addressed(mut frame: Vec<u8>, mac: [u8; 6]) -> Vec<u8> {
    frame[VNET_HEADER..][..mac.len()].copy_from_slice(&mac);
    frame
}

/// Frames that may pass at once, straight out of the batch they came in.
struct Express<'a> {
    frames: [Outgoing<'a>; BATCH],
    count: usize,
}

impl<'a> Express<'a> {
    fn new() -> Express<'a> {
        Express { frames: [Outgoing { device: 0, frame: &[] }; BATCH], count: 0 }
    }

    /// False if it is full, which happens when frames are duplicated: there is room for one batch.
    fn push(&mut self, device: u32, frame: &'a [u8]) -> bool {
        let Some(place) = self.frames.get_mut(self.count) else { return false };
        *place = Outgoing { device, frame };
        self.count += 1;
        true
    }

    fn send(&self, port: &Port) {
        if self.count > 0 {
            port.links.lose(port.tap.send(&self.frames[..self.count]));
        }
    }
}

/// A frame that is held back until its time has come. The order of the fields is the order in which
/// frames leave: by time, then by arrival.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Held {
    at: Nanos,
    arrival: u64,
    slot: u8,
    run: u64,
    device: u32,
    pub frame: Box<[u8]>,
}

/// All frames that are held back, soonest first, up to a limit for all of them together.
#[derive(Debug, Default)]
pub struct HeldFrames {
    frames: BinaryHeap<Reverse<Held>>,
    pushed: u64,
    bytes: usize,
}

impl HeldFrames {
    const MOST_BYTES: usize = 128 << 20;

    /// Keeps a frame of a slot's run. False if there is no room for it.
    pub fn push(&mut self, at: Nanos, (slot, run): (u8, u64), device: u32, frame: &[u8]) -> bool {
        let size = frame.len() + size_of::<Held>();
        if self.bytes + size > Self::MOST_BYTES {
            return false;
        }
        self.bytes += size;
        self.pushed += 1;
        let (arrival, frame) = (self.pushed, frame.into());
        self.frames.push(Reverse(Held { at, arrival, slot, run, device, frame }));
        true
    }

    /// The next frame, if its time has come.
    pub fn pop_due(&mut self, now: Nanos) -> Option<Held> {
        self.next().filter(|at| *at <= now)?;
        let Reverse(held) = self.frames.pop()?;
        self.bytes -= held.frame.len() + size_of::<Held>();
        Some(held)
    }

    /// When the next frame's time comes.
    pub fn next(&self) -> Option<Nanos> {
        self.frames.peek().map(|Reverse(held)| held.at)
    }
}

/// Puts the calling thread a little ahead of the nodes, as far as that is allowed. On a busy
/// machine every frame would otherwise wait behind a hundred processes.
fn prefer_this_thread() {
    const AHEAD: i32 = 10;
    const BEST: i32 = -20;
    let same = niceness();
    let _ = schedule_promptly((same - AHEAD).max(BEST)).or_else(|_| schedule_promptly(same));
}

#[cfg(test)]
mod tests {
    use super::{HeldFrames, SharedLinks};
    use chaos_node::Nanos;

    #[test]
    fn short_waits_of_frames_add_up_unless_they_overlap() {
        let links = SharedLinks::default();
        for (by, now) in [(10, 100), (8, 100), (10, 105), (10, 200)] {
            links.was_late(Nanos(by), Nanos(now));
        }
        assert_eq!((links.take_late(), links.take_stalled()), (Nanos(10), Nanos(25)));
        assert_eq!(links.take_stalled(), Nanos::ZERO);
    }

    #[test]
    fn frames_leave_by_time_and_then_by_arrival() {
        let mut held = HeldFrames::default();
        for (at, name) in [(5, b"c"), (3, b"b"), (3, b"a")] {
            assert!(held.push(Nanos(at), (0, 0), 2, name));
        }
        let mut left = Vec::new();
        while let Some(frame) = held.pop_due(Nanos(4)) {
            left.extend_from_slice(&frame.frame);
        }
        assert_eq!(left, b"ba");
        assert_eq!(held.next(), Some(Nanos(5)));
    }

    #[test]
    fn frames_have_a_limit_and_leave_room_when_they_go() {
        let mut held = HeldFrames::default();
        let frame = vec![0; 1 << 20];
        let fit = (0..1_000).take_while(|_| held.push(Nanos(1), (0, 0), 2, &frame)).count();
        assert_eq!(fit, HeldFrames::MOST_BYTES / frame.len() - 1);
        while held.pop_due(Nanos(1)).is_some() {}
        assert!(held.push(Nanos(1), (0, 0), 2, &frame));
    }
}
