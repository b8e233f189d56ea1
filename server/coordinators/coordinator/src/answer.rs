//! Answers that are ready or parked.
//!
//! A request is *parked* when it has been handled but its response waits for an event, such as the high watermark
//! passing its records. Kafka keeps such requests in its purgatory.

use std::time::Duration;

use futures_util::future::join_all;
use futures_util::future::{BoxFuture, FutureExt};
use highwater_host::clock;
use tokio::sync::oneshot;

/// The answer to a request that may have to wait.
pub enum Answer<T> {
    Ready(T),
    Parked(BoxFuture<'static, T>),
}

impl<T: Send + 'static> Answer<T> {
    pub fn map<U>(self, into: impl FnOnce(T) -> U + Send + 'static) -> Answer<U> {
        match self {
            Answer::Ready(answer) => Answer::Ready(into(answer)),
            Answer::Parked(later) => Answer::Parked(later.map(into).boxed()),
        }
    }

    /// Answers with `timed_out` if the answer takes longer than `limit`. The request's operation is not cancelled.
    pub fn timeout(self, limit: Duration, timed_out: T) -> Self {
        let Answer::Parked(later) = self else {
            return self;
        };
        let deadline = clock::now() + limit;
        Answer::Parked(Box::pin(async move {
            let answer = tokio::time::timeout_at(deadline, later).await;
            answer.unwrap_or(timed_out)
        }))
    }

    /// Joins answers into one, in their order. It is ready if all of them are.
    pub fn all(answers: Vec<Self>) -> Answer<Vec<T>> {
        let is_parked = |answer: &Self| matches!(answer, Answer::Parked(_));
        if answers.iter().any(is_parked) {
            return Answer::Parked(join_all(answers.into_iter().map(Answer::wait)).boxed());
        }
        let ready = answers.into_iter().filter_map(|answer| match answer {
            Answer::Ready(answer) => Some(answer),
            Answer::Parked(_) => None,
        });
        Answer::Ready(ready.collect())
    }

    pub async fn wait(self) -> T {
        match self {
            Answer::Ready(answer) => answer,
            Answer::Parked(later) => later.await,
        }
    }
}

/// Receives the reply to one parked request. The reply may already have arrived.
pub struct Waiting<R>(pub(crate) oneshot::Receiver<R>);

impl<R: Send + 'static> Waiting<R> {
    /// Converts the reply into an answer. `finish` gets the reply, or `None` if the shard is unloaded first.
    pub fn answer<T>(mut self, finish: impl FnOnce(Option<R>) -> T + Send + 'static) -> Answer<T> {
        match self.0.try_recv() {
            Ok(reply) => Answer::Ready(finish(Some(reply))),
            Err(oneshot::error::TryRecvError::Closed) => Answer::Ready(finish(None)),
            Err(oneshot::error::TryRecvError::Empty) => {
                Answer::Parked(async move { finish(self.0.await.ok()) }.boxed())
            }
        }
    }
}
