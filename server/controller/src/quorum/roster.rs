//! This controller's knowledge of its peers: the membership, which of them are running, and their addresses.
//!
//! The roster also keeps the voters in the [`QuorumView`] current, for DescribeQuorum and the brokers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use highwater_config::QuorumVoter;
use highwater_config::settings::QuorumSettings;
use highwater_host::{clock, random};
use highwater_replication::cluster::ClusterImage;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use uuid::Uuid;

use super::member::{Address, Details, Ids, Membership, Profile, details_of, is_dynamic};
use super::message::{ANY_NODE, Responder};
use crate::quorum_view::QuorumView;
use crate::raft_id::{new_raft_id, node_id, node_ids, raft_id};
use crate::voter_set::VoterSet;

/// The most peers that are remembered. A bound is needed because a sender may claim any id.
const MAX_HEARD: usize = 64;
/// For how many times `live_for` a peer's sync time holds. Without a leader, a round of pings takes up to one and a half.
const SYNC_TIME_HOLDS: u32 = 2;

pub(super) struct Roster {
    pub(super) settings: QuorumSettings,
    /// Notified when a peer is heard that was silent, has changed its profile, or is no member yet.
    pub(super) news: Notify,
    /// How long a controller counts as running after it was heard.
    live_for: Duration,
    /// The addresses of the controllers' registrations at the start: the last resort, since the log of an earlier
    /// release stores no addresses.
    registered: BTreeMap<i32, Address>,
    view: Arc<QuorumView>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// This node's Raft id or, before it is admitted, the one that it asks to become a learner under.
    id: u64,
    is_admitted: bool,
    membership: Arc<Membership>,
    /// The members by the newest membership that is known to be committed.
    committed: Ids,
    /// The last message or answer of each peer, by Raft id.
    heard: BTreeMap<u64, Heard>,
    /// The address that the membership had for each member when this process first saw one. It shows who has moved
    /// since.
    first_addresses: BTreeMap<u64, Address>,
    /// The address at which each peer last answered. Dialling a peer clears its entry.
    reached: BTreeMap<u64, Address>,
}

/// This node's Raft id and its admission, read under one lock so that they belong together.
pub(super) struct OwnId {
    pub(super) id: u64,
    pub(super) is_admitted: bool,
}

struct Heard {
    at: Instant,
    profile: Profile,
    disk: PeerDisk,
}

/// What a peer's last answer said about its disk.
#[derive(Clone, Copy, Default)]
struct PeerDisk {
    is_full: bool,
    sync_time: Duration,
}

impl Roster {
    /// Creates a roster with no members. `admitted_id` is this node's Raft id if its log is admitted; otherwise a new
    /// id is drawn.
    pub(super) fn new(
        admitted_id: Option<u64>,
        settings: QuorumSettings,
        live_for: Duration,
        image: &ClusterImage,
        view: Arc<QuorumView>,
    ) -> Self {
        let registered = image.controllers().iter().filter_map(|(id, controller)| {
            let end_point = controller.end_points.first()?;
            Some((*id, (end_point.host.clone(), end_point.port)))
        });
        view.set_committed_voter(false);
        let state = State {
            id: admitted_id.unwrap_or_else(|| new_raft_id(settings.node_id)),
            is_admitted: admitted_id.is_some(),
            ..State::default()
        };
        Self {
            settings,
            news: Notify::new(),
            live_for,
            registered: registered.collect(),
            view,
            state: Mutex::new(state),
        }
    }

    /// This node's Raft id, and whether it is admitted under that id, which means that it may take part in Raft.
    pub(super) fn own(&self) -> OwnId {
        let state = self.state.lock();
        OwnId {
            id: state.id,
            is_admitted: state.is_admitted,
        }
    }

    pub(super) fn id(&self) -> u64 {
        self.own().id
    }

    /// Records that this node may take part in Raft from now on, under the Raft id `id`.
    pub(super) fn set_admitted(&self, id: u64) {
        let mut state = self.state.lock();
        debug_assert!(
            !state.is_admitted,
            "openraft cannot change its id once it runs"
        );
        (state.id, state.is_admitted) = (id, true);
        self.publish(&state);
    }

