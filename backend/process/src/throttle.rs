//! Adapts the number of runs at once to the machine, because an overloaded machine causes timeouts.
//!
//! Additive increase, multiplicative decrease (Chiu & Jain 1989), controlled by how late the tester was
//! for its planned actions.
//!
//! That reacts only when a run has ended. Light nodes have timeouts of a tenth of a second, which a saturated machine has
//! missed by then. So their runs also start only while the [`Pressure`] is low. A small reserve suffices, because a
//! campaign repeats the runs that a stall has left without a verdict.

use crate::Load;
use crate::pressure::Pressure;
use chaos_node::Nanos;

/// The delays in a run that change the number of runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Thresholds {
    /// With a shorter delay, more runs are allowed.
    punctual: Nanos,
    /// A longer delay means that the machine is overloaded.
    too_late: Nanos,
}

/// Up to the estimate. The start of a server delays others, and so do the neighbours of a virtual machine.
const LENIENT: Thresholds =
    Thresholds { punctual: Nanos::from_millis(200), too_late: Nanos::from_millis(400) };
/// Beyond the estimate: below the election timeouts of the built-in protocols.
const STRICT: Thresholds =
    Thresholds { punctual: Nanos::from_millis(70), too_late: Nanos::from_millis(140) };

/// Above either of these, no further light cluster starts. With longer delays, clients complete fewer of their operations.
const SATURATED: Pressure = Pressure { utilization: 92, delay: Nanos::from_millis(8) };

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Throttle {
    allowed: usize,
    most: usize,
    least: usize,
    /// Up to this number, delays may be long. None if the number is fixed.
    estimate: Option<usize>,
    /// So many of the next runs to end started before the last change, and are ignored.
    settling: usize,
    warning: Option<String>,
    /// For light nodes, the number of runs that leaves idle time.
    unsaturated: Option<usize>,
    /// A moving average.
    pressure: Pressure,
}

impl Throttle {
    /// Always allows this many.
    pub fn fixed(jobs: usize) -> Throttle {
        assert!(jobs > 0, "a campaign needs at least one run at a time");
        Throttle {
            allowed: jobs,
            most: jobs,
            least: jobs,
            estimate: None,
            settling: 0,
            warning: None,
            unsaturated: None,
            pressure: Pressure::default(),
        }
    }

    /// Starts with most of what the machine can bear, as the target estimates it.
    pub fn adaptive(clusters: usize, places: usize) -> Throttle {
        let most = clusters.clamp(2, places.max(2));
        let least = (clusters / 3).clamp(1, most);
        Throttle {
            allowed: (most * 5).div_ceil(6),
            most,
            least,
            estimate: Some(most),
            settling: 0,
            warning: None,
            unsaturated: None,
            pressure: Pressure::default(),
        }
    }

    /// For light nodes: starts with the estimate, and exceeds it while there is little delay.
    #[must_use]
    pub fn light(self, places: usize) -> Throttle {
        let most = (self.most * 8 / 3).min(places).max(self.most);
        Throttle { allowed: self.most, most, unsaturated: Some(0), ..self }
    }

    /// Starts with the part that the other programs of a busy machine leave.
    #[must_use]
    pub fn under(self, load: &Load) -> Throttle {
        let allowed = (self.allowed * load.share as usize / 100).max(1);
        let warning = Some(load.warning(allowed, self.allowed));
        Throttle { allowed, least: allowed.div_ceil(3), settling: allowed, warning, ..self }
    }

    /// Why it started with fewer runs than usual, if it did.
    pub fn warning(&self) -> Option<String> {
        self.warning.clone()
    }

    pub fn allowed(&self) -> usize {
        self.allowed
    }

    /// Whether another run may start beside so many.
    pub(crate) fn admits(&self, running: usize) -> bool {
        running < self.allowed && self.unsaturated.is_none_or(|most| running < most.max(self.least))
    }

