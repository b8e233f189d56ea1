//! The floor's server: a blocking thread for each connection, and no index, lock or state that connections share.
//!
//! For produce it reads each frame, checks the batch's CRC and appends it to a file; the kernel writes back when it
//! likes. For fetch it sends the file's bytes by `sendfile`, with the kernel's own read-ahead.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fs::File;
use std::io::{self, IoSlice, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use bytes::{Buf, BufMut};
use compat_tests::raw::crc32c_of_batch;
use kafka_protocol::messages::ApiKey;
use rustix::net::SendFlags;

use super::{RECORDS_FILE, SYNCED_FILE, partition_dir};
use crate::load::produce::STORED_BATCH_BYTES;

/// The most that one read takes, so that the bytes are still in the CPU's cache when they are checked and written.
const READ_BYTES: usize = 256 << 10;
const MAX_FRAME_BYTES: usize = 1 << 20;
/// Where a record batch has its CRC.
const CRC: Range<usize> = 17..21;

/// Prints the address, and serves the topics in `dir` until standard input ends.
pub(crate) fn serve(dir: PathBuf) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    println!("{}", listener.local_addr()?);
    std::thread::spawn(move || {
        for socket in listener.incoming() {
            let dir = dir.clone();
            std::thread::spawn(move || {
                if let Err(error) = socket.map_err(Into::into).and_then(|s| serve_one(s, &dir)) {
                    eprintln!("floor: {error:#}");
                }
            });
        }
    });
    io::copy(&mut io::stdin(), &mut io::sink())?;
    Ok(())
}

struct Partition {
    file: File,
    is_synced: bool,
    /// Counts this connection's batches. Only a partition that one connection has filled is ever fetched.
    next_offset: i64,
    /// Batches in the read buffer that are still to be written.
    unwritten: Vec<Range<usize>>,
}

/// A connection keeps to one topic.
struct Connection<'a> {
    socket: TcpStream,
    dir: &'a Path,
    partitions: HashMap<i32, Partition>,
    replies: Vec<u8>,
}

fn serve_one(socket: TcpStream, dir: &Path) -> Result<()> {
    socket.set_nodelay(true)?;
    let mut connection = Connection {
        socket,
        dir,
        partitions: HashMap::new(),
        replies: Vec::new(),
    };
    let mut buffer = vec![0; READ_BYTES + 4 + MAX_FRAME_BYTES];
    loop {
        let mut filled = connection.socket.read(&mut buffer[..READ_BYTES])?;
        if filled == 0 {
            return Ok(());
        }
        let mut at = 0;
        while at < filled {
            // The last frame of a read is completed in place, so nothing is ever moved.
            let mut fill_to = |buffer: &mut [u8], end: usize| {
                let missing = filled..filled.max(end);
                filled = missing.end;
                connection.socket.read_exact(&mut buffer[missing])
            };
            fill_to(&mut buffer, at + 4)?;
            let length = (&buffer[at..]).try_get_u32()? as usize;
            ensure!(length <= MAX_FRAME_BYTES, "a frame of {length} bytes");
            let frame = at + 4..at + 4 + length;
            fill_to(&mut buffer, frame.end)?;
            at = frame.end;
            connection.take(&mut buffer, frame)?;
        }
        connection.write_and_answer(&buffer)?;
    }
}

