//! Commits that arrive together. The first is written at once, and the others wait for the shard's task.

use futures_util::future::join_all;

use super::*;

const ACCEPTED: Result<(), ResponseError> = Ok(());

/// Sends four commits to a log whose batches take `records`, and whose high watermark is 1.
fn four_commits(
    records: usize,
) -> (
    Arc<GroupCoordinator>,
    Arc<MemoryLog>,
    watch::Sender<i64>,
    Vec<Answer<CommitOutcome>>,
) {
    let high_watermark = watch::Sender::new(1);
    let log = MemoryLog::new(Some(high_watermark.clone()));
    *log.max_batch_records.lock() = Some(records);
    let coordinator = coordinator(log.clone());
    let answers = (1..=4).map(|offset| coordinator.commit_offsets(&commit_request("g", offset)));
    let answers = answers.collect();
    (coordinator, log, high_watermark, answers)
}

async fn outcomes(answers: Vec<Answer<CommitOutcome>>) -> Vec<Result<(), ResponseError>> {
    let outcomes = join_all(answers.into_iter().map(wait)).await.into_iter();
    outcomes.map(|outcome| outcome?[0]).collect()
}

#[tokio::test(start_paused = true)]
async fn commits_share_a_batch_that_the_log_takes_and_count_when_it_is_committed() {
    for (records, batches) in [(3, &[1, 3][..]), (2, &[1, 1, 1, 1])] {
        let (coordinator, log, high_watermark, answers) = four_commits(records);
        tokio::time::sleep(Duration::from_millis(1)).await;
        assert_eq!(*log.batches.lock(), batches);
        assert_eq!(committed(&coordinator, "g"), Some(1));
        high_watermark.send_replace(4);
        assert_eq!(outcomes(answers).await, [ACCEPTED; 4]);
        let stored = coordinator.with_offsets("g", |offsets| offsets.unwrap()["t"][&0].clone());
        assert_eq!(stored.map(|it| (it.offset, it.record_offset)), Ok((4, 3)));
    }
}

#[tokio::test(start_paused = true)]
async fn a_later_deletion_is_written_behind_them() {
    let (coordinator, log, high_watermark, answers) = four_commits(3);
    let deleted = coordinator.delete_offsets("g", &[("t".into(), 0)]);
    assert_eq!(*log.batches.lock(), [1, 3, 1]);
    high_watermark.send_replace(5);
    assert_eq!(wait(deleted).await, Ok(vec![ACCEPTED]));
    assert_eq!(outcomes(answers).await, [ACCEPTED; 4]);
    assert_eq!(committed(&coordinator, "g"), None);
}

#[tokio::test(start_paused = true)]
async fn a_coordinator_that_resigns_writes_none_of_them() {
    let (coordinator, log, _high_watermark, answers) = four_commits(3);
    coordinator
        .shards
        .on_resigned(coordinator.partition_for("g"));
    let sent_away = [Err(ResponseError::NotCoordinator); 3];
    assert_eq!(outcomes(answers).await[1..], sent_away);
    assert_eq!(*log.batches.lock(), [1]);
}
