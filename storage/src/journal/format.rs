//! The bytes of a journal file, and what a start makes of them.
//!
//! A file is a series of rounds, each written with one sync. Behind the last one lie zeros, or the rounds of the file's
//! earlier use. All numbers are big-endian.
//!
//! | part | fields |
//! |---|---|
//! | round | file id (8), CRC-32C (4) and length (4) of the rest, number (8), number of the last synced round (8), entries |
//! | entry | length (2) and bytes of the topic's name, partition (4), first offset (8), length of the batches (4) |
//! | the rest of an entry with batches | topic id (16), base offset of the segment (8), position (4), size, leader epoch and checksum of the previous batch (12), the batches |
//! | the rest of an entry with the length 2^32 - 1, which says that the log is synced below the offset | topic id (16) |
//!
//! An entry with the length 0 is a cut.
//!
//! The file id is random, is in the file's name, and changes with each use. So neither an old round nor the bytes of a
//! record can pass for a round.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::{Buf as _, BufMut as _, Bytes};
use memchr::memmem::Finder;
use uuid::Uuid;

use crate::record_batch::{BatchHeader, BatchId, Batches};
use crate::types::{TopicId, TopicPartition};

/// The file id, checksum and length.
const FRAME_BYTES: usize = 16;
/// In the place of the length of an entry's batches.
const SYNCED: u32 = u32::MAX;

/// The place in a log right behind a batch, or [before the first](Self::FIRST).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) segment_base_offset: i64,
    pub(crate) position: u32,
    pub(crate) previous: BatchId,
    pub(crate) previous_size: u32,
}

impl Place {
    /// The place of the batch at offset 0.
    pub(crate) const FIRST: Self = Self {
        segment_base_offset: 0,
        position: 0,
        previous: BatchId {
            next_offset: 0,
            epoch: -1,
            crc: 0,
        },
        previous_size: 0,
    };

    /// The place behind the batch with the header `previous`, which ends at `position`.
    pub(crate) fn behind(previous: &BatchHeader, segment_base_offset: i64, position: u32) -> Self {
        Self {
            segment_base_offset,
            position,
            previous: BatchId::of(previous),
            previous_size: previous.size_in_bytes() as u32,
        }
    }
}

/// Whole batches that a log has appended at `place`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tail {
    pub(crate) topic_id: TopicId,
    pub(crate) place: Place,
    pub(crate) batches: Bytes,
}

impl Tail {
    /// The place behind the last batch.
    pub(crate) fn end(&self) -> Place {
        let last = Batches::new(&self.batches).map_while(Result::ok).last();
        let position = self.place.position + self.batches.len() as u32;
        last.map_or(self.place, |(header, _)| {
            Place::behind(&header, self.place.segment_base_offset, position)
        })
    }

    /// How far the log is durable once the journal has this tail.
    pub(super) fn synced(&self) -> Synced {
        Synced {
            topic_id: self.topic_id,
            offset: self.end().previous.next_offset,
        }
    }

    /// Drops the batches that reach `offset`.
    fn cut(&mut self, offset: i64) {
        let batches = Batches::new(&self.batches).map_while(Result::ok);
        let kept = batches.take_while(|(header, _)| header.last_offset() < offset);
        let len = kept.map(|(_, batch)| batch.len()).sum();
        self.batches.truncate(len);
    }
}

/// The batches of a log below `offset` have been durable, so damage among them is no torn write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Synced {
    pub(crate) topic_id: TopicId,
    pub(crate) offset: i64,
}

impl Synced {
    pub(super) fn cut(&mut self, offset: i64) {
        self.offset = self.offset.min(offset);
    }
}

/// What a round says about one log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Entry<T> {
    Tail(T),
    /// The batches of earlier entries that reach this offset have left the log.
    Cut(i64),
    Synced(Synced),
}

/// Orders the rounds of a journal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Numbers {
    pub(super) own: u64,
    /// The round that the same process has last synced, or 0.
    pub(super) last_synced: u64,
}

pub(super) fn encode_round<'a>(
    file_id: u64,
    numbers: Numbers,
    entries: impl Iterator<Item = (&'a TopicPartition, Entry<&'a Tail>)>,
) -> Vec<u8> {
    let mut out = Vec::with_capacity(4096);
    out.put_u64(file_id);
    out.put_u64(0);
    out.put_u64(numbers.own);
    out.put_u64(numbers.last_synced);
    for (name, entry) in entries {
        out.put_u16(name.topic.len() as u16);
        out.put_slice(name.topic.as_bytes());
        out.put_i32(name.partition);
        match entry {
            Entry::Cut(offset) => {
                out.put_i64(offset);
                out.put_u32(0);
            }
            Entry::Synced(synced) => {
                out.put_i64(synced.offset);
                out.put_u32(SYNCED);
                out.put_u128(synced.topic_id.0.as_u128());
            }
            Entry::Tail(tail) => {
                let previous = tail.place.previous;
                out.put_i64(previous.next_offset);
                out.put_u32(tail.batches.len() as u32);
                out.put_u128(tail.topic_id.0.as_u128());
                out.put_i64(tail.place.segment_base_offset);
                out.put_u32(tail.place.position);
                out.put_u32(tail.place.previous_size);
                out.put_i32(previous.epoch);
                out.put_u32(previous.crc);
                out.put_slice(&tail.batches);
            }
        }
    }
    let body = &out[FRAME_BYTES..];
    let frame = [crc32c::crc32c(body), body.len() as u32].map(u32::to_be_bytes);
    out[8..FRAME_BYTES].copy_from_slice(frame.as_flattened());
    out
}

