//! Unclean recovery, after KIP-966: where no live replica is known to have all committed records, the one with the
//! most complete log is elected.
//!
//! This changes who is elected, never whether: the last leader must be back with a log, or an unclean election be
//! allowed. In the first case all replicas are waited for, in the second only the live ones.

use std::collections::BTreeMap;

use highwater_storage::types::{BrokerEpoch, BrokerId, LeaderEpoch, TopicId};

use super::brokers::check_broker_epoch;
use super::image::{ClusterImage, PartitionImage};
use super::log_ends::LogEndReport;
use super::most_complete::most_complete;
use super::partition_change::{Election, PartitionChangeBuilder};
use super::records::MetadataRecord;
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// What the active controller has heard of partitions without a leader.
#[derive(Debug, Default)]
pub struct UncleanRecovery {
    partitions: BTreeMap<(TopicId, i32), Recovery>,
}

#[derive(Debug, Default)]
struct Recovery {
    reports: BTreeMap<BrokerId, (BrokerEpoch, LogEndReport)>,
    /// Since when somebody could have been elected, and in which epoch.
    waiting_since: Option<(LeaderEpoch, i64)>,
}

/// The outcome of one pass over the partitions.
#[derive(Debug, Default, PartialEq)]
pub struct RecoveryPass {
    /// The elections.
    pub records: Vec<MetadataRecord>,
    /// How many of them do without a replica that may have more.
    pub timed_out: usize,
    /// How many partitions began to wait for a replica.
    pub began_waiting: usize,
    /// When the next pass is due, unless reports or metadata change before.
    pub due_ms: Option<i64>,
}

/// The best leader so far.
struct Choice {
    leader: BrokerId,
    /// No replica that is waited for can have more.
    is_final: bool,
}

impl UncleanRecovery {
    /// Whether there is nothing to decide.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Keeps those reports of a broker that are about the present state of its partitions.
    pub fn on_reports(
        &mut self,
        image: &ClusterImage,
        broker: BrokerId,
        epoch: BrokerEpoch,
        reports: Vec<LogEndReport>,
    ) {
        if check_broker_epoch(image, broker, epoch).is_err() {
            return;
        }
        for report in reports {
            let key = (report.topic_id, report.partition);
            if let Some(partition) = leaderless(image, key)
                && partition.partition_epoch == report.partition_epoch
                && partition.replicas.contains(&broker)
            {
                let recovery = self.partitions.entry(key).or_default();
                recovery.reports.insert(broker, (epoch, report));
            }
        }
    }

    /// Elects, at most `max` times, where the most complete replica is known or `timeout_ms` are over.
    pub fn elect(
        &mut self,
        image: &ClusterImage,
        defaults: &ReplicationDefaults,
        timeout_ms: i64,
        max: usize,
        now_ms: i64,
    ) -> RecoveryPass {
        let mut pass = RecoveryPass::default();
        self.partitions.retain(|&key, recovery| {
            let Some((topic, partition)) = image.topic_by_id(key.0).zip(leaderless(image, key))
            else {
                return false;
            };
            if pass.records.len() >= max {
                pass.due_ms = Some(now_ms);
                return true;
            }
            let rules = TopicRules::of(image, topic, defaults);
            let change =
                PartitionChangeBuilder::new(image, &rules, key.1, partition).election_of_topic();
            let Some(default) = change.default_unclean_leader() else {
                recovery.waiting_since = None;
                return true;
            };
            let has_log = recovery
                .report(image, partition, default)
                .is_some_and(|report| report.end.is_some());
            // Without the last leader's log to compare with, any other could be behind.
            let choice = recovery.choose(image, &rules, partition, &change);
            let Some(choice) = choice.filter(|_| has_log || rules.unclean_leader_election) else {
                return true;
            };
            if !choice.is_final {
                let since = &mut recovery.waiting_since;
                since.take_if(|(epoch, _)| *epoch != partition.leader_epoch);
                pass.began_waiting += usize::from(since.is_none());
                let (_, since_ms) = since.get_or_insert((partition.leader_epoch, now_ms));
                let due_ms = since_ms.saturating_add(timeout_ms);
                if now_ms < due_ms {
                    pass.due_ms = Some(pass.due_ms.map_or(due_ms, |other| other.min(due_ms)));
                    return true;
                }
                pass.timed_out += 1;
            }
            let record = change.unclean_leader(Some(choice.leader)).build();
            pass.records.extend(record.map(MetadataRecord::from));
            // Until the image shows the leader: the record may not get written.
            true
        });
        pass
    }

