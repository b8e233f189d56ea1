//! Repairs the damage that reads have found in this broker's logs, with batches from any other replica.
//!
//! The fetches have the replica id -2, which followers serve too. So neither the leader nor the ISR
//! changes, and replicas that are damaged in different places mend each other.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use highwater_host::{clock, task};
use highwater_storage::log::{Copies, DamagedBatches, Likeness};
use highwater_storage::record_batch::{BatchHeader, Batches, verify_crc};
use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, Log, StorageError, TopicId};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;

use super::context::ReplicaContext;
use super::leader_endpoint::{
    FetchPartition, FetchRequest, FetchedRecords, LeaderEndpoint, LeaderEndpointFactory,
    TopicIdPartition,
};
use crate::state::follower::{FetchPosition, LeaderError};
use crate::state::repair::{Compacted, Tries, likeness};

/// The replica id of a fetch that is meant for this very replica.
const DEBUGGING_REPLICA: BrokerId = BrokerId(-2);
const CORRUPT_MESSAGE: i16 = 2;
const FETCH_BYTES: i32 = 1 << 20;
/// A broker that hangs must not keep the others from being asked.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// Damage in a log that is not compacted is repaired in parts of about this size.
const PART_BYTES: usize = 16 << 20;
/// A replica that cannot read the first of some offsets either is asked for so many of the others.
const PROBES: i64 = 16;
/// So many logs are repaired at a time.
const AT_ONCE: usize = 4;

type Key = (TopicId, i32);

/// The logs with damage.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    logs: Mutex<BTreeMap<Key, Damaged>>,
    added: Notify,
}

#[derive(Debug)]
struct Damaged {
    log: Weak<Log>,
    is_taken: bool,
    /// Notified when more damage is found.
    found: Arc<Notify>,
}

/// What another replica has of some offsets.
enum Answer {
    /// With what counts if they do not fit.
    Batches(Vec<u8>, Likeness, Copies),
    Other(Copies),
}

impl Repairs {
    /// Has the damage repaired that is found in `log` from now on, or is known already.
    pub(super) fn watch(self: &Arc<Self>, topic_id: TopicId, log: &Arc<Log>) {
        let key = (topic_id, log.topic_partition().partition);
        let (repairs, weak) = (Arc::clone(self), Arc::downgrade(log));
        log.on_damage(move || {
            let mut logs = repairs.logs.lock();
            let damaged = logs.entry(key).or_insert_with(|| Damaged {
                log: Weak::new(),
                is_taken: false,
                found: Arc::default(),
            });
            damaged.log = weak.clone();
            damaged.found.notify_one();
            repairs.added.notify_one();
        });
    }

    /// Waits for a damaged log that nobody repairs yet.
    async fn take_next(&self) -> (Key, Arc<Notify>) {
        loop {
            if let Some((key, next)) = self.logs.lock().iter_mut().find(|(_, it)| !it.is_taken) {
                next.is_taken = true;
                return (*key, Arc::clone(&next.found));
            }
            self.added.notified().await;
        }
    }

    /// The log at `key`, if it is open and still has damage. Otherwise it is forgotten.
    fn still_damaged(&self, key: Key) -> Option<Arc<Log>> {
        let mut logs = self.logs.lock();
        let log = logs.get(&key).and_then(|it| it.log.upgrade());
        let log = log.filter(|log| !log.damage().is_empty());
        if log.is_none() {
            logs.remove(&key);
        }
        log
    }
}

/// The task that carries out a broker's [`Repairs`].
pub(super) struct Repairer {
    context: Arc<ReplicaContext>,
    endpoints: Arc<dyn LeaderEndpointFactory>,
    connected: Mutex<BTreeMap<BrokerId, Arc<dyn LeaderEndpoint>>>,
    turns: Semaphore,
}

impl Repairer {
    pub(super) async fn run(
        context: Arc<ReplicaContext>,
        endpoints: Arc<dyn LeaderEndpointFactory>,
    ) {
        let repairer = &Self {
            context,
            endpoints,
            connected: Mutex::default(),
            turns: Semaphore::new(AT_ONCE),
        };
        let repairs = &repairer.context.repairs;
        let damaged = stream::repeat(()).then(|()| repairs.take_next());
        (damaged.for_each_concurrent(None, |(key, found)| repairer.keep_trying(key, found))).await;
    }

    /// Returns when the log at `key` has no damage any more.
    async fn keep_trying(&self, key: Key, found: Arc<Notify>) {
        let mut tries = Tries::default();
        while let Some(log) = self.context.repairs.still_damaged(key) {
            let turn = self.turns.acquire().await;
            let has_changed = match self.try_all(key.0, &log, tries).await {
                Ok(has_changed) => has_changed,
                Err(StorageError::Closed(_) | StorageError::Offline { .. }) => false,
                Err(error) => {
                    tracing::warn!(topic_partition = %log.topic_partition(), %error, "cannot repair the log for now");
                    false
                }
            };
            drop((turn, log));
            if has_changed {
                tries = Tries::default();
            } else {
                // A timeout and new damage both call for another try.
                let _ = timeout(Duration::from_millis(tries.on_failure()), found.notified()).await;
            }
        }
    }

