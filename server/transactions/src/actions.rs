//! Carries out what a shard asks for, and reports back to it.

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use highwater_coordinator::{Effects, Now, Shard};
use highwater_host::task;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::markers::{MarkerSender, TxnMarker};
use crate::metadata::TransactionalId;
use crate::state::{Action, TransactionShard};

type SharedShard = Arc<Shard<TransactionShard>>;

/// Where new producer ids come from.
pub trait ProducerIdSource: Send + Sync + 'static {
    /// An id that no producer has had, or `None` if there is none to be had now.
    fn allocate(&self) -> BoxFuture<'static, Option<i64>>;
}

/// How many markers may be on their way. The end of a transaction cannot be refused, and all may end at once.
#[derive(Clone)]
pub(crate) struct MarkerRoom(Arc<Semaphore>);

impl MarkerRoom {
    /// The memory of a marker that is on its way.
    const MARKER_BYTES: usize = 1536;
    /// Markers that wait for room together. All of a large transaction could wait for one marker that is stuck.
    const PORTION: usize = 64;

    pub(crate) fn unlimited() -> Self {
        Self(Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)))
    }

    /// To be called before the first marker is sent.
    pub(crate) fn limit_to(&self, bytes: usize) {
        let markers = (bytes / Self::MARKER_BYTES).max(2 * Self::PORTION);
        (self.0).forget_permits(self.0.available_permits().saturating_sub(markers));
    }

    fn try_take(&self, markers: usize) -> Option<OwnedSemaphorePermit> {
        let markers = u32::try_from(markers).ok()?;
        Arc::clone(&self.0).try_acquire_many_owned(markers).ok()
    }

    /// Gives each portion of `partitions` to `send` once there is room for it.
    async fn in_portions<P>(
        &self,
        partitions: &[P],
        mut send: impl FnMut(&[P], OwnedSemaphorePermit),
    ) {
        for portion in partitions.chunks(Self::PORTION) {
            let room = Arc::clone(&self.0).acquire_many_owned(portion.len() as u32);
            let Ok(room) = room.await else {
                unreachable!("the semaphore is never closed");
            };
            send(portion, room);
        }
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
            } => {
                if let Some(room) = self.room.try_take(partitions.len()) {
                    return self.send_markers(shard, id, marker, partitions, room);
                }
                let (this, target) = (Arc::clone(self), shard.clone());
                spawn_while_loaded(shard, async move {
                    let send = |portion: &[_], room| {
                        this.send_markers(&target, id.clone(), marker, portion.to_vec(), room);
                    };
                    this.room.in_portions(&partitions, send).await;
                });
            }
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
        mut room: OwnedSemaphorePermit,
    ) {
        let (mut written, mut later) = (Vec::new(), Vec::new());
        let sent = self.markers.send(marker, &partitions);
        for (partition, mut sent) in partitions.into_iter().zip(sent) {
            match (&mut sent).now_or_never() {
                Some(result) if is_settled(&id, &partition, result) => written.push(partition),
                Some(_) => {}
                None => {
                    let own_room = room.split(1);
                    later.push(sent.map(move |result| {
                        drop(own_room);
                        (partition, result)
                    }));
                }
            }
        }
        drop(room);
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

    #[test]
    fn markers_wait_for_room_and_one_that_is_stuck_holds_up_no_other() {
        let room = MarkerRoom::unlimited();
        room.limit_to(200 * MarkerRoom::MARKER_BYTES);
        let _stuck = room.try_take(1).unwrap();
        assert!(room.try_take(199).is_some() && room.try_take(200).is_none());

        let on_their_way = std::cell::RefCell::new(Vec::new());
        let send = |_: &[()], room| on_their_way.borrow_mut().push(room);
        let mut sending = std::pin::pin!(room.in_portions(&[(); 400], send));
        let rounds = [(); 3].map(|()| {
            let is_done = sending.as_mut().now_or_never().is_some();
            let sent = on_their_way
                .take()
                .into_iter()
                .map(|room| room.num_permits());
            (sent.sum::<usize>(), is_done)
        });
        assert_eq!(rounds, [(192, false), (192, false), (16, true)]);
    }
}
