//! Requests that arrive behind a parked one.
//!
//! Any request that arrives behind a follower's parked fetch ends that fetch's wait. A follower can therefore add a
//! partition without a new connection or fetch session. Two fetches of one session never overlap, because their
//! responses could repeat records. [`crate::early_answers`] has the rules for consumers.

use std::task::Context;

use kafka_protocol::messages::ApiKey;

use super::Connection;
use crate::login::api_key;
use crate::response_queue::ResponseFailed;

/// Whether requests with `api_key` wait for records.
pub(super) fn is_fetch(api_key: i16) -> bool {
    api_key == ApiKey::Fetch as i16 || api_key == ApiKey::ShareFetch as i16
}

impl Connection {
    /// Whether the request in front has to see the outcome of a parked one.
    pub(super) fn is_behind_parked(&self) -> bool {
        self.queue.parked_api_key().is_some_and(|parked| {
            let front = self.frames.front();
            front.len() >= size_of::<i16>() && !self.handler.may_overlap(parked, api_key(front))
        })
    }

    /// Moves the responses that are ready to the socket's side. A parked request learns here that it holds up other requests.
    pub(super) fn poll_responses(&mut self, cx: &mut Context<'_>) -> Result<(), ResponseFailed> {
        if !self.is_front_in_the_way() {
            return self.queue.poll_front(cx, &self.ctx.metrics);
        }
        let early_answers = self.ctx.session.early_answers();
        early_answers.set_in_the_way(true);
        let answered = self.queue.poll_front(cx, &self.ctx.metrics);
        early_answers.set_in_the_way(false);
        answered
    }

    /// Whether a request waits behind the next response, handled or not. Fetches behind a fetch do not count.
    fn is_front_in_the_way(&self) -> bool {
        let mut unanswered = self.queue.api_keys();
        unanswered.next().is_some_and(|front| {
            let mut behind = unanswered.chain(self.frames.api_keys());
            if is_fetch(front) {
                !behind.all(is_fetch)
            } else {
                front == ApiKey::Metadata as i16 && behind.next().is_some()
            }
        })
    }
}
