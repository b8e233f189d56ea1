//! AlterPartition: a leader proposes a new ISR (KIP-497), and the controller accepts it only if the
//! proposal is based on the current metadata and every member is eligible (KIP-841, KIP-903).
//!
//! # Invariants
//!
//! - A proposal is a compare-and-set on the partition epoch. A delayed or repeated request cannot
//!   undo a later change.
//! - A proposal that was refused for a fenced member stays refused when that broker returns.
//! - No broker enters the ISR on the strength of a fetch from before its last restart.
//!
//! # Example
//!
//! Broker 1 leads at partition epoch 7, with the ISR {1, 2}. Broker 3 catches up, fetching with
//! broker epoch 40, and broker 1 proposes {1, 2, 3}.
//!
//! | before the request arrives | reply |
//! |---|---|
//! | nothing happens | accepted: partition epoch 8, in the same leader epoch |
//! | broker 2 is fenced, which makes partition epoch 8 | INVALID_UPDATE_VERSION |
//! | broker 3 restarts with an empty disk, as broker epoch 55 | INELIGIBLE_REPLICA |
//! | broker 2 is elected | FENCED_LEADER_EPOCH |

use std::collections::BTreeSet;

use highwater_types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId};

use super::brokers::check_broker_epoch;
use super::election_context::ElectionContext;
use super::error::ClusterError;
use super::image::{ClusterImage, PartitionImage, TopicImage};
use super::partition_change::PartitionChangeBuilder;
use super::records::{MetadataRecord, NO_LEADER_CHANGE, PartitionChangeRecord};
use super::topic_rules::TopicRules;

/// The ISR that a leader asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IsrProposal {
    pub topic_id: TopicId,
    pub partition: i32,
    /// The epoch that the sender leads in.
    pub leader_epoch: LeaderEpoch,
    /// The version of the partition that the proposal is based on.
    pub partition_epoch: PartitionEpoch,
    /// The members, each with the broker epoch of its last fetch; `None` where the leader does not
    /// know it.
    pub new_isr: Vec<(BrokerId, Option<BrokerEpoch>)>,
    /// Whether the leader still recovers from an unclean election.
    pub recovering: bool,
}

/// A partition as an AlterPartition reply describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionState {
    pub leader: Option<BrokerId>,
    pub leader_epoch: LeaderEpoch,
    pub isr: Vec<BrokerId>,
    /// Whether the leader still recovers from an unclean election.
    pub recovering: bool,
    pub partition_epoch: PartitionEpoch,
}

impl From<&PartitionImage> for PartitionState {
    fn from(partition: &PartitionImage) -> Self {
        Self {
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            isr: partition.isr.clone(),
            recovering: partition.recovering,
            partition_epoch: partition.partition_epoch,
        }
    }
}

/// The partition after one proposal, or why the proposal was refused.
pub type IsrProposalResult = Result<PartitionState, ClusterError>;

/// Decides an AlterPartition request of the leader `broker_id`. Returns its records,
/// and a result for each proposal, in order. An error refuses the whole request.
pub fn alter_partition(
    context: ElectionContext<'_>,
    broker_id: BrokerId,
    broker_epoch: BrokerEpoch,
    proposals: &[IsrProposal],
) -> Result<(Vec<MetadataRecord>, Vec<IsrProposalResult>), ClusterError> {
    check_broker_epoch(context.image, broker_id, broker_epoch)?;
    let mut records = Vec::new();
    let mut changed: BTreeSet<(TopicId, i32)> = BTreeSet::new();
    let results = proposals
        .iter()
        .map(|proposal| {
            let key = (proposal.topic_id, proposal.partition);
            if changed.contains(&key) {
                // An earlier proposal of this request has already raised the partition epoch.
                return Err(stale_partition_epoch(
                    &format!("partition {}", proposal.partition),
                    proposal,
                    PartitionEpoch(proposal.partition_epoch.0 + 1),
                ));
            }
            let before = records.len();
            let result = decide_proposal(context, broker_id, proposal, &mut records);
            if records.len() > before {
                changed.insert(key);
            }
            result
        })
        .collect();
    Ok((records, results))
}

/// Validates one proposal and adds its record to `records`, unless it changes nothing. Returns the
/// partition as it will be. A change that completes a reassignment and moves the leadership is made
/// too, but answered with NEW_LEADER_ELECTED.
fn decide_proposal(
    context: ElectionContext<'_>,
    sender: BrokerId,
    proposal: &IsrProposal,
    records: &mut Vec<MetadataRecord>,
) -> IsrProposalResult {
    let image = context.image;
    let topic = image.topic_by_id(proposal.topic_id);
    let topic = topic.ok_or(ClusterError::UnknownTopicId)?;
    let partition = topic
        .partition(proposal.partition)
        .ok_or_else(ClusterError::unknown_topic)?;
    let rules = context.rules(topic);
    validate(image, &rules, topic, partition, sender, proposal)
        .inspect_err(|refusal| records.extend(make_refusal_final(image, proposal, refusal)))?;
    let builder = PartitionChangeBuilder::new(context, &rules, proposal.partition, partition)
        .election_of_topic()
        .target_isr(proposal.new_isr.iter().map(|(id, _)| *id).collect())
        .target_recovering(proposal.recovering);
    let Some(record) = builder.build() else {
        return Ok(PartitionState::from(&**partition));
    };
    let mut after = PartitionImage::clone(partition);
    after
        .merge(&record)
        .map_err(|error| ClusterError::UnknownServerError(error.to_string()))?;
    let leader = record.leader;
    records.push(record.into());
    if leader != NO_LEADER_CHANGE && leader != sender.0 {
        // The change has completed a reassignment that removes the sender.
        return Err(ClusterError::NewLeaderElected(format!(
            "the ISR change of {}-{} moved the leadership away from broker {sender}",
            topic.name, proposal.partition
        )));
    }
    Ok(PartitionState::from(&after))
}