    /// Records that `membership` is committed. Returns true if this node has just become a voter by it; a joint
    /// membership does not count.
    pub(super) fn set_committed(&self, membership: &Membership) -> bool {
        let mut state = self.state.lock();
        state.committed = membership.nodes().map(|(id, _)| *id).collect();
        let votes =
            matches!(&membership.get_joint_config()[..], [voters] if voters.contains(&state.id));
        drop(state);
        self.view.set_committed_voter(votes) && votes
    }

    /// Whether the Raft id `id` is in the newest membership that this node knows to be committed.
    pub(super) fn is_committed_member(&self, id: u64) -> bool {
        self.state.lock().committed.contains(&id)
    }

    /// The newest membership in the log, committed or not.
    pub(super) fn membership(&self) -> Arc<Membership> {
        Arc::clone(&self.state.lock().membership)
    }

    /// Records the newest membership in the log, committed or not, and publishes it to the [`QuorumView`].
    pub(super) fn set_membership(&self, membership: Membership) {
        let mut state = self.state.lock();
        let first = |(id, stored): (u64, Details)| {
            let known = state.first_addresses.get(&id).cloned();
            (id, known.unwrap_or(stored.address))
        };
        state.first_addresses = details_of(&membership).into_iter().map(first).collect();
        state.membership = Arc::new(membership);
        self.publish(&state);
    }

    /// The Raft ids of all peers: the other members, and the nodes of the voter list that are no members.
    pub(super) fn others(&self) -> Ids {
        let mut others = Ids::from_iter(self.membership().nodes().map(|(id, _)| *id));
        let mut known = node_ids(&others);
        known.insert(self.settings.node_id);
        let listed = listed(&self.settings).into_iter();
        others.extend(listed.filter(|id| !known.contains(&node_id(*id))));
        // A member with this `node.id` at this node's own address is a former log of this node, and cannot answer.
        let own = Some(own_address(&self.settings));
        others.retain(|id| node_id(*id) != self.settings.node_id || self.address(*id) != own);
        others
    }

    /// What this node tells its peers about itself: its address, directory id and `controller.quorum.voters`, and
    /// whether it may take part in Raft.
    pub(super) fn profile(&self) -> Profile {
        Profile {
            address: own_address(&self.settings),
            directory_id: self.settings.directory_id.into_bytes(),
            listed: listed(&self.settings),
            may_vote: self.own().is_admitted,
        }
    }

    /// Records a request from the peer `id`. It is ignored while that id is live at another address: a second process
    /// with the same id must not divert the traffic of the first.
    pub(super) fn on_message(&self, id: u64, profile: Profile) {
        let is_taken =
            self.state.lock().heard.get(&id).is_some_and(|heard| {
                self.is_live(heard) && heard.profile.address != profile.address
            });
        if !is_taken {
            self.on_heard(id, profile, None);
        }
    }

    /// Records that the peer that was called as `id` at `address` has answered. It counts as live under the Raft id
    /// that it reports itself, which may differ.
    pub(super) fn on_answer(&self, id: u64, address: &Address, responder: &Responder) {
        let mut state = self.state.lock();
        if self.candidates(&state, id).contains(address) {
            state.reached.insert(id, address.clone());
        }
        drop(state);
        let disk = PeerDisk {
            is_full: !responder.status.can_write,
            sync_time: responder.sync_time,
        };
        self.on_heard(responder.status.id, responder.profile.clone(), Some(disk));
    }

    /// Marks the peer `id` as live, stores what it reported, and notifies `news` if the leader may have to act on it.
    fn on_heard(&self, id: u64, profile: Profile, disk: Option<PeerDisk>) {
        let mut state = self.state.lock();
        if id == state.id || id == ANY_NODE {
            return;
        }
        let known = state.heard.get(&id);
        let has_changed = known.is_none_or(|known| known.profile != profile);
        let was_live = known.is_some_and(|known| self.is_live(known));
        let heard = Heard {
            at: clock::now(),
            profile,
            disk: disk.or(known.map(|it| it.disk)).unwrap_or_default(),
        };
        // An admitted peer may have asked under another id before. Forget that id, or it would be made a learner.
        if heard.profile.may_vote {
            let address = &heard.profile.address;
            (state.heard)
                .retain(|_, known| known.profile.may_vote || known.profile.address != *address);
        }
        state.heard.insert(id, heard);
        if state.heard.len() > MAX_HEARD
            && let Some((&oldest, _)) = state.heard.iter().min_by_key(|(_, heard)| heard.at)
        {
            state.heard.remove(&oldest);
        }
        debug_assert!(
            state.heard.len() <= MAX_HEARD,
            "one peer was added, so evicting one is enough"
        );
        if has_changed {
            self.publish(&state);
        }
        // A sole leader sends no heartbeats, so nothing else would wake its reconfigurer for a peer that is no member.
        if has_changed
            || !was_live
            || (state.is_admitted && state.membership.get_node(&id).is_none())
        {
            self.news.notify_one();
        }
    }

