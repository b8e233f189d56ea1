//! Chooses the state on which a call is decided, and answers the calls that change nothing.

use std::pin::pin;
use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_host::memory::Account;
use highwater_storage::TopicId;
use highwater_subjects::{Cache, Call, Context, Decision, Freshness, Level, Subjects};
use tokio::time::timeout;

use crate::failure::{ApiError, Deadline};
use crate::lanes::Lanes;
use crate::memory;
use crate::replica::{Replica, Snapshot};
use crate::topic::Topic;

pub(crate) struct Registry {
    pub(crate) replica: Replica,
    pub(crate) topic: Topic,
    pub(crate) context: Arc<Context>,
    lanes: Lanes,
}

/// Whether a state is known to have every acknowledged change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Basis {
    Current,
    Remembered,
}

impl Registry {
    pub(crate) fn new(broker: &Arc<Broker>, account: &Account, default_level: Level) -> Self {
        let context = Arc::new(Context {
            cluster_id: broker.image().cluster_id().to_string(),
            default_level,
            cache: Cache::new(memory::for_cache(&account.memory)),
            // A rebuild needs all nodes stopped.
            rebuilds: highwater_cluster::rebuilds::count(&broker.image()),
            random: highwater_host::random::u32(),
        });
        Self {
            replica: Replica::new(broker, account),
            topic: Topic::new(broker),
            context,
            lanes: Lanes::new(account),
        }
    }

    /// The state with every change that has been acknowledged.
    pub(crate) async fn current(&self, deadline: &mut Deadline) -> Result<Arc<Snapshot>, ApiError> {
        loop {
            if let Some(snapshot) = deadline.attempt(self.replica.catch_up()).await? {
                return Ok(snapshot);
            }
        }
    }

    /// The state that was read last, unless its topic is gone: a new topic gives the same ids to other schemas.
    pub(crate) fn remembered(&self) -> Option<Arc<Snapshot>> {
        let latest = self.replica.latest.load_full();
        is_of_topic(&latest, self.topic.id()).then_some(latest)
    }

    /// The body of the response to `call`, or `None` if records have to be written for it. So a producer that registers
    /// a known schema never waits for the writer.
    pub(crate) async fn answer(
        &self,
        call: &Arc<Call>,
        deadline: &Deadline,
    ) -> Result<Option<String>, ApiError> {
        let latest = self.remembered().unwrap_or_default();
        let freshness = call.freshness(&latest.subjects);
        if freshness == Freshness::Timeless {
            return self.decide(call, latest, Basis::Remembered).await;
        }
        drop(latest);
        let mut current = pin!(async { self.current(&mut deadline.clone()).await });
        let health = &self.replica.health;
        let caught_up = loop {
            match timeout(health.patience(), &mut current).await {
                Ok(caught_up) => break caught_up,
                Err(_) if freshness == Freshness::Current || !health.is_leader_silent() => {}
                Err(_) => match self.answer_from_memory(call).await {
                    Some(body) => return Ok(Some(body)),
                    None => break current.await,
                },
            }
        };
        match caught_up {
            Ok(snapshot) => self.decide(call, snapshot, Basis::Current).await,
            // The topic may stay unusable for long. Applications go on with their schemas, and lists show the error.
            Err(error) if freshness == Freshness::UntilDeleted => {
                self.answer_from_memory(call).await.map(Some).ok_or(error)
            }
            Err(error) => Err(error),
        }
    }

    /// Only a success, because a consumer skips a record whose schema is said not to exist.
    async fn answer_from_memory(&self, call: &Arc<Call>) -> Option<String> {
        let latest = self.remembered()?;
        let body = self.decide(call, latest, Basis::Remembered).await.ok()??;
        self.replica.health.count_stale_response();
        Some(body)
    }

    /// What `call` would do to `subjects`. Nothing is written.
    pub(crate) async fn decide_on(
        &self,
        subjects: Subjects,
        call: Call,
    ) -> Result<Decision, ApiError> {
        let (subject, context) = (Arc::clone(call.subject()), Arc::clone(&self.context));
        let rule = move |allowance| call.decide(&subjects, &context, allowance);
        self.lanes.run(&subject, rule).await
    }

    async fn decide(
        &self,
        call: &Arc<Call>,
        snapshot: Arc<Snapshot>,
        basis: Basis,
    ) -> Result<Option<String>, ApiError> {
        if let Some(body) = call.answer_at_once(&snapshot.subjects, &self.context) {
            return Ok(Some(body));
        }
        let subject = call.subject();
        let (call, context) = (Arc::clone(call), Arc::clone(&self.context));
        let memory = Arc::clone(&self.replica.account.memory);
        let latest = Arc::clone(&self.replica.latest);
        let topic_id = self.topic.id();
        let rule = move |allowance| {
            // While this call has waited, another one may have registered its schema.
            let latest = latest.load_full();
            let snapshot = if is_of_topic(&latest, topic_id) {
                &latest
            } else {
                &snapshot
            };
            let decided = call.decide(&snapshot.subjects, &context, allowance);
            if memory::is_short(&memory) {
                context.cache.shrink();
            }
            let decision = decided?;
            let holds = basis == Basis::Current || !decision.needs_current_state;
            Ok((holds && decision.records.is_empty()).then_some(decision.body))
        };
        self.lanes.run(subject, rule).await
    }
}

/// Whether `snapshot` has been read from the topic with this id. `None` stands for the absence of a topic.
fn is_of_topic(snapshot: &Snapshot, topic_id: Option<TopicId>) -> bool {
    snapshot.is_replayed && snapshot.position.map(|it| it.leader.topic_id) == topic_id
}
