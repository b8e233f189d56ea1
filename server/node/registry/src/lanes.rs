//! Runs decisions on blocking threads, so that a cheap one never waits for a slow one.
//!
//! Each [`Effort`] has a lane with its own threads and memory. A call begins in the light lane, and moves on when it
//! exceeds that effort. In each lane, the calls of one subject take turns. So a crowd counts as one client, and all but
//! the first of its calls find their verdict in the cache.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use highwater_host::memory::Account;
use highwater_host::task;
use highwater_subjects::{Allowance, Effort, Error};
use tokio::sync::{Mutex, OwnedMutexGuard, Semaphore};

use crate::failure::{ApiError, Deadline};
use crate::memory;

/// The greater efforts have one thread each, which has the lane's memory to itself.
const THREADS: [(Effort, usize); 3] = [(Effort::Light, 4), (Effort::Medium, 1), (Effort::Full, 1)];

pub(crate) struct Lanes {
    lanes: [Lane; 3],
    account: Account,
}

struct Lane {
    effort: Effort,
    threads: Arc<Semaphore>,
    turns: Turns,
}

impl Lanes {
    pub(crate) fn new(account: &Account) -> Self {
        let lanes = THREADS.map(|(effort, threads)| Lane {
            effort,
            threads: Semaphore::new(threads).into(),
            turns: Turns::default(),
        });
        Self {
            lanes,
            account: account.clone(),
        }
    }

    /// Runs `rule` with growing allowances until one is enough. Only the wait for a thread can time out: that for
    /// the turn always moves on, and is mostly spent on the very check that this call needs.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        subject: &Arc<str>,
        rule: impl Fn(Allowance) -> Result<T, Error> + Send + Sync + 'static,
    ) -> Result<T, ApiError> {
        let rule = Arc::new(rule);
        for (index, lane) in self.lanes.iter().enumerate() {
            let turn = Arc::new(lane.turns.take(subject).await);
            // The call before this one may have done its work.
            let first = if turn.has_waited { 0 } else { index };
            for lane in &self.lanes[first..=index] {
                let thread = Deadline::begin()
                    .queue(Arc::clone(&lane.threads).acquire_owned())
                    .await?;
                // The work goes on if its client leaves, so it keeps the thread and the turn.
                let held = (thread, Arc::clone(&turn));
                let (rule, account, effort) =
                    (Arc::clone(&rule), self.account.clone(), lane.effort);
                let decided = task::spawn_blocking(move || {
                    let _held = held;
                    rule(Allowance::new(effort, memory::for_work(&account, effort)))
                });
                match decided.await.map_err(ApiError::internal)? {
                    Err(Error::NeedsMoreEffort) => {}
                    outcome => return Ok(outcome?),
                }
            }
        }
        Err(Error::NeedsMoreEffort.into())
    }
}

/// A queue for each subject.
#[derive(Default)]
pub(crate) struct Turns(parking_lot::Mutex<HashMap<Arc<str>, Weak<Mutex<()>>>>);

pub(crate) struct Turn {
    _guard: OwnedMutexGuard<()>,
    has_waited: bool,
}

impl Turns {
    pub(crate) async fn take(&self, subject: &Arc<str>) -> Turn {
        let queue = self.queue_of(subject);
        Turn {
            has_waited: Arc::strong_count(&queue) > 1,
            _guard: queue.lock_owned().await,
        }
    }

    fn queue_of(&self, subject: &Arc<str>) -> Arc<Mutex<()>> {
        let mut queues = self.0.lock();
        if let Some(queue) = queues.get(subject).and_then(Weak::upgrade) {
            return queue;
        }
        if queues.len() == queues.capacity() {
            queues.retain(|_, queue| queue.strong_count() > 0);
        }
        let queue = Arc::default();
        queues.insert(Arc::clone(subject), Arc::downgrade(&queue));
        queue
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::sync::Notify;

    use super::*;

    #[tokio::test]
    async fn a_cheap_call_passes_slow_ones_even_of_its_own_subject() {
        let lanes = Lanes::new(&memory::tests::account(1 << 30));
        let subjects = Vec::from_iter((0..20).map(|it| Arc::from((it % 10).to_string())));
        let (gate, has_begun) = (Arc::new(Mutex::new(())), Arc::new(Notify::new()));
        let closed = gate.lock().await;
        let slow = subjects.iter().map(|subject| {
            let (gate, has_begun) = (Arc::clone(&gate), Arc::clone(&has_begun));
            lanes.run(subject, move |allowance| {
                if allowance.effort < Effort::Full {
                    return Err(Error::NeedsMoreEffort);
                }
                has_begun.notify_one();
                drop(gate.blocking_lock());
                Ok(())
            })
        });
        let cheap = async {
            has_begun.notified().await;
            let outcome = lanes.run(&subjects[0], |it| Ok(it.effort)).await;
            drop(closed);
            outcome
        };
        let (slow, cheap) = tokio::join!(join_all(slow), cheap);
        assert_eq!(cheap.unwrap(), Effort::Light);
        assert!(slow.iter().all(Result::is_ok));
    }
}
