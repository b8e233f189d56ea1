//! The other controllers as this one knows them: the membership, what each said last, and where it is reached.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use highwater_config::QuorumVoter;
use highwater_config::settings::QuorumSettings;
use highwater_host::clock;
use highwater_replication::cluster::ClusterImage;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;
use uuid::Uuid;

use super::member::{Address, Ids, Membership, Profile, is_dynamic};
use super::types::{node_id, raft_id};
use crate::quorum_view::QuorumView;
use crate::voter_set::VoterSet;

/// Controllers that are remembered: a bound, as anyone may claim an id.
const MAX_HEARD: usize = 64;

pub(super) struct Roster {
    pub(super) id: u64,
    pub(super) settings: QuorumSettings,
    /// Signalled when a controller that is no member was heard.
    pub(super) newcomer: Notify,
    /// How long a controller counts as running after it was heard.
    live_for: Duration,
    /// From the metadata at the start: the last resort, for the log of an earlier release.
    registered: BTreeMap<u64, Address>,
    view: Arc<QuorumView>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    membership: Arc<Membership>,
    /// Earlier releases send no profile.
    heard: BTreeMap<u64, (Instant, Option<Profile>)>,
}

impl Roster {
    pub(super) fn new(
        settings: QuorumSettings,
        live_for: Duration,
        image: &ClusterImage,
        view: Arc<QuorumView>,
    ) -> Self {
        let registered = image.controllers().iter().filter_map(|(id, controller)| {
            let end_point = controller.end_points.first()?;
            Some((raft_id(*id), (end_point.host.clone(), end_point.port)))
        });
        Self {
            id: raft_id(settings.node_id),
            settings,
            newcomer: Notify::new(),
            live_for,
            registered: registered.collect(),
            view,
            state: Mutex::default(),
        }
    }

    /// The newest membership in the log, committed or not.
    pub(super) fn membership(&self) -> Arc<Membership> {
        Arc::clone(&self.state.lock().membership)
    }

    pub(super) fn set_membership(&self, membership: Membership) {
        let mut state = self.state.lock();
        state.membership = Arc::new(membership);
        self.publish(&state);
    }

    /// The ids in `controller.quorum.voters`.
    pub(super) fn listed(&self) -> Ids {
        let voters = self.settings.voters.iter();
        voters.map(|voter| raft_id(voter.id)).collect()
    }

    /// The members and the listed voters, without this node.
    pub(super) fn others(&self) -> Ids {
        let mut others = self.listed();
        others.extend(self.membership().nodes().map(|(id, _)| *id));
        others.remove(&self.id);
        others
    }

    pub(super) fn profile(&self, may_vote: bool) -> Profile {
        Profile {
            address: self.own_address(),
            directory_id: self.settings.directory_id.into_bytes(),
            listed: self.listed(),
            may_vote,
        }
    }

    /// Notes a message from `id`, unless another process with that id is running: it must not take that one's place.
    pub(super) fn on_message(&self, id: u64, profile: Profile) {
        let is_taken = matches!(
            self.state.lock().heard.get(&id),
            Some((at, Some(known)))
                if known.directory_id != profile.directory_id && at.elapsed() < self.live_for
        );
        if !is_taken {
            self.on_answer(id, Some(profile));
        }
    }

    pub(super) fn on_answer(&self, id: u64, profile: Option<Profile>) {
        if id == self.id || i32::try_from(id).is_err() {
            return;
        }
        let mut state = self.state.lock();
        let known = state.heard.get(&id);
        let is_news = known.is_none_or(|(_, known)| *known != profile);
        state.heard.insert(id, (clock::now(), profile));
        if state.heard.len() > MAX_HEARD
            && let Some((&oldest, _)) = state.heard.iter().min_by_key(|(_, (at, _))| *at)
        {
            state.heard.remove(&oldest);
        }
        if is_news {
            self.publish(&state);
        }
        if state.membership.get_node(&id).is_none() {
            self.newcomer.notify_one();
        }
    }

    /// The others that are running.
    pub(super) fn live(&self) -> BTreeMap<u64, Option<Profile>> {
        let state = self.state.lock();
        let heard = state.heard.iter();
        heard
            .filter(|(_, (at, _))| at.elapsed() < self.live_for)
            .map(|(id, (_, profile))| (*id, profile.clone()))
            .collect()
    }

    pub(super) fn last_heard(&self, id: u64) -> Option<Instant> {
        self.state.lock().heard.get(&id).map(|(at, _)| *at)
    }

    /// The active controller, for one that looks for it.
    pub(super) fn leader(&self) -> Option<(u64, Address)> {
        let id = raft_id(self.view.leader_id()?);
        Some((id, self.address(id)?))
    }

    pub(super) fn address(&self, id: u64) -> Option<Address> {
        self.address_in(&self.state.lock(), id)
    }

    fn address_in(&self, state: &State, id: u64) -> Option<Address> {
        if id == self.id {
            return Some(self.own_address());
        }
        let heard = || Some(state.heard.get(&id)?.1.as_ref()?.address.clone());
        let stored = || Some(state.membership.get_node(&id)?.0.as_ref()?.address.clone());
        let (listed, reported) = (self.listed_address(id), heard().or_else(stored));
        // The list may name another route to the same node, but nobody maintains that of a dynamic quorum.
        let address = match is_dynamic(&state.membership) {
            true => reported.or(listed),
            false => listed.or(reported),
        };
        address.or_else(|| self.registered.get(&id).cloned())
    }

    fn listed_address(&self, id: u64) -> Option<Address> {
        let mut voters = self.settings.voters.iter();
        let voter = voters.find(|voter| raft_id(voter.id) == id)?;
        Some((voter.host.clone(), voter.port))
    }

    fn own_address(&self) -> Address {
        let own = &self.settings.own;
        self.listed_address(self.id)
            .unwrap_or_else(|| (own.host.clone(), own.port))
    }

    fn publish(&self, state: &State) {
        let (membership, settings) = (&state.membership, &self.settings);
        let voters: Ids = membership.voter_ids().collect();
        let is_dynamic = is_dynamic(membership);
        // As in Kafka, the voters of a list have no directories.
        let has_directories =
            is_dynamic || (settings.voters.is_empty() && !settings.bootstrap_servers.is_empty());
        let directory_ids = membership
            .nodes()
            .filter(|(id, _)| has_directories || !voters.contains(id))
            .filter_map(|(id, node)| match &node.0 {
                Some(details) => Some((node_id(*id), Uuid::from_bytes(details.directory_id))),
                None => (*id == self.id).then_some((settings.node_id, settings.directory_id)),
            });
        let voter = |id: &u64| {
            let (host, port) = self.address_in(state, *id).unwrap_or_default();
            let id = node_id(*id);
            QuorumVoter { id, host, port }
        };
        self.view.set_voters(VoterSet {
            voters: voters.iter().map(voter).collect(),
            is_dynamic,
            learners: membership.learner_ids().map(node_id).collect(),
            directory_ids: directory_ids.collect(),
        });
    }
}