    /// Whether a peer counts as running: it was last `heard` less than `live_for` ago.
    fn is_live(&self, heard: &Heard) -> bool {
        heard.at.elapsed() < self.live_for
    }

    /// The peers that were heard within `live_for`, by Raft id, with their profiles.
    pub(super) fn live(&self) -> BTreeMap<u64, Profile> {
        let state = self.state.lock();
        let live = state.heard.iter().filter(|(_, heard)| self.is_live(heard));
        live.map(|(id, heard)| (*id, heard.profile.clone()))
            .collect()
    }

    /// When the peer with the Raft id `id` last sent a request or an answer; `None` if none is remembered.
    pub(super) fn last_heard(&self, id: u64) -> Option<Instant> {
        self.state.lock().heard.get(&id).map(|heard| heard.at)
    }

    /// Whether the peer with the Raft id `id` was heard recently, and its disk was not full by its last report, if any.
    pub(super) fn can_write(&self, id: u64) -> bool {
        let state = self.state.lock();
        let heard = state.heard.get(&id);
        heard.is_some_and(|heard| self.is_live(heard) && !heard.disk.is_full)
    }

    /// How long the syncs of the peer with the Raft id `id` take; `None` if it was not heard recently.
    pub(super) fn sync_time(&self, id: u64) -> Option<Duration> {
        let state = self.state.lock();
        let heard = state.heard.get(&id)?;
        (heard.at.elapsed() < self.live_for * SYNC_TIME_HOLDS).then_some(heard.disk.sync_time)
    }

    /// Whether a controller with the `node.id` of `id` is running under another Raft id. This node counts too.
    pub(super) fn has_duplicate(&self, id: u64) -> bool {
        let state = self.state.lock();
        let live = state.heard.iter().filter(|(_, heard)| self.is_live(heard));
        let mut running = live.map(|(other, _)| *other).chain([state.id]);
        running.any(|other| other != id && node_id(other) == node_id(id))
    }

    /// The Raft id of the voter whose `node.id` is `node`: the newer one while one replaces the other, and the plain
    /// `node.id` if there is no such voter.
    pub(super) fn voter(&self, node: i32) -> u64 {
        let membership = self.membership();
        let mut voters = membership.get_joint_config().iter().rev().flatten();
        let found = voters.find(|id| node_id(**id) == node);
        found.copied().unwrap_or(raft_id(node))
    }

    /// The Raft id and address of the active controller, if this node knows them.
    pub(super) fn leader(&self) -> Option<(u64, Address)> {
        let id = self.voter(self.view.leader_id()?);
        Some((id, self.address(id)?))
    }

    /// The addresses of the voters and of the live peers, by Raft id. An id may appear twice.
    pub(super) fn addresses(&self) -> Vec<(u64, Address)> {
        let state = self.state.lock();
        let voters = state.membership.voter_ids();
        let voters = voters.filter_map(|id| Some((id, self.address_in(&state, id)?)));
        let live = state.heard.iter().filter(|(_, heard)| self.is_live(heard));
        let live = live.map(|(id, it)| (*id, it.profile.address.clone()));
        voters.chain(live).collect()
    }

    /// The best known address of the controller with the Raft id `id`.
    pub(super) fn address(&self, id: u64) -> Option<Address> {
        self.address_in(&self.state.lock(), id)
    }

    /// The address for a new connection to `id`: the one that answered on the last connection, or else a random
    /// candidate. Either of two candidates may be out of date, so both are tried until one answers.
    pub(super) fn address_to_dial(&self, id: u64) -> Option<Address> {
        let mut state = self.state.lock();
        let all = self.candidates(&state, id);
        let any = all.get(random::u32() as usize % all.len().max(1)).cloned();
        let reached = state.reached.remove(&id);
        reached.filter(|it| all.contains(it)).or(any)
    }

