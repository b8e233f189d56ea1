//! ISRs and leaderships on slow disks.

use std::time::Duration;

use highwater_types::disk::{Pace, SyncTime};
use highwater_types::{DiskState, Room};

use super::super::disks::DiskReport;
use super::super::liveness::{BrokerLiveness, LivenessConfig};
use super::super::slow_disks::{can_do_without_replica, is_awaited, is_kept_out};
use super::*;

const fn disk(pace: Pace, ms: u64) -> DiskState {
    DiskState {
        room: Room::Ample,
        headroom: u64::MAX,
        syncs: SyncTime {
            pace,
            typical: Duration::from_millis(ms),
            is_steady: true,
        },
    }
}

const FAST: DiskState = disk(Pace::Fast, 2);
const SLOW: DiskState = disk(Pace::Slow, 500);
const SLOWER: DiskState = disk(Pace::Slow, 6000);
const RECOVERING: DiskState = disk(Pace::Recovering, 500);
const IDLE: DiskState = DiskState {
    syncs: SyncTime {
        is_steady: false,
        ..FAST.syncs
    },
    ..FAST
};
const FULL: DiskState = DiskState {
    room: Room::Full,
    ..FAST
};

/// A controller to which brokers 1, 2 and so on have reported these disks at time 0.
fn reported(image: &ClusterImage, disks: &[DiskState]) -> BrokerLiveness {
    let mut liveness = BrokerLiveness::new(LivenessConfig::new(9000), image, 0);
    for (id, disk) in (1..).zip(disks) {
        let sent = DiskReport::from_iter([(directory(id), *disk)]);
        let report = DiskReport::decode(&sent.encode_shortages(), &[], &sent.encode_sync_times());
        let broker = image.broker(BrokerId(id)).expect("registered");
        liveness.on_disks(broker.id, broker.epoch, report.expect("as encoded"), 0);
    }
    liveness
}

fn on_brokers(brokers: &[i32], min_isr: &str) -> ClusterImage {
    let configs = [("min.insync.replicas", min_isr)];
    with_replicas(&cluster_of(brokers), "t", &[brokers], &configs)
}

fn after(pass: Pass, image: &ClusterImage, disks: &[DiskState]) -> ClusterImage {
    let liveness = reported(image, disks);
    let (records, _) = pass.run(ElectionContext::new(image, &RULES, &liveness), 10);
    if records.is_empty() {
        image.clone()
    } else {
        apply(image, &records)
    }
}

const PASS: Pass = Pass::AilingDisks { now_ms: 1000 };

#[test]
fn a_disk_leaves_the_isr_only_if_it_is_slow_and_those_that_remain_are_enough_and_far_faster() {
    for (disks, min_isr, isr, leader) in [
        (&[FAST, FAST, SLOW][..], "2", &[1, 2][..], 1),
        (&[SLOW, FAST, FAST], "2", &[2, 3], 2),
        (&[SLOW, SLOWER, FAST], "2", &[1, 3], 1),
        (&[SLOWER, SLOW, FAST], "2", &[2, 3], 3),
        (&[SLOW, FAST, SLOW, FAST], "2", &[2, 4], 2),
        (&[SLOW, SLOW, SLOW], "2", &[1, 2, 3], 1),
        (&[SLOW, SLOW, FAST], "1", &[1, 2, 3], 1),
        (&[SLOW, FAST], "1", &[1, 2], 1),
        (&[SLOW], "1", &[1], 1),
        (&[SLOW, FAST, FAST], "3", &[1, 2, 3], 1),
        (&[SLOW, FAST, IDLE], "2", &[1, 2, 3], 1),
        (&[SLOW, FAST, FULL], "2", &[1, 2, 3], 1),
        (&[RECOVERING, FAST, FAST], "2", &[1, 2, 3], 1),
        (&[disk(Pace::Fast, 90), FAST, FAST], "2", &[1, 2, 3], 1),
        (&[SLOW, disk(Pace::Slow, 200), FAST], "2", &[1, 2, 3], 1),
    ] {
        let image = on_brokers(&Vec::from_iter(1..=disks.len() as i32), min_isr);
        let (found, eligible, _, elected, ..) = state(&after(PASS, &image, disks));
        assert_eq!((&*found, elected), (isr, leader), "{disks:?} {min_isr}");
        assert!(eligible.is_empty());
        // Or the leader would take it back at once.
        let (staying, left): (Vec<_>, Vec<_>) =
            (1..).zip(disks).partition(|(id, _)| isr.contains(id));
        let staying = Vec::from_iter(staying.into_iter().map(|(_, disk)| *disk));
        for (_, disk) in left {
            assert!(is_kept_out(*disk, &staying, min_isr.parse().unwrap()));
        }
    }
}