    /// Tries once to repair each damage of `log`. Returns whether any was, in whole or in part.
    async fn try_all(
        &self,
        topic_id: TopicId,
        log: &Arc<Log>,
        tries: Tries,
    ) -> Result<bool, StorageError> {
        let mut has_changed = false;
        for damage in on_disk(log, Log::check_damage_again).await? {
            has_changed |= self.try_one(topic_id, log, &damage, tries).await?;
        }
        if has_changed {
            on_disk(log, Log::check_damage_again).await?;
        }
        Ok(has_changed)
    }

    async fn try_one(
        &self,
        topic_id: TopicId,
        log: &Arc<Log>,
        damage: &DamagedBatches,
        tries: Tries,
    ) -> Result<bool, StorageError> {
        let (topic_partition, offsets) = (log.topic_partition(), &damage.offsets);
        let repair = |batches: Vec<u8>, likeness| {
            let offsets = offsets.clone();
            on_disk(log, move |log| {
                log.repair(&offsets, &batches, likeness, clock::now_ms())
            })
        };
        // Deleted records need no copy, but they would stop compaction.
        if offsets.end <= log.log_start_offset() {
            return repair(Vec::new(), Likeness::Unknown).await;
        }
        let (others, leader) = self.other_replicas(topic_id, topic_partition.partition);
        let mut copies = Copies::None;
        if !others.is_empty() && !tries.are_enough() {
            copies = Copies::Unknown;
        }
        for broker in others {
            let theirs = match self.copy_from(broker, topic_id, log, offsets).await {
                Answer::Batches(batches, likeness, otherwise) => {
                    if repair(batches, likeness).await? {
                        tracing::warn!(
                            %topic_partition, first_offset = offsets.start, next_offset = offsets.end, from = %broker,
                            "repaired damaged batches with a copy from another replica; check the disk"
                        );
                        return Ok(true);
                    }
                    otherwise
                }
                Answer::Other(copies) => copies,
            };
            copies = copies.max(match theirs {
                // A new copy takes this log's sound batches away from the leader, which may need some.
                Copies::Differing(_)
                    if leader == Some(broker)
                        && (damage.copies == Copies::DifferingOnLeader
                            || self.is_readable_on(broker, topic_id, log).await) =>
                {
                    Copies::DifferingOnLeader
                }
                theirs => theirs,
            });
        }
        if copies != damage.copies && copies != Copies::Unknown {
            tracing::error!(
                %topic_partition, first_offset = offsets.start, next_offset = offsets.end,
                "cannot repair damaged batches: {copies}"
            );
        }
        log.note_copies(offsets.start, copies);
        Ok(false)
    }

    /// Whether the replica on `broker` can read all offsets that `log` has committed. That makes it repair what it cannot.
    async fn is_readable_on(&self, broker: BrokerId, topic_id: TopicId, log: &Log) -> bool {
        let (mut offset, end) = (log.log_start_offset(), log.high_watermark());
        while offset < end {
            let Some(Ok(fetched)) = self.fetch(broker, topic_id, log, offset).await else {
                return false;
            };
            let last = Batches::new(&fetched.records).map_while(Result::ok).last();
            offset = last.map_or(end, |(header, _)| header.next_offset());
        }
        true
    }

    /// Also returns the partition's leader.
    fn other_replicas(&self, topic_id: TopicId, index: i32) -> (Vec<BrokerId>, Option<BrokerId>) {
        let image = self.context.image();
        let partition = (image.topic_by_id(topic_id)).and_then(|it| it.partition(index));
        let replicas = partition.iter().flat_map(|partition| &partition.replicas);
        let others = replicas.filter(|id| **id != self.context.local_broker());
        (
            others.copied().collect(),
            partition.and_then(|it| it.leader),
        )
    }

