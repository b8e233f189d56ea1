//! Many partitions of one leader: what one of them needs costs the others nothing.

use std::collections::BTreeSet;
use std::future::pending;

use highwater_storage::{LogConfig, TopicPartition};
use tokio::sync::{mpsc, oneshot};

use super::super::followed::Limits;
use super::*;
use crate::runtime::settings::ReplicaSettings;
use crate::state::follower::FollowerState;
use crate::state::replication_quota::QuotaConfig;
use highwater_storage::log_config::ThrottledReplicas;

type Parked = (FetchRequest, oneshot::Sender<Vec<FetchedPartition>>);

/// A leader whose fetches the test answers, and that answers no question.
#[derive(Debug)]
struct Played {
    fetches: mpsc::UnboundedSender<Parked>,
    hurried: Notify,
    asked_about: Mutex<BTreeSet<i32>>,
    /// 0 when it keeps no session.
    session_id: Mutex<i32>,
}

impl Played {
    fn ask<T>(&self, partition: &TopicIdPartition) -> BoxFuture<'_, T> {
        let number = partition.topic_partition.partition;
        self.asked_about.lock().insert(number);
        Box::pin(async { pending().await })
    }
}

impl LeaderEndpoint for Played {
    fn fetch(
        &self,
        request: FetchRequest,
    ) -> BoxFuture<'_, Result<FetchResponse, LeaderEndpointError>> {
        let (answer, answered) = oneshot::channel();
        self.fetches.send((request, answer)).expect("the test runs");
        Box::pin(async {
            let partitions = answered.await.expect("the test answers");
            Ok(FetchResponse {
                session_id: *self.session_id.lock(),
                partitions,
            })
        })
    }

    fn list_offset(
        &self,
        partition: TopicIdPartition,
        _: LeaderEpoch,
        _: ReplicaOffset,
    ) -> BoxFuture<'_, Result<Result<i64, LeaderError>, LeaderEndpointError>> {
        self.ask(&partition)
    }

    fn end_offset_for_epoch(
        &self,
        partition: TopicIdPartition,
        _: LeaderEpoch,
        _: LeaderEpoch,
    ) -> BoxFuture<'_, Result<Result<Option<EpochEnd>, LeaderError>, LeaderEndpointError>> {
        self.ask(&partition)
    }

    fn hurry(&self) -> BoxFuture<'_, ()> {
        Box::pin(async { self.hurried.notify_one() })
    }

    fn disconnect(&self) {
        panic!("a fetcher keeps its connection");
    }
}

impl LeaderEndpointFactory for Arc<Played> {
    fn endpoint(&self, _: BrokerId, _: usize) -> Arc<dyn LeaderEndpoint> {
        Arc::clone(self) as Arc<dyn LeaderEndpoint>
    }
}

/// Broker 1 with ten partitions that broker 2 leads in epoch 1.
struct Crowd {
    fetchers: ReplicaFetcherManager,
    leader: Arc<Played>,
    fetches: mpsc::UnboundedReceiver<Parked>,
    parked: Option<oneshot::Sender<Vec<FetchedPartition>>>,
    partitions: Vec<Arc<Partition>>,
    fixture: Fixture,
}

/// What a fetch of session 7 names and forgets.
type Said = (Vec<i32>, Vec<i32>);

