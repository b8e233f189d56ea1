//! Why a consumer may get no records, as the leader of its partitions sees it.
//!
//! Many clients keep their default id, so the unit is the connection. Each keeps a few *notes* behind a lock of its
//! own, and is listed in [`Readers`] from its first note until some time after its end. A fetch that returns records
//! makes no note, except a connection's first.
//!
//! What changes with every request is in atomics: a consumer's [`cursor`] in each partition, and what a producer has
//! [written](writers) to each topic.

pub(crate) mod cursor;
mod ends;
mod list;
mod report;
mod slots;
mod stored;
mod traffic;
pub(crate) mod waiting;
mod writers;

use std::collections::VecDeque;
use std::mem::discriminant;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use highwater_diagnosis::Client;
use highwater_host::clock;
use highwater_host::memory::{Account, Bound, Count, Growth, NodeMemory, Tally};
use highwater_network::RequestContext;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::read::ReadIsolation;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::TopicId;
use parking_lot::Mutex;
use tokio::time::Instant;

use self::cursor::{Cursor, Fetching};
use self::ends::Ends;
use self::list::{List, Listed};
use self::slots::{Filter, Slots};
use self::writers::Writer;

const MAX_CURSORS: usize = 64;
const MAX_UNTRACKED_TOPICS: usize = 16;
const MAX_NOTES: usize = 32;
/// All cursors together take at most one part in so many of the node's memory.
const MEMORY_PARTS: usize = 128;
/// Keeps more consumers than fit from displacing each other with every fetch.
const RELISTED_AFTER: Duration = Duration::from_secs(30);

/// What a connection has met at an offset of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Met {
    /// The end, for which it had asked.
    End(ReadIsolation),
    FirstRecords,
    OpenTransaction,
    OutOfRange {
        log_start: i64,
        log_end: i64,
    },
}

#[derive(Clone)]
struct Note {
    partition: Weak<Partition>,
    offset: i64,
    met: Met,
    first_at: Instant,
    at: Instant,
    /// The topic's count of bytes sent to consumers.
    bytes_out: u64,
}

#[derive(Default)]
pub(crate) struct Connection {
    id: u64,
    client: Client,
    cursors: Slots<Cursor, MAX_CURSORS>,
    cursor_filter: Filter,
    /// The memory of `cursors`.
    tally: Mutex<Option<Tally>>,
    /// The topics of the partitions for which `cursors` had no room.
    untracked: Slots<TopicId, MAX_UNTRACKED_TOPICS>,
    pub(crate) fetching: Fetching,
    has_fetched: AtomicBool,
    has_got_records: AtomicBool,
    has_asked_for_other_offset: AtomicBool,
    listed_at: Mutex<Option<Instant>>,
    closed_at: OnceLock<Instant>,
    /// The one that was confirmed last is at the back.
    notes: Mutex<VecDeque<Note>>,
}

/// The references that the session holds, and drops when the connection ends.
#[derive(Default)]
struct Open {
    reader: OnceLock<Option<Arc<Connection>>>,
    writer: OnceLock<Arc<Writer>>,
}

impl Open {
    fn of(ctx: &RequestContext) -> Option<&Self> {
        let state = ctx.session.fetch_state();
        state.get_or_init(|| Box::<Self>::default()).downcast_ref()
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        let reader = (self.reader.get().and_then(Option::as_ref)).map(|it| &it.closed_at);
        let writer = self.writer.get().map(|it| &it.closed_at);
        for closed_at in reader.into_iter().chain(writer) {
            closed_at.get_or_init(clock::now);
        }
    }
}

impl Listed for Connection {
    const BYTES: usize = size_of::<Self>()
        + MAX_NOTES * size_of::<Note>()
        + MAX_UNTRACKED_TOPICS * size_of::<TopicId>();

    fn client(&self) -> &Client {
        &self.client
    }

    fn closed_at(&self) -> Option<Instant> {
        self.closed_at.get().copied()
    }
}

impl Connection {
    /// `None` for a request without a socket: the console, the schema registry or the test cluster reads for itself.
    pub(crate) fn of(ctx: &RequestContext) -> Option<&Arc<Self>> {
        let reader = Open::of(ctx)?.reader.get_or_init(|| {
            ctx.metrics.census().is_open(ctx.connection_id).then(|| {
                Arc::new(Self {
                    id: ctx.connection_id,
                    client: ctx.client(),
                    ..Self::default()
                })
            })
        });
        reader.as_ref()
    }

    /// Returns whether these are the connection's first records.
    pub(crate) fn on_fetched(&self, has_records: bool) -> bool {
        if self.has_got_records.load(Relaxed) {
            return false;
        }
        self.has_got_records.fetch_or(has_records, Relaxed);
        self.has_fetched.store(true, Relaxed);
        has_records
    }

    pub(crate) fn on_asked_for_other_offset(&self) {
        self.has_asked_for_other_offset.store(true, Relaxed);
    }

    /// Replaces the note of this kind for this partition, or else the oldest if there is no room. The ends of empty
    /// partitions go first.
    fn add(&self, mut new: Note) {
        let mut notes = self.notes.lock();
        let same = notes.iter().position(|old| {
            old.partition.ptr_eq(&new.partition) && discriminant(&old.met) == discriminant(&new.met)
        });
        if let Some(old) = same.and_then(|index| notes.remove(index)) {
            // The first end is where the consumer started. Later ones only measure its lag.
            if old.offset == new.offset || matches!(old.met, Met::End(_)) {
                new = Note { at: new.at, ..old };
            }
        } else if notes.len() == MAX_NOTES {
            let is_empty = |old: &Note| matches!(old.met, Met::End(_)) && old.offset == 0;
            let least = notes.iter().position(is_empty);
            notes.remove(least.unwrap_or(0));
        }
        notes.push_back(new);
    }
}

