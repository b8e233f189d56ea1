//! Carries out [the repair](crate::state::repair) of the damage that reads have found in this broker's logs.
//!
//! The fetches have the replica id -2, which followers serve too. So neither the leader nor the ISR
//! changes, and replicas that are damaged in different places mend each other. Only a log that the others have compacted
//! differently is copied anew, for which a leader first [hands over](crate::cluster::handovers).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use highwater_host::{clock, task};
use highwater_storage::log::{Damage, PatchSource};
use highwater_storage::record_batch::{BatchHeader, Batches};
use highwater_storage::{BrokerEpoch, BrokerId, LeaderEpoch, Log, StorageError, TopicId};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore};
use tokio::time::timeout;

use super::context::ReplicaContext;
use super::leader_endpoint::{
    FetchPartition, FetchRequest, FetchedRecords, LeaderEndpoint, LeaderEndpointFactory,
    TopicIdPartition,
};
use super::offset_watch::OffsetWatch;
use crate::cluster::handovers::Handovers;
use crate::state::follower::{FetchPosition, LeaderError};
use crate::state::repair::{Attempt, Compacted, Copies, Fetched, Patch, Peers, RepairStep, Tries};

/// The replica id of a fetch that is meant for this very replica.
const DEBUGGING_REPLICA: BrokerId = BrokerId(-2);
const CORRUPT_MESSAGE: i16 = 2;
const FETCH_BYTES: i32 = 1 << 20;
/// A broker that hangs must not keep the others from being asked.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// A replica that cannot read the first of some offsets either is asked for so many of the others.
const PROBES: i64 = 16;
/// So many logs are repaired at a time.
const AT_ONCE: usize = 4;

pub(super) type Key = (TopicId, i32);

fn key_of(topic_id: TopicId, log: &Log) -> Key {
    (topic_id, log.topic_partition().partition)
}

/// The logs with damage.
#[derive(Debug, Default)]
pub(super) struct Repairs {
    logs: Mutex<BTreeMap<Key, Damaged>>,
    added: Notify,
}

#[derive(Debug, Default)]
struct Damaged {
    log: Weak<Log>,
    is_taken: bool,
    /// Notified when more damage is found.
    found: Arc<Notify>,
    /// What the other replicas have of each damage, by its serial.
    copies: BTreeMap<u64, Copies>,
    /// The consumers that may wait at the damage.
    consumers: Arc<OffsetWatch>,
}

impl Damaged {
    fn is_of(&self, log: &Log) -> bool {
        std::ptr::eq(self.log.as_ptr(), log)
    }

    fn copies_of(&self, damage: &Damage) -> Copies {
        self.copies.get(&damage.serial).copied().unwrap_or_default()
    }
}

/// What the attempts have found since the damage of a log last changed.
#[derive(Default)]
struct Attempts {
    tries: Tries,
    /// How far other replicas have read their logs.
    readable_end: BTreeMap<BrokerId, i64>,
}

/// Has a follower ask its leader anew, since a fetch session does not mention a partition in which nothing happens.
pub(super) type Refetch = Arc<dyn Fn(Key) + Send + Sync>;

/// Whether another replica's batches have repaired damage.
enum Patched {
    Yes,
    /// With what that replica has.
    No(Copies),
}

impl Repairs {
    /// Has the damage repaired that is found in `log` from now on, or is known already. `consumers` are woken when it
    /// is gone, or more is known of its copies.
    pub(super) fn watch(
        self: &Arc<Self>,
        topic_id: TopicId,
        log: &Arc<Log>,
        consumers: &Arc<OffsetWatch>,
    ) {
        let key = key_of(topic_id, log);
        let (repairs, weak) = (Arc::clone(self), Arc::downgrade(log));
        let (waiting, consumers) = (Arc::clone(consumers), Arc::clone(consumers));
        log.on_damage_gone(move || waiting.wake_all());
        log.on_damage(move || {
            let mut logs = repairs.logs.lock();
            let damaged = logs.entry(key).or_default();
            if !damaged.log.ptr_eq(&weak) {
                damaged.copies.clear();
            }
            (damaged.log, damaged.consumers) = (weak.clone(), Arc::clone(&consumers));
            damaged.found.notify_one();
            repairs.added.notify_one();
        });
    }

    /// What the other replicas are known to have of `damage` in `log`.
    pub(super) fn copies_of(&self, topic_id: TopicId, log: &Log, damage: &Damage) -> Copies {
        let logs = self.logs.lock();
        let damaged = logs.get(&key_of(topic_id, log)).filter(|it| it.is_of(log));
        damaged.map_or_else(Copies::default, |it| it.copies_of(damage))
    }

    fn note_copies(&self, topic_id: TopicId, log: &Log, damage: &Damage, copies: Copies) {
        let mut logs = self.logs.lock();
        let Some(damaged) = logs
            .get_mut(&key_of(topic_id, log))
            .filter(|it| it.is_of(log))
        else {
            return;
        };
        if damaged
            .copies
            .insert(damage.serial, copies)
            .unwrap_or_default()
            != copies
        {
            let consumers = Arc::clone(&damaged.consumers);
            drop(logs);
            consumers.wake_all();
        }
    }

