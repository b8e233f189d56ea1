//! The floor's server: a blocking thread for each connection, and no index, lock or state that connections share.
//!
//! For produce it reads each frame, checks the batch's CRC and appends it to a file. With `acks=all` it syncs the
//! file, and otherwise the kernel writes back when it likes. For fetch it sends the file's bytes by `sendfile`, with
//! the kernel's own read-ahead.
//!
//! With several nodes, it also passes the bytes of each read on to the others, which do the same work, and it answers
//! when they have. That is one round trip, where Kafka's followers need two fetches to learn the high watermark.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fs::File;
use std::io::{self, IoSlice, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Result, bail, ensure};
use bytes::{Buf, BufMut};
use compat_tests::raw::crc32c_of_batch;
use kafka_protocol::messages::ApiKey;
use rustix::net::SendFlags;

use super::bootstrap::{self, FETCH_VERSION, PRODUCE_VERSION};
use super::{Addresses, RECORDS_FILE, partition_dir};
use crate::load::Acks;
use crate::load::produce::STORED_BATCH_BYTES;

/// The most that one read takes, so that the bytes are still in the CPU's cache when they are checked and written.
const READ_BYTES: usize = 256 << 10;
const MAX_FRAME_BYTES: usize = 1 << 20;
/// Where a record batch has its CRC.
const CRC: Range<usize> = 17..21;

/// What the connections of one listener need to know.
#[derive(Clone)]
struct Role {
    dir: PathBuf,
    leaders: Vec<SocketAddr>,
    followers: Vec<SocketAddr>,
}

/// Prints this node's addresses, reads those of all nodes up to an empty line, and serves the topics in `dir` until
/// standard input ends.
pub(crate) fn serve(dir: PathBuf) -> Result<()> {
    let for_clients = TcpListener::bind("127.0.0.1:0")?;
    let for_leaders = TcpListener::bind("127.0.0.1:0")?;
    let own = Addresses {
        for_clients: for_clients.local_addr()?,
        for_leaders: for_leaders.local_addr()?,
    };
    println!("{}", own.line());
    let nodes: Vec<Addresses> = io::stdin()
        .lines()
        .take_while(|line| !line.as_ref().is_ok_and(String::is_empty))
        .map(|line| Addresses::parse(&line?))
        .collect::<Result<_>>()?;
    let follower = Role {
        dir,
        leaders: nodes.iter().map(|node| node.for_clients).collect(),
        followers: Vec::new(),
    };
    let others = nodes.iter().filter(|node| **node != own);
    let leader = Role {
        followers: others.map(|node| node.for_leaders).collect(),
        ..follower.clone()
    };
    std::thread::spawn(move || accept(&for_clients, &leader));
    std::thread::spawn(move || accept(&for_leaders, &follower));
    io::copy(&mut io::stdin(), &mut io::sink())?;
    Ok(())
}

fn accept(listener: &TcpListener, role: &Role) {
    std::thread::scope(|scope| {
        for socket in listener.incoming() {
            scope.spawn(move || {
                if let Err(error) = socket.map_err(Into::into).and_then(|s| serve_one(s, role)) {
                    eprintln!("floor: {error:#}");
                }
            });
        }
    });
}

struct Partition {
    file: File,
    /// Whether its last request had `acks=all`.
    is_synced: bool,
    /// Counts this connection's batches. Only a partition that one connection has filled is ever fetched.
    next_offset: i64,
    /// Batches in the read buffer that are still to be written.
    unwritten: Vec<Range<usize>>,
}

/// A connection keeps to one topic.
struct Connection<'a> {
    socket: TcpStream,
    role: &'a Role,
    followers: Vec<TcpStream>,
    partitions: HashMap<i32, Partition>,
    replies: Vec<u8>,
}

fn serve_one(socket: TcpStream, role: &Role) -> Result<()> {
    let followers = role.followers.iter().map(TcpStream::connect);
    let followers = followers.collect::<io::Result<Vec<_>>>()?;
    for socket in followers.iter().chain([&socket]) {
        socket.set_nodelay(true)?;
    }
    let mut connection = Connection {
        socket,
        role,
        followers,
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
            connection.take(&buffer, frame)?;
        }
        connection.write_and_answer(&mut buffer[..filled])?;
    }
}

