//! Compares the notes of connections with what their partitions have now.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_diagnosis::groups::{Fetched, Reader, Reading, TopicEnds};
use highwater_host::clock;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use tokio::time::Instant;

use super::{Connection, Met, Note, Readers};

/// For how long a closed connection, and the start of an open one, are of interest.
const KEPT: Duration = Duration::from_secs(15 * 60);
const MAX_READERS: usize = 2000;
const MAX_ENDS: usize = 4000;

/// How many connections got their first records at each partition and offset of each topic.
type Starts = BTreeMap<Arc<str>, BTreeMap<(i32, i64), usize>>;

pub(super) fn age_ms(at: Instant) -> u64 {
    clock::now().duration_since(at).as_millis() as u64
}

pub(super) fn is_recent(at: Instant) -> bool {
    clock::now().duration_since(at) < KEPT
}

impl Readers {
    /// Returns what consumers have met, and the ends of the topics that some have begun to read. It may wait for the
    /// lock of a log, and so for the disk.
    pub fn report(&self, replicas: &ReplicaManager) -> (Vec<Reader>, Vec<TopicEnds>) {
        let connections = self.connections.lock().recent();
        let (mut readers, mut begun) = (Vec::new(), Starts::new());
        for connection in connections.iter().rev() {
            let mut own = Vec::<Reader>::new();
            let notes = connection.notes.lock().clone();
            for note in notes {
                let Some(partition) = note.partition.upgrade().filter(|it| it.view().is_leader())
                else {
                    continue;
                };
                if note.met == Met::FirstRecords && is_recent(note.at) {
                    let name = partition.topic_partition();
                    let starts = begun.entry(Arc::clone(&name.topic)).or_default();
                    *starts.entry((name.partition, note.offset)).or_default() += 1;
                } else if let Some(new) = connection.reader(&note, &partition)
                    && !(own.iter()).any(|it| it.topic == new.topic && it.reading == new.reading)
                {
                    own.push(new);
                }
            }
            readers.append(&mut own);
            if readers.len() >= MAX_READERS {
                break;
            }
        }
        (readers, ends(replicas, &begun))
    }
}

impl Connection {
    fn reader(&self, note: &Note, partition: &Partition) -> Option<Reader> {
        Some(Reader {
            reading: self.reading(note, partition)?,
            client: Some(self.client.clone()),
            connection: self.id,
            topic: partition.topic_partition().topic.to_string(),
            first_age_ms: age_ms(note.first_at),
            age_ms: age_ms(note.at),
            fetched: match (
                self.has_fetched.load(Relaxed),
                self.has_got_records.load(Relaxed),
            ) {
                (_, true) => Fetched::Records,
                (true, false) => Fetched::Nothing,
                (false, false) => Fetched::Never,
            },
            closed_age_ms: self.closed_at.get().copied().map(age_ms),
            is_topic_read: partition.traffic().bytes_out.get() != note.bytes_out,
        })
    }

    /// `None` if the note says nothing any more.
    fn reading(&self, note: &Note, partition: &Partition) -> Option<Reading> {
        let (log, offset) = (partition.log(), note.offset);
        let index = partition.topic_partition().partition;
        match note.met {
            Met::End(isolation) => is_recent(note.at).then(|| Reading::AskedForEnd {
                has_records: log.log_start_offset() < offset,
                has_grown: partition.upper_bound(isolation) > offset,
                is_only_query: !self.has_asked_for_other_offset.load(Relaxed),
            }),
            Met::OpenTransaction if log.last_stable_offset() == offset => {
                let producers = log.active_producers().into_iter();
                let open = producers.filter(|it| it.current_txn_start_offset.is_some());
                let oldest = open.min_by_key(|it| it.current_txn_start_offset)?;
                Some(Reading::HeldBack {
                    partition: index,
                    offset,
                    high_watermark: log.high_watermark(),
                    producer_id: oldest.producer_id,
                    write_age_ms: clock::now_ms().abs_diff(oldest.last_timestamp),
                })
            }
            Met::OutOfRange { log_start, log_end } => Some(Reading::OutOfRange {
                partition: index,
                offset,
                log_start,
                log_end,
            }),
            Met::OpenTransaction | Met::FirstRecords => None,
        }
    }
}

/// Whether transactions have lately ended in the partition. It takes the lock of the log.
pub(super) fn has_markers(partition: &Partition) -> bool {
    (partition.log().active_producers().iter()).any(|it| it.coordinator_epoch >= 0)
}

fn ends(replicas: &ReplicaManager, topics: &Starts) -> Vec<TopicEnds> {
    let mut ends = BTreeMap::<String, Vec<_>>::new();
    let wanted = (replicas.partitions().into_iter())
        .filter(|it| topics.contains_key(&it.topic_partition().topic) && it.view().is_leader());
    for partition in wanted.take(MAX_ENDS) {
        let (log, name) = (partition.log(), partition.topic_partition());
        // Many clients never commit past the marker that ends the last transaction.
        let end = log.last_stable_offset() - i64::from(has_markers(&partition));
        if end > log.log_start_offset() {
            (ends.entry(name.topic.to_string()).or_default()).push((name.partition, end));
        }
    }
    let ends = ends.into_iter();
    ends.map(|(topic, partitions)| TopicEnds {
        repeated_starts: (topics[topic.as_str()].iter())
            .filter_map(|(start, count)| (*count > 1).then_some(*start))
            .collect(),
        topic,
        partitions,
    })
    .collect()
}