    /// Whether the reports are there that an unclean election of `partitions` compares; `None` is all partitions.
    pub fn has_live_reports(
        &self,
        image: &ClusterImage,
        defaults: &ReplicationDefaults,
        partitions: Option<&[(String, Vec<i32>)]>,
    ) -> bool {
        let has_reports = |rules: &TopicRules, index: i32| {
            let key = (rules.topic_id, index);
            leaderless(image, key).is_none_or(|partition| {
                let change = PartitionChangeBuilder::new(image, rules, index, partition);
                let recovery = self.partitions.get(&key);
                let contenders = change.election(Election::Unclean).contenders();
                let report = |id| recovery?.report(image, partition, id);
                contenders.into_iter().all(|id| report(id).is_some())
            })
        };
        match partitions {
            None => image.topics().all(|topic| {
                let rules = TopicRules::of(image, topic, defaults);
                (0..topic.partitions.len() as i32).all(|index| has_reports(&rules, index))
            }),
            Some(topics) => topics.iter().all(|(name, indexes)| {
                image.topic(name).is_none_or(|topic| {
                    let rules = TopicRules::of(image, topic, defaults);
                    indexes.iter().all(|index| has_reports(&rules, *index))
                })
            }),
        }
    }

    /// Whom an unclean election takes that cannot wait.
    pub(super) fn best_live_replica(
        &self,
        image: &ClusterImage,
        rules: &TopicRules,
        index: i32,
        partition: &PartitionImage,
    ) -> Option<BrokerId> {
        let change =
            PartitionChangeBuilder::new(image, rules, index, partition).election(Election::Unclean);
        let recovery = self.partitions.get(&(rules.topic_id, index));
        let choice = recovery.and_then(|known| known.choose(image, rules, partition, &change));
        let best = choice.map(|choice| choice.leader);
        best.or_else(|| change.default_unclean_leader())
    }
}

impl Recovery {
    /// The report of a broker, unless the broker has restarted or the partition has changed since.
    fn report(
        &self,
        image: &ClusterImage,
        partition: &PartitionImage,
        broker: BrokerId,
    ) -> Option<&LogEndReport> {
        let (epoch, report) = self.reports.get(&broker)?;
        let is_current = image.broker(broker)?.epoch == *epoch
            && report.partition_epoch == partition.partition_epoch;
        is_current.then_some(report)
    }

    fn choose(
        &self,
        image: &ClusterImage,
        rules: &TopicRules,
        partition: &PartitionImage,
        change: &PartitionChangeBuilder<'_>,
    ) -> Option<Choice> {
        let contenders = change.contenders();
        if contenders.is_empty() {
            return Some(Choice {
                leader: change.default_unclean_leader()?,
                is_final: true,
            });
        }
        let report = |id: &BrokerId| self.report(image, partition, *id);
        let log = |id: &BrokerId| Some((*id, report(id)?.end.as_ref()?));
        let mut logs: Vec<_> = contenders.iter().filter_map(log).collect();
        let best = most_complete(rules, partition, logs.clone());
        if let Some(leader) = best.into_iter().find(|id| change.is_acceptable(*id)) {
            let is_final = contenders.iter().all(|id| report(id).is_some());
            return Some(Choice { leader, is_final });
        }
        // The best log is on a broker that is fenced, or on a disk that is full or has failed.
        logs.retain(|(id, _)| change.is_acceptable(*id));
        Some(Choice {
            leader: *most_complete(rules, partition, logs).first()?,
            is_final: false,
        })
    }
}

fn leaderless(image: &ClusterImage, (topic, index): (TopicId, i32)) -> Option<&PartitionImage> {
    let partition = image.topic_by_id(topic)?.partition(index)?;
    partition.leader.is_none().then_some(&**partition)
}
