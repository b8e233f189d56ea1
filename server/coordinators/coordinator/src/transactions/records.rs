//! The keys and values of `__transaction_state` in Kafka's own encoding.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use highwater_replication::primitives::{
    Prefix, ReadError, Reader, write_bytes, write_length, write_null, write_tagged_fields,
};
use highwater_storage::TopicPartition;
use highwater_storage::tags::ENDED_TAG;

use crate::transactions::metadata::{
    ProducerIdAndEpoch, TransactionMetadata, TransactionState, TransactionalId,
};
use crate::transactions::outcome::TxnOutcome;

/// The longest transactional id that a key can hold.
pub(crate) const MAX_ID_BYTES: usize = i16::MAX as usize;

const KEY_VERSION: i16 = 0;
const PREVIOUS_PRODUCER_ID: u32 = 0;
const NEXT_PRODUCER_ID: u32 = 1;
const CLIENT_TRANSACTION_VERSION: u32 = 2;
/// Highwater's own tag, which others pass over: a list of partitions, and then an outcome for each.
const ENDED: u32 = ENDED_TAG.unsigned_abs();

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RecordError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("a name is null or not UTF-8")]
    Name,
    #[error("unknown transaction state {0}")]
    State(u8),
    /// A key of a later release, which is not the state of a transactional id.
    #[error("unknown type {0}")]
    Type(i16),
}

/// The whole state of one transactional id; the last record of an id wins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TransactionRecord {
    pub(crate) id: TransactionalId,
    /// The id's state, or `None` for a tombstone.
    pub(crate) metadata: Option<TransactionMetadata>,
    /// In a completion, what the transaction's markers have ended. Only a value of version 1 stores it.
    pub(crate) ended: BTreeMap<TopicPartition, TxnOutcome>,
    /// Whether the value has version 1 even if it needs no tagged field.
    pub(crate) is_flexible: bool,
    /// Set in a loaded record whose value has a later version. The id's state is then unknown, and `metadata` is `None`.
    pub(crate) is_unreadable: bool,
}

impl TransactionRecord {
    pub(crate) fn key(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(4 + self.id.len());
        out.extend(KEY_VERSION.to_be_bytes());
        write_bytes(self.id.as_bytes(), Prefix::Int16, &mut out);
        out
    }

    pub(crate) fn value(&self) -> Option<Vec<u8>> {
        let has_outcomes = self.is_flexible && !self.ended.is_empty();
        self.value_with(has_outcomes.then(|| encode_ended(&self.ended)).as_deref())
    }

    pub(crate) fn value_without_outcomes(&self) -> Option<Vec<u8>> {
        self.value_with(None)
    }

    fn value_with(&self, ended: Option<&[u8]>) -> Option<Vec<u8>> {
        let metadata = self.metadata.as_ref()?;
        let previous = metadata.previous_producer_id.map(i64::to_be_bytes);
        let next = metadata.next_producer_id.map(i64::to_be_bytes);
        let version = metadata.transaction_version.to_be_bytes();
        let tags = [
            (PREVIOUS_PRODUCER_ID, previous.as_ref().map(|id| &id[..])),
            (NEXT_PRODUCER_ID, next.as_ref().map(|id| &id[..])),
            (
                CLIENT_TRANSACTION_VERSION,
                (metadata.transaction_version != 0).then_some(&version[..]),
            ),
            (ENDED, ended),
        ];
        // Use the flexible version whenever there are tagged fields, or a change of producer id would not survive a
        // failover.
        let is_flexible = self.is_flexible || tags.iter().any(|(_, value)| value.is_some());

        let mut out = Vec::with_capacity(128);
        out.extend(i16::from(is_flexible).to_be_bytes());
        out.extend(metadata.producer.id.to_be_bytes());
        out.extend(metadata.producer.epoch.to_be_bytes());
        out.extend(metadata.timeout_ms.to_be_bytes());
        out.push(metadata.state as u8);
        match metadata.state {
            TransactionState::Empty => write_null(Prefix::of_array(is_flexible), &mut out),
            _ => write_partitions(&metadata.partitions, is_flexible, &mut out),
        }
        out.extend(metadata.last_update_ms.to_be_bytes());
        out.extend(metadata.start_ms.to_be_bytes());
        if is_flexible {
            write_tagged_fields(&tags, &mut out);
        }
        Some(out)
    }

