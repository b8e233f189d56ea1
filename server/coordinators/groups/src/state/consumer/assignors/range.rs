//! `range`: each topic is cut into runs of partitions, one for each subscriber.
//!
//! Topics of equal size and with the same subscribers are co-partitioned. Static members come first, in the order of
//! their instance ids, so that they keep their runs under a new member id.

use super::{Subscriber, subscribers_by_topic};
use crate::ids::Partitions;

pub(super) fn assign(members: &[Subscriber<'_>]) -> Vec<Partitions> {
    let mut order = Vec::from_iter(0..members.len());
    order.sort_by_key(|place| {
        let instance_id = members[*place].instance_id;
        (instance_id.is_none(), instance_id)
    });
    let mut targets = vec![Partitions::new(); members.len()];
    for (topic_id, (partitions, subscribers)) in subscribers_by_topic(members, order) {
        let count = subscribers.len();
        let (share, rest) = (partitions as usize / count, partitions as usize % count);
        let mut left = (0..partitions).map(|index| (topic_id, index));
        for (rank, place) in subscribers.into_iter().enumerate() {
            targets[place].extend(left.by_ref().take(share + usize::from(rank < rest)));
        }
    }
    targets
}