    /// What the replica on `broker` has of the `offsets` of `log`.
    async fn copy_from(
        &self,
        broker: BrokerId,
        topic_id: TopicId,
        log: &Log,
        offsets: &Range<i64>,
    ) -> Answer {
        let removed_below = log.removals().below;
        let own = (log.is_compacted() || removed_below > 0).then(|| Compacted {
            clean_below: log.clean_below(),
            removed_below,
        });
        let (mut batches, mut alike) = (Vec::new(), None);
        let mut offset = offsets.start.max(log.log_start_offset());
        while offset < offsets.end && (own.is_some() || batches.len() < PART_BYTES) {
            let fetched = match self.fetch(broker, topic_id, log, offset).await {
                Some(Ok(fetched)) => fetched,
                Some(Err(LeaderError::Other(CORRUPT_MESSAGE) | LeaderError::OffsetOutOfRange)) => {
                    break;
                }
                None | Some(Err(_)) => return Answer::Other(Copies::Silent(broker)),
            };
            let now = likeness(own, fetched.removals, offsets.end);
            alike = Some(if alike.is_none_or(|it| it == now) {
                now
            } else {
                Likeness::Unknown
            });
            let before = offset;
            for (header, batch) in Batches::new(&fetched.records).map_while(Result::ok) {
                if header.base_offset < offsets.end {
                    batches.extend_from_slice(batch);
                }
                offset = offset.max(header.next_offset());
            }
            if offset == before {
                break;
            }
        }
        let is_sound =
            || Batches::new(&batches).all(|it| it.is_ok_and(|it| verify_crc(it.1).is_ok()));
        match alike {
            Some(Likeness::CompactedAlike) if offset < offsets.end => {
                Answer::Batches(batches, Likeness::CompactedPart, Copies::None)
            }
            // A part that happens to have the size of the whole must not pass for it.
            Some(Likeness::Unknown) if offset < offsets.end => Answer::Other(Copies::None),
            Some(Likeness::Unknown) if is_sound() => {
                Answer::Batches(batches, Likeness::Unknown, Copies::Differing(broker))
            }
            Some(alike) => Answer::Batches(batches, alike, Copies::None),
            None => Answer::Other(self.probe(broker, topic_id, log, offset..offsets.end).await),
        }
    }

    /// Whether the replica on `broker`, which cannot read the first of the `offsets`, can read later ones.
    async fn probe(
        &self,
        broker: BrokerId,
        topic_id: TopicId,
        log: &Log,
        offsets: Range<i64>,
    ) -> Copies {
        let step = (offsets.end - offsets.start) / PROBES + 1;
        let has_records = |it: BatchHeader| it.base_offset < offsets.end && it.records_count > 0;
        for offset in (offsets.start + 1..offsets.end)
            .rev()
            .step_by(step as usize)
        {
            let Some(answer) = self.fetch(broker, topic_id, log, offset).await else {
                return Copies::Silent(broker);
            };
            // A replica that has deleted the first offsets has nothing to give up.
            let fetched = answer
                .ok()
                .filter(|it| it.log_start_offset <= offsets.start);
            if fetched.is_some_and(|it| BatchHeader::parse(&it.records).is_ok_and(has_records)) {
                return Copies::Later(broker);
            }
        }
        Copies::None
    }

    /// `None` if `broker` is fenced or gives no answer.
    async fn fetch(
        &self,
        broker: BrokerId,
        topic_id: TopicId,
        log: &Log,
        fetch_offset: i64,
    ) -> Option<Result<FetchedRecords, LeaderError>> {
        self.context
            .image()
            .broker(broker)
            .filter(|it| !it.fenced)?;
        let connect = || self.endpoints.endpoint(broker, 0);
        let endpoint = Arc::clone(self.connected.lock().entry(broker).or_insert_with(connect));
        let partition = FetchPartition {
            partition: TopicIdPartition {
                topic_id,
                topic_partition: log.topic_partition().clone(),
            },
            position: FetchPosition {
                fetch_offset,
                leader_epoch: LeaderEpoch(-1),
                last_fetched_epoch: None,
            },
            log_start_offset: -1,
            synced_offset: None,
            high_watermark: i64::MAX,
            max_bytes: FETCH_BYTES,
        };
        let request = FetchRequest {
            replica: DEBUGGING_REPLICA,
            broker_epoch: BrokerEpoch(-1),
            max_wait_ms: 0,
            min_bytes: 1,
            max_bytes: FETCH_BYTES,
            session_id: 0,
            session_epoch: -1,
            partitions: vec![partition],
            forgotten: Vec::new(),
        };
        let answered = timeout(FETCH_TIMEOUT, endpoint.fetch(request)).await;
        let response = answered.inspect_err(|_| endpoint.disconnect()).ok()?;
        let failed =
            |error: &_| tracing::debug!(%broker, %error, "a fetch for a repair got no answer");
        Some(response.inspect_err(failed).ok()?.partitions.pop()?.answer)
    }
}

/// Runs `work` on a thread that may wait for the disk.
async fn on_disk<T: Send + 'static>(
    log: &Arc<Log>,
    work: impl FnOnce(&Log) -> Result<T, StorageError> + Send + 'static,
) -> Result<T, StorageError> {
    let worked_on = Arc::clone(log);
    let done = task::spawn_blocking(move || work(&worked_on)).await;
    done.unwrap_or_else(|panic| Err(StorageError::corrupt(log.dir(), panic.to_string())))
}