impl Crowd {
    fn new() -> Self {
        let fixture = Fixture::on(B1, 1);
        fixture.context.set_broker_epoch(BrokerEpoch(10));
        let topic_id = fixture.partition.topic_id();
        let partition = |number| {
            let (name, config) = (TopicPartition::new("t", number), LogConfig::default());
            let settings = config.clone();
            let log = (fixture.logs).get_or_create(&name, Some(topic_id), config, NOW_MS);
            let (context, log) = (Arc::clone(&fixture.context), log.expect("made"));
            let partition = Arc::new(Partition::new(name, topic_id, context, log, &settings));
            let role = partition.become_as(leadership(Some(B2), 1, 1, ALL));
            role.expect("a role");
            partition
        };
        let (sender, fetches) = mpsc::unbounded_channel();
        let leader = Arc::new(Played {
            fetches: sender,
            hurried: Notify::new(),
            asked_about: Mutex::default(),
            session_id: Mutex::new(7),
        });
        Self {
            fetchers: ReplicaFetcherManager::new(
                Arc::clone(&fixture.context),
                Arc::new(Arc::clone(&leader)),
                Arc::new(|_, _| {}),
                Handle::current(),
            ),
            leader,
            fetches,
            parked: None,
            partitions: (0..10).map(partition).collect(),
            fixture,
        }
    }

    /// Partitions 0 to 3 are in the session, and a fetch is parked.
    async fn in_session() -> Self {
        let mut crowd = Self::new();
        (0..4).for_each(|number| crowd.follow(number));
        assert_eq!(crowd.next_fetch().await.partitions.len(), 4);
        assert_eq!(crowd.answer([]).await, (vec![], vec![]));
        crowd
    }

    fn follow(&self, number: usize) {
        let partition = Arc::clone(&self.partitions[number]);
        self.fetchers.follow(partition, B2, LeaderEpoch(1));
    }

    async fn next_fetch(&mut self) -> FetchRequest {
        let (request, answer) = soon(self.fetches.recv()).await.expect("the leader lives");
        self.parked = Some(answer);
        request
    }

    /// Answers the parked fetch once the fetcher is idle, and waits for the next one.
    async fn answer<const N: usize>(
        &mut self,
        answers: [(i32, Result<FetchedRecords, LeaderError>); N],
    ) -> Said {
        tokio::time::sleep(Duration::from_millis(1)).await;
        let answers = answers.map(|(partition, answer)| FetchedPartition {
            topic_id: self.fixture.partition.topic_id(),
            partition,
            answer,
        });
        let parked = self.parked.take().expect("a fetch");
        parked.send(answers.into()).expect("the fetcher waits");
        let request = self.next_fetch().await;
        let session_id = *self.leader.session_id.lock();
        assert!(
            request.session_id == session_id && (request.session_epoch > 0) == (session_id > 0)
        );
        let number = |partition: &TopicIdPartition| partition.topic_partition.partition;
        let named = request.partitions.iter().map(|it| number(&it.partition));
        (
            named.collect(),
            request.forgotten.iter().map(number).collect(),
        )
    }
}

/// Fails where the test would hang. The clock is paused, so it runs out only when nothing else can happen.
async fn soon<T>(future: impl Future<Output = T>) -> T {
    let outcome = tokio::time::timeout(Duration::from_secs(3_600), future).await;
    outcome.expect("it does not happen")
}

fn records(records: Bytes) -> FetchedRecords {
    FetchedRecords {
        high_watermark: 3,
        log_start_offset: 0,
        diverging_epoch: None,
        records,
        removals: None,
        flush_offset: None,
        covers_acks_all: false,
    }
}

