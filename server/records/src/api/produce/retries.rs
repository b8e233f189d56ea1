//! The batches that a connection was told to send again, and what that means for those in flight behind them.
//!
//! An idempotent producer has up to five batches in flight. If one is refused for a passing reason, such as a full disk or
//! a leader that does not yet know that it leads, the next may arrive when the reason has passed. The log alone judges
//! that one wrongly:
//!
//! - If it knows the producer, it answers OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then takes a new epoch and numbers all
//!   unacknowledged batches anew, so that one which was stored without an acknowledgement is stored twice.
//! - If it does not, it takes any sequence. The refused batch can then never be stored, and librdkafka reports it as
//!   delivered because a later one was.
//!
//! So a batch that would leave a gap behind a refused one gets the same error, and the producer retries both in order.
//! This happens once to each batch: a producer that has given up the refused one hears the log's answer when it retries.

use std::hash::{DefaultHasher, Hash, Hasher};

use highwater_network::Session;
use highwater_storage::record_batch::BatchHeader;
use indexmap::IndexMap;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_response::TopicProduceResponse;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

/// How many refusals each connection may remember, whatever the others do.
const OWN_ROOM: usize = 64;
/// How many more all connections of the process may remember together.
static SHARED_ROOM: Semaphore = Semaphore::const_new(100_000);

/// A producer's batch for one partition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sequenced {
    /// A hash of the partition and the producer id. The topic need not exist, and its name may be long.
    key: u64,
    epoch: i16,
    sequence: i32,
}

impl Sequenced {
    /// `None` for a batch that has no producer.
    pub(super) fn new(
        topic: &TopicProduceResponse,
        partition: i32,
        header: &BatchHeader,
    ) -> Option<Self> {
        header.has_producer_id().then(|| {
            let mut hasher = DefaultHasher::new();
            (&topic.name, topic.topic_id, partition, header.producer_id).hash(&mut hasher);
            Self {
                key: hasher.finish(),
                epoch: header.producer_epoch,
                sequence: header.base_sequence,
            }
        })
    }
}

/// The last batch for each partition that a connection was told to send again, and with which error.
#[derive(Debug, Default)]
pub(super) struct Retries {
    refused: IndexMap<u64, (Sequenced, ResponseError)>,
    /// The shared room that `refused` has grown into. It is held until the map is dropped, since a map does not shrink.
    borrowed: Option<SemaphorePermit<'static>>,
    /// The index of the entry that gives way next. It goes round, so that a new entry outlasts the older ones.
    next_evicted: usize,
}

impl Retries {
    /// Those of a connection, if it has ever had any.
    pub(super) fn of(session: &Session) -> Option<&Mutex<Self>> {
        session.produce_state().get()?.downcast_ref()
    }

    /// Takes note of a refusal on a connection, if it is one after which clients retry.
    pub(super) fn on_refused(session: &Session, batch: Sequenced, error: ResponseError) {
        if !error.is_retriable() {
            return;
        }
        let state = session.produce_state();
        state.get_or_init(|| Box::new(Mutex::new(Self::default())));
        if let Some(retries) = Self::of(session) {
            retries.lock().insert(batch, error, &SHARED_ROOM);
        }
    }

    fn insert(&mut self, batch: Sequenced, error: ResponseError, shared: &'static Semaphore) {
        let borrowed = self.borrowed.as_ref();
        let room = OWN_ROOM + borrowed.map_or(0, SemaphorePermit::num_permits);
        if self.refused.len() == room && !self.refused.contains_key(&batch.key) {
            match (shared.try_acquire(), &mut self.borrowed) {
                (Ok(more), Some(borrowed)) => borrowed.merge(more),
                (Ok(more), None) => self.borrowed = Some(more),
                (Err(_), _) => {
                    self.refused.swap_remove_index(self.next_evicted);
                    self.next_evicted = (self.next_evicted + 1) % room;
                }
            }
        }
        self.refused.insert(batch.key, (batch, error));
    }

    /// Forgets the refusal that preceded `batch`, and returns its error if it was that of an earlier batch.
    pub(super) fn take_earlier(&mut self, batch: Sequenced) -> Option<ResponseError> {
        let (refused, error) = self.refused.swap_remove(&batch.key)?;
        if self.refused.is_empty() {
            *self = Self::default();
        }
        (refused.epoch == batch.epoch && distance(refused.sequence, batch.sequence) > 0)
            .then_some(error)
    }
}

/// Whether records are missing between the last one that a log has of a producer and the batch that begins with `sequence`,
/// which is not the producer's first.
pub(super) fn leaves_gap(last_in_log: Option<i32>, sequence: i32) -> bool {
    last_in_log.is_none_or(|last| distance(last, sequence) > 1)
}

/// How many records `to` is after `from`; negative if it is before. Sequences have 31 bits, and wrap.
fn distance(from: i32, to: i32) -> i32 {
    (to.wrapping_sub(from) << 1) >> 1
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: ResponseError = ResponseError::KafkaStorageError;

    fn batch(key: u64, epoch: i16, sequence: i32) -> Sequenced {
        Sequenced {
            key,
            epoch,
            sequence,
        }
    }

    #[test]
    fn only_the_next_later_batch_of_the_same_epoch_gets_the_error() {
        for (refused, next, expected) in [
            (7, batch(1, 0, 8), Some(FULL)),
            (i32::MAX - 1, batch(1, 0, 3), Some(FULL)),
            (7, batch(1, 0, 7), None),
            (7, batch(1, 0, 6), None),
            (3, batch(1, 0, i32::MAX - 1), None),
            (7, batch(1, 1, 8), None),
            (7, batch(2, 0, 8), None),
        ] {
            let mut retries = Retries::default();
            retries.insert(batch(1, 0, refused), FULL, &SHARED_ROOM);
            assert_eq!(retries.take_earlier(next), expected, "{refused} {next:?}");
            assert_eq!(retries.take_earlier(next), None);
        }
    }

    #[test]
    fn the_next_sequence_and_a_repetition_leave_no_gap() {
        assert!(leaves_gap(None, 1) && leaves_gap(Some(4), 6) && leaves_gap(Some(i32::MAX), 1));
        assert!(!leaves_gap(Some(4), 5) && !leaves_gap(Some(4), 2));
        assert!(!leaves_gap(Some(i32::MAX), 0) && !leaves_gap(Some(2), i32::MAX));
    }

    #[test]
    fn a_refusal_that_is_final_is_not_remembered() {
        let session = Session::anonymous();
        Retries::on_refused(&session, batch(1, 0, 0), ResponseError::MessageTooLarge);
        assert!(Retries::of(&session).is_none());
    }

    #[test]
    fn connections_share_their_room_and_keep_the_newest_refusals() {
        static SHARED: Semaphore = Semaphore::const_new(10);
        let mut connections = [Retries::default(), Retries::default()];
        for retries in &mut connections {
            for key in 0..1000 {
                retries.insert(batch(key, 0, 0), FULL, &SHARED);
            }
        }
        let sizes = connections.each_ref().map(|retries| retries.refused.len());
        assert_eq!(sizes, [OWN_ROOM + 10, OWN_ROOM]);
        for retries in &mut connections {
            let kept = |key: &u64| retries.take_earlier(batch(*key, 0, 1)).is_some();
            let kept: Vec<u64> = (0..1000).filter(kept).collect();
            assert!(kept[0] > 900 && kept.ends_with(&Vec::from_iter(950..1000)));
        }
        assert_eq!(SHARED.available_permits(), 10);
    }
}
