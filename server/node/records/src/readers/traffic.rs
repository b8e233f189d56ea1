//! Reports the cursors of consumers, what producers have written, and the bounds of the logs.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::atomic::Ordering::Relaxed;

use highwater_diagnosis::samples::Sample;
use highwater_diagnosis::traffic::{Cursor, LogRange, TopicLogs, Traffic, Untracked};
use highwater_host::clock;
use highwater_replication::cluster::topic_name::is_internal;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::TopicId;

use super::report::{age_ms, has_markers};
use super::{Connection, Readers};

const MAX_CURSORS: usize = 1000;
const MAX_UNTRACKED: usize = 1000;
const MAX_WRITERS: usize = 500;
const MAX_LOGS: usize = 2000;
/// A consumer that reads from a follower fetches more often than this.
const MOVED_ON_MS: u64 = 2000;
/// How many offsets at the end of a log are searched for an aborted transaction.
const ABORTS_WITHIN: i64 = 1000;

impl Readers {
    /// If not all fits, `first` is the topic to prefer. It may wait for the lock of a log, and for the disk.
    pub fn traffic(&self, replicas: &ReplicaManager, first: Option<&str>) -> Traffic {
        let now_ms = clock::now_ms();
        let is_other = |topic: &str| Some(topic) != first;
        let mut connections = self.connections.lock().recent();
        // The open ones first, and then the latest.
        connections.reverse();
        connections.sort_by_key(|it| it.closed_at.get().is_some());
        let of_topics = |wants_others: bool| {
            let is_wanted = move |topic: &str| is_other(topic) == wants_others;
            (connections.iter()).flat_map(move |it| it.report_cursors(is_wanted, now_ms))
        };
        let mut all = of_topics(false).chain(of_topics(true));
        let cursors = Vec::from_iter(all.by_ref().take(MAX_CURSORS));
        let hosted = replicas.partitions();
        let topics = HashMap::from_iter(hosted.iter().map(|it| (it.topic_id(), &**it)));
        let left_out = all.filter(|cursor| cursor.closed_age_ms.is_none());
        let mut untracked = BTreeSet::from_iter(left_out.map(|cursor| Untracked {
            client: cursor.client,
            topic: Some(cursor.topic),
        }));
        let unlisted = self.connections.lock().missing();
        untracked.extend(unlisted.into_iter().map(|it| it.untracked_in(None)));
        untracked.extend(
            connections
                .iter()
                .flat_map(|it| it.report_untracked(&topics)),
        );

        let listed = self.writers.lock().recent();
        let mut writers = Vec::from_iter(listed.iter().flat_map(|it| it.report(&topics, now_ms)));
        let has_all_writers = writers.len() <= MAX_WRITERS
            && self.writers.lock().missing().is_empty()
            && !self.writers.lock().lacks_closed()
            && !listed.iter().any(|it| it.has_overflowed());
        writers.sort_by_key(|it| (is_other(&it.topic), it.age_ms));
        writers.truncate(MAX_WRITERS);
        Traffic {
            logs: logs(self, replicas, &cursors, first),
            cursors,
            has_all_cursors: untracked.is_empty(),
            untracked: (untracked.len() <= MAX_UNTRACKED).then(|| Vec::from_iter(untracked)),
            writers,
            has_all_writers,
        }
    }
}

impl Connection {
    fn untracked_in(&self, topic: Option<String>) -> Untracked {
        Untracked {
            client: Some(self.client.clone()),
            topic,
        }
    }

    /// The topics in which it lacks cursors. `hosted` has one partition of each topic.
    fn report_untracked(&self, hosted: &HashMap<TopicId, &Partition>) -> Vec<Untracked> {
        if !self.has_fetched.load(Relaxed) || self.closed_at.get().is_some() {
            return Vec::new();
        }
        if self.untracked.has_overflowed() {
            return vec![self.untracked_in(None)];
        }
        let partitions = self.untracked.iter().filter_map(|id| hosted.get(id));
        let names = partitions.map(|it| it.topic_partition().topic.to_string());
        names.map(|name| self.untracked_in(Some(name))).collect()
    }

    fn report_cursors(
        &self,
        is_wanted: impl Fn(&str) -> bool,
        now_ms: i64,
    ) -> impl Iterator<Item = Cursor> {
        self.cursors.iter().filter_map(move |cursor| {
            let partition = cursor.partition.upgrade();
            let partition = partition.filter(|it| is_wanted(&it.topic_partition().topic))?;
            let (name, log) = (partition.topic_partition(), partition.log());
            let ends = [log.last_stable_offset(), log.high_watermark()];
            let report = cursor.report(&self.fetching, ends, now_ms)?;
            // The consumer has followed the leadership to another broker.
            if !partition.view().is_leader() && report.fetch_age_ms > MOVED_ON_MS {
                return None;
            }
            Some(Cursor {
                client: Some(self.client.clone()),
                connection: self.id,
                topic: name.topic.to_string(),
                partition: name.partition,
                closed_age_ms: self.closed_at.get().copied().map(age_ms),
                ..report
            })
        })
    }
}

/// The led partitions: those of `first`, then those of topics that are read, then the others.
fn logs(
    readers: &Readers,
    replicas: &ReplicaManager,
    cursors: &[Cursor],
    first: Option<&str>,
) -> Vec<TopicLogs> {
    let read = BTreeSet::from_iter(cursors.iter().map(|cursor| cursor.topic.as_str()));
    let rank = |topic: &str| (Some(topic) != first, !read.contains(topic));
    let mut led = replicas.partitions();
    led.retain(|it| {
        let topic = &*it.topic_partition().topic;
        it.view().is_leader() && (Some(topic) == first || !is_internal(topic))
    });
    led.sort_by_cached_key(|it| rank(&it.topic_partition().topic));
    let mut topics = BTreeMap::<&str, Vec<_>>::new();
    for partition in led.iter().take(MAX_LOGS) {
        let topic = &*partition.topic_partition().topic;
        let ends = readers.ends.lock().report(partition, clock::now_ms());
        let range = range(partition, read.contains(topic), ends);
        topics.entry(topic).or_default().push(range);
    }
    let logs = topics.into_iter().map(|(topic, partitions)| TopicLogs {
        topic: topic.to_owned(),
        partitions,
    });
    logs.collect()
}

fn range(partition: &Partition, is_read: bool, ends: Vec<Sample>) -> LogRange {
    let log = partition.log();
    let (start, stable_end) = (log.log_start_offset(), log.last_stable_offset());
    let has_markers = is_read && has_markers(partition);
    let has_aborts = || {
        let aborted = log.aborted_transactions(start.max(stable_end - ABORTS_WITHIN), stable_end);
        // A log that cannot be read says so to its consumers.
        aborted.is_ok_and(|aborted| !aborted.is_empty())
    };
    LogRange {
        partition: partition.topic_partition().partition,
        start,
        end: log.high_watermark(),
        stable_end,
        has_markers,
        has_aborts: has_markers && has_aborts(),
        ends,
    }
}
