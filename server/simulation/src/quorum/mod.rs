//! The controllers as their operator sees them: what each node's file says of the quorum, who should vote, and how
//! many disks may be lost.

mod budget;
mod operator;
mod setup;

pub(crate) use budget::Ids;
pub(crate) use operator::{LostDisk, Quorum};
pub(crate) use setup::{CLUSTER_ID, Setup};