    pub(crate) fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Self, RecordError> {
        let mut key = Reader::new(key);
        let id = match key.int16()? {
            KEY_VERSION => read_name(&mut key, Prefix::Int16)?,
            other => return Err(RecordError::Type(other)),
        };
        let mut record = Self {
            id,
            metadata: None,
            ended: BTreeMap::new(),
            is_flexible: false,
            is_unreadable: false,
        };
        if let Some(mut value) = value.map(Reader::new) {
            record.is_flexible = match value.int16()? {
                0 => false,
                1 => true,
                _ => {
                    record.is_unreadable = true;
                    return Ok(record);
                }
            };
            record.metadata = Some(read_metadata(
                &mut value,
                record.is_flexible,
                &mut record.ended,
            )?);
        }
        Ok(record)
    }
}

fn encode_ended(ended: &BTreeMap<TopicPartition, TxnOutcome>) -> Vec<u8> {
    let mut out = Vec::new();
    write_partitions(ended.keys(), true, &mut out);
    ended.values().for_each(|outcome| outcome.write(&mut out));
    out
}

fn write_partitions<'a>(
    partitions: impl IntoIterator<Item = &'a TopicPartition>,
    is_flexible: bool,
    out: &mut Vec<u8>,
) {
    let array = Prefix::of_array(is_flexible);
    let partitions = Vec::from_iter(partitions);
    let topics = || partitions.chunk_by(|a, b| a.topic == b.topic);
    write_length(topics().count(), array, out);
    for of_topic in topics() {
        write_bytes(
            of_topic[0].topic.as_bytes(),
            Prefix::of_string(is_flexible),
            out,
        );
        write_length(of_topic.len(), array, out);
        for partition in of_topic {
            out.extend(partition.partition.to_be_bytes());
        }
        if is_flexible {
            write_tagged_fields(&[], out);
        }
    }
}

fn read_name(reader: &mut Reader<'_>, prefix: Prefix) -> Result<Arc<str>, RecordError> {
    let bytes = reader.nullable_bytes(prefix)?;
    let name = bytes.and_then(|bytes| str::from_utf8(bytes).ok());
    name.map(Arc::from).ok_or(RecordError::Name)
}

fn read_partitions(
    reader: &mut Reader<'_>,
    is_flexible: bool,
) -> Result<BTreeSet<TopicPartition>, RecordError> {
    let array = Prefix::of_array(is_flexible);
    let mut partitions = BTreeSet::new();
    for _ in 0..reader.length(array)?.unwrap_or(0) {
        let topic = read_name(reader, Prefix::of_string(is_flexible))?;
        for _ in 0..reader.length(array)?.unwrap_or(0) {
            partitions.insert(TopicPartition::new(topic.clone(), reader.int32()?));
        }
        if is_flexible {
            reader.skip_tagged_fields()?;
        }
    }
    Ok(partitions)
}