impl Connection<'_> {
    fn partition(&mut self, topic: &[u8], index: i32) -> Result<&mut Partition> {
        Ok(match self.partitions.entry(index) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let dir = partition_dir(&self.role.dir, str::from_utf8(topic)?, index.try_into()?);
                let mut options = File::options();
                new.insert(Partition {
                    file: options
                        .read(true)
                        .append(true)
                        .open(dir.join(RECORDS_FILE))?,
                    is_synced: false,
                    next_offset: 0,
                    unwritten: Vec::new(),
                })
            }
        })
    }

    fn take(&mut self, buffer: &[u8], frame: Range<usize>) -> Result<()> {
        let mut request = &buffer[frame.clone()];
        let (key, version) = (request.try_get_i16()?, request.try_get_i16()?);
        let id = request.try_get_i32()?;
        let client_id_bytes = request.try_get_i16()?.max(0) as usize;
        // The header of these two versions ends with one byte of tags.
        let body = request.get(client_id_bytes + 1..).unwrap_or_default();
        match (ApiKey::try_from(key), version) {
            (Ok(ApiKey::Produce), PRODUCE_VERSION) => self.produce(id, body, frame.end),
            (Ok(ApiKey::Fetch), FETCH_VERSION) => self.fetch(id, body),
            _ => {
                let Role { dir, leaders, .. } = self.role;
                bootstrap::answer(&buffer[frame], dir, leaders, &mut self.replies)
            }
        }
    }

    /// Takes a ProduceRequest v9 for one topic, which ends at `frame_end` in the read buffer.
    fn produce(&mut self, id: i32, mut request: &[u8], frame_end: usize) -> Result<()> {
        // No transactional id.
        split_off(&mut request, 1)?;
        let acks = request.try_get_i16()?;
        // Timeout, one topic.
        split_off(&mut request, 4 + 1)?;
        let topic = compact_bytes(&mut request)?;
        let count = compact_length(&mut request)?;
        let reply = &mut self.replies;
        let start = reply.len();
        reply.put_u32(0);
        reply.put_i32(id);
        // Header tags, one topic.
        reply.put_slice(&[0, 2]);
        put_compact_length(reply, topic.len());
        reply.put_slice(topic);
        put_compact_length(reply, count);
        for _ in 0..count {
            let index = request.try_get_i32()?;
            let batch = compact_bytes(&mut request)?;
            let has_its_crc = batch
                .get(CRC)
                .is_some_and(|crc| crc == crc32c_of_batch(batch).to_be_bytes());
            ensure!(has_its_crc, "a batch with a wrong CRC");
            let end = frame_end - request.len();
            // Tags.
            split_off(&mut request, 1)?;
            let partition = self.partition(topic, index)?;
            let offset = partition.next_offset + partition.unwritten.len() as i64;
            partition.is_synced = acks == Acks::All as i16;
            partition.unwritten.push(end - batch.len()..end);

            let reply = &mut self.replies;
            reply.put_i32(index);
            reply.put_i16(0);
            // The base offset, no log append time, the log start offset.
            reply.extend([offset, -1, 0].into_iter().flat_map(i64::to_be_bytes));
            // No record errors, no message, tags.
            reply.put_slice(&[1, 0, 0]);
        }
        // Tags, no throttle time, tags.
        self.replies.put_bytes(0, 1 + 4 + 1);
        let length = (self.replies.len() - start - 4) as u32;
        self.replies[start..start + 4].copy_from_slice(&length.to_be_bytes());
        Ok(())
    }

    /// One write for each follower, one for each partition of a read, and one for all the answers.
    fn write_and_answer(&mut self, buffer: &mut [u8]) -> Result<()> {
        // They come first, so that all nodes append and sync at the same time.
        for follower in &mut self.followers {
            follower.write_all(buffer)?;
        }
        let partitions = self.partitions.values_mut();
        for partition in partitions.filter(|partition| !partition.unwritten.is_empty()) {
            for batch in &partition.unwritten {
                buffer[batch.start..][..8].copy_from_slice(&partition.next_offset.to_be_bytes());
                partition.next_offset += 1;
            }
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
        for follower in &mut self.followers {
            // A follower's answers are the same bytes as this node's.
            follower.read_exact(&mut self.replies)?;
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
