//! The kinds of damage, and what each does to the files of a log directory.

use std::fmt;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use highwater_host::system::page_size;
use highwater_host::testing::BadBlocks;
use highwater_storage::record_batch::BATCH_HEADER_BYTES;

use crate::files::{Files, Stored, is_segment};
use crate::logs::PreparedLog;

const BLOCK_BYTES: usize = 4096;
/// The base offset, the length and the leader epoch, which the checksum leaves out.
const UNCHECKED_BYTES: usize = 16;
/// In a marker, this is the bit that tells a commit from an abort. In other batches it is part of a value.
const RECORD_BIT: usize = (BATCH_HEADER_BYTES + 8) * 8 + 7;

/// A batch of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    First,
    /// In a closed segment. In the transactional log it is an abort marker.
    Middle,
    /// The last one before the active segment.
    BeforeRoll,
    /// In the middle of the active segment.
    Late,
    Last,
    /// The first one that a truncation has to remove.
    Uncommitted,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BlockFault {
    Zeroed,
    /// A write was lost, so it has what it had before.
    Stale,
    /// Reading it fails, until all of it is written again.
    Unreadable,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Damage {
    /// Bits count from the highest of the batch's first byte.
    Bit(Target, usize),
    Block(PathBuf, usize, BlockFault),
    /// The file ends after so many bytes of the batch.
    Cut(Target, usize),
}

impl Damage {
    /// All damage that changes the `files` of `log`. With `has_uncommitted`, batches will be added to them first.
    pub(crate) fn all(log: &PreparedLog, files: &Files, has_uncommitted: bool) -> Vec<Self> {
        use Target::{BeforeRoll, First, Last, Late, Middle, Uncommitted};
        let mut all = Vec::new();
        for target in [First, Middle, BeforeRoll, Late, Last, Uncommitted] {
            let Stored {
                file, positions, ..
            } = target.in_log(log);
            if positions.end > files.0[&file].len() && !has_uncommitted {
                continue;
            }
            let bytes = match target {
                First | Middle | Last => BATCH_HEADER_BYTES,
                BeforeRoll | Late | Uncommitted => UNCHECKED_BYTES,
            };
            let bits = (0..8 * bytes).chain([RECORD_BIT]);
            all.extend(bits.map(|bit| Self::Bit(target, bit)));
            all.extend([30, BATCH_HEADER_BYTES + 5].map(|bytes| Self::Cut(target, bytes)));
        }
        for (file, bytes) in &files.0 {
            for block in 0..bytes.len().div_ceil(BLOCK_BYTES) {
                let with = |fault| Self::Block(file.clone(), block, fault);
                let changes = [BlockFault::Zeroed, BlockFault::Stale]
                    .map(with)
                    .into_iter();
                all.extend(changes.filter(|it| it.applied_to(log, bytes) != bytes[..]));
                // What fails is a whole page.
                if page_size() == BLOCK_BYTES {
                    all.push(with(BlockFault::Unreadable));
                }
            }
        }
        all
    }

    pub(crate) fn file(&self, log: &PreparedLog) -> PathBuf {
        match self {
            Self::Bit(target, _) | Self::Cut(target, _) => target.in_log(log).file,
            Self::Block(file, ..) => file.clone(),
        }
    }

    /// What becomes of the `sound` contents of its file.
    fn applied_to(&self, log: &PreparedLog, sound: &[u8]) -> Vec<u8> {
        let mut bytes = sound.to_vec();
        match self {
            Self::Bit(target, bit) => {
                bytes[target.in_log(log).positions.start + bit / 8] ^= 0x80 >> (bit % 8);
            }
            Self::Cut(target, kept) => bytes.truncate(target.in_log(log).positions.start + kept),
            Self::Block(file, block, fault) => {
                let start = (block * BLOCK_BYTES).min(sound.len());
                let block = start..sound.len().min(start + BLOCK_BYTES);
                let before = match fault {
                    BlockFault::Zeroed | BlockFault::Unreadable => &[],
                    BlockFault::Stale => stale(log, file, sound, block.clone()),
                };
                bytes[block].fill(0);
                bytes[start..start + before.len()].copy_from_slice(before);
            }
        }
        bytes
    }

    /// Damages the files in `log_dir` in place.
    pub(crate) fn inflict(&self, log: &PreparedLog, log_dir: &Path, disk: &BadBlocks) {
        let path = log_dir.join(self.file(log));
        if let Self::Block(_, block, BlockFault::Unreadable) = self {
            disk.add(&path, (block * BLOCK_BYTES) as u64)
                .expect("a file");
            return;
        }
        let damaged = self.applied_to(log, &std::fs::read(&path).expect("read"));
        let file = std::fs::File::options().write(true).open(path);
        let file = file.expect("opened");
        file.write_all_at(&damaged, 0).expect("written");
        file.set_len(damaged.len() as u64).expect("cut");
    }

    /// The indexes in `log.batches` from the first batch that it changes in `files` to the last.
    pub(crate) fn touched(&self, log: &PreparedLog, files: &Files) -> Range<usize> {
        if let Self::Bit(Target::Uncommitted, _) | Self::Cut(Target::Uncommitted, _) = self {
            return 0..0;
        }
        let file = self.file(log);
        let sound = &files.0[&file];
        let damaged = self.applied_to(log, sound);
        let is_touched = |it: &Stored| {
            let positions = it.positions.start..it.positions.end.min(sound.len());
            it.file == file && sound.get(positions.clone()) != damaged.get(positions)
        };
        let first = log.batches.iter().position(is_touched);
        let last = log.batches.iter().rposition(is_touched);
        first
            .zip(last)
            .map_or(0..0, |(first, last)| first..last + 1)
    }

    /// What it has in common with similar damage, for a report.
    pub(crate) fn group(&self) -> String {
        match self {
            Self::Bit(target, 0..58) => format!("high bit of the offset of {target:?}"),
            Self::Bit(target, 58..64) => format!("low bit of the offset of {target:?}"),
            Self::Bit(target, 64..96) => format!("length of {target:?}"),
            Self::Bit(target, 96..128) => format!("leader epoch of {target:?}"),
            Self::Bit(target, _) => format!("other bit of {target:?}"),
            Self::Cut(target, _) => format!("cut in {target:?}"),
            Self::Block(file, _, fault) => {
                let name = short_name(file);
                format!("{fault:?} {}", name.trim_start_matches(char::is_numeric))
            }
        }
    }

    /// The offsets that a batch claims after a bit of its base offset has flipped.
    pub(crate) fn moved_offsets(&self, log: &PreparedLog) -> Option<Range<i64>> {
        let Self::Bit(target, bit @ 0..64) = self else {
            return None;
        };
        let offsets = target.in_log(log).offsets;
        let start = offsets.start ^ (1 << (63 - bit));
        Some(start..start + (offsets.end - offsets.start))
    }
}

/// What a `block` of `file` had before its last write, without the zeros at its end.
fn stale<'a>(log: &'a PreparedLog, file: &Path, sound: &'a [u8], block: Range<usize>) -> &'a [u8] {
    let earlier = log.earlier.0.get(file).and_then(|earlier| {
        let earlier = earlier.get(block.start..block.end.min(earlier.len()))?;
        (!sound[block.clone()].starts_with(earlier)).then_some(earlier)
    });
    // A segment that has only grown had the first batch that ends in the block.
    let first_write = || {
        let ends = (log.batches.iter().filter(|it| it.file == file)).map(|it| it.positions.end);
        let end = ends.filter(|end| *end > block.start).min();
        &sound[block.start..end.map_or(block.end, |end| end.min(block.end))]
    };
    earlier
        .filter(|_| is_segment(file))
        .unwrap_or_else(first_write)
}

impl Target {
    pub(crate) fn in_log(self, log: &PreparedLog) -> Stored {
        let (all, last) = (&log.batches, log.batches.last().expect("batches"));
        let at = |offset| all.iter().find(|it| it.offsets.start == offset);
        let found = match self {
            Self::First => all.first(),
            Self::Middle => at(log.middle_offset),
            Self::BeforeRoll => all.iter().rfind(|it| it.file != last.file),
            Self::Late => at(log.late_offset),
            Self::Last => Some(last),
            Self::Uncommitted => {
                return Stored {
                    file: last.file.clone(),
                    positions: last.positions.end..usize::MAX,
                    offsets: last.offsets.end..last.offsets.end + 1,
                };
            }
        };
        found.expect("the log has it").clone()
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bit(target, bit) => write!(f, "{target:?}.Bit.{bit}"),
            Self::Cut(target, bytes) => write!(f, "{target:?}.Cut.{bytes}"),
            Self::Block(file, block, fault) => write!(f, "{}.{fault:?}.{block}", short_name(file)),
        }
    }
}

/// The name of a file without leading zeros, and without the random id of a journal.
fn short_name(file: &Path) -> String {
    let name = file.file_name().expect("a name").to_string_lossy();
    match name
        .split_once('.')
        .map(|(it, end)| (it.parse::<i64>(), end))
    {
        Some((Ok(offset), suffix)) => format!("{offset}.{suffix}"),
        _ if name.starts_with("journal-") => "journal".to_owned(),
        _ => name.into_owned(),
    }
}