impl Connection<'_> {
    fn partition(&mut self, topic: &[u8], index: i32) -> Result<&mut Partition> {
        Ok(match self.partitions.entry(index) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let dir = partition_dir(self.dir, str::from_utf8(topic)?, index.try_into()?);
                let mut options = File::options();
                new.insert(Partition {
                    file: options
                        .read(true)
                        .append(true)
                        .open(dir.join(RECORDS_FILE))?,
                    is_synced: dir.join(SYNCED_FILE).exists(),
                    next_offset: 0,
                    unwritten: Vec::new(),
                })
            }
        })
    }

    fn take(&mut self, buffer: &mut [u8], frame: Range<usize>) -> Result<()> {
        let mut request = &buffer[frame.clone()];
        let (key, _version) = (request.try_get_i16()?, request.try_get_i16()?);
        let id = request.try_get_i32()?;
        let client_id_bytes = request.try_get_i16()?.max(0) as usize;
        split_off(&mut request, client_id_bytes + 1)?;
        match ApiKey::try_from(key) {
            Ok(ApiKey::Produce) => {
                let body = frame.end - request.len()..frame.end;
                self.produce(id, buffer, body)
            }
            Ok(ApiKey::Fetch) => self.fetch(id, request),
            _ => bail!("a request with the API key {key}"),
        }
    }

    /// Takes a ProduceRequest v9 of one batch.
    fn produce(&mut self, id: i32, buffer: &mut [u8], body: Range<usize>) -> Result<()> {
        let mut request = &buffer[body.clone()];
        // No transactional id, acks, timeout, one topic.
        split_off(&mut request, 1 + 2 + 4 + 1)?;
        let topic = compact_bytes(&mut request)?;
        ensure!(compact_length(&mut request)? == 1, "several partitions");
        let index = request.try_get_i32()?;
        let batch = compact_bytes(&mut request)?;
        let has_its_crc = batch
            .get(CRC)
            .is_some_and(|crc| crc == crc32c_of_batch(batch).to_be_bytes());
        ensure!(has_its_crc, "a batch with a wrong CRC");
        let end = body.end - request.len();
        let batch = end - batch.len()..end;
        let partition = self.partition(topic, index)?;
        let offset = partition.next_offset;
        partition.next_offset += 1;
        partition.unwritten.push(batch.clone());

        let reply = &mut self.replies;
        let start = reply.len();
        reply.put_u32(0);
        reply.put_i32(id);
        // Header tags, one topic, its name, one partition.
        reply.put_slice(&[0, 2]);
        put_compact_length(reply, topic.len());
        reply.put_slice(topic);
        reply.put_u8(2);
        reply.put_i32(index);
        reply.put_i16(0);
        // The base offset, no log append time, the log start offset.
        reply.extend([offset, -1, 0].into_iter().flat_map(i64::to_be_bytes));
        // No record errors, no message, two sets of tags, no throttle time, tags.
        reply.put_slice(&[1, 0, 0, 0, 0, 0, 0, 0, 0]);
        let length = (reply.len() - start - 4) as u32;
        reply[start..start + 4].copy_from_slice(&length.to_be_bytes());
        buffer[batch][..8].copy_from_slice(&offset.to_be_bytes());
        Ok(())
    }

    /// One write for each partition of a read, and one for all the answers.
    fn write_and_answer(&mut self, buffer: &[u8]) -> Result<()> {
        let partitions = self.partitions.values_mut();
        for partition in partitions.filter(|partition| !partition.unwritten.is_empty()) {
            let batches = partition.unwritten.drain(..);
            let mut batches: Vec<_> = batches.map(|at| IoSlice::new(&buffer[at])).collect();
            let mut left = &mut batches[..];
            while !left.is_empty() {
                let written = partition.file.write_vectored(left)?;
                IoSlice::advance_slices(&mut left, written);
            }
            if partition.is_synced {
                partition.file.sync_data()?;
            }
        }
        self.socket.write_all(&self.replies)?;
        self.replies.clear();
        Ok(())
    }

    /// Answers a FetchRequest v12 for one topic, whose batches have [`STORED_BATCH_BYTES`] and one record each.
    fn fetch(&mut self, id: i32, mut request: &[u8]) -> Result<()> {
        const BATCH: u64 = STORED_BATCH_BYTES as u64;
        // Replica, wait, least and most bytes, isolation, session and its epoch, one topic.
        split_off(&mut request, 4 * 4 + 1 + 4 + 4 + 1)?;
        let topic = compact_bytes(&mut request)?;
        let count = compact_length(&mut request)?;
        let mut around = vec![0; 4];
        around.put_i32(id);
        // Header tags, no throttle time, error or session, one topic.
        around.put_bytes(0, 1 + 4 + 2 + 4);
        around.put_u8(2);
        put_compact_length(&mut around, topic.len());
        around.put_slice(topic);
        put_compact_length(&mut around, count);
        // For each partition, how much of `around` comes before its records, and where those are in the file.
        let mut records = Vec::new();
        for _ in 0..count {
            let mut asked = split_off(&mut request, 4 + 4 + 8 + 4 + 8 + 4 + 1)?;
            let (index, _epoch, offset) = (asked.get_i32(), asked.get_i32(), asked.get_u64());
            let limit = u64::from((&asked[4 + 8..]).get_u32());
            let size = self.partition(topic, index)?.file.metadata()?.len();
            let start = offset.saturating_mul(BATCH).min(size);
            let range = start..size.min(start + limit);
            around.put_i32(index);
            around.put_i16(0);
            // High watermark, last stable offset, log start offset.
            around.extend(
                [size / BATCH, size / BATCH, 0]
                    .map(u64::to_be_bytes)
                    .concat(),
            );
            // No aborted transactions, no preferred replica.
            around.put_u8(0);
            around.put_i32(-1);
            put_compact_length(&mut around, (range.end - range.start) as usize);
            records.push((around.len(), index, range));
            around.put_u8(0);
        }
        around.put_slice(&[0, 0]);
        let record_bytes: u64 = records.iter().map(|(.., at)| at.end - at.start).sum();
        let length = u32::try_from(around.len() as u64 - 4 + record_bytes)?;
        around[..4].copy_from_slice(&length.to_be_bytes());

        let mut sent = 0;
        for (before, index, mut range) in records {
            while sent < before {
                sent += rustix::net::send(&self.socket, &around[sent..before], SendFlags::MORE)?;
            }
            let file = &self.partitions[&index].file;
            while !range.is_empty() {
                let left = (range.end - range.start) as usize;
                let moved = rustix::fs::sendfile(&self.socket, file, Some(&mut range.start), left)?;
                ensure!(moved > 0, "the file got shorter");
            }
        }
        Ok(self.socket.write_all(&around[sent..])?)
    }
}

fn split_off<'a>(request: &mut &'a [u8], bytes: usize) -> Result<&'a [u8]> {
    match request.split_off(..bytes) {
        Some(head) => Ok(head),
        None => bail!("a request ends early"),
    }
}

fn compact_length(request: &mut &[u8]) -> Result<usize> {
    let mut value = 0;
    for shift in (0..32).step_by(7) {
        let byte = request.try_get_u8()?;
        value |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(usize::saturating_sub(value, 1));
        }
    }
    bail!("a length of more than five bytes")
}

fn compact_bytes<'a>(request: &mut &'a [u8]) -> Result<&'a [u8]> {
    let length = compact_length(request)?;
    split_off(request, length)
}

fn put_compact_length(reply: &mut Vec<u8>, length: usize) {
    let mut value = length + 1;
    while value >= 0x80 {
        reply.push(value as u8 | 0x80);
        value >>= 7;
    }
    reply.push(value as u8);
}
