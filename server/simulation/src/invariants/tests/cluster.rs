use std::sync::Arc;

use highwater_controller::QuorumVote;
use highwater_storage::{BrokerEpoch, BrokerId};

use super::samples::{broken, image, leader};
use crate::invariants::judges::health;
use crate::invariants::judges::leadership::LeadershipHistory;
use crate::invariants::judges::metadata::MetadataHistory;
use crate::invariants::judges::quorum::QuorumHistory;
use crate::invariants::sample::NodeSample;

#[test]
fn the_metadata_has_one_history() {
    let mut history = MetadataHistory::default();
    let mut see = |image| broken(history.on_image(1, &image));
    assert_eq!(see(image(5, 1, &[1])), None);
    assert_eq!(see(image(5, 1, &[1])), None);
    assert_eq!(see(image(5, 1, &[1, 2])), Some("metadata-equal"));
    assert_eq!(see(image(6, 1, &[1, 2])), Some("epochs-grow"));
    assert_eq!(see(image(4, 2, &[1])), Some("epochs-grow"));
    assert_eq!(see(image(6, 2, &[2])), Some("partition-state"));
    assert_eq!(see(image(6, 2, &[1, 2])), None);
}

#[test]
fn an_epoch_has_one_leader_and_one_isr() {
    let mut history = LeadershipHistory::default();
    let mut view = Arc::unwrap_or_clone(leader(0, &[], 0).view);
    assert_eq!(broken(history.on_view(1, &view)), None);
    view.leadership.isr.push(BrokerId(2));
    assert_eq!(broken(history.on_view(1, &view)), Some("one-isr"));
    view.leadership.leader = Some(BrokerId(2));
    assert_eq!(broken(history.on_view(2, &view)), Some("one-leader"));
}

#[test]
fn a_vote_changes_only_to_the_winner_or_with_the_disk() {
    let vote = |epoch, id, is_elected| QuorumVote {
        epoch,
        voted_id: Some(id),
        is_elected,
    };
    let mut history = QuorumHistory::default();
    history.on_vote(1, vote(5, 2, false)).unwrap();
    for wrong in [vote(4, 2, true), vote(5, 3, false)] {
        assert_eq!(broken(history.on_start(1, wrong)), Some("vote-stays"));
    }
    history.on_vote(1, vote(5, 3, true)).unwrap();
    assert_eq!(broken(history.on_leader(2, 5)), Some("one-controller"));
    history.forget_vote(1);
    assert_eq!(broken(history.on_start(1, QuorumVote::default())), None);
}

#[test]
fn health_needs_current_nodes_and_full_isrs() {
    let (full, shrunk) = (image(5, 0, &[1, 2]), image(6, 1, &[1]));
    assert!(health::of_partitions(&full).is_ok());
    assert!(health::of_partitions(&shrunk).is_err());
    let node = Some(NodeSample {
        metadata_offset: 5,
        broker_epoch: BrokerEpoch(-1),
        controller: None,
        is_voter: false,
        offline_replicas: 0,
        is_stopping: false,
    });
    assert!(health::of_node(1, false, node, &full).is_ok());
    assert!(health::of_node(1, false, node, &shrunk).is_err());
    assert!(health::of_node(1, false, None, &full).is_err());
    assert!(health::of_node(1, true, node, &full).is_err());
}
