//! Has the controller record the [deletions that a replica has missed](crate::cluster::deletions). At most one request
//! is in flight, and it carries the deletions of all partitions that wait.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::alter_partition::AlterPartitionChannel;
use super::outage::Outage;
use crate::cluster::deletions::{Deletion, MAX_DELETIONS, PartitionKey};
use crate::log_at;

/// The pause after a request that has failed.
const RETRY_BACKOFF: Duration = Duration::from_millis(50);

/// A deletion, and where the controller's verdict goes. The sender is dropped if there is no verdict.
type Waiting = (Deletion, watch::Sender<bool>);

/// The deletions that wait for the controller: the latest one of each partition.
#[derive(Debug, Default)]
pub(super) struct DeletionQueue {
    waiting: Mutex<BTreeMap<PartitionKey, Waiting>>,
    notify: Notify,
}

impl DeletionQueue {
    /// Completes with whether the controller has accepted `deletion`; `None` if it has to be asked again.
    pub(super) async fn record(&self, partition: PartitionKey, deletion: Deletion) -> Option<bool> {
        let mut verdict = {
            let mut waiting = self.waiting.lock();
            let new = || (deletion, watch::Sender::new(false));
            let queued = waiting.entry(partition).or_insert_with(new);
            if deletion.covers(queued.0) {
                queued.0 = deletion;
            } else if !queued.0.covers(deletion) {
                *queued = new();
            }
            queued.1.subscribe()
        };
        self.notify.notify_one();
        verdict.changed().await.ok()?;
        Some(*verdict.borrow())
    }

    /// Sends the queued deletions over `channel`. Never returns: drop the future to stop it.
    pub(super) async fn run(&self, channel: Arc<dyn AlterPartitionChannel>) {
        let (mut outage, mut has_warned) = (Outage::default(), false);
        loop {
            self.notify.notified().await;
            let all = Vec::from_iter(std::mem::take(&mut *self.waiting.lock()));
            for batch in all.chunks(MAX_DELETIONS) {
                let request = batch.iter().map(|(key, (deletion, _))| (*key, *deletion));
                let verdicts = match channel.record_deletions(request.collect()).await {
                    Ok(Some(verdicts)) => verdicts,
                    Ok(None) => {
                        if !std::mem::replace(&mut has_warned, true) {
                            tracing::warn!(
                                "a replica has missed a DeleteRecords, and the active controller cannot record that: if \
                                 the replica is elected before it has caught up, it serves the records again. Upgrade \
                                 the controllers"
                            );
                        }
                        vec![true; batch.len()]
                    }
                    Err(error) => {
                        let level = outage.on_failure(clock::now());
                        log_at!(
                            level, %error, partitions = all.len(),
                            "DeleteRecords waits for the controller, because a replica is offline; retrying"
                        );
                        tokio::time::sleep(RETRY_BACKOFF).await;
                        break;
                    }
                };
                outage.end();
                for (index, (_, (_, verdict))) in batch.iter().enumerate() {
                    verdict.send_replace(verdicts.get(index) == Some(&true));
                }
            }
        }
    }
}
