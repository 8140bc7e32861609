//! Histories: what the clients of a system requested, and what they got back.
//!
//! A history is a sequence of [`Event`]s. Each process has at most one open operation; its
//! invocation and its completion become one [`Operation`]. The *order of the events* is the
//! real-time order of linearizability (Herlihy & Wing 1990): an operation precedes another if its
//! completion comes before the other's invocation. Timestamps give that order only where the lines of a
//! file do not: in a file with one record per operation, or one that was written thread by thread.
//!
//! Readers reject a history that contradicts itself, with the line at fault: a completion without
//! an invocation, or two open operations of one process. A verdict on such a history would be
//! meaningless. A file that can be read in two ways has an [alternative](History::alternative).

mod brief;
mod clerk;
mod collector;
mod drain;
mod edn;
mod error;
mod etcd;
mod event;
mod excerpt;
mod form;
mod format;
mod independent;
mod intervals;
mod jepsen;
mod jsonl;
mod number;
mod operation;
mod operation_log;
mod operation_record;
mod operations;
mod pairing;
mod queue;
mod record;
mod renames;
mod sessions;
mod table;
mod timeline;
mod value;
mod vocabulary;
mod whole;

#[doc(hidden)]
pub use brief::from_difference;
pub(crate) use brief::{Bare, Brief, brief_elements, brief_word, is_long_list, is_long_text};
pub use error::{Dishonest, HistoryError, Malformed};
pub use etcd::read_etcd_log;
pub use event::{Event, EventType, Nanos};
pub use format::{Format, read, read_renamed};
pub use intervals::read_intervals;
pub use jepsen::{read_edn, read_json};
pub use jsonl::{Events, read_jsonl, write_jsonl};
pub(crate) use number::is_decimal;
pub(crate) use operation::{Answer, By, Lines};
pub use operation::{Operation, Outcome};
pub use pairing::{History, HistoryBuilder};
pub(crate) use pairing::{Moment, Order, Precedence};
pub use renames::{RenameError, Renames};
pub use value::{Text, Value};
