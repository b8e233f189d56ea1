//! Whatever clients ask for, a broker stays within its memory. The allocator measures that, so an estimate that is too
//! low fails here, and so does a new API or route that keeps something outside every budget.
//!
//! The tests take turns, because the allocator is the process's. `--nocapture` shows what each series has left behind.
//! Unoptimised they take ten minutes, so they run with `cargo test --release -p memory-tests`.

mod allocations;
#[path = "../support/client.rs"]
mod client;
mod every_api;
mod honest;
mod requests;
mod routes;

use std::sync::Arc;

use allocations::Meter;
use client::Client;
use highwater::EmbeddedBroker;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use parking_lot::{Mutex, MutexGuard};
use tempfile::TempDir;
use uuid::Uuid;

const MIB: usize = 1 << 20;
/// What the broker is told that it has.
const MEMORY: usize = 64 * MIB;
/// How many 64ths of it state may borrow.
const LENT: usize = 21;
const TOPIC: &str = "t";
const PARTITIONS: i32 = 64;
const COORDINATOR_NOT_AVAILABLE: i16 = 15;

struct Small(usize);

impl highwater_host::Host for Small {
    fn memory_limit(&self) -> Option<u64> {
        Some(self.0 as u64)
    }
}

fn take_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    allocations::leave_out_this_thread();
    TURN.lock()
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// A broker whose coordinators are loaded, with [`TOPIC`].
struct Node {
    broker: EmbeddedBroker,
    topic_id: Uuid,
    meter: Meter,
    dir: TempDir,
    memory: usize,
}

impl Node {
    fn start() -> Self {
        Self::within(MEMORY)
    }

    fn within(memory: usize) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), memory)
    }

    fn start_in(dir: TempDir, memory: usize) -> Self {
        let _host = highwater_host::enter(Arc::new(Small(memory)));
        let meter = Meter::begin();
        let partitions = PARTITIONS.to_string();
        let broker = EmbeddedBroker::start_with(&[
            ("log.dirs", dir.path().to_str().unwrap()),
            ("num.partitions", &partitions),
            ("offsets.topic.num.partitions", "2"),
            ("transaction.state.log.num.partitions", "2"),
            ("share.coordinator.state.topic.num.partitions", "2"),
            ("group.initial.rebalance.delay.ms", "0"),
            ("group.streams.initial.rebalance.delay.ms", "0"),
            (
                "authorizer.class.name",
                highwater::config::STANDARD_AUTHORIZER,
            ),
            ("super.users", "User:ANONYMOUS"),
            ("http.console.access", "write"),
            ("http.console.principal", "User:ANONYMOUS"),
            ("http.listeners", "127.0.0.1:0"),
        ]);
        let mut node = Node {
            broker: broker.unwrap(),
            topic_id: Uuid::nil(),
            meter,
            dir,
            memory,
        };
        let mut client = node.connect();
        let topic =
            metadata_request::MetadataRequestTopic::default().with_name(Some(text(TOPIC).into()));
        let metadata = MetadataRequest::default().with_topics(Some(vec![topic]));
        until(|| {
            node.topic_id = client.call(&metadata, 12).topics[0].topic_id;
            !node.topic_id.is_nil()
        });
        for (key_type, key) in [(0, "g"), (1, "g"), (2, "g:AAAAAAAAAAAAAAAAAAAAAQ:0")] {
            let find = FindCoordinatorRequest::default().with_key_type(key_type);
            let find = find.with_coordinator_keys(vec![text(key)]);
            until(|| client.call(&find, 6).coordinators[0].error_code == 0);
        }
        until(|| {
            client.call(&ListGroupsRequest::default(), 4).error_code == 0
                && client
                    .call(&ListTransactionsRequest::default(), 0)
                    .error_code
                    == 0
                && is_share_state_loaded(&mut client, node.topic_id)
        });
        node
    }

    fn connect(&self) -> Client {
        let client = Client::to(self.broker.listeners()[0].local_address);
        client.stream.set_nodelay(true).unwrap();
        client
    }

    fn restart(self) -> Self {
        self.broker.stop().unwrap();
        Self::start_in(self.dir, self.memory)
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

/// Waits for what must come about by itself.
fn until(mut condition: impl FnMut() -> bool) {
    let start = std::time::Instant::now();
    while !condition() {
        assert!(start.elapsed().as_secs() < 120, "waited in vain");
        std::thread::sleep(std::time::Duration::from_millis(2));
    }
}
