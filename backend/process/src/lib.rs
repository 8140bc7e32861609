//! Runs clusters of processes and containers, on the host or inside the guest of an exact run. Each node is an OS
//! process with a network namespace of its own, and the tester is the switch between them.
//!
//! Nothing here is a stable API.
//!
//! # From start to end
//!
//! `enter` is called first thing in `main`, while there is one thread. It moves the tester into
//! namespaces of its own — user (for an ordinary user), mount and network — and returns [`Arenas`]:
//! places for clusters. An [`Arena`] is the place of one cluster for one run, and starts its nodes
//! ([`NodeProcess`]). A [`launcher`] says how they start, and [`cluster`] boots them and runs a plan.
//!
//! # The network
//!
//! ```text
//!    n1's namespace          n2's namespace            the tester's own namespace
//!    eth0 10.k.0.1           eth0 10.k.0.2             c‹k› 10.k.0.254 (all clients)
//!        │                       │                         │            veth pairs
//!    ────┴───────────────────────┴─────────────────────────┴────  namespace of cluster k's switch
//!                     one packet socket  ⇄  the switch's thread
//! ```
//!
//! The kernel forwards TCP on healthy links: see `bypass`. Each other frame waits in the packet socket until
//! the switch's only thread reads it, asks the cluster's [`Links`](chaos_network::Links) about it,
//! and sends it on, delays it or drops it. So a cut can be one-way, works for any program, and
//! needs no firewall. All nodes have the same hardware address and need no ARP, so only the `middlebox`
//! rewrites frames. Frames are carried with their offload header: a node's write of 64 KiB crosses as one
//! frame, which is also the unit that is lost or delayed. In an exact run the kernel does the carrying: see `offload`.
//!
//! Namespaces have no names: only descriptors hold them, so the kernel removes them when the tester
//! dies. `cleanup` describes what ends everything else.
//!
//! # Where namespaces are refused
//!
//! [`diagnose`] reports what is missing and what to do. [`Isolation::Auto`] then falls back to
//! loopback addresses, with a relay between each pair of nodes. Relays know the wire format of our
//! own nodes and apply the same rules to whole messages. This fallback is weaker: clients connect
//! to nodes directly, a connection through a cut still opens (and carries nothing), and a process
//! that left its node's process group is not found.

#![cfg(target_os = "linux")]
#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]
#![allow(clippy::disallowed_methods, reason = "an edge: it runs clusters of real processes")]

mod account;
pub mod antithesis;
mod arena;
mod cleanup;
#[cfg_attr(not(target_arch = "x86_64"), path = "no_clocks.rs")]
mod clocks;
pub mod cluster;
pub mod container;
mod doctor;
mod enter;
mod family;
pub mod fork_server;
mod ids;
pub mod image;
pub mod launcher;
mod line_buffering;
mod load;
mod localhost;
mod mounts;
mod namespaces;
mod node;
mod preloading;
mod pressure;
mod processes;
mod python_coverage;
mod recording;
mod rewiring;
mod sizes;
mod sockets;
mod stat;
mod stderr;
mod syncs;
mod terminal;
mod throttle;
mod unsynced;
mod usage;
mod view;
mod volumes;
mod wire;

pub use account::{Account, User};
pub use arena::{Arena, ArenaError, Arenas};
pub use chaos_backend_switch::addresses::{Addresses, MOST_SLOTS};
pub use chaos_backend_sys::waits::Waits;
pub use clocks::Clocks;
pub use doctor::{Finding, container_ids, diagnose};
pub use enter::{EnterError, Isolation, enter, enter_with_ids};
pub use family::{children, family};
pub use ids::Ids;
pub(crate) use ids::with_subordinate_ids;
pub use load::Load;
pub(crate) use namespaces::may_raise_limits;
pub use node::{Kind, NodeCommand, NodeProcess, Signalled};
pub use processes::{Launchers, Processes, find_program};
pub use recording::Recording;
pub use sizes::Sizes;
pub use syncs::{Sync, Syncs};
pub use throttle::Throttle;
pub use usage::cpu_time;
pub use view::{HIDDEN, Visible};
pub(crate) use volumes::{OVERLAY_WORK, mke2fs};
pub use volumes::{Volume, share_mounts};

use chaos_backend_formats::{compose, test_output};
use chaos_host as host;
use chaos_os::environment;
