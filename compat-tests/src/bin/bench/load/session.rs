//! A consumer with a fetch session of many partitions, of which one gets a record at a time.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use bytes::Bytes;
use compat_tests::raw::{Batch, Connection, batch_ranges, fetch_partition, fetch_request};
use kafka_protocol::messages::FetchRequest;

use super::samples::Samples;
use super::topic::Topic;
use super::window::{LoadThread, Window};
use super::{fetch, produce};

/// Long enough that only a record ends a fetch.
const MAX_WAIT_MS: i32 = 20_000;
/// The least time between a fetch and the record that ends it.
const LEAST_PAUSE: Duration = Duration::from_millis(1);

pub(crate) struct Session {
    consumer: Connection,
    /// The next incremental fetch. It names only the partition that gets the records.
    request: FetchRequest,
    producer: Connection,
    produce_frame: Bytes,
}

impl Session {
    /// Opens a session of all partitions of these empty topics, which are on one broker.
    pub(crate) fn open(topics: &[Topic]) -> Result<Self> {
        let whole = |topic: &Topic| {
            let partitions = (0..topic.partitions as i32).map(|i| fetch_partition(i, 0));
            fetch_request(&topic.name, partitions.collect()).topics
        };
        let written = &topics[0];
        let request = fetch_request(&written.name, vec![fetch_partition(0, 0)]);
        let full = request
            .clone()
            .with_session_epoch(0)
            .with_topics(topics.iter().flat_map(whole).collect());
        let mut consumer = written.connect(0)?;
        let reply = consumer.call(fetch::VERSION, &full)?;
        ensure!(
            reply.session_id != 0,
            "the broker opened no fetch session, error {}",
            reply.error_code
        );
        Ok(Self {
            consumer,
            request: request
                .with_max_wait_ms(MAX_WAIT_MS)
                .with_session_id(reply.session_id)
                .with_session_epoch(1),
            producer: written.connect(0)?,
            produce_frame: produce::frame(written, 0, Batch::of_size(1 << 10).encode())?,
        })
    }

    /// Its latencies are the times from sending a record until the consumer has it.
    pub(crate) fn thread(&mut self) -> LoadThread<'_> {
        Box::new(|window| self.run(window))
    }

    fn run(&mut self, window: &Window) -> Result<Samples> {
        let mut samples = Samples::default();
        let mut latency = Duration::ZERO;
        while !window.is_over_at(Instant::now()) {
            self.consumer.send(fetch::VERSION, &self.request)?;
            // The record is to find the fetch waiting. A broker that is slow to answer a fetch is as slow to park it.
            std::thread::sleep(LEAST_PAUSE + 2 * latency);
            let sent_at = Instant::now();
            produce::append(&mut self.producer, &self.produce_frame)?;
            self.receive_record()?;
            latency = sent_at.elapsed();
            if window.contains(sent_at + latency) {
                samples.latencies.push(latency);
            }
        }
        Ok(samples)
    }

    fn receive_record(&mut self) -> Result<()> {
        let reply = self.consumer.receive::<FetchRequest>(fetch::VERSION)?;
        let partitions = reply.responses.iter().flat_map(|topic| &topic.partitions);
        let found: Vec<_> = partitions
            .flat_map(|partition| batch_ranges(partition.records.as_deref().unwrap_or_default()))
            .collect();
        let offset = &mut self.request.topics[0].partitions[0].fetch_offset;
        ensure!(found == [(*offset, *offset)], "offset {offset}: {reply:?}");
        *offset += 1;
        self.request.session_epoch += 1;
        Ok(())
    }
}
