//! `recovery-mark` in a partition's directory: how far the log and its indexes have been written back.
//!
//! Only a power cut can take what the disk has accepted without an error, so after a kill the next start checks only
//! what follows the mark. Bytes that are only in the page cache do not count: their writeback may yet fail, unseen.
//!
//! The file is never synced. It counts only with the [`cache_id`](fs::cache_id) of its segment, which a reboot, a new mount, a copy
//! and a compaction all change. Otherwise recovery begins at the recovery point. A truncation removes the file.
//!
//! Layout, big-endian: CRC-32C (4) and length (4) of the rest, version (1), the fields in their order, with the length (4)
//! of the id before it. The file is overwritten in place, so the rest of a longer mark may follow.
//!
//! For example, the recovery point is 1,000, the mark is at 90,000, and the process is killed with the log end at
//! 90,500. The next start verifies the last batch before the mark and the 500 offsets after it, and takes the producers
//! from the mark. After a reboot it verifies everything from offset 1,000.
//!
//! Unlike a recovery point, the mark waits only for writeback, and not for a commit of the file system's journal. It
//! therefore stays closer to the log's end, and recovery at startup has less to check.

use std::fs::File;
use std::io;
use std::path::Path;

use bytes::{Buf as _, BufMut as _};
use highwater_host::fs;

use crate::producer_state::ProducerSnapshot;
use crate::record_batch::BatchId;
use crate::segment::Segment;

pub(crate) const RECOVERY_MARK: &str = "recovery-mark";
/// Marks of version 0 did not wait for writeback, and are not believed.
const VERSION: u8 = 1;

/// The contents of the `recovery-mark` file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RecoveryMark {
    /// The last batch before the mark. A broker that knows no marks may have put another at its offsets.
    last_batch: BatchId,
    /// The least lengths of the time index and the transaction index of that batch's segment.
    index_bytes: [u64; 2],
    cache_id: Vec<u8>,
    /// The producers' state after that batch.
    pub(super) producers: ProducerSnapshot,
}

impl RecoveryMark {
    /// A recovery mark, which lets a start after a killed process skip verifying the log up to `last_batch`, and take
    /// `producers` as the state there. That batch is in `segment`, and the index entries up to it must be in their
    /// files. Returns `None` if the segment's file has no cache id, by which a start would notice a reboot.
    pub(super) fn new(
        segment: &Segment,
        last_batch: BatchId,
        producers: ProducerSnapshot,
    ) -> Option<Self> {
        Some(Self {
            last_batch,
            cache_id: segment.cache_id()?.into(),
            index_bytes: index_bytes(segment),
            producers,
        })
    }

    /// The offset below which the log was written back when this recovery mark was made, so that a start after a killed
    /// process need not verify it.
    pub(super) fn offset(&self) -> i64 {
        self.last_batch.next_offset
    }

    /// Whether this recovery mark can be trusted, so that a start need not verify `segments` below its offset: the
    /// file, the index lengths and the last batch are those that it recorded, and no offsets are missing between the
    /// segment of `recovery_point` and the mark. A mark in an earlier segment than that is of no use.
    pub(super) fn fits(&self, segments: &[Segment], recovery_point: i64) -> bool {
        let count = segments.partition_point(|segment| segment.base_offset() < self.offset());
        let first = segments.partition_point(|segment| segment.base_offset() <= recovery_point);
        let Some(unflushed @ [.., marked]) = segments.get(first.saturating_sub(1)..count) else {
            return false;
        };
        let has_no_gap = |pair: &[Segment]| {
            let end_offset = pair[0].use_briefly(|| pair[0].next_offset());
            end_offset.is_ok_and(|offset| offset == pair[1].base_offset())
        };
        marked
            .cache_id()
            .is_some_and(|id| id.as_bytes() == self.cache_id)
            && index_bytes(marked)
                .into_iter()
                .zip(self.index_bytes)
                .all(|(found, least)| found >= least)
            && matches!(
                marked.find(self.offset() - 1, marked.size()),
                Ok(Some(found)) if BatchId::of(&found.header) == self.last_batch
            )
            && unflushed.windows(2).all(has_no_gap)
    }

