//! The assignors of the broker: from subscriptions and the previous target to the next. As in Kafka, neither looks at
//! racks.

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
    /// Its last target.
    pub(super) previous: &'a Partitions,
}

/// The target of each member. They are given in the order of their ids.
pub(super) fn assign(assignor: ServerAssignor, members: &[Subscriber<'_>]) -> Vec<Partitions> {
    match assignor {
        ServerAssignor::Uniform => uniform::assign(members),
        ServerAssignor::Range => range::assign(members),
    }
}

/// Each topic with its number of partitions and the places of its subscribers, in this order.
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
