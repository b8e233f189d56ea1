//! Reads the last records of a replica's log from disk, which also works while the broker is down.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use highwater_storage::record_batch::{Batches, RecordReader};

use crate::view::TailRecord;

/// How many records of each log are shown.
const TAIL_RECORDS: usize = 14;
/// The maximum size of one read.
const READ_BYTES: u64 = 1 << 20;
/// How many characters of a record's value are shown.
const VALUE_LETTERS: usize = 24;

/// Follows a log file, reading only the new batches each time.
#[derive(Debug, Default)]
pub(crate) struct LogTail {
    file: Option<PathBuf>,
    last_batch: Bytes,
    /// Where `last_batch` ends in the file.
    position: u64,
    records: VecDeque<TailRecord>,
    end: i64,
}

impl LogTail {
    /// Reads the new batches of the log in `dir`. Starts over if the log has been truncated or replaced.
    ///
    /// # Errors
    /// When the log exists but cannot be read.
    pub(crate) fn read(&mut self, dir: &Path) -> io::Result<()> {
        let Some(path) = last_segment(dir)? else {
            *self = LogTail::default();
            return Ok(());
        };
        let mut file = File::open(&path)?;
        let mut read_from = |position| {
            file.seek(SeekFrom::Start(position))?;
            let mut bytes = Vec::new();
            (&file).take(READ_BYTES).read_to_end(&mut bytes)?;
            io::Result::Ok(Bytes::from(bytes))
        };
        // A log is truncated in place and may have grown again since, so the file size does not reveal a truncation.
        // Check that the last known batch is still there.
        let known = self.last_batch.len();
        if self.file.as_ref() != Some(&path)
            || !read_from(self.position - known as u64)?.starts_with(&self.last_batch)
        {
            *self = LogTail {
                end: base_offset(&path).unwrap_or(0),
                file: Some(path),
                ..LogTail::default()
            };
        }
        self.take(&read_from(self.position)?);
        Ok(())
    }

    /// Parses the complete batches in `bytes`. A partial batch at the end is left for the next read.
    fn take(&mut self, bytes: &Bytes) {
        let mut batches = Batches::new(bytes);
        while let Some(Ok((header, batch))) = batches.next() {
            let batch = bytes.slice_ref(batch);
            (self.end, self.last_batch) = (header.next_offset(), batch.clone());
            let Ok(mut records) = RecordReader::new(&batch) else {
                continue;
            };
            while let Ok(Some(record)) = records.next_record(VALUE_LETTERS * size_of::<char>()) {
                let value = record.value.as_deref().unwrap_or_default();
                let value = String::from_utf8_lossy(value);
                self.records.push_back(TailRecord {
                    offset: record.offset,
                    leader_epoch: header.partition_leader_epoch,
                    value: value.chars().take(VALUE_LETTERS).collect(),
                });
                if self.records.len() > TAIL_RECORDS {
                    self.records.pop_front();
                }
            }
        }
        self.position += batches.position() as u64;
    }

    /// The last records.
    pub(crate) fn records(&self) -> Vec<TailRecord> {
        self.records.iter().cloned().collect()
    }

    /// The offset after the last record; `None` if there is no log.
    pub(crate) fn end(&self) -> Option<i64> {
        self.file.as_ref().map(|_| self.end)
    }
}

/// The last segment of a log; `None` when there is no log.
fn last_segment(dir: &Path) -> io::Result<Option<PathBuf>> {
    let entries = match std::fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let segments = entries
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "log"));
    // Segment names are zero-padded offsets, so they sort in offset order.
    Ok(segments.max())
}

fn base_offset(segment: &Path) -> Option<i64> {
    segment.file_stem()?.to_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::RecordBatchBuilder;

    use super::*;

    fn batch(offset: i64, epoch: i32, value: &str) -> Bytes {
        let mut builder = RecordBatchBuilder::new()
            .base_offset(offset)
            .leader_epoch(epoch);
        builder.append(1, None, Some(value.as_bytes()));
        builder.build().expect("a batch")
    }

    fn values(tail: &LogTail) -> Vec<String> {
        let records = tail.records().into_iter();
        records
            .map(|record| format!("{}:{}:{}", record.offset, record.leader_epoch, record.value))
            .collect()
    }

    #[test]
    fn what_is_new_is_read_and_a_cut_log_anew() {
        let dir = tempfile::tempdir().expect("a directory");
        let segment = dir.path().join("00000000000000000000.log");
        let mut tail = LogTail::default();
        tail.read(&dir.path().join("none")).expect("no log");
        assert_eq!(tail.end(), None);
        let mut bytes = [batch(0, 0, "m0"), batch(1, 0, "dirty")].concat();
        std::fs::write(&segment, &bytes).expect("written");
        tail.read(dir.path()).expect("read");
        assert_eq!(
            (values(&tail), tail.end()),
            (vec!["0:0:m0".into(), "1:0:dirty".into()], Some(2))
        );
        // Half a batch is left for later.
        let next = batch(2, 1, "m2");
        bytes.extend(&next[..next.len() / 2]);
        std::fs::write(&segment, &bytes).expect("written");
        tail.read(dir.path()).expect("read");
        assert_eq!(tail.end(), Some(2));
        let bytes = [batch(0, 0, "m0"), batch(1, 1, "clean"), next].concat();
        std::fs::write(&segment, bytes).expect("cut in place, and grown again");
        tail.read(dir.path()).expect("read");
        assert_eq!(values(&tail), ["0:0:m0", "1:1:clean", "2:1:m2"]);
    }

    #[test]
    fn only_the_last_records_are_kept() {
        let mut tail = LogTail::default();
        let many: Vec<Bytes> = (0..40).map(|offset| batch(offset, 0, "x")).collect();
        tail.take(&Bytes::from(many.concat()));
        assert_eq!(tail.records().len(), TAIL_RECORDS);
        assert_eq!(tail.records()[TAIL_RECORDS - 1].offset, 39);
    }
}