    /// Reads the `recovery-mark` file in the partition directory `dir`, which says how far a start may skip verifying
    /// the log. `None` if it is unreadable or invalid: recovery works without it.
    pub(super) fn read(dir: &Path) -> Option<Self> {
        let bytes = fs::read(dir.join(RECOVERY_MARK)).inspect_err(|error| {
            tracing::warn!(dir = %dir.display(), %error, "cannot read the recovery mark");
        });
        Self::decode(&bytes.ok()?)
    }

    /// Overwrites the `recovery-mark` file in the partition directory `dir`, which says how far a start may skip
    /// verifying the log. No sync is needed, since the file is not trusted after a reboot.
    pub(super) fn write(&self, dir: &Path) -> io::Result<()> {
        // Neither truncated nor renamed over: ext4 takes both as a reason to write to the disk.
        let file = fs::open_with(
            dir.join(RECOVERY_MARK),
            File::options().write(true).create(true).truncate(false),
        )?;
        fs::write_all_at(&file, &self.encode(), 0)
    }

    /// The bytes of the `recovery-mark` file: checksum and length, then a version and the fields.
    fn encode(&self) -> Vec<u8> {
        // The first eight bytes become the checksum and the length.
        let mut body = vec![0; 8];
        body.put_u8(VERSION);
        body.put_i64(self.last_batch.next_offset);
        body.put_i32(self.last_batch.epoch);
        body.put_u32(self.last_batch.crc);
        self.index_bytes.iter().for_each(|len| body.put_u64(*len));
        body.put_u32(self.cache_id.len() as u32);
        body.put_slice(&self.cache_id);
        self.producers.encode_to(&mut body);
        let head = [crc32c::crc32c(&body[8..]), body.len() as u32 - 8].map(u32::to_be_bytes);
        body[..8].copy_from_slice(head.as_flattened());
        body
    }

    /// Parses the bytes of a `recovery-mark` file; `None` if they are cut off, or the checksum or version is wrong.
    fn decode(mut bytes: &[u8]) -> Option<Self> {
        let (crc, len) = (bytes.try_get_u32().ok()?, bytes.try_get_u32().ok()?);
        let mut body = bytes.get(..len as usize)?;
        if crc32c::crc32c(body) != crc || body.try_get_u8().ok()? != VERSION {
            return None;
        }
        let last_batch = BatchId {
            next_offset: body.try_get_i64().ok()?,
            epoch: body.try_get_i32().ok()?,
            crc: body.try_get_u32().ok()?,
        };
        let index_bytes = [body.try_get_u64().ok()?, body.try_get_u64().ok()?];
        let id_len = body.try_get_u32().ok()?;
        let (cache_id, producers) = body.split_at_checked(id_len as usize)?;
        Some(Self {
            last_batch,
            index_bytes,
            cache_id: cache_id.to_vec(),
            producers: ProducerSnapshot::decode(producers).ok()?,
        })
    }
}

/// The file lengths of the segment's time index and transaction index; 0 for an absent file.
fn index_bytes(segment: &Segment) -> [u64; 2] {
    [segment.time_index.file(), segment.txn_index.file()].map(|file| file.file_len().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_mark_is_read() {
        let mark = RecoveryMark {
            last_batch: BatchId {
                next_offset: 7,
                epoch: 2,
                crc: 9,
            },
            index_bytes: [12, 34],
            cache_id: b"id".into(),
            producers: ProducerSnapshot::default(),
        };
        let mut bytes = mark.encode();
        for at in 0..bytes.len() {
            assert_eq!(RecoveryMark::decode(&bytes[..at]), None);
            bytes[at] ^= 1;
            assert_eq!(RecoveryMark::decode(&bytes), None);
            bytes[at] ^= 1;
        }
        bytes.extend(b"the rest of a longer one");
        assert_eq!(RecoveryMark::decode(&bytes), Some(mark));
    }
}
