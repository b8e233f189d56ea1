//! A leader whose log has a hole.

use highwater_storage::record_batch::{Batches, RecordBatchBuilder};

use super::*;
use crate::cluster::ResourceType;
use crate::cluster::records::ConfigRecord;

/// Broker 1 has had three segments of five offsets and an empty one, and has lost the one that begins at `lost`.
/// It leads alone in epoch 2.
fn leading_without(lost: i64) -> Fixture {
    let fixture = restarted_without(Fixture::leading(1, &[B1]), lost);
    fixture.become_as(leadership(Some(B1), 2, 2, &[B1]));
    fixture
}

/// Appends five offsets and rolls, three times, and restarts without the segment that begins at `lost`.
fn restarted_without(fixture: Fixture, lost: i64) -> Fixture {
    for _ in 0..3 {
        fixture.append(5, Acks::Leader).expect("appended");
        fixture.partition.log().roll_now(NOW_MS).expect("rolled");
    }
    let segment = format!("{lost:020}.log");
    let fixture = fixture.restarted(|dir| std::fs::remove_file(dir.join(segment)).expect("lost"));
    assert_eq!(fixture.partition.log().first_hole(), Some(lost..lost + 5));
    fixture
}

/// The first offset and the number of records of each batch that a reader gets.
fn batches(fixture: &Fixture, request: PartitionReadRequest) -> Vec<(i64, i32)> {
    let read = fixture.partition.read(request, "").expect("read");
    let records = read.records.expect("records").records;
    let headers = Batches::new(&records).map(|batch| batch.expect("whole").0);
    Vec::from_iter(headers.map(|header| (header.base_offset, header.records_count)))
}

#[test]
fn a_follower_gets_past_a_hole_at_the_end_and_into_the_isr_without_a_write() {
    let leader = leading_without(10);
    let follower = Fixture::on(B2, 1);
    let copy = follower.partition.log();
    for _ in 0..4 {
        if let Some(read) = leader.fetch(B2, copy.log_end_offset()).records {
            let appended = copy.append_as_follower(&read.records, &[], LeaderEpoch(2), NOW_MS);
            appended.expect("copied");
        }
    }
    assert_eq!(copy.log_end_offset(), leader.log_end_offset());
    assert!(leader.proposal().is_some());
    assert_eq!(leader.log_end_offset(), 16, "no offset is used again");
}

#[test]
fn a_leader_whose_lost_end_has_left_it_in_a_gap_of_compaction_appends_a_batch() {
    let fixture = Fixture::leading(1, &[B1]);
    for _ in 0..3 {
        fixture.append(5, Acks::Leader).expect("appended");
        fixture.partition.log().roll_now(NOW_MS).expect("rolled");
    }
    // Compaction has emptied the segments 5 and 10 and removed the first, and a start has found segment 15 lost.
    let fixture = fixture.restarted(|dir| {
        for offset in [5, 10, 15] {
            for suffix in ["log", "index", "timeindex"] {
                let _ = std::fs::remove_file(dir.join(format!("{offset:020}.{suffix}")));
            }
        }
        std::fs::write(dir.join(format!("{:020}.log", 10)), "").expect("written");
        std::fs::write(dir.join("gaps"), "15\n5 10\n").expect("written");
        std::fs::write(dir.join("incomplete"), "").expect("written");
    });
    let defects = fixture.partition.log().defects();
    assert_eq!((defects.first_hole(), defects.is_incomplete), (None, true));
    fixture.become_as(leadership(Some(B1), 2, 2, &[B1]));
    assert_eq!(batches(&fixture, read_request(5)), [(10, 0)]);
}

#[test]
fn a_tail_is_intact_unless_it_is_empty_or_a_transaction_is_open_from_before_the_hole() {
    let hole = |fixture, lost| {
        let fixture = restarted_without(fixture, lost);
        let defects = fixture.partition.log().defects();
        defects.hole_before_intact_tail(fixture.log_end_offset())
    };
    assert_eq!(hole(Fixture::leading(1, &[B1]), 5), Some(5..10));
    assert_eq!(hole(Fixture::leading(1, &[B1]), 10), None);
    let fixture = Fixture::leading(1, &[B1]);
    let mut open = RecordBatchBuilder::new().producer(7, 0, 0).transactional();
    open.append(NOW_MS, None, Some(b"value"));
    let (log, open) = (fixture.partition.log(), open.build().expect("a batch"));
    log.append_as_follower(&open, &[], LeaderEpoch(1), NOW_MS)
        .expect("appended");
    assert_eq!(hole(fixture, 6), None);
}

#[test]
fn a_damaged_segment_is_no_hole_since_it_can_be_repaired() {
    let damage = |dir: &std::path::Path| {
        let path = dir.join(format!("{:020}.log", 5));
        let bytes = std::fs::read(&path).expect("read");
        std::fs::write(path, vec![0x7f; bytes.len()]).expect("damaged");
    };
    let fixture = restarted_without(Fixture::leading(1, &[B1]), 0).restarted(damage);
    let log = fixture.partition.log();
    assert_eq!(
        log.defects().hole_before_intact_tail(log.log_end_offset()),
        Some(0..5)
    );
    assert_eq!(log.damage_at(5).unwrap().map(|it| it.offsets), Some(5..10));
}

#[test]
fn a_replica_that_is_elected_with_a_deletion_serves_only_what_follows_its_hole() {
    for start in [7, 10] {
        let fixture = restarted_without(Fixture::leading(1, &[B1]), 5);
        let record = ConfigRecord {
            resource_type: ResourceType::Broker.id(),
            resource_name: "-2".to_owned(),
            name: format!("deleted.records.{}.0", fixture.partition.topic_id().0),
            value: Some(format!("2:{start}")),
        };
        let (image, _) = image(&[]).apply(&[record.into()], 3, 1).expect("applied");
        fixture.context.set_image(Arc::new(image));
        fixture.become_as(leadership(Some(B1), 3, 3, &[B1]));
        assert_eq!(fixture.partition.log().log_start_offset(), start);
        assert_eq!(batches(&fixture, read_request(start)), [(10, 5)]);
    }
}

#[test]
fn a_hole_with_a_batch_behind_it_takes_no_offset() {
    assert_eq!(leading_without(5).log_end_offset(), 15);
    let again = leading_without(10).restarted(|_| {});
    again.become_as(leadership(Some(B1), 3, 3, &[B1]));
    assert_eq!(again.log_end_offset(), 16);
}

#[test]
fn a_consumer_gets_a_batch_without_records_alone_only_at_the_end() {
    let leader = leading_without(10);
    assert_eq!(batches(&leader, read_request(10)), [(15, 0)]);
    leader.partition.log().roll_now(NOW_MS).expect("rolled");
    leader.append(2, Acks::Leader).expect("appended");
    assert_eq!(batches(&leader, read_request(10)), [(16, 2)]);
    let as_follower = PartitionReadRequest {
        isolation: ReadIsolation::LogEnd,
        ..read_request(10)
    };
    assert_eq!(batches(&leader, as_follower), [(15, 0)]);
}
