//! How a leader knows a marker that its sender has given up.
//!
//! A coordinator cannot wait for ever for a request that has no answer, and in version 1 of the protocol the marker in it
//! would end the producer's next transaction. So such markers carry a stamp, in a tagged field that other brokers pass
//! over. The marker that was written in its place went either to a later leader, and then the stamp's leader epoch is
//! outdated, or to the same one, and then that has seen a later round of the sender.
//!
//! The stamp holds the leader epoch and the sender's attempt. A timeout cannot replace it, because a request that got
//! no response may still arrive after any wait. In version 1, nothing else lets a leader tell two transactions of one
//! producer epoch apart.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};
use highwater_storage::LeaderEpoch;
use highwater_wire::messages::Opaque;
use highwater_wire::messages::write_txn_markers_request::WritableTxnMarkerTopic;
use parking_lot::Mutex;
use uuid::Uuid;

/// Each start of a broker is another sender.
const MAX_SENDERS: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stamp {
    pub(super) sender: Uuid,
    /// Rises whenever a request of the sender ends without an answer.
    pub(super) round: u64,
    /// Of the partition, as the sender knows it.
    pub(super) leader_epoch: LeaderEpoch,
}

impl Stamp {
    pub(super) fn put_on(self, topic: &mut WritableTxnMarkerTopic) {
        let mut bytes = Vec::new();
        bytes.put_u128(self.sender.as_u128());
        bytes.put_u64(self.round);
        bytes.put_i32(self.leader_epoch.0);
        topic.stamp = Some(Opaque(Bytes::from(bytes)));
    }

    pub(super) fn of(topic: &WritableTxnMarkerTopic) -> Option<Self> {
        let mut bytes = &topic.stamp.as_ref()?.0[..];
        Some(Stamp {
            sender: Uuid::from_u128(bytes.try_get_u128().ok()?),
            round: bytes.try_get_u64().ok()?,
            leader_epoch: LeaderEpoch(bytes.try_get_i32().ok()?),
        })
    }
}

/// The latest round of each sender that has reached this broker.
#[derive(Default)]
pub(super) struct Rounds(Mutex<BTreeMap<Uuid, u64>>);

impl Rounds {
    /// Whether the marker may have been given up, for a broker that has led its partition since this epoch. If it was
    /// not, its sender tries again with a new stamp.
    pub(super) fn is_outdated(&self, stamp: Stamp, led_since: LeaderEpoch) -> bool {
        let mut rounds = self.0.lock();
        if rounds.len() == MAX_SENDERS && !rounds.contains_key(&stamp.sender) {
            rounds.pop_first();
        }
        let latest = rounds.entry(stamp.sender).or_default();
        *latest = stamp.round.max(*latest);
        stamp.round < *latest || stamp.leader_epoch < led_since
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stamp_is_outdated_by_a_later_round_of_its_sender_or_a_later_leadership() {
        let rounds = Rounds::default();
        let is_outdated = |sender, round, leader_epoch| {
            let mut topic = WritableTxnMarkerTopic::default();
            let stamp = Stamp {
                sender: Uuid::from_u128(sender),
                round,
                leader_epoch: LeaderEpoch(leader_epoch),
            };
            stamp.put_on(&mut topic);
            rounds.is_outdated(Stamp::of(&topic).unwrap(), LeaderEpoch(5))
        };
        assert!(!is_outdated(1, 0, 5) && !is_outdated(1, 1, 6) && !is_outdated(1, 1, 5));
        assert!(is_outdated(1, 0, 6) && is_outdated(1, 1, 4));
        assert!(!is_outdated(2, 0, 5));
    }
}
