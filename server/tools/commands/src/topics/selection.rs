//! The topics that the options select.

use anyhow::{Result, bail};
use highwater_cluster::topic_name::is_internal;
use highwater_cluster_client::admin::{Cluster, TopicListing};
use highwater_subjects::TOPIC as SCHEMAS_TOPIC;
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::error::{fail_at_end, warn};
use highwater_tool_basics::patterns::TopicPattern;

use super::arguments::TopicsArguments;

/// The topics that `--topic` and `--exclude-internal` select, by name.
pub(super) async fn chosen(
    arguments: &TopicsArguments,
    cluster: &Cluster,
) -> Result<Vec<TopicListing>> {
    let (topics, missing) = select(arguments, cluster.list_topics().await?)?;
    missing.iter().for_each(Missing::warn);
    Ok(topics)
}

/// Like [`chosen`], but fails if `--topic` matches no topic or names one that is missing, unless `--if-exists` is given.
pub(super) async fn existing(
    arguments: &TopicsArguments,
    cluster: &Cluster,
) -> Result<Vec<TopicListing>> {
    existing_among(arguments, cluster.list_topics().await?)
}

/// Like [`existing`], but a topic that holds the cluster's own state or the schemas is selected only by its exact name.
pub(super) async fn to_change(
    arguments: &TopicsArguments,
    cluster: &Cluster,
) -> Result<Vec<TopicListing>> {
    let raw = arguments.topic.as_deref().unwrap_or_default();
    let pattern = TopicPattern::with_exact_names(raw)?;
    let mut topics = cluster.list_topics().await?;
    topics.retain(|TopicListing { name, .. }| {
        let is_spared =
            (is_internal(name) || name == SCHEMAS_TOPIC) && !pattern.names().contains(name);
        if is_spared && pattern.matches(name) {
            warn(&format!(
                "Skipped the internal topic {name}, which only its exact name selects."
            ));
        }
        !is_spared
    });
    existing_among(arguments, topics)
}

fn existing_among(
    arguments: &TopicsArguments,
    all: Vec<TopicListing>,
) -> Result<Vec<TopicListing>> {
    let (topics, missing) = select(arguments, all)?;
    match arguments.topic.as_deref() {
        Some("") if arguments.style == Style::Kafka => {}
        Some(topic) if topics.is_empty() && !arguments.if_exists => {
            let advice = String::from_iter(missing.iter().filter_map(Missing::advice));
            bail!("Topic '{topic}' does not exist as expected{advice}")
        }
        _ => missing.iter().for_each(Missing::warn),
    }
    if !missing.is_empty() && !arguments.if_exists {
        fail_at_end();
    }
    Ok(topics)
}

fn select(
    arguments: &TopicsArguments,
    mut topics: Vec<TopicListing>,
) -> Result<(Vec<TopicListing>, Vec<Missing>)> {
    // Kafka's tool always reads a regular expression, and so deletes `pay-eu` along with `pay.eu`.
    let takes_names = arguments.style == Style::Short || arguments.delete || arguments.alter;
    let read = if takes_names {
        TopicPattern::with_exact_names
    } else {
        TopicPattern::new
    };
    let mut missing = Vec::new();
    if let Some(pattern) = arguments.topic.as_deref().map(read).transpose()? {
        for name in pattern.names() {
            if topics.iter().all(|topic| topic.name != *name) {
                missing.push(Missing::among(&topics, name)?);
            }
        }
        topics.retain(|topic| pattern.matches(&topic.name));
    }
    topics.retain(|topic| !(arguments.exclude_internal && is_internal(&topic.name)));
    Ok((topics, missing))
}

/// A name that no topic has, which a list of several names would otherwise hide.
struct Missing {
    name: String,
    /// A topic that the name matches as a regular expression.
    similar: Option<String>,
}

impl Missing {
    fn among(topics: &[TopicListing], name: &str) -> Result<Self> {
        let pattern = TopicPattern::new(name)?;
        let similar = topics.iter().find(|topic| pattern.matches(&topic.name));
        Ok(Self {
            name: name.to_owned(),
            similar: similar.map(|topic| topic.name.clone()),
        })
    }

    /// A sentence to append to one that lacks its full stop.
    fn advice(&self) -> Option<String> {
        let (name, similar) = (&self.name, self.similar.as_ref()?);
        Some(format!(
            ". For a regular expression that matches {similar}, write '({name})'"
        ))
    }

    fn warn(&self) {
        let advice = self.advice().unwrap_or_default();
        warn(&format!("No topic is named {}{advice}.", self.name));
    }
}
