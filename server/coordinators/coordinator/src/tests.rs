//! A sum that changes as soon as its record is appended, over a log in memory, with tokio's clock stopped.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::*;

#[derive(Default)]
struct Sum<const WAITS: bool> {
    value: i64,
    /// When the sum is doubled.
    deadline_ms: Option<i64>,
    /// Whether it is due again at once.
    repeats: bool,
}

impl<const WAITS: bool> StateMachine for Sum<WAITS> {
    type Record = i64;
    type Append = i64;
    type Reply = i64;
    /// Added to the sum by another operation.
    type Action = i64;

    const TOPIC: &'static str = "sums";
    const LOADS_UNTIL_COMMITTED: bool = WAITS;
    const HAS_FIXED_PARTITIONS: bool = false;

    fn replay(&mut self, _: i64, term: i64, _: Now) {
        self.value += term;
    }

    fn on_loaded(&mut self, _: Now) -> Effects<Self> {
        Effects::default()
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        self.deadline_ms
    }

    fn on_time(&mut self, now: Now) -> Effects<Self> {
        let due = self.deadline_ms.take_if(|at_ms| *at_ms <= now.monotonic_ms);
        if self.repeats {
            self.deadline_ms = due;
        }
        Effects {
            actions: Vec::from_iter(due.map(|_| self.value)),
            ..Effects::default()
        }
    }

    fn on_appended(
        &mut self,
        term: i64,
        result: Result<i64, ResponseError>,
        _: Now,
    ) -> Effects<Self> {
        if result.is_err() {
            self.value -= term;
        }
        Effects::default()
    }
}

#[derive(Default)]
struct MemoryLog {
    terms: Mutex<Vec<i64>>,
    /// A negative one fails the commits that wait.
    high_watermark: watch::Sender<i64>,
    /// For the next append or read.
    error: Mutex<Option<ResponseError>>,
}

impl MemoryLog {
    fn commit(&self) -> Option<Commit> {
        let end = self.terms.lock().len() as i64;
        let mut watch = self.high_watermark.subscribe();
        let commit = async move {
            let reached = *watch.wait_for(|at| !(0..end).contains(at)).await.unwrap();
            (reached >= 0)
                .then_some(())
                .ok_or(ResponseError::KafkaStorageError)
        };
        (*self.high_watermark.borrow() < end).then(|| commit.boxed())
    }
}

impl<const WAITS: bool> CoordinatorLog<Sum<WAITS>> for MemoryLog {
    fn append(&self, _: i32, _: i32, term: &i64, _: i64) -> Result<Appended, ResponseError> {
        self.error.lock().take().map_or(Ok(()), Err)?;
        let base_offset = self.terms.lock().len() as i64;
        self.terms.lock().push(*term);
        Ok(Appended {
            base_offset,
            commit: self.commit(),
        })
    }

    fn read(&self, _: i32, _: i64) -> Result<LoadedChunk<i64>, ResponseError> {
        self.error.lock().take().map_or(Ok(()), Err)?;
        Ok(LoadedChunk {
            records: (0..).zip(self.terms.lock().clone()).collect(),
            next_offset: None,
        })
    }

    fn is_empty(&self, _: i32) -> bool {
        self.terms.lock().is_empty()
    }

    fn commit_of_end(&self, _: i32, _: i32) -> Result<Option<Commit>, ResponseError> {
        Ok(self.commit())
    }
}

fn elected<const WAITS: bool>(
    terms: &[i64],
    high_watermark: i64,
) -> (Arc<Coordinator<Sum<WAITS>>>, Arc<MemoryLog>) {
    let log = Arc::new(MemoryLog::default());
    log.terms.lock().extend(terms);
    log.high_watermark.send_replace(high_watermark);
    let coordinator = Coordinator::<Sum<WAITS>>::new(
        log.clone(),
        1,
        |_, _| Sum::default(),
        |shard, term| drop(add(shard, &[term])),
    );
    coordinator.on_elected(0, 0);
    (coordinator, log)
}

