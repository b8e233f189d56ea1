//! Judges what clients were told. Pure: times, answers and what the faults excuse are arguments.
//!
//! Two things keep the judge from false alarms. A deposed leader may give old answers, so a broker
//! only has to know what it provably could know (`freshness`). And a fact that the faults may have
//! wiped out is never held against a broker ([`MayHaveLost`]).

mod answer;
mod cluster;
mod freshness;
mod group;
mod ownership;
mod partition;
mod register;
mod share;
mod transactions;
mod turns;

pub(crate) use answer::{Answer, MayHaveLost};
pub(crate) use cluster::{Change, ClusterHistory, TopicState};
pub(crate) use group::{Commit, GroupHistory};
pub(crate) use partition::{
    Cleanup, Fetched, FetchedBatch, PartitionHistory, Record, RecordId, Sequence,
};
pub(crate) use share::{
    Acknowledge, Acquired, DeliveryId, FinalLog, LeaderAnswer, Losses, ShareHistory, ShareRules,
    Start,
};
pub(crate) use transactions::{StableFetch, StableRecord, TransactionHistory, TransactionId};
pub(crate) use turns::Turns;
