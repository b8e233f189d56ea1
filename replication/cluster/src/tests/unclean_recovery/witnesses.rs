//! Elections that rely on a replica which has crashed with a synced log.

use super::super::super::log_ends::sync_evidence_feature;
use super::super::super::records::{ClearElrRecord, PartitionChangeRecord};
use super::*;

const LATER_MS: i64 = 100 * TIMEOUT_MS;

impl Scene {
    fn syncing(replicas: &[i32], min_isr: &str) -> Self {
        let features = vec![log_ends_feature(), sync_evidence_feature()];
        Self::with_features(features, replicas, &[("min.insync.replicas", min_isr)])
    }

    /// Broker 3 has left the ISR before 2, and 1 has led last. Only 1 stays down.
    fn after_power_cut() -> Self {
        let mut scene = Self::syncing(&[1, 2, 3], "2");
        scene.fence(&[3, 2, 1]);
        scene.restart(&[2, 3]);
        assert_eq!((scene.leader(), scene.crashed_elr()), (-1, vec![2]));
        scene
    }

    fn crashed_elr(&self) -> Vec<i32> {
        Vec::from_iter(partition(&self.image).crashed_elr.iter().map(|id| id.0))
    }

    fn report_as(&mut self, id: i32, end: Option<LogEnd>, change: impl FnOnce(&mut LogEndReport)) {
        let mut report = self.report_of(end);
        change(&mut report);
        let epoch = self.image.broker(BrokerId(id)).unwrap().epoch;
        (self.recovery).on_reports(&self.image, BrokerId(id), epoch, vec![report]);
    }

    fn report_synced(&mut self, id: i32, end: Option<LogEnd>) {
        self.report_as(id, end, |report| report.is_synced = true);
    }

    /// The leader when every time limit is over.
    fn leader_in_the_end(&mut self) -> i32 {
        self.pass(0);
        self.leader_at(LATER_MS)
    }
}

#[test]
fn a_witness_is_elected_cleanly_after_the_timeout_and_the_others_stay_eligible() {
    let mut scene = Scene::after_power_cut();
    scene.report_synced(2, up_to(9));
    scene.report_synced(3, up_to(7));
    let before = scene.image.clone();
    assert_eq!(scene.pass(0).due_ms, Some(TIMEOUT_MS));
    assert_eq!(scene.leader_at(TIMEOUT_MS - 1), -1);
    let pass = scene.pass(TIMEOUT_MS);
    assert_eq!((scene.leader(), pass.timed_out), (2, 0));
    assert_eq!(Vec::from_iter(pass.given_up.into_keys()), [BrokerId(1)]);
    assert_eq!(scene.risks_since(&before), []);
    let after = partition(&scene.image);
    assert_eq!(after.eligible_leader_replicas, [BrokerId(1)]);
    assert!(!after.recovering && after.crashed_elr.is_empty());
}

#[test]
fn a_log_wins_in_place_of_the_witness_only_if_it_has_all_that_is_committed() {
    let winner = |other| {
        let mut scene = Scene::syncing(&[1, 2, 3], "2");
        // Leader epochs 0 to 2 pass, and broker 3 leads last.
        for id in [1, 2] {
            scene.fence(&[id]);
        }
        scene.restart(&[1, 2]);
        scene.fence(&[3]);
        assert_eq!(scene.crashed_elr(), [2]);
        scene.report_synced(2, up_to(9));
        scene.report_synced(1, other);
        scene.leader_in_the_end()
    };
    assert_eq!(winner(up_to(12)), 1);
    assert_eq!(winner(log(12, &[(1, 9), (0, 0)])), 1);
    assert_eq!(winner(log(12, &[(1, 5), (0, 0)])), 2, "a deposed leader's");
    assert_eq!(winner(log(7, &[(2, 5), (0, 0)])), 1, "the last leader's");
}

#[test]
fn a_log_that_starts_where_the_witness_has_ended_wins() {
    for (start, epochs) in [(3, &[(0, 3)][..]), (5, &[(0, 5)]), (13, &[])] {
        let mut scene = Scene::after_power_cut();
        scene.report_synced(2, up_to(3));
        scene.report_as(3, log(13, epochs), |it| {
            it.intact = Intact::Whole {
                log_start_offset: start,
            }
        });
        assert_eq!(scene.leader_in_the_end(), 3);
        assert!(!partition(&scene.image).recovering);
    }
}