    /// Learns from a sample that was taken beside this number of runs.
    pub(crate) fn measured(&mut self, sample: Pressure, running: usize) {
        self.pressure = self.pressure.averaged(sample);
        log::trace!("{running} runs: {sample:?}");
        if let Some(most) = &mut self.unsaturated {
            let is_saturated = self.pressure.utilization > SATURATED.utilization
                || self.pressure.delay > SATURATED.delay;
            *most = if is_saturated { 0 } else { running + self.least.div_ceil(8) };
        }
    }

    pub fn most(&self) -> usize {
        self.most
    }

    /// Learns from the largest delay in a run.
    pub fn ended(&mut self, lag: Nanos) {
        let Some(estimate) = self.estimate else { return };
        let punctual = if self.allowed < estimate { LENIENT } else { STRICT }.punctual;
        let least = match lag {
            _ if lag > LENIENT.too_late => Some(self.least),
            _ if lag > STRICT.too_late && self.allowed > estimate => Some(estimate),
            _ => None,
        };
        self.settling = self.settling.saturating_sub(1);
        if let Some(least) = least.filter(|_| self.settling == 0) {
            self.allowed = (self.allowed * 3 / 4).max(least);
            self.settling = self.allowed;
        } else if lag < punctual && self.settling == 0 && self.allowed < self.most {
            self.allowed += 1;
            self.settling = self.allowed / 4;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Pressure, Throttle};
    use chaos_node::Nanos;

    #[test]
    fn allows_fewer_runs_on_a_busy_machine_and_more_later() {
        let mut throttle = Throttle::adaptive(24, 256);
        let start = throttle.allowed();
        for _ in 0..200 {
            throttle.ended(Nanos::from_millis(500));
        }
        assert_eq!(throttle.allowed(), 8);
        for _ in 0..1000 {
            throttle.ended(Nanos::from_millis(1));
        }
        assert_eq!(throttle.allowed(), throttle.most());
        assert!(start < throttle.most());
    }

    #[test]
    fn starts_fewer_runs_on_a_busy_machine_and_names_the_load() {
        let load = super::Load { share: 10, average: Some("19.3".to_owned()) };
        let mut throttle = Throttle::adaptive(24, 256).under(&load);
        assert_eq!(throttle.allowed(), 2);
        assert!(throttle.warning().is_some_and(|it| it.contains("load average 19.3")));
        (0..9).for_each(|_| throttle.ended(Nanos::from_secs(1)));
        assert_eq!(throttle.allowed(), 1);
        (0..200).for_each(|_| throttle.ended(Nanos::ZERO));
        assert_eq!(throttle.allowed(), 24);
    }

    #[test]
    fn light_nodes_exceed_the_estimate_only_without_delays() {
        let mut throttle = Throttle::adaptive(24, 256).light(256);
        let mut after = |lag| {
            (0..500).for_each(|_| throttle.ended(Nanos::from_millis(lag)));
            throttle.allowed()
        };
        assert_eq!([100, 10, 100, 300, 500, 190].map(&mut after), [24, 64, 64, 24, 8, 24]);
    }

    #[test]
    fn light_clusters_start_gradually_and_only_while_the_cpus_and_the_tester_have_time() {
        let admitted = |mut throttle: Throttle, utilization, delay| {
            for _ in 0..20 {
                throttle.measured(Pressure { utilization, delay: Nanos::from_millis(delay) }, 15);
            }
            (0..99).filter(|running| throttle.admits(*running)).count()
        };
        let light = || Throttle::adaptive(24, 256).light(256);
        assert_eq!(admitted(light(), 85, 2), 16);
        assert_eq!(admitted(light(), 100, 2), 8);
        assert_eq!(admitted(light(), 30, 30), 8);
        assert_eq!(admitted(Throttle::fixed(20), 100, 30), 20);
    }

    #[test]
    fn the_number_of_places_is_the_limit() {
        assert_eq!(Throttle::adaptive(6144, 256).most(), 256);
        assert_eq!(Throttle::adaptive(200, 256).light(256).most(), 256);
    }

    #[test]
    fn a_fixed_number_stays() {
        let mut throttle = Throttle::fixed(7);
        throttle.ended(Nanos::from_secs(9));
        assert_eq!(throttle.allowed(), 7);
    }
}
