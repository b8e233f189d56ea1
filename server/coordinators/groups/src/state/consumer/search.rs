//! The search for the topics that a group's regular expressions match.
//!
//! Expressions come from clients, so they must match in linear time, and Java clients expect them to mean what they
//! mean in RE2/J. They are therefore translated from RE2's syntax and run by the `regex` crates.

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
    /// When the last search ended, on the monotonic clock.
    pub(super) ended_at_ms: Option<i64>,
    /// The metadata offset at which the stored results were computed.
    pub(super) metadata_offset: Option<i64>,
    /// Expressions whose last results were too large to be stored.
    pub(super) given_up: BTreeSet<Arc<str>>,
}

impl RegexSearches {
    pub(super) fn outdate(&mut self) {
        self.metadata_offset = None;
    }

    /// Stops searching for `regex` for as long as the result would be the same as at `metadata_offset`.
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
    /// Restricts the topics to those that `is_visible` accepts. It is called during a search, outside the shard's lock.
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
    /// The topics visible to the member whose heartbeat started the search. As in Apache Kafka, they apply to the whole
    /// group.
    pub(super) visible: VisibleTopics,
}

#[derive(Debug)]
pub struct RegexMatches {
    pub(super) group_id: GroupId,
    pub(super) topics: Vec<(Arc<str>, TopicNames)>,
    pub(super) metadata_offset: i64,
}

impl RegexSearch {
    /// Matches every expression against every topic name, so the time grows with the product of the two.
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
