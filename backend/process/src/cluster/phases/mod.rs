//! The phases of a run. Only the boot and `main_driver` have time limits of their own. Elsewhere the driver decides how
//! long to wait.
//!
//! | file | job |
//! | --- | --- |
//! | `boot`, `probe` | starts the nodes, and waits until the cluster serves; sends the requests that show it |
//! | `run`, `transport`, `checkpoints` | executes the driver's commands; carries a client's requests; receives more of the plan |
//! | `ending`, `sampler` | performs the driver's last tasks, and completes the record; samples health, the election and the suite |
//! | `template`, `suite`, `main_driver` | runs test commands; runs the project's own tests; follows containers that are tests themselves |
//! | `suspects` | names the nodes that may be why a cluster does not serve |
//! | `wait` | waits for a condition, a future or a time, and handles the cluster's events meanwhile |

pub(super) mod boot;
pub(super) mod checkpoints;
pub(super) mod ending;
mod main_driver;
pub(super) mod probe;
pub(super) mod run;
mod sampler;
mod scenario;
mod suite;
mod suspects;
mod template;
mod transport;
mod wait;
