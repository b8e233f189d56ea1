//! Carries out what a shard asks for, and reports back to it.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use highwater_coordinator::{Effects, Now, Shard};
use highwater_host::task;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::markers::{MARKER_BYTES, MarkerSender, TxnMarker};
use crate::metadata::TransactionalId;
use crate::state::{Action, TransactionShard};

type SharedShard = Arc<Shard<TransactionShard>>;

/// Where new producer ids come from.
pub trait ProducerIdSource: Send + Sync + 'static {
    /// An id that no producer has had, or `None` if there is none to be had now.
    fn allocate(&self) -> BoxFuture<'static, Option<i64>>;
}

/// How many markers may be on their way, besides one of each transaction. The end of a transaction cannot be refused,
/// and all may end at once. Nobody waits for room, because markers for partitions without a leader may have all of it.
#[derive(Clone)]
pub(crate) struct MarkerRoom(Arc<Semaphore>);

impl MarkerRoom {
    pub(crate) fn unlimited() -> Self {
        Self(Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)))
    }

    /// To be called before the first marker is sent.
    pub(crate) fn limit_to(&self, bytes: usize) {
        let excess = (self.0.available_permits()).saturating_sub(bytes / MARKER_BYTES);
        self.0.forget_permits(excess);
    }

    /// Takes off `waiting` the partitions whose markers may be sent now, each with the room that it has to keep.
    fn next_portion<P>(
        &self,
        waiting: &mut VecDeque<P>,
    ) -> (Vec<P>, Vec<Option<OwnedSemaphorePermit>>) {
        let further = std::iter::from_fn(|| Arc::clone(&self.0).try_acquire_owned().ok());
        let rooms = std::iter::once(None).chain(further.map(Some));
        let rooms = Vec::from_iter(rooms.take(waiting.len()));
        (waiting.drain(..rooms.len()).collect(), rooms)
    }
}

pub(crate) struct Actions {
    pub(crate) room: MarkerRoom,
    pub(crate) markers: Arc<dyn MarkerSender>,
    pub(crate) producer_ids: Box<dyn ProducerIdSource>,
}

impl Actions {
    pub(crate) fn perform(self: &Arc<Self>, shard: &SharedShard, action: Action) {
        match action {
            Action::SendMarkers {
                id,
                marker,
                partitions,
            } => self.send_markers(shard, id, marker, partitions.into()),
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
        self: &Arc<Self>,
        shard: &SharedShard,
        id: TransactionalId,
        marker: TxnMarker,
        mut waiting: VecDeque<TopicPartition>,
    ) {
        let (mut written, mut later) = (Vec::new(), Vec::new());
        while later.is_empty() && !waiting.is_empty() {
            let (partitions, rooms) = self.room.next_portion(&mut waiting);
            let sent = self.markers.send(marker, &partitions);
            for ((partition, mut sent), room) in partitions.into_iter().zip(sent).zip(rooms) {
                match (&mut sent).now_or_never() {
                    Some(result) if is_settled(&id, &partition, result) => written.push(partition),
                    Some(_) => {}
                    None => later.push(sent.map(move |result| (partition, result, room))),
                }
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
        let (this, target) = (Arc::clone(self), shard.clone());
        let mut later = FuturesUnordered::from_iter(later);
        spawn_while_loaded(shard, async move {
            while let Some((partition, result, _room)) = later.next().await {
                if !is_settled(&id, &partition, result) {
                    continue;
                }
                report(&target, |state, now| {
                    state.on_markers_written(&id, &[partition], now)
                });
            }
            this.send_markers(&target, id, marker, waiting);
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

    #[test]
    fn markers_keep_to_their_room_and_those_that_are_stuck_stop_no_other_transaction() {
        let room = MarkerRoom::unlimited();
        room.limit_to(200 * MARKER_BYTES);
        let (sent, stuck) = room.next_portion(&mut (0..400).collect());
        assert_eq!(sent, Vec::from_iter(0..201));

        let mut waiting = VecDeque::from_iter(0..4);
        assert_eq!(room.next_portion(&mut waiting).0, [0]);
        drop(stuck);
        assert_eq!(room.next_portion(&mut waiting).0, [1, 2, 3]);
        assert_eq!(room.0.available_permits(), 200);
    }
}
