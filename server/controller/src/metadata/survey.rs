//! A look at the metadata log and its newest snapshot that changes no file, for the decisions that come before a data
//! directory is opened. Opening a log repairs it, so a directory that is refused must not get that far.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use bytes::Bytes;
use highwater_host::{fs, salvage};
use highwater_replication::cluster::MetadataRecord;
use highwater_replication::cluster::image::METADATA_VERSION_FEATURE;
use highwater_replication::cluster::records::is_zookeeper_in_use;
use highwater_storage::StorageError;
use highwater_storage::record_batch::{BatchError, Batches, RecordReader, verify_crc};

use super::{MetadataError, snapshot};

/// Bytes of a file that are read at a time: twice the largest batch that Apache Kafka writes.
const READ_BYTES: u64 = 16 << 20;

/// What the readable metadata records say. Damage is passed over here, and reported when the log is opened.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// The level of `metadata.version`; 0 if no record sets it.
    pub metadata_version: i16,
    /// Whether a migration from ZooKeeper has begun and was not finalized.
    pub is_migrating: bool,
    /// The ids of the brokers that have registered.
    pub brokers: BTreeSet<i32>,
}

impl Survey {
    /// Reads `dir`, the folder of a metadata log. Blocks on the disk.
    ///
    /// # Errors
    /// When the folder cannot be listed or a file cannot be read.
    pub fn of(dir: &Path) -> Result<Self, MetadataError> {
        let mut survey = Self::default();
        let mut read = |path: &Path, from_offset| {
            let read = survey.read(path, from_offset);
            read.map_err(|error| StorageError::io("read", path, error))
        };
        let snapshot = snapshot::list(dir)?.pop();
        if let Some(snapshot) = &snapshot {
            read(&snapshot.path(dir), 0)?;
        }
        let from_offset = snapshot.map_or(0, |snapshot| snapshot.end_offset);
        let segments = segments(dir).map_err(|error| StorageError::io("list", dir, error))?;
        let first = segments.range(..=from_offset).next_back().unwrap_or(&0);
        for base_offset in segments.range(first..) {
            read(&dir.join(format!("{base_offset:020}.log")), from_offset)?;
        }
        Ok(survey)
    }

    /// Takes note of the batches of a file that end after `from_offset`, up to the first invalid one.
    fn read(&mut self, path: &Path, from_offset: i64) -> io::Result<()> {
        let file = fs::open(path)?;
        let (mut position, len) = (0, file.metadata()?.len());
        loop {
            let mut bytes = vec![0; READ_BYTES.min(len - position) as usize];
            salvage::read_exact_at(&file, &mut bytes, position)?;
            let bytes = Bytes::from(bytes);
            let mut batches = Batches::new(&bytes);
            for (header, batch) in batches.by_ref().map_while(Result::ok) {
                let is_wanted = !header.is_control() && header.next_offset() > from_offset;
                if is_wanted && self.note(&bytes.slice_ref(batch)).is_err() {
                    return Ok(());
                }
            }
            if batches.position() == 0 {
                return Ok(());
            }
            position += batches.position() as u64;
        }
    }

    fn note(&mut self, batch: &Bytes) -> Result<(), BatchError> {
        verify_crc(batch)?;
        let mut records = RecordReader::new(batch)?;
        while let Some(record) = records.next_record(usize::MAX)? {
            let value = record.value.unwrap_or_default();
            self.is_migrating = is_zookeeper_in_use(&value).unwrap_or(self.is_migrating);
            match MetadataRecord::decode(&value) {
                Ok(MetadataRecord::FeatureLevel(it)) if it.name == METADATA_VERSION_FEATURE => {
                    self.metadata_version = it.feature_level;
                }
                Ok(MetadataRecord::RegisterBroker(it)) => {
                    self.brokers.insert(it.broker_id);
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// The base offsets of the segments in `dir`.
fn segments(dir: &Path) -> io::Result<BTreeSet<i64>> {
    let mut offsets = BTreeSet::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name();
        let digits = name.to_str().and_then(|name| name.strip_suffix(".log"));
        let digits = digits.filter(|digits| digits.len() == 20);
        offsets.extend(digits.and_then(|digits| digits.parse::<i64>().ok()));
    }
    Ok(offsets)
}
