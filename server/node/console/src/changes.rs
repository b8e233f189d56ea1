//! What the console changes. Each change is one of Kafka's requests, sent once, and leaves a line in the log.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use highwater_cluster::topic_rules::TopicRules;
use highwater_cluster::{ClusterImage, ResourceType, TopicImage};
use highwater_controller::authorizer::Resource;
use highwater_controller::replication_defaults;
use highwater_host::{clock, random};
use highwater_storage::record_batch::RecordBatchBuilder;
use highwater_storage::{BrokerId, TopicId};
use highwater_wire::client::requests;
use highwater_wire::java::partition_of_key;
use hyper::StatusCode;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::{Request, StrBytes};
use serde::Deserialize;
use serde_json::json;
use tokio::time::timeout;

use crate::caller::Caller;
use crate::failure::{Failure, Result, check, only};
use crate::groups::{self, Group};
use crate::health;
use crate::offsets::{self, Located, Position};
use crate::records::{Encoded, NewRecord, same_topic};
use crate::schemas::is_protected;

/// What a broker is given for a change; less than the console waits, so that the broker's own error is shown.
const TIMEOUT_MS: i32 = 8000;
/// Time for a change to reach this node's metadata, from which the next page is drawn.
const METADATA_TIMEOUT: Duration = Duration::from_secs(5);
/// The longest string of the protocol.
const MAX_TEXT_BYTES: usize = i16::MAX as usize;
const ACKS_ALL: i16 = -1;

/// The `partition` and the `offset` of the record if it was written, and `warnings` if there are any.
pub(crate) async fn produce(caller: &Caller<'_>, record: NewRecord) -> Result {
    let topic = record.topic.as_str();
    caller.permit(ApiKey::Produce, Resource::Topic(topic))?;
    let image = caller.topic(topic)?;
    check_not_protected(caller, topic)?;
    same_topic(caller, topic, record.topic_id.as_deref())?;
    let Encoded {
        fields: [key, value],
        headers,
        warnings,
    } = record.encode(caller).await?;
    if record.unless_warned && !warnings.is_empty() {
        return Ok(json!({"warnings": warnings}));
    }
    let headers = headers.iter();
    let headers = Vec::from_iter(headers.map(|(name, value)| (name.as_bytes(), value.as_deref())));
    let partition = match (record.partition, &key) {
        (Some(partition), _) => partition,
        (None, Some(key)) => partition_of_key(key, image.partitions.len())
            .try_into()
            .unwrap_or_default(),
        (None, None) => any_writable_partition(caller, image),
    };
    let mut batch = RecordBatchBuilder::new();
    batch.append_with_headers(clock::now_ms(), key.as_deref(), value.as_deref(), &headers);
    let batch = batch.build().map_err(Failure::invalid)?;
    let request = requests::produce(topic, [(partition, batch)], ACKS_ALL, TIMEOUT_MS);
    let change = format!("produce a record to {topic}-{partition}");
    let response = send(caller, &change, caller.leader(topic, partition)?, request).await?;
    let written = only(only(response.responses)?.partition_responses)?;
    check_change(written.error_code, written.error_message.as_ref())?;
    let mut answer = json!({"partition": partition, "offset": written.base_offset});
    if !warnings.is_empty() {
        answer["warnings"] = warnings.into();
    }
    Ok(answer)
}

/// A random one of the partitions that take a write with `acks=all`. If there is none, the first says why it does not.
fn any_writable_partition(caller: &Caller<'_>, topic: &TopicImage) -> i32 {
    let defaults = replication_defaults(&caller.console.node.config.current());
    let rules = TopicRules::of(&caller.image, topic, &defaults);
    let answers = |leader| !health::has_failed(&caller.console.pings, leader);
    let writable = (0..).zip(&topic.partitions).filter(|(_, partition)| {
        partition.leader.is_some_and(answers) && !rules.is_under_min_isr(partition)
    });
    let writable = Vec::from_iter(writable.map(|(number, _)| number));
    let chosen = (random::u32() as usize).checked_rem(writable.len());
    chosen.map_or(0, |index| writable[index])
}

/// A topic to create; the brokers' defaults stand for what is left out.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewTopic {
    name: String,
    partitions: Option<i32>,
    replicas: Option<i16>,
    #[serde(default)]
    settings: Vec<(String, String)>,
}

