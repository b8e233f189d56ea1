//! Runs the background work that shards request, outside their locks.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use highwater_coordinator::Shard;
use highwater_host::task;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use crate::state::GroupShard;
use crate::state::{Action, RegexSearch};

/// The maximum number of concurrent topic searches by regular expression, across all groups.
const SEARCH_THREADS: usize = 2;

pub(super) struct Actions {
    pub(super) tasks: Handle,
    searching: Semaphore,
    pub(super) rebalances: AtomicU64,
}

impl Actions {
    pub(super) fn new() -> Self {
        Actions {
            tasks: Handle::current(),
            searching: Semaphore::new(SEARCH_THREADS),
            rebalances: AtomicU64::new(0),
        }
    }

    pub(super) fn perform(self: &Arc<Self>, shard: &Arc<Shard<GroupShard>>, action: Action) {
        match action {
            Action::Search(search) => {
                self.tasks
                    .spawn(task::boxed(self.clone().search(shard.clone(), search)));
            }
            Action::CountRebalance => {
                self.rebalances.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    async fn search(self: Arc<Self>, shard: Arc<Shard<GroupShard>>, search: RegexSearch) {
        let _turn = self.searching.acquire().await;
        match task::spawn_blocking(move || search.run()).await {
            Ok(matches) => {
                // This fails if the shard was unloaded. The next coordinator then runs its own search.
                let _ = shard.run(|groups, now| ((), groups.on_regexes_matched(matches, now)));
            }
            Err(error) if error.is_cancelled() => {}
            Err(error) => {
                tracing::error!(%error, "failed to match topics against a group's regex subscriptions")
            }
        }
    }
}
