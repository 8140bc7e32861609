//! The operation log (paper §2.6.3): each record is durable before the master answers, and
//! checkpoints keep the log short.
//!
//! Each record has a number and a checksum. A checkpoint contains the number of its last record, so
//! that a crash between writing the checkpoint and truncating the log repeats no record.

use super::namespace::{Namespace, Record};
use crate::message::{Message, Stamp};
use crate::mutant::Mutant;
use crate::record::crc32;
use crate::settings::Settings;
use chaos_node::{Context, decode, encode};
use std::borrow::Cow;
use std::collections::VecDeque;

const LOG: &str = "oplog";
const CHECKPOINT: &str = "checkpoint";
const HEADER: usize = 8;

/// The operation log, with the state that results from it.
#[derive(Debug)]
pub(crate) struct OpLog {
    pub(crate) namespace: Namespace,
    last: u64,
    /// The number of the last record in the checkpoint.
    checkpoint: u64,
    /// Records that are not written yet.
    unwritten: Vec<u8>,
    /// The number of the last durable record.
    durable: u64,
    recent: VecDeque<Record>,
    settings: Settings,
}

impl OpLog {
    pub(crate) fn new(settings: &Settings) -> OpLog {
        OpLog {
            namespace: Namespace::default(),
            last: 0,
            checkpoint: 0,
            unwritten: Vec::new(),
            durable: 0,
            recent: VecDeque::new(),
            settings: settings.clone(),
        }
    }

    /// Reads the log from disk. A torn record at its end was never acknowledged, so it is dropped.
    pub(crate) fn recover(&mut self, ctx: &mut Context<'_>) {
        if let Some(bytes) = ctx.disk().read(CHECKPOINT) {
            let (_, payload) = first(&bytes).expect("the checkpoint is damaged");
            let (last, namespace) = decode(payload).expect("the checkpoint is damaged");
            (self.last, self.checkpoint, self.namespace) = (last, last, namespace);
        }
        let bytes = ctx.disk().read(LOG).unwrap_or_default();
        let mut at = 0;
        while let Some((length, payload)) = first(&bytes[at..]) {
            let (number, record): (u64, Record) = decode(payload).expect("the log is damaged");
            if number == self.last + 1 {
                self.apply(&record);
            }
            at += length;
        }
        if at < bytes.len() {
            ctx.truncate(LOG, at as u64);
            ctx.sync();
        }
        self.durable = self.last;
    }

    pub(super) fn variables(&self) -> Vec<(String, String)> {
        let mut all = vec![("log records".to_owned(), self.last.to_string())];
        if self.durable < self.last {
            all.push(("records only in memory".to_owned(), (self.last - self.durable).to_string()));
        }
        all.extend(self.namespace.file_variables().chain(self.namespace.session_variables()));
        all
    }

    fn apply(&mut self, record: &Record) {
        self.namespace.apply(record);
        self.last += 1;
        self.recent.push_back(record.clone());
        if self.recent.len() > self.settings.recent_records {
            self.recent.pop_front();
        }
    }

    /// Applies a record and makes it durable.
    pub(crate) fn append(&mut self, ctx: &mut Context<'_>, record: &Record) {
        self.apply(record);
        self.unwritten.extend(framed(&encode(&(self.last, record))));
        let hasty = self.settings.has(Mutant::ShadowServesUnsyncedLog);
        if hasty {
            self.tell(ctx, record);
        }
        if !self.settings.has(Mutant::OpLogAfterReply) {
            self.flush(ctx);
        }
        if !hasty && self.durable == self.last {
            self.tell(ctx, record);
        }
    }

    /// Syncs the records that are not durable yet.
    pub(crate) fn flush(&mut self, ctx: &mut Context<'_>) {
        if self.unwritten.is_empty() {
            return;
        }
        ctx.append(LOG, std::mem::take(&mut self.unwritten));
        ctx.sync();
        self.durable = self.last;
        if self.last - self.checkpoint >= self.settings.checkpoint_every {
            self.make_checkpoint(ctx);
        }
    }

    fn make_checkpoint(&mut self, ctx: &mut Context<'_>) {
        let mut namespace = Cow::Borrowed(&self.namespace);
        if self.settings.has(Mutant::CheckpointForgetsSessions) {
            namespace.to_mut().forget_sessions();
        }
        if self.settings.has(Mutant::CheckpointNotAtomic) {
            ctx.truncate(LOG, 0);
            ctx.sync();
        }
        ctx.write("checkpoint.new", framed(&encode(&(self.last, &*namespace))));
        ctx.rename("checkpoint.new", CHECKPOINT);
        ctx.sync();
        ctx.truncate(LOG, 0);
        ctx.sync();
        self.checkpoint = self.last;
    }

    /// Sends the last record to the shadow masters.
    fn tell(&self, ctx: &mut Context<'_>, record: &Record) {
        for shadow in &self.settings.shadows {
            let (after, records) = (self.last - 1, vec![record.clone()]);
            ctx.send(*shadow, &Message::Log { stamp: None, after, records });
        }
    }

    /// The records or the state that a shadow master with all records up to this one lacks. Only
    /// durable records are sent: the others could vanish in a crash, and the shadow would show a
    /// state that never existed.
    pub(super) fn behind(&self, stamp: Stamp, after: u64) -> Option<Message> {
        if self.durable < self.last {
            return None;
        }
        let known = usize::try_from(self.last.saturating_sub(after)).unwrap_or(usize::MAX);
        Some(match self.recent.len().checked_sub(known) {
            Some(skip) => {
                let records = self.recent.iter().skip(skip).cloned().collect();
                Message::Log { stamp: Some(stamp), after, records }
            }
            None => Message::Image { stamp, last: self.last, namespace: self.namespace.clone() },
        })
    }
}

fn framed(payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("a record is smaller than 4 GiB");
    let mut bytes = length.to_le_bytes().to_vec();
    bytes.extend_from_slice(&crc32(payload).to_le_bytes());
    bytes.extend_from_slice(payload);
    bytes
}

/// The first record, if it is complete: its length including the header, and its payload.
fn first(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let [l0, l1, l2, l3, c0, c1, c2, c3] = *bytes.first_chunk::<HEADER>()?;
    let length = u32::from_le_bytes([l0, l1, l2, l3]) as usize;
    let payload = bytes.get(HEADER..HEADER.checked_add(length)?)?;
    let whole = crc32(payload) == u32::from_le_bytes([c0, c1, c2, c3]);
    whole.then_some((HEADER + length, payload))
}
