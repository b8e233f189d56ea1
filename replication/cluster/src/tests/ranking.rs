//! Who leads where several replicas may: what brokers report orders them, and excludes none.

use highwater_types::Room::{self, Ample, Full, Low};

use super::super::broker_changes::{begin_controlled_shutdown, fence_broker};
use super::super::liveness::BrokerLiveness;
use super::super::reassign::{Reassignment, alter_partition_reassignments};
use super::super::records::PartitionChangeRecord;
use super::full_disks::{reported, three_replicas};
use super::*;

const LATER_MS: i64 = 10_000;

/// The reports of brokers 1, 2 and so on with these `rooms`, of which the `stalled` ones apply no metadata.
fn reports(image: &ClusterImage, rooms: &[Room], stalled: &[i32]) -> BrokerLiveness {
    let mut liveness = reported(image, rooms);
    for broker in image.brokers().values() {
        let offset = image.offset() - i64::from(stalled.contains(&broker.id.0));
        for now_ms in [0, 0, LATER_MS] {
            liveness.on_heartbeat(image, broker.id, broker.epoch, offset, now_ms);
        }
    }
    liveness
}

/// The leader after `rule`, which must have elected cleanly.
fn leader_after(
    image: &ClusterImage,
    rooms: &[Room],
    stalled: &[i32],
    rule: impl FnOnce(ElectionContext<'_>) -> Vec<MetadataRecord>,
) -> i32 {
    let liveness = reports(image, rooms, stalled);
    let after = apply(image, &rule(ElectionContext::new(image, &RULES, &liveness)));
    assert_invariants(&after);
    assert!(!partition(&after).recovering);
    state(&after).3
}

fn fence_first(context: ElectionContext<'_>) -> Vec<MetadataRecord> {
    fence_broker(context, BrokerId(1)).expect("registered")
}

/// A change of partition 0 of `t` that the test sets up.
fn change(image: &ClusterImage) -> PartitionChangeRecord {
    PartitionChangeRecord {
        topic_id: image.topic("t").expect("the topic").id.0,
        partition_id: 0,
        ..PartitionChangeRecord::default()
    }
}

#[test]
fn the_fittest_replica_follows_a_leader_that_goes() {
    let image = three_replicas();
    let shut_down = |context: ElectionContext<'_>| {
        begin_controlled_shutdown(context, BrokerId(1)).expect("registered")
    };
    let move_away = |context: ElectionContext<'_>| {
        let request = [Reassignment {
            topic: "t".to_owned(),
            partition: 0,
            replicas: Some(vec![2, 3]),
        }];
        let judged = alter_partition_reassignments(context, &request, true);
        judged.expect("judged").0
    };
    for (rooms, stalled, leader) in [
        (&[][..], &[][..], 2),
        (&[Ample, Ample, Ample], &[], 2),
        (&[Ample, Full, Ample], &[], 3),
        (&[Ample, Low, Ample], &[], 3),
        (&[Ample, Full, Low], &[], 3),
        (&[Ample, Full], &[], 3),
        (&[Full, Full, Full], &[], 2),
        (&[Ample, Ample, Full], &[2], 3),
        (&[Full, Full, Full], &[1, 2, 3], 2),
    ] {
        let elected = [
            leader_after(&image, rooms, stalled, fence_first),
            leader_after(&image, rooms, stalled, shut_down),
            leader_after(&image, rooms, stalled, move_away),
        ];
        assert_eq!(elected, [leader; 3], "{rooms:?} {stalled:?}");
    }
}

#[test]
fn an_unfit_replica_in_sync_is_elected_before_a_fit_one_that_is_not() {
    let unclean = [("unclean.leader.election.enable", "true")];
    let image = with_replicas(&cluster_of(&[1, 2, 3]), "t", &[&[1, 3, 2]], &unclean);
    let image = unfence(&fence(&image, 3), 3);
    assert_eq!(
        leader_after(&image, &[Full, Full, Ample], &[2], fence_first),
        2
    );
}

#[test]
fn the_loss_of_a_follower_moves_no_leader() {
    let fence_last =
        |context: ElectionContext<'_>| fence_broker(context, BrokerId(3)).expect("registered");
    assert_eq!(
        leader_after(&three_replicas(), &[Full, Ample, Ample], &[], fence_last),
        1
    );
}

