//! What the faults have done to each node, and which elections have given up records with an excuse.
//!
//! The faults write the first. From that and from the nodes' files, the observer decides at each election whether a
//! loss is excused (`invariants/judges/excuses.rs`) and writes the second, which is all that the clients go by.
//! Share consumers also look up the leader epochs, log starts and log ends of the replicas here, and the observer
//! what DeleteRecords has asked for.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use highwater_replication::runtime::partition::Partition;
use highwater_storage::{BrokerEpoch, TopicId, TopicPartition};
use parking_lot::Mutex;
use simulation_machine::now_ms;

use crate::restores::Restores;

/// A request for an unclean election can be held up in the network for so long.
const REQUEST_LIFETIME_MS: u64 = 30_000;

/// What a node lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Loss {
    Unsynced,
    Synced,
}

#[derive(Debug, Default)]
struct Node {
    started_ms: u64,
    /// The worst since the cluster was last whole.
    loss: Option<Loss>,
    /// When the cluster was whole again after its last loss.
    healed_ms: Option<u64>,
    /// Whether its disk has ever been full, or nearly.
    has_lacked_space: bool,
    /// What is in the log directory that it runs without.
    away: Vec<PathBuf>,
    /// The registration that it had when its last run ended.
    ended_epoch: Option<BrokerEpoch>,
    /// How many faults keep it from reporting its logs now, and when one last did.
    hindrances: usize,
    hindered_ms: Option<u64>,
    /// When each replica was last seen with a log that had failed or could not be opened.
    offline_ms: BTreeMap<(TopicId, i32), u64>,
    /// Those of its present run.
    replicas: BTreeMap<(TopicId, i32), Weak<Partition>>,
}

/// The excused losses of one partition.
#[derive(Debug)]
struct GivenUp {
    name: TopicPartition,
    /// What is committed later is safe again. `u64::MAX` while a replica may still be on the abandoned branch.
    until_ms: u64,
    logs: AbandonedLogs,
}

/// What the logs of a partition were like until its replicas agreed again after a loss.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct AbandonedLogs {
    /// None reached further.
    pub(crate) end_offset: i64,
    /// The lowest and the highest offset from which the log of such an election's winner differed from another.
    pub(crate) first_fork: i64,
    pub(crate) last_fork: i64,
    /// Whether a leader had offsets without a batch.
    pub(crate) has_gap: bool,
}

#[derive(Debug, Default)]
struct State {
    nodes: BTreeMap<i32, Node>,
    /// When an operator last asked for an unclean election.
    requests: BTreeMap<(String, i32), u64>,
    given_up: BTreeMap<(TopicId, i32), GivenUp>,
    /// The highest that any replica was seen to have.
    log_starts: BTreeMap<(TopicId, i32), i64>,
    log_ends: BTreeMap<(TopicId, i32), i64>,
    /// The highest offset that DeleteRecords has named.
    deletions: BTreeMap<(TopicId, i32), i64>,
    restores: BTreeMap<(TopicId, i32), Restores>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Exposure(Arc<Mutex<State>>);

/// The nodes.
impl Exposure {
    fn node<T>(&self, id: i32, access: impl FnOnce(&mut Node) -> T) -> T {
        access(self.0.lock().nodes.entry(id).or_default())
    }

    fn nodes_where(&self, fits: impl Fn(&Node) -> bool) -> Vec<i32> {
        let state = self.0.lock();
        let nodes = state.nodes.iter().filter(|(_, node)| fits(node));
        nodes.map(|(id, _)| *id).collect()
    }

    pub(crate) fn on_start(&self, node: i32, now_ms: u64) {
        self.node(node, |node| node.started_ms = now_ms);
    }

    /// What the node held only in memory before this time is gone.
    pub(crate) fn started_ms(&self, node: i32) -> u64 {
        self.node(node, |node| node.started_ms)
    }

    /// `epoch` is that of the node's newest registration.
    pub(crate) fn on_down(&self, node: i32, epoch: Option<BrokerEpoch>) {
        self.node(node, |node| {
            node.ended_epoch = epoch;
            node.replicas.clear();
        });
    }

