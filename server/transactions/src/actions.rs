//! Carries out what a shard asks for, and reports back to it.

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use highwater_coordinator::{Effects, Now, Shard};
use highwater_host::task;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;

use crate::markers::{MarkerSender, TxnMarker};
use crate::metadata::TransactionalId;
use crate::state::{Action, TransactionShard};

type SharedShard = Arc<Shard<TransactionShard>>;

/// Where new producer ids come from.
pub trait ProducerIdSource: Send + Sync + 'static {
    /// An id that no producer has had, or `None` if there is none to be had now.
    fn allocate(&self) -> BoxFuture<'static, Option<i64>>;
}

pub(crate) struct Actions {
    pub(crate) markers: Arc<dyn MarkerSender>,
    pub(crate) producer_ids: Box<dyn ProducerIdSource>,
}

impl Actions {
    pub(crate) fn perform(&self, shard: &SharedShard, action: Action) {
        match action {
            Action::SendMarkers {
                id,
                marker,
                partitions,
            } => self.send_markers(shard, id, marker, partitions),
            Action::AllocateProducerId { id } => {
                let (allocated, target) = (self.producer_ids.allocate(), shard.clone());
                spawn_while_loaded(shard, async move {
                    let producer_id = allocated.await;
                    report(&target, |state, now| {
                        state.on_producer_id(&id, producer_id, now)
                    });
                });
            }
        }
    }

    /// Where no marker has to be waited for, the transaction is complete before its EndTxn is answered.
    fn send_markers(
        &self,
        shard: &SharedShard,
        id: TransactionalId,
        marker: TxnMarker,
        partitions: Vec<TopicPartition>,
    ) {
        let (mut written, mut later) = (Vec::new(), Vec::new());
        let sent = self.markers.send(marker, &partitions);
        for (partition, mut sent) in partitions.into_iter().zip(sent) {
            match (&mut sent).now_or_never() {
                Some(result) if is_settled(&id, &partition, result) => written.push(partition),
                Some(_) => {}
                None => later.push(sent.map(move |result| (partition, result))),
            }
        }
        if !written.is_empty() {
            report(shard, |state, now| {
                state.on_markers_written(&id, &written, now)
            });
        }
        if later.is_empty() {
            return;
        }
        let (mut later, target) = (FuturesUnordered::from_iter(later), shard.clone());
        spawn_while_loaded(shard, async move {
            while let Some((partition, result)) = later.next().await {
                if !is_settled(&id, &partition, result) {
                    continue;
                }
                report(&target, |state, now| {
                    state.on_markers_written(&id, &[partition], now)
                });
            }
        });
    }
}

fn report(
    shard: &SharedShard,
    event: impl FnOnce(&mut TransactionShard, Now) -> Effects<TransactionShard>,
) {
    // If the shard is unloaded, the next one starts over from the log.
    let _ = shard.run(|state, now| ((), event(state, now)));
}

fn spawn_while_loaded(shard: &SharedShard, work: impl Future<Output = ()> + Send + 'static) {
    let shard = shard.clone();
    task::spawn(async move {
        tokio::select! {
            biased;
            () = shard.unloaded() => {}
            () = work => {}
        }
    });
}

/// Whether the partition needs no further marker of this transaction.
///
/// One that knows a later epoch of the producer never takes it, so waiting would block the id for good. One that knows a
/// later coordinator may not have committed its marker yet, so the completion is left to that coordinator.
fn is_settled(
    transactional_id: &str,
    partition: &TopicPartition,
    result: Result<(), ResponseError>,
) -> bool {
    if let Err(error) = result {
        tracing::warn!(transactional_id, %partition, %error, "a marker was fenced");
    }
    matches!(result, Ok(()) | Err(ResponseError::InvalidProducerEpoch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_later_coordinator_keeps_a_transaction_from_completing() {
        let settles = |result| is_settled("tx", &TopicPartition::new("t", 0), result);
        assert!(settles(Ok(())) && settles(Err(ResponseError::InvalidProducerEpoch)));
        assert!(!settles(Err(ResponseError::TransactionCoordinatorFenced)));
    }
}
