//! Lists of voters, requests for changes, and a trap that cuts the network at a step of a change.

use openraft::EntryPayload;

use super::*;
use crate::quorum::member::Membership;
use crate::quorum::message::Message;
use crate::{InitialControllers, VoterChange, VoterChangeError};

/// Cuts all links when a message holds a certain membership.
#[derive(Clone, Copy)]
pub(crate) struct Trap {
    pub(crate) matches: fn(&Membership) -> bool,
    /// Whether that one message still arrives.
    pub(crate) is_delivered: bool,
}

impl Gate {
    /// Whether the message is lost in the trap.
    pub(super) fn is_trapped(&self, message: &Message) -> bool {
        let Message::AppendEntries(request) = message else {
            return false;
        };
        let mut trap = self.trap.lock();
        let Some(sprung) = trap.take_if(|trap| {
            request.entries.iter().any(|entry| {
                matches!(&entry.payload, EntryPayload::Membership(it) if (trap.matches)(it))
            })
        }) else {
            return false;
        };
        let links = ALL_NODES.map(|from| ALL_NODES.map(|to| (from, to)));
        self.cuts.lock().extend(links.into_iter().flatten());
        !sprung.is_delivered
    }
}

pub(super) fn directory_id(id: i32) -> Uuid {
    Uuid::from_u128(1000 + id as u128)
}

impl Cluster {
    /// Starts the nodes with this `controller.quorum.voters`; those that run are killed first, one by one.
    pub(crate) fn run_with(&mut self, ids: &[i32], list: &[i32]) {
        for id in ids {
            if self.running().contains(id) {
                self.kill(*id);
            }
            self.nodes.get_mut(id).expect("a node").list = list.to_vec();
            self.restart(*id);
        }
    }

    /// Starts a node that does not run as the only voter, with the files that a broker has of the metadata.
    pub(crate) fn promote_broker(&mut self, id: i32) -> Result<(), ControllerError> {
        let log = self.quorum_log(id);
        for entry in std::fs::read_dir(log.with_file_name("")).expect("listed") {
            let entry = entry.expect("listed");
            if entry.file_name().to_string_lossy().starts_with("quorum-") {
                std::fs::remove_file(entry.path()).expect("removed");
            }
        }
        self.nodes.get_mut(&id).expect("a node").list = vec![id];
        self.try_restart(id)
    }

    /// Formats a node with `--initial-controllers`, or with `--no-initial-controllers` if there are none.
    pub(crate) fn format(&mut self, id: i32, voters: &[i32]) {
        let entry = |id: &i32| {
            (
                self.voter(*id),
                highwater_storage::TopicId(directory_id(*id)),
            )
        };
        let initial = match voters {
            [] => InitialControllers::None,
            _ => InitialControllers::Listed(voters.iter().map(entry).collect()),
        };
        let node = self.nodes.get_mut(&id).expect("a node");
        initial.write(node.dir.path()).expect("written");
        node.list.clear();
    }

    pub(super) fn voter(&self, id: i32) -> QuorumVoter {
        let (host, port) = ("127.0.0.1".to_owned(), self.port(id));
        QuorumVoter { id, host, port }
    }

    pub(crate) fn add(&self, id: i32) -> Result<(), VoterChangeError> {
        self.change(self.addition(id))
    }

    fn addition(&self, id: i32) -> VoterChange {
        VoterChange::Add {
            voter: self.voter(id),
            directory_id: directory_id(id),
        }
    }

    /// Asks the leader once to add a voter.
    pub(crate) fn add_once(
        &self,
        id: i32,
        ack_when_committed: bool,
    ) -> Result<(), VoterChangeError> {
        let server = self.handle(self.leader()).quorum_server();
        let server = server.expect("a controller");
        let (change, timeout) = (self.addition(id), Duration::from_secs(5));
        self.block_on(server.change_voters(change, timeout, ack_when_committed))
    }

    pub(crate) fn remove(&self, id: i32) -> Result<(), VoterChangeError> {
        let directory_id = directory_id(id);
        self.change(VoterChange::Remove { id, directory_id })
    }

    fn change(&self, change: VoterChange) -> Result<(), VoterChangeError> {
        let mut is_repeated = false;
        let deadline = self.now() + TIMEOUT;
        loop {
            assert!(self.now() < deadline, "no leader takes the change");
            let server = self
                .handle(self.leader())
                .quorum_server()
                .expect("a controller");
            match self.block_on(server.change_voters(change.clone(), TIMEOUT, true)) {
                Err(VoterChangeError::NotLeader) => is_repeated = true,
                // The leader that was asked before has made the change.
                Err(VoterChangeError::Duplicate(_) | VoterChangeError::NotFound(_))
                    if is_repeated =>
                {
                    return Ok(());
                }
                outcome => return outcome,
            }
            self.run_for(LATENCY);
        }
    }

    /// Waits until all that run have these voters.
    pub(crate) fn until_voters(&self, ids: &[i32]) {
        self.wait_until(&format!("the voters are {ids:?}"), || {
            self.running().into_iter().all(|id| {
                let voters = self.handle(id).quorum().voters();
                voters.iter().map(|voter| &voter.id).eq(ids)
            })
        });
    }

    pub(crate) fn set_trap(&self, trap: Trap) {
        *self.trap.lock() = Some(trap);
    }

    pub(crate) fn until_trapped(&self) {
        self.wait_until("the step is taken", || self.trap.lock().is_none());
    }
}
