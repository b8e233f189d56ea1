//! The other controllers as this one knows them: the membership, what each said last, and where it is reached.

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
use super::types::{new_raft_id, node_id, node_ids, raft_id};
use crate::quorum_view::QuorumView;
use crate::voter_set::VoterSet;

/// Controllers that are remembered: a bound, as anyone may claim an id.
const MAX_HEARD: usize = 64;

pub(super) struct Roster {
    pub(super) settings: QuorumSettings,
    /// Signalled when a controller is heard that was silent, or has changed.
    pub(super) news: Notify,
    /// How long a controller counts as running after it was heard.
    live_for: Duration,
    /// From the metadata at the start: the last resort, for the log of an earlier release.
    registered: BTreeMap<i32, Address>,
    view: Arc<QuorumView>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// This node in the consensus, or the id that it asks for while it has no seat.
    id: u64,
    is_seated: bool,
    membership: Arc<Membership>,
    /// The members by the newest membership that is known to be committed.
    committed: Ids,
    heard: BTreeMap<u64, Heard>,
    /// Where each member was, by its own word, when this run first knew of it.
    first_addresses: BTreeMap<u64, Address>,
    /// Where each has answered, unless it was dialled again since.
    reached: BTreeMap<u64, Address>,
}

struct Heard {
    at: Instant,
    /// Earlier releases send none.
    profile: Option<Profile>,
    can_write: bool,
}

