//! Offsets in transactions while the coordinator moves.

use highwater_storage::TxnCheck;

use super::*;

const PRODUCER: TransactionalProducer = TransactionalProducer {
    producer_id: 9,
    producer_epoch: 0,
    check: TxnCheck::None,
};
const COMMIT: TransactionMarker = TransactionMarker {
    producer_id: 9,
    producer_epoch: 0,
    is_commit: true,
    coordinator_epoch: 0,
    transaction_version: 1,
};

#[tokio::test(start_paused = true)]
async fn a_marker_that_misses_its_coordinator_is_taken_by_the_next() {
    let (high_watermark, _) = watch::channel(1);
    let log = MemoryLog::new(Some(high_watermark.clone()));
    let old = coordinator(log.clone());
    let partition = old.served_partition("g").unwrap();
    wait(old.commit_transactional_offsets(&commit_request("g", 5), PRODUCER))
        .await
        .unwrap();
    let parked = old.write_marker(partition, COMMIT);
    old.shards.on_resigned(partition);
    for answer in [parked, old.write_marker(partition, COMMIT)] {
        assert_eq!(wait(answer).await, Err(ResponseError::NotCoordinator));
    }

    // The next leader never got the marker.
    log.partitions.lock().get_mut(&partition).unwrap().pop();
    let new = coordinator(log);
    let early = ready(new.write_marker(partition, COMMIT));
    assert_eq!(early, Err(ResponseError::CoordinatorLoadInProgress));
    loaded(&new, "g").await;
    let unstable = || new.fetch_offsets("g", None, -1, |_, unstable| unstable.len());
    assert_eq!((committed(&new, "g"), unstable()), (None, Ok(1)));
    high_watermark.send_replace(3);
    for _ in 0..2 {
        assert_eq!(wait(new.write_marker(partition, COMMIT)).await, Ok(()));
        assert_eq!((committed(&new, "g"), unstable()), (Some(5), Ok(0)));
    }
}

#[tokio::test(start_paused = true)]
async fn errors_about_the_producer_pass_and_those_of_the_log_become_the_coordinators() {
    let log = MemoryLog::new(None);
    let coordinator = coordinator(log.clone());
    for (refusal, answered) in [(47, 47), (48, 48), (52, 52), (19, 15), (6, 16), (56, 16)] {
        *log.error.lock() = ResponseError::try_from_code(refusal);
        let answer = coordinator.commit_transactional_offsets(&commit_request("g", 5), PRODUCER);
        assert_eq!(ready(answer).unwrap_err().code(), answered);
    }
    assert_eq!(
        coordinator.served_partition(""),
        Err(ResponseError::InvalidGroupId)
    );
}
