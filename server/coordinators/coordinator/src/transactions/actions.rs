//! Carries out what a shard asks for, and reports back to it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::{iter, mem};

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use highwater_host::task;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;
use tokio::sync::Semaphore;

use crate::transactions::markers::{
    MARKER_BYTES, MarkerResult, MarkerSender, MarkerTarget, TxnMarker,
};
use crate::transactions::metadata::TransactionalId;
use crate::transactions::state::{Action, TransactionShard};
use crate::{Effects, Now, Shard};

type SharedShard = Arc<Shard<TransactionShard>>;

/// Where new producer ids come from.
pub trait ProducerIdSource: Send + Sync + 'static {
    /// Allocates an unused producer id, or returns `None` if none is available now.
    fn allocate(&self) -> BoxFuture<'static, Option<i64>>;
}

/// Bounds the markers in flight. The end of a transaction cannot be refused, and all transactions may end at once.
/// Markers for partitions without a leader could hold every permit, so each transaction also has one permit of its own,
/// with which it always makes progress.
#[derive(Clone)]
pub(crate) struct MarkerRoom(Arc<Semaphore>);

impl MarkerRoom {
    pub(crate) fn unlimited() -> Self {
        Self(Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)))
    }

    /// Limits the memory of the markers in flight to `bytes`. Call this before the first marker is sent.
    pub(crate) fn limit_to(&self, bytes: usize) {
        let excess = (self.0.available_permits()).saturating_sub(bytes / MARKER_BYTES);
        self.0.forget_permits(excess);
    }

    /// Sends the markers of one transaction as permits become available, and reports the results as they come.
    async fn send_all<P, R>(
        self,
        mut waiting: VecDeque<P>,
        send: impl Fn(&[P]) -> Vec<BoxFuture<'static, R>>,
        report: impl Fn(Vec<(P, R)>),
    ) {
        let own = Arc::new(Semaphore::new(1));
        let (mut on_their_way, mut granted, mut results) = (FuturesUnordered::new(), None, vec![]);
        loop {
            let free = [&own, &self.0]
                .into_iter()
                .flat_map(|room| iter::from_fn(|| Arc::clone(room).try_acquire_owned().ok()));
            let places = Vec::from_iter(granted.take().into_iter().chain(free).take(waiting.len()));
            if !places.is_empty() {
                let partitions = Vec::from_iter(waiting.drain(..places.len()));
                let markers = send(&partitions).into_iter().zip(partitions).zip(places);
                on_their_way.extend(markers.map(|((marker, partition), place)| {
                    marker.map(move |result| {
                        drop(place);
                        (partition, result)
                    })
                }));
            }
            results.extend(iter::from_fn(|| on_their_way.next().now_or_never()?));
            if !results.is_empty() {
                report(mem::take(&mut results));
                continue;
            }
            if on_their_way.is_empty() {
                return;
            }
            tokio::select! {
                biased;
                result = on_their_way.next() => results.extend(result),
                place = Arc::clone(&self.0).acquire_owned(), if !waiting.is_empty() => granted = place.ok(),
            }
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
            } => self.send_markers(shard, id, marker, partitions),
            Action::RepeatMarker {
                producer_id,
                coordinator_epoch,
                target,
            } => {
                let (partition, owner) = (target.partition.clone(), shard.clone());
                let repeated = self.markers.repeat(producer_id, coordinator_epoch, target);
                spawn_while_loaded(shard, async move {
                    if let Err(error) = repeated.await {
                        tracing::warn!(%partition, producer_id, %error, "a lost transaction marker cannot be written again");
                    }
                    report(&owner, |state, now| {
                        state.on_repeated(partition, producer_id, now)
                    });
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

    /// Sends a transaction's markers. If all of them are committed immediately, no task is spawned, and the transaction
    /// is complete before its EndTxn is answered.
    fn send_markers(
        &self,
        shard: &SharedShard,
        id: TransactionalId,
        marker: TxnMarker,
        partitions: Vec<TopicPartition>,
    ) {
        let targets = shard.read(|state| {
            let target = |partition| state.marker_target(partition, marker.producer.id);
            VecDeque::from_iter(partitions.into_iter().map(target))
        });
        // If the shard is unloaded, the next one starts over from the log.
        let Ok(targets) = targets else { return };
        let (markers, owner) = (Arc::clone(&self.markers), shard.clone());
        let send = move |targets: &[_]| markers.send(marker, targets);
        let report = move |results: Vec<(MarkerTarget, MarkerResult)>| {
            let (mut written, mut ended) = (Vec::new(), BTreeMap::new());
            for (MarkerTarget { partition, .. }, result) in results {
                if let Ok(Some(outcome)) = result {
                    ended.insert(partition.clone(), outcome);
                }
                if is_settled(&id, &partition, result.map(drop)) {
                    written.push(partition);
                }
            }
            if !written.is_empty() {
                report(&owner, |state, now| {
                    state.on_ended(&id, marker.producer.id, ended);
                    state.on_markers_written(&id, &written, now)
                });
            }
        };
        let mut all = self.room.clone().send_all(targets, send, report).boxed();
        if (&mut all).now_or_never().is_none() {
            spawn_while_loaded(shard, all);
        }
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
/// A partition that knows a later epoch of the producer never accepts the marker, so waiting would block the
/// transactional id permanently. A partition that knows a later coordinator may not have committed that coordinator's
/// marker yet, so the completion is left to that coordinator.
fn is_settled(
    transactional_id: &str,
    partition: &TopicPartition,
    result: Result<(), ResponseError>,
) -> bool {
    if let Err(error) = result {
        tracing::warn!(
            transactional_id, %partition, %error,
            "a transaction marker was fenced by a newer producer epoch or coordinator epoch"
        );
    }
    matches!(result, Ok(()) | Err(ResponseError::InvalidProducerEpoch))
}

#[cfg(test)]
mod tests {
    use std::future;
    use std::ops::Range;
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn only_a_later_coordinator_keeps_a_transaction_from_completing() {
        let settles = |result| is_settled("tx", &TopicPartition::new("t", 0), result);
        assert!(settles(Ok(())) && settles(Err(ResponseError::InvalidProducerEpoch)));
        assert!(!settles(Err(ResponseError::TransactionCoordinatorFenced)));
    }

    /// The markers of a transaction, and the partitions that have been sent one. Those of `sick` ones never arrive.
    fn ending(
        room: &MarkerRoom,
        partitions: Range<u32>,
        sick: Range<u32>,
    ) -> (BoxFuture<'static, ()>, mpsc::Receiver<u32>) {
        let (sender, sent) = mpsc::channel();
        let send = move |partitions: &[u32]| {
            Vec::from_iter(partitions.iter().map(|partition| {
                sender.send(*partition).unwrap();
                if sick.contains(partition) {
                    future::pending().boxed()
                } else {
                    future::ready(()).boxed()
                }
            }))
        };
        let all = room.clone().send_all(partitions.collect(), send, drop);
        (all.boxed(), sent)
    }

    #[test]
    fn markers_keep_to_their_room_and_those_that_are_stuck_stop_no_other_transaction() {
        let room = MarkerRoom::unlimited();
        room.limit_to(200 * MARKER_BYTES);
        let (mut stuck, sent) = ending(&room, 0..400, 0..400);
        assert_eq!((&mut stuck).now_or_never(), None);
        assert_eq!(sent.try_iter().count(), 201);

        let (healthy, sent) = ending(&room, 0..4, 0..0);
        assert_eq!(healthy.now_or_never(), Some(()));
        assert_eq!(Vec::from_iter(sent), [0, 1, 2, 3]);
        drop(stuck);
        assert_eq!(room.0.available_permits(), 200);
    }

    #[test]
    fn a_stuck_marker_holds_back_the_others_of_its_transaction_only_while_there_is_no_room() {
        let room = MarkerRoom::unlimited();
        room.limit_to(2 * MARKER_BYTES);
        let (mut other, _sent) = ending(&room, 0..3, 0..3);
        assert_eq!((&mut other).now_or_never(), None);

        let (mut own, sent) = ending(&room, 0..5, 0..1);
        assert_eq!((&mut own).now_or_never(), None);
        assert_eq!(Vec::from_iter(sent.try_iter()), [0]);
        drop(other);
        assert_eq!((&mut own).now_or_never(), None);
        assert_eq!(Vec::from_iter(sent.try_iter()), [1, 2, 3, 4]);
        assert_eq!(room.0.available_permits(), 2);
    }
}
