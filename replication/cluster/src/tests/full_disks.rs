//! Leaderships on disks that are short of space.

use highwater_types::DiskState;
use highwater_types::Room::{self, Ample, Full, Low};

use super::super::disks::DiskReport;
use super::super::liveness::{BrokerLiveness, LivenessConfig};
use super::*;

const LATER_MS: i64 = 2000;

/// A controller to which brokers 1, 2 and so on have reported these rooms at time 0.
pub(super) fn reported(image: &ClusterImage, rooms: &[Room]) -> BrokerLiveness {
    let mut liveness = BrokerLiveness::new(LivenessConfig::new(9000), image, 0);
    for (id, room) in (1..).zip(rooms) {
        let state = DiskState {
            room: *room,
            ..DiskState::default()
        };
        let sent = DiskReport::from_iter([(directory(id), state)]).encode_shortages();
        let disks = DiskReport::decode(&sent, &[], &[]).expect("as encoded");
        let broker = image.broker(BrokerId(id)).expect("registered");
        liveness.on_disks(broker.id, broker.epoch, disks, 0);
    }
    liveness
}

pub(super) fn three_replicas() -> ClusterImage {
    with_replicas(&cluster_of(&[1, 2, 3]), "t", &[&[1, 2, 3]], &[])
}

fn after_pass(image: &ClusterImage, rooms: &[Room], now_ms: i64) -> ClusterImage {
    let liveness = reported(image, rooms);
    let context = ElectionContext::new(image, &RULES, &liveness);
    let (records, _) = Pass::AilingDisks { now_ms }.run(context, 10);
    if records.is_empty() {
        image.clone()
    } else {
        apply(image, &records)
    }
}

#[test]
fn a_full_leader_is_replaced_only_by_a_replica_that_is_known_to_have_room() {
    let image = three_replicas();
    for (rooms, leader) in [
        (&[Full, Ample, Ample][..], 2),
        (&[Full, Low, Ample], 3),
        (&[Full, Full, Low], 1),
        (&[Full], 1),
        (&[Low, Ample, Ample], 1),
    ] {
        let (isr, _, _, elected, ..) = state(&after_pass(&image, rooms, LATER_MS));
        assert_eq!((isr, elected), (vec![1, 2, 3], leader), "{rooms:?}");
    }
}

#[test]
fn the_other_brokers_get_time_to_report_that_they_are_full_too() {
    let image = after_pass(&three_replicas(), &[Full, Ample, Ample], 1000);
    assert_eq!(partition(&image).leader, Some(BrokerId(1)));
}

#[test]
fn a_full_leader_gets_time_to_report_that_it_has_room_again_too() {
    let image = three_replicas();
    let mut liveness = reported(&image, &[Full, Full, Full]);
    let broker = image.broker(BrokerId(2)).expect("registered");
    liveness.on_disks(broker.id, broker.epoch, DiskReport::default(), LATER_MS);
    let context = ElectionContext::new(&image, &RULES, &liveness);
    let moved = |now_ms| Pass::AilingDisks { now_ms }.run(context, 10).0.len();
    assert_eq!([moved(LATER_MS + 1000), moved(2 * LATER_MS)], [0, 1]);
}

#[test]
fn a_shorter_log_with_room_never_replaces_a_full_one() {
    let unclean = [("unclean.leader.election.enable", "true")];
    let image = with_replicas(&cluster_of(&[1, 2, 3]), "t", &[&[1, 3, 2]], &unclean);
    let image = after_pass(
        &unfence(&fence(&image, 3), 3),
        &[Full, Full, Ample],
        LATER_MS,
    );
    assert_eq!(partition(&image).leader, Some(BrokerId(1)));
    assert_eq!(partition(&fence(&image, 1)).leader, Some(BrokerId(2)));
}

#[test]
fn a_preferred_leader_returns_only_with_as_much_room_as_the_current_one() {
    let image = after_pass(&three_replicas(), &[Full, Ample, Ample], LATER_MS);
    for (rooms, returns) in [
        ([Full, Ample], false),
        ([Low, Ample], false),
        ([Ample, Ample], true),
        ([Full, Full], true),
    ] {
        let liveness = reported(&image, &rooms);
        let context = ElectionContext::new(&image, &RULES, &liveness);
        let (records, _) = Pass::Preferred.run(context, 10);
        assert_eq!(!records.is_empty(), returns, "{rooms:?}");
    }
}

#[test]
fn a_leader_hands_over_only_to_an_in_sync_replica_that_is_not_full() {
    use crate::handovers::Handovers;
    let leader_after = |image: &ClusterImage, asker, successor| {
        let topic_id = image.topic("t").expect("a topic").id;
        let sent = Handovers([((topic_id, 0), BrokerId(successor))].into()).encode();
        let liveness = reported(image, &[Ample, Full, Low]);
        let context = ElectionContext::new(image, &RULES, &liveness);
        let handovers = Handovers::decode(&sent).expect("as encoded");
        let records = handovers.elections(context, BrokerId(asker));
        (!records.is_empty()).then(|| partition(&apply(image, &records)).leader)?
    };
    let image = three_replicas();
    assert_eq!(leader_after(&image, 1, 3), Some(BrokerId(3)));
    for (asker, successor) in [(1, 1), (1, 2), (1, 4), (2, 3)] {
        assert_eq!(leader_after(&image, asker, successor), None);
    }
}