impl Roster {
    /// `seat` is this node's id in the consensus, if it has one.
    pub(super) fn new(
        seat: Option<u64>,
        settings: QuorumSettings,
        live_for: Duration,
        image: &ClusterImage,
        view: Arc<QuorumView>,
    ) -> Self {
        let registered = image.controllers().iter().filter_map(|(id, controller)| {
            let end_point = controller.end_points.first()?;
            Some((*id, (end_point.host.clone(), end_point.port)))
        });
        view.set_seated_voter(false);
        let state = State {
            id: seat.unwrap_or_else(|| new_raft_id(settings.node_id)),
            is_seated: seat.is_some(),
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

    /// This node's id, and whether it has a seat under it.
    pub(super) fn own(&self) -> (u64, bool) {
        let state = self.state.lock();
        (state.id, state.is_seated)
    }

    pub(super) fn id(&self) -> u64 {
        self.own().0
    }

    pub(super) fn set_seat(&self, id: u64) {
        let mut state = self.state.lock();
        (state.id, state.is_seated) = (id, true);
        self.publish(&state);
    }

    /// Notes that `membership` is committed. Returns whether that makes this node a voter.
    pub(super) fn set_committed(&self, membership: &Membership) -> bool {
        let mut state = self.state.lock();
        state.committed = membership.nodes().map(|(id, _)| *id).collect();
        let votes =
            matches!(&membership.get_joint_config()[..], [voters] if voters.contains(&state.id));
        drop(state);
        self.view.set_seated_voter(votes) && votes
    }

    pub(super) fn is_committed_member(&self, id: u64) -> bool {
        self.state.lock().committed.contains(&id)
    }

    /// The newest membership in the log, committed or not.
    pub(super) fn membership(&self) -> Arc<Membership> {
        Arc::clone(&self.state.lock().membership)
    }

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

    /// The members and the listed voters that are none, without this node.
    pub(super) fn others(&self) -> Ids {
        let mut others = Ids::from_iter(self.membership().nodes().map(|(id, _)| *id));
        let mut known = node_ids(&others);
        known.insert(self.settings.node_id);
        let listed = listed(&self.settings).into_iter();
        others.extend(listed.filter(|id| !known.contains(&node_id(*id))));
        // Nobody else can be at this node's address.
        let own = Some(own_address(&self.settings));
        others.retain(|id| node_id(*id) != self.settings.node_id || self.address(*id) != own);
        others
    }

    pub(super) fn profile(&self) -> Profile {
        Profile {
            address: own_address(&self.settings),
            directory_id: self.settings.directory_id.into_bytes(),
            listed: listed(&self.settings),
            may_vote: self.own().1,
        }
    }

    /// Notes a message from `id`, unless another process with that id is running: it must not take that one's place.
    pub(super) fn on_message(&self, id: u64, profile: Profile) {
        let is_taken = self.state.lock().heard.get(&id).is_some_and(|heard| {
            let known = heard.profile.as_ref();
            self.is_live(heard) && known.is_some_and(|known| known.address != profile.address)
        });
        if !is_taken {
            self.on_heard(id, Some(profile), None);
        }
    }

    /// Notes the answer of the controller that was asked as `id` at `address`.
    pub(super) fn on_answer(&self, id: u64, address: &Address, responder: &Responder) {
        let mut state = self.state.lock();
        if self.candidates(&state, id).contains(address) {
            state.reached.insert(id, address.clone());
        }
        drop(state);
        let standing = responder.standing.as_ref();
        let (id, can_write) = (
            standing.map_or(id, |it| it.id),
            standing.map(|it| it.can_write),
        );
        self.on_heard(id, responder.profile.clone(), can_write);
    }

    fn on_heard(&self, id: u64, profile: Option<Profile>, can_write: Option<bool>) {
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
            can_write: can_write.or(known.map(|it| it.can_write)).unwrap_or(true),
        };
        // The id that it asked for before it got its seat must not become a learner.
        if let Some(seated) = heard.profile.as_ref().filter(|it| it.may_vote) {
            let is_asking = |known: &Profile| !known.may_vote && known.address == seated.address;
            (state.heard).retain(|_, known| !known.profile.as_ref().is_some_and(is_asking));
        }
        state.heard.insert(id, heard);
        if state.heard.len() > MAX_HEARD
            && let Some((&oldest, _)) = state.heard.iter().min_by_key(|(_, heard)| heard.at)
        {
            state.heard.remove(&oldest);
        }
        if has_changed {
            self.publish(&state);
        }
        // A leader without company has no heartbeats that make it look again.
        if has_changed || !was_live || (state.is_seated && state.membership.get_node(&id).is_none())
        {
            self.news.notify_one();
        }
    }

    fn is_live(&self, heard: &Heard) -> bool {
        heard.at.elapsed() < self.live_for
    }

    /// The others that are running.
    pub(super) fn live(&self) -> BTreeMap<u64, Option<Profile>> {
        let state = self.state.lock();
        let live = state.heard.iter().filter(|(_, heard)| self.is_live(heard));
        live.map(|(id, heard)| (*id, heard.profile.clone()))
            .collect()
    }

    pub(super) fn last_heard(&self, id: u64) -> Option<Instant> {
        self.state.lock().heard.get(&id).map(|heard| heard.at)
    }

    /// Whether `id` is running and can write entries.
    pub(super) fn can_write(&self, id: u64) -> bool {
        let state = self.state.lock();
        let heard = state.heard.get(&id);
        heard.is_some_and(|heard| self.is_live(heard) && heard.can_write)
    }

    /// Whether a controller with the same `node.id` is running under another id than `id`.
    pub(super) fn has_double(&self, id: u64) -> bool {
        let state = self.state.lock();
        let live = state.heard.iter().filter(|(_, heard)| self.is_live(heard));
        let mut running = live.map(|(other, _)| *other).chain([state.id]);
        running.any(|other| other != id && node_id(other) == node_id(id))
    }

    /// The id in the consensus of the voter with this `node.id`; the newer one while one replaces the other.
    pub(super) fn voter(&self, node: i32) -> u64 {
        let membership = self.membership();
        let mut voters = membership.get_joint_config().iter().rev().flatten();
        let found = voters.find(|id| node_id(**id) == node);
        found.copied().unwrap_or(raft_id(node))
    }

    /// The active controller, for one that looks for it.
    pub(super) fn leader(&self) -> Option<(u64, Address)> {
        let id = self.voter(self.view.leader_id()?);
        Some((id, self.address(id)?))
    }

    /// Where the voters and the running controllers are.
    pub(super) fn addresses(&self) -> Vec<(u64, Address)> {
        let state = self.state.lock();
        let voters = state.membership.voter_ids();
        let voters = voters.filter_map(|id| Some((id, self.address_in(&state, id)?)));
        let live = state.heard.iter().filter(|(_, heard)| self.is_live(heard));
        let live = live.filter_map(|(id, it)| Some((*id, it.profile.as_ref()?.address.clone())));
        voters.chain(live).collect()
    }

    pub(super) fn address(&self, id: u64) -> Option<Address> {
        self.address_in(&self.state.lock(), id)
    }

    /// Where to connect to `id`. Of two addresses either may be out of date, so both get their turns until one answers.
    pub(super) fn address_to_dial(&self, id: u64) -> Option<Address> {
        let mut state = self.state.lock();
        let all = self.candidates(&state, id);
        let any = all.get(random::u32() as usize % all.len().max(1)).cloned();
        let reached = state.reached.remove(&id);
        reached.filter(|it| all.contains(it)).or(any)
    }

    fn address_in(&self, state: &State, id: u64) -> Option<Address> {
        let all = self.candidates(state, id);
        let reached = state.reached.get(&id).filter(|it| all.contains(it));
        reached.or(all.first()).cloned()
    }

    fn candidates(&self, state: &State, id: u64) -> Vec<Address> {
        if id == state.id {
            return vec![own_address(&self.settings)];
        }
        let heard = || Some(state.heard.get(&id)?.profile.as_ref()?.address.clone());
        let stored = || Some(state.membership.get_node(&id)?.0.as_ref()?.address.clone());
        let listed = listed_address(&self.settings, node_id(id));
        let reported = heard().or_else(stored);
        // The list may name another route to the same node. It may be out of date if the node has moved since this one
        // started, and nobody has to maintain that of a dynamic quorum.
        let first = state.first_addresses.get(&id);
        let has_moved = first.is_some_and(|first| Some(first) != reported.as_ref());
        let registered = || self.registered.get(&node_id(id)).cloned();
        let reported = match listed {
            Some(_) => reported.filter(|_| has_moved || is_dynamic(&state.membership)),
            None => reported.or_else(registered),
        };
        Vec::from_iter(reported.into_iter().chain(listed))
    }

    fn publish(&self, state: &State) {
        let (membership, settings) = (&state.membership, &self.settings);
        let sets = membership.get_joint_config().iter();
        let voters = BTreeMap::from_iter(sets.flatten().map(|id| (node_id(*id), *id)));
        let is_dynamic = is_dynamic(membership);
        // As in Kafka, the voters of a list have no directories.
        let has_directories =
            is_dynamic || (settings.voters.is_empty() && !settings.bootstrap_servers.is_empty());
        let directory_id = |id: u64| match &membership.get_node(&id)?.0 {
            Some(details) => Some(Uuid::from_bytes(details.directory_id)),
            None => (id == state.id).then_some(settings.directory_id),
        };
        let (doubles, learners): (Vec<_>, Vec<_>) = (membership.nodes().map(|(id, _)| *id))
            .filter(|id| voters.get(&node_id(*id)) != Some(id))
            .partition(|id| voters.contains_key(&node_id(*id)));
        let shown = voters.values().filter(|_| has_directories).chain(&learners);
        let directory_ids = shown.filter_map(|id| Some((node_id(*id), directory_id(*id)?)));
        let voter = |id: &u64| {
            let (host, port) = self.address_in(state, *id).unwrap_or_default();
            let id = node_id(*id);
            QuorumVoter { id, host, port }
        };
        let double = |id: u64| (id, directory_id(id).unwrap_or_default());
        self.view.set_doubles(doubles.into_iter().map(double));
        self.view.set_observer(learners.contains(&state.id));
        self.view.set_voters(VoterSet {
            voters: voters.values().map(voter).collect(),
            is_dynamic,
            learners: node_ids(&learners).into_iter().collect(),
            directory_ids: directory_ids.collect(),
        });
    }
}

/// The ids in `controller.quorum.voters`.
pub(super) fn listed(settings: &QuorumSettings) -> Ids {
    settings.voters.iter().map(|it| raft_id(it.id)).collect()
}

fn listed_address(settings: &QuorumSettings, node: i32) -> Option<Address> {
    let voter = settings.voters.iter().find(|voter| voter.id == node)?;
    Some((voter.host.clone(), voter.port))
}

/// Where the others reach this controller.
pub(super) fn own_address(settings: &QuorumSettings) -> Address {
    let own = &settings.own;
    listed_address(settings, settings.node_id).unwrap_or_else(|| (own.host.clone(), own.port))
}
