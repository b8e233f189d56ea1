//! Repairs the damage that reads have found in this broker's logs, with batches from any other replica.
//!
//! The fetches have the replica id -2, which followers serve too. So neither the leader nor the ISR
//! changes, and replicas that are damaged in different places mend each other. Only a log that the others have compacted
//! differently is copied anew, for which a leader first [hands over](crate::cluster::handovers).

use std::collections::BTreeMap;
use std::mem::discriminant;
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
use crate::cluster::handovers::Handovers;
use crate::state::follower::{FetchPosition, LeaderError};
use crate::state::repair::{Compacted, Tries, likeness};

/// The replica id of a fetch that is meant for this very replica.
const DEBUGGING_REPLICA: BrokerId = BrokerId(-2);
const CORRUPT_MESSAGE: i16 = 2;
const FETCH_BYTES: i32 = 1 << 20;
/// A broker that hangs must not keep the others from being asked.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// Damage in a log that was never compacted is repaired in parts of about this size.
const PART_BYTES: usize = 16 << 20;
/// A replica that cannot read the first of some offsets either is asked for so many of the others.
const PROBES: i64 = 16;
/// So many logs are repaired at a time.
const AT_ONCE: usize = 4;

pub(super) type Key = (TopicId, i32);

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

/// What the attempts have found since the damage of a log last changed.
#[derive(Default)]
struct Attempts {
    tries: Tries,
    /// How far other replicas have read their logs.
    readable_below: BTreeMap<BrokerId, i64>,
}

/// Has a follower ask its leader anew, since a fetch session does not mention a partition in which nothing happens.
pub(super) type Refetch = Arc<dyn Fn(Key) + Send + Sync>;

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

    /// For each damaged log that has to be copied anew, the replica to copy it from. Does not touch the disk.
    pub(super) fn sources(&self) -> Handovers {
        let source = |(key, damaged): (&Key, &Damaged)| {
            let mut damage = damaged.log.upgrade()?.damage().into_iter();
            damage.find_map(|it| match it.copies {
                Copies::WholeLog(broker) => Some((*key, broker)),
                _ => None,
            })
        };
        Handovers(self.logs.lock().iter().filter_map(source).collect())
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
    refetch: Refetch,
}

impl Repairer {
    pub(super) async fn run(
        context: Arc<ReplicaContext>,
        endpoints: Arc<dyn LeaderEndpointFactory>,
        refetch: Refetch,
    ) {
        let repairer = &Self {
            context,
            endpoints,
            connected: Mutex::default(),
            turns: Semaphore::new(AT_ONCE),
            refetch,
        };
        let repairs = &repairer.context.repairs;
        let damaged = stream::repeat(()).then(|()| repairs.take_next());
        (damaged.for_each_concurrent(None, |(key, found)| repairer.keep_trying(key, found))).await;
    }

    /// Returns when the log at `key` has no damage any more.
    async fn keep_trying(&self, key: Key, found: Arc<Notify>) {
        let mut attempts = Attempts::default();
        while let Some(log) = self.context.repairs.still_damaged(key) {
            let turn = self.turns.acquire().await;
            let has_changed = match self.try_all(key.0, &log, &mut attempts).await {
                Ok(has_changed) => has_changed,
                Err(StorageError::Closed(_) | StorageError::Offline { .. }) => false,
                Err(error) => {
                    tracing::warn!(topic_partition = %log.topic_partition(), %error, "cannot repair the log for now");
                    false
                }
            };
            drop((turn, log));
            if has_changed {
                attempts = Attempts::default();
            } else {
                // A timeout and new damage both call for another try.
                let pause = Duration::from_millis(attempts.tries.on_failure());
                let _ = timeout(pause, found.notified()).await;
            }
        }
    }

