//! Finds the share coordinator of a share partition, and asks until it answers.

use std::sync::Arc;
use std::time::Duration;

use highwater_config::BrokerConfig;
use highwater_controller::metadata::MetadataPublisher;
use highwater_coordinator::share::{
    Call, Failure, LogEpochs, Persister, SharePartitionKey, StateSummary, StoredState,
};
use highwater_coordinator::share_coordinator::{
    NO_STATE, Operation, Outcome, ShareCoordinator, coordinator_of, failure,
};
use highwater_host::clock;
use highwater_network::StopFlag;
use highwater_replication::cluster::topic_name::SHARE_GROUP_STATE_TOPIC;
use highwater_storage::BrokerId;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout, timeout_at};

use super::state_calls::StateLinks;
use crate::auto_topics::AutoTopicCreation;

/// How long a call may take with all its attempts.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The pause after a failed attempt, which doubles. It ends early when another broker becomes the coordinator.
const FIRST_BACKOFF: Duration = Duration::from_millis(2);
const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// How often the controller is asked for `__share_group_state` while that is missing.
const CREATION_INTERVAL: Duration = Duration::from_secs(2);

/// The latest attempt to have `__share_group_state` made.
#[derive(Default)]
struct Creation {
    asked_at: Option<Instant>,
    refusal: Option<String>,
}

/// Stores the state of share partitions at this node's share coordinator or at another's.
pub struct SharePersister {
    own_id: BrokerId,
    metadata: Arc<MetadataPublisher>,
    coordinator: Arc<ShareCoordinator>,
    auto_topics: AutoTopicCreation,
    creation: Mutex<Creation>,
    links: StateLinks,
    stop: StopFlag,
}

impl SharePersister {
    /// A persister that has `__share_group_state` made when a call first needs it, and tries nothing again once `stop` is set.
    pub fn new(
        config: &BrokerConfig,
        metadata: Arc<MetadataPublisher>,
        coordinator: Arc<ShareCoordinator>,
        auto_topics: AutoTopicCreation,
        stop: StopFlag,
    ) -> Self {
        Self {
            own_id: BrokerId(config.node_id),
            metadata,
            coordinator,
            auto_topics,
            creation: Mutex::default(),
            links: StateLinks::new(config),
            stop,
        }
    }

