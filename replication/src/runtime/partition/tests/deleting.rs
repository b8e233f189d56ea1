//! Deleted records stay deleted.

use futures_util::FutureExt;
use highwater_host::clock;
use parking_lot::Mutex;

use super::*;
use crate::cluster::ResourceType;
use crate::cluster::deletions::{Deletion, PartitionKey};
use crate::cluster::records::ConfigRecord;
use crate::runtime::BoxFuture;
use crate::runtime::alter_partition::{
    AlterPartition, AlterPartitionChannel, AlterPartitionChannelError, AlteredPartitionResponse,
};
use crate::runtime::testing::answer_with;

type Answer = Result<Option<Vec<bool>>, AlterPartitionChannelError>;

/// Gives these answers in turn.
#[derive(Debug)]
struct Controller(Mutex<Vec<Answer>>);

impl AlterPartitionChannel for Controller {
    fn alter_partitions(
        &self,
        _: Vec<AlterPartition>,
    ) -> BoxFuture<'_, Result<Vec<AlteredPartitionResponse>, AlterPartitionChannelError>> {
        panic!("no ISR changes")
    }

    fn record_deletions(&self, deletions: Vec<(PartitionKey, Deletion)>) -> BoxFuture<'_, Answer> {
        assert_eq!(Vec::from_iter(deletions.iter().map(|it| it.1.offset)), [3]);
        Box::pin(async { self.0.lock().remove(0) })
    }
}

/// A follower in epoch 2 with offsets 0 to 4 of epoch 1 and 5 to 9 of epoch 2.
fn follower(high_watermark: i64, log_start: i64) -> Fixture {
    let fixture = Fixture::new(1);
    fixture.become_as(leadership(Some(B2), 2, 2, ALL));
    let partition = &fixture.partition;
    let state = partition
        .start_following(LeaderEpoch(2))
        .expect("it follows");
    let records = [batch(0, 1, 5), batch(5, 2, 5)].concat().into();
    let answer = answer_with(records, high_watermark, log_start);
    copy_to(partition, state.position(), answer).expect("appended");
    fixture
}

/// A leader that is alone in the ISR, with five records.
fn leader() -> Fixture {
    let fixture = Fixture::leading(1, &[B1]);
    fixture.append(5, Acks::All).expect("appended");
    fixture
}

fn report(leader: &Fixture, replica: BrokerId, log_start_offset: i64) {
    let mut read = follower_read(replica, 5, true);
    read.fetch.log_start_offset = log_start_offset;
    let served = leader.partition.read_for_follower(read_request(5), read);
    served.expect("a replica");
}

#[tokio::test]
async fn a_follower_reports_a_log_start_once_it_survives_a_crash() {
    let fixture = follower(10, 3);
    let disk = Arc::<GatedDisk>::default();
    let _host = highwater_host::enter(Arc::<GatedDisk>::clone(&disk));
    let gate = disk.gate.lock().await;
    assert_eq!(fixture.partition.log_start_to_report(), 0);
    drop(gate);
    test_kit::wait::until("it is stored", || {
        fixture.partition.log_start_to_report() == 3
    });
    let file = fixture
        .partition
        .log()
        .log_dir()
        .join("log-start-offset-checkpoint");
    assert_eq!(
        std::fs::read_to_string(file).expect("read").trim_end(),
        "0\n1\nt 0 3"
    );
}

#[test]
fn a_follower_with_deleted_records_stays_out_of_the_isr() {
    let fixture = leader();
    fixture.partition.delete_records(3).expect("deleted");
    report(&fixture, B2, 0);
    assert_eq!(fixture.proposal(), None);
    report(&fixture, B2, 3);
    assert!(fixture.proposal().is_some());
}

#[test]
fn a_follower_joins_the_isr_while_the_log_start_keeps_moving() {
    let fixture = leader();
    for (deleted, reported) in [(2, 0), (3, 1), (4, 2)] {
        assert_eq!(fixture.proposal(), None);
        fixture.partition.delete_records(deleted).expect("deleted");
        report(&fixture, B2, reported);
    }
    assert!(fixture.proposal().is_some());
}

#[test]
fn a_deletion_that_all_replicas_have_stored_needs_no_controller() {
    let fixture = leader();
    let wait = fixture
        .partition
        .delete_records(3)
        .expect("deleted")
        .wait
        .expect("followers");
    report(&fixture, B2, 3);
    assert!(wait.reached().now_or_never().is_none());
    report(&fixture, B3, 3);
    assert!(matches!(wait.reached().now_or_never(), Some(Ok(3))));
}

#[tokio::test(start_paused = true)]
async fn a_deletion_that_a_fenced_replica_misses_waits_for_the_controller() {
    for (verdicts, expected) in [
        (Some(vec![true]), Some(3)),
        (Some(vec![false]), None),
        (None, Some(3)),
    ] {
        let fixture = leader();
        fixture.context.set_image(image(&[B2, B3]));
        let wait = fixture
            .partition
            .delete_records(3)
            .expect("deleted")
            .wait
            .expect("followers");
        let answers = vec![
            Err(AlterPartitionChannelError("no answer".to_owned())),
            Ok(verdicts),
        ];
        let controller = Arc::new(Controller(Mutex::new(answers)));
        tokio::select! {
            reached = wait.reached() => assert_eq!(reached.ok(), expected),
            () = fixture.context.deletions.run(Arc::<Controller>::clone(&controller)) => {}
        }
        assert!(controller.0.lock().is_empty());
    }
}

#[test]
fn a_recorded_deletion_takes_the_records_up_to_its_offset_and_epoch() {
    for (value, as_follower, as_leader) in [
        ("2:1", 1, 1),
        ("2:7", 2, 7),
        ("2:50", 2, 10),
        ("1:7", 2, 5),
        ("0:7", 0, 0),
        ("1:50,2:6", 2, 6),
    ] {
        let fixture = follower(2, 0);
        let record = ConfigRecord {
            resource_type: ResourceType::Broker.id(),
            resource_name: "-2".to_owned(),
            name: format!("deleted.records.{}.0", fixture.partition.topic_id().0),
            value: Some(value.to_owned()),
        };
        let (image, _) = image(&[]).apply(&[record.into()], 3, 1).expect("applied");
        fixture.context.set_image(Arc::new(image));
        let log = fixture.partition.log();
        fixture.partition.on_deletion_recorded();
        assert_eq!(log.log_start_offset(), as_follower, "{value}");
        fixture.become_as(leadership(Some(B1), 3, 3, ALL));
        assert_eq!(log.log_start_offset(), as_leader, "{value}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_follower_without_a_session_serves_consumers_only_while_its_leader_answers() {
    let fixture = follower(10, 0);
    let request = PartitionReadRequest {
        leader_only: false,
        ..read_request(0)
    };
    assert!(fixture.partition.read(request, "").is_ok());
    fixture.context.set_session(clock::now(), 9000);
    let refused = fixture.partition.read(request, "");
    assert!(matches!(refused, Err(PartitionError::NotLeader { .. })));

    let (context, now_ms) = (&fixture.context, fixture.context.now_ms());
    for (leader, sent_ms, serves) in [
        (B3, now_ms, false),
        (B2, now_ms - 1, false),
        (B2, now_ms, true),
    ] {
        context.on_fetch_answered(leader, sent_ms);
        assert_eq!(fixture.partition.read(request, "").is_ok(), serves);
    }
    tokio::time::advance(std::time::Duration::from_secs(60)).await;
    assert!(fixture.partition.read(request, "").is_err());
}
