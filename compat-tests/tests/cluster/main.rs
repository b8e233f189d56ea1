//! Several nodes of either implementation, and what becomes of them and their records when some fail.
//!
//! `BROKER=highwater|kafka|both` selects. Clusters of Highwater run side by side, those of Apache Kafka one at a time.

mod acks_table;
mod authorizer;
mod auto_topics;
mod change_outcomes;
mod changing_voters;
mod compaction;
mod controller_quorum;
mod controller_requests;
mod dead_letters;
mod deleted_records;
mod disks;
mod elections;
mod failure_scripts;
mod faults;
mod follower_reads;
mod following;
mod group_coordinator;
mod harness;
mod holes;
mod in_flight;
mod isr_proposals;
mod librdkafka;
mod lost_markers;
mod lowered_topics;
mod markers;
mod memory;
mod metrics;
mod mixed;
mod other_systems;
mod producers;
mod reassignments;
mod rebalance;
mod refusals;
mod registration;
mod replicas;
mod restarts;
mod schema_registry;
mod share_consumer;
mod share_elections;
mod share_groups;
mod support;
mod tools;
mod truncation;
mod waiting;
