//! Questions about single partitions, which travel together: all that are asked while one request is on its way go in the
//! next.

use std::sync::Arc;

use highwater_host::task;
use highwater_replication::runtime::leader_endpoint::{LeaderEndpointError, TopicIdPartition};
use highwater_replication::state::follower::LeaderError;
use highwater_storage::LeaderEpoch;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Keeps a request far below the size that a leader takes.
const MAX_QUESTIONS_PER_REQUEST: usize = 10_000;

/// A question about a partition.
pub(super) struct Question<Q> {
    pub(super) partition: TopicIdPartition,
    pub(super) current_leader_epoch: LeaderEpoch,
    pub(super) about: Q,
}

/// What the leader says to one question, if it says anything.
pub(super) type Answer<A> = Result<Result<A, LeaderError>, LeaderEndpointError>;

/// The questions of one kind to one leader.
pub(super) struct Questions<Q, A>(Arc<Mutex<Queue<Q, A>>>);

struct Queue<Q, A> {
    waiting: Vec<(Question<Q>, oneshot::Sender<Answer<A>>)>,
    /// Whether a task is sending them.
    has_sender: bool,
}

impl<Q: Send + 'static, A: Send + 'static> Questions<Q, A> {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(Queue {
            waiting: Vec::new(),
            has_sender: false,
        })))
    }

    /// Waits for the answer to a question. `send` makes one request, and gives the answers in the order of the questions.
    pub(super) async fn ask<F>(
        &self,
        question: Question<Q>,
        send: impl Fn(Vec<Question<Q>>) -> F + Send + 'static,
    ) -> Answer<A>
    where
        F: Future<Output = Result<Vec<Answer<A>>, LeaderEndpointError>> + Send + 'static,
    {
        let (asker, answer) = oneshot::channel();
        let has_sender = {
            let mut queue = self.0.lock();
            queue.waiting.push((question, asker));
            std::mem::replace(&mut queue.has_sender, true)
        };
        if !has_sender {
            // A task of its own, since an asker that is dropped must not take the others' request with it.
            task::spawn(Self(Arc::clone(&self.0)).send_all(send));
        }
        let answer = answer.await;
        answer.unwrap_or_else(|error| Err(LeaderEndpointError::Disconnected(error.to_string())))
    }

    async fn send_all<F>(self, send: impl Fn(Vec<Question<Q>>) -> F)
    where
        F: Future<Output = Result<Vec<Answer<A>>, LeaderEndpointError>>,
    {
        loop {
            let (questions, askers): (Vec<_>, Vec<_>) = {
                let mut queue = self.0.lock();
                let count = queue.waiting.len().min(MAX_QUESTIONS_PER_REQUEST);
                if count == 0 {
                    queue.has_sender = false;
                    return;
                }
                queue.waiting.drain(..count).unzip()
            };
            let sent = send(questions);
            let answers = (sent.await)
                .unwrap_or_else(|error| askers.iter().map(|_| Err(error.clone())).collect());
            for (asker, answer) in askers.into_iter().zip(answers) {
                // The asker may be gone.
                let _ = asker.send(answer);
            }
        }
    }
}
