//! Producers in a closed loop: an answer lets the next request go.

use std::collections::VecDeque;
use std::io::{IoSlice, Read, Write};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use compat_tests::raw::{Batch, Connection, Frame, encode_frame, produce_request};
use kafka_protocol::messages::ProduceRequest;

use super::samples::Samples;
use super::socket::Socket;
use super::topic::{Acks, Topic};
use super::window::{LoadThread, Window, join};

const VERSION: i16 = 9;
/// The batches of [`fill`] that are fetched or recovered.
pub(crate) const STORED_BATCH_BYTES: usize = 64 << 10;

/// A frame that appends `batch`.
pub(crate) fn frame(topic: &Topic, partition: usize, batch: Bytes) -> Result<Bytes> {
    numbered_frame(topic, partition, batch, 0)
}

fn numbered_frame(topic: &Topic, partition: usize, batch: Bytes, id: usize) -> Result<Bytes> {
    let request = produce_request(&topic.name, vec![(partition as i32, batch)]);
    encode_frame(VERSION, id as i32, &request.with_acks(topic.acks as i16))
}

/// Sends a [`frame`] and gives the reply, which has no error.
pub(crate) fn append(connection: &mut Connection, frame: &[u8]) -> Result<Frame> {
    connection.write(frame)?;
    let reply = connection
        .read_frame()?
        .context("the broker closed the connection")?;
    check(&reply)?;
    Ok(reply)
}

/// Sends a [`frame`] so many times, with several on their way.
pub(crate) fn append_many(connection: &mut Connection, frame: &[u8], times: usize) -> Result<()> {
    const IN_FLIGHT: usize = 8;
    for turn in 0..times + IN_FLIGHT {
        if turn < times {
            connection.write(frame)?;
        }
        if turn >= IN_FLIGHT {
            let reply = connection.read_frame()?;
            check(&reply.context("the broker closed the connection")?)?;
        }
    }
    Ok(())
}

/// Fails when the reply to a [`frame`] has an error.
pub(crate) fn check(reply: &Frame) -> Result<()> {
    let topics = reply.decode::<ProduceRequest>(VERSION)?.responses;
    for partition in topics.iter().flat_map(|topic| &topic.partition_responses) {
        ensure!(partition.error_code == 0, "produce: {partition:?}");
    }
    Ok(())
}

/// A connection with frames that it sends in turn. Its replies are all of one length.
pub(super) struct Producer {
    pub(super) stream: Socket,
    pub(super) frames: Vec<Bytes>,
    pub(super) reply_bytes: usize,
    pub(super) error_at: usize,
}

impl Producer {
    /// Makes a frame for each of `partitions`, which have one leader, and appends the first.
    pub(super) fn open(topic: &Topic, partitions: &[usize], batch_bytes: usize) -> Result<Self> {
        let batch = Batch::of_size(batch_bytes).encode();
        let frames = partitions.iter().enumerate();
        let frames =
            frames.map(|(id, partition)| numbered_frame(topic, *partition, batch.clone(), id));
        let frames = frames.collect::<Result<Vec<_>>>()?;
        let mut connection = topic.connect(partitions[0])?;
        Ok(Self {
            reply_bytes: 4 + append(&mut connection, &frames[0])?.0.len(),
            // Length, correlation id, header tags, array, name, array, partition index; see ProduceResponse v9.
            error_at: 4 + 4 + 1 + 1 + 1 + topic.name.len() + 1 + 4,
            stream: Socket::of(connection)?,
            frames,
        })
    }

    /// Sends `count` requests in one write, after `sent` earlier ones.
    fn send(&self, sent: usize, count: usize) -> Result<()> {
        let frames =
            (sent..sent + count).map(|i| IoSlice::new(&self.frames[i % self.frames.len()]));
        let mut frames: Vec<_> = frames.collect();
        let mut left = &mut frames[..];
        while !left.is_empty() {
            let written = (&self.stream).write_vectored(left)?;
            IoSlice::advance_slices(&mut left, written);
        }
        Ok(())
    }

