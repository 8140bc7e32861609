//! Decides whether a concurrent object or a distributed system is linearizable, and explains violations.
//!
//! In a unit test, a [`Recorder`] writes down what threads call, and [`assert_linearizable`] checks it, against
//! a built-in model ([`Kind`]) or a [`Model`] of your own:
//!
//! ```
//! use chaos_checker::{Kind, Recorder, assert_linearizable};
//!
//! let (log, queue) = (Recorder::new(), std::sync::Mutex::new(std::collections::VecDeque::new()));
//! std::thread::scope(|scope| for client in 0..4 {
//!     let (log, queue) = (&log, &queue);
//!     scope.spawn(move || {
//!         log.call(client, ("enqueue", client as i64), || queue.lock().unwrap().push_back(client as i64));
//!         log.call(client, ("dequeue", ()), || queue.lock().unwrap().pop_front());
//!     });
//! });
//! assert_linearizable(&Kind::Queue, &log);
//! ```
//!
//! A recorded [`History`] can be read from a file, in the formats of Jepsen, Porcupine and chaos:
//!
//! ```
//! use chaos_checker::{Budget, Kind, Verdict, read_jsonl};
//!
//! let log = r#"
//! {"process":0,"type":"invoke","f":"put","key":"x","value":9}
//! {"process":0,"type":"ok","f":"put","key":"x"}
//! {"process":4,"type":"invoke","f":"get","key":"x"}
//! {"process":4,"type":"ok","f":"get","key":"x","value":7}
//! "#;
//! let Verdict::Invalid(violation) =
//!     Kind::KeyValue.check(&read_jsonl(log.as_bytes())?, &Budget::default())?
//! else { panic!("7 was never written") };
//! assert_eq!(violation.sentence, "get x by client 4 returned 7 although only 9 was possible");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The same history always gives the same result, byte for byte, on any number of threads
//! ([`Budget::threads`]).

// The tests share the brute-force oracle with the integration tests.
#[cfg(test)]
extern crate self as chaos_checker;

pub mod consistency;
pub mod history;
pub mod linearizable;
pub mod maelstrom;
mod model;
mod recorder;
#[doc(hidden)]
pub mod rules;
#[cfg(test)]
mod testing;
pub mod transactions;

/// The examples of the README are tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;

pub use consistency::{Consistency, Finding};
pub use history::{Event, EventType, Format, History, HistoryBuilder, HistoryError, Nanos};
pub use history::{Operation, Outcome, Text, Value, read, read_jsonl, write_jsonl};
pub use linearizable::{Attempt, Placed, Retold};
pub use linearizable::{Budget, Cause, Kind, Online, Standing, Verdict, Violation};
pub use model::{Model, Specification};
pub use recorder::{Call, Recorder, assert_linearizable};
pub use rules::NotInModel;

// For the tests of this crate.
#[doc(hidden)]
pub use {
    consistency::check_consistency,
    linearizable::{Partition, check, partitions},
    rules::Rules,
};