#[tokio::test(start_paused = true)]
async fn an_added_partition_hurries_the_parked_fetch_and_joins_its_session() {
    let mut crowd = Crowd::in_session().await;
    crowd.follow(4);
    soon(crowd.leader.hurried.notified()).await;
    assert_eq!(crowd.answer([]).await, (vec![4], vec![]));
    let (topic_id, number) = key_of(&crowd.partitions[1]);
    crowd.fetchers.unfollow(topic_id, number);
    assert_eq!(crowd.answer([]).await, (vec![], vec![1]));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_backoff_hurries_the_parked_fetch() {
    let mut crowd = Crowd::in_session().await;
    let refused = (2, Err(LeaderError::UnknownTopicId));
    assert_eq!(crowd.answer([refused]).await, (vec![], vec![2]));
    soon(crowd.leader.hurried.notified()).await;
    assert_eq!(crowd.answer([]).await, (vec![2], vec![]));
}

#[tokio::test(start_paused = true)]
async fn questions_are_asked_together_and_hold_up_no_other_partition() {
    let mut crowd = Crowd::in_session().await;
    let said = crowd.answer([
        (0, Err(LeaderError::OffsetOutOfRange)),
        (1, Err(LeaderError::OffsetOutOfRange)),
        (2, Ok(records(batch(2, 1, 1)))),
        (3, Ok(records(batch(0, 1, 1)))),
    ]);
    assert_eq!(said.await, (vec![3], vec![0, 1, 2]));
    let said = crowd.answer([(3, Ok(records(batch(1, 1, 1))))]);
    assert_eq!(said.await, (vec![3], vec![]));
    assert_eq!(*crowd.leader.asked_about.lock(), [0, 1, 2].into());
}

#[tokio::test(start_paused = true)]
async fn a_fetcher_pauses_while_its_slow_steps_keep_more_than_one_full_response() {
    let mut crowd = Crowd::in_session().await;
    let behind_a_gap = || Ok(records(batch(2, 1, 1)));
    crowd.fixture.context.configure(ReplicaSettings {
        replica_fetch_response_max_bytes: i32::try_from(batch(2, 1, 1).len()).expect("small"),
        ..ReplicaSettings::default()
    });
    assert_eq!(crowd.answer([(0, behind_a_gap())]).await, (vec![], vec![0]));
    let next = tokio::time::timeout(Duration::from_secs(60), crowd.answer([(1, behind_a_gap())]));
    assert!(next.await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_partition_that_is_woken_without_news_does_not_hurry_the_parked_fetch() {
    let (crowd, all) = (Crowd::new(), FollowedPartitions::default());
    all.add(Arc::clone(&crowd.partitions[0]), LeaderEpoch(1), 0);
    let followed = all.take_new_ones().remove(0);
    let state = followed.partition.start_following(LeaderEpoch(1));
    all.start(&followed, state.expect("it follows"));
    all.take_changes(Limits::default(), 0);
    all.on_woken(&followed);
    assert_eq!(all.next_joining_ms(), None);
}

#[tokio::test(start_paused = true)]
async fn a_log_that_begins_anew_holds_up_no_other_partition() {
    let mut crowd = Crowd::in_session().await;
    let log = Arc::clone(crowd.partitions[1].log());
    crowd.answer([(1, Ok(records(batch(0, 1, 3))))]).await;
    let within_a_batch = FetchedRecords {
        log_start_offset: 3,
        ..records(batch(2, 1, 2))
    };
    let said = crowd.answer([(1, Ok(within_a_batch)), (2, Ok(records(batch(0, 1, 1))))]);
    assert_eq!(said.await, (vec![2], vec![1]));
    assert_eq!(crowd.answer([]).await, (vec![1], vec![]));
    assert_eq!(log.log_end_offset(), 4);
}

#[tokio::test(start_paused = true)]
async fn a_log_start_that_moves_without_the_fetcher_is_told() {
    let mut crowd = Crowd::in_session().await;
    crowd.answer([(1, Ok(records(batch(0, 1, 3))))]).await;
    let partition = &crowd.partitions[1];
    let moved = partition.log().increment_log_start_offset(2);
    assert_eq!(moved.expect("below the high watermark"), 2);
    // The parked fetch ends early once the offset is stored.
    assert_eq!(crowd.answer([]).await, (vec![], vec![]));
    soon(crowd.leader.hurried.notified()).await;
    assert_eq!(crowd.answer([]).await, (vec![1], vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_fetch_looks_only_at_the_partitions_that_have_changed() {
    let crowd = Crowd::new();
    let throttled = LogConfig {
        follower_replication_throttled_replicas: ThrottledReplicas::All,
        ..LogConfig::default()
    };
    crowd.partitions[9].set_topic_settings(throttled);
    let all = FollowedPartitions::default();
    for partition in &crowd.partitions {
        all.add(Arc::clone(partition), LeaderEpoch(1), 0);
    }
    let followed = all.take_new_ones();
    for new in &followed {
        let state = new.partition.start_following(LeaderEpoch(1));
        all.start(new, state.expect("it follows"));
    }
    let looked_at = |now_ms, is_throttle_exceeded| -> Vec<_> {
        let limits = Limits {
            max_bytes: 1,
            is_throttle_exceeded,
        };
        let changes = all.take_changes(limits, now_ms).into_iter();
        changes.map(|(key, it)| (key.1, it.is_some())).collect()
    };
    assert_eq!(looked_at(0, false).len(), 10);
    all.update(&followed[1], |state| state.on_appended(3, None, 3));
    all.update(&followed[2], |state| state.on_back_off(50));
    all.update(&followed[3], FollowerState::on_failed);
    assert_eq!(
        looked_at(1, true),
        [(1, true), (2, false), (3, false), (9, false)]
    );
    assert_eq!(looked_at(49, true), []);
    assert_eq!(looked_at(50, false), [(2, true), (9, true)]);
    assert_eq!(looked_at(51, false), []);
    assert!(all.take_new_ones().is_empty());
}

#[tokio::test(start_paused = true)]
async fn each_fetcher_gets_its_share_of_a_leaders_partitions() {
    let mut crowd = Crowd::new();
    crowd.fixture.context.configure(ReplicaSettings {
        num_replica_fetchers: 3,
        ..ReplicaSettings::default()
    });
    // What one of three brokers leads.
    for number in [0, 3, 6, 9] {
        crowd.follow(number);
    }
    let mut fetches = Vec::new();
    for _ in 0..3 {
        fetches.push(soon(crowd.fetches.recv()).await.expect("the leader lives"));
    }
    let mut shares = Vec::from_iter(fetches.iter().map(|(it, _)| it.partitions.len()));
    shares.sort_unstable();
    assert_eq!(shares, [1, 1, 2]);
}

#[tokio::test(start_paused = true)]
async fn without_a_session_the_partitions_that_got_records_are_named_last() {
    let mut crowd = Crowd::in_session().await;
    *crowd.leader.session_id.lock() = 0;
    let first = || Ok(records(batch(0, 1, 1)));
    let (named, _) = crowd.answer([(0, first()), (2, first())]).await;
    // Partition 2 may have got no more than what partition 0 left of the limit.
    assert_eq!(named, [1, 2, 3, 0]);
    assert_eq!(crowd.answer([(1, first())]).await.0, [2, 3, 0, 1]);
}

#[tokio::test(start_paused = true)]
async fn throttled_partitions_take_turns() {
    let mut crowd = Crowd::new();
    // Any batch closes the throttle for a second.
    let follower_throttle = QuotaConfig {
        window_num: 1,
        ..QuotaConfig::of(1)
    };
    crowd.fixture.context.configure(ReplicaSettings {
        follower_throttle,
        ..ReplicaSettings::default()
    });
    for partition in &crowd.partitions[..3] {
        partition.set_topic_settings(LogConfig {
            follower_replication_throttled_replicas: ThrottledReplicas::All,
            ..LogConfig::default()
        });
    }
    (0..4).for_each(|number| crowd.follow(number));
    crowd.next_fetch().await;
    let first = || Ok(records(batch(0, 1, 1)));
    assert_eq!(crowd.answer([(1, first())]).await, (vec![], vec![0, 1, 2]));
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(crowd.answer([]).await, (vec![0, 2, 1], vec![]));
    // The leader passes over partition 0, as it does when a batch is above the limit. It stays until it is served.
    assert_eq!(crowd.answer([(2, first())]).await, (vec![], vec![1, 2]));
    assert_eq!(crowd.answer([(0, first())]).await, (vec![], vec![0]));
}
