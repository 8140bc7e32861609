//! When the messages that faults have delayed arrive.
//!
//! A message keeps its delay when its fault ends. In a deterministic run only the kernel knows which messages are in
//! flight, so every backend uses an upper bound that follows from the parameters of the faults.

use super::Nemesis;
use chaos_network::Delay;
use chaos_node::Nanos;

struct Period {
    from: Nanos,
    to: Nanos,
    delay: Delay,
}

impl Nemesis {
    /// An upper bound on when the last message arrives that was delayed by a fault which has ended.
    pub fn last_arrival(&self) -> Nanos {
        let periods = self.records.values().filter_map(|record| {
            // The partitions that leave one bare majority after another at the end have records, but no planned fault.
            let delay = self.faults.get(record.index)?.fault.longest_delay()?;
            Some(Period { from: record.applied?, to: record.ended?, delay })
        });
        last_arrival(periods.collect())
    }
}

/// Delays of overlapping faults add up. Links are FIFO, so a reordering delay starts behind earlier delayed messages.
fn last_arrival(mut periods: Vec<Period>) -> Nanos {
    periods.sort_by_key(|period| period.to);
    let (mut in_order, mut last) = (Nanos::ZERO, Nanos::ZERO);
    for &Period { to: end, .. } in &periods {
        let active = periods.iter().filter(|other| (other.from..=other.to).contains(&end));
        in_order = in_order.max(end + active.clone().map(|other| other.delay.in_order).sum());
        last = last.max(in_order + active.map(|other| other.delay.hold).sum());
    }
    last
}

#[cfg(test)]
mod tests {
    use super::{Period, last_arrival};
    use chaos_network::{Endpoint, Fate, LinkParams, Links, Ppm};
    use chaos_node::{Nanos, Rng};
    use std::num::NonZeroU64;

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    #[test]
    fn only_the_delays_of_overlapping_faults_add_up() {
        let delay = LinkParams { delay: MS(100), ..LinkParams::default() }.longest_delay();
        let arrival = |spans: [(u64, u64); 2]| {
            let periods = spans.map(|(from, to)| Period { from: MS(from), to: MS(to), delay });
            last_arrival(periods.into())
        };
        assert_eq!(arrival([(0, 50), (20, 60)]), MS(250));
        assert_eq!(arrival([(0, 10), (20, 60)]), MS(160));
    }

    #[test]
    fn no_message_arrives_later() {
        let (sender, receiver) = (Endpoint(0), Endpoint(1));
        for seed in 0..200 {
            let rng = &mut Rng::new(seed);
            let faults = [(); 3].map(|()| {
                let [delay, jitter, hold] = [(); 3].map(|()| MS(rng.below(2) * rng.below(900)));
                let [duplicate, reorder] = [(); 2].map(|()| Ppm(rng.below(2) as u32 * 300_000));
                let bandwidth = NonZeroU64::new(rng.below(5).saturating_sub(3) * 1000);
                let (from, perfect) = (rng.below(100), LinkParams::default());
                let params =
                    LinkParams { delay, jitter, hold, duplicate, reorder, bandwidth, ..perfect };
                (from, from + 1 + rng.below(100), params)
            });
            let bound = last_arrival(Vec::from(faults.map(|(from, to, params)| Period {
                from: MS(from),
                to: MS(to),
                delay: params.longest_delay(),
            })));
            let mut links = Links::new(3, LinkParams::default(), seed);
            for now in 0..200 {
                for (fault, &(from, to, params)) in faults.iter().enumerate() {
                    if now == from {
                        links.degrade(fault, sender, receiver, params);
                    } else if now == to {
                        links.lift(fault);
                    }
                }
                if let Fate::Deliver { at, copy } = links.judge(sender, receiver, MS(now), 500) {
                    assert!(copy.unwrap_or(at) <= bound.max(MS(now)), "seed {seed}");
                }
            }
        }
    }
}
