//! Unclean recovery, after KIP-966: when no live replica is known to have all committed records,
//! the one with the most complete log is elected.
//!
//! Brokers [report the ends of their logs](crate::log_ends) for partitions without a leader. The
//! replicas whose logs are compared are the *contenders*.
//!
//! # Invariants
//!
//! - If a witness vouches for some logs, one of those wins. The election is clean if every contender
//!   has reported, or enough of them for the timeout to run.
//! - Any other election is unclean. Either the last leader is back with a log, and all replicas are waited for, or the
//!   topic allows unclean elections, and only the live ones are.
//! - A report counts only for the broker epoch and the partition epoch in which it was made.
//! - The timeout runs only for a broker without a session. One that sends heartbeats is waited for,
//!   however long it needs to open its logs. A clean election does not wait for a log directory that is offline.
//! - Before an unclean election, the timeout runs only if the last leader's log is whole, or the topic allows it.
//!
//! # Example
//!
//! Brokers 1, 2 and 3 do not sync, and lose power together while broker 1 leads in epoch 5. All restart after a
//! crash, so the ISR and the eligible leader replicas are empty. Broker 1 reports that its log ends
//! at offset 90; electing the last leader at once would lose what follows. Broker 2 reports 100 and
//! broker 3 reports 97, all in epoch 5. Broker 2 is elected. Had broker 3 stayed down, broker 2
//! would have been elected after the timeout, unless broker 3 was still an eligible leader replica:
//! for such a one the partition waits without a limit, if its topic forbids unclean elections.

use std::collections::BTreeMap;

use highwater_types::{BrokerEpoch, BrokerId, TopicId, TopicPartition};

use super::brokers::check_broker_epoch;
use super::damaged_winner::successors;
use super::deletions::{Deletion, deletion_record};
use super::election_context::ElectionContext;
use super::image::{ClusterImage, PartitionImage};
use super::intact::Intact;
use super::liveness::BrokerLiveness;
use super::log_ends::{LogEnd, LogEndReport};
use super::most_complete::most_complete;
use super::partition_change::{Election, LastResort, PartitionChangeBuilder};
use super::records::MetadataRecord;
use super::recovery_wait::{Presence, Wait};
use super::topic_rules::{ReplicationDefaults, TopicRules};
use super::witnesses::{has_enough_logs, vouched_logs};

/// The log end reports that the active controller has of partitions without a leader, and its waits
/// for the missing ones.
#[derive(Debug, Clone, Default)]
pub struct UncleanRecovery {
    partitions: BTreeMap<(TopicId, i32), Recovery>,
}

/// The state of one leaderless partition: each broker's report with its broker epoch, and the wait
/// for further reports.
#[derive(Debug, Clone, Default)]
struct Recovery {
    reports: BTreeMap<BrokerId, (BrokerEpoch, LogEndReport)>,
    wait: Option<Wait>,
}

/// The outcome of one pass over the partitions.
#[derive(Debug, Default, PartialEq)]
pub struct RecoveryPass {
    /// The records of the elections: a partition change for each, which may follow a deletion of records.
    pub records: Vec<MetadataRecord>,
    /// How many of the unclean elections gave up waiting for a replica that may have more records.
    pub timed_out: usize,
    /// For each broker, the partitions whose clean election has given up waiting for it.
    pub given_up: PartitionsByBroker,
    /// How many partitions began to wait for a replica.
    pub began_waiting: usize,
    /// For each broker, the partitions whose wait for it has just outlasted the timeout. They keep waiting.
    pub overdue: PartitionsByBroker,
    /// When the next pass is due, unless reports or metadata change before.
    pub due_ms: Option<i64>,
}

pub type PartitionsByBroker = BTreeMap<BrokerId, Vec<TopicPartition>>;

/// The best candidate among the replicas that have reported so far.
pub(super) struct Choice {
    pub(super) leader: BrokerId,
    /// The contenders that may have more records than `leader`.
    awaited: Vec<BrokerId>,
    /// What `leader` has to delete, so that it serves nothing from before its holes.
    deletion: Option<Deletion>,
    /// Whether `leader` has every `acks=all` record, even if the `awaited` never report.
    is_clean: bool,
}

impl Choice {
    fn of(leader: BrokerId, awaited: Vec<BrokerId>) -> Self {
        Self {
            leader,
            awaited,
            deletion: None,
            is_clean: false,
        }
    }

    /// Takes the most complete of the `logs` that may lead instead, if there is one.
    fn prefer(
        &mut self,
        rules: &TopicRules,
        partition: &PartitionImage,
        change: &PartitionChangeBuilder<'_>,
        mut logs: Vec<(BrokerId, &LogEnd)>,
    ) {
        logs.retain(|(id, _)| change.is_acceptable(*id));
        if let Some(&leader) = most_complete(rules, partition, logs).first() {
            self.leader = leader;
        }
    }

