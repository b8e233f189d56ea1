//! Runs the rules of [`state`](crate::state) against real logs, with locks, tasks and waiting
//! requests.
//!
//! | part | job |
//! |---|---|
//! | [`replica_manager`] | creates and deletes partitions and gives them their roles, as the metadata says |
//! | [`partition`] | one replica: its log, its state machine, and the lock that keeps the two in step |
//! | [`fetcher`] | the tasks that copy records from the leaders on other brokers |
//! | [`repairs`] | the task that mends damaged batches with copies from other replicas |
//! | [`alter_partition`] | the task that sends ISR proposals to the controller |
//! | [`offset_watch`] | the lists of requests that wait for an offset (Kafka's purgatory) |
//!
//! Nothing here knows sockets. The server provides the connections, as
//! [`leader_endpoint::LeaderEndpoint`] and [`alter_partition::AlterPartitionChannel`].
//!
//! # Invariants
//!
//! - A partition's role changes, and its log is appended to or truncated, only under the
//!   partition's role lock. Work that was decided in one leader epoch checks that epoch again under
//!   the lock.
//! - Nothing is sent over the network under that lock, and consumers' reads of the log do not take
//!   it.
//! - A waiting request registers first and then checks its condition again, so it misses no
//!   wake-up.
//!
//! # Example: one `acks=all` produce
//!
//! Broker 1 leads and broker 2 follows. Both logs end at 100, and broker 2's fetch is parked on the
//! partition's log end watch.
//!
//! 1. [`Partition::append_validated`](partition::Partition::append_validated) writes offsets 100 to
//!    109 and wakes the parked fetch. It returns a [`CommitWait`](commit_wait::CommitWait) for
//!    offset 110.
//! 2. Broker 2's fetcher appends the records, and fetches at 110.
//! 3. [`Partition::read_for_follower`](partition::Partition::read_for_follower) passes that fetch
//!    to the leader's state machine, which moves the high watermark to 110.
//! 4. The high watermark watch wakes the `CommitWait`, which answers the producer, and the parked
//!    fetches of consumers.

use std::future::Future;
use std::pin::Pin;

pub mod alter_partition;
pub mod commit_wait;
pub mod condition;
pub mod context;
mod deletion_queue;
pub mod error;
pub mod fetcher;
mod flush_queues;
pub mod follower_disks;
mod journal_rounds;
pub mod leader_endpoint;
pub mod log_names;
mod log_summary;
pub mod low_watermark_wait;
pub mod metrics;
pub mod offset_watch;
pub mod outage;
pub mod partition;
pub mod read;
pub mod repairs;
pub mod replica_manager;
pub mod settings;
mod stored_log_start;
pub mod throttle;
pub mod topic_settings;
pub mod traffic;
pub mod watch_group;

#[cfg(test)]
mod testing;

/// The boxed future that the methods of this module's trait objects return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
