//! The phases of a run. Only the boot has time limits of its own: after it, the driver decides how long to wait.
//!
//! | file | job |
//! | --- | --- |
//! | `boot`, `boot_faults`, `slow_start` | starts the nodes; injects faults meanwhile; waits for those that listen late |
//! | `startup` | starts services in order, and waits until they are healthy |
//! | `setup`, `probe` | runs the steps of `setup`; waits until the cluster serves |
//! | `run`, `transport`, `checkpoints` | executes the driver's commands; carries a client's requests; takes more of the plan |
//! | `ending`, `sampler` | performs the driver's last tasks, and completes the record; samples health, the election and the suite |
//! | `template`, `suite` | runs test commands, and the project's own tests, before the faults and after them |

pub(super) mod boot;
mod boot_faults;
pub(super) mod checkpoints;
pub(super) mod ending;
mod main_driver;
pub(super) mod probe;
pub(super) mod run;
mod sampler;
mod setup;
mod slow_start;
mod startup;
mod suite;
mod suspects;
mod template;
mod transport;