    pub(crate) fn on_replica(&self, node: i32, replica: &Arc<Partition>) {
        let key = (replica.topic_id(), replica.topic_partition().partition);
        let log_start = replica.log().log_start_offset();
        let known = self.highest_log_start(key.0, key.1);
        self.0.lock().log_starts.insert(key, known.max(log_start));
        self.on_log_end(key, replica.log().log_end_offset());
        self.node(node, |node| {
            node.replicas.insert(key, Arc::downgrade(replica))
        });
    }

    /// A later leader may have a lower log start, and so records that a share group has rightly passed.
    pub(crate) fn highest_log_start(&self, topic: TopicId, index: i32) -> i64 {
        let state = self.0.lock();
        state.log_starts.get(&(topic, index)).copied().unwrap_or(0)
    }

    /// The leader epoch that the node's replica has at this moment, for requests that name none.
    pub(crate) fn leader_epoch(&self, node: i32, topic: TopicId, index: i32) -> Option<i32> {
        Some(self.replica(node, topic, index)?.leader_epoch().0)
    }

    /// The replica of a running node, for a look that takes no lock.
    pub(crate) fn replica(&self, node: i32, topic: TopicId, index: i32) -> Option<Arc<Partition>> {
        self.node(node, |node| node.replicas.get(&(topic, index))?.upgrade())
    }

    /// Whether the run that registered with `epoch` is over.
    pub(crate) fn has_ended(&self, node: i32, epoch: BrokerEpoch) -> bool {
        self.node(node, |node| node.ended_epoch == Some(epoch))
    }

    /// A fault may destroy records of the node from now on. Which it does destroy is read from the files.
    pub(crate) fn on_loss(&self, node: i32, loss: Loss) {
        self.node(node, |node| node.loss = node.loss.max(Some(loss)));
    }

    pub(crate) fn on_short_of_space(&self, node: i32) {
        self.node(node, |node| node.has_lacked_space = true);
    }

    pub(crate) fn has_lacked_space(&self, node: i32) -> bool {
        self.node(node, |node| node.has_lacked_space)
    }

    pub(crate) fn set_away(&self, node: i32, folders: Vec<PathBuf>) {
        self.node(node, |node| node.away = folders);
    }

    pub(crate) fn is_log_away(&self, node: i32, name: &TopicPartition) -> bool {
        let folder = name.to_string();
        self.node(node, |node| {
            node.away.iter().any(|it| it.ends_with(&folder))
        })
    }

    /// The worst that has happened to the node's data since the cluster was last whole.
    pub(crate) fn loss_of(&self, node: i32) -> Option<Loss> {
        self.node(node, |node| node.loss)
    }

    /// The nodes that may have lost data since the cluster was last whole.
    pub(crate) fn damaged_nodes(&self) -> Vec<i32> {
        self.nodes_where(|node| node.loss.is_some())
    }

    /// Those of them that may have lost what they had synced.
    pub(crate) fn nodes_without_synced(&self) -> Vec<i32> {
        self.nodes_where(|node| node.loss == Some(Loss::Synced))
    }

    /// The nodes that were damaged at some time from `since_ms` on.
    pub(crate) fn damaged_since(&self, since_ms: u64) -> Vec<i32> {
        self.nodes_where(|node| node.loss.is_some() || node.healed_ms >= Some(since_ms))
    }

    pub(crate) fn on_healed(&self, now_ms: u64) {
        for node in self.0.lock().nodes.values_mut() {
            if node.loss.take().is_some() {
                node.healed_ms = Some(now_ms);
            }
        }
    }

    /// The node cannot tell the controller at present how its logs end.
    pub(crate) fn on_hindered(&self, node: i32) {
        self.node(node, |node| node.hindered_ms = Some(now_ms()));
    }

    /// As [`Self::on_hindered`], for as long as `during` runs.
    pub(crate) fn while_hindered(&self, nodes: &[i32], during: impl FnOnce()) {
        for &node in nodes {
            self.node(node, |node| node.hindrances += 1);
        }
        during();
        for &node in nodes {
            self.node(node, |node| node.hindrances -= 1);
            self.on_hindered(node);
        }
    }

