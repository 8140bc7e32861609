//! In an exact run the kernel carries the frames, because system calls are expensive there.
//!
//! The [`Links`] still decide. What happens to the next frames of a link depends only on its rules, so it is forecast in
//! batches. The links learn how many frames have passed before anybody looks at them or changes them.
//!
//! The kernel drops multicasts, broadcasts and the frames that the [`Middlebox`] wants, and the tester's own switch
//! carries copies of them.

use crate::middlebox::Middlebox;
use chaos_backend_sys::packet::PacketSocket;
use chaos_backend_sys::switch::{Contact, Device};
use chaos_network::{Endpoint, Links};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The lengths of forecasts. They double while the rules stay the same.
const SHORTEST: usize = 32;
const LONGEST: usize = 1024;

const SAME_MACHINE: &str = "the kernel's switch works as long as its machine";

#[derive(Debug)]
pub struct Offload {
    device: Device,
    tap: Arc<PacketSocket>,
    endpoints: usize,
    /// The length of each link's forecast.
    forecasts: Mutex<Vec<usize>>,
}

impl Offload {
    pub fn new(device: Device, tap: Arc<PacketSocket>, endpoints: usize) -> Offload {
        Offload { device, tap, endpoints, forecasts: Mutex::new(vec![0; endpoints.pow(2)]) }
    }

    /// Whether the tester's switch gets copies of all frames, or only of multicasts and broadcasts.
    pub fn copy_frames(&self, is_on: bool) {
        self.tap.eavesdrop(is_on).expect(SAME_MACHINE);
    }

    /// The new contacts of a cluster that shares its localhost.
    pub fn contacts(&self) -> impl Iterator<Item = Contact> {
        std::iter::from_fn(|| self.device.next_contact().expect(SAME_MACHINE))
    }

    /// Waits for a link that needs a forecast.
    pub fn starved(&self) -> usize {
        self.device.starved().expect(SAME_MACHINE)
    }

    /// Replaces the forecast of a [starved](Offload::starved) link. Without links its frames are dropped.
    pub fn forecast(&self, link: usize, run: Option<(&mut Links, &Middlebox)>) {
        let ((from, to), length) = (self.ends(link), &mut self.forecasts()[link]);
        let used = std::mem::replace(length, (*length * 2).clamp(SHORTEST, LONGEST));
        let passages = match run.filter(|(_, middlebox)| !middlebox.intercepts((from, to))) {
            Some((links, _)) => {
                links.advance(from, to, used);
                links.forecast(from, to, *length)
            }
            None => vec![None; *length],
        };
        self.device.forecast(link, &passages).expect(SAME_MACHINE);
    }

    /// Brings the links up to date. Frames wait until the next forecast. Returns the number of lost frames.
    pub fn recall(&self, links: &mut Links, middlebox: &Middlebox) -> u64 {
        let (used, lost) = self.device.recall().expect(SAME_MACHINE);
        self.forecasts().fill(0);
        for (link, used) in used.into_iter().enumerate() {
            let (from, to) = self.ends(link);
            if !middlebox.intercepts((from, to)) {
                links.advance(from, to, used.frames as usize);
                links.count_resets(from, to, used.resets.into());
            }
        }
        lost
    }

    fn ends(&self, link: usize) -> (Endpoint, Endpoint) {
        (Endpoint((link / self.endpoints) as u16), Endpoint((link % self.endpoints) as u16))
    }

    fn forecasts(&self) -> MutexGuard<'_, Vec<usize>> {
        self.forecasts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
