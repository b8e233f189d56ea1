//! A leader that syncs: for `flush.messages=1`, and by default for `acks=all`.

use std::pin::pin;
use std::sync::atomic::Ordering::SeqCst;
use std::task::{Context, Waker};

use highwater_storage::LogConfig;
use highwater_storage::record_batch::RecordBatchBuilder;
use test_clock::{finish, until};

use super::*;
use crate::runtime::commit_wait::CommitWait;

fn produce(fixture: &Fixture, acks: Acks) -> CommitWait {
    let appended = fixture.append(1, acks).unwrap();
    appended.commit.expect("it waits for its flush")
}

fn is_waiting(wait: &CommitWait) -> bool {
    let mut context = Context::from_waker(Waker::noop());
    pin!(wait.committed()).poll(&mut context).is_pending()
}

/// A leader whose segment has had its first flush.
fn leading(isr: &[BrokerId]) -> Fixture {
    let fixture = Fixture::leading(1, isr);
    fixture.append(1, Acks::Leader).unwrap();
    fixture.partition.log().flush().unwrap();
    fixture
}

async fn outcome(wait: &CommitWait) -> Result<(), PartitionError> {
    finish("the producer is answered", wait.committed()).await
}

#[tokio::test]
async fn appends_go_on_during_a_sync_and_the_next_sync_answers_them_all() {
    let fixture = leading(&[B1]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    let mut waits = vec![produce(&fixture, Acks::All)];
    until("a sync begins", || disk.syncs.load(SeqCst) == 1).await;
    for acks in [Acks::All, Acks::Leader].repeat(10) {
        waits.push(produce(&fixture, acks));
    }
    assert!(waits.iter().all(is_waiting));
    assert_eq!(fixture.high_watermark(), 1, "no consumer sees them");
    drop(held);
    for wait in waits {
        outcome(&wait).await.unwrap();
    }
    until("all is committed", || fixture.high_watermark() == 22).await;
    assert_eq!(disk.syncs.load(SeqCst), 2);
}

#[tokio::test]
async fn followers_get_a_batch_before_its_sync_but_do_not_commit_it() {
    let fixture = leading(&[B1, B2]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    let all = produce(&fixture, Acks::All);
    assert!(fixture.fetch(B2, 1).records_bytes() > 0);
    fixture.fetch(B2, 2);
    assert_eq!(fixture.high_watermark(), 1);
    assert!(is_waiting(&all));
    let leader = produce(&fixture, Acks::Leader);
    drop(held);
    outcome(&all).await.unwrap();
    outcome(&leader).await.expect("it needs no follower");
    assert_eq!(fixture.high_watermark(), 2);
}

#[tokio::test]
async fn a_failed_sync_fails_all_who_wait_and_commits_nothing() {
    let fixture = leading(&[B1]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    *disk.error.lock() = Some(std::io::Error::other("a bad sector"));
    let waits = [Acks::All, Acks::Leader].map(|acks| produce(&fixture, acks));
    drop(held);
    for wait in waits {
        let failed = outcome(&wait).await;
        assert!(
            matches!(failed, Err(PartitionError::Storage(_))),
            "{failed:?}"
        );
    }
    assert_eq!(fixture.high_watermark(), 1);
}

#[tokio::test]
async fn a_leader_that_is_deposed_during_the_sync_acknowledges_nothing() {
    let fixture = leading(&[B1, B2]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    let wait = produce(&fixture, Acks::Leader);
    fixture.become_as(leadership(Some(B2), 2, 2, &[B1, B2]));
    drop(held);
    let failed = outcome(&wait).await;
    assert!(
        matches!(failed, Err(PartitionError::NotLeader { .. })),
        "{failed:?}"
    );
}

#[tokio::test]
async fn a_sync_that_a_producer_waits_for_is_a_call_for_the_watchdog() {
    let fixture = leading(&[B1, B2]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    let wait = produce(&fixture, Acks::Leader);
    until("a sync begins", || disk.syncs.load(SeqCst) > 0).await;
    for _ in 0..2 {
        fixture.logs.look_at_calls(1);
    }
    assert!(fixture.logs.hangs());
    drop(held);
    outcome(&wait).await.unwrap();
    until("the call ends", || {
        !fixture.logs.look_at_calls(1).is_empty()
    })
    .await;
    assert!(!fixture.logs.hangs());
}

#[test]
fn without_a_runtime_the_append_itself_flushes() {
    let fixture = leading(&[B1]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    for acks in [Acks::Leader, Acks::All] {
        assert!(!is_waiting(&produce(&fixture, acks)));
    }
    assert_eq!((fixture.high_watermark(), disk.syncs.load(SeqCst)), (3, 2));
}

#[tokio::test]
async fn a_turn_commits_what_something_else_has_flushed() {
    let fixture = leading(&[B1]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    let first = produce(&fixture, Acks::All);
    until("a sync begins", || disk.syncs.load(SeqCst) == 1).await;
    let second = produce(&fixture, Acks::All);
    {
        // The first turn stands before the high watermark while a sweep flushes the second batch.
        let _role = fixture.partition.role.lock();
        drop(held);
        fixture.partition.log().flush().unwrap();
    }
    outcome(&first).await.unwrap();
    outcome(&second).await.unwrap();
    assert_eq!(fixture.high_watermark(), 3);
}

#[tokio::test]
async fn a_flush_that_leaves_the_log_online_fails_those_who_wait_and_is_tried_again() {
    let fixture = Fixture::leading(1, &[B1]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    outcome(&produce(&fixture, Acks::All)).await.unwrap();
    let log = fixture.partition.log();
    log.set_config(LogConfig {
        segment_bytes: 100,
        ..LogConfig::clone(&log.config())
    });
    let held = disk.gate.lock().await;
    let wait = produce(&fixture, Acks::All);
    disk.refuses_dirs.store(true, SeqCst);
    drop(held);
    let failed = outcome(&wait).await;
    assert!(
        matches!(failed, Err(PartitionError::Storage(_))),
        "{failed:?}"
    );
    assert_eq!(fixture.high_watermark(), 1);
    disk.refuses_dirs.store(false, SeqCst);
    until("all is committed", || fixture.high_watermark() == 2).await;
}

#[tokio::test]
async fn an_only_replica_acknowledges_nothing_that_it_does_not_show() {
    let fixture = leading(&[B1]);
    fixture.become_as(Leadership {
        replicas: vec![B1],
        ..leadership(Some(B1), 1, 2, &[B1])
    });
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    let due = produce(&fixture, Acks::Leader);
    let log = fixture.partition.log();
    log.set_config(LogConfig {
        flush_messages: 100,
        ..LogConfig::default()
    });
    let behind_it = produce(&fixture, Acks::Leader);
    assert!(is_waiting(&due) && is_waiting(&behind_it));
    drop(held);
    outcome(&behind_it).await.unwrap();
    assert_eq!(fixture.high_watermark(), 3);
}

#[tokio::test]
async fn a_flush_whose_segment_is_deleted_meanwhile_is_made_again() {
    let fixture = leading(&[B1]);
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let log = fixture.partition.log();
    log.set_config(LogConfig {
        segment_bytes: 100,
        ..LogConfig::clone(&log.config())
    });
    let held = disk.gate.lock().await;
    let wait = produce(&fixture, Acks::All);
    until("a sync begins", || disk.syncs.load(SeqCst) == 1).await;
    log.follow_log_start_offset(1).unwrap();
    // Another thread, whose disk is not held up.
    std::thread::scope(|scope| drop(scope.spawn(|| fixture.logs.run_retention(NOW_MS))));
    assert_eq!(log.segment_count(), 1);
    drop(held);
    outcome(&wait).await.unwrap();
}

#[tokio::test]
async fn acks_1_does_not_wait_for_a_replica_that_is_added_during_its_flush() {
    let fixture = Fixture::new(2);
    fixture.become_as(Leadership {
        replicas: vec![B1],
        ..leadership(Some(B1), 1, 1, &[B1])
    });
    let (disk, _entered) = fixture.flush_on_gated_disk();
    let held = disk.gate.lock().await;
    let wait = produce(&fixture, Acks::Leader);
    fixture.become_as(leadership(Some(B1), 1, 2, &[B1]));
    drop(held);
    outcome(&wait).await.unwrap();
    assert_eq!(fixture.high_watermark(), 0);
}

/// A partition's only replica, with the shipped settings.
fn alone() -> (Fixture, Arc<GatedDisk>, highwater_host::Entered) {
    let fixture = leading(&[B1]);
    fixture.become_as(Leadership {
        replicas: vec![B1],
        ..leadership(Some(B1), 1, 2, &[B1])
    });
    let (disk, entered) = fixture.on_gated_disk(LogConfig::default());
    (fixture, disk, entered)
}

#[tokio::test]
async fn by_default_only_acks_all_waits_for_the_disk() {
    let (fixture, disk, _entered) = alone();
    let held = disk.gate.lock().await;
    let is_answered = |acks| fixture.append(1, acks).unwrap().commit.is_none();
    assert!(is_answered(Acks::Leader) && is_answered(Acks::None));
    assert_eq!((fixture.high_watermark(), disk.syncs.load(SeqCst)), (3, 0));
    let all = produce(&fixture, Acks::All);
    assert!(is_answered(Acks::Leader) && is_waiting(&all));
    assert_eq!(fixture.high_watermark(), 3, "nothing behind it is read");
    drop(held);
    outcome(&all).await.unwrap();
    assert!(fixture.partition.log().synced_offset() >= 4);
    until("all can be read", || fixture.high_watermark() == 5).await;
}

#[tokio::test]
async fn a_retry_with_acks_all_waits_for_the_disk_whatever_the_original_had() {
    for acks in [Acks::All, Acks::Leader] {
        let (fixture, disk, _entered) = alone();
        let held = disk.gate.lock().await;
        let mut batch = RecordBatchBuilder::new().producer(7, 0, 0);
        batch.append(NOW_MS, None, None);
        let batch = batch.build().unwrap();
        let send =
            |acks| (fixture.partition).append_as_leader(&batch, AppendOptions::new(acks), NOW_MS);
        send(acks).unwrap();
        let retry = send(Acks::All).unwrap();
        assert!(retry.info.duplicate);
        let wait = retry.commit.expect("it waits");
        assert!(is_waiting(&wait));
        drop(held);
        outcome(&wait).await.unwrap();
    }
}

#[tokio::test]
async fn a_new_leader_commits_no_unsynced_batch_and_has_its_followers_sync() {
    let fixture = Fixture::leading(1, &[B1, B2]);
    let (disk, _entered) = fixture.on_gated_disk(LogConfig::default());
    fixture.append(3, Acks::Leader).unwrap();
    assert_eq!(fixture.fetch(B2, 0).flush_offset, None);
    let held = disk.gate.lock().await;
    fixture.become_as(leadership(Some(B1), 5, 5, &[B1, B2]));
    assert_eq!(fixture.fetch(B2, 0).flush_offset, Some(3));
    fixture.fetch(B2, 3);
    assert_eq!(fixture.high_watermark(), 0);
    drop(held);
    until("all is committed", || fixture.high_watermark() == 3).await;
}