    /// The candidate address at which `id` last answered, or else its first candidate.
    fn address_in(&self, state: &State, id: u64) -> Option<Address> {
        let all = self.candidates(state, id);
        let reached = state.reached.get(&id).filter(|it| all.contains(it));
        reached.or(all.first()).cloned()
    }

    /// The addresses at which `id` may be reached, at most two: the one that it reported itself, then the one in the
    /// voter list.
    fn candidates(&self, state: &State, id: u64) -> Vec<Address> {
        if id == state.id {
            return vec![own_address(&self.settings)];
        }
        let heard = || Some(state.heard.get(&id)?.profile.address.clone());
        let stored = || Some(state.membership.get_node(&id)?.0.as_ref()?.address.clone());
        let listed = listed_address(&self.settings, node_id(id));
        let reported = heard().or_else(stored);
        // The voter list normally wins, as it may name the only route that works from here. But it may be out of date
        // if the peer has moved since this process started, and nobody has to maintain it in a dynamic quorum.
        let first = state.first_addresses.get(&id);
        let has_moved = first.is_some_and(|first| Some(first) != reported.as_ref());
        let registered = || self.registered.get(&node_id(id)).cloned();
        let reported = match listed {
            Some(_) => reported.filter(|_| has_moved || is_dynamic(&state.membership)),
            None => reported.or_else(registered),
        };
        Vec::from_iter(reported.into_iter().chain(listed))
    }

    /// Copies the voters and learners to the [`QuorumView`], by `node.id` and with their addresses and directory ids.
    fn publish(&self, state: &State) {
        let (membership, settings) = (&state.membership, &self.settings);
        let sets = membership.get_joint_config().iter();
        let voters = BTreeMap::from_iter(sets.flatten().map(|id| (node_id(*id), *id)));
        let is_dynamic = is_dynamic(membership);
        // As in Kafka, the voters of a static quorum are shown without directory ids.
        let has_directories =
            is_dynamic || (settings.voters.is_empty() && !settings.bootstrap_servers.is_empty());
        let directory_id = |id: u64| match &membership.get_node(&id)?.0 {
            Some(details) => Some(Uuid::from_bytes(details.directory_id)),
            None => (id == state.id).then_some(settings.directory_id),
        };
        let (duplicates, learners): (Vec<_>, Vec<_>) = (membership.nodes().map(|(id, _)| *id))
            .filter(|id| voters.get(&node_id(*id)) != Some(id))
            .partition(|id| voters.contains_key(&node_id(*id)));
        let shown = voters.values().filter(|_| has_directories).chain(&learners);
        let directory_ids = shown.filter_map(|id| Some((node_id(*id), directory_id(*id)?)));
        let voter = |id: &u64| {
            let (host, port) = self.address_in(state, *id).unwrap_or_default();
            let id = node_id(*id);
            QuorumVoter { id, host, port }
        };
        let duplicate = |id: u64| (id, directory_id(id).unwrap_or_default());
        self.view
            .set_duplicates(duplicates.into_iter().map(duplicate));
        self.view.set_observer(learners.contains(&state.id));
        self.view.set_voters(VoterSet {
            voters: voters.values().map(voter).collect(),
            is_dynamic,
            learners: node_ids(&learners).into_iter().collect(),
            directory_ids: directory_ids.collect(),
        });
    }
}

/// The nodes of `controller.quorum.voters`, as the Raft ids that first voters have, which equal their `node.id`s.
pub(super) fn listed(settings: &QuorumSettings) -> Ids {
    settings.voters.iter().map(|it| raft_id(it.id)).collect()
}

/// The address that `controller.quorum.voters` gives for the `node.id` `node`.
fn listed_address(settings: &QuorumSettings, node: i32) -> Option<Address> {
    let voter = settings.voters.iter().find(|voter| voter.id == node)?;
    Some((voter.host.clone(), voter.port))
}

/// The address of this controller for its peers: its entry in the voter list, or else its controller listener.
pub(super) fn own_address(settings: &QuorumSettings) -> Address {
    let own = &settings.own;
    listed_address(settings, settings.node_id).unwrap_or_else(|| (own.host.clone(), own.port))
}