    /// Checks a reply that comes after `answered` earlier ones.
    pub(super) fn check(&self, answered: usize, reply: &[u8]) -> Result<()> {
        let id = (answered % self.frames.len()) as i32;
        ensure!(reply[4..8] == id.to_be_bytes(), "a reply out of order");
        let error = i16::from_be_bytes([reply[self.error_at], reply[self.error_at + 1]]);
        ensure!(
            error == 0,
            "produce was refused under load with error {error}"
        );
        Ok(())
    }

    fn run(&self, load: ProduceLoad, window: &Window) -> Result<Samples> {
        let mut samples = Samples::default();
        let mut sent_at = VecDeque::with_capacity(load.in_flight);
        let mut received = vec![0; self.reply_bytes * load.in_flight];
        let (mut filled, mut answered) = (0, 0);
        loop {
            let now = Instant::now();
            if !window.is_over_at(now) {
                self.send(answered + sent_at.len(), load.in_flight - sent_at.len())?;
                sent_at.resize(load.in_flight, now);
            } else if sent_at.is_empty() {
                return Ok(samples);
            }
            let got = (&self.stream).read(&mut received[filled..])?;
            ensure!(got > 0, "the broker closed the connection");
            filled += got;
            let now = Instant::now();
            for reply in received[..filled].chunks_exact(self.reply_bytes) {
                self.check(answered, reply)?;
                answered += 1;
                let sent_at = sent_at.pop_front().context("a reply to no request")?;
                if window.contains(now) {
                    samples.bytes += load.batch_bytes;
                    samples.latencies.push(now - sent_at);
                }
            }
            let whole = filled / self.reply_bytes;
            received.copy_within(whole * self.reply_bytes..filled, 0);
            filled %= self.reply_bytes;
            window.add_produced(whole * load.batch_bytes);
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) struct ProduceLoad {
    pub(crate) batch_bytes: usize,
    pub(crate) connections: usize,
    pub(crate) in_flight: usize,
    /// One for each connection; with any other number, each connection goes through all.
    pub(crate) partitions: usize,
    /// Whether the topic has `flush.messages=1`.
    pub(crate) is_synced: bool,
    /// In place of what is usual for the number of brokers.
    pub(crate) acks: Option<Acks>,
}

impl ProduceLoad {
    pub(crate) const fn new(batch_bytes: usize, connections: usize, in_flight: usize) -> Self {
        Self {
            batch_bytes,
            connections,
            in_flight,
            partitions: connections,
            is_synced: false,
            acks: None,
        }
    }

    pub(crate) const fn synced(self) -> Self {
        Self {
            is_synced: true,
            ..self.with_acks(Acks::All)
        }
    }

    pub(crate) const fn with_acks(self, acks: Acks) -> Self {
        Self {
            acks: Some(acks),
            ..self
        }
    }

    pub(crate) fn threads(self, topic: &Topic) -> Result<Vec<LoadThread<'static>>> {
        let mut threads: Vec<LoadThread<'_>> = Vec::new();
        for own in 0..self.connections {
            let partitions: Vec<usize> = if self.partitions == self.connections {
                vec![own; self.in_flight]
            } else {
                (0..self.partitions)
                    .map(|i| (own + i) % self.partitions)
                    .collect()
            };
            let producer = Producer::open(topic, &partitions, self.batch_bytes)?;
            threads.push(Box::new(move |window| producer.run(self, window)));
        }
        Ok(threads)
    }
}

/// Appends `total_bytes` evenly to the partitions of a topic, as fast as it goes; gives the number of records.
pub(crate) fn fill(topic: &Topic, batch_bytes: usize, total_bytes: usize) -> Result<i64> {
    const IN_FLIGHT: usize = 8;
    let batches = total_bytes.div_ceil(batch_bytes * topic.partitions);
    let fill_partition = |partition| {
        let producer = Producer::open(topic, &[partition], batch_bytes)?;
        let mut reply = vec![0; producer.reply_bytes];
        for sent in (1..batches).step_by(IN_FLIGHT) {
            let count = IN_FLIGHT.min(batches - sent);
            producer.send(sent, count)?;
            for answered in sent..sent + count {
                (&producer.stream).read_exact(&mut reply)?;
                producer.check(answered, &reply)?;
            }
        }
        Ok(batches as i64)
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..topic.partitions)
            .map(|i| scope.spawn(move || fill_partition(i)))
            .collect();
        threads.into_iter().map(join).sum()
    })
}
