//! Readers that take records off the socket as fast as they come.

use std::io::{BufRead, BufReader, Read, Write};
use std::time::Instant;

use anyhow::{Result, bail, ensure};
use bytes::Buf;
use compat_tests::raw::{encode_frame, fetch_partition, fetch_request};

use super::produce::STORED_BATCH_BYTES;
use super::samples::Samples;
use super::socket::Socket;
use super::topic::Topic;
use super::window::{LoadThread, Window};

/// The last one by topic name.
pub(crate) const VERSION: i16 = 12;
const CONNECTIONS: usize = 2;
/// A partition in a request: index, epoch, offset, last epoch, log start offset, limit, tags.
const ASKED_BYTES: usize = 4 + 4 + 8 + 4 + 8 + 4 + 1;
/// After the partitions: topic tags, forgotten topics, rack, tags.
const REQUEST_TAIL_BYTES: usize = 4;

/// How often the partitions are read from start to end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Passes {
    One,
    Many,
}

/// Two connections share the partitions of a filled topic, and ask for 1 MiB of each in every request.
pub(crate) fn threads(topic: &Topic, passes: Passes) -> Result<Vec<LoadThread<'static>>> {
    let mut threads: Vec<LoadThread<'_>> = Vec::new();
    for first in 0..CONNECTIONS {
        let own = (first..topic.partitions).step_by(CONNECTIONS);
        let own: Vec<_> = own.map(|i| fetch_partition(i as i32, 0)).collect();
        let mut reader = Reader {
            offsets: vec![0; own.len()],
            frame: encode_frame(VERSION, 0, &fetch_request(&topic.name, own))?.to_vec(),
            stream: BufReader::with_capacity(256, Socket::of(topic.connect(first)?)?),
            scratch: vec![0; 1 << 20],
        };
        threads.push(Box::new(move |window| reader.run(passes, window)));
    }
    Ok(threads)
}

struct Reader {
    stream: BufReader<Socket>,
    frame: Vec<u8>,
    offsets: Vec<i64>,
    scratch: Vec<u8>,
}

impl Reader {
    fn run(&mut self, passes: Passes, window: &Window) -> Result<Samples> {
        let mut samples = Samples::default();
        loop {
            let sent_at = Instant::now();
            self.ask()?;
            let (bytes, is_at_end) = self.receive()?;
            let now = Instant::now();
            if window.contains(now) {
                samples.bytes += bytes;
                samples.latencies.push(now - sent_at);
            }
            if window.is_over_at(now) || (is_at_end && passes == Passes::One) {
                return Ok(samples);
            }
            if is_at_end {
                self.offsets.fill(0);
            }
        }
    }

    fn ask(&mut self) -> Result<()> {
        let first = self.frame.len() - REQUEST_TAIL_BYTES - self.offsets.len() * ASKED_BYTES;
        for (asked, offset) in self.frame[first..]
            .chunks_mut(ASKED_BYTES)
            .zip(&self.offsets)
        {
            asked[8..16].copy_from_slice(&offset.to_be_bytes());
        }
        Ok(self.stream.get_ref().write_all(&self.frame)?)
    }

    /// Walks over a FetchResponse v12; gives the bytes of whole batches, and whether all partitions are read.
    fn receive(&mut self) -> Result<(usize, bool)> {
        // Length, correlation id, tags, throttle, error, session, topics.
        let head: [u8; 4 + 4 + 1 + 4 + 2 + 4 + 1] = self.bytes()?;
        ensure!(
            head[13..15] == [0, 0] && head[19] == 2,
            "fetch was refused under load"
        );
        let name_bytes = self.compact_length()?;
        self.skip(name_bytes)?;
        let (mut bytes, mut is_at_end) = (0, true);
        for _ in 0..self.compact_length()? {
            // Index, error, three offsets, aborted transactions, preferred replica.
            let head: [u8; 4 + 2 + 3 * 8 + 1 + 4] = self.bytes()?;
            let mut head = &head[..];
            let (index, error, end_offset) = (head.get_i32(), head.get_i16(), head.get_i64());
            ensure!(
                error == 0,
                "fetch was refused under load with error {error}"
            );
            let own = index as usize / CONNECTIONS;
            let mut left = self.compact_length()?;
            let batches = left / STORED_BATCH_BYTES;
            if batches > 0 {
                let base_offset = i64::from_be_bytes(self.bytes()?);
                ensure!(
                    base_offset == self.offsets[own],
                    "other records than were asked for"
                );
                left -= 8;
            }
            self.skip(left)?;
            ensure!(self.bytes()? == [0], "a partition has tagged fields");
            self.offsets[own] += batches as i64;
            bytes += batches * STORED_BATCH_BYTES;
            is_at_end &= self.offsets[own] >= end_offset;
        }
        ensure!(self.bytes()? == [0, 0], "the reply has tagged fields");
        Ok((bytes, is_at_end))
    }

    fn bytes<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.stream.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    fn compact_length(&mut self) -> Result<usize> {
        let mut value = 0;
        for shift in (0..32).step_by(7) {
            let [byte] = self.bytes()?;
            value |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(usize::saturating_sub(value, 1));
            }
        }
        bail!("a length of more than five bytes")
    }

    fn skip(&mut self, bytes: usize) -> Result<()> {
        let buffered = self.stream.buffer().len().min(bytes);
        self.stream.consume(buffered);
        let socket = self.stream.get_ref();
        socket.skip(bytes - buffered, &mut self.scratch)
    }
}