/// The record that raises the partition epoch, if `proposal` is refused for a broker that may
/// become active again.
///
/// After INELIGIBLE_REPLICA the leader commits without that broker. But it may have sent the
/// proposal before, in a request that timed out and is still on its way. Accepting that one later
/// would put a replica that lacks committed records into the ISR.
fn make_refusal_final(
    image: &ClusterImage,
    proposal: &IsrProposal,
    refusal: &ClusterError,
) -> Option<MetadataRecord> {
    let may_pass_later = matches!(refusal, ClusterError::IneligibleReplica(_))
        && proposal.new_isr.iter().any(|(id, _)| !image.is_active(*id));
    may_pass_later.then(|| outdate_proposals(proposal.topic_id, proposal.partition))
}

/// A change that only raises the partition epoch, so that all earlier proposals are refused.
pub(super) fn outdate_proposals(topic_id: TopicId, partition: i32) -> MetadataRecord {
    MetadataRecord::from(PartitionChangeRecord {
        topic_id: topic_id.0,
        partition_id: partition,
        ..PartitionChangeRecord::default()
    })
}

/// Refuses an ISR proposal that is out of date or breaks a rule. The checks are in Kafka's order,
/// because the leader's reaction depends on which error it gets.
fn validate(
    image: &ClusterImage,
    rules: &TopicRules,
    topic: &TopicImage,
    partition: &PartitionImage,
    sender: BrokerId,
    proposal: &IsrProposal,
) -> Result<(), ClusterError> {
    let name = format!("{}-{}", topic.name, proposal.partition);
    let (leader_epoch, partition_epoch) = (partition.leader_epoch, partition.partition_epoch);
    if proposal.leader_epoch > leader_epoch || proposal.partition_epoch > partition_epoch {
        return Err(ClusterError::NotController(format!(
            "broker {sender} has {name} at leader epoch {} and partition epoch {}, but this controller has it at \
             leader epoch {leader_epoch} and partition epoch {partition_epoch}",
            proposal.leader_epoch, proposal.partition_epoch
        )));
    }
    if proposal.leader_epoch < leader_epoch {
        return Err(ClusterError::FencedLeaderEpoch(format!(
            "leader epoch of {name} is {leader_epoch}, not {}",
            proposal.leader_epoch
        )));
    }
    let invalid = |text: String| Err(ClusterError::InvalidRequest(text));
    if partition.leader != Some(sender) {
        return invalid(format!("{name} is not led by broker {sender}"));
    }
    if proposal.partition_epoch < partition_epoch {
        return Err(stale_partition_epoch(&name, proposal, partition_epoch));
    }
    let members: Vec<BrokerId> = proposal.new_isr.iter().map(|(id, _)| *id).collect();
    let mut seen = BTreeSet::new();
    let is_valid = |id: &BrokerId| partition.replicas.contains(id) && seen.insert(*id);
    if !members.iter().all(is_valid) {
        return invalid(format!("{members:?} is not a valid ISR for {name}"));
    }
    if !members.contains(&sender) {
        return invalid(format!(
            "the ISR {members:?} of {name} lacks its leader {sender}"
        ));
    }
    if proposal.recovering && members.len() > 1 {
        return invalid(format!(
            "the leader of {name} is still recovering, so no other replica can be in sync"
        ));
    }
    if proposal.recovering && !partition.recovering {
        return invalid(format!("the leader of {name} has recovered already"));
    }
    let ineligible: Vec<String> = proposal
        .new_isr
        .iter()
        .filter_map(|(id, epoch)| {
            Some(format!(
                "{id} ({})",
                why_ineligible(image, rules, *id, *epoch)?
            ))
        })
        .collect();
    if ineligible.is_empty() {
        Ok(())
    } else {
        Err(ClusterError::IneligibleReplica(format!(
            "not eligible for the ISR of {name}: {}",
            ineligible.join(", ")
        )))
    }
}

/// Why broker `id` may not be in the ISR, for the error message; `None` if it may. `epoch` is the
/// broker epoch with which it fetched.
fn why_ineligible(
    image: &ClusterImage,
    rules: &TopicRules,
    id: BrokerId,
    epoch: Option<BrokerEpoch>,
) -> Option<String> {
    let Some(broker) = image.broker(id) else {
        return Some("not registered".to_owned());
    };
    if broker.in_controlled_shutdown {
        return Some("shutting down".to_owned());
    }
    if broker.fenced {
        return Some("fenced".to_owned());
    }
    if rules.is_observer(id) {
        return Some("an observer".to_owned());
    }
    match epoch {
        Some(epoch) if epoch != broker.epoch => Some(format!(
            "fetched with broker epoch {epoch}, registered with {}",
            broker.epoch
        )),
        _ => None,
    }
}

fn stale_partition_epoch(
    name: &str,
    proposal: &IsrProposal,
    current: PartitionEpoch,
) -> ClusterError {
    ClusterError::InvalidUpdateVersion(format!(
        "partition epoch of {name} is {current}, not {}",
        proposal.partition_epoch
    ))
}
