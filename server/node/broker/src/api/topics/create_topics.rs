//! CreateTopics.

use std::collections::HashMap;
use std::sync::Arc;

use highwater_controller::authorizer::{Purpose, Resource};
use highwater_controller::{ServerConfigRules, topic_defaults};
use highwater_diagnosis::About;
use highwater_network::{ListenerKind, RequestContext};
use highwater_replication::cluster::create_topics::{CreatedTopic, NewTopic, create_topics};
use highwater_replication::cluster::lowered::Wanted;
use highwater_replication::cluster::{
    ClusterImage, ConfigMap, MetadataRecord, automatic_factor, automatic_min_isr, topic_name,
};
use highwater_storage::TopicId;
use highwater_storage::tags::WANTED_TAG;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::create_topics_response::{
    CreatableTopicConfigs, CreatableTopicResult,
};
use kafka_protocol::messages::{CreateTopicsRequest, CreateTopicsResponse, TopicName};
use kafka_protocol::protocol::StrBytes;

use super::authorization::take_denied;
use super::mutation_quota;
use crate::api::config_entries::topic_config_entries;
use crate::api::coordinator_answer::text;
use crate::api::metadata_change::{submit_within, unless_validating, until_hosted};
use crate::api::refusal::{Refusable, Refusal, outcome_for};
use crate::node::ClusterPart;

/// From this version on the response reports what the topic got.
const DETAILS_FROM: i16 = 5;
/// From this version on THROTTLING_QUOTA_EXCEEDED is known to clients.
const QUOTA_REFUSALS_FROM: i16 = 6;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &CreateTopicsRequest,
) -> Result<CreateTopicsResponse, Refusal> {
    let mut topics: Vec<NewTopic> = request.topics.iter().map(new_topic).collect();
    let denied = take_denied(
        &part.authorizer,
        &mut topics,
        |topic| topic.name.clone(),
        |topic| {
            // The rules refuse that one to everybody.
            let name =
                Some(&topic.name).filter(|name| *name != topic_name::CLUSTER_METADATA_TOPIC)?;
            let checked = part.authorizer.check(ctx, Resource::Topic(name));
            Some((name.clone(), checked.err()?))
        },
    );
    let topics: Arc<[NewTopic]> = topics.into();
    let (requested, validate_only) = (topics.clone(), request.validate_only);
    let config = Arc::clone(&part.config);
    // No broker can join a node without a controller listener.
    let may_grow = !config.current().controller_listeners.is_empty()
        && !config.is_set_at_start("default.replication.factor");
    let rules = ServerConfigRules::new(part.config.clone());
    let mut admit = mutation_quota::admitter(ctx, QUOTA_REFUSALS_FROM);
    let lowered = lowered_topics(ctx, request);
    let submitted = submit_within(part, ctx, request.timeout_ms, move |image| {
        let (defaults, new_id) = (topic_defaults(&config, image), &mut TopicId::random);
        let (mut records, results) =
            create_topics(image, &requested, defaults, &rules, new_id, &mut admit)?;
        let (requested, mut minimums) = (by_name(&requested), HashMap::new());
        for (name, result) in &results {
            if let (Some(topic), Ok(created)) = (requested.get(name.as_str()), result) {
                let of_rule = automatic_factor::wanted(image, topic, created).filter(|_| may_grow);
                let wanted = lowered.get(name).copied().or(of_rule);
                records.extend(wanted.map(|wanted| wanted.note(created)));
                let minimum = automatic_min_isr::of_new_topic(image, topic, created);
                if let Some(MetadataRecord::Config(set)) = minimum.first() {
                    minimums.insert(name.clone(), set.clone());
                }
                records.extend(minimum);
            }
        }
        unless_validating(validate_only, Ok((records, (results, minimums))))
    });
    let (results, mut minimums) = submitted.await?;
    let names = results.iter().map(|(name, _)| &**name);
    until_hosted(part, ctx, request.timeout_ms, names.collect()).await;
    let errors = results
        .iter()
        .filter_map(|(_, result)| result.as_ref().err());
    let throttle_ms = mutation_quota::throttle(ctx, QUOTA_REFUSALS_FROM, errors);
    let image = part.controller.committed().image();
    let by_name = by_name(&topics);
    let responses = results.into_iter().map(|(name, result)| match result {
        Ok(created) => {
            let mut configs = configs_of(by_name.get(name.as_str()));
            configs.extend(
                minimums
                    .remove(&name)
                    .and_then(|set| Some((set.name, set.value?))),
            );
            created_topic(part, ctx, &image, name, &created, &configs)
        }
        // A request that only validates asks a question, and leaves no topic missing.
        Err(error) if validate_only => {
            failed_topic(&name, outcome_for(ctx, About::default, Some(error)))
        }
        Err(error) => failed_topic(&name, outcome_for(ctx, || About::topic(&name), Some(error))),
    });
    let denied = denied.into_iter().map(|(name, error)| {
        let refusal = Refusal::new(error, "Authorization failed.");
        failed_topic(
            &name,
            outcome_for(ctx, || About::topic(&name), Some(refusal)),
        )
    });
    Ok(CreateTopicsResponse::default()
        .with_throttle_time_ms(throttle_ms)
        .with_topics(responses.chain(denied).collect()))
}

