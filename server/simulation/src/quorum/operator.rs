//! The operator of the quorum: writes the nodes' files, runs `add-controller` and `remove-controller` where the quorum
//! needs them, and notices when it has settled.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread::{self, sleep};
use std::time::Duration;

use fastrand::Rng;
use highwater_config::QuorumVoter;
use highwater_controller::InitialControllers;
use highwater_storage::TopicId;
use kafka_protocol::messages::add_raft_voter_request::Listener;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::{
    AddRaftVoterRequest, DescribeQuorumRequest, RemoveRaftVoterRequest, TopicName,
};
use parking_lot::{Condvar, Mutex};
use simulation_machine::network::Network;
use uuid::Uuid;

use super::budget::{Budget, Ids};
use super::setup::Setup;
use crate::admin::{change_metadata, with_controller};
use crate::invariants::Observer;
use crate::node::Node;
use crate::plan::{CONTROLLER_PORT, VotersBy, ip};
use crate::story::{self, Kind};

const LOOK_EVERY: Duration = Duration::from_millis(400);
const REQUEST_TIMEOUT_MS: u64 = 3000;

/// The directory id of each voter.
type Directories = BTreeMap<i32, Uuid>;

struct State {
    budget: Budget,
    voters_by: VotersBy,
    /// How an empty disk is formatted once the cluster exists.
    joining: Option<InitialControllers>,
    /// A voter's empty disk is formatted again as at the first start, until the voters change.
    founding: Option<InitialControllers>,
    /// No voter has changed or got another disk.
    has_kept_voters: bool,
    /// Of [`LostDisk`].
    disks_being_replaced: usize,
    /// Counts the losses and changes, so that a look which began before one settles nothing.
    version: u64,
}

pub(crate) struct Quorum {
    nodes: Vec<Arc<Node>>,
    network: Network,
    observer: Observer,
    state: Mutex<State>,
    unsettled: Condvar,
}

/// A part of the budget of lost disks. To be dropped when the node runs with its new disk; the part is free again once
/// the quorum has taken that disk in.
pub(crate) struct LostDisk<'a>(&'a Quorum);

impl Drop for LostDisk<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.disks_being_replaced -= 1;
        state.version += 1;
    }
}

impl Quorum {
    /// To be followed by [`Self::found`].
    pub(crate) fn start(nodes: Vec<Arc<Node>>, network: Network, observer: Observer) -> Arc<Self> {
        let state = State {
            budget: Budget::default(),
            voters_by: VotersBy::List,
            joining: None,
            founding: None,
            has_kept_voters: true,
            disks_being_replaced: 0,
            version: 0,
        };
        let quorum = Arc::new(Self {
            nodes,
            network,
            observer,
            state: Mutex::new(state),
            unsettled: Condvar::new(),
        });
        let operator = Arc::clone(&quorum);
        thread::spawn(move || operator.run());
        quorum
    }

    /// Writes the files for the first start of a quorum.
    pub(crate) fn found(&self, voters: Ids, voters_by: VotersBy, rng: &mut Rng) {
        let listed = |&id: &i32| {
            let (host, port) = (ip(id).to_string(), CONTROLLER_PORT);
            let directory = uuid::Builder::from_random_bytes(rng.u128(..).to_be_bytes());
            (
                QuorumVoter { id, host, port },
                TopicId(directory.into_uuid()),
            )
        };
        let founding = match voters_by {
            VotersBy::List => None,
            VotersBy::Requests if voters.len() == 1 => Some(InitialControllers::Standalone),
            VotersBy::Requests => Some(InitialControllers::Listed(
                voters.iter().map(listed).collect(),
            )),
        };
        let mut state = self.state.lock();
        state.budget = Budget::settled(voters.clone());
        state.voters_by = voters_by;
        state.joining =
            (founding.is_some() && rng.u8(..4) != 0).then_some(InitialControllers::None);
        state.founding = founding
            .clone()
            .filter(|_| voters.len() > 1 && rng.u8(..3) == 0);
        self.publish(&mut state);
        for node in self
            .nodes
            .iter()
            .filter(|node| voters.contains(&node.plan.id))
        {
            let format = founding.clone();
            node.set_up(Setup::of(node.plan, &state.budget, voters_by, format));
        }
    }

