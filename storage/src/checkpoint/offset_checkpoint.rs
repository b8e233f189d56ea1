//! Offsets of many partitions in one file: `recovery-point-offset-checkpoint`, `replication-offset-checkpoint`,
//! `log-start-offset-checkpoint`, `cleaner-offset-checkpoint`.
//!
//! A change is made in memory first, and a write takes along all changes made so far. Whoever needs a change on disk
//! writes only if no other write has taken it there. So any number of changes that are made before the first of them is
//! needed share one write, and so do those of threads that wait for each other.
//!
//! Sharing writes matters because each write replaces the whole file, which lists every partition of its log directory.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use highwater_host::aside;
use parking_lot::{Mutex, MutexGuard};

use super::file::{Durability, counted_lines, read_text, write_noting_rename};
use super::seal::{check_seal, seal_entries};
use crate::errors::StorageError;
use crate::types::TopicPartition;

/// For each log, the offset below which it is on disk.
pub(crate) const RECOVERY_POINT_CHECKPOINT: &str = "recovery-point-offset-checkpoint";
/// High watermarks.
pub(crate) const REPLICATION_OFFSET_CHECKPOINT: &str = "replication-offset-checkpoint";
/// Log starts that are not a segment's beginning.
pub(crate) const LOG_START_OFFSET_CHECKPOINT: &str = "log-start-offset-checkpoint";

/// For each compacted log, the first offset that was not compacted yet.
pub(crate) const CLEANER_OFFSET_CHECKPOINT: &str = "cleaner-offset-checkpoint";

/// A file of offsets by partition, and what is in it.
#[derive(Debug)]
pub(crate) struct OffsetCheckpoint {
    dir: PathBuf,
    name: &'static str,
    was_found: bool,
    was_unreadable: bool,
    /// Held, before `offsets`, while the file is changed.
    writing: Mutex<()>,
    offsets: Mutex<Offsets>,
}

/// The contents of a checkpoint: as wanted, as in the file, and as a write under way or a failed one may leave them.
#[derive(Debug, Default)]
struct Offsets {
    has_file: bool,
    /// What the next write puts into the file. It is the same map as `in_file` until something changes.
    wanted: Arc<BTreeMap<TopicPartition, i64>>,
    in_file: Arc<BTreeMap<TopicPartition, i64>>,
    being_written: Option<Arc<BTreeMap<TopicPartition, i64>>>,
    /// The highest offsets of the writes that have failed after their rename, since the last one that succeeded. The
    /// file may be any of those.
    in_doubt: Option<BTreeMap<TopicPartition, i64>>,
}

impl Offsets {
    /// The highest offset that the file may have for the partition once a write that is under way has ended.
    fn highest(&self, topic_partition: &TopicPartition) -> Option<i64> {
        [
            Some(&*self.in_file),
            self.being_written.as_deref(),
            self.in_doubt.as_ref(),
        ]
        .into_iter()
        .filter_map(|offsets| offsets?.get(topic_partition).copied())
        .max()
    }

    /// Whether the checkpoint file is known to hold exactly the offsets `in_file`: no write is under way, and no failed
    /// one has left its contents in doubt.
    fn is_settled(&self) -> bool {
        self.being_written.is_none() && self.in_doubt.is_none()
    }
}

/// The offsets of the next write, locked. A value that its holder reads from a log is therefore not older than one that
/// another thread has put here.
pub(crate) struct NextWrite<'a>(MutexGuard<'a, Offsets>);

impl NextWrite<'_> {
    /// Gives the partition this offset, or none.
    pub(crate) fn put(&mut self, topic_partition: &TopicPartition, offset: Option<i64>) {
        if self.0.wanted.get(topic_partition).copied() == offset {
            return;
        }
        let wanted = Arc::make_mut(&mut self.0.wanted);
        match offset {
            Some(offset) => wanted.insert(topic_partition.clone(), offset),
            None => wanted.remove(topic_partition),
        };
    }

    /// Lowers the partition's offset, if it has a higher one.
    pub(crate) fn lower(&mut self, topic_partition: &TopicPartition, offset: i64) {
        if self.0.wanted.get(topic_partition) > Some(&offset) {
            self.put(topic_partition, Some(offset));
        }
    }

    /// Takes out the partitions for which `goes` holds.
    pub(crate) fn remove_if(&mut self, goes: impl Fn(&TopicPartition) -> bool) {
        let partitions = self.0.wanted.keys().filter(|partition| goes(partition));
        let gone: Vec<_> = partitions.cloned().collect();
        gone.iter().for_each(|partition| self.put(partition, None));
    }
}