fn by_name(topics: &[NewTopic]) -> HashMap<&str, &NewTopic> {
    HashMap::from_iter(topics.iter().map(|topic| (topic.name.as_str(), topic)))
}

/// The topics for which a broker would ask for more replicas if there were more brokers. A client's request has none,
/// whether it was forwarded or not.
fn lowered_topics(ctx: &RequestContext, request: &CreateTopicsRequest) -> HashMap<String, Wanted> {
    if ctx.listener.kind != ListenerKind::Controller || ctx.not_controller.is_some() {
        return HashMap::new();
    }
    let lowered = request.topics.iter().filter_map(|topic| {
        let field = topic.unknown_tagged_fields.get(&WANTED_TAG)?;
        let wanted = Wanted::parse(std::str::from_utf8(field).ok()?)?;
        Some((topic.name.to_string(), wanted))
    });
    lowered.collect()
}

fn new_topic(topic: &CreatableTopic) -> NewTopic {
    let assignment = topic.assignments.iter().map(|assignment| {
        let brokers = assignment.broker_ids.iter().map(|id| id.0);
        (assignment.partition_index, brokers.collect())
    });
    let configs = topic.configs.iter().map(|config| {
        let value = config.value.as_deref().map(str::to_owned);
        (config.name.to_string(), value)
    });
    NewTopic {
        name: topic.name.to_string(),
        num_partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: assignment.collect(),
        configs: configs.collect(),
    }
}

/// The configurations that the request gave a topic.
fn configs_of(topic: Option<&&NewTopic>) -> ConfigMap {
    let configs = topic.into_iter().flat_map(|topic| &topic.configs);
    configs
        .filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
        .collect()
}

fn created_topic(
    part: &ClusterPart,
    ctx: &RequestContext,
    image: &ClusterImage,
    name: String,
    created: &CreatedTopic,
    configs: &ConfigMap,
) -> CreatableTopicResult {
    let mut result = CreatableTopicResult::default()
        .with_name(TopicName(name.into()))
        .with_topic_id(created.topic_id.0)
        .with_error_message(None)
        .with_configs(None);
    if ctx.api_version < DETAILS_FROM {
        return result;
    }
    if !part
        .authorizer
        .permits(ctx, Purpose::See, Resource::Topic(&result.name))
    {
        result.configs = Some(Vec::new());
        result.topic_config_error_code = ResponseError::TopicAuthorizationFailed.code();
    } else {
        let entries = topic_config_entries(part, image, configs, &[])
            .into_iter()
            .map(|entry| {
                CreatableTopicConfigs::default()
                    .with_name(StrBytes::from_static_str(entry.name))
                    .with_value(Some(StrBytes::from_string(entry.value)))
                    .with_config_source(entry.source)
            });
        result.configs = Some(entries.collect());
        result.num_partitions = created.num_partitions;
        result.replication_factor = created.replication_factor;
    }
    result
}

fn failed_topic(name: &str, (code, message): (i16, Option<StrBytes>)) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(text(name).into())
        .with_error_code(code)
        .with_error_message(message)
}

impl Refusable for CreateTopicsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> CreateTopicsResponse {
        let topics = self.topics.iter();
        let results = topics.map(|topic| failed_topic(&topic.name, refusal.fields()));
        CreateTopicsResponse::default().with_topics(results.collect())
    }

    fn entries(&self) -> usize {
        self.topics.len()
    }
}