pub(crate) async fn create_topic(caller: &Caller<'_>, new: NewTopic) -> Result {
    let texts = new.settings.iter().flat_map(|(name, value)| [name, value]);
    check_lengths(texts.chain([&new.name]))?;
    caller.permit(ApiKey::CreateTopics, Resource::Topic(&new.name))?;
    let topic = requests::NewTopic {
        name: &new.name,
        partitions: new.partitions,
        replication_factor: new.replicas,
        assignment: &[],
        configs: &new.settings,
    };
    let request = requests::create_topic(&topic, TIMEOUT_MS);
    let change = format!("create the topic {:?}", new.name);
    let response = send(caller, &change, caller.own_broker(), request).await?;
    let created = only(response.topics)?;
    check_change(created.error_code, created.error_message.as_ref())?;
    until_known(caller, |image| image.topic(&new.name).is_some()).await
}

fn check_lengths<'a>(mut texts: impl Iterator<Item = &'a String>) -> Result<()> {
    if texts.any(|text| text.len() > MAX_TEXT_BYTES) {
        let text = format!("A name or a value has more than {MAX_TEXT_BYTES} bytes.");
        return Err(Failure::invalid(text));
    }
    Ok(())
}

fn check_not_protected(caller: &Caller<'_>, topic: &str) -> Result<()> {
    if is_protected(caller, topic) {
        return Err(Failure::invalid(
            "This topic is internal, and no internal topic can be changed or deleted in the console.",
        ));
    }
    Ok(())
}

/// A topic as its page has shown it. The id keeps a later topic of the same name from being changed.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShownTopic {
    name: String,
    id: String,
}

impl ShownTopic {
    /// The topic's id, if the caller may change the topic by this API.
    fn permit(&self, caller: &Caller<'_>, api: ApiKey) -> Result<TopicId> {
        caller.permit(api, Resource::Topic(&self.name))?;
        let id = caller.topic(&self.name)?.id;
        check_not_protected(caller, &self.name)?;
        if id.to_string() != self.id {
            let text = "The topic has been deleted and created again since this page was loaded. Reload the page.";
            return Err(Failure::new(StatusCode::CONFLICT, text));
        }
        Ok(id)
    }
}

/// One setting of a topic. Without a value, the topic goes back to the default.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewSetting {
    topic: ShownTopic,
    name: String,
    value: Option<String>,
}

pub(crate) async fn alter_topic(caller: &Caller<'_>, new: NewSetting) -> Result {
    let NewSetting { topic, name, value } = new;
    topic.permit(caller, ApiKey::IncrementalAlterConfigs)?;
    check_lengths(value.iter().chain([&name]))?;
    let changes = [(name.as_str(), value.as_deref())];
    let resource = requests::altered_resource(ResourceType::Topic.id(), &topic.name, changes);
    let request = requests::alter_configs(vec![resource]);
    let to = value
        .as_ref()
        .map_or("its default".to_owned(), |value| format!("{value:?}"));
    let change = format!("set {name:?} of the topic {} to {to}", topic.name);
    let response = send(caller, &change, caller.own_broker(), request).await?;
    let altered = only(response.responses)?;
    check_change(altered.error_code, altered.error_message.as_ref())?;
    until_known(caller, |image| {
        image
            .topic_configs(&topic.name)
            .and_then(|configs| configs.get(&name))
            == value.as_ref()
    })
    .await
}

/// How many partitions a topic is to have in all.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewPartitions {
    topic: ShownTopic,
    count: i32,
}

pub(crate) async fn add_partitions(caller: &Caller<'_>, new: NewPartitions) -> Result {
    let NewPartitions { topic, count } = new;
    topic.permit(caller, ApiKey::CreatePartitions)?;
    let request = requests::create_partitions(&[(&topic.name, None)], count, TIMEOUT_MS);
    let change = format!("give the topic {} {count} partitions", topic.name);
    let response = send(caller, &change, caller.own_broker(), request).await?;
    let added = only(response.results)?;
    check_change(added.error_code, added.error_message.as_ref())?;
    until_known(caller, |image| {
        image.partition(&topic.name, count - 1).is_some()
    })
    .await
}

pub(crate) async fn delete_topic(caller: &Caller<'_>, shown: ShownTopic) -> Result {
    let id = shown.permit(caller, ApiKey::DeleteTopics)?;
    let request = requests::delete_topic_by_id(id.0, TIMEOUT_MS);
    let change = format!("delete the topic {}", shown.name);
    let response = send(caller, &change, caller.own_broker(), request).await?;
    let deleted = only(response.responses)?;
    check_change(deleted.error_code, deleted.error_message.as_ref())?;
    until_known(caller, |image| {
        image.topic(&shown.name).is_none_or(|topic| topic.id != id)
    })
    .await
}

/// Where a group is to go on in one partition of a topic, or in all.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Reset {
    group: String,
    topic: String,
    partition: Option<i32>,
    to: Position,
}