    /// The log of the node's replica has failed or could not be opened. A log that only cannot grow is not offline.
    pub(crate) fn on_offline(&self, node: i32, topic: TopicId, index: i32, now_ms: u64) {
        self.node(node, |node| node.offline_ms.insert((topic, index), now_ms));
    }

    /// Forgets the offline logs that were last seen before `recent_ms`, unless the metadata `says_lost`.
    pub(crate) fn forget_offline(
        &self,
        node: i32,
        recent_ms: u64,
        says_lost: impl Fn(TopicId, i32) -> bool,
    ) {
        self.node(node, |node| {
            (node.offline_ms)
                .retain(|(topic, index), ms| *ms >= recent_ms || says_lost(*topic, *index));
        });
    }

    /// When the replica was last seen [offline](Self::on_offline).
    pub(crate) fn offline_ms(&self, node: i32, topic: TopicId, index: i32) -> Option<u64> {
        self.node(node, |node| node.offline_ms.get(&(topic, index)).copied())
    }

    pub(crate) fn was_hindered_since(&self, node: i32, since_ms: u64) -> bool {
        self.node(node, |node| {
            node.hindrances > 0 || node.hindered_ms >= Some(since_ms)
        })
    }
}

/// The partitions.
impl Exposure {
    pub(crate) fn on_deletion_sent(&self, topic: TopicId, index: i32, offset: i64) {
        let highest = self.deletion_sent(topic, index).max(offset);
        self.0.lock().deletions.insert((topic, index), highest);
    }

    pub(crate) fn deletion_sent(&self, topic: TopicId, index: i32) -> i64 {
        let state = self.0.lock();
        state.deletions.get(&(topic, index)).copied().unwrap_or(0)
    }

    pub(crate) fn restores<T>(
        &self,
        topic: TopicId,
        index: i32,
        access: impl FnOnce(&mut Restores) -> T,
    ) -> T {
        access(self.0.lock().restores.entry((topic, index)).or_default())
    }

    /// An older copy of the node's logs has been restored.
    pub(crate) fn on_restored(&self, node: i32) {
        for restores in self.0.lock().restores.values_mut() {
            restores.on_restored(node, now_ms());
        }
    }

    pub(crate) fn on_unclean_request(&self, topic: &str, index: i32) {
        let key = (topic.to_owned(), index);
        self.0.lock().requests.insert(key, now_ms());
    }

    pub(crate) fn is_unclean_requested(&self, name: &TopicPartition) -> bool {
        let key = (name.topic.to_string(), name.partition);
        let asked_ms = self.0.lock().requests.get(&key).copied();
        asked_ms.is_some_and(|ms| now_ms() - ms <= REQUEST_LIFETIME_MS)
    }

    /// An election has given up records of the partition from the offset `fork` on, with an excuse.
    pub(crate) fn on_given_up(&self, topic: TopicId, name: &TopicPartition, fork: i64) {
        let (mut state, key) = (self.0.lock(), (topic, name.partition));
        let earlier = state.given_up.get(&key).map(|earlier| earlier.logs);
        let logs = AbandonedLogs {
            end_offset: state.log_ends.get(&key).copied().unwrap_or(0),
            first_fork: earlier.map_or(fork, |it| it.first_fork.min(fork)),
            last_fork: earlier.map_or(fork, |it| it.last_fork.max(fork)),
            has_gap: earlier.is_some_and(|it| it.has_gap),
        };
        let given_up = GivenUp {
            name: name.clone(),
            until_ms: u64::MAX,
            logs,
        };
        state.given_up.insert(key, given_up);
    }

    fn on_log_end(&self, key: (TopicId, i32), end_offset: i64) {
        let mut state = self.0.lock();
        let highest = state.log_ends.entry(key).or_default();
        *highest = end_offset.max(*highest);
        if let Some(given_up) = state.given_up.get_mut(&key)
            && given_up.until_ms == u64::MAX
        {
            given_up.logs.end_offset = given_up.logs.end_offset.max(end_offset);
        }
    }

