//! Who leads the quorum, as an observer finds out: pure.

use highwater_config::QuorumVoter;
use highwater_controller::{ControllerNode, VoterSet};

/// Where a controller can be asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    pub(super) host: String,
    pub(super) port: u16,
}

impl Address {
    fn of(voter: &QuorumVoter) -> Self {
        Address {
            host: voter.host.clone(),
            port: voter.port,
        }
    }
}

/// What a response reports about the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LeaderHint {
    /// The leader, if the node that answered knows it.
    pub(super) leader_id: Option<i32>,
    /// The newest epoch that the node knows; -1 if it says none.
    pub(super) epoch: i32,
    /// Where the leader is, if the response says.
    pub(super) address: Option<Address>,
}

/// The quorum as the observer knows it.
#[derive(Debug, Clone)]
pub(super) struct Quorum {
    voters: Vec<QuorumVoter>,
    /// Where to ask while nobody is known to lead: the voters, or the bootstrap servers.
    bootstrap: Vec<Address>,
    /// And after those: the voters that the controllers have reported.
    reported: Vec<Address>,
    next_bootstrap: usize,
    epoch: i32,
    leader: Option<ControllerNode>,
}

impl Quorum {
    /// Nobody is known to lead; the newest epoch known is `epoch`.
    pub(super) fn new(voters: Vec<QuorumVoter>, servers: Vec<(String, u16)>, epoch: i32) -> Self {
        let address = |(host, port)| Address { host, port };
        let bootstrap = if voters.is_empty() {
            servers.into_iter().map(address).collect()
        } else {
            voters.iter().map(Address::of).collect()
        };
        Quorum {
            voters,
            bootstrap,
            reported: Vec::new(),
            next_bootstrap: 0,
            epoch: epoch.max(0),
            leader: None,
        }
    }

    /// The newest epoch known.
    pub(super) fn epoch(&self) -> i32 {
        self.epoch
    }

    pub(super) fn leader(&self) -> Option<&ControllerNode> {
        self.leader.as_ref()
    }

    /// Where to ask now: the leader, or one of those who may know it; `None` when there is nobody to ask.
    pub(super) fn target(&self) -> Option<Address> {
        match &self.leader {
            Some(leader) => Some(Address {
                host: leader.host.clone(),
                port: leader.port,
            }),
            None => {
                let count = self.bootstrap.len() + self.reported.len();
                let mut all = self.bootstrap.iter().chain(&self.reported);
                all.nth(self.next_bootstrap.checked_rem(count)?).cloned()
            }
        }
    }

    /// Takes over the voters that a controller reports, so that the quorum is found when the configured ones are gone.
    pub(super) fn on_voters(&mut self, set: &VoterSet) {
        if set.is_dynamic {
            // An id of the list may have come back at another address.
            self.voters.clear();
        }
        self.reported = set
            .voters
            .iter()
            .filter(|voter| voter.port != 0 && self.voters.iter().all(|own| own.id != voter.id))
            .map(Address::of)
            .filter(|address| !self.bootstrap.contains(address))
            .collect();
    }

    /// The node that was asked did not answer, or knows no leader: another is asked next.
    pub(super) fn ask_another(&mut self) {
        let asked = self.target();
        self.leader = None;
        self.next_bootstrap = self.next_bootstrap.wrapping_add(1);
        // A silent leader has its turn among the voters too, and would cost a second timeout.
        if self.target() == asked {
            self.next_bootstrap = self.next_bootstrap.wrapping_add(1);
        }
    }

