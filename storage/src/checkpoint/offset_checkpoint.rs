//! Offsets of many partitions in one file: `recovery-point-offset-checkpoint`, `replication-offset-checkpoint`,
//! `log-start-offset-checkpoint`, `cleaner-offset-checkpoint`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::file::{Durability, counted_lines, read_text, write_noting_rename};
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
    /// The highest offsets of the writes that have failed after their rename, since the last one that succeeded. The
    /// file may be any of those.
    in_doubt: Option<BTreeMap<TopicPartition, i64>>,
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
                ..Offsets::default()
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
        [
            Some(&*offsets.in_file),
            offsets.being_written.as_deref(),
            offsets.in_doubt.as_ref(),
        ]
        .into_iter()
        .filter_map(|offsets| offsets?.get(topic_partition).copied())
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
            write(&self.dir, self.name, &BTreeMap::new(), &mut false)?;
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

    /// Changes what the file holds, durably, if that is a change. After an error it counts as unchanged, and the
    /// next call writes it if it may not be.
    /// Values that `change` reads are not older than those that another thread has written.
    pub(crate) fn change(
        &self,
        change: impl FnOnce(&mut BTreeMap<TopicPartition, i64>),
    ) -> Result<(), StorageError> {
        let _writing = self.writing.lock();
        let mut offsets = self.offsets.lock();
        let mut changed = BTreeMap::clone(&offsets.in_file);
        change(&mut changed);
        if *offsets.in_file == changed && offsets.in_doubt.is_none() {
            return Ok(());
        }
        let changed = Arc::new(changed);
        offsets.being_written = Some(Arc::clone(&changed));
        let mut is_renamed = false;
        // Whoever creates a partition looks at the offsets, and must not wait for the disk.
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
    is_renamed: &mut bool,
) -> Result<(), StorageError> {
    let mut text = String::with_capacity(16 + 40 * offsets.len());
    // Writing to a string cannot fail.
    let _ = writeln!(text, "0\n{}", offsets.len());
    for (TopicPartition { topic, partition }, offset) in offsets {
        let _ = writeln!(text, "{topic} {partition} {offset}");
    }
    write_noting_rename(dir, name, text.as_bytes(), Durability::Synced, is_renamed)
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
        assert_eq!(in_file(), Some(2));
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
