//! What the application's requests have shown so far.

use std::collections::{BTreeMap, BTreeSet};

use highwater_cluster_client::admin::TopicPartition;
use serde::Deserialize;

use crate::cluster::Offset;
use crate::observer::Ends;

/// A request that stays unanswered for this long is not asked for again. Its connection may be gone.
const OPEN_MS: i64 = 45_000;
/// A share consumer has no position, and counts as being at the end.
const SHARE_POSITION: i64 = i32::MAX as i64;

/// An entry of the test cluster's request log.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct Request {
    pub(crate) id: u64,
    pub(crate) time: i64,
    pub(crate) api: String,
    pub(crate) version: i16,
    pub(crate) topics: Vec<String>,
    pub(crate) partitions: Vec<Offset>,
    pub(crate) group: Option<String>,
    pub(crate) transactional_id: Option<String>,
    pub(crate) commit: Option<bool>,
    pub(crate) error: Option<String>,
    pub(crate) fault: Option<FaultKind>,
    pub(crate) answered: bool,
    pub(crate) acks: Option<i16>,
    /// The id of the latest request that is known to have arrived before the response to this one.
    #[serde(skip)]
    pub(crate) open_until: u64,
    /// The input had at most this many records when the request arrived.
    #[serde(skip)]
    pub(crate) fed: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FaultKind {
    Fail,
    Disconnect,
    Hold,
}

impl Request {
    pub(crate) fn is_commit(&self) -> bool {
        self.api.ends_with("OffsetCommit")
    }

    /// Whether this commit has fields for a member and its generation, which KIP-447 added for transactions.
    pub(crate) fn may_name_member(&self) -> bool {
        self.api == "OffsetCommit" || self.version >= 3
    }

    /// Whether it is a write that does not wait for the followers.
    pub(crate) fn lacks_acks(&self) -> bool {
        matches!(self.acks, Some(0 | 1))
    }

    pub(crate) fn is_accepted(&self) -> bool {
        self.answered && self.error.is_none()
    }

    pub(crate) fn records(&self) -> i64 {
        self.partitions
            .iter()
            .filter_map(|place| place.records)
            .sum()
    }

    pub(crate) fn offsets(&self) -> impl Iterator<Item = (TopicPartition, Option<i64>)> {
        let places = self.partitions.iter();
        places.map(|place| {
            (
                TopicPartition::new(&*place.topic, place.partition),
                place.offset,
            )
        })
    }

    fn is_heartbeat(&self) -> bool {
        self.api.ends_with("Heartbeat") || self.api == "JoinGroup"
    }

    /// Whether it may change the output or the committed offsets.
    fn is_write(&self) -> bool {
        self.is_commit() || self.api == "Produce" || self.api == "EndTxn"
    }

    fn may_be_told(&self) -> bool {
        self.is_write()
            || self.is_heartbeat()
            || matches!(&*self.api, "ListOffsets" | "OffsetFetch")
    }
}

/// A fetch that does not just repeat an empty one.
#[derive(Debug)]
pub(crate) struct Move {
    pub(crate) id: u64,
    pub(crate) partition: TopicPartition,
    pub(crate) offset: i64,
    /// Whether the application has been given the record at that offset before.
    pub(crate) is_rewind: bool,
}

/// An offset commit, whether or not it has succeeded.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Commit {
    pub(crate) id: u64,
    pub(crate) time: i64,
    /// How many input records this and the earlier commits cover.
    pub(crate) covered: i64,
}

/// What an application does in any run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Habits {
    pub(crate) apis: BTreeSet<String>,
    /// The number of records sent to each topic.
    pub(crate) written: BTreeMap<String, i64>,
    /// The groups of which it has been a member.
    pub(crate) joined: BTreeSet<String>,
    /// The topics whose offsets each group has committed.
    pub(crate) committed: BTreeMap<String, BTreeSet<String>>,
    /// The number of Produce requests for each topic.
    pub(crate) writes: BTreeMap<String, usize>,
}

