//! Has the missing repartition topics and changelogs of a Streams group made, in the name of a member.

use std::time::Duration;

use highwater_controller::authorizer::{Authorizer, Purpose, Resource};
use highwater_groups::state::TopicInfo;
use highwater_network::RequestContext;
use highwater_peer::auto_topics::AutoTopicCreation;
use highwater_replication::cluster::ClusterError;
use highwater_replication::cluster::error::MAX_RECORDS_PER_USER_OP;
use kafka_protocol::messages::TopicName;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};

use crate::api::coordinator_answer::text;
use crate::api::topics::mutation_quota;

/// The topics that one heartbeat looks at. The others have their turn once these exist.
const MAX_TOPICS: usize = 1_000;
/// The topics that a status names.
const MAX_NAMED: usize = 3;

/// Begins to make `missing`, and does not wait. Returns what the status about missing internal topics shall have
/// appended: why they are not being made, or nothing.
pub(super) fn make_missing(
    auto_topics: &AutoTopicCreation,
    authorizer: &Authorizer,
    ctx: &RequestContext,
    missing: &[TopicInfo],
    heartbeat_interval_ms: i32,
) -> String {
    let missing = || missing.iter().take(MAX_TOPICS);
    let denied = missing().filter(|topic| {
        let resource = Resource::Topic(&topic.name);
        authorizer
            .require(ctx, Purpose::AutoCreate, resource)
            .is_err()
    });
    if let Some(names) = summary(denied.map(|topic| topic.name.to_string())) {
        return format!("; Unauthorized to CREATE on topics {names}.");
    }
    let (mut batch, mut records, mut throttled) = (Vec::new(), 0, None);
    for topic in missing().filter(|topic| auto_topics.is_due(&topic.name)) {
        // Besides the topic's own, `min.insync.replicas` brings a record that clears the ELR.
        records += 2 + topic.topic_configs.len() + topic.partitions.unsigned_abs() as usize;
        // The controller would refuse the whole request. A topic that is too large alone is told so.
        if records > MAX_RECORDS_PER_USER_OP && !batch.is_empty() {
            break;
        }
        if !mutation_quota::admits_automatic(ctx, topic.partitions) {
            let reason = ClusterError::ThrottlingQuotaExceeded;
            throttled = Some(format!("{} ({reason})", topic.name));
            break;
        }
        batch.push(creatable(topic));
    }
    if !batch.is_empty() {
        let rest = Duration::from_millis(heartbeat_interval_ms.unsigned_abs().into());
        auto_topics.create_described(batch, rest);
    }
    let failed = missing().filter_map(|topic| {
        let reason = auto_topics.last_error(&topic.name)?;
        Some(format!("{} ({reason})", topic.name))
    });
    summary(failed.chain(throttled))
        .map(|reasons| format!("; Creation failed: {reasons}."))
        .unwrap_or_default()
}

fn creatable(topic: &TopicInfo) -> CreatableTopic {
    let configs = topic.topic_configs.iter().map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name(text(key))
            .with_value(Some(text(value)))
    });
    CreatableTopic::default()
        .with_name(TopicName(text(&topic.name)))
        .with_num_partitions(topic.partitions)
        .with_replication_factor(match topic.replication_factor {
            0 => -1,
            replicas => replicas,
        })
        .with_configs(configs.collect())
}

/// The first few, and how many more there are; `None` for none.
fn summary(mut items: impl Iterator<Item = String>) -> Option<String> {
    let first = Vec::from_iter(items.by_ref().take(MAX_NAMED)).join(", ");
    match items.count() {
        0 => (!first.is_empty()).then_some(first),
        more => Some(format!("{first} and {more} more")),
    }
}
