//! Elections among logs with holes.

use super::*;
use crate::deletions::recorded;

type Replica = (Option<LogEnd>, Intact);

fn whole(log_start_offset: i64, end: i64) -> Replica {
    let end = log(end, &[(1, log_start_offset)]);
    (end, Intact::Whole { log_start_offset })
}

/// A log that lacks the offsets from 10 to `from`.
fn holed(from: i64, end: i64, epoch: i32) -> Replica {
    let end = log(end, &[(epoch, from)]).unwrap();
    (
        up_to(10),
        Intact::BehindHoles {
            last: 10..from,
            end,
        },
    )
}

fn without_intact_part((end, _): Replica) -> Replica {
    (end, Intact::Unknown)
}

impl Scene {
    fn report_all(&mut self, replicas: [Replica; 3]) {
        for (id, (end, intact)) in (1..).map(BrokerId).zip(replicas) {
            let reports = vec![LogEndReport {
                intact,
                ..self.report_of(end)
            }];
            let epoch = self.image.broker(id).unwrap().epoch;
            self.recovery.on_reports(&self.image, id, epoch, reports);
        }
    }

    /// The leader, and the offset below which it has to delete its records.
    fn outcome(&self) -> (i32, Option<i64>) {
        let deletion = recorded(&self.image, (self.image.topic("t").unwrap().id, 0)).pop();
        let epoch = partition(&self.image).leader_epoch;
        assert!(deletion.is_none_or(|it| it.leader_epoch.0 == epoch.0 - 1));
        (self.leader(), deletion.map(|it| it.offset))
    }
}

/// The outcome of the automatic election, which must also be that of an operator's.
fn outcome(replicas: [Replica; 3]) -> (i32, Option<i64>) {
    let mut scene = Scene::crashed("2", &[1, 2, 3]);
    scene.report_all(replicas);
    let (image, recovery) = (&scene.image, &scene.recovery);
    let asked = elect_leaders(context(image), recovery, ElectionType::Unclean, None);
    let records = scene.pass(0).records;
    assert_eq!(asked.unwrap().0, records);
    let election = records.last();
    assert!(matches!(election, Some(MetadataRecord::PartitionChange(_))));
    scene.outcome()
}

#[test]
fn the_longest_log_whose_holes_are_deleted_wins_and_starts_where_the_whole_one_does() {
    for (start, end) in [(20, 20), (20, 30), (25, 30)] {
        let logs = [holed(20, 40, 1), holed(20, 50, 1), whole(start, end)];
        assert_eq!(outcome(logs), (2, Some(start)));
    }
    let logs = [holed(20, 40, 1), holed(21, 50, 1), whole(20, 30)];
    assert_eq!(outcome(logs), (1, Some(20)));
}

#[test]
fn a_whole_log_wins_if_it_has_a_record_of_the_hole_or_is_not_behind() {
    for other in [
        holed(21, 50, 1),
        holed(20, 30, 1),
        holed(20, 50, 0),
        holed(15, 20, 2),
    ] {
        assert_eq!(outcome([whole(20, 30), other.clone(), other]), (1, None));
    }
}

#[test]
fn an_empty_log_loses_if_it_starts_within_the_last_hole() {
    for (start, expected) in [(9, (3, None)), (10, (2, Some(10))), (15, (2, Some(15)))] {
        let logs = [holed(20, 40, 1), holed(20, 50, 1), whole(start, start)];
        assert_eq!(outcome(logs), expected);
    }
}

#[test]
fn records_that_have_reused_deleted_offsets_stay_if_they_follow_the_hole() {
    for (reused_from, start) in [(15, 20), (40, 40), (105, 100)] {
        let end = log(200, &[(2, reused_from), (0, 0)]).unwrap();
        let newer = (up_to(10), Intact::BehindHoles { last: 10..20, end });
        let logs = [whole(100, 110), whole(100, 110), newer];
        assert_eq!(outcome(logs), (3, Some(start)));
    }
}

