//! Applying the entries of `create.topics` to topics that exist already.

use std::time::Duration;

use highwater_config::InitialTopic;
use highwater_diagnosis::text::shell_word;
use highwater_replication::cluster::{
    ClusterImage, ConfigMap, ResourceType, TopicImage, automatic_min_isr,
};
use highwater_storage::LogConfig;
use highwater_wire::kafka_names::error_text;
use highwater_wire::strings::text;
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use tokio::time::timeout;

use crate::node::Broker;

/// How long a change may take to reach this broker's metadata.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Gives each existing topic the settings of its entry that it does not set itself, and waits until this node's
/// metadata has them.
///
/// # Errors
/// When they could remove records, in which case no topic is changed, or when the controller does not take them.
pub(super) async fn apply_to_existing_topics(broker: &Broker) -> Result<(), String> {
    let (image, config) = (broker.image(), broker.config.current());
    let mut changes = Vec::new();
    for entry in broker.config.static_config().initial_topics() {
        let Some(topic) = image.topic(&entry.name) else {
            continue;
        };
        let own = own_settings(&image, topic);
        let mut missing = entry.settings.clone();
        missing.retain(|key, _| !own.contains_key(key));
        let mut all = own.clone();
        all.extend(missing.clone());
        let [before, after] =
            [&own, &all].map(|it| LogConfig::from_stored(&config.topic_defaults, it));
        if after.removes_more_than(&before) || expires_by_timestamps(broker, topic, &before, &after)
        {
            return Err(entry.refusal(format!(
                "the topic exists, and these settings could remove records from it. If that is meant, start without \
                 them, and run: {}",
                command(&entry.name, &missing)
            )));
        }
        all.extend(entry.settings.clone());
        if after.removes_more_than(&LogConfig::from_stored(&config.topic_defaults, &all)) {
            let command = command(&entry.name, &entry.settings);
            let reason =
                format!("the topic's own settings keep less, and stay. To replace them: {command}");
            tracing::warn!("{}", entry.refusal(reason));
        }
        if !missing.is_empty() {
            changes.push((entry, missing));
        }
    }
    for (entry, settings) in changes {
        let refusal = |reason| entry.refusal(format!("cannot change the existing topic: {reason}"));
        alter(broker, entry, &settings).await.map_err(refusal)?;
    }
    Ok(())
}

/// Whether the topic may have records that are kept only because their age counts from their arrival, which even a
/// longer retention ends. A log on another broker may, also if this one has a replica, which can be behind.
fn expires_by_timestamps(
    broker: &Broker,
    topic: &TopicImage,
    before: &LogConfig,
    after: &LogConfig,
) -> bool {
    let now_ms = broker.now_ms();
    let has_copies = topic.partitions.iter().any(|it| it.replicas.len() > 1);
    let may_expire = |index| match broker.replicas.partition(&topic.name, index) {
        Ok(it) if !has_copies => {
            it.log().would_expire(after, now_ms) && !it.log().would_expire(before, now_ms)
        }
        _ => after.cleanup_policy.delete && after.retention_ms >= 0,
    };
    before.ages_from_arrival
        && !after.ages_from_arrival
        && (0..).take(topic.partitions.len()).any(may_expire)
}

/// What users have set on `topic`.
fn own_settings(image: &ClusterImage, topic: &TopicImage) -> ConfigMap {
    let stored = image.topic_configs(&topic.name);
    let mut own = stored.map(|it| ConfigMap::clone(it)).unwrap_or_default();
    if automatic_min_isr::is_of_rule(image, topic) {
        own.remove("min.insync.replicas");
    }
    own
}

fn command(topic: &str, settings: &ConfigMap) -> String {
    let settings = settings.iter().map(|(key, value)| {
        if value.contains(',') {
            format!("{key}=[{value}]")
        } else {
            format!("{key}={value}")
        }
    });
    format!(
        "highwater configs --bootstrap-server HOST:PORT --alter --topic {topic} --add-config {}",
        shell_word(&Vec::from_iter(settings).join(","))
    )
}

async fn alter(broker: &Broker, entry: &InitialTopic, settings: &ConfigMap) -> Result<(), String> {
    let configs = settings.iter().map(|(key, value)| {
        AlterableConfig::default()
            .with_name(text(key))
            .with_value(Some(text(value)))
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(ResourceType::Topic.id())
        .with_resource_name(text(&entry.name))
        .with_configs(configs.collect());
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response = broker.forwarding.call(&request).await;
    let response = response.map_err(|error| error.to_string())?;
    if let Some(refused) = response.responses.iter().find(|it| it.error_code != 0) {
        let message = refused.error_message.as_deref();
        return Err(message.map_or_else(|| error_text(refused.error_code), str::to_owned));
    }
    let has_arrived = |image: &ClusterImage| {
        image.topic(&entry.name).is_none_or(|topic| {
            let own = own_settings(image, topic);
            settings.keys().all(|key| own.contains_key(key))
        })
    };
    let arrival = broker.controller.publisher().wait_for(has_arrived);
    let arrived = timeout(TIMEOUT, arrival).await;
    arrived
        .map(drop)
        .map_err(|_| "the change does not arrive in this broker's metadata".to_owned())
}
