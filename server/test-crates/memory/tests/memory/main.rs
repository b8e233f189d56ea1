//! Whatever clients ask for, a broker stays within its memory. A new API or route that keeps something without asking for
//! room fails here. The brokers are handed the figure of the tests' allocator, as the binary is handed jemalloc's.
//!
//! The tests take turns, because the allocator is the process's. `--nocapture` shows what each series has left behind.
//! Unoptimised they take ten minutes, so they run with `cargo test --release -p memory-tests`.

mod ageing;
mod allocations;
mod changes;
mod every_api;
mod honest;
mod requests;
mod revocations;
mod routes;
#[path = "../../../../tests/support/mod.rs"]
mod support;

use std::ops::Deref;
use std::sync::Arc;

use allocations::Meter;
use highwater_broker::metrics::Metrics;
use kafka_protocol::messages::*;
use parking_lot::{Mutex, MutexGuard};
use support::client::{self, Client, PATIENCE_MS, text};
use support::node::Node;
use tempfile::TempDir;
use test_kit::wait::{PATIENCE, eventually, until};
use uuid::Uuid;

const MIB: usize = 1 << 20;
/// What the broker is told that it has.
const MEMORY: usize = 64 * MIB;
const TOPIC: &str = "t";
const PARTITIONS: i32 = 64;
const COORDINATOR_NOT_AVAILABLE: i16 = 15;

/// So much memory, and what measures its use. An embedded broker has nothing that does.
struct Small(usize, Option<Meter>);

impl highwater_host::Host for Small {
    fn memory_limit(&self) -> Option<u64> {
        Some(self.0 as u64)
    }

    fn allocated_bytes(&self) -> Option<usize> {
        self.1.map(Meter::in_use)
    }
}

fn take_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    allocations::leave_out_this_thread();
    TURN.lock()
}

/// A broker whose coordinators are loaded, with [`TOPIC`] and the meter of its memory.
struct Metered {
    node: Node,
    topic_id: Uuid,
    meter: Meter,
    dir: TempDir,
    memory: usize,
}

impl Metered {
    fn start() -> Self {
        Self::within(MEMORY)
    }

    fn within(memory: usize) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), memory, true, &[])
    }

    fn embedded(settings: &[(&str, &str)]) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), MEMORY, false, settings)
    }

    fn start_in(dir: TempDir, memory: usize, is_measured: bool, settings: &[(&str, &str)]) -> Self {
        let meter = Meter::begin();
        let _host = highwater_host::enter(Arc::new(Small(memory, is_measured.then_some(meter))));
        let partitions = PARTITIONS.to_string();
        let own = [
            ("num.partitions", partitions.as_str()),
            ("offsets.topic.num.partitions", "2"),
            ("transaction.state.log.num.partitions", "2"),
            ("share.coordinator.state.topic.num.partitions", "2"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.streams.initial.rebalance.delay.ms", "0"),
            (
                "authorizer.class.name",
                highwater_config::STANDARD_AUTHORIZER,
            ),
            ("super.users", "User:ANONYMOUS"),
            ("http.console.access", "write"),
            ("http.console.principal", "User:ANONYMOUS"),
            ("http.listeners", "127.0.0.1:0"),
        ];
        let node = Node::start_in(dir.path(), &[&own, settings].concat()).with_coordinators();
        let mut client = node.connect();
        let topic =
            metadata_request::MetadataRequestTopic::default().with_name(Some(text(TOPIC).into()));
        let metadata = MetadataRequest::default().with_topics(Some(vec![topic]));
        let topic_id = eventually(PATIENCE, "the topic exists", || {
            Some(client.call(&metadata, 12).topics[0].topic_id).filter(|id| !id.is_nil())
        });
        until("all coordinators are loaded", || {
            client.call(&ListGroupsRequest::default(), 4).error_code == 0
                && client
                    .call(&ListTransactionsRequest::default(), 0)
                    .error_code
                    == 0
                && is_share_state_loaded(&mut client, topic_id)
        });
        Metered {
            node,
            topic_id,
            meter,
            dir,
            memory,
        }
    }

    fn restart(self) -> Self {
        self.node.stop();
        Self::start_in(self.dir, self.memory, true, &[])
    }

    /// The coarse counts of the budgets whose names end with `suffix`, added up.
    fn counted(&self, suffix: &str) -> usize {
        let _host = highwater_host::enter(Arc::new(Small(self.memory, Some(self.meter))));
        let page = Metrics::new(Arc::clone(self.broker())).page().unwrap();
        let used = page
            .lines()
            .filter_map(|line| line.strip_prefix("highwater_memory_used_bytes"));
        let values = used.filter_map(|line| line.split_once(&format!("{suffix}\"}} ")));
        values
            .map(|(_, value)| value.parse::<usize>().unwrap())
            .sum()
    }
}

impl Deref for Metered {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}

fn create_topic(
    client: &mut Client,
    name: &str,
    partitions: i32,
) -> create_topics_response::CreatableTopicResult {
    let topic = create_topics_request::CreatableTopic::default().with_name(text(name).into());
    let topics = vec![
        topic
            .with_num_partitions(partitions)
            .with_replication_factor(1),
    ];
    client
        .call(&CreateTopicsRequest::default().with_topics(topics), 7)
        .topics
        .remove(0)
}

fn is_share_state_loaded(client: &mut Client, topic_id: Uuid) -> bool {
    use read_share_group_state_summary_request::{PartitionData, ReadStateSummaryData};
    let partitions = (0..PARTITIONS).map(|index| PartitionData::default().with_partition(index));
    let topic = ReadStateSummaryData::default().with_topic_id(topic_id);
    let request = ReadShareGroupStateSummaryRequest::default()
        .with_group_id(text("g"))
        .with_topics(vec![topic.with_partitions(partitions.collect())]);
    let results = client.call(&request, 0).results;
    results[0]
        .partitions
        .iter()
        .all(|each| each.error_code == 0)
}