    pub(super) fn last_resort(&self) -> LastResort {
        if self.is_clean {
            LastResort::Vouched(self.leader)
        } else {
            LastResort::Chosen(self.leader)
        }
    }

    /// The record that must precede the `election` of this candidate, if it has to delete records
    /// before it leads.
    pub(super) fn deletion_before(
        &self,
        image: &ClusterImage,
        election: &MetadataRecord,
    ) -> Option<MetadataRecord> {
        match election {
            MetadataRecord::PartitionChange(change) if change.leader == self.leader.0 => {
                deletion_record(
                    image,
                    (TopicId(change.topic_id), change.partition_id),
                    self.deletion?,
                )
            }
            _ => None,
        }
    }
}

impl UncleanRecovery {
    /// Whether no partition has reports, so that there is nothing to decide.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Stores a broker's log end reports. Drops those of a stale broker epoch or partition epoch,
    /// and those of partitions that have a leader.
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

    /// Forgets the partitions that have a leader in `image`, or are gone.
    pub fn forget_led(&mut self, image: &ClusterImage) {
        self.partitions
            .retain(|key, _| leaderless(image, *key).is_some());
    }

    /// Elects leaders for up to `max` leaderless partitions: where the most complete replica is
    /// known, or where the replicas that may have more have been without a session for
    /// `timeout_ms`. The reports stay until [`Self::forget_led`], because the records may fail to
    /// be written.
    pub fn elect(
        &mut self,
        image: &ClusterImage,
        defaults: &ReplicationDefaults,
        liveness: &BrokerLiveness,
        timeout_ms: i64,
        max: usize,
        now_ms: i64,
    ) -> RecoveryPass {
        let presence = Presence {
            image,
            liveness,
            now_ms,
        };
        let context = ElectionContext::new(image, defaults, liveness);
        let mut pass = RecoveryPass::default();
        for (&key, recovery) in &mut self.partitions {
            let Some((topic, partition)) = image.topic_by_id(key.0).zip(leaderless(image, key))
            else {
                continue;
            };
            if pass.records.len() >= max {
                pass.due_ms = Some(now_ms);
                break;
            }
            let rules = context.rules(topic);
            let change =
                PartitionChangeBuilder::new(context, &rules, key.1, partition).election_of_topic();
            let Some(choice) = recovery.automatic_choice(presence, &rules, partition, &change)
            else {
                recovery.wait = None;
                continue;
            };
            if !choice.awaited.is_empty() {
                let is_whole = |report: &LogEndReport| report.whole_log().is_some();
                let may_time_out = choice.is_clean
                    || recovery.may_be_unclean(image, &rules, partition, &change, is_whole);
                let is_absent = |id: &BrokerId| {
                    !presence.has_session(*id)
                        || (choice.is_clean && !image.has_online_directory(*id, partition))
                };
                let (absent, mut unlimited): (Vec<_>, Vec<_>) =
                    choice.awaited.iter().partition(|id| is_absent(id));
                let known = &mut recovery.wait;
                known.take_if(|wait| wait.leader_epoch != partition.leader_epoch);
                pass.began_waiting += usize::from(known.is_none());
                let wait = known.get_or_insert_with(|| Wait::new(partition.leader_epoch, now_ms));
                let due_ms = wait.next_time_out(presence, &absent, timeout_ms);
                pass.due_ms = pass.due_ms.into_iter().chain(due_ms).min();
                if !may_time_out {
                    unlimited.extend(&absent);
                }
                let list = |lists: &mut PartitionsByBroker, brokers: &[BrokerId]| {
                    for id in brokers {
                        let name = TopicPartition::new(topic.name.clone(), key.1);
                        lists.entry(*id).or_default().push(name);
                    }
                };
                if !unlimited.is_empty() && wait.becomes_overdue(timeout_ms, now_ms) {
                    list(&mut pass.overdue, &unlimited);
                }
                // The next heartbeat with reports brings another pass, which notices a session that has ended.
                if due_ms.is_some() || !unlimited.is_empty() {
                    continue;
                }
                if choice.is_clean {
                    list(&mut pass.given_up, &absent);
                } else {
                    pass.timed_out += 1;
                }
            }
            let record = change.build_with(choice.last_resort());
            if let Some(election) = record.map(MetadataRecord::from) {
                pass.records
                    .extend(choice.deletion_before(image, &election));
                pass.records.push(election);
            }
        }
        pass
    }

