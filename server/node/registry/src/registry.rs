//! Decides calls on the replayed state, and answers those that change nothing.

use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_host::memory::Account;
use highwater_host::task;
use highwater_subjects::{ApiError, Call};
use tokio::sync::Semaphore;

use crate::failure::{Deadline, internal};
use crate::replica::{Replica, Snapshot};
use crate::topic::Topic;

/// The node's memory for each decision that may run at once. They share what is free of it.
const MEMORY_PER_DECISION: usize = 256 << 20;

pub(crate) struct Registry {
    pub(crate) replica: Replica,
    pub(crate) topic: Topic,
    deciding: Arc<Semaphore>,
    max_deciding: usize,
}

impl Registry {
    pub(crate) fn new(broker: &Arc<Broker>, account: &Account) -> Self {
        let max_deciding = (account.memory.limit / MEMORY_PER_DECISION).clamp(2, 4);
        Self {
            replica: Replica::new(broker, account),
            topic: Topic::new(broker),
            deciding: Arc::new(Semaphore::new(max_deciding)),
            max_deciding,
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

    /// The body of the response to `call`, or `None` if records have to be written for it. So a producer that registers
    /// a known schema never waits for the writer.
    pub(crate) async fn answer(
        &self,
        call: &Arc<Call>,
        deadline: &mut Deadline,
    ) -> Result<Option<String>, ApiError> {
        let mut snapshot = self.replica.latest.load_full();
        if let Some(body) = call.answer_from_memory(&snapshot.subjects) {
            return Ok(Some(body));
        }
        if !call.is_known_id(&snapshot.subjects) {
            snapshot = self.current(deadline).await?;
        }
        let call = Arc::clone(call);
        let rule = move |max_bytes| call.decide(&snapshot.subjects, max_bytes);
        let decision = self.decide(rule, deadline).await??;
        Ok(decision.records.is_empty().then_some(decision.body))
    }

    /// Runs `rule` with the bytes that it may use, on a blocking thread, because comparing schemas can take seconds.
    pub(crate) async fn decide<T: Send + 'static>(
        &self,
        rule: impl FnOnce(usize) -> T + Send + 'static,
        deadline: &mut Deadline,
    ) -> Result<T, ApiError> {
        let permit = Arc::clone(&self.deciding).acquire_owned();
        let permit = deadline.wait(permit).await?;
        let (memory, sharers) = (Arc::clone(&self.replica.account.memory), self.max_deciding);
        let decided = task::spawn_blocking(move || {
            let _permit = permit;
            rule(memory.measure_free() / sharers)
        });
        deadline.exempt(decided).await.map_err(internal)
    }
}
