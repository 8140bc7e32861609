//! The phases of a run. Each waits for something, while the cluster handles its events.
//!
//! | file | job |
//! | --- | --- |
//! | `boot`, `boot_faults`, `slow_start` | starts the nodes; injects faults meanwhile; waits for those that listen late |
//! | `startup`, `health` | waits until services are healthy, before the faults and after them |
//! | `setup`, `probe` | runs the steps of `setup`; waits until the cluster serves |
//! | `election` | waits for a leader, before the faults and after them |
//! | `run`, `transport`, `checkpoints` | executes the driver's commands; carries a client's requests; takes more of the plan |
//! | `ending` | runs the last tasks, and completes the record |
//! | `template`, `suite` | runs test commands, and the project's own tests, before the faults and after them |

pub(super) mod boot;
mod boot_faults;
pub(super) mod checkpoints;
mod decided;
mod election;
pub(super) mod ending;
mod health;
mod main_driver;
pub(super) mod probe;
pub(super) mod run;
mod setup;
mod slow_start;
mod startup;
mod suite;
mod suspects;
mod template;
mod transport;