#[test]
fn the_log_start_of_a_replica_that_would_not_have_won_deletes_nothing() {
    let logs = [holed(20, 50, 1), whole(20, 25), whole(0, 30)];
    assert_eq!(outcome(logs), (3, None));
}

#[test]
fn leftovers_behind_a_hole_do_not_replace_what_the_last_leader_may_have_committed() {
    let of_leader = (up_to(30), whole(20, 30).1);
    let logs = [holed(20, 50, 1), of_leader.clone(), of_leader];
    assert_eq!(outcome(logs), (3, None));
}

#[test]
fn brokers_without_intact_parts_are_compared_by_their_reports() {
    let old = without_intact_part;
    let logs = [holed(20, 40, 1), holed(20, 50, 1), old(whole(20, 30))];
    assert_eq!(outcome(logs), (3, None));
    let logs = [holed(20, 40, 1), old(holed(20, 50, 1)), whole(20, 30)];
    assert_eq!(outcome(logs), (1, Some(20)));
}

#[test]
fn a_fenced_broker_with_more_behind_its_hole_is_waited_for_and_named() {
    for (is_back, expected) in [(true, (1, Some(20))), (false, (3, None))] {
        let mut scene = Scene::crashed("2", &[2, 3]);
        scene.register(1);
        scene.report_all([holed(20, 50, 1), whole(20, 25), whole(20, 30)]);
        scene.pass(0);
        assert_eq!(scene.outcome(), (-1, None));
        if is_back {
            scene.image = unfence(&scene.image, 1);
        }
        let before = scene.image.clone();
        scene.pass(SESSION_MS + TIMEOUT_MS);
        assert_eq!(scene.outcome(), expected);
        let logged = scene.risks_since(&before).remove(0).2.unwrap();
        let first =
            "broker 1: offset 10 in epoch 0 (offset 50 in epoch 1 after a hole that ends at 20);";
        assert!(logged.starts_with(first), "{logged}");
    }
}

#[test]
fn intact_parts_are_read_as_written() {
    let report = Scene::crashed("2", &[]).report_of(up_to(10));
    let parts = [whole(0, 10).1, Intact::Unknown, holed(20, 50, 1).1];
    let reports = parts.map(|intact| LogEndReport {
        intact,
        ..report.clone()
    });
    let (ends, bytes) = encode_reports(&reports);
    assert_eq!(decode_reports(&ends, &bytes).unwrap(), reports);
    assert!(decode_reports(&ends, &bytes[..bytes.len() - 1]).is_err());
}

#[test]
fn only_a_whole_log_of_the_last_leader_lets_the_wait_for_an_absent_replica_end() {
    for (intact, is_whole) in [
        (whole(0, 10).1, true),
        (holed(20, 50, 1).1, false),
        (Intact::Unknown, false),
    ] {
        let mut scene = Scene::crashed("1", &[1, 3]);
        scene.report(1, up_to(10));
        let (id, report) = (BrokerId(3), scene.report_of(up_to(10)));
        let epoch = scene.image.broker(id).unwrap().epoch;
        let reports = vec![LogEndReport { intact, ..report }];
        scene.recovery.on_reports(&scene.image, id, epoch, reports);
        assert_eq!(scene.leader_at(SESSION_MS), -1);
        let pass = scene.pass(SESSION_MS + 100 * TIMEOUT_MS);
        assert_eq!(scene.leader() != -1, is_whole);
        assert_eq!(pass.overdue.contains_key(&BrokerId(2)), !is_whole);
        if !is_whole {
            scene.restart(&[2]);
            scene.report_all([
                whole(0, 10),
                whole(0, 60),
                without_intact_part(whole(0, 10)),
            ]);
            assert_eq!(scene.leader_at(SESSION_MS + 101 * TIMEOUT_MS), 2);
        }
    }
}
