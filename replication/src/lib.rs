//! Kafka's replication protocol: who leads a partition, which replicas are in sync, and which
//! records are committed.
//!
//! - [`state`] has the rules of leaders and followers, as state machines without I/O. Start reading
//!   there, with [`state::leader`] and [`state::follower`].
//! - [`runtime`] runs those rules against real logs, with the locks, tasks and waiting requests
//!   that this takes.
//! - [`cluster`] has the controller's side: the cluster's metadata, and the rules that elect
//!   leaders and accept changes of the in-sync replicas (ISR).
//! - [`primitives`] reads and writes Kafka's primitive types.
//!
//! # Three epochs
//!
//! Messages arrive late and brokers restart. Three counters let the receiver of a message recognise
//! that it is stale:
//!
//! | counter | grows when | protects against |
//! |---|---|---|
//! | leader epoch | the leader changes, or a replica is removed | a deposed leader |
//! | partition epoch | the partition's metadata changes in any way | an ISR change based on old metadata |
//! | broker epoch | a broker registers after a start | crediting a restarted broker with what it had before |
//!
//! A *run* of a broker is the time from one start to its stop or crash. Each run has its own broker
//! epoch.
//!
//! # Invariants
//!
//! - A record is committed once the leader's high watermark has passed it. Consumers see only
//!   committed records, and `acks=all` is answered only for those.
//! - Every member of the ISR has every committed record. So has every eligible leader replica
//!   (KIP-966). Electing one of them loses nothing.
//! - Two replicas that have a record of the same leader epoch at the same offset have the same log
//!   up to that offset, but for what retention and compaction have removed.
//!
//! An unclean election gives up the second invariant on purpose, to get a leader at all.
//!
//! # Example: a write and a failover
//!
//! Brokers 1, 2 and 3 are in sync. Broker 1 leads in epoch 5, and every log ends at offset 100.
//!
//! 1. A producer sends 10 records with `acks=all`. Broker 1 appends them at offsets 100 to 109. The
//!    produce waits, because the high watermark is still 100.
//! 2. Brokers 2 and 3 fetch at 100 and append the records. Their next fetches, at 110, are their
//!    acknowledgements. Broker 1 moves the high watermark to 110 and answers the producer.
//! 3. Broker 1 appends offsets 110 to 114 and crashes before a follower has fetched them.
//! 4. The controller fences broker 1, takes it out of the ISR and elects broker 2 in epoch 6. That
//!    epoch starts at offset 110.
//! 5. Broker 1 restarts and fetches at 115, naming 5 as the epoch of its last record. Broker 2
//!    answers that epoch 5 ends at 110, so broker 1 truncates to 110. The five records that it
//!    drops were never committed.
//! 6. Broker 1 catches up, and broker 2 asks the controller to add it to the ISR again.

#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod runtime;
pub mod state;

pub use highwater_cluster as cluster;
pub use highwater_types::primitives;
