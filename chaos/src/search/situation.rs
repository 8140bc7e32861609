//! The dimensions of a situation. The values of each are declared in the order in which they are first tried.

use crate::client::padding;
use chaos_node::NodeId;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Victim {
    /// Any node of the role if it has no leader.
    Leader,
    Follower,
    /// The nodes or links that the fault itself names.
    Own,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Moment {
    Any,
    /// After a crash, as soon as the node listens again.
    Recovery,
    /// After a crash, before the node listens.
    Restart,
    Handshake,
    Response,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Load {
    Usual,
    Saturated,
    Light,
    Idle,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Data {
    Long,
    Tiny,
    Much,
}

/// What all episodes of a run share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Setting {
    /// The first node of the victims' role. The restart of another role could repair what an episode has broken there.
    pub role: NodeId,
    pub load: Load,
    pub data: Data,
}

/// The limit of values that are written by the hundred. It spans several pages of a disk.
pub(super) const MEDIUM_VALUES: u32 = 32_000;

impl Setting {
    /// Runs with more operations have shorter values, so that each writes about ten megabytes.
    pub fn max_value_size(self) -> u32 {
        match (self.data, self.load) {
            (Data::Tiny, _) => 0,
            (Data::Much, _) | (Data::Long, Load::Saturated) => MEDIUM_VALUES,
            (Data::Long, Load::Usual) => padding::MAX_SIZE / 4,
            (Data::Long, Load::Light | Load::Idle) => padding::MAX_SIZE,
        }
    }

    /// Orders settings by their CPU time.
    pub fn cost(self) -> u8 {
        let data = match self.data {
            Data::Tiny => 0,
            Data::Long => 1,
            Data::Much => 2,
        };
        data + match self.load {
            Load::Usual | Load::Light => 0,
            Load::Saturated => 1,
            Load::Idle => 2,
        }
    }
}

impl Moment {
    pub fn follows_crash(self) -> bool {
        matches!(self, Moment::Recovery | Moment::Restart)
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Moment::Any => "at any moment",
            Moment::Recovery => "just after a restart",
            Moment::Restart => "during a restart",
            Moment::Handshake => "just after a handshake",
            Moment::Response => "within a response",
        })
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Load::Usual => "under the usual load",
            Load::Saturated => "under saturation",
            Load::Light => "under a light load",
            Load::Idle => "after idle minutes",
        })
    }
}

impl fmt::Display for Data {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Data::Long => "with long values",
            Data::Tiny => "with tiny values",
            Data::Much => "after thousands of writes",
        })
    }
}