    /// A leader has a gap after an excused loss.
    pub(crate) fn on_gap(&self, topic: TopicId, index: i32) {
        if let Some(given_up) = self.0.lock().given_up.get_mut(&(topic, index)) {
            given_up.logs.has_gap = true;
        }
    }

    /// The default if the partition has lost nothing.
    pub(crate) fn abandoned_logs(&self, topic: TopicId, index: i32) -> AbandonedLogs {
        let state = self.0.lock();
        let given_up = state.given_up.get(&(topic, index));
        given_up.map(|given_up| given_up.logs).unwrap_or_default()
    }

    /// All replicas of the partition follow its present leader.
    pub(crate) fn on_one_branch(&self, topic: TopicId, index: i32, now_ms: u64) {
        if let Some(given_up) = self.0.lock().given_up.get_mut(&(topic, index)) {
            given_up.until_ms = given_up.until_ms.min(now_ms);
        }
    }

    /// Whether what the partition committed at `since_ms` may be gone by now without a fault of the product.
    pub(crate) fn may_have_lost(&self, topic: TopicId, index: i32, since_ms: u64) -> bool {
        let state = self.0.lock();
        let given_up = state.given_up.get(&(topic, index));
        given_up.is_some_and(|given_up| given_up.until_ms >= since_ms)
    }

    /// As [`Self::may_have_lost`], for those partitions of a topic that `fit`. For topics that are never deleted.
    pub(crate) fn may_have_lost_in(
        &self,
        topic: &str,
        fits: impl Fn(i32) -> bool,
        since_ms: u64,
    ) -> bool {
        let state = self.0.lock();
        state
            .given_up
            .values()
            .any(|GivenUp { name, until_ms, .. }| {
                *name.topic == *topic && fits(name.partition) && *until_ms >= since_ms
            })
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn a_loss_covers_its_partition_until_the_replicas_agree_again() {
        let (exposure, topic) = (Exposure::default(), TopicId(Uuid::from_u128(1)));
        exposure.on_given_up(topic, &TopicPartition::new("t", 0), 0);
        assert!(exposure.may_have_lost(topic, 0, 100));
        assert!(!exposure.may_have_lost(topic, 1, 0));
        exposure.on_one_branch(topic, 0, 20);
        exposure.on_one_branch(topic, 0, 30);
        assert!(exposure.may_have_lost_in("t", |index| index == 0, 20));
        assert!(!exposure.may_have_lost(topic, 0, 21));
    }

    #[test]
    fn abandoned_logs_grow_only_until_the_replicas_agree_again() {
        let (exposure, topic) = (Exposure::default(), TopicId(Uuid::from_u128(1)));
        let end_after = |end_offset| {
            exposure.on_log_end((topic, 0), end_offset);
            exposure.abandoned_logs(topic, 0).end_offset
        };
        assert_eq!(end_after(10), 0);
        exposure.on_given_up(topic, &TopicPartition::new("t", 0), 0);
        assert_eq!([end_after(4), end_after(12)], [10, 12]);
        exposure.on_gap(topic, 0);
        exposure.on_one_branch(topic, 0, 20);
        assert_eq!(end_after(30), 12);
        exposure.on_given_up(topic, &TopicPartition::new("t", 0), 0);
        let logs = exposure.abandoned_logs(topic, 0);
        assert_eq!((logs.end_offset, logs.has_gap), (30, true));
    }

    #[test]
    fn only_the_logs_of_a_missing_directory_are_away() {
        let exposure = Exposure::default();
        exposure.set_away(1, vec!["data1/at-0".into()]);
        let is_away = |node, topic| exposure.is_log_away(node, &TopicPartition::new(topic, 0));
        assert!(is_away(1, "at") && !is_away(1, "t") && !is_away(2, "at"));
    }

    #[test]
    fn a_loss_is_known_after_it_has_healed() {
        let exposure = Exposure::default();
        exposure.on_loss(1, Loss::Unsynced);
        exposure.on_healed(10);
        exposure.on_loss(2, Loss::Unsynced);
        assert_eq!(exposure.damaged_since(10), [1, 2]);
        assert_eq!(exposure.damaged_since(11), [2]);
    }
}