/// Answers with the new sum; without terms it only reads.
fn add<const WAITS: bool>(shard: &Arc<Shard<Sum<WAITS>>>, terms: &[i64]) -> Answer<Option<i64>> {
    let started = shard.run_with_token(|sum, token, _| {
        sum.value += terms.iter().sum::<i64>();
        let effects = Effects::<Sum<WAITS>> {
            appends: terms.to_vec(),
            replies_after_commit: vec![(token, sum.value)],
            ..Effects::default()
        };
        ((), effects)
    });
    started.unwrap().1.answer(|reply| reply)
}

/// The stopped clock moves only when no task or loading thread has anything to do.
async fn value_after<const WAITS: bool>(
    coordinator: &Coordinator<Sum<WAITS>>,
    ms: u64,
) -> Result<i64, ResponseError> {
    tokio::time::sleep(Duration::from_millis(ms)).await;
    coordinator.shard(0)?.read(|sum| sum.value)
}

#[tokio::test(start_paused = true)]
async fn operations_build_on_each_other_and_are_answered_at_their_commit() {
    let (coordinator, log) = elected::<false>(&[], 1);
    let shard = coordinator.shard(0).unwrap();
    assert!(matches!(add(&shard, &[1]), Answer::Ready(Some(1))));
    let (first, read, second) = (add(&shard, &[2]), add(&shard, &[]), add(&shard, &[4]));
    assert_eq!(value_after(&coordinator, 1).await, Ok(7));
    assert_eq!(shard.waiting_requests(), 3);
    log.high_watermark.send_replace(2);
    assert_eq!((first.wait().await, read.wait().await), (Some(3), Some(3)));
    assert_eq!(shard.waiting_requests(), 1);
    coordinator.on_resigned(0);
    assert_eq!(second.wait().await, None);
    shard.unloaded().await;
    assert_eq!(
        value_after(&coordinator, 1_000).await,
        Err(ResponseError::NotCoordinator)
    );
}

#[tokio::test(start_paused = true)]
async fn a_refused_append_is_undone_before_the_next_operation() {
    let (coordinator, log) = elected::<false>(&[], 9);
    let shard = coordinator.shard(0).unwrap();
    add(&shard, &[1]);
    *log.error.lock() = Some(ResponseError::NotEnoughReplicas);
    add(&shard, &[2]);
    assert_eq!(add(&shard, &[4]).wait().await, Some(5));
    assert_eq!(*log.terms.lock(), [1, 4]);
}