#[test]
fn a_broker_that_has_not_reported_lately_or_at_all_is_not_known_to_be_faster() {
    let image = on_brokers(&[1, 2, 3], "2");
    let later = Pass::AilingDisks { now_ms: 2500 };
    assert_eq!(
        state(&after(later, &image, &[SLOW, FAST, FAST])).0,
        [1, 2, 3]
    );
    assert_eq!(state(&after(PASS, &image, &[SLOW, FAST])).0, [1, 2, 3]);
}

#[test]
fn a_slow_follower_is_kept_out_unless_it_is_needed_or_a_member_is_as_slow() {
    for (follower, members, min_isr, is_out) in [
        (SLOW, &[FAST, IDLE][..], 2, true),
        (RECOVERING, &[FAST, FAST], 2, true),
        (SLOW, &[FAST, disk(Pace::Slow, 200)], 2, true),
        (disk(Pace::Fast, 90), &[FAST, FAST], 2, false),
        (SLOW, &[FAST, SLOW], 2, false),
        (SLOW, &[FAST], 1, false),
        (disk(Pace::Slow, 20_000), &[FAST], 1, true),
        (disk(Pace::Slow, 20_000), &[FAST], 2, false),
        (SLOW, &[FAST, FAST], 3, false),
        (SLOW, &[FAST, FULL], 2, false),
    ] {
        let found = is_kept_out(follower, members, min_isr);
        assert_eq!(found, is_out, "{follower:?} {members:?} {min_isr}");
    }
}

#[test]
fn a_reassignment_lets_a_slow_replica_in_only_when_it_may_be_waiting_for_it() {
    for (isr, adding, removing, awaited) in [
        (&[1, 2][..], &[][..], &[][..], false),
        (&[1, 2], &[3], &[1], true),
        (&[1, 2], &[], &[2], true),
        (&[1, 2], &[4], &[1, 2], false),
        (&[1, 2, 4], &[4], &[1, 2], true),
        (&[1, 2], &[4], &[3], false),
        // Broker 5 is an observer.
        (&[1, 2], &[5], &[2], true),
    ] {
        let partition = PartitionImage {
            isr: broker_ids(isr),
            adding_replicas: broker_ids(adding),
            removing_replicas: broker_ids(removing),
            ..partition(&on_brokers(&[1, 2, 3, 4], "2")).clone()
        };
        assert_eq!(
            is_awaited(&partition, BrokerId(3), |id| id == BrokerId(5)),
            awaited,
            "{partition:?}"
        );
    }
}

#[test]
fn an_isr_keeps_its_minimum_and_a_successor() {
    let without = |(size, min_isr)| can_do_without_replica(size, min_isr);
    assert_eq!(
        [(1, 1), (2, 1), (2, 2), (2, 3)].map(without),
        [false, true, true, false]
    );
}

#[test]
fn a_preferred_leader_on_a_slow_disk_returns_only_if_the_leader_is_as_slow() {
    let image = unfence(&fence(&on_brokers(&[1, 2], "1"), 1), 1);
    let image = with_isr(&image, &[1, 2]);
    for (disks, leader) in [
        ([SLOW, FAST], 2),
        ([RECOVERING, FAST], 2),
        ([SLOW, SLOW], 1),
        ([FAST, FAST], 1),
    ] {
        let elected = state(&after(Pass::Preferred, &image, &disks)).3;
        assert_eq!(elected, leader, "{disks:?}");
    }
}

fn with_isr(image: &ClusterImage, isr: &[i32]) -> ClusterImage {
    let change = crate::records::PartitionChangeRecord {
        topic_id: image.topic("t").expect("a topic").id.0,
        partition_id: 0,
        isr: Some(isr.to_vec()),
        ..Default::default()
    };
    apply(image, &[change.into()])
}