/// The rest of the round that `bytes` begin with, behind its frame; `None` if it is torn or damaged.
fn round_body(mut bytes: Bytes) -> Option<Bytes> {
    bytes.try_get_u64().ok()?;
    let (crc, len) = (bytes.try_get_u32().ok()?, bytes.try_get_u32().ok()?);
    let body = split(&mut bytes, len as usize)?;
    (crc32c::crc32c(&body) == crc).then_some(body)
}

fn split(bytes: &mut Bytes, len: usize) -> Option<Bytes> {
    (len <= bytes.len()).then(|| bytes.split_to(len))
}

fn decode_entry(bytes: &mut Bytes) -> Option<(TopicPartition, Entry<Tail>)> {
    let topic_len = bytes.try_get_u16().ok()?;
    let topic = split(bytes, topic_len.into())?;
    let name = TopicPartition::new(str::from_utf8(&topic).ok()?, bytes.try_get_i32().ok()?);
    let (offset, len) = (bytes.try_get_i64().ok()?, bytes.try_get_u32().ok()?);
    if len == 0 {
        return Some((name, Entry::Cut(offset)));
    }
    let topic_id = TopicId(Uuid::from_u128(bytes.try_get_u128().ok()?));
    if len == SYNCED {
        return Some((name, Entry::Synced(Synced { topic_id, offset })));
    }
    let tail = Tail {
        topic_id,
        place: Place {
            segment_base_offset: bytes.try_get_i64().ok()?,
            position: bytes.try_get_u32().ok()?,
            previous_size: bytes.try_get_u32().ok()?,
            previous: BatchId {
                next_offset: offset,
                epoch: bytes.try_get_i32().ok()?,
                crc: bytes.try_get_u32().ok()?,
            },
        },
        batches: split(bytes, len as usize)?,
    };
    Some((name, Entry::Tail(tail)))
}

/// Where the whole rounds of a file end.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct FileEnd {
    pub(super) file_id: u64,
    /// The number of the last round, or 0.
    pub(super) last_round: u64,
    /// The bytes behind that round which decide whether there is a further one.
    pub(super) next_round: Range<usize>,
}

/// The bytes of the round that may begin at `start` in the file `file_id`: only its frame, if that is not one.
fn extent_of_round(file_id: u64, bytes: &[u8], start: usize) -> Range<usize> {
    let frame = bytes[start..].strip_prefix(&file_id.to_be_bytes());
    let len = frame.and_then(|rest| rest.get(4..)?.try_get_u32().ok());
    start..start + FRAME_BYTES + len.unwrap_or(0) as usize
}

/// What the files of a journal hold.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Contents {
    /// For each log that is named, the tails that no cut has removed, oldest first.
    pub(super) tails: BTreeMap<TopicPartition, Vec<Tail>>,
    /// For each log, what its last entries say of how far it was synced.
    pub(super) synced: BTreeMap<TopicPartition, Synced>,
    /// The oldest file comes first.
    pub(super) ends: Vec<FileEnd>,
    /// Whether a round that was synced cannot be read.
    pub(super) is_damaged: bool,
}

impl Contents {
    /// Reads `files`, each given by its id and its bytes. A round is written only after the one before it is synced. So
    /// a last round that is torn is no loss, while a gap before a whole round is one.
    pub(super) fn of(files: &[(u64, Bytes)]) -> Self {
        let (mut contents, mut rounds) = (Self::default(), Vec::new());
        for (file_id, bytes) in files {
            let id_bytes = file_id.to_be_bytes();
            let (finder, mut position, mut last) = (Finder::new(&id_bytes), 0, 0);
            let mut end = 0;
            while let Some(skipped) = finder.find(&bytes[position..]) {
                let start = position + skipped;
                position = start + 1;
                if let Some(mut body) = round_body(bytes.slice(start..)) {
                    contents.is_damaged |= start != end;
                    end = start + FRAME_BYTES + body.len();
                    position = end;
                    let (own, last_synced) = (body.try_get_u64(), body.try_get_u64());
                    last = own.unwrap_or(last);
                    rounds.push((last, last_synced.unwrap_or(0), body));
                }
            }
            contents.ends.push(FileEnd {
                file_id: *file_id,
                last_round: last,
                next_round: extent_of_round(*file_id, bytes, end),
            });
        }
        contents.ends.sort_by_key(|end| end.last_round);
        rounds.sort_by_key(|(own, ..)| *own);
        let mut before = u64::MAX;
        for (own, last_synced, entries) in rounds {
            if last_synced > before {
                contents.is_damaged = true;
                // The lost round may have been a cut.
                contents.synced.clear();
            }
            contents.add(entries);
            before = own;
        }
        contents
    }

    fn add(&mut self, mut entries: Bytes) {
        while !entries.is_empty() {
            let Some((name, entry)) = decode_entry(&mut entries) else {
                self.is_damaged = true;
                return;
            };
            let tails = self.tails.entry(name.clone()).or_default();
            match entry {
                Entry::Tail(tail) => {
                    self.synced.insert(name, tail.synced());
                    tails.push(tail);
                }
                Entry::Synced(synced) => _ = self.synced.insert(name, synced),
                Entry::Cut(offset) => {
                    self.synced.entry(name).and_modify(|it| it.cut(offset));
                    tails.retain_mut(|tail| {
                        tail.cut(offset);
                        !tail.batches.is_empty()
                    });
                }
            }
        }
    }
}