#[tokio::test(start_paused = true)]
async fn reads_that_were_given_up_do_not_pile_up_behind_a_commit() {
    let (coordinator, log) = elected::<false>(&[], 0);
    let shard = coordinator.shard(0).unwrap();
    add(&shard, &[1]);
    let patient = add(&shard, &[]);
    for _ in 0..1_000 {
        add(&shard, &[]);
    }
    assert!(shard.waiting_requests() < 10);
    log.high_watermark.send_replace(1);
    assert_eq!(patient.wait().await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn after_a_failed_commit_the_log_decides() {
    let (coordinator, log) = elected::<false>(&[], 0);
    assert_eq!(value_after(&coordinator, 1).await, Ok(0));
    let answer = add(&coordinator.shard(0).unwrap(), &[1, 2]);
    log.high_watermark.send_replace(-1);
    assert_eq!(answer.wait().await, None);
    log.terms.lock().pop();
    log.high_watermark.send_replace(1);
    assert_eq!(value_after(&coordinator, 1_000).await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn loading_may_last_until_the_end_is_committed() {
    let (coordinator, log) = elected::<true>(&[1, 2], 1);
    assert_eq!(
        value_after(&coordinator, 1_000).await,
        Err(ResponseError::CoordinatorLoadInProgress)
    );
    let overtaken = coordinator.shard(0).unwrap();
    coordinator.on_elected(0, 1);
    log.high_watermark.send_replace(2);
    assert_eq!(value_after(&coordinator, 1).await, Ok(3));
    assert!(overtaken.is_unloaded());
}

#[tokio::test(start_paused = true)]
async fn a_read_waits_for_the_commit_of_what_was_loaded() {
    let (coordinator, log) = elected::<false>(&[1, 2], 1);
    assert_eq!(value_after(&coordinator, 1).await, Ok(3));
    let read = add(&coordinator.shard(0).unwrap(), &[]);
    assert!(matches!(read, Answer::Parked(_)));
    log.high_watermark.send_replace(2);
    assert_eq!(read.wait().await, Some(3));
}

#[tokio::test(start_paused = true)]
async fn a_committed_read_shows_nothing_that_another_leader_may_drop() {
    let (coordinator, log) = elected::<false>(&[1, 2], 1);
    let committed = || coordinator.shard(0)?.read_committed(|sum| sum.value);
    assert_eq!(value_after(&coordinator, 1).await, Ok(3));
    assert_eq!(committed(), Err(ResponseError::CoordinatorLoadInProgress));
    log.high_watermark.send_replace(2);
    assert_eq!(value_after(&coordinator, 1).await, Ok(3));
    assert_eq!(committed(), Ok(3));
}

#[tokio::test(start_paused = true)]
async fn a_log_that_cannot_be_read_is_not_served_until_it_can() {
    let (coordinator, log) = elected::<true>(&[1], 1);
    *log.error.lock() = Some(ResponseError::KafkaStorageError);
    assert_eq!(
        value_after(&coordinator, 1).await,
        Err(ResponseError::NotCoordinator)
    );
    assert_eq!(value_after(&coordinator, 1_000).await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_deadline_may_move_both_ways_and_its_action_may_use_the_shard() {
    let (coordinator, _) = elected::<false>(&[], 9);
    let shard = coordinator.shard(0).unwrap();
    add(&shard, &[1]);
    for at_ms in [900, 100, 300] {
        let moved = shard.run(|sum, _| {
            (
                sum.deadline_ms.replace(at_ms),
                Effects::<Sum<false>>::default(),
            )
        });
        moved.unwrap();
        assert_eq!(value_after(&coordinator, 1).await, Ok(1));
    }
    assert_eq!(value_after(&coordinator, 200).await, Ok(1));
    assert_eq!(value_after(&coordinator, 200).await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn a_timer_that_is_always_due_lets_time_pass() {
    let (coordinator, _) = elected::<false>(&[], 9);
    let set = coordinator.shard(0).unwrap().run(|sum, _| {
        (sum.deadline_ms, sum.repeats) = (Some(0), true);
        ((), Effects::<Sum<false>>::default())
    });
    set.unwrap();
    // The stopped clock moves only while no task can run.
    assert_eq!(value_after(&coordinator, 5).await, Ok(0));
}

#[tokio::test(start_paused = true)]
async fn an_append_that_is_partly_written_ends_the_state_at_once() {
    let (coordinator, log) = elected::<false>(&[], 0);
    let shard = coordinator.shard(0).unwrap();
    add(&shard, &[1]);
    *log.error.lock() = Some(batches::PARTLY_WRITTEN);
    assert_eq!(add(&shard, &[2, 4]).wait().await, None);
    assert!(shard.is_unloaded());
    assert_eq!(*log.terms.lock(), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_stopped_coordinator_takes_no_partition_and_lets_go_of_its_log() {
    let (coordinator, log) = elected::<true>(&[1], 0);
    coordinator.shutdown();
    coordinator.on_elected(0, 1);
    assert_eq!(
        value_after(&coordinator, 1).await,
        Err(ResponseError::CoordinatorNotAvailable)
    );
    drop(coordinator);
    assert_eq!(Arc::strong_count(&log), 1);
}