    fn call<T: 'static>(
        &self,
        key: &SharePartitionKey,
        operation: Operation,
        result: fn(StoredState) -> T,
    ) -> Call<'_, T> {
        let key = key.clone();
        Box::pin(async move { self.ask_until_answered(&key, &operation).await.map(result) })
    }

    async fn ask_until_answered(&self, key: &SharePartitionKey, operation: &Operation) -> Outcome {
        let needs_state = matches!(operation, Operation::Read { .. } | Operation::Write(_));
        let mut last = None;
        let attempts = async {
            let mut backoff = FIRST_BACKOFF;
            loop {
                let broker = coordinator_of(&self.metadata.peek(), key);
                let failed = match self.ask(broker, key, operation).await {
                    Ok(state) => return Some(Ok(state)),
                    // A coordinator calls a state that went with its topic "uninitialized", and this broker may not know
                    // of the deletion yet. A summary tells whether the coordinator still has the topic.
                    Err(failed) if failed.error == ResponseError::InvalidRequest && needs_state => {
                        let summary =
                            Box::pin(self.ask(broker, key, &Operation::Summary(None))).await;
                        summary.err().unwrap_or(failed)
                    }
                    Err(failed) => failed,
                };
                if !self.coordinator.has_partition(key) {
                    return Some(match operation {
                        // The coordinator deletes the state of a deleted topic by itself.
                        Operation::Delete => Ok(NO_STATE),
                        _ => Err(failure(ResponseError::UnknownTopicOrPartition)),
                    });
                }
                if !is_transient(failed.error) || failed.is_state_full() {
                    return Some(Err(failed));
                }
                last = Some(failed.message);
                if self.stop.is_set() {
                    return None;
                }
                let _moved = timeout(backoff, self.until_moved(key, broker)).await;
                backoff = MAX_BACKOFF.min(backoff * 2);
            }
        };
        let answered = timeout_at(clock::now() + TIMEOUT, attempts).await;
        answered.ok().flatten().unwrap_or_else(|| {
            let cause = last.as_deref().unwrap_or("It did not answer.");
            let message = format!("The share coordinator is not available. {cause}");
            Err(Failure::new(
                ResponseError::CoordinatorNotAvailable,
                message,
            ))
        })
    }

    async fn ask(
        &self,
        broker: Option<BrokerId>,
        key: &SharePartitionKey,
        operation: &Operation,
    ) -> Outcome {
        if broker == Some(self.own_id) {
            return self.coordinator.run(key, operation).wait().await;
        }
        // Boxed, so that a call to this node's coordinator need not allocate room for it.
        Box::pin(self.ask_elsewhere(broker, key, operation)).await
    }

    async fn ask_elsewhere(
        &self,
        broker: Option<BrokerId>,
        key: &SharePartitionKey,
        operation: &Operation,
    ) -> Outcome {
        let unavailable =
            |message: &str| Failure::new(ResponseError::CoordinatorNotAvailable, message);
        let image = self.metadata.image();
        if image.topic(SHARE_GROUP_STATE_TOPIC).is_none() {
            return match operation {
                Operation::Delete | Operation::Summary(_) => Ok(NO_STATE),
                _ => Err(unavailable(&self.create_topic().await)),
            };
        }
        let registration = broker.and_then(|broker| image.broker(broker));
        let registration = registration
            .ok_or_else(|| unavailable("Its partition of __share_group_state has no leader."))?;
        tokio::select! {
            biased;
            outcome = self.links.call(registration, key, operation) => {
                outcome.unwrap_or_else(|| Err(unavailable("Its broker cannot be reached.")))
            }
            () = self.until_moved(key, broker) => Err(failure(ResponseError::NotCoordinator)),
        }
    }

    /// Asks the controller for the topic, unless a call has done so lately. Returns why it was missing.
    async fn create_topic(&self) -> String {
        let now = clock::now();
        let is_due = {
            let mut creation = self.creation.lock();
            creation
                .asked_at
                .take_if(|at| now - *at >= CREATION_INTERVAL);
            let is_due = creation.asked_at.is_none();
            creation.asked_at.get_or_insert(now);
            is_due
        };
        if is_due {
            let made = self.auto_topics.ensure(SHARE_GROUP_STATE_TOPIC).await;
            let refusal = made.err().map(|error| error.to_string());
            let earlier = std::mem::replace(&mut self.creation.lock().refusal, refusal.clone());
            if let Some(error) = refusal.filter(|refusal| Some(refusal) != earlier.as_ref()) {
                tracing::warn!(
                    topic = SHARE_GROUP_STATE_TOPIC,
                    error,
                    "cannot create the share coordinator's internal topic"
                );
            }
        }
        match &self.creation.lock().refusal {
            Some(refusal) => format!("{SHARE_GROUP_STATE_TOPIC} cannot be created: {refusal}"),
            None => format!("{SHARE_GROUP_STATE_TOPIC} is being created."),
        }
    }

    async fn until_moved(&self, key: &SharePartitionKey, from: Option<BrokerId>) {
        (self.metadata)
            .wait_for(|image| coordinator_of(image, key) != from)
            .await;
    }
}

/// Whether asking again may help, for a partition that this node's metadata has.
fn is_transient(error: ResponseError) -> bool {
    use ResponseError::*;
    matches!(
        error,
        CoordinatorNotAvailable | CoordinatorLoadInProgress | NotCoordinator
        // The coordinator's metadata is behind.
        | UnknownTopicOrPartition
    )
}

impl Persister for SharePersister {
    fn initialize(
        &self,
        key: &SharePartitionKey,
        state_epoch: i32,
        start_offset: i64,
    ) -> Call<'_, ()> {
        let operation = Operation::Initialize {
            state_epoch,
            start_offset,
        };
        self.call(key, operation, drop)
    }

    fn read(
        &self,
        key: &SharePartitionKey,
        leader_epoch: i32,
        epochs: LogEpochs,
    ) -> Call<'_, StoredState> {
        let epochs = Some(epochs);
        self.call(
            key,
            Operation::Read {
                leader_epoch,
                epochs,
            },
            |state| state,
        )
    }

    fn write(&self, key: &SharePartitionKey, change: StoredState) -> Call<'_, ()> {
        self.call(key, Operation::Write(change), drop)
    }

    fn delete(&self, key: &SharePartitionKey) -> Call<'_, ()> {
        self.call(key, Operation::Delete, drop)
    }

    fn summary(
        &self,
        key: &SharePartitionKey,
        epochs: Option<LogEpochs>,
    ) -> Call<'_, StateSummary> {
        self.call(key, Operation::Summary(epochs), |state| StateSummary {
            state_epoch: state.state_epoch,
            leader_epoch: state.leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: state.delivery_complete_count,
        })
    }
}