    /// Whether every live replica of the leaderless ones among `partitions` (`None`: all) has
    /// reported its log, so that an operator's unclean election need not wait.
    pub fn has_live_reports(
        &self,
        image: &ClusterImage,
        defaults: &ReplicationDefaults,
        partitions: Option<&[(String, Vec<i32>)]>,
    ) -> bool {
        let context = ElectionContext::without_reports(image, defaults);
        let has_reports = |rules: &TopicRules, index: i32| {
            let key = (rules.topic_id, index);
            leaderless(image, key).is_none_or(|partition| {
                let change = PartitionChangeBuilder::new(context, rules, index, partition);
                let recovery = self.partitions.get(&key);
                let contenders = acceptable_contenders(&change.election(Election::Unclean));
                let report = |id| recovery?.report(image, partition, id);
                contenders.len() < 2 || contenders.into_iter().all(|id| report(id).is_some())
            })
        };
        match partitions {
            None => image.topics().all(|topic| {
                let rules = context.rules(topic);
                (0..topic.partitions.len() as i32).all(|index| has_reports(&rules, index))
            }),
            Some(topics) => topics.iter().all(|(name, indexes)| {
                image.topic(name).is_none_or(|topic| {
                    let rules = context.rules(topic);
                    indexes.iter().all(|index| has_reports(&rules, *index))
                })
            }),
        }
    }

    /// The replica that an operator's unclean election takes without waiting: the live one with the
    /// most complete reported log, or without reports the one that Kafka would take.
    pub(super) fn best_live_replica(
        &self,
        context: ElectionContext<'_>,
        rules: &TopicRules,
        index: i32,
        partition: &PartitionImage,
    ) -> Option<Choice> {
        let image = context.image;
        let change = PartitionChangeBuilder::new(context, rules, index, partition)
            .election(Election::Unclean);
        let recovery = self.partitions.get(&(rules.topic_id, index));
        let contenders = acceptable_contenders(&change);
        let choice = recovery.and_then(|known| {
            let vouched = known.vouched_choice(image, rules, partition, &change, &contenders);
            vouched.or_else(|| known.choose(image, rules, partition, &change, &contenders))
        });
        choice.or_else(|| Some(Choice::of(change.default_unclean_leader()?, Vec::new())))
    }

