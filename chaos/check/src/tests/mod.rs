//! Tests of recorded facts that need their verdicts or their story.

mod election;
mod facts;
mod log_times;
mod redaction;
