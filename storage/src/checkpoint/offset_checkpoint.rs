//! Offsets of many partitions in one file: `recovery-point-offset-checkpoint`, `replication-offset-checkpoint`,
//! `log-start-offset-checkpoint`, `cleaner-offset-checkpoint`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::file::{Durability, counted_lines, read_text, write_atomically};
use crate::errors::StorageError;
use crate::types::TopicPartition;

/// What is known to be on disk.
pub(crate) const RECOVERY_POINT_CHECKPOINT: &str = "recovery-point-offset-checkpoint";
/// High watermarks.
pub(crate) const REPLICATION_OFFSET_CHECKPOINT: &str = "replication-offset-checkpoint";
/// Log starts that are not a segment's beginning.
pub(crate) const LOG_START_OFFSET_CHECKPOINT: &str = "log-start-offset-checkpoint";

/// Where compaction goes on.
pub(crate) const CLEANER_OFFSET_CHECKPOINT: &str = "cleaner-offset-checkpoint";

/// A file of offsets by partition, and what is in it.
#[derive(Debug)]
pub(crate) struct OffsetCheckpoint {
    dir: PathBuf,
    name: &'static str,
    /// Held, before `offsets`, while the file is changed.
    writing: Mutex<()>,
    offsets: Mutex<Offsets>,
}

#[derive(Debug, Default)]
struct Offsets {
    has_file: bool,
    in_file: Arc<BTreeMap<TopicPartition, i64>>,
    being_written: Option<Arc<BTreeMap<TopicPartition, i64>>>,
}

impl OffsetCheckpoint {
    /// Reads the file `name` in `dir`. No file means no offsets. A damaged one counts as absent, and is reported:
    /// every offset in it can be done without.
    ///
    /// # Errors
    /// When the disk does not return it: the next start may, and would trust offsets that were not lowered.
    pub(crate) fn open(dir: &Path, name: &'static str) -> Result<Self, StorageError> {
        let offsets = match read(&dir.join(name)) {
            Err(error @ StorageError::Corrupt { .. }) => {
                tracing::warn!(%error, "going on without an offset checkpoint");
                None
            }
            read => read?,
        };
        Ok(Self {
            dir: dir.to_owned(),
            name,
            writing: Mutex::new(()),
            offsets: Mutex::new(Offsets {
                has_file: offsets.is_some(),
                in_file: Arc::new(offsets.unwrap_or_default()),
                being_written: None,
            }),
        })
    }

    /// The partition's offset in the file.
    pub(crate) fn get(&self, topic_partition: &TopicPartition) -> Option<i64> {
        self.offsets.lock().in_file.get(topic_partition).copied()
    }

    /// The highest offset that the file may have for the partition once a write that is under way has ended.
    fn highest(&self, topic_partition: &TopicPartition) -> Option<i64> {
        let offsets = self.offsets.lock();
        let both = offsets.being_written.iter().chain([&offsets.in_file]);
        both.filter_map(|offsets| offsets.get(topic_partition).copied())
            .max()
    }

    /// Whether there is a valid file, with or without offsets.
    pub(crate) fn exists(&self) -> bool {
        self.offsets.lock().has_file
    }

    /// Writes a file without offsets, unless there is one.
    pub(crate) fn create_if_absent(&self) -> Result<(), StorageError> {
        if self.exists() {
            return Ok(());
        }
        let _writing = self.writing.lock();
        if !self.exists() {
            write(&self.dir, self.name, &BTreeMap::new())?;
            self.offsets.lock().has_file = true;
        }
        Ok(())
    }

    /// All offsets in the file.
    pub(crate) fn all(&self) -> BTreeMap<TopicPartition, i64> {
        BTreeMap::clone(&self.offsets.lock().in_file)
    }

    /// Puts one offset into the file.
    pub(crate) fn set(
        &self,
        topic_partition: &TopicPartition,
        offset: i64,
    ) -> Result<(), StorageError> {
        self.change(|known| {
            known.insert(topic_partition.clone(), offset);
        })
    }