    /// For each damaged log that has to be copied anew, the replica to copy it from. Does not touch the disk.
    pub(super) fn sources(&self) -> Handovers {
        let source = |(key, damaged): (&Key, &Damaged)| {
            let mut damage = damaged.log.upgrade()?.damage().into_iter();
            damage.find_map(|it| match damaged.copies_of(&it) {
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

    /// The log at `key`, if it is open and still has damage. Damage that is gone is forgotten, and so is such a log.
    fn still_damaged(&self, key: Key) -> Option<Arc<Log>> {
        let mut logs = self.logs.lock();
        let damaged = logs.get_mut(&key)?;
        let log = damaged.log.upgrade();
        let serials =
            BTreeSet::from_iter(log.iter().flat_map(|log| log.damage()).map(|it| it.serial));
        damaged.copies.retain(|serial, _| serials.contains(serial));
        if serials.is_empty() {
            logs.remove(&key);
            return None;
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

    /// Carries out one [`Attempt`]. Returns whether `damage` was repaired, in whole or in part.
    async fn try_one(
        &self,
        topic_id: TopicId,
        log: &Arc<Log>,
        damage: &Damage,
        attempts: &mut Attempts,
    ) -> Result<bool, StorageError> {
        let (topic_partition, offsets) = (log.topic_partition(), &damage.offsets);
        let (repairs, key) = (&self.context.repairs, key_of(topic_id, log));
        let before = repairs.copies_of(topic_id, log, damage);
        let mut attempt = Attempt::new(
            damage,
            log.log_start_offset(),
            self.peers(key),
            attempts.tries,
            before,
        );
        let copies = loop {
            match attempt.next_step() {
                RepairStep::Remove => {
                    return repair(log, offsets, Vec::new(), PatchSource::Unknown).await;
                }
                RepairStep::PatchFrom(broker) => {
                    match self.patch_from(broker, topic_id, log, offsets).await? {
                        Patched::Yes => return Ok(true),
                        Patched::No(copies) => attempt.on_no_patch(copies),
                    }
                }
                RepairStep::Believe => {
                    let offsets = offsets.clone();
                    if on_disk(log, move |log| log.believe_batches(&offsets)).await? {
                        return Ok(true);
                    }
                }
                RepairStep::CheckReadable(broker) => {
                    let offset = attempts.readable_end.entry(broker).or_default();
                    if self.is_readable_on(broker, topic_id, log, offset).await {
                        attempt.on_readable(broker);
                    }
                }
                RepairStep::End(copies) => break copies,
            }
        };
        if attempt.is_worth_logging() {
            tracing::error!(
                %topic_partition, first_offset = offsets.start, next_offset = offsets.end,
                "cannot repair damaged batches: {copies}"
            );
        }
        repairs.note_copies(topic_id, log, damage, copies);
        if attempt.needs_refetch() {
            let refetch = Arc::clone(&self.refetch);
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

    fn peers(&self, (topic_id, index): Key) -> Peers {
        let (image, local) = (self.context.image(), self.context.local_broker());
        let partition = (image.topic_by_id(topic_id)).and_then(|it| it.partition(index));
        partition.map_or_else(Peers::default, |it| {
            Peers::of(local, &it.replicas, it.leader, &it.isr)
        })
    }

    /// Repairs the `offsets` of `log` with the batches of the replica on `broker`, or tells what that has of them.
    async fn patch_from(
        &self,
        broker: BrokerId,
        topic_id: TopicId,
        log: &Arc<Log>,
        offsets: &Range<i64>,
    ) -> Result<Patched, StorageError> {
        let removed_end = log.removals().removed_end;
        let own = (log.was_compacted() || removed_end > 0).then(|| Compacted {
            cleaner_offset: log.cleaner_offset(),
            removed_end,
        });
        let mut patch = Patch::new(offsets, log.log_start_offset(), own);
        while let Some(offset) = patch.next_offset() {
            match self.fetch(broker, topic_id, log, offset).await {
                Some(Ok(fetched)) => patch.on_response(&fetched.records, fetched.removals),
                Some(Err(LeaderError::Other(CORRUPT_MESSAGE) | LeaderError::OffsetOutOfRange)) => {
                    break;
                }
                None | Some(Err(_)) => return Ok(Patched::No(Copies::Silent(broker))),
            }
        }
        if let Some(told) = patch.inherited() {
            let (offsets, whole_from) = (offsets.clone(), told.whole_from.unwrap_or(0));
            let prepare = move |log: &Log| {
                log.prepare_for_compacted_copy(&offsets, told.removed_end, whole_from)
            };
            if !on_disk(log, prepare).await? {
                patch.on_not_inherited();
            }
        }
        let (batches, source, otherwise) = match patch.finish(broker) {
            Fetched::Batches(batches, source, otherwise) => (batches, source, otherwise),
            Fetched::Useless => return Ok(Patched::No(Copies::None)),
            Fetched::Unreadable(offsets) => {
                return Ok(Patched::No(
                    self.probe(broker, topic_id, log, offsets).await,
                ));
            }
        };
        if !repair(log, offsets, batches, source).await? {
            return Ok(Patched::No(otherwise));
        }
        tracing::warn!(
            topic_partition = %log.topic_partition(), first_offset = offsets.start, next_offset = offsets.end,
            from = %broker, "repaired damaged batches with a copy from another replica; check the disk"
        );
        Ok(Patched::Yes)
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

/// See [`Log::repair`].
async fn repair(
    log: &Arc<Log>,
    offsets: &Range<i64>,
    batches: Vec<u8>,
    source: PatchSource,
) -> Result<bool, StorageError> {
    let offsets = offsets.clone();
    on_disk(log, move |log| {
        log.repair(&offsets, &batches, source, clock::now_ms())
    })
    .await
}

/// Runs `work` on a thread that may wait for the disk.
async fn on_disk<T: Send + 'static>(
    log: &Arc<Log>,
    work: impl FnOnce(&Log) -> Result<T, StorageError> + Send + 'static,
) -> Result<T, StorageError> {
    let worked_on = Arc::clone(log);
    let done = task::spawn_blocking(move || work(&worked_on)).await;
    done.unwrap_or_else(|_| Err(StorageError::Panicked { dir: log.dir() }))
}
