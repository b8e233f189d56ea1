//! The settings of a topic, a group or a broker, and a broker's log directories.

use highwater_cluster::ResourceType;
use highwater_controller::authorizer::Resource;
use highwater_wire::client::requests;
use kafka_protocol::messages::{ApiKey, DescribeLogDirsRequest};
use serde::Deserialize;
use serde_json::json;

use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Result, check, only};
use crate::overview::named_broker;

/// The resource whose settings are asked for.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Owner {
    Topic(String),
    Group(String),
    Broker(String),
}

/// Every setting with its source. DescribeConfigs gives no value for a secret.
pub(crate) async fn settings(caller: &Caller<'_>, owner: Owner) -> Result {
    let (kind, name, resource, broker) = match &owner {
        Owner::Topic(name) => (
            ResourceType::Topic,
            name,
            Resource::Topic(name),
            caller.own_broker(),
        ),
        Owner::Group(name) => (
            ResourceType::Group,
            name,
            Resource::Group(name),
            caller.own_broker(),
        ),
        Owner::Broker(name) => (
            ResourceType::Broker,
            name,
            Resource::Cluster,
            named_broker(caller, name)?.id,
        ),
    };
    caller.permit(ApiKey::DescribeConfigs, resource)?;
    let request = requests::describe_configs(kind.id(), &[name], None);
    let mut result = only(caller.call(broker, request).await?.results)?;
    check(result.error_code, result.error_message.as_ref())?;
    result
        .configs
        .sort_by(|one, other| one.name.cmp(&other.name));
    let rows = result.configs.iter().map(|entry| {
        json!({
            "name": entry.name.as_str(),
            "value": entry.value.as_deref(),
            "secret": entry.is_sensitive,
            "source": source(entry.config_source),
        })
    });
    Ok(json!({"rows": Vec::from_iter(rows)}))
}

/// Kafka's `ConfigSource` in plain words.
fn source(code: i8) -> &'static str {
    match code {
        1 => "this topic",
        2 => "one broker, at run time",
        3 => "all brokers, at run time",
        4 => "the broker's start",
        5 => "default",
        8 => "this group",
        _ => "unknown",
    }
}

/// A broker's log directories with their sizes.
pub(crate) async fn log_dirs(caller: &Caller<'_>, asked: Named) -> Result {
    caller.permit(ApiKey::DescribeLogDirs, Resource::Cluster)?;
    let broker = named_broker(caller, &asked.name)?.id;
    let response = caller
        .call(broker, DescribeLogDirsRequest::default().with_topics(None))
        .await?;
    check(response.error_code, None)?;
    let rows = response.results.iter().map(|dir| {
        let logs = || dir.topics.iter().flat_map(|topic| &topic.partitions);
        json!({
            "path": dir.log_dir.as_str(),
            "error": check(dir.error_code, None).err().map(|failure| failure.text),
            "replicas": logs().count(),
            "log_bytes": logs().map(|log| log.partition_size).sum::<i64>(),
            "usable_bytes": dir.usable_bytes,
            "total_bytes": dir.total_bytes,
        })
    });
    Ok(json!({"rows": Vec::from_iter(rows)}))
}