impl OffsetCheckpoint {
    /// Reads the file `name` in `dir`. No file means no offsets. A damaged one counts as absent, and is reported:
    /// every offset in it can be done without. That does not always hold for the [log starts](super::log_starts).
    ///
    /// # Errors
    /// When the disk does not return it: the next start may, and would trust offsets that were not lowered.
    pub(crate) fn open(dir: &Path, name: &'static str) -> Result<Self, StorageError> {
        let offsets = match read(&dir.join(name)) {
            Err(error @ StorageError::Corrupt { .. }) => {
                tracing::warn!(%error, "going on without an offset checkpoint, because the checkpoint file is corrupt");
                None
            }
            read => read?,
        };
        let has_file = offsets.is_some();
        Ok(Self::with_offsets(
            dir,
            name,
            offsets.unwrap_or_default(),
            has_file,
        ))
    }

    /// A checkpoint with `offsets`. Unless it `has_file` with them already, it counts as absent until its next write.
    pub(super) fn with_offsets(
        dir: &Path,
        name: &'static str,
        offsets: BTreeMap<TopicPartition, i64>,
        has_file: bool,
    ) -> Self {
        let in_file = Arc::new(offsets);
        Self {
            dir: dir.to_owned(),
            name,
            was_found: has_file,
            was_unreadable: !has_file && dir.join(name).exists(),
            writing: Mutex::new(()),
            offsets: Mutex::new(Offsets {
                has_file,
                wanted: Arc::clone(&in_file),
                in_file,
                ..Offsets::default()
            }),
        }
    }

    /// The partition's offset in the file.
    pub(crate) fn get(&self, topic_partition: &TopicPartition) -> Option<i64> {
        self.offsets.lock().in_file.get(topic_partition).copied()
    }

    /// Whether the start found a valid file, with or without offsets. Later writes do not change this.
    pub(crate) fn was_found(&self) -> bool {
        self.was_found
    }

    /// Whether the start found a file that was damaged or empty, so that its offsets are unknown rather than absent.
    pub(crate) fn was_unreadable(&self) -> bool {
        self.was_unreadable
    }

    /// Writes the file, unless there is one.
    pub(crate) fn create_if_absent(&self) -> Result<(), StorageError> {
        self.write_unless(|offsets| offsets.has_file)
    }

    /// All offsets in the file.
    pub(crate) fn all(&self) -> BTreeMap<TopicPartition, i64> {
        BTreeMap::clone(&self.offsets.lock().in_file)
    }

