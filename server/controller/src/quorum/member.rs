//! The members of the quorum: what the log stores about each controller, and questions about a membership.
//!
//! The stored logs of early releases have only ids in a membership. A [`Member`] is therefore encoded as nothing, and
//! its [`Details`] follow the record or message that holds the membership.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub(super) type Membership = openraft::Membership<u64, Member>;
pub(super) type StoredMembership = openraft::StoredMembership<u64, Member>;
/// A set of Raft ids.
pub(super) type Ids = BTreeSet<u64>;
pub(super) type DetailsById = BTreeMap<u64, Details>;
/// Host and port of a controller listener.
pub(super) type Address = (String, u16);

/// A voter or learner. It has no details until it has answered a leader.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "()", into = "()")]
pub(crate) struct Member(pub(super) Option<Details>);

impl From<()> for Member {
    fn from((): ()) -> Self {
        Self(None)
    }
}

impl From<Member> for () {
    fn from(_: Member) {}
}

/// The address and directory of a member. They are stored and sent, so the fields must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Details {
    pub(super) address: Address,
    pub(super) directory_id: uuid::Bytes,
    /// See [`is_dynamic`]. It belongs to the whole membership, but openraft's type has no field for it.
    pub(super) is_dynamic: bool,
}

/// What a running controller reports about itself in every request and answer. Other releases read it, so the fields
/// must not change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Profile {
    pub(super) address: Address,
    pub(super) directory_id: uuid::Bytes,
    /// The `node.id`s in its `controller.quorum.voters`.
    pub(super) listed: Ids,
    /// Whether its log is [admitted](super::identity).
    pub(super) may_vote: bool,
}

/// Whether an AddRaftVoter or RemoveRaftVoter request has ever changed the voters. From then on,
/// `controller.quorum.voters` no longer changes them.
pub(super) fn is_dynamic(membership: &Membership) -> bool {
    let mut details = membership.nodes().filter_map(|(_, node)| node.0.as_ref());
    details.any(|details| details.is_dynamic)
}

/// Whether `id` is the only voter, and there is no learner.
pub(super) fn is_alone(membership: &Membership, id: u64) -> bool {
    membership.nodes().map(|(id, _)| *id).eq([id])
}

/// Whether `id` is no voter once the change under way, if any, is complete.
pub(super) fn is_leaving(membership: &Membership, id: u64) -> bool {
    let goal = membership.get_joint_config().last();
    goal.is_none_or(|goal| !goal.contains(&id))
}

/// Whether `ids` are a majority of each set of voters: there are two during a change.
pub(super) fn is_majority(sets: &[Ids], ids: &Ids) -> bool {
    let has_most = |set: &Ids| set.intersection(ids).count() > set.len() / 2;
    !sets.is_empty() && sets.iter().all(has_most)
}

/// The addresses and directory ids of the members that have them stored, by Raft id. A membership's own encoding leaves
/// them out, so they are encoded after it.
pub(super) fn details_of(membership: &Membership) -> DetailsById {
    let nodes = membership.nodes();
    nodes
        .filter_map(|(id, node)| Some((*id, node.0.clone()?)))
        .collect()
}

/// Puts `details`, the members' addresses and directory ids, back into a decoded membership, whose encoding leaves them
/// out.
pub(super) fn restore(membership: &mut Membership, mut details: DetailsById) {
    let nodes: BTreeMap<_, _> = membership
        .nodes()
        .map(|(id, _)| (*id, Member(details.remove(id))))
        .collect();
    *membership = Membership::new(membership.get_joint_config().clone(), nodes);
}

/// Puts the members' addresses and directory ids back into a decoded membership with its log id, as [`restore`] does.
pub(super) fn restore_stored(stored: &mut StoredMembership, details: DetailsById) {
    let mut membership = stored.membership().clone();
    restore(&mut membership, details);
    *stored = StoredMembership::new(*stored.log_id(), membership);
}

/// An upper bound for the bytes that a membership entry with this many members takes on disk.
pub(super) fn entry_bytes(members: usize) -> u64 {
    1024 + 320 * members as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_membership_is_encoded_as_by_earlier_releases() {
        let details = Details {
            address: ("one".to_owned(), 9093),
            directory_id: [1; 16],
            is_dynamic: true,
        };
        let voters = vec![Ids::from([1, 2])];
        let earlier = openraft::Membership::<u64, ()>::new(voters.clone(), ());
        let membership = Membership::new(voters, BTreeMap::from([(1, Member(Some(details)))]));
        let bytes = postcard::to_vec(&earlier).expect("encoded");
        assert_eq!(postcard::to_vec(&membership).expect("encoded"), bytes);
        let json = serde_json::to_string(&earlier).expect("encoded");
        assert_eq!(serde_json::to_string(&membership).expect("encoded"), json);
        let mut decoded: Membership = postcard::from_bytes(&bytes).expect("decoded");
        restore(&mut decoded, details_of(&membership));
        assert_eq!(decoded, membership);
    }

    #[test]
    fn a_change_needs_a_majority_of_the_old_and_of_the_new_voters() {
        let joint = [Ids::from([1]), Ids::from([1, 2, 3])];
        assert!(is_majority(&joint, &[1, 3].into()));
        assert!(!is_majority(&joint, &[2, 3].into()));
        assert!(!is_majority(&joint, &[1, 4].into()));
        assert!(!is_majority(&[], &[1].into()));
    }
}