/// The latest connections that read, and those that write, oldest first.
pub struct Readers {
    connections: Mutex<List<Connection>>,
    writers: Mutex<List<Writer>>,
    ends: Mutex<Ends>,
    cursors: Account,
    /// The memory of the lists and of `ends`, which have bounds of their own.
    tally: Mutex<Tally>,
}

impl Readers {
    pub fn new(memory: &Arc<NodeMemory>) -> Self {
        let account = |limit| {
            Account::new(
                memory,
                Bound {
                    key: "diagnosis",
                    limit,
                    is_set: false,
                    eighths: |_| 8,
                },
            )
        };
        Self {
            connections: Mutex::default(),
            writers: Mutex::default(),
            ends: Mutex::default(),
            cursors: account(Some(memory.limit / MEMORY_PARTS)),
            tally: Mutex::new(Tally::new(&account(None))),
        }
    }

    /// Samples the ends of the logs, forgets old connections, and counts what is left. Call it once in each
    /// [period](highwater_diagnosis::samples::PERIOD_MS).
    pub fn sample(&self, replicas: &ReplicaManager) {
        self.ends.lock().sample(replicas, clock::now_ms());
        self.sweep();
    }

    fn sweep(&self) {
        // Closed connections leave half of the room to new ones.
        let is_short = || {
            !self
                .cursors
                .is_within_bound(self.cursors.used(), Growth::New)
        };
        self.connections.lock().forget_closed(is_short);
        let mut bytes = self.connections.lock().sweep();
        bytes += self.writers.lock().sweep();
        bytes += self.ends.lock().bytes();
        self.tally.lock().set(Count::new(bytes, 0));
    }

    /// Counts one more cursor of `connection`, if there is room for it.
    #[cold]
    fn admit_cursor(&self, connection: &Arc<Connection>) -> bool {
        self.keep_listed(connection);
        let has_room = self
            .cursors
            .is_within_bound(size_of::<Cursor>(), Growth::New);
        if has_room {
            let mut tally = connection.tally.lock();
            let tally = tally.get_or_insert_with(|| Tally::new(&self.cursors));
            tally.set(Count::new(tally.get().held + size_of::<Cursor>(), 0));
        }
        has_room
    }

    pub(crate) fn note(
        &self,
        connection: &Arc<Connection>,
        partition: &Arc<Partition>,
        offset: i64,
        met: Met,
    ) {
        let now = clock::now();
        connection.add(Note {
            partition: Arc::downgrade(partition),
            offset,
            met,
            first_at: now,
            at: now,
            bytes_out: partition.traffic().bytes_out.get(),
        });
        self.keep_listed(connection);
    }

    /// The cursor of `connection` in `partition`, if there is room for it.
    #[inline]
    pub(crate) fn cursor<'a>(
        &self,
        connection: &'a Arc<Connection>,
        partition: &Arc<Partition>,
    ) -> Option<&'a Cursor> {
        // A Fibonacci hash spreads the partitions of several topics over the slots.
        let (_, topic) = partition.topic_id().0.as_u64_pair();
        let key = topic.wrapping_add(partition.topic_partition().partition.unsigned_abs().into());
        let hash = key.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let (cursors, filter) = (&connection.cursors, &connection.cursor_filter);
        let new = || {
            self.admit_cursor(connection).then(|| {
                filter.add(hash);
                Cursor::new(partition)
            })
        };
        let cursor = if cursors.has_overflowed() && filter.excludes(hash, MAX_CURSORS) {
            None
        } else {
            cursors.find_or_add((hash >> 58) as usize, |cursor| cursor.is_in(partition), new)
        };
        if cursor.is_none() && !connection.untracked.has_overflowed() {
            let id = partition.topic_id();
            (connection.untracked).find_or_add(
                topic as usize % MAX_UNTRACKED_TOPICS,
                |it| *it == id,
                || Some(id),
            );
        }
        cursor
    }

    fn keep_listed(&self, connection: &Arc<Connection>) {
        // The list has the only reference besides the session's.
        if Arc::strong_count(connection) == 1 {
            let (now, mut listed_at) = (clock::now(), connection.listed_at.lock());
            if listed_at.is_none_or(|at| now - at >= RELISTED_AFTER) {
                *listed_at = Some(now);
                self.connections.lock().add(connection);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_are_counted_and_bounded_and_closed_connections_make_room() {
        let memory = NodeMemory::new(MEMORY_PARTS * 8 * size_of::<Cursor>());
        let (readers, connection) = (Readers::new(&memory), Arc::<Connection>::default());
        let admitted = (0..20).filter(|_| readers.admit_cursor(&connection));
        assert_eq!(admitted.count(), 8);
        readers.sweep();
        assert_eq!(
            memory.measure(),
            Connection::BYTES + 8 * size_of::<Cursor>()
        );
        connection.closed_at.get_or_init(clock::now);
        drop(connection);
        readers.sweep();
        assert_eq!(memory.measure(), 0);
        assert!(readers.admit_cursor(&Arc::default()));
    }

    #[test]
    fn empty_partitions_do_not_displace_the_one_that_has_records() {
        let note = |offset, met| Note {
            partition: Weak::new(),
            offset,
            met,
            first_at: clock::now(),
            at: clock::now(),
            bytes_out: 0,
        };
        let (connection, end) = (Connection::default(), Met::End(ReadIsolation::LastStable));
        connection.add(note(10, end));
        connection.notes.lock().resize(MAX_NOTES, note(0, end));
        connection.add(note(0, Met::OpenTransaction));
        let notes = connection.notes.lock();
        assert_eq!((notes.len(), notes[0].offset), (MAX_NOTES, 10));
    }
}