    /// Locks the offsets that the next write of the checkpoint file will store, and returns a guard for changing them
    /// in memory. Nothing is written.
    pub(crate) fn next_write(&self) -> NextWrite<'_> {
        NextWrite(aside::lock(&self.offsets))
    }

    /// Writes the file, unless it has the partition's latest change already.
    pub(crate) fn save(&self, topic_partition: &TopicPartition) -> Result<(), StorageError> {
        self.write_unless(|offsets| {
            let wanted = offsets.wanted.get(topic_partition);
            offsets.is_settled() && offsets.in_file.get(topic_partition) == wanted
        })
    }

    /// Writes the file, unless it has all changes already.
    pub(crate) fn save_all(&self) -> Result<(), StorageError> {
        self.write_unless(|offsets| offsets.is_settled() && offsets.wanted == offsets.in_file)
    }

    /// Puts one offset into the file.
    pub(crate) fn set(
        &self,
        topic_partition: &TopicPartition,
        offset: i64,
    ) -> Result<(), StorageError> {
        self.next_write().put(topic_partition, Some(offset));
        self.save(topic_partition)
    }

    /// Lowers the partition's offset in the file, if it has a higher one.
    pub(crate) fn lower(
        &self,
        topic_partition: &TopicPartition,
        offset: i64,
    ) -> Result<(), StorageError> {
        self.next_write().lower(topic_partition, offset);
        self.write_unless(|offsets| offsets.highest(topic_partition) <= Some(offset))
    }

    /// Takes a partition out of the file.
    pub(crate) fn remove(&self, topic_partition: &TopicPartition) -> Result<(), StorageError> {
        self.remove_all(std::slice::from_ref(topic_partition))
    }

    /// Takes partitions out of the file.
    pub(crate) fn remove_all(&self, partitions: &[TopicPartition]) -> Result<(), StorageError> {
        for partition in partitions {
            self.next_write().put(partition, None);
        }
        self.write_unless(|offsets| partitions.iter().all(|it| offsets.highest(it).is_none()))
    }

    /// Removes the file, which needs no space. The next write brings its offsets back.
    pub(crate) fn clear(&self) -> Result<(), StorageError> {
        let (_writing, path) = (self.writing.lock(), self.dir.join(self.name));
        let failed = |error| StorageError::io("remove", &path, error);
        highwater_host::fs::remove_file(&path).map_err(failed)?;
        let mut offsets = self.offsets.lock();
        (offsets.has_file, offsets.in_file, offsets.in_doubt) = (false, Arc::default(), None);
        drop(offsets);
        highwater_host::fs::sync_dir(&self.dir).map_err(failed)
    }

    /// Durably writes the checkpoint file with all changes so far, unless `is_on_disk` says that it has what the caller
    /// needs. That is asked again after waiting for another thread's write, so that callers share writes. After an
    /// error the changes stay for the next write.
    fn write_unless(&self, is_on_disk: impl Fn(&Offsets) -> bool) -> Result<(), StorageError> {
        if is_on_disk(&self.offsets.lock()) {
            return Ok(());
        }
        let _writing = self.writing.lock();
        let mut offsets = self.offsets.lock();
        if is_on_disk(&offsets) {
            return Ok(());
        }
        let changed = Arc::clone(&offsets.wanted);
        offsets.being_written = Some(Arc::clone(&changed));
        let mut is_renamed = false;
        // The write runs without this lock: the creation of a partition reads the offsets, and must not wait for the
        // disk.
        let written = MutexGuard::unlocked(&mut offsets, || {
            write(&self.dir, self.name, &changed, &mut is_renamed)
        });
        offsets.being_written = None;
        if written.is_ok() {
            (offsets.has_file, offsets.in_file, offsets.in_doubt) = (true, changed, None);
        } else if is_renamed {
            let in_doubt = offsets.in_doubt.get_or_insert_default();
            for (partition, offset) in changed.iter() {
                let highest = in_doubt.entry(partition.clone()).or_default();
                *highest = *offset.max(highest);
            }
        }
        written
    }
}

/// Parses the checkpoint at `path`; `None` if the file is absent or empty.
fn read(path: &Path) -> Result<Option<BTreeMap<TopicPartition, i64>>, StorageError> {
    let Some(text) = read_text(path)? else {
        return Ok(None);
    };
    // Apache Kafka leaves the cleaner's file empty until the first compaction.
    if text.is_empty() {
        return Ok(None);
    }
    parse(path, &text).map(Some)
}

/// Parses the `text` of a checkpoint. `path` is for errors.
pub(super) fn parse(
    path: &Path,
    text: &str,
) -> Result<BTreeMap<TopicPartition, i64>, StorageError> {
    check_seal(path, text)?;
    counted_lines(path, text)?
        .into_iter()
        .map(|line| {
            parse_line(line)
                .ok_or_else(|| StorageError::corrupt(path, format!("bad line {line:?}")))
        })
        .collect()
}

/// Durably replaces the checkpoint `name` in `dir`. Sets `is_renamed` once the new file is in place, even if its sync
/// then fails.
fn write(
    dir: &Path,
    name: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
    is_renamed: &mut bool,
) -> Result<(), StorageError> {
    let mut text = String::with_capacity(16 + 40 * offsets.len());
    // Writing to a string cannot fail.
    let _ = writeln!(text, "0\n{}", offsets.len());
    for (TopicPartition { topic, partition }, offset) in offsets {
        let _ = writeln!(text, "{topic} {partition} {offset}");
    }
    write_noting_rename(
        dir,
        name,
        &seal_entries(text),
        Durability::Synced,
        is_renamed,
    )
}

