//! The server-side assignors, which compute the next target assignment from the subscriptions and the previous target.
//! As in Kafka, neither is rack-aware.

mod range;
mod uniform;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_config::settings::ServerAssignor;
use uuid::Uuid;

use crate::ids::Partitions;

/// Topics that exist, with their number of partitions.
pub(super) type Topics = BTreeMap<Uuid, i32>;

/// A member, for an assignor.
pub(super) struct Subscriber<'a> {
    pub(super) instance_id: Option<&'a str>,
    pub(super) topics: Arc<Topics>,
    /// The member's previous target assignment.
    pub(super) previous: &'a Partitions,
}

/// Computes each member's target assignment. `members` must be sorted by member id.
pub(super) fn assign(assignor: ServerAssignor, members: &[Subscriber<'_>]) -> Vec<Partitions> {
    match assignor {
        ServerAssignor::Uniform => uniform::assign(members),
        ServerAssignor::Range => range::assign(members),
    }
}

/// Returns each topic's partition count and its subscribers, as indexes into `members` in the given `order`.
fn subscribers_by_topic(
    members: &[Subscriber<'_>],
    order: impl IntoIterator<Item = usize>,
) -> BTreeMap<Uuid, (i32, Vec<usize>)> {
    let mut topics: BTreeMap<_, (_, Vec<_>)> = BTreeMap::new();
    for place in order {
        for (topic_id, partitions) in members[place].topics.iter() {
            let (_, subscribers) = topics.entry(*topic_id).or_insert((*partitions, Vec::new()));
            subscribers.push(place);
        }
    }
    topics
}
