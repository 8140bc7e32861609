//! The storage: the log and the snapshot, which are in the journal, and the state machine, which is not.

use super::Types;
use super::runtime::stall;
use chaos_node::{decode, encode};
use chaos_replicated::Apply;
use openraft::storage::{LogFlushed, RaftLogStorage, RaftStateMachine};
use openraft::{
    Entry, EntryPayload, LogId, LogState, RaftLogReader, RaftSnapshotBuilder, Snapshot,
    SnapshotMeta, StorageError, StoredMembership, Vote,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::Cursor;
use std::mem::take;
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard};

/// What a node persists.
#[derive(Serialize, Deserialize)]
enum Record {
    Vote(Vote<u16>),
    Append(Vec<Entry<Types>>),
    /// Removes the entries from this one on.
    Truncate(u64),
    /// Removes the entries up to this one.
    Purge(LogId<u16>),
    Snapshot(SnapshotMeta<u16, ()>, Vec<u8>),
}

#[derive(Clone)]
pub(super) struct Storage {
    state: Arc<Mutex<State>>,
    /// See [`super::FORGET_VOTE`].
    forgetful: bool,
}

#[derive(Default)]
struct State {
    vote: Option<Vote<u16>>,
    log: BTreeMap<u64, Entry<Types>>,
    purged: Option<LogId<u16>>,
    snapshot: Option<(SnapshotMeta<u16, ()>, Vec<u8>)>,
    /// The last applied entry.
    applied: Option<LogId<u16>>,
    /// The last applied membership.
    membership: StoredMembership<u16, ()>,
    /// All applied commands. A snapshot is a list of them.
    commands: Vec<Vec<u8>>,
    /// What [`Storage::drain`] returns next.
    news: (Vec<Vec<u8>>, Vec<Apply>),
}

impl State {
    fn replay(&mut self, record: Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote),
            Record::Append(entries) => {
                self.log.extend(entries.into_iter().map(|entry| (entry.log_id.index, entry)));
            }
            Record::Truncate(from) => drop(self.log.split_off(&from)),
            Record::Purge(upto) => {
                self.log = self.log.split_off(&(upto.index + 1));
                self.purged = Some(upto);
            }
            Record::Snapshot(meta, data) => {
                // A newer one can arrive while this one is being built.
                let newest = self.snapshot.as_ref().and_then(|(meta, _)| meta.last_log_id);
                if meta.last_log_id >= newest {
                    self.snapshot = Some((meta, data));
                }
            }
        }
    }

    /// Replaces the state machine by the snapshot, if there is one.
    fn restore(&mut self) {
        let Some((meta, data)) = &self.snapshot else { return };
        (self.applied, self.membership) = (meta.last_log_id, meta.last_membership.clone());
        self.commands = decode(data).expect("a snapshot is a list of commands");
        self.news.1.push(Apply::Reset);
        self.news.1.extend(self.commands.iter().cloned().map(Apply::Command));
    }

    fn apply(&mut self, entry: Entry<Types>) {
        self.applied = Some(entry.log_id);
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(request) => {
                let command = encode(&request);
                self.commands.push(command.clone());
                self.news.1.push(Apply::Command(command));
            }
            EntryPayload::Membership(nodes) => {
                self.membership = StoredMembership::new(Some(entry.log_id), nodes);
            }
        }
    }
}

impl Storage {
    pub(super) fn open(records: &[Vec<u8>], forgetful: bool) -> Storage {
        let mut state = State::default();
        for record in records {
            state.replay(decode(record).expect("the journal holds what was written"));
        }
        state.restore();
        Storage { state: Arc::new(Mutex::new(state)), forgetful }
    }

    /// The records to persist, and the changes of the state machine.
    pub(super) fn drain(&self) -> (Vec<Vec<u8>>, Vec<Apply>) {
        take(&mut self.state().news)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("a node that panicked does not continue")
    }

    /// Some writes take a while. What openraft sends meanwhile is sent before they are durable.
    #[allow(clippy::result_large_err, reason = "the error is openraft's")]
    async fn write(&self, record: Record) -> Stored<()> {
        stall().await;
        let mut state = self.state();
        if !(self.forgetful && matches!(record, Record::Vote(_))) {
            state.news.0.push(encode(&record));
        }
        state.replay(record);
        Ok(())
    }
}

type Stored<T> = Result<T, StorageError<u16>>;

impl RaftLogReader<Types> for Storage {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        Ok(self.state().log.range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for Storage {
    type LogReader = Storage;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let state = self.state();
        let last = state.log.values().next_back().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: state.purged, last_log_id: last.or(state.purged) })
    }

    async fn get_log_reader(&mut self) -> Storage {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<u16>) -> Stored<()> {
        self.write(Record::Vote(*vote)).await
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u16>>> {
        Ok(self.state().vote)
    }

    async fn append<I>(&mut self, entries: I, written: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
        I::IntoIter: Send,
    {
        self.write(Record::Append(entries.into_iter().collect())).await?;
        written.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, from: LogId<u16>) -> Stored<()> {
        self.write(Record::Truncate(from.index)).await
    }

    async fn purge(&mut self, upto: LogId<u16>) -> Stored<()> {
        self.write(Record::Purge(upto)).await
    }
}

impl RaftStateMachine<Types> for Storage {
    type SnapshotBuilder = Storage;

    async fn applied_state(&mut self) -> Stored<(Option<LogId<u16>>, StoredMembership<u16, ()>)> {
        let state = self.state();
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Stored<Vec<()>>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
        I::IntoIter: Send,
    {
        let mut state = self.state();
        Ok(entries.into_iter().map(|entry| state.apply(entry)).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Storage {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<u16, ()>,
        snapshot: Box<Cursor<Vec<u8>>>,
    ) -> Stored<()> {
        self.write(Record::Snapshot(meta.clone(), snapshot.into_inner())).await?;
        self.state().restore();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        let snapshot = self.state().snapshot.clone();
        Ok(snapshot.map(|(meta, data)| Snapshot { meta, snapshot: Box::new(Cursor::new(data)) }))
    }
}

impl RaftSnapshotBuilder<Types> for Storage {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        let (meta, data) = {
            let state = self.state();
            let (last_log_id, last_membership) = (state.applied, state.membership.clone());
            let snapshot_id = format!("{last_log_id:?}");
            let meta = SnapshotMeta { last_log_id, last_membership, snapshot_id };
            (meta, encode(&state.commands))
        };
        self.write(Record::Snapshot(meta.clone(), data.clone())).await?;
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(data)) })
    }
}
