//! Keeps an idempotent producer's batches in order when one of them is refused and others are in flight behind it.
//!
//! A producer has up to five batches in flight. If one is refused for a transient reason, such as a full disk or a
//! leader that does not know yet that it leads, the next may arrive when the reason has passed. The log alone would
//! judge that one wrongly:
//!
//! - If it knows the producer, it answers `OUT_OF_ORDER_SEQUENCE_NUMBER`. librdkafka then takes a new epoch and
//!   renumbers all unacknowledged batches, so that one which was stored without an acknowledgement is stored twice.
//! - If it does not, it accepts any sequence. The refused batch is then out of order for good, and is never stored.
//!
//! So each connection remembers its last refused batch for each producer and partition. A batch that would leave a gap
//! behind it is refused too, and the producer retries both in order.
//!
//! # Invariants
//! - A remembered refusal is used up by the next batch, so a producer that has given up the refused batch hears the
//!   log's own answer in the end.
//! - The memory is bounded for each connection and for the process. Beyond the bound, old refusals are forgotten.
//!
//! # Example
//! Producer 7 sends its first batches to `orders-0`: A with the sequences 0 to 9, and B with 10 to 19. A gets
//! `NOT_LEADER_OR_FOLLOWER`, and the broker becomes the leader just before it reads B. The log would accept B from the
//! unknown producer. Instead B gets the same error, the producer sends A and B again, and both are stored in order.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::LazyLock;

use highwater_network::Session;
use highwater_storage::record_batch::BatchHeader;
use indexmap::IndexMap;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_response::TopicProduceResponse;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::api::pending::EntryIndex;

/// How many refusals each connection may remember, whatever the others do.
const OWN_ROOM: usize = 64;
/// How many further refusals all connections may remember together: one for each 4 KiB of the process's memory.
static SHARED_ROOM: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(highwater_host::process_memory() / 4096));
/// The most permits of [`SHARED_ROOM`] that one connection may take.
const MAX_BORROWED: usize = 10_000;

/// The producer id, producer epoch and first sequence number of a batch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sequenced {
    pub(super) producer_id: i64,
    pub(super) epoch: i16,
    sequence: i32,
}

impl Sequenced {
    /// The producer id, producer epoch and base sequence of the batch in `records`; `None` if its header does not parse
    /// or has no producer id.
    pub(super) fn of(records: &[u8]) -> Option<Self> {
        let header = BatchHeader::parse(records).ok()?;
        header.has_producer_id().then_some(Self {
            producer_id: header.producer_id,
            epoch: header.producer_epoch,
            sequence: header.base_sequence,
        })
    }

    /// Whether sequences are missing between `last_in_log`, the producer's last one in the log, and this batch. The
    /// batch is known not to be the producer's first, so a log without the producer counts as a gap.
    pub(super) fn leaves_gap(self, last_in_log: Option<i32>) -> bool {
        last_in_log.is_none_or(|last| distance(last, self.sequence) > 1)
    }

    /// The key of this producer and the partition of the entry at `index`. It is a hash, because the topic need not
    /// exist and its name may be long.
    fn key(self, topics: &[TopicProduceResponse], index: EntryIndex) -> u64 {
        let topic = &topics[index.topic];
        let partition = topic.partition_responses[index.partition].index;
        let mut hasher = DefaultHasher::new();
        (&topic.name, topic.topic_id, partition, self.producer_id).hash(&mut hasher);
        hasher.finish()
    }
}

/// Remembers on the connection that the `batch` of the entry at `index` is refused with `error`, if it is an idempotent
/// batch that the client will send again.
pub(super) fn on_refused(
    session: &Session,
    topics: &[TopicProduceResponse],
    index: EntryIndex,
    batch: Option<Sequenced>,
    error: ResponseError,
) {
    let (Some(batch), Some(error)) = (batch, error_for_later_batch(error)) else {
        return;
    };
    let state = session.produce_state();
    state.get_or_init(|| Box::new(Mutex::new(Retries::default())));
    if let Some(retries) = Retries::of(session) {
        let key = batch.key(topics, index);
        retries.lock().insert(key, batch, error, &SHARED_ROOM);
    }
}

/// Forgets the rejected batch that this connection remembers for the producer and partition of `batch`. If that was an
/// earlier batch, returns the error that `batch` gets in case it [leaves a gap](Sequenced::leaves_gap) in the sequence
/// numbers, so that the producer retries both in order.
pub(super) fn take_earlier(
    session: &Session,
    topics: &[TopicProduceResponse],
    index: EntryIndex,
    batch: Sequenced,
) -> Option<ResponseError> {
    let retries = Retries::of(session)?;
    let key = batch.key(topics, index);
    retries.lock().take_earlier(key, batch)
}

/// The error for a batch behind one that got `error`; `None` if no client sends the refused records again.
fn error_for_later_batch(error: ResponseError) -> Option<ResponseError> {
    use ResponseError::*;
    match error {
        // Java splits a batch that is too large and sends the parts. Only some clients retry these two errors, but all
        // retry `NOT_ENOUGH_REPLICAS`.
        MessageTooLarge | CorruptMessage => Some(NotEnoughReplicas),
        // This error is sent only to clients that retry it.
        ConcurrentTransactions => Some(error),
        _ => error.is_retriable().then_some(error),
    }
}

/// How many records `to` is after `from`; negative if it is before. Sequences have 31 bits, and wrap.
fn distance(from: i32, to: i32) -> i32 {
    (to.wrapping_sub(from) << 1) >> 1
}