#[test]
fn a_witness_does_not_win_against_a_longer_log_that_cannot_be_compared_with_it() {
    let of_eight_epochs = Vec::from_iter((1..=8).rev().map(|epoch| (epoch, i64::from(epoch) + 12)));
    for (witness, other) in [
        (up_to(3), log(21, &of_eight_epochs)),
        (log(3, &[]), up_to(21)),
    ] {
        let mut scene = Scene::syncing(&[1, 2, 3], "2");
        let later = PartitionChangeRecord {
            topic_id: scene.image.topic("t").unwrap().id.0,
            partition_id: 0,
            leader: 1,
            ..PartitionChangeRecord::default()
        };
        scene.image = apply(&scene.image, &vec![MetadataRecord::from(later); 10]);
        scene.fence(&[3, 2, 1]);
        scene.restart(&[2, 3]);
        scene.report_synced(2, witness.clone());
        scene.report_synced(3, other.clone());
        assert_eq!(scene.leader_in_the_end(), -1);
        scene.restart(&[1]);
        scene.report(1, other.clone());
        scene.report_synced(2, witness);
        scene.report_synced(3, other);
        assert_eq!(scene.leader_at(LATER_MS), 1);
        assert!(partition(&scene.image).recovering);
    }
}

#[test]
fn one_log_is_not_enough_even_if_every_replica_has_every_record() {
    let mut scene = Scene::syncing(&[1, 2], "2");
    scene.fence(&[2, 1]);
    scene.restart(&[2]);
    scene.report_synced(2, up_to(3));
    assert_eq!(scene.crashed_elr(), [2]);
    assert_eq!(scene.leader_in_the_end(), -1);

    let mut scene = Scene::syncing(&[1, 2, 3], "3");
    scene.fence(&[3, 2, 1]);
    scene.restart(&[2]);
    scene.report_synced(2, up_to(3));
    assert_eq!(scene.leader_in_the_end(), -1);
    scene.restart(&[3]);
    scene.report_synced(2, up_to(3));
    scene.report_synced(3, up_to(13));
    scene.pass(LATER_MS);
    assert_eq!(scene.leader_at(2 * LATER_MS), 3);
}

#[test]
fn without_evidence_a_whole_log_or_enough_others_the_eligible_replica_is_awaited() {
    let cases: [fn(&mut Scene); 5] = [
        |scene| scene.report(2, up_to(9)),
        |scene| {
            scene.report_as(2, up_to(9), |it| {
                (it.is_synced, it.intact) = (true, Intact::Unknown)
            })
        },
        |scene| scene.report(3, None),
        |scene| scene.report_as(3, up_to(7), |it| it.intact = Intact::Unknown),
        // Its report goes with its run.
        |scene| scene.register(3),
    ];
    for spoil in cases {
        let mut scene = Scene::after_power_cut();
        scene.report_synced(2, up_to(9));
        scene.report_synced(3, up_to(7));
        spoil(&mut scene);
        assert_eq!(scene.leader_in_the_end(), -1);
    }
}

#[test]
fn with_a_minimum_of_one_the_last_member_of_the_isr_is_awaited() {
    let mut scene = Scene::syncing(&[1, 2, 3], "1");
    scene.restart(&[2, 3]);
    scene.fence(&[1]);
    for id in [2, 3] {
        scene.report_synced(id, up_to(9));
    }
    assert_eq!(scene.leader_in_the_end(), -1);
    scene.restart(&[1]);
    for (id, end) in [(1, 9), (2, 9), (3, 12)] {
        scene.report_synced(id, up_to(end));
    }
    let before = scene.image.clone();
    assert_eq!(scene.leader_at(LATER_MS), 3);
    assert_eq!(
        (scene.risks_since(&before), scene.crashed_elr()),
        (vec![], vec![])
    );
}

#[test]
fn a_broker_with_a_session_is_awaited_beyond_the_timeout() {
    let mut scene = Scene::after_power_cut();
    scene.register(1);
    scene.heartbeat(1, 0);
    scene.report_synced(2, up_to(9));
    scene.report_synced(3, up_to(7));
    assert_eq!([0, 2 * TIMEOUT_MS].map(|ms| scene.leader_at(ms)), [-1, -1]);
}

#[test]
fn a_damaged_log_that_reaches_further_makes_the_election_unclean() {
    for (end, is_unclean) in [(9, false), (12, true)] {
        let mut scene = Scene::after_power_cut();
        scene.restart(&[1]);
        scene.report_as(1, up_to(end), |it| it.intact = Intact::Unknown);
        scene.report_synced(2, up_to(9));
        scene.report_synced(3, up_to(7));
        assert_eq!(scene.leader_at(0), if is_unclean { 1 } else { 2 });
        assert_eq!(partition(&scene.image).recovering, is_unclean);
    }
}

#[test]
fn an_only_replica_is_elected_when_it_has_reported_and_cleanly_if_it_has_synced() {
    for is_synced in [false, true] {
        let mut scene = Scene::syncing(&[1], "1");
        scene.restart(&[1]);
        assert_eq!(scene.leader_at(0), -1);
        scene.report_as(1, up_to(9), |it| it.is_synced = is_synced);
        assert_eq!(scene.leader_at(0), 1);
        assert_eq!(partition(&scene.image).recovering, !is_synced);
    }
}

