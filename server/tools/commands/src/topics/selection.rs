//! The topics that the options select.

use anyhow::{Result, bail};
use highwater_cluster::topic_name::is_internal;
use highwater_cluster_client::admin::{Cluster, TopicListing};

use super::arguments::TopicsArguments;
use crate::patterns::TopicPattern;

/// The topics that `--topic` and `--exclude-internal` select, by name.
pub(super) async fn chosen(
    arguments: &TopicsArguments,
    cluster: &Cluster,
) -> Result<Vec<TopicListing>> {
    let pattern = arguments.topic.as_deref().map(TopicPattern::new);
    let pattern = pattern.transpose()?;
    let mut topics = cluster.list_topics().await?;
    topics.retain(|topic| {
        let is_wanted = pattern
            .as_ref()
            .is_none_or(|pattern| pattern.matches(&topic.name));
        is_wanted && !(arguments.exclude_internal && is_internal(&topic.name))
    });
    Ok(topics)
}

/// Like [`chosen`], but fails if `--topic` matches no topic, unless `--if-exists` is given.
pub(super) async fn existing(
    arguments: &TopicsArguments,
    cluster: &Cluster,
) -> Result<Vec<TopicListing>> {
    let topics = chosen(arguments, cluster).await?;
    match arguments.topic.as_deref() {
        Some(topic) if topics.is_empty() && !topic.is_empty() && !arguments.if_exists => {
            bail!("Topic '{topic}' does not exist as expected")
        }
        _ => Ok(topics),
    }
}
