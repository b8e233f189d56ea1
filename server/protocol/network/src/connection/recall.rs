//! Unsent responses that keep disk space.
//!
//! The records of a response are a part of their segment's memory map, so a deleted segment keeps its space until they
//! are sent. A full disk cannot wait for that, and a response that has begun can only be given up with its connection.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use highwater_host::clock;
use highwater_host::read_errors::is_recalled;
use tokio::time::sleep;

use super::Connection;
use crate::audit;

/// How often a connection checks the responses that its socket has not taken.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

impl Connection {
    /// Ready when the connection has to end, because a full disk needs the space of records that it has not sent.
    #[inline]
    pub(super) fn poll_recalled(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.queue.queued_bytes() == 0 {
            return Poll::Pending;
        }
        let timer = (self.recall_timer).get_or_insert_with(|| Box::pin(sleep(LOOK_INTERVAL)));
        loop {
            ready!(timer.as_mut().poll(cx));
            if self.queue.queued_pieces().any(|piece| is_recalled(piece)) {
                audit::keeps_disk_space(&self.ctx);
                return Poll::Ready(());
            }
            timer.as_mut().reset(clock::now() + LOOK_INTERVAL);
        }
    }
}

#[cfg(test)]
mod tests;
