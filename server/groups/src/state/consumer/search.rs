//! The search for the topics that a group's regular expressions match.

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
}

impl RegexSearches {
    pub(super) fn outdate(&mut self) {
        self.metadata_offset = None;
    }
}

/// All regular expressions of a group, to be matched against all topics away from the shard's lock.
#[derive(Debug)]
pub struct RegexSearch {
    pub(super) group_id: GroupId,
    pub(super) regexes: Vec<Arc<str>>,
    pub(super) cluster: Arc<Cluster>,
}

/// The result of a [`RegexSearch`].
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
                        .filter(|name| pattern.matches(name))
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