fn read_metadata(
    reader: &mut Reader<'_>,
    is_flexible: bool,
    ended: &mut BTreeMap<TopicPartition, TxnOutcome>,
) -> Result<TransactionMetadata, RecordError> {
    let (id, epoch, timeout_ms) = (reader.int64()?, reader.int16()?, reader.int32()?);
    let [state] = reader.array()?;
    let known = TransactionState::ALL.get(usize::from(state));
    let mut metadata = TransactionMetadata {
        producer: ProducerIdAndEpoch { id, epoch },
        previous_producer_id: None,
        next_producer_id: None,
        last_epoch: None,
        timeout_ms,
        state: *known.ok_or(RecordError::State(state))?,
        partitions: read_partitions(reader, is_flexible)?,
        last_update_ms: reader.int64()?,
        start_ms: reader.int64()?,
        transaction_version: 0,
    };
    if is_flexible {
        // Apache Kafka may write the current producer id as the previous one. Treat that as absent.
        let other = |other: i64| (other >= 0 && other != id).then_some(other);
        reader.tagged_fields(|tag, mut field| {
            match tag {
                PREVIOUS_PRODUCER_ID => metadata.previous_producer_id = other(field.int64()?),
                NEXT_PRODUCER_ID => metadata.next_producer_id = other(field.int64()?),
                CLIENT_TRANSACTION_VERSION => metadata.transaction_version = field.int16()?,
                ENDED => {
                    for partition in read_partitions(&mut field, true)? {
                        ended.insert(partition, TxnOutcome::read(&mut field)?);
                    }
                }
                _ => {}
            }
            Ok::<_, RecordError>(())
        })?;
    }
    Ok(metadata)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8] = b"\0\0\0\x02tx";
    /// Producer 7, epoch 3, a time-out of 60 s.
    const PRODUCER: &str = "0000000000000007 0003 0000ea60";
    const TIMES: &str = "0000000000000009 0000000000000008";

    fn bytes(hex: &str) -> Vec<u8> {
        let hex = hex.replace(' ', "");
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        (0..hex.len()).step_by(2).map(byte).collect()
    }

    fn decode(hex: &str) -> Result<TransactionRecord, RecordError> {
        TransactionRecord::decode(KEY, Some(&bytes(hex)))
    }

    fn round_trip(hex: &str) -> TransactionMetadata {
        let (record, value) = (decode(hex).unwrap(), bytes(hex));
        for end in 0..value.len() {
            assert!(TransactionRecord::decode(KEY, Some(&value[..end])).is_err());
        }
        assert_eq!((&record.key()[..], record.value()), (KEY, Some(value)));
        record.metadata.unwrap()
    }

    #[test]
    fn both_versions_have_kafkas_layout() {
        let topics = "00000002 000161 00000002 00000000 00000005 000162 00000001 00000001";
        let old = round_trip(&format!("0000 {PRODUCER} 02 {topics} {TIMES}"));
        assert_eq!(old.producer, ProducerIdAndEpoch { id: 7, epoch: 3 });
        assert_eq!(old.state, TransactionState::PrepareCommit);
        assert_eq!(
            (old.timeout_ms, old.last_update_ms, old.start_ms),
            (60_000, 9, 8)
        );
        let partitions = Vec::from_iter(old.partitions.iter().map(ToString::to_string));
        assert_eq!(partitions, ["a-0", "a-5", "b-1"]);

        let topics = "03 0261 03 00000000 00000005 00 0262 02 00000001 00";
        let tags = "03 0008 0000000000000006 0108 000000000000000a 0202 0002";
        let new = round_trip(&format!("0001 {PRODUCER} 02 {topics} {TIMES} {tags}"));
        let expected = TransactionMetadata {
            previous_producer_id: Some(6),
            next_producer_id: Some(10),
            transaction_version: 2,
            ..old
        };
        assert_eq!(new, expected);
    }

    #[test]
    fn a_completion_has_its_outcomes_in_a_tagged_field() {
        let outcome = format!("{} 0000000000000005 00000002 01", "07".repeat(16));
        let hex =
            format!("0001 {PRODUCER} 04 01 {TIMES} 01 d79001 26 02 0261 02 00000003 00 {outcome}");
        round_trip(&hex);
        let outcome = decode(&hex).unwrap().ended[&TopicPartition::new("a", 3)];
        assert_eq!(
            (outcome.identity.first_offset, outcome.is_commit),
            (5, true)
        );
    }

    #[test]
    fn partitions_are_null_only_in_the_empty_state() {
        round_trip(&format!("0000 {PRODUCER} 00 ffffffff {TIMES}"));
        round_trip(&format!("0001 {PRODUCER} 00 00 {TIMES} 00"));
        round_trip(&format!("0001 {PRODUCER} 04 01 {TIMES} 00"));
    }

    #[test]
    fn unknown_tags_and_an_unchanged_previous_id_mean_nothing() {
        let with = |tags| decode(&format!("0001 {PRODUCER} 00 00 {TIMES} {tags}")).unwrap();
        assert_eq!(with("02 0008 0000000000000007 0901 ff"), with("00"));
    }

    #[test]
    fn later_versions_are_told_from_damage() {
        assert!(decode("0002").is_ok_and(|record| record.is_unreadable));
        assert_eq!(
            TransactionRecord::decode(&[0, 1], None),
            Err(RecordError::Type(1))
        );
        assert_eq!(
            decode(&format!("0000 {PRODUCER} 09")),
            Err(RecordError::State(9))
        );
    }
}