    /// Lowers the partition's offset, if it has a higher one.
    pub(crate) fn lower(
        &self,
        topic_partition: &TopicPartition,
        offset: i64,
    ) -> Result<(), StorageError> {
        if self
            .highest(topic_partition)
            .is_none_or(|known| known <= offset)
        {
            return Ok(());
        }
        self.change(|known| {
            if let Some(known) = known.get_mut(topic_partition) {
                *known = offset.min(*known);
            }
        })
    }

    /// Takes a partition out of the file.
    pub(crate) fn remove(&self, topic_partition: &TopicPartition) -> Result<(), StorageError> {
        self.remove_all(std::slice::from_ref(topic_partition))
    }

    /// Takes partitions out of the file, with one write.
    pub(crate) fn remove_all(&self, partitions: &[TopicPartition]) -> Result<(), StorageError> {
        if partitions
            .iter()
            .all(|partition| self.highest(partition).is_none())
        {
            return Ok(());
        }
        self.change(|known| {
            for partition in partitions {
                known.remove(partition);
            }
        })
    }

    /// Removes the file, which needs no space.
    pub(crate) fn clear(&self) -> Result<(), StorageError> {
        let (_writing, path) = (self.writing.lock(), self.dir.join(self.name));
        let failed = |error| StorageError::io("remove", &path, error);
        highwater_host::fs::remove_file(&path).map_err(failed)?;
        *self.offsets.lock() = Offsets::default();
        highwater_host::fs::sync_dir(&self.dir).map_err(failed)
    }

    /// Changes what the file holds, durably, if that is a change. After an error it holds what it did.
    /// Values that `change` reads are not older than those that another thread has written.
    pub(crate) fn change(
        &self,
        change: impl FnOnce(&mut BTreeMap<TopicPartition, i64>),
    ) -> Result<(), StorageError> {
        let _writing = self.writing.lock();
        let mut offsets = self.offsets.lock();
        let mut changed = BTreeMap::clone(&offsets.in_file);
        change(&mut changed);
        if *offsets.in_file == changed {
            return Ok(());
        }
        let changed = Arc::new(changed);
        offsets.being_written = Some(Arc::clone(&changed));
        // Whoever creates a partition looks at the offsets, and must not wait for the disk.
        let written = MutexGuard::unlocked(&mut offsets, || write(&self.dir, self.name, &changed));
        offsets.being_written = None;
        written.map(|()| (offsets.has_file, offsets.in_file) = (true, changed))
    }
}

fn read(path: &Path) -> Result<Option<BTreeMap<TopicPartition, i64>>, StorageError> {
    let Some(text) = read_text(path)? else {
        return Ok(None);
    };
    // Apache Kafka leaves the cleaner's file empty until it has something to say.
    if text.is_empty() {
        return Ok(None);
    }
    counted_lines(path, &text)?
        .into_iter()
        .map(|line| {
            parse_line(line)
                .ok_or_else(|| StorageError::corrupt(path, format!("bad line {line:?}")))
        })
        .collect::<Result<_, _>>()
        .map(Some)
}

fn write(
    dir: &Path,
    name: &str,
    offsets: &BTreeMap<TopicPartition, i64>,
) -> Result<(), StorageError> {
    let mut text = String::with_capacity(16 + 40 * offsets.len());
    // Writing to a string cannot fail.
    let _ = writeln!(text, "0\n{}", offsets.len());
    for (TopicPartition { topic, partition }, offset) in offsets {
        let _ = writeln!(text, "{topic} {partition} {offset}");
    }
    write_atomically(dir, name, text.as_bytes(), Durability::Synced)
}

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
        assert_eq!(text(), "0\n2\na 0 5\na.b-c 12 9223372036854775807\n");
        assert!(!dir.path().join("x.tmp").exists());
        let again = OffsetCheckpoint::open(dir.path(), "x").expect("read");
        assert_eq!((again.get(&a), again.get(&b)), (Some(5), Some(i64::MAX)));
        again.lower(&a, 7).expect("no change");
        again.lower(&b, 7).expect("written");
        again.remove(&a).expect("written");
        assert_eq!(text(), "0\n1\na.b-c 12 7\n");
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
