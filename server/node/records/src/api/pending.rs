//! Waiting for the partitions of one request, each on its own, under a common deadline.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use highwater_host::clock;
use tokio::time::{Instant, timeout_at};

/// The deadline for a request with this timeout field. A negative timeout counts as zero.
pub(super) fn deadline_after(timeout_ms: i32) -> Instant {
    clock::now() + Duration::from_millis(timeout_ms.max(0).unsigned_abs().into())
}

/// The position of a partition in a request and in its response: the index of the topic's entry, and of the partition
/// within that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EntryIndex {
    pub(super) topic: usize,
    pub(super) partition: usize,
}

/// Runs `wait_for` on all `waits` at once, and calls `settle` exactly once for each: with its outcome as soon as it
/// ends, or with `None` at `deadline`. A settled partition is not looked at again, even if its leader or ISR changes
/// while the others still wait.
pub(super) async fn settle_each<W, F: Future>(
    mut waits: Vec<(EntryIndex, W)>,
    deadline: Instant,
    wait_for: impl Fn(W) -> F,
    mut settle: impl FnMut(EntryIndex, Option<F::Output>),
) {
    // The common case, which needs no list.
    if waits.len() == 1
        && let Some((entry_index, wait)) = waits.pop()
    {
        let outcome = timeout_at(deadline, wait_for(wait)).await;
        return settle(entry_index, outcome.ok());
    }
    let mut waiting: BTreeSet<EntryIndex> =
        waits.iter().map(|(entry_index, _)| *entry_index).collect();
    debug_assert_eq!(waiting.len(), waits.len(), "an entry has at most one wait");
    let mut settled: FuturesUnordered<_> = (waits.into_iter())
        .map(|(entry_index, wait)| {
            let outcome = wait_for(wait);
            async move { (entry_index, outcome.await) }
        })
        .collect();
    while let Ok(Some((entry_index, outcome))) = timeout_at(deadline, settled.next()).await {
        waiting.remove(&entry_index);
        settle(entry_index, Some(outcome));
    }
    for entry_index in waiting {
        settle(entry_index, None);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::sync::oneshot;

    use super::*;

    fn entry_index(partition: usize) -> EntryIndex {
        EntryIndex {
            topic: 0,
            partition,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_is_settled_when_its_wait_ends_and_the_rest_at_the_deadline() {
        let deadline = Instant::now() + Duration::from_secs(1);
        for count in [1, 3] {
            for ended in 0..=count {
                let (ends, waits): (Vec<_>, Vec<_>) = (0..count)
                    .map(|partition| {
                        let (end, wait) = oneshot::channel();
                        (end, (entry_index(partition), wait))
                    })
                    .unzip();
                // The last ones first.
                let mut ends = ends.into_iter().rev();
                for end in ends.by_ref().take(ended) {
                    end.send(Instant::now()).expect("waited for");
                }
                let mut sent = Vec::new();
                let wait_for = |wait: oneshot::Receiver<Instant>| async move { wait.await.ok() };
                settle_each(waits, deadline, wait_for, |entry_index, outcome| {
                    sent.push((entry_index.partition, outcome.flatten().is_some()));
                })
                .await;
                sent.sort_unstable();
                let expected = (0..count).map(|partition| (partition, partition + ended >= count));
                assert_eq!(sent, expected.collect::<Vec<_>>(), "{ended} of {count}");
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_has_ended_at_the_deadline_is_not_late() {
        for count in [1, 300] {
            let waits = (0..count)
                .map(|partition| (entry_index(partition), ()))
                .collect();
            let mut in_time = 0;
            let deadline = Instant::now();
            settle_each(
                waits,
                deadline,
                |()| std::future::ready(()),
                |_, outcome| {
                    in_time += usize::from(outcome.is_some());
                },
            )
            .await;
            assert_eq!(in_time, count);
        }
    }
}
