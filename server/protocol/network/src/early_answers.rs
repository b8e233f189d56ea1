//! When a consumer's fetch is answered without records before its `max_wait_ms` has passed.
//!
//! Responses leave in order, so a waiting fetch holds up every request behind it. It therefore *gives way* to a request
//! of another kind. Further fetches do not count, or a client that pipelines them would never wait.
//!
//! librdkafka also holds itself up. It begins to fetch when it has the position of its first partition, and adds the
//! others, which follow within a millisecond, only after the response. So its first fetches wait only briefly,
//! until one has returned records. After that, an empty response would report the end of a partition too early.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64};
use std::task::{Poll, ready};
use std::time::Duration;

use highwater_host::clock;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// So many fetches in a row give way at once. A client needs one for each partition whose watermarks it asks for.
const BURST: u32 = 64;
/// After the burst, one fetch gives way in this time. A client that sends a request behind every fetch would spin.
const INTERVAL: Duration = Duration::from_millis(100);
/// The waits of the first fetches. They cover the client's own work, and no round trip: the positions reach it first.
const FIRST_WAITS_MS: [i32; 3] = [10, 40, 160];

/// One connection's state for ending its fetches early.
#[derive(Debug, Default)]
pub struct EarlyAnswers {
    is_in_the_way: AtomicBool,
    pace: Mutex<Pace>,
    /// How many of [`FIRST_WAITS_MS`] have been used.
    first_waits: AtomicU8,
    /// The partitions whose positions were looked up, and that no fetch with records has named since. See [`bits`].
    sought: AtomicU64,
}

impl EarlyAnswers {
    /// Says whether the request that is polled next holds up others.
    pub(crate) fn set_in_the_way(&self, is_in_the_way: bool) {
        self.is_in_the_way.store(is_in_the_way, Relaxed);
    }

    /// Waits for `future` on behalf of a parked request. `None` if it `may_give_way` and has to.
    pub async fn until_in_the_way<F: Future>(
        &self,
        may_give_way: bool,
        future: F,
    ) -> Option<F::Output> {
        let (mut future, mut pause) = (pin!(future), None);
        poll_fn(|cx| match future.as_mut().poll(cx) {
            Poll::Pending if may_give_way && self.is_in_the_way.load(Relaxed) => loop {
                let Err(due) = self.pace.lock().take(clock::now()) else {
                    return Poll::Ready(None);
                };
                ready!(pause.insert(Box::pin(sleep_until(due))).as_mut().poll(cx));
            },
            polled => polled.map(Some),
        })
        .await
    }

    /// Notes that the client has looked up positions in `partitions`, so that its next fetches count as first ones again.
    pub fn on_positions_sought(&self, partitions: impl Iterator<Item = i32>) {
        self.sought.fetch_or(bits(partitions), Relaxed);
        self.first_waits.store(0, Relaxed);
    }

    /// Notes that a fetch for `partitions` has returned records. The next ones wait as long as they ask to, unless the
    /// client has yet to add a partition whose position it has looked up.
    pub fn on_records_returned(&self, partitions: impl Iterator<Item = i32>) {
        let over = FIRST_WAITS_MS.len() as u8;
        if self.first_waits.load(Relaxed) < over {
            let named = bits(partitions);
            if self.sought.fetch_and(!named, Relaxed) & !named == 0 {
                self.first_waits.store(over, Relaxed);
            }
        }
    }

    /// The short wait of the fetch that is being parked, if it is one of the first.
    pub fn take_first_wait_ms(&self) -> Option<i32> {
        let used = self.first_waits.load(Relaxed);
        let wait_ms = *FIRST_WAITS_MS.get(usize::from(used))?;
        self.first_waits.store(used + 1, Relaxed);
        Some(wait_ms)
    }
}

/// A set of partitions, in which those of different topics or with distant numbers may count as one.
fn bits(partitions: impl Iterator<Item = i32>) -> u64 {
    partitions.fold(0, |bits, partition| bits | 1 << partition.rem_euclid(64))
}

/// A bucket of [`BURST`] tokens, which gains one in each [`INTERVAL`].
#[derive(Debug, Default)]
struct Pace {
    full_at: Option<Instant>,
}

impl Pace {
    /// Takes a token, or returns when there will be one.
    fn take(&mut self, now: Instant) -> Result<(), Instant> {
        let full_at = self.full_at.unwrap_or(now).max(now) + INTERVAL;
        if full_at > now + INTERVAL * BURST {
            return Err(full_at - INTERVAL * BURST);
        }
        self.full_at = Some(full_at);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn records_end_the_short_waits_once_all_sought_partitions_are_fetched() {
        let early = EarlyAnswers::default();
        early.on_positions_sought(0..4);
        early.on_records_returned(0..1);
        assert_eq!(early.take_first_wait_ms(), Some(10));
        early.on_records_returned(0..4);
        assert_eq!(early.take_first_wait_ms(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_with_a_request_behind_every_fetch_does_not_spin() {
        let early = EarlyAnswers::default();
        early.set_in_the_way(true);
        let fetch = || early.until_in_the_way(true, pending::<()>());
        let answered_at_once = || (0..1000).map_while(|_| fetch().now_or_never()).count();
        assert_eq!(answered_at_once(), BURST as usize);

        assert_eq!(fetch().await, None);
        assert_eq!(answered_at_once(), 0);
        let with_records = early.until_in_the_way(true, async { "records" });
        assert_eq!(with_records.now_or_never(), Some(Some("records")));

        tokio::time::advance(INTERVAL * 3).await;
        assert_eq!(answered_at_once(), 3);
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert_eq!(answered_at_once(), BURST as usize);
    }
}