/// The offsets that a reset would commit, for the page to have them confirmed.
pub(crate) async fn plan_offsets(caller: &Caller<'_>, reset: Reset) -> Result {
    let group = idle_group(caller, &reset.group, &reset.topic).await?;
    let topic: Arc<str> = reset.topic.into();
    let located =
        offsets::locate(caller, &topic, reset.partition, reset.to, &BTreeMap::new()).await?;
    let rows = located.into_iter().map(|(partition, located)| {
        let committed = group.committed.get(&(Arc::clone(&topic), partition));
        let Located { offset, outside, .. } = located?;
        Ok(json!({"partition": partition, "committed": committed, "offset": offset, "outside": outside}))
    });
    Ok(json!({"rows": rows.collect::<Result<Vec<_>>>()?}))
}

/// The offsets that were confirmed, by partition.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Plan {
    group: String,
    topic: String,
    offsets: BTreeMap<i32, i64>,
}

pub(crate) async fn reset_offsets(caller: &Caller<'_>, plan: Plan) -> Result {
    let group = idle_group(caller, &plan.group, &plan.topic).await?;
    let topic = caller.topic(&plan.topic)?;
    let change = format!(
        "reset the group {:?} in {} to {:?}",
        plan.group, plan.topic, plan.offsets
    );
    for (&partition, &offset) in &plan.offsets {
        if topic.partition(partition).is_none() || offset < 0 {
            return Err(Failure::invalid(format!(
                "There is no offset {offset} in {}-{partition}.",
                plan.topic
            )));
        }
    }
    let offsets = plan.offsets.iter();
    let offsets = Vec::from_iter(offsets.map(|(index, offset)| (&*plan.topic, *index, *offset)));
    if group.is_share_group() {
        let request = requests::alter_share_offsets(&plan.group, offsets);
        let response = send(caller, &change, group.coordinator(), request).await?;
        check_change(response.error_code, response.error_message.as_ref())?;
        for partition in response.responses.iter().flat_map(|it| &it.partitions) {
            check_change(partition.error_code, partition.error_message.as_ref())?;
        }
    } else {
        // Without a generation, the coordinator refuses the commit if a member has joined meanwhile.
        let request = requests::commit_offsets(&plan.group, offsets);
        let response = send(caller, &change, group.coordinator(), request).await?;
        for partition in response.topics.iter().flat_map(|it| &it.partitions) {
            check_change(partition.error_code, None)?;
        }
    }
    Ok(json!({}))
}

/// The group, if the caller may commit for it and no member would overwrite that. AlterShareGroupOffsets needs the same
/// rights as OffsetCommit.
async fn idle_group(caller: &Caller<'_>, group: &str, topic: &str) -> Result<Group> {
    caller.permit(ApiKey::OffsetCommit, Resource::Group(group))?;
    caller.permit(ApiKey::OffsetCommit, Resource::Topic(topic))?;
    let group = groups::named(&Caller::of_node(caller.console), group).await?;
    if group.has_members() {
        Err(Failure::new(
            StatusCode::CONFLICT,
            "The group has members. Stop its consumers first.",
        ))
    } else {
        Ok(group)
    }
}

/// Logs a change and sends its request. The log line comes first, because the call is dropped when its browser hangs
/// up, while the change is made all the same.
async fn send<R: Request>(
    caller: &Caller<'_>,
    change: &str,
    broker: BrokerId,
    request: R,
) -> Result<R::Response> {
    tracing::info!(browser = %caller.address(), "the console asks broker {broker} to {change}");
    caller.call(broker, request).await.map_err(in_doubt)
}

fn check_change(code: i16, message: Option<&StrBytes>) -> Result<()> {
    check(code, message).map_err(|failure| match ResponseError::try_from_code(code) {
        Some(
            ResponseError::RequestTimedOut
            | ResponseError::NotEnoughReplicasAfterAppend
            | ResponseError::CoordinatorNotAvailable,
        ) => in_doubt(failure),
        _ => failure,
    })
}

fn in_doubt(failure: Failure) -> Failure {
    let text = failure.text.trim_end_matches('.');
    Failure::unavailable(format!("{text}. The change may still have been applied."))
}

/// Waits until this node's metadata have a change that the controller has made. The change holds whether they do or not.
async fn until_known(caller: &Caller<'_>, is_known: impl Fn(&ClusterImage) -> bool) -> Result {
    let publisher = caller.console.node.controller.publisher();
    Ok(json!({"known_here": timeout(METADATA_TIMEOUT, publisher.wait_for(is_known)).await.is_ok()}))
}