#[test]
fn a_stalled_leader_is_followed_by_the_replica_with_the_most_room() {
    let pass = |context: ElectionContext<'_>| Pass::StalledLeaders.run(context, 10).0;
    assert_eq!(
        leader_after(&three_replicas(), &[Full, Full, Ample], &[1], pass),
        3
    );
}

#[test]
fn a_full_leader_hands_over_to_no_stalled_broker() {
    let (image, rooms) = (three_replicas(), [Full, Ample, Ample]);
    let pass =
        |context: ElectionContext<'_>| Pass::AilingDisks { now_ms: LATER_MS }.run(context, 10).0;
    assert_eq!(leader_after(&image, &rooms, &[2], pass), 3);
    assert_eq!(leader_after(&image, &rooms, &[2, 3], pass), 1);
}

#[test]
fn a_preferred_leader_returns_only_if_it_is_in_no_way_less_fit() {
    let image = three_replicas();
    let to_second = PartitionChangeRecord {
        leader: 2,
        ..change(&image)
    };
    let image = apply(&image, &[to_second.into()]);
    let pass = |context: ElectionContext<'_>| Pass::Preferred.run(context, 10).0;
    for (rooms, stalled, leader) in [
        (&[Ample, Ample][..], &[1][..], 2),
        (&[Ample, Full], &[1], 2),
        (&[Full, Ample], &[2], 2),
        (&[Full], &[], 2),
        (&[Ample, Ample], &[1, 2], 1),
        (&[], &[], 1),
    ] {
        let elected = leader_after(&image, rooms, stalled, pass);
        assert_eq!(elected, leader, "{rooms:?} {stalled:?}");
    }
}

#[test]
fn a_silent_broker_is_passed_over_while_another_is_heard() {
    let after = |image: &ClusterImage,
                 silent: &[i32],
                 silent_ms,
                 rule: &dyn Fn(ElectionContext<'_>) -> Vec<MetadataRecord>| {
        let mut liveness = reported(image, &[]);
        for broker in image
            .brokers()
            .values()
            .filter(|it| !silent.contains(&it.id.0))
        {
            liveness.on_heartbeat(image, broker.id, broker.epoch, image.offset(), silent_ms);
        }
        liveness.on_time(silent_ms);
        state(&apply(
            image,
            &rule(ElectionContext::new(image, &RULES, &liveness)),
        ))
        .3
    };
    let image = three_replicas();
    let shut_down = |context: ElectionContext<'_>| {
        begin_controlled_shutdown(context, BrokerId(1)).expect("registered")
    };
    assert_eq!(after(&image, &[2], 4500, &shut_down), 2);
    assert_eq!(after(&image, &[2], 4501, &shut_down), 3);
    assert_eq!(after(&image, &[2, 3], 4501, &shut_down), 2);

    let to_second = PartitionChangeRecord {
        leader: 2,
        ..change(&image)
    };
    let image = apply(&image, &[to_second.into()]);
    let preferred = |context: ElectionContext<'_>| Pass::Preferred.run(context, 10).0;
    assert_eq!(after(&image, &[1], 4500, &preferred), 1);
    assert_eq!(after(&image, &[1], 4501, &preferred), 2);
    assert_eq!(after(&image, &[1, 2], 4501, &preferred), 1);
}

#[test]
fn an_unclean_election_names_no_isr_that_stays_the_same() {
    let unclean = [("unclean.leader.election.enable", "true")];
    let image = with_replicas(&without_elr(&cluster_of(&[1])), "t", &[&[1]], &unclean);
    let lost = PartitionChangeRecord {
        leader: -1,
        directories: Some(vec![super::super::directories::LOST_DIRECTORY]),
        ..change(&image)
    };
    let image = apply(&image, &[lost.into()]);
    let anew = PartitionChangeRecord {
        leader: 1,
        leader_recovery_state: 1,
        directories: Some(vec![directory(1)]),
        ..change(&image)
    };
    assert_eq!(Pass::Unclean.run(context(&image), 10).0, [anew.into()]);
}