    /// Takes over what a response reports. Returns whether the leader is another than before.
    pub(super) fn on_leader_hint(&mut self, hint: LeaderHint) -> bool {
        if hint.epoch < self.epoch {
            return false;
        }
        if hint.epoch > self.epoch {
            self.epoch = hint.epoch;
            self.leader = None;
        }
        let is_known = self.leader.is_some();
        let Some(id) = hint.leader_id.filter(|_| !is_known) else {
            return false;
        };
        // What this node is configured with comes before what the quorum reports: it may be another way.
        let configured = self.voters.iter().find(|voter| voter.id == id);
        let configured = configured.map(Address::of);
        let Some(address) = configured.or(hint.address) else {
            return false;
        };
        self.leader = Some(ControllerNode {
            id,
            epoch: hint.epoch,
            host: address.host,
            port: address.port,
        });
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(port: u16) -> Address {
        Address {
            host: "controller".to_owned(),
            port,
        }
    }

    fn voters() -> Vec<QuorumVoter> {
        let voter = |id: i32| QuorumVoter {
            id,
            host: "controller".to_owned(),
            port: id as u16,
        };
        vec![voter(1), voter(2), voter(3)]
    }

    fn hint(leader_id: Option<i32>, epoch: i32, port: Option<u16>) -> LeaderHint {
        LeaderHint {
            leader_id,
            epoch,
            address: port.map(address),
        }
    }

    #[test]
    fn each_voter_is_asked_in_turn_until_one_reports_the_leader() {
        let mut quorum = Quorum::new(voters(), Vec::new(), -1);
        for port in [1, 2, 3, 1] {
            assert_eq!(quorum.target(), Some(address(port)));
            quorum.ask_another();
        }
        assert!(quorum.on_leader_hint(hint(Some(3), 7, None)));
        assert_eq!(quorum.target(), Some(address(3)));
        assert_eq!(quorum.epoch(), 7);
        assert_eq!(
            quorum.leader().map(|leader| (leader.id, leader.epoch)),
            Some((3, 7))
        );
    }

    #[test]
    fn what_is_older_than_what_is_known_is_ignored() {
        let mut quorum = Quorum::new(voters(), Vec::new(), 5);
        assert!(!quorum.on_leader_hint(hint(Some(1), 4, None)));
        assert_eq!(quorum.leader(), None);
        assert!(quorum.on_leader_hint(hint(Some(1), 5, None)));
        assert!(
            !quorum.on_leader_hint(hint(Some(2), 5, None)),
            "an epoch has one leader"
        );
        assert!(!quorum.on_leader_hint(hint(None, 5, None)), "and keeps it");
        assert_eq!(quorum.target(), Some(address(1)));
        assert!(!quorum.on_leader_hint(hint(None, 6, None)));
        assert_eq!(quorum.leader(), None, "an election is under way");
    }

    #[test]
    fn without_voters_the_response_says_where_the_leader_is() {
        let servers = vec![("controller".to_owned(), 10)];
        let mut quorum = Quorum::new(Vec::new(), servers, 0);
        assert_eq!(quorum.target(), Some(address(10)));
        assert!(
            !quorum.on_leader_hint(hint(Some(4), 3, None)),
            "it cannot be reached"
        );
        assert_eq!(quorum.target(), Some(address(10)));
        assert!(quorum.on_leader_hint(hint(Some(4), 3, Some(44))));
        assert_eq!(quorum.target(), Some(address(44)));
    }

    #[test]
    fn a_configured_address_comes_before_a_reported_one() {
        let mut quorum = Quorum::new(voters(), Vec::new(), 0);
        assert!(quorum.on_leader_hint(hint(Some(2), 1, Some(99))));
        assert_eq!(quorum.target(), Some(address(2)));
    }

    #[test]
    fn a_leader_that_does_not_answer_is_found_again_in_the_same_epoch() {
        let mut quorum = Quorum::new(voters(), Vec::new(), 0);
        assert!(quorum.on_leader_hint(hint(Some(2), 1, None)));
        quorum.ask_another();
        assert_eq!(quorum.leader(), None);
        assert!(quorum.on_leader_hint(hint(Some(2), 1, None)));
        assert_eq!(quorum.target(), Some(address(2)));
    }

    #[test]
    fn a_silent_leader_is_never_asked_twice_in_a_row() {
        let mut quorum = Quorum::new(voters(), Vec::new(), 0);
        for _ in 0..6 {
            assert!(quorum.on_leader_hint(hint(Some(1), 1, None)));
            quorum.ask_another();
            assert_ne!(quorum.target(), Some(address(1)));
        }
    }

    #[test]
    fn reported_voters_are_asked_too_and_outrank_the_list_of_a_dynamic_quorum() {
        let mut quorum = Quorum::new(voters()[..1].to_vec(), Vec::new(), 0);
        quorum.on_voters(&VoterSet {
            voters: voters(),
            is_dynamic: true,
            ..VoterSet::default()
        });
        for port in [1, 2, 3, 1] {
            assert_eq!(quorum.target(), Some(address(port)));
            quorum.ask_another();
        }
        assert!(quorum.on_leader_hint(hint(Some(1), 1, Some(99))));
        assert_eq!(quorum.target(), Some(address(99)));
    }

    #[test]
    fn with_nobody_to_ask_there_is_no_target() {
        assert_eq!(Quorum::new(Vec::new(), Vec::new(), 0).target(), None);
    }
}
