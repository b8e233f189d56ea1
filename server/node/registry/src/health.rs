//! Whether the registry works: for its own choice between waiting and answering from memory, and for operators.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_broker::broker::Broker;
use highwater_broker::metrics::SchemaRegistryMetrics;
use highwater_host::clock;
use highwater_subjects::TOPIC;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::failure::{ApiError, Failure, Result};

/// The leader counts as silent after this time and three round trips.
const SILENCE: Duration = Duration::from_millis(1500);
/// A request waits for this time and three round trips even for a silent leader, which may just have come back.
const MIN_PATIENCE: Duration = Duration::from_millis(200);
/// A slower answer was held up by a fault, and not by distance.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(2);
/// For so long, the console shows a failed request, and no further one is logged.
const FAILURE_LIFETIME: Duration = Duration::from_secs(60);

pub(crate) struct Health {
    broker: Arc<Broker>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// When the leader was first asked since its last answer.
    unanswered_since: Option<Instant>,
    round_trip: Duration,
    /// Why the topic cannot be read to its end.
    outage: Option<Failure>,
    failed_request: Option<(Instant, ApiError)>,
}

impl State {
    fn recent_failure(&self) -> Option<&ApiError> {
        let (at, error) = self.failed_request.as_ref()?;
        (clock::now() - *at < FAILURE_LIFETIME).then_some(error)
    }
}

impl Health {
    pub(crate) fn new(broker: &Arc<Broker>) -> Self {
        Self {
            broker: Arc::clone(broker),
            state: Mutex::default(),
        }
    }

    fn metrics(&self) -> &SchemaRegistryMetrics {
        self.broker.schema_registry_metrics()
    }

    /// Awaits a question to the leader, and takes note of how long it stays unanswered.
    pub(crate) async fn ask<T>(&self, question: impl Future<Output = Result<T>>) -> Result<T> {
        let asked = clock::now();
        self.state.lock().unanswered_since.get_or_insert(asked);
        let answer = question.await;
        if !matches!(answer, Err(Failure::Retriable(_))) {
            let mut state = self.state.lock();
            state.unanswered_since = None;
            state.round_trip = (clock::now() - asked).min(MAX_ROUND_TRIP);
        }
        answer
    }

    pub(crate) fn is_leader_silent(&self) -> bool {
        let state = self.state.lock();
        let limit = SILENCE + 3 * state.round_trip;
        state
            .unanswered_since
            .is_some_and(|since| clock::now() - since >= limit)
    }

    /// How long a request waits for the current state before it looks whether the leader is silent.
    pub(crate) fn patience(&self) -> Duration {
        let state = self.state.lock();
        let unanswered = state.unanswered_since.map(|since| clock::now() - since);
        SILENCE.saturating_sub(unanswered.unwrap_or_default()) + MIN_PATIENCE + 3 * state.round_trip
    }

    pub(crate) fn set_outage(&self, outage: Option<Failure>) {
        self.metrics()
            .is_unavailable
            .store(outage.is_some(), Relaxed);
        self.state.lock().outage = outage;
    }

    pub(crate) fn count_success(&self) {
        self.metrics().successes.fetch_add(1, Relaxed);
    }

    pub(crate) fn count_stale_response(&self) {
        self.metrics().stale_responses.fetch_add(1, Relaxed);
    }

    pub(crate) fn count_error(&self, error: &ApiError) {
        if !error.status().is_server_error() {
            self.metrics().client_errors.fetch_add(1, Relaxed);
            return;
        }
        self.metrics().server_errors.fetch_add(1, Relaxed);
        let mut state = self.state.lock();
        if state.recent_failure().is_none() {
            state.failed_request = Some((clock::now(), error.clone()));
            drop(state);
            tracing::warn!(
                "the schema registry has failed a request. {}",
                error.message
            );
        }
    }

    /// A sentence for the console.
    pub(crate) fn problem(&self) -> Option<String> {
        let state = self.state.lock();
        let problem = match &state.outage {
            Some(Failure::Final(error)) => format!("is unavailable. {}", error.message),
            Some(Failure::Retriable(cause) | Failure::Storage(cause)) => {
                format!("cannot read the topic {TOPIC}: {cause}")
            }
            None => format!(
                "has just failed a request. {}",
                state.recent_failure()?.message
            ),
        };
        Some(format!(
            "The schema registry {}.",
            problem.trim_end_matches('.')
        ))
    }
}