    /// The log end report of `broker` for the partition `key`, if it is still valid in `image`.
    pub(super) fn report(
        &self,
        image: &ClusterImage,
        key: (TopicId, i32),
        broker: BrokerId,
    ) -> Option<&LogEndReport> {
        let recovery = self.partitions.get(&key)?;
        recovery.report(image, leaderless(image, key)?, broker)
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

    /// The best candidate so far for an automatic election. `None` while there must be no election:
    /// there is no witness, the topic forbids unclean elections and the last leader has not reported a log, or no
    /// replica can lead.
    fn automatic_choice(
        &self,
        presence: Presence<'_>,
        rules: &TopicRules,
        partition: &PartitionImage,
        change: &PartitionChangeBuilder<'_>,
    ) -> Option<Choice> {
        let image = presence.image;
        let mut contenders = change.contenders();
        let is_only_replica = contenders.len() == 1;
        if is_only_replica {
            self.report(image, partition, contenders[0])?;
        }
        if rules.unclean_leader_election {
            contenders.retain(|id| change.is_acceptable(*id) || presence.may_be_starting(*id));
        }
        if let Some(choice) = self.vouched_choice(image, rules, partition, change, &contenders) {
            return Some(choice);
        }
        let has_log = |report: &LogEndReport| report.end.is_some() || is_only_replica;
        if !self.may_be_unclean(image, rules, partition, change, has_log) {
            return None;
        }
        if contenders.len() < 2 {
            return Some(Choice::of(change.default_unclean_leader()?, Vec::new()));
        }
        self.choose(image, rules, partition, change, &contenders)
    }

    /// Whether there may be an unclean election: the topic allows it, or nobody is eligible and the last leader has
    /// reported a log that `counts`. Without it to compare with, any other log could be behind.
    ///
    /// Metadata that `recover-metadata` has rebuilt names all replicas that kept their data
    /// instead. Enough of those must have reported that every set of `min.insync.replicas` replicas
    /// includes one of them, or else all must.
    fn may_be_unclean(
        &self,
        image: &ClusterImage,
        rules: &TopicRules,
        partition: &PartitionImage,
        change: &PartitionChangeBuilder<'_>,
        counts: impl Fn(&LogEndReport) -> bool,
    ) -> bool {
        let named = &partition.last_known_elr;
        let needed = rules.logs_that_include_a_copy(partition).min(named.len());
        let reports = named
            .iter()
            .filter_map(|id| self.report(image, partition, *id));
        change.default_unclean_leader().is_some()
            && (rules.unclean_leader_election
                || reports.filter(|report| counts(report)).count() >= needed)
    }

    /// As [`Self::choose`], among the logs for which a witness vouches.
    fn vouched_choice(
        &self,
        image: &ClusterImage,
        rules: &TopicRules,
        partition: &PartitionImage,
        change: &PartitionChangeBuilder<'_>,
        contenders: &[BrokerId],
    ) -> Option<Choice> {
        let report = |id: &BrokerId| Some((*id, self.report(image, partition, *id)?));
        let reports: Vec<_> = contenders.iter().filter_map(report).collect();
        let mut awaited = contenders.to_vec();
        awaited.retain(|id| report(id).is_none());
        let logs = vouched_logs(rules, partition, &reports);
        let mut choice = choose_among(rules, partition, change, logs.clone(), awaited)?;
        choice.prefer(
            rules,
            partition,
            change,
            successors(choice.leader, &reports, change.contenders().len(), &logs),
        );
        let lacks_nobody = choice.awaited.is_empty() && reports.len() == change.contenders().len();
        choice.is_clean = lacks_nobody || has_enough_logs(rules, partition, &reports);
        Some(choice)
    }

    /// The contender with the most complete log among those that have reported one and may lead,
    /// with the contenders that may still have more. `None` if there is no such contender yet.
    fn choose(
        &self,
        image: &ClusterImage,
        rules: &TopicRules,
        partition: &PartitionImage,
        change: &PartitionChangeBuilder<'_>,
        contenders: &[BrokerId],
    ) -> Option<Choice> {
        let report = |id: &BrokerId| self.report(image, partition, *id);
        let log = |id: &BrokerId| Some((*id, report(id)?.end.as_ref()?));
        let logs: Vec<_> = contenders.iter().filter_map(log).collect();
        let mut awaited = contenders.to_vec();
        awaited.retain(|id| report(id).is_none());
        let mut choice = choose_among(rules, partition, change, logs.clone(), awaited)?;
        let reports = Vec::from_iter(contenders.iter().filter_map(|id| Some((*id, report(id)?))));
        let instead_of = |winner| successors(winner, &reports, change.contenders().len(), &[]);
        let Intact::Whole { log_start_offset } = report(&choice.leader)?.intact else {
            choice.prefer(rules, partition, change, instead_of(choice.leader));
            return Some(choice);
        };
        // Under that leader nothing below its log start would be served, so holes there cost nothing.
        let (_, whole) = log(&choice.leader)?;
        let real_end = |id| report(&id)?.intact.end_ahead_of(log_start_offset, whole);
        let logs = logs
            .into_iter()
            .map(|(id, end)| (id, real_end(id).unwrap_or(end)));
        let mut choice = choose_among(rules, partition, change, logs.collect(), choice.awaited)?;
        choice.prefer(rules, partition, change, instead_of(choice.leader));
        let intact = &report(&choice.leader)?.intact;
        choice.deletion = real_end(choice.leader).map(|_| Deletion {
            leader_epoch: partition.leader_epoch,
            offset: intact.start_in_place_of(log_start_offset, whole),
        });
        Some(choice)
    }
}

/// The broker with the most complete of `logs` among those that may lead. Those that have more but
/// may not lead are added to `awaited`.
fn choose_among(
    rules: &TopicRules,
    partition: &PartitionImage,
    change: &PartitionChangeBuilder<'_>,
    logs: Vec<(BrokerId, &LogEnd)>,
    mut awaited: Vec<BrokerId>,
) -> Option<Choice> {
    let best = most_complete(rules, partition, logs.clone());
    if let Some(&leader) = best.iter().find(|id| change.is_acceptable(**id)) {
        return Some(Choice::of(leader, awaited));
    }
    // The best log is on a broker that is fenced, or on a disk that has failed. So may the second best be.
    let (usable, unusable): (Vec<_>, Vec<_>) = logs
        .into_iter()
        .partition(|(id, _)| change.is_acceptable(*id));
    let leader = *most_complete(rules, partition, usable.clone()).first()?;
    for other in unusable {
        let with_other = usable.iter().copied().chain([other]).collect();
        let has_more = best.contains(&other.0)
            || !most_complete(rules, partition, with_other).contains(&leader);
        if has_more && !awaited.contains(&other.0) {
            awaited.push(other.0);
        }
    }
    Some(Choice::of(leader, awaited))
}

/// The contenders that can lead right now. An election that an operator asks for waits for no
/// others.
fn acceptable_contenders(change: &PartitionChangeBuilder<'_>) -> Vec<BrokerId> {
    let mut contenders = change.contenders();
    contenders.retain(|id| change.is_acceptable(*id));
    contenders
}

/// The partition with this topic id and index, if it exists and has no leader.
fn leaderless(image: &ClusterImage, (topic, index): (TopicId, i32)) -> Option<&PartitionImage> {
    let partition = image.topic_by_id(topic)?.partition(index)?;
    partition.leader.is_none().then_some(&**partition)
}
