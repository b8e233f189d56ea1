//! A producer that goes on whatever happens to the brokers.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use kafka_protocol::messages::ProduceRequest;

use super::Partition;
use crate::raw::{Batch, Connection, Record, code, produce_request};

const INTERVAL: Duration = Duration::from_millis(100);

/// Appends a record to each partition of a topic ten times a second, until it is stopped or dropped.
#[derive(Debug)]
pub struct Load {
    is_stopped: Arc<AtomicBool>,
    threads: Vec<JoinHandle<BTreeSet<(Partition, i64)>>>,
}

impl Load {
    /// The value of its records.
    pub const VALUE: &str = "load";

    /// Each broker is offered all partitions and takes those that it leads, so one that hangs holds up no other.
    #[must_use]
    pub fn start(brokers: &[SocketAddr], topic: &str, partitions: i32) -> Self {
        let batch = Batch::of(vec![Record::new("key", Self::VALUE)]).encode();
        let batches = (0..partitions).map(|index| (index, batch.clone()));
        let request = produce_request(topic, batches.collect()).with_timeout_ms(2000);
        let is_stopped = Arc::new(AtomicBool::new(false));
        let threads = brokers.iter().map(|&broker| {
            let (request, is_stopped) = (request.clone(), Arc::clone(&is_stopped));
            std::thread::spawn(move || produce(broker, &request, &is_stopped))
        });
        Self {
            threads: threads.collect(),
            is_stopped,
        }
    }

    /// The partition and offset of each record that was acknowledged.
    ///
    /// # Panics
    /// When there is none.
    #[must_use]
    pub fn stop(mut self) -> BTreeSet<(Partition, i64)> {
        self.is_stopped.store(true, Ordering::Release);
        let threads = self.threads.drain(..);
        let records = threads.flat_map(|thread| thread.join().expect("the load has no panic"));
        let records: BTreeSet<_> = records.collect();
        assert!(!records.is_empty(), "no record was acknowledged");
        records
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Release);
    }
}

/// A record whose request fails may be in the log or not; nothing is expected of it.
fn produce(
    broker: SocketAddr,
    request: &ProduceRequest,
    is_stopped: &AtomicBool,
) -> BTreeSet<(Partition, i64)> {
    let mut acknowledged = BTreeSet::new();
    let mut kept = None;
    loop {
        if let Some(mut connection) = kept.take().or_else(|| Connection::open(broker).ok())
            && let Ok(reply) = connection.call(11, request)
        {
            kept = Some(connection);
            for topic in reply.responses {
                let partitions = topic.partition_responses.iter();
                let taken = partitions.filter(|partition| partition.error_code == code::NONE);
                acknowledged
                    .extend(taken.map(|p| ((topic.name.to_string(), p.index), p.base_offset)));
            }
        }
        if is_stopped.load(Ordering::Acquire) {
            return acknowledged;
        }
        std::thread::sleep(INTERVAL);
    }
}
