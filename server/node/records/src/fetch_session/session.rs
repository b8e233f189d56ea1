//! One fetch session: the partitions it remembers and the rule of what a response may leave out.
//!
//! The partitions share the size limit of a response, so they wait in a queue, and a partition moves to the back when
//! it is served. The queue bounds each partition's wait. Rotating the first partition, or choosing partitions by need,
//! can fall into a cycle that skips one partition for ever.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_replication::cluster::acls::Acls;
use highwater_replication::cluster::topic_name::MAX_TOPIC_NAME_LENGTH;
use highwater_replication::runtime::partition::{FetchClock, IdleWatch};
use indexmap::IndexMap;
use parking_lot::Mutex;
use tokio::sync::Notify;
use uuid::Uuid;

/// How a request names a topic: by name up to Fetch v12, by id from v13.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum TopicRef {
    Name(Arc<str>),
    Id(Uuid),
}

impl TopicRef {
    /// Whether this is a name that is longer than any topic's can be.
    pub(super) fn is_overlong(&self) -> bool {
        matches!(self, TopicRef::Name(name) if name.len() > MAX_TOPIC_NAME_LENGTH)
    }
}

/// A partition as the client named it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PartitionKey {
    pub topic: TopicRef,
    pub partition: i32,
}

/// What to fetch from one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchTarget {
    /// The partition as the client named it.
    pub key: PartitionKey,
    /// The topic's name where it is known: always for a topic given by name; for one given by id
    /// the name it had when the session first resolved it.
    pub topic_name: Option<Arc<str>>,
    /// First offset wanted.
    pub fetch_offset: i64,
    /// Limit for this partition's records, in bytes.
    pub max_bytes: i32,
    /// The leader epoch that the client knows, -1 for none.
    pub current_leader_epoch: i32,
    /// The epoch of the last record that the client has (v12+), -1 for none.
    pub last_fetched_epoch: i32,
    /// The follower's log start offset, -1 from a consumer.
    pub log_start_offset: i64,
    /// How far the follower's log is on disk, while it owes a flush.
    pub synced_offset: Option<i64>,
}

impl FetchTarget {
    /// Looks up the name of a topic given by id, unless it has one.
    pub(super) fn resolve_name(&mut self, name_of: impl Fn(Uuid) -> Option<Arc<str>>) {
        if let (None, TopicRef::Id(id)) = (&self.topic_name, &self.key.topic) {
            self.topic_name = name_of(*id);
        }
    }
}

/// The parts of a partition's response that decide whether it has to be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionResult {
    pub high_watermark: i64,
    pub log_start_offset: i64,
    /// Whether the partition has had its turn: it is sent, and moves to the back of the session.
    pub has_records: bool,
    /// Whether the entry is sent in any case: it has an error, a diverging epoch, a preferred read replica, or too few
    /// records to count as its turn.
    pub must_send: bool,
    pub is_error: bool,
}

/// What a session remembers of one partition.
#[derive(Debug)]
pub(super) struct CachedPartition {
    pub(super) target: FetchTarget,
    /// The partition's place in the order of a response, lowest first. It gets the highest rank when it is added, and
    /// after each turn.
    pub(super) rank: u64,
    /// Reports the partition's next change; set while it is idle or about to be.
    pub(super) watch: Option<Box<IdleWatch>>,
    /// As of the last response; -1 before the first and after an error, so that the next differs.
    high_watermark: i64,
    log_start_offset: i64,
}

/// What a session keeps for its [idle](super::idle) partitions.
#[derive(Debug, Default)]
pub(super) struct Watching {
    pub(super) changes: Arc<Mutex<Changes>>,
    /// The time of the session's last fetch, which counts as a follower's fetch of each idle partition.
    pub(super) clock: FetchClock,
    /// The conditions under which the partitions have fallen idle.
    pub(super) conditions: Option<Conditions>,
}

/// What the watches of a session's partitions report to.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// The watched partitions that have changed since the last pass.
    pub(super) partitions: Vec<PartitionKey>,
    /// Wakes the session's parked fetch.
    pub(super) parked: Option<Arc<Notify>>,
}

/// Everything that a partition's response depends on, besides the partition and its target.
#[derive(Debug)]
pub(crate) struct Conditions {
    /// A hash of the fetcher's identity, isolation level and rack.
    pub(crate) reader: u64,
    /// `None` without an authorizer.
    pub(crate) acls: Option<Acls>,
    /// Whether a consumer reads while this broker has no session with the controller.
    pub(crate) may_be_cut_off: bool,
}

impl PartialEq for Conditions {
    fn eq(&self, other: &Self) -> bool {
        let mut acls = self.acls.iter().zip(&other.acls);
        self.reader == other.reader
            && self.may_be_cut_off == other.may_be_cut_off
            && acls.all(|(own, other)| own.is_unchanged_since(other))
    }
}

