//! The search for the topics that a group's regular expressions match.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use highwater_wire::re2::Pattern;

use crate::ids::GroupId;
use crate::records::consumer::TopicNames;
use crate::state::cluster::Cluster;

/// A group's searches since it was loaded.
#[derive(Debug, Default)]
pub(super) struct RegexSearches {
    pub(super) is_running: bool,
    /// When the last one ended, on the monotonic clock.
    pub(super) ended_at_ms: Option<i64>,
    /// The offset of the metadata that the stored results stand for.
    pub(super) metadata_offset: Option<i64>,
    /// Expressions whose last results were too large to be stored.
    pub(super) given_up: BTreeSet<Arc<str>>,
}

impl RegexSearches {
    pub(super) fn outdate(&mut self) {
        self.metadata_offset = None;
    }

    /// The expression is not searched for again as long as the result would be that of `metadata_offset`.
    pub(super) fn give_up(&mut self, regex: &Arc<str>, metadata_offset: i64) {
        self.given_up.insert(regex.clone());
        self.metadata_offset = Some(metadata_offset);
    }
}

/// The topics that a member may know of; by default all.
#[derive(Clone, Default)]
pub struct VisibleTopics(Option<Arc<IsVisible>>);

type IsVisible = dyn Fn(&str) -> bool + Send + Sync;

impl VisibleTopics {
    /// Only those whose name passes. It is asked during a search, away from the shard's lock.
    pub fn only(is_visible: impl Fn(&str) -> bool + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(is_visible)))
    }

    fn contains(&self, topic: &str) -> bool {
        self.0.as_ref().is_none_or(|is_visible| is_visible(topic))
    }
}

impl fmt::Debug for VisibleTopics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "some" } else { "all" })
    }
}

/// All regular expressions of a group, to be matched against all topics away from the shard's lock.
#[derive(Debug)]
pub struct RegexSearch {
    pub(super) group_id: GroupId,
    pub(super) regexes: Vec<Arc<str>>,
    pub(super) cluster: Arc<Cluster>,
    /// The topics that the member may see whose heartbeat began the search. They count for the whole group, as in
    /// Apache Kafka.
    pub(super) visible: VisibleTopics,
}

#[derive(Debug)]
pub struct RegexMatches {
    pub(super) group_id: GroupId,
    pub(super) topics: Vec<(Arc<str>, TopicNames)>,
    pub(super) metadata_offset: i64,
}

impl RegexSearch {
    /// Takes time in proportion to the expressions times the names of all topics.
    pub fn run(self) -> RegexMatches {
        let image = &self.cluster.image;
        let search = |regex: Arc<str>| {
            let topics = match Pattern::new(&regex) {
                Ok(pattern) => {
                    let names = image.topics().map(|topic| &topic.name);
                    names
                        .filter(|name| pattern.matches(name) && self.visible.contains(name))
                        .cloned()
                        .collect()
                }
                Err(error) => {
                    tracing::warn!(
                        group = &*self.group_id,
                        regex = &*regex,
                        %error,
                        "a stored regular expression cannot be used and matches no topic"
                    );
                    TopicNames::new()
                }
            };
            (regex, topics)
        };
        RegexMatches {
            topics: self.regexes.into_iter().map(search).collect(),
            metadata_offset: image.offset(),
            group_id: self.group_id,
        }
    }
}