/// Parses `<topic> <partition> <offset>`. A negative offset is invalid.
fn parse_line(line: &str) -> Option<(TopicPartition, i64)> {
    let mut fields = line.split_ascii_whitespace();
    let topic = fields.next()?;
    let partition = fields.next()?.parse().ok()?;
    let offset = fields.next()?.parse().ok()?;
    match fields.next() {
        None if offset < 0 => None,
        None => Some((TopicPartition::new(topic, partition), offset)),
        Some(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_survive_a_round_trip_in_kafkas_format() {
        let dir = tempfile::tempdir().expect("a directory");
        let (a, b) = (
            TopicPartition::new("a", 0),
            TopicPartition::new("a.b-c", 12),
        );
        let checkpoint = OffsetCheckpoint::open(dir.path(), "x").expect("read");
        checkpoint.set(&b, i64::MAX).expect("written");
        checkpoint.set(&a, 5).expect("written");
        let text = || std::fs::read_to_string(dir.path().join("x")).expect("read");
        assert_eq!(
            text().trim_end(),
            "0\n2\na 0 5\na.b-c 12 9223372036854775807"
        );
        assert!(!dir.path().join("x.tmp").exists());
        let again = OffsetCheckpoint::open(dir.path(), "x").expect("read");
        assert_eq!((again.get(&a), again.get(&b)), (Some(5), Some(i64::MAX)));
        again.lower(&a, 7).expect("no change");
        again.lower(&b, 7).expect("written");
        again.remove(&a).expect("written");
        assert_eq!(text().trim_end(), "0\n1\na.b-c 12 7");
    }

    #[test]
    fn no_flipped_bit_changes_an_offset() {
        let dir = tempfile::tempdir().expect("a directory");
        let checkpoint = OffsetCheckpoint::open(dir.path(), "x").expect("read");
        checkpoint
            .set(&TopicPartition::new("a", 0), 100)
            .expect("written");
        let path = dir.path().join("x");
        let sound = std::fs::read(&path).expect("read");
        for bit in 0..8 * sound.len() {
            let mut bytes = sound.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            std::fs::write(&path, bytes).expect("written");
            if let Ok(offsets) = read(&path) {
                assert_eq!(offsets, Some(checkpoint.all()), "bit {bit}");
            }
        }
    }

    #[test]
    fn an_offset_whose_write_failed_after_the_rename_is_still_lowered_and_removed() {
        struct NoDirectorySync;
        impl highwater_host::Host for NoDirectorySync {
            fn sync_all(&self, _: &std::fs::File) -> std::io::Result<()> {
                Err(rustix::io::Errno::IO.into())
            }
        }
        let dir = tempfile::tempdir().expect("a directory");
        let tp = TopicPartition::new("a", 0);
        let checkpoint = OffsetCheckpoint::open(dir.path(), "x").expect("read");
        let in_file = || {
            let again = OffsetCheckpoint::open(dir.path(), "x").expect("read");
            again.get(&tp)
        };
        let fail_to_set = || {
            let _host = highwater_host::enter(Arc::new(NoDirectorySync));
            checkpoint.set(&tp, 9).expect_err("not synced");
            assert_eq!(in_file(), Some(9));
        };
        fail_to_set();
        checkpoint.remove(&tp).expect("written");
        assert_eq!(in_file(), None);

        checkpoint.set(&tp, 2).expect("written");
        fail_to_set();
        checkpoint.lower(&tp, 5).expect("written");
        assert_eq!(in_file(), Some(5));
    }

    #[test]
    fn absent_and_damaged_files_count_as_empty() {
        let dir = tempfile::tempdir().expect("a directory");
        let tp = TopicPartition::new("a", 0);
        assert_eq!(
            OffsetCheckpoint::open(dir.path(), "absent")
                .expect("read")
                .get(&tp),
            None
        );
        for text in [
            "1\n0\n",
            "0\n2\na 0 5\n",
            "0\n1\na 0\n",
            "0\n1\na 0 -5\n",
            "0\n1\na 0 5 6\n",
        ] {
            std::fs::write(dir.path().join("x"), text).expect("written");
            assert!(read(&dir.path().join("x")).is_err(), "{text:?}");
            assert_eq!(
                OffsetCheckpoint::open(dir.path(), "x")
                    .expect("read")
                    .get(&tp),
                None
            );
        }
    }

    #[test]
    fn a_file_that_cannot_be_read_is_not_taken_for_empty() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::create_dir(dir.path().join(LOG_START_OFFSET_CHECKPOINT)).expect("created");
        assert!(OffsetCheckpoint::open(dir.path(), LOG_START_OFFSET_CHECKPOINT).is_err());
    }
}