/// The state of one session. The first epoch that a request may carry is 1.
#[derive(Debug)]
pub struct FetchSession {
    /// Whether its topics are given by id.
    pub uses_topic_ids: bool,
    /// The epoch of the request that comes next.
    pub next_epoch: i32,
    pub(super) partitions: IndexMap<PartitionKey, CachedPartition>,
    /// The partitions that are not [idle](super::idle): their indexes in `partitions`, by rank.
    pub(super) awake: BTreeMap<u64, usize>,
    pub(super) watching: Watching,
    next_rank: u64,
}

/// The epoch after `epoch`: it wraps to 1, never to 0, which would mean a new session.
#[must_use]
pub(crate) fn epoch_after(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

impl FetchSession {
    /// A session that remembers `targets`; the next request has epoch 1.
    #[must_use]
    pub fn new(uses_topic_ids: bool, targets: Vec<FetchTarget>) -> Self {
        let mut session = Self {
            uses_topic_ids,
            next_epoch: 1,
            partitions: IndexMap::new(),
            awake: BTreeMap::new(),
            watching: Watching::default(),
            next_rank: 0,
        };
        session.update(targets, &[]);
        session
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.partitions.len()
    }

    /// Whether the session has a topic name that no topic can have. The cache's memory budget does not cover such
    /// names.
    pub(super) fn has_overlong_name(&self) -> bool {
        self.partitions.keys().any(|key| key.topic.is_overlong())
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Adds or changes the partitions that a request names and forgets those it drops.
    pub fn update(&mut self, changed: Vec<FetchTarget>, forgotten: &[PartitionKey]) {
        for target in changed {
            let index = match self.partitions.get_full_mut(&target.key) {
                Some((index, _, remembered)) => {
                    let topic_name = remembered
                        .target
                        .topic_name
                        .take()
                        .or(target.topic_name.clone());
                    remembered.target = FetchTarget {
                        topic_name,
                        ..target
                    };
                    index
                }
                None => {
                    let key = target.key.clone();
                    let remembered = CachedPartition {
                        target,
                        rank: self.next_rank,
                        watch: None,
                        high_watermark: -1,
                        log_start_offset: -1,
                    };
                    self.next_rank += 1;
                    self.partitions.insert_full(key, remembered).0
                }
            };
            self.wake(index);
        }
        forgotten.iter().for_each(|key| self.forget(key));
        // Give the memory back, since the cache budgets by the number of partitions and not by capacity.
        if !forgotten.is_empty() && self.partitions.capacity() > 2 * self.partitions.len() + 16 {
            self.partitions.shrink_to_fit();
        }
    }

    /// Ends the skipping of the idle partition at `index`: fetches read it again, and it is no longer watched for
    /// changes.
    pub(super) fn wake(&mut self, index: usize) {
        let remembered = &mut self.partitions[index];
        remembered.watch = None;
        self.awake.insert(remembered.rank, index);
    }

    /// Removes a partition from the session, if it is there.
    fn forget(&mut self, key: &PartitionKey) {
        let Some((index, _, gone)) = self.partitions.swap_remove_full(key) else {
            return;
        };
        self.awake.remove(&gone.rank);
        // `swap_remove` has moved the last partition to this index.
        if let Some((_, moved)) = self.partitions.get_index(index)
            && let Some(awake) = self.awake.get_mut(&moved.rank)
        {
            *awake = index;
        }
    }

    /// The partitions that the next pass reads, in the order of the response. Idle partitions are left out.
    #[must_use]
    pub fn targets(&self) -> Vec<FetchTarget> {
        let mut targets = Vec::with_capacity(self.awake.len());
        targets.extend(self.awake.iter().map(|(rank, index)| {
            let remembered = &self.partitions[*index];
            debug_assert_eq!(
                remembered.rank, *rank,
                "`awake` follows every move in the map"
            );
            remembered.target.clone()
        }));
        targets
    }

    /// Looks up the names of topic ids that were unknown so far, for the partitions that are not idle.
    pub(crate) fn resolve_names(&mut self, name_of: impl Fn(Uuid) -> Option<Arc<str>>) {
        for index in self.awake.values() {
            self.partitions[*index].target.resolve_name(&name_of);
        }
    }

    /// Records what a response says and returns for each entry whether it has to be sent: it has
    /// records or [must be sent](PartitionResult::must_send), or an offset moved since the last.
    /// Partitions with records move to the back, in the order of `results`.
    pub(crate) fn record_response(
        &mut self,
        results: &[(PartitionKey, PartitionResult)],
    ) -> Vec<bool> {
        let mut send = Vec::with_capacity(results.len());
        for (key, result) in results {
            let Some((index, _, remembered)) = self.partitions.get_full_mut(key) else {
                send.push(true);
                continue;
            };
            let moved = remembered.high_watermark != result.high_watermark
                || remembered.log_start_offset != result.log_start_offset;
            remembered.log_start_offset = result.log_start_offset;
            remembered.high_watermark = if result.is_error {
                -1
            } else {
                result.high_watermark
            };
            if result.has_records {
                self.awake.remove(&remembered.rank);
                remembered.rank = self.next_rank;
                self.next_rank += 1;
            }
            let is_sent = result.has_records || result.must_send || moved;
            if result.has_records || (is_sent && remembered.watch.is_some()) {
                self.wake(index);
            }
            send.push(is_sent);
        }
        send
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(crate) fn target(topic: &str, partition: i32, fetch_offset: i64) -> FetchTarget {
        let name: Arc<str> = topic.into();
        FetchTarget {
            key: PartitionKey {
                topic: TopicRef::Name(Arc::clone(&name)),
                partition,
            },
            topic_name: Some(name),
            fetch_offset,
            max_bytes: 1024,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            synced_offset: None,
        }
    }

    const QUIET: PartitionResult = PartitionResult {
        high_watermark: 5,
        log_start_offset: 0,
        has_records: false,
        must_send: false,
        is_error: false,
    };

    #[test]
    fn an_entry_is_left_out_when_nothing_changed() {
        let mut session = FetchSession::new(false, vec![target("t", 0, 5)]);
        let key = target("t", 0, 5).key;
        assert_eq!(session.record_response(&[(key.clone(), QUIET)]), [true]);
        assert_eq!(session.record_response(&[(key.clone(), QUIET)]), [false]);
        let moved = PartitionResult {
            high_watermark: 6,
            ..QUIET
        };
        assert_eq!(session.record_response(&[(key.clone(), moved)]), [true]);
        let trimmed = PartitionResult {
            log_start_offset: 2,
            ..moved
        };
        assert_eq!(session.record_response(&[(key.clone(), trimmed)]), [true]);
        assert_eq!(session.record_response(&[(key, trimmed)]), [false]);
    }

    #[test]
    fn an_entry_after_an_error_is_sent_again() {
        let mut session = FetchSession::new(false, vec![target("t", 0, 5)]);
        let key = target("t", 0, 5).key;
        let _ = session.record_response(&[(key.clone(), QUIET)]);
        let failed = PartitionResult {
            must_send: true,
            is_error: true,
            ..QUIET
        };
        assert_eq!(session.record_response(&[(key.clone(), failed)]), [true]);
        assert_eq!(session.record_response(&[(key.clone(), QUIET)]), [true]);
        assert_eq!(session.record_response(&[(key, QUIET)]), [false]);
    }

    #[test]
    fn partitions_that_gave_records_move_to_the_back() {
        let targets = (0..3).map(|partition| target("t", partition, 0)).collect();
        let mut session = FetchSession::new(false, targets);
        let full = PartitionResult {
            has_records: true,
            ..QUIET
        };
        let order = |session: &FetchSession| {
            session
                .targets()
                .iter()
                .map(|target| target.key.partition)
                .collect::<Vec<_>>()
        };
        assert_eq!(order(&session), [0, 1, 2]);
        let _ = session.record_response(&[(target("t", 0, 0).key, full)]);
        assert_eq!(order(&session), [1, 2, 0]);
        let _ = session.record_response(&[(target("t", 2, 0).key, full)]);
        assert_eq!(order(&session), [1, 0, 2]);
    }

    #[test]
    fn partitions_are_added_changed_and_forgotten() {
        let mut session = FetchSession::new(false, vec![target("t", 0, 0), target("t", 1, 0)]);
        let gone = target("t", 0, 0).key;
        session.update(vec![target("t", 1, 9), target("u", 0, 3)], &[gone]);
        let offsets: Vec<i64> = session
            .targets()
            .iter()
            .map(|target| target.fetch_offset)
            .collect();
        assert_eq!(offsets, [9, 3]);
    }

    #[test]
    fn the_epoch_wraps_to_one() {
        assert_eq!(epoch_after(1), 2);
        assert_eq!(epoch_after(i32::MAX), 1);
    }

    #[test]
    fn forgotten_partitions_leave_no_space_behind() {
        let target = |partition| FetchTarget {
            key: PartitionKey {
                topic: TopicRef::Id(Uuid::nil()),
                partition,
            },
            topic_name: None,
            fetch_offset: 0,
            max_bytes: 1,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            synced_offset: None,
        };
        let mut session = FetchSession::new(true, (0..1000).map(target).collect());
        let forgotten = Vec::from_iter((1..1000).map(|partition| target(partition).key));
        session.update(Vec::new(), &forgotten);
        assert!(session.partitions.capacity() < 20);
    }
}