impl Habits {
    pub(crate) fn commit_api(&self) -> Option<&'static str> {
        let mut apis = ["TxnOffsetCommit", "OffsetCommit"].into_iter();
        apis.find(|api| self.apis.contains(*api))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Log {
    /// The id of the latest request.
    pub(crate) last: u64,
    /// The requests that a report may show.
    pub(crate) kept: BTreeMap<u64, Request>,
    /// The times of the kept requests that have no response yet.
    open: BTreeMap<u64, i64>,
    pub(crate) habits: Habits,
    /// The latest fetch offsets since the application last started.
    pub(crate) positions: BTreeMap<TopicPartition, i64>,
    /// The lowest of those offsets.
    pub(crate) lowest: BTreeMap<TopicPartition, i64>,
    /// The id of each partition's latest fetch, until it is answered.
    fetching: BTreeMap<TopicPartition, u64>,
    /// The partitions for which a fetch has returned records, since the application last started or this was cleared.
    pub(crate) served: BTreeSet<TopicPartition>,
    /// The topics whose offsets each group has asked for or committed, since the application last started.
    pub(crate) groups: BTreeMap<String, BTreeSet<String>>,
    /// Set from a restart until the application names a group, which may have a new name.
    has_old_groups: bool,
    pub(crate) transactional_ids: BTreeSet<String>,
    pub(crate) last_heartbeat: u64,
    pub(crate) moves: Vec<Move>,
    /// The offset after the last record that a fetch has returned.
    received: Ends,
    pub(crate) commits: Vec<Commit>,
    /// The highest offsets of the input in any commit.
    covered: Ends,
    /// The time of the first request of each API since the application last started.
    pub(crate) first_times: BTreeMap<String, i64>,
    /// The id of the last request before that start.
    started_after: u64,
}

impl Log {
    /// The id from which the cluster's log has to be read next.
    pub(crate) fn wanted(&self) -> u64 {
        let unanswered = self.open.keys().chain(self.fetching.values());
        unanswered.min().map_or(self.last + 1, |id| *id)
    }

    pub(crate) fn on_restart(&mut self) {
        self.positions.clear();
        self.lowest.clear();
        self.open.clear();
        self.fetching.clear();
        self.served.clear();
        self.has_old_groups = true;
        self.first_times.clear();
        self.started_after = self.last;
    }

    /// The commits since the application last started.
    pub(crate) fn recent_commits(&self) -> &[Commit] {
        let earlier = self
            .commits
            .partition_point(|commit| commit.id <= self.started_after);
        &self.commits[earlier..]
    }

    /// How many input records the application has tried to commit.
    pub(crate) fn covered(&self) -> i64 {
        self.covered.values().sum()
    }

    /// The next fetches tell the positions anew. Those of a share consumer need not name their partitions again.
    pub(crate) fn forget_positions(&mut self) {
        self.positions.retain(|_, it| *it == SHARE_POSITION);
    }

    /// Takes new entries and newer states of known ones. Returns whether a write has been answered.
    pub(crate) fn add(&mut self, requests: Vec<Request>, input: &Ends) -> bool {
        let newest = requests.last().map_or(self.last, |request| request.id);
        let mut has_written = false;
        for mut request in requests {
            let is_new = request.id > self.last;
            if is_new {
                self.last = request.id;
                self.open.retain(|_, time| request.time - *time < OPEN_MS);
                self.learn(&request);
                if request.is_commit() {
                    self.learn_commit(&request, input);
                }
            }
            if request.api == "Fetch" {
                self.follow_fetch(&request, is_new);
            }
            if (is_new && request.may_be_told()) || self.open.remove(&request.id).is_some() {
                has_written |= request.answered && request.is_write();
                (request.fed, request.open_until) = match self.kept.get(&request.id) {
                    Some(known) => (known.fed, known.open_until),
                    None => (input.values().sum(), request.id),
                };
                if !request.answered && request.fault != Some(FaultKind::Disconnect) {
                    request.open_until = newest;
                    self.open.insert(request.id, request.time);
                }
                self.kept.insert(request.id, request);
            }
        }
        has_written
    }

    fn follow_fetch(&mut self, request: &Request, is_new: bool) {
        for it in &request.partitions {
            let partition = TopicPartition::new(&*it.topic, it.partition);
            if is_new {
                self.fetching.insert(partition.clone(), request.id);
            }
            if request.answered && self.fetching.get(&partition) == Some(&request.id) {
                self.fetching.remove(&partition);
                if let (Some(offset), Some(count @ 1..)) = (it.offset, it.records) {
                    self.received.insert(partition.clone(), offset + count);
                }
                self.served
                    .extend((it.records > Some(0)).then_some(partition));
            }
        }
    }

    fn learn_commit(&mut self, request: &Request, input: &Ends) {
        for (partition, offset) in request.offsets() {
            if let Some(group) = &request.group
                && input.contains_key(&partition)
            {
                let topics = self.habits.committed.entry(group.clone()).or_default();
                topics.insert(partition.topic.clone());
                let covered = self.covered.entry(partition).or_default();
                *covered = offset.unwrap_or_default().max(*covered);
            }
        }
        self.commits.push(Commit {
            id: request.id,
            time: request.time,
            covered: self.covered(),
        });
    }