    /// Tries once to repair each damage of `log`. Returns whether any was, in whole or in part.
    async fn try_all(
        &self,
        topic_id: TopicId,
        log: &Arc<Log>,
        attempts: &mut Attempts,
    ) -> Result<bool, StorageError> {
        let mut has_changed = false;
        for damage in on_disk(log, Log::check_damage_again).await? {
            has_changed |= self.try_one(topic_id, log, &damage, attempts).await?;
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
        attempts: &mut Attempts,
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
        let (others, sources) = self.other_replicas(topic_id, topic_partition.partition);
        let (mut copies, mut differing) = (Copies::None, Vec::new());
        if !others.is_empty() && !attempts.tries.are_enough() {
            copies = Copies::Unknown;
        }
        for broker in others {
            let theirs = match self.copy_from(broker, topic_id, log, offsets).await? {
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
            if theirs == Copies::Differing(broker) && sources.contains(&broker) {
                differing.push(broker);
            }
            copies = copies.max(theirs);
        }
        if copies == Copies::None {
            let offsets = offsets.clone();
            if on_disk(log, move |log| log.believe_batches(&offsets)).await? {
                return Ok(true);
            }
        }
        // The controller may refuse the successor that was named, so all get their turn.
        let has_had_turn =
            |id: BrokerId| attempts.tries.are_enough() && Copies::WholeLog(id) <= damage.copies;
        differing.sort_by_key(|id| (has_had_turn(*id), *id));
        for broker in differing {
            // A new copy takes this log's sound batches away from its source, which may need some.
            let offset = attempts.readable_below.entry(broker).or_default();
            if self.is_readable_on(broker, topic_id, log, offset).await {
                copies = Copies::WholeLog(broker);
                break;
            }
        }
        if discriminant(&copies) != discriminant(&damage.copies) && copies != Copies::Unknown {
            tracing::error!(
                %topic_partition, first_offset = offsets.start, next_offset = offsets.end,
                "cannot repair damaged batches: {copies}"
            );
        }
        log.note_copies(offsets.start, copies);
        // Later tries repeat it, since the disk may have had no room for the copy.
        if matches!(copies, Copies::WholeLog(_))
            && (copies != damage.copies || attempts.tries.are_enough())
        {
            let (refetch, key) = (
                Arc::clone(&self.refetch),
                (topic_id, topic_partition.partition),
            );
            on_disk(log, move |_| {
                refetch(key);
                Ok(())
            })
            .await?;
        }
        Ok(false)
    }

    /// Whether the replica on `broker` can read all offsets that `log` has committed. That makes it repair what it cannot.
    /// `offset` is how far it has read.
    async fn is_readable_on(
        &self,
        broker: BrokerId,
        topic_id: TopicId,
        log: &Log,
        offset: &mut i64,
    ) -> bool {
        let end = log.high_watermark();
        *offset = log.log_start_offset().max(*offset);
        while *offset < end {
            let Some(Ok(fetched)) = self.fetch(broker, topic_id, log, *offset).await else {
                return false;
            };
            let last = Batches::new(&fetched.records).map_while(Result::ok).last();
            *offset = last.map_or(end, |(header, _)| header.next_offset());
        }
        true
    }

    /// Also returns those from which the log could be copied anew: the leader, or for the leader its in-sync followers.
    fn other_replicas(&self, topic_id: TopicId, index: i32) -> (Vec<BrokerId>, Vec<BrokerId>) {
        let (image, local) = (self.context.image(), self.context.local_broker());
        let Some(partition) = image
            .topic_by_id(topic_id)
            .and_then(|it| it.partition(index))
        else {
            return Default::default();
        };
        let others = partition.replicas.iter().filter(|id| **id != local);
        let sources = match partition.leader {
            Some(leader) if leader == local => partition.isr.to_vec(),
            leader => Vec::from_iter(leader),
        };
        (others.copied().collect(), sources)
    }

    /// What the replica on `broker` has of the `offsets` of `log`.
    async fn copy_from(
        &self,
        broker: BrokerId,
        topic_id: TopicId,
        log: &Arc<Log>,
        offsets: &Range<i64>,
    ) -> Result<Answer, StorageError> {
        let removed_below = log.removals().below;
        let own = (log.was_compacted() || removed_below > 0).then(|| Compacted {
            clean_below: log.clean_below(),
            removed_below,
        });
        let (mut batches, mut alike, mut told) = (Vec::new(), None, None);
        let mut offset = offsets.start.max(log.log_start_offset());
        while offset < offsets.end
            && (own.is_some() || told.is_some() || batches.len() < PART_BYTES)
        {
            let fetched = match self.fetch(broker, topic_id, log, offset).await {
                Some(Ok(fetched)) => fetched,
                Some(Err(LeaderError::Other(CORRUPT_MESSAGE) | LeaderError::OffsetOutOfRange)) => {
                    break;
                }
                None | Some(Err(_)) => return Ok(Answer::Other(Copies::Silent(broker))),
            };
            let now = likeness(own, fetched.removals, offsets.end);
            alike = Some(if alike.is_none_or(|it| it == now) {
                now
            } else {
                Likeness::Unknown
            });
            told = fetched.removals;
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
        if let (Some(Likeness::CompactedAlike), Some(told)) = (alike, told) {
            let (offsets, whole_from) = (offsets.clone(), told.whole_from.unwrap_or(0));
            let prepare =
                move |log: &Log| log.prepare_for_compacted_copy(&offsets, told.below, whole_from);
            if !on_disk(log, prepare).await? {
                alike = Some(Likeness::Unknown);
            }
        }
        let is_sound =
            || Batches::new(&batches).all(|it| it.is_ok_and(|it| verify_crc(it.1).is_ok()));
        Ok(match alike {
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
        })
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
