use std::sync::Arc;
use std::task::Poll;

use highwater_storage::{BrokerId, LeaderEpoch};
use tokio::sync::Notify;

use super::super::read::{OffsetQuery, PartitionReadRequest, ReadIsolation};
use super::super::testing::*;
use super::*;
use crate::runtime::error::PartitionError;
use crate::state::commit::Acks;
use crate::state::fencing::EpochFence;
use crate::state::isr::IsrProposal;

mod at_end;
mod deleting;
mod evidence;
mod flushing;
mod following;
mod holes;
mod leading;
mod removals;
mod reserving;
mod room;

const ALL: &[BrokerId] = &[B1, B2, B3];

/// Whether the notify holds a permit now.
async fn woken(notify: &Notify) -> bool {
    let mut notified = Box::pin(notify.notified());
    std::future::poll_fn(|context| Poll::Ready(notified.as_mut().poll(context).is_ready())).await
}

fn fenced(requested: i32, current: i32) -> EpochFence {
    EpochFence::Fenced {
        requested: LeaderEpoch(requested),
        current: LeaderEpoch(current),
    }
}

fn unknown(requested: i32, current: i32) -> EpochFence {
    EpochFence::Unknown {
        requested: LeaderEpoch(requested),
        current: LeaderEpoch(current),
    }
}