/// One connection's last refused batch for each producer and partition, with the error for the batch behind it.
#[derive(Debug, Default)]
struct Retries {
    refused: IndexMap<u64, (Sequenced, ResponseError)>,
    /// The shared room that `refused` has grown into. It is held until the map is dropped, since a map does not shrink.
    borrowed: Option<SemaphorePermit<'static>>,
    /// The index of the entry to evict next. It goes round, so that a new entry outlasts the older ones.
    next_evicted: usize,
}

impl Retries {
    /// The idempotent batches that were rejected on the connection `session`, and that their producers will send again;
    /// `None` if it has never had one.
    fn of(session: &Session) -> Option<&Mutex<Self>> {
        session.produce_state().get()?.downcast_ref()
    }

    /// Remembers under `key`, a hash of producer and partition, that `batch` was rejected with `error`. A full map
    /// grows by one entry if it gets a permit of `shared`, which bounds the memory of all connections, and otherwise
    /// evicts an old entry.
    fn insert(
        &mut self,
        key: u64,
        batch: Sequenced,
        error: ResponseError,
        shared: &'static Semaphore,
    ) {
        let borrowed = (self.borrowed.as_ref()).map_or(0, SemaphorePermit::num_permits);
        let room = OWN_ROOM + borrowed;
        debug_assert!(
            self.refused.len() <= room,
            "the map grows only with its room"
        );
        if self.refused.len() == room && !self.refused.contains_key(&key) {
            let more = shared.try_acquire().ok();
            match (more.filter(|_| borrowed < MAX_BORROWED), &mut self.borrowed) {
                (Some(more), Some(borrowed)) => borrowed.merge(more),
                (Some(more), None) => self.borrowed = Some(more),
                (None, _) => {
                    // `swap_remove` moves the newest entry into the gap, where the cursor has just passed.
                    self.refused.swap_remove_index(self.next_evicted);
                    self.next_evicted = (self.next_evicted + 1) % (room - 1);
                }
            }
        }
        self.refused.insert(key, (batch, error));
    }

    /// Forgets the rejected batch under `key`, a hash of producer and partition. Returns the error stored with it if it
    /// came before `batch` in the same producer epoch.
    fn take_earlier(&mut self, key: u64, batch: Sequenced) -> Option<ResponseError> {
        let (refused, error) = self.refused.swap_remove(&key)?;
        if self.refused.is_empty() {
            *self = Self::default();
        }
        (refused.epoch == batch.epoch && distance(refused.sequence, batch.sequence) > 0)
            .then_some(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: ResponseError = ResponseError::KafkaStorageError;

    fn batch(epoch: i16, sequence: i32) -> Sequenced {
        Sequenced {
            producer_id: 1,
            epoch,
            sequence,
        }
    }

    #[test]
    fn only_the_next_later_batch_of_the_same_epoch_gets_the_error() {
        for (refused, next, expected) in [
            (7, batch(0, 8), Some(FULL)),
            (i32::MAX - 1, batch(0, 3), Some(FULL)),
            (7, batch(0, 7), None),
            (7, batch(0, 6), None),
            (3, batch(0, i32::MAX - 1), None),
            (7, batch(1, 8), None),
        ] {
            let mut retries = Retries::default();
            retries.insert(1, batch(0, refused), FULL, &SHARED_ROOM);
            assert_eq!(retries.take_earlier(2, next), None);
            assert_eq!(
                retries.take_earlier(1, next),
                expected,
                "{refused} {next:?}"
            );
            assert_eq!(retries.take_earlier(1, next), None);
        }
    }

    #[test]
    fn the_next_sequence_and_a_repetition_leave_no_gap() {
        for (last, sequence, expected) in [
            (None, 1, true),
            (Some(4), 6, true),
            (Some(i32::MAX), 1, true),
            (Some(4), 5, false),
            (Some(4), 2, false),
            (Some(i32::MAX), 0, false),
            (Some(2), i32::MAX, false),
        ] {
            assert_eq!(batch(0, sequence).leaves_gap(last), expected, "{sequence}");
        }
    }

    #[test]
    fn a_later_batch_gets_an_error_that_its_client_retries() {
        use ResponseError::*;
        for (refused, later) in [
            (NotLeaderOrFollower, Some(NotLeaderOrFollower)),
            (KafkaStorageError, Some(KafkaStorageError)),
            (ConcurrentTransactions, Some(ConcurrentTransactions)),
            (CorruptMessage, Some(NotEnoughReplicas)),
            (MessageTooLarge, Some(NotEnoughReplicas)),
            (InvalidRecord, None),
            (OutOfOrderSequenceNumber, None),
        ] {
            assert_eq!(error_for_later_batch(refused), later, "{refused}");
        }
    }

    #[test]
    fn connections_share_their_room_and_keep_the_newest_refusals() {
        static SHARED: Semaphore = Semaphore::const_new(MAX_BORROWED + 10);
        const KEYS: u64 = 3 * MAX_BORROWED as u64;
        let mut connections = [(); 3].map(|()| Retries::default());
        for retries in &mut connections {
            for key in 0..KEYS {
                retries.insert(key, batch(0, 0), FULL, &SHARED);
            }
        }
        let sizes = connections.each_ref().map(|retries| retries.refused.len());
        assert_eq!(sizes, [MAX_BORROWED, 10, 0].map(|more| OWN_ROOM + more));
        for (retries, size) in connections.iter_mut().zip(sizes) {
            let kept = (0..KEYS).filter(|&key| retries.take_earlier(key, batch(0, 1)).is_some());
            assert!(kept.eq(KEYS - size as u64..KEYS));
        }
        assert_eq!(SHARED.available_permits(), MAX_BORROWED + 10);
    }
}