    /// Those that vote, or are meant to.
    pub(crate) fn voters(&self) -> Ids {
        self.state.lock().budget.members()
    }

    pub(crate) fn voters_by(&self) -> VotersBy {
        self.state.lock().voters_by
    }

    /// `None` if the budget does not allow the controller to lose its metadata now.
    pub(crate) fn lose_disk(&self, id: i32) -> Option<LostDisk<'_>> {
        let mut state = self.state.lock();
        state.budget = state.budget.with_loss(id)?;
        Some(self.replace_disks(&mut state))
    }

    /// Any number of voters get copies, while one disk has all that is committed. That uses up the budget.
    pub(crate) fn copy_disks(&self) -> LostDisk<'_> {
        let mut state = self.state.lock();
        state.budget.lost = state.budget.members();
        self.replace_disks(&mut state)
    }

    fn replace_disks(&self, state: &mut State) -> LostDisk<'_> {
        state.disks_being_replaced += 1;
        state.has_kept_voters = false;
        self.publish(state);
        LostDisk(self)
    }

    /// Whether the voters and their disks are those of the first start, so that every backup agrees on them.
    pub(crate) fn has_kept_voters(&self) -> bool {
        self.state.lock().has_kept_voters
    }

    /// Writes the files for other voters; the nodes that [need it](Node::needs_restart) are still to be restarted.
    /// `None` if the budget does not allow it now.
    pub(crate) fn change(&self, wanted: Ids) -> Option<()> {
        let mut state = self.state.lock();
        state.budget = state.budget.with_change(wanted)?;
        (state.founding, state.has_kept_voters) = (None, false);
        self.publish(&mut state);
        Some(())
    }

    /// What the quorum has yet to do; `None` when the wanted voters vote with the disks that they have.
    pub(crate) fn unsettled(&self) -> Option<String> {
        let Budget {
            voters,
            wanted,
            lost,
        } = self.state.lock().budget.clone();
        if voters != wanted {
            return Some(format!(
                "the voters have not changed from {voters:?} to {wanted:?}"
            ));
        }
        (!lost.is_empty()).then(|| format!("the quorum has not taken in the disks of {lost:?}"))
    }

    /// Whether the active controller names the directory of this machine as a voter's.
    pub(crate) fn shows_as_voter(&self, node: &Node) -> bool {
        let voters = self
            .observer
            .active_controller()
            .and_then(|active| self.describe(active));
        let shown = voters.and_then(|voters| voters.get(&node.plan.id).copied());
        shown.is_some() && shown == node.directory_id()
    }

    fn publish(&self, state: &mut State) {
        state.version += 1;
        let State {
            budget, voters_by, ..
        } = &*state;
        for node in &self.nodes {
            let founding = state
                .founding
                .as_ref()
                .filter(|_| budget.voters.contains(&node.plan.id));
            let format = founding.or(state.joining.as_ref()).cloned();
            node.set_up(Setup::of(node.plan, budget, *voters_by, format));
        }
        let removed = match voters_by {
            VotersBy::List => 0,
            VotersBy::Requests => (&budget.lost & &budget.voters).len(),
        };
        let fewest = budget
            .wanted
            .len()
            .min(budget.voters.len().saturating_sub(removed));
        self.observer.set_has_one_voter(fewest <= 1);
        self.unsettled.notify_all();
    }

    fn run(&self) {
        loop {
            let mut state = self.state.lock();
            self.unsettled
                .wait_while(&mut state, |state| state.budget.is_settled());
            drop(state);
            sleep(LOOK_EVERY);
            self.look();
        }
    }

    /// Takes the next step, or notes that none is left. `None` if something has yet to happen.
    fn look(&self) -> Option<()> {
        let (wanted, voters_by, version) = {
            let state = self.state.lock();
            (state.budget.wanted.clone(), state.voters_by, state.version)
        };
        let active = self.observer.active_controller()?;
        let voters = self.describe(active)?;
        let nodes = self
            .nodes
            .iter()
            .filter(|node| wanted.contains(&node.plan.id));
        let disks = Directories::from_iter(
            nodes.filter_map(|node| Some((node.plan.id, node.directory_id()?))),
        );
        if voters_by == VotersBy::Requests
            && let Some(command) = next_command(&voters, &wanted, &disks)
        {
            return self.send(active, command);
        }
        let is_in = |id| {
            voters
                .get(id)
                .is_some_and(|it| it.is_nil() || disks.get(id) == Some(it))
        };
        (voters.len() == wanted.len() && wanted.iter().all(is_in)).then_some(())?;
        // What DescribeQuorum has shown is committed once a later entry is, and every voter is to have that entry.
        (change_metadata(&self.network, active, 1) == 1).then_some(())?;
        let offset = self.observer.image()?.offset();
        sleep(LOOK_EVERY);
        let has_it = |&id| self.observer.is_voter_at(id, offset);
        (wanted.iter().all(has_it) && self.describe(active)? == voters).then_some(())?;
        let mut state = self.state.lock();
        (state.version == version && state.disks_being_replaced == 0).then_some(())?;
        state.budget = Budget::settled(wanted.clone());
        self.publish(&mut state);
        drop(state);
        tracing::info!("the quorum has settled with the voters {wanted:?}");
        Some(())
    }

    fn describe(&self, active: i32) -> Option<Directories> {
        let topic = TopicData::default()
            .with_topic_name(TopicName("__cluster_metadata".into()))
            .with_partitions(vec![PartitionData::default()]);
        let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
        let response = with_controller(
            &self.network,
            active,
            REQUEST_TIMEOUT_MS,
            async |controller| controller.call(&request).await,
        )?;
        let quorum = response.topics.first()?.partitions.first()?;
        let voters = quorum.current_voters.iter();
        (quorum.error_code == 0).then(|| {
            voters
                .map(|it| (it.replica_id.0, it.replica_directory_id))
                .collect()
        })
    }

    fn send(&self, active: i32, command: Command) -> Option<()> {
        let (name, error_code, message) = with_controller(
            &self.network,
            active,
            REQUEST_TIMEOUT_MS,
            async |controller| {
                Ok(match command {
                    Command::Add(id, directory_id) => {
                        let listener = Listener::default()
                            .with_name("CONTROLLER".into())
                            .with_host(ip(id).to_string().into())
                            .with_port(CONTROLLER_PORT);
                        let request = AddRaftVoterRequest::default()
                            .with_cluster_id(None)
                            .with_timeout_ms(REQUEST_TIMEOUT_MS as i32 / 2)
                            .with_voter_id(id)
                            .with_voter_directory_id(directory_id)
                            .with_listeners(vec![listener]);
                        let response = controller.call(&request).await?;
                        (
                            "add controller",
                            response.error_code,
                            response.error_message,
                        )
                    }
                    Command::Remove(id, directory_id) => {
                        let request = RemoveRaftVoterRequest::default()
                            .with_cluster_id(None)
                            .with_voter_id(id)
                            .with_voter_directory_id(directory_id);
                        let response = controller.call(&request).await?;
                        (
                            "remove controller",
                            response.error_code,
                            response.error_message,
                        )
                    }
                })
            },
        )?;
        story::count(Kind::Operation, name);
        tracing::info!(
            error_code,
            "controller {active} answers {command:?}: {}",
            message.as_deref().unwrap_or("done")
        );
        None
    }
}

/// With a node's id and a directory id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Command {
    Add(i32, Uuid),
    Remove(i32, Uuid),
}

/// A voter whose disk is gone leaves first. New voters come before the others leave, so that the quorum is never
/// smaller than the budget assumes. `disks` are those of the wanted voters that are formatted.
fn next_command(voters: &Directories, wanted: &Ids, disks: &Directories) -> Option<Command> {
    let remove = |(id, directory): (&i32, &Uuid)| Command::Remove(*id, *directory);
    let is_gone = |(id, known): &(&i32, &Uuid)| disks.get(id).is_some_and(|disk| disk != *known);
    if let Some(voter) = voters.iter().find(is_gone) {
        return Some(remove(voter));
    }
    if let Some(id) = wanted.iter().find(|id| !voters.contains_key(id)) {
        return Some(Command::Add(*id, *disks.get(id)?));
    }
    voters
        .iter()
        .find(|(id, _)| !wanted.contains(id))
        .map(remove)
}