#[test]
fn a_run_of_an_earlier_release_and_a_restored_backup_make_no_witness() {
    let epoch = |scene: &Scene| scene.image.broker(BrokerId(2)).unwrap().epoch;
    let mut scene = Scene::after_power_cut();
    let first = epoch(&scene);
    scene.register(2);
    scene.register_after(2, Some(epoch(&scene)));
    assert_eq!(scene.crashed_elr(), [2], "after a crash and a clean stop");
    scene.register_after(2, Some(first));
    assert_eq!(scene.crashed_elr(), [0; 0]);

    let mut scene = Scene::after_power_cut();
    scene.features.pop();
    scene.restart(&[2]);
    scene.register_after(2, Some(epoch(&scene)));
    assert_eq!(scene.crashed_elr(), [0; 0]);
}

#[test]
fn whatever_may_let_a_leader_commit_ends_the_list_also_without_knowing_it() {
    let scene = Scene::after_power_cut();
    let after = |record: MetadataRecord| {
        let image = apply(&scene.image, &[record]);
        partition(&image).crashed_elr.len()
    };
    let unchanged = PartitionChangeRecord {
        topic_id: scene.image.topic("t").unwrap().id.0,
        partition_id: 0,
        ..PartitionChangeRecord::default()
    };
    assert_eq!(after(unchanged.clone().into()), 1);
    let isr = Some(vec![1, 3]);
    assert_eq!(after(PartitionChangeRecord { isr, ..unchanged }.into()), 0);
    assert_eq!(after(ClearElrRecord::default().into()), 0);
    let restored = apply(&ClusterImage::empty("c"), &scene.image.to_records());
    assert_eq!(partition(&restored), partition(&scene.image));
}

#[test]
fn the_evidence_follows_what_earlier_releases_read_and_send() {
    let mut report = Scene::after_power_cut().report_of(up_to(9));
    report.is_synced = true;
    let (ends, intact) = encode_reports(std::slice::from_ref(&report));
    assert_eq!(decode_reports(&ends, &intact).unwrap(), [report]);
    let earlier = decode_reports(&ends, &intact[..intact.len() - 1]).unwrap();
    assert!(!earlier[0].is_synced);
}

#[test]
fn damage_that_a_witness_shows_to_be_uncommitted_does_not_win_also_while_a_replica_is_down() {
    for (witness_end, damage, leader) in [(5, 5..9, 2), (5, 6..7, 2), (7, 6..7, 1)] {
        let mut scene = Scene::syncing(&[1, 2, 3], "2");
        scene.fence(&[3, 2, 1]);
        scene.restart(&[1, 2]);
        scene.report_as(1, up_to(9), |it| it.damage = Some(damage));
        scene.report_synced(2, up_to(witness_end));
        let before = scene.image.clone();
        assert_eq!(scene.leader_in_the_end(), leader);
        assert_eq!(scene.risks_since(&before), []);
    }
}

#[test]
fn without_a_witness_a_damaged_log_loses_only_to_one_with_all_that_it_can_read() {
    for (other_end, damage, leader) in [(5, 5..9, 2), (4, 5..9, 1), (5, 5..8, 1), (9, 5..9, 1)] {
        let mut scene = Scene::syncing(&[1, 2], "1");
        scene.fence(&[2, 1]);
        scene.restart(&[2, 1]);
        scene.report_as(1, up_to(9), |it| it.damage = Some(damage));
        scene.report_synced(2, up_to(other_end));
        assert_eq!(scene.leader_at(0), leader);
    }
}

#[test]
fn a_damaged_log_keeps_its_offsets_while_a_replica_that_may_have_them_is_absent() {
    let mut scene = Scene::syncing(&[1, 2, 3], "2");
    scene.fence(&[3, 2, 1]);
    scene.restart(&[2]);
    scene.fence(&[2]);
    scene.restart(&[1, 3]);
    scene.report_as(1, up_to(9), |it| it.damage = Some(5..9));
    scene.report_synced(3, up_to(5));
    assert_eq!(scene.leader_in_the_end(), 1);
}

#[test]
fn damage_is_read_as_written() {
    let scene = Scene::syncing(&[1], "1");
    let reports = [None, Some(5..7), None].map(|damage| LogEndReport {
        damage,
        ..scene.report_of(up_to(9))
    });
    let (ends, intact) = encode_reports(&reports);
    assert_eq!(decode_reports(&ends, &intact).unwrap(), reports);
    assert!(decode_reports(&ends, &intact[..intact.len() - 1]).is_err());
}