    fn learn(&mut self, request: &Request) {
        self.first_times
            .entry(request.api.clone())
            .or_insert(request.time);
        if request.api == "Produce" {
            for topic in &request.topics {
                *self.habits.writes.entry(topic.clone()).or_default() += 1;
            }
        }
        self.habits.apis.insert(request.api.clone());
        if request.is_heartbeat() {
            self.habits.joined.extend(request.group.clone());
            self.last_heartbeat = request.id;
        }
        for it in &request.partitions {
            match &*request.api {
                "Fetch" | "ShareFetch" => {
                    let partition = TopicPartition::new(&*it.topic, it.partition);
                    let position = it.offset.unwrap_or(SHARE_POSITION);
                    let lowest = self.lowest.entry(partition.clone()).or_insert(position);
                    *lowest = it.offset.unwrap_or_default().min(*lowest);
                    let is_rewind = self.received.get(&partition) > Some(&position);
                    if self.positions.insert(partition.clone(), position) != Some(position)
                        || is_rewind
                    {
                        self.moves.push(Move {
                            id: request.id,
                            partition,
                            offset: position,
                            is_rewind,
                        });
                    }
                }
                "Produce" => {
                    let written = self.habits.written.entry(it.topic.clone()).or_default();
                    *written += it.records.unwrap_or_default();
                }
                _ => {}
            }
        }
        if let Some(group) = &request.group
            && (request.is_commit() || request.api == "OffsetFetch")
        {
            if std::mem::take(&mut self.has_old_groups) {
                self.groups.clear();
            }
            let topics = self.groups.entry(group.clone()).or_default();
            topics.extend(request.topics.iter().cloned());
        }
        if request.is_write() {
            let id = request.transactional_id.clone();
            self.transactional_ids.extend(id);
        }
    }

    pub(crate) fn holds_heartbeat(&self) -> bool {
        let mut open = self.open.keys().filter_map(|id| self.kept.get(id));
        open.any(|it| it.is_heartbeat() && it.fault == Some(FaultKind::Hold))
    }

    /// The first request of `api` after the id `after` that a fault has met.
    pub(crate) fn struck(&self, after: u64, api: &str) -> Option<&Request> {
        let mut later = self.kept.range(after + 1..).map(|(_, request)| request);
        later.find(|request| request.fault.is_some() && request.api == api)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_read_again_until_it_is_answered_and_counts_once() {
        let produce = |answered, fault| Request {
            id: 1,
            api: "Produce".to_owned(),
            partitions: vec![Offset {
                topic: "out".to_owned(),
                partition: 0,
                offset: None,
                records: Some(3),
            }],
            answered,
            fault,
            ..Request::default()
        };
        let mut log = Log::default();
        assert!(!log.add(vec![produce(false, None)], &Ends::new()));
        assert!(log.wanted() == 1 && log.struck(0, "Produce").is_none());
        assert!(log.add(vec![produce(true, Some(FaultKind::Fail))], &Ends::new()));
        assert!(
            log.wanted() == 2
                && log.struck(0, "Produce").is_some()
                && log.struck(1, "Produce").is_none()
        );
        assert_eq!(log.habits.written["out"], 3);
    }

    #[test]
    fn a_fetch_serves_its_partition_once_and_only_with_records() {
        let fetch = |id, records: Option<i64>| Request {
            id,
            api: "Fetch".to_owned(),
            partitions: vec![Offset {
                topic: "in".to_owned(),
                partition: 0,
                offset: Some(0),
                records,
            }],
            answered: records.is_some(),
            ..Request::default()
        };
        let mut log = Log::default();
        log.add(vec![fetch(1, Some(0)), fetch(2, None)], &Ends::new());
        assert!(log.served.is_empty() && log.wanted() == 2);
        log.add(vec![fetch(2, Some(3))], &Ends::new());
        assert!(log.served.len() == 1 && log.wanted() == 3);
        log.served.clear();
        log.add(vec![fetch(2, Some(3))], &Ends::new());
        assert!(log.served.is_empty());
    }

    #[test]
    fn a_restart_replaces_the_groups_once_a_new_one_is_named() {
        let naming = |id, group: &str| Request {
            id,
            api: "OffsetFetch".to_owned(),
            group: Some(group.to_owned()),
            ..Request::default()
        };
        let mut log = Log::default();
        log.add(vec![naming(1, "old")], &Ends::new());
        log.on_restart();
        assert!(log.groups.keys().eq(["old"]));
        log.add(vec![naming(2, "a"), naming(3, "b")], &Ends::new());
        assert!(log.groups.keys().eq(["a", "b"]));
    }
}
