//! In real time, the host's kernel carries the TCP segments of healthy links, so that they do not wake the switch.
//!
//! A link is bypassed while it has no rule, nothing is under way on it, and neither the middlebox nor a capture needs its
//! frames. The bypass ends before the change that injects a fault returns. When it begins, a segment may overtake one that
//! waits in the packet socket. TCP restores their order; other protocols would not, so they always pass the switch.

use crate::addresses::of_endpoint;
use crate::devices::device;
use crate::middlebox::Link;
use crate::rtnl::{Change, Filter, Rtnl};
use chaos_network::{Endpoint, Links};
use chaos_node::Nanos;
use std::io;
use std::net::Ipv4Addr;

/// The filters in the namespace of one cluster's switch.
#[derive(Debug)]
pub struct Bypass {
    rtnl: Rtnl<'static>,
    /// By sender. The acknowledgments for all of them together could overflow the socket.
    routes: Vec<Vec<Route>>,
}

#[derive(Debug)]
struct Route {
    link: Link,
    filter: Filter,
    is_open: bool,
    /// The last value of its redirect's counter, and whether it was open since.
    counted: u32,
    was_open: bool,
}

impl Bypass {
    /// No link is bypassed yet.
    ///
    /// # Errors
    /// If the kernel lacks `sch_ingress`, `cls_u32` or `act_mirred`. The switch then carries everything.
    pub fn new(mut rtnl: Rtnl<'static>, slot: u8, nodes: u16) -> io::Result<Bypass> {
        let (mut routes, mut redirect) = (Vec::new(), 0);
        for from in (0..=nodes).map(Endpoint) {
            let mut own = Vec::new();
            rtnl.ingress(device(from));
            for to in (0..=nodes).map(Endpoint).filter(|to| *to != from) {
                redirect += 1;
                rtnl.redirect(redirect, device(to));
                rtnl.commit()?;
                let (number, destination) = (u32::from(to.0) + 1, of_endpoint(slot, to, nodes));
                let filter = Filter { device: device(from), number, destination, redirect };
                own.push(Route {
                    link: (from, to),
                    filter,
                    is_open: false,
                    counted: 0,
                    was_open: false,
                });
            }
            // This one matches nothing and stays, because removing the last filter of a device waits for RCU.
            let (number, destination) = (u32::from(nodes) + 2, Ipv4Addr::UNSPECIFIED);
            rtnl.filter(Change::Add, Filter { number, destination, ..own[0].filter });
            rtnl.commit()?;
            routes.push(own);
        }
        rtnl.redirected(redirect)?;
        Ok(Bypass { rtnl, routes })
    }

    /// `opens_at` is the time from which a link may be bypassed, if it may. Returns the next such time.
    pub fn update(
        &mut self,
        now: Nanos,
        opens_at: &dyn Fn(Link) -> Option<Nanos>,
    ) -> io::Result<Option<Nanos>> {
        let mut next: Option<Nanos> = None;
        for routes in &mut self.routes {
            for route in routes {
                let is_open = match opens_at(route.link) {
                    Some(time) if time > now => {
                        next = Some(next.map_or(time, |next| next.min(time)));
                        false
                    }
                    time => time.is_some(),
                };
                if is_open != route.is_open {
                    self.rtnl
                        .filter(if is_open { Change::Add } else { Change::Delete }, route.filter);
                    (route.is_open, route.was_open) = (is_open, true);
                }
            }
            self.rtnl.commit()?;
        }
        Ok(next)
    }

    /// Adds the segments between nodes since the last call to the totals of the links.
    pub fn count(&mut self, links: &mut Links) -> io::Result<()> {
        for route in self.routes.iter_mut().flatten() {
            let (from, to) = route.link;
            if route.was_open && from.max(to) < links.clients() {
                let counter = self.rtnl.redirected(route.filter.redirect)?;
                links.count_delivered(from, to, counter.wrapping_sub(route.counted).into());
                (route.counted, route.was_open) = (counter, route.is_open);
            }
        }
        Ok(())
    }
}
