//! The keys and values of `__share_group_state` in Kafka's own encoding.

use highwater_replication::primitives::{
    Prefix, ReadError, Reader, write_bytes, write_length, write_tagged_fields,
};
use highwater_storage::tags::LOG_EPOCHS_TAG;
use uuid::Uuid;

use crate::share::{DeliveryState, SharePartitionKey, StateBatch, StoredState};
use crate::share_coordinator::operation::NO_STATE;
use crate::share_coordinator::state::Origin;

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const VALUE_VERSION: i16 = 0;
const DELIVERY_COMPLETE_COUNT: u32 = 0;
/// Highwater's own tagged field of a snapshot, which Apache Kafka ignores.
const ORIGIN: u32 = LOG_EPOCHS_TAG.unsigned_abs();
/// The size of the key and value of a snapshot, without the group id, the batches and the origin.
const FIXED_BYTES: usize = 77;
const BATCH_BYTES: usize = 20;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RecordError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("the group id is null or not UTF-8")]
    GroupId,
    #[error("unknown delivery state {0}")]
    State(i8),
    #[error("the leader epochs of the log are malformed")]
    Origin,
    #[error("unknown version {0} of the value")]
    Version(i16),
    /// Written by a later release.
    #[error("unknown type {0}")]
    Type(i16),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ShareRecord {
    pub(crate) key: SharePartitionKey,
    /// `None` deletes the state.
    pub(crate) value: Option<Value>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Value {
    pub(crate) kind: Kind,
    /// Counts the snapshots of a key.
    pub(crate) snapshot_epoch: i32,
    pub(crate) state: StoredState,
    /// Only a snapshot has another than [`Origin::LeaderEpoch`].
    pub(crate) origin: Origin,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// The whole state. The times differ if it was written again only so that the log can be pruned.
    Snapshot { create_ms: i64, write_ms: i64 },
    /// A change that is merged into the state. It does not store the state epoch.
    Update,
}

impl ShareRecord {
    /// An upper bound on the encoded size of the key and value.
    pub(crate) fn size(&self) -> usize {
        let varying =
            |value: &Value| value.state.batches.len() * BATCH_BYTES + value.origin.encoded_len();
        FIXED_BYTES + self.key.group_id.len() + self.value.as_ref().map_or(0, varying)
    }

    pub(crate) fn key(&self) -> Vec<u8> {
        let record_type = match self.value.as_ref().map(|value| value.kind) {
            Some(Kind::Update) => UPDATE,
            Some(Kind::Snapshot { .. }) | None => SNAPSHOT,
        };
        let group_id = self.key.group_id.as_bytes();
        let mut out = Vec::with_capacity(24 + group_id.len());
        out.extend(record_type.to_be_bytes());
        write_bytes(group_id, Prefix::Int16, &mut out);
        out.extend(self.key.topic_id.as_bytes());
        out.extend(self.key.partition.to_be_bytes());
        out
    }

    pub(crate) fn value(&self) -> Option<Vec<u8>> {
        let value = self.value.as_ref()?;
        let state = &value.state;
        let mut out = Vec::with_capacity(FIXED_BYTES + state.batches.len() * BATCH_BYTES);
        out.extend(VALUE_VERSION.to_be_bytes());
        out.extend(value.snapshot_epoch.to_be_bytes());
        if value.kind != Kind::Update {
            out.extend(state.state_epoch.to_be_bytes());
        }
        out.extend(state.leader_epoch.to_be_bytes());
        out.extend(state.start_offset.to_be_bytes());
        if let Kind::Snapshot {
            create_ms,
            write_ms,
        } = value.kind
        {
            out.extend(create_ms.to_be_bytes());
            out.extend(write_ms.to_be_bytes());
        }
        write_length(state.batches.len(), Prefix::Compact, &mut out);
        for batch in &state.batches {
            out.extend(batch.first_offset.to_be_bytes());
            out.extend(batch.last_offset.to_be_bytes());
            out.push(batch.state as u8);
            out.extend(batch.delivery_count.to_be_bytes());
            write_tagged_fields(&[], &mut out);
        }
        let has_count = state.delivery_complete_count != NO_STATE.delivery_complete_count;
        let count = state.delivery_complete_count.to_be_bytes();
        let count = has_count.then_some(&count[..]);
        let origin = value.origin.encode();
        let fields = [
            (DELIVERY_COMPLETE_COUNT, count),
            (ORIGIN, origin.as_deref()),
        ];
        write_tagged_fields(&fields, &mut out);
        Some(out)
    }

    pub(crate) fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Self, RecordError> {
        let mut key = Reader::new(key);
        let is_snapshot = match key.int16()? {
            SNAPSHOT => true,
            UPDATE => false,
            other => return Err(RecordError::Type(other)),
        };
        let group_id = key.nullable_bytes(Prefix::Int16)?;
        let group_id = group_id.and_then(|bytes| str::from_utf8(bytes).ok());
        let key = SharePartitionKey {
            group_id: group_id.ok_or(RecordError::GroupId)?.into(),
            topic_id: Uuid::from_bytes(key.array()?),
            partition: key.int32()?,
        };
        // Only a snapshot can be a tombstone.
        let value = value.or((!is_snapshot).then_some(&[]));
        let value = value.map(|value| read_value(&mut Reader::new(value), is_snapshot));
        let value = value.transpose()?;
        Ok(Self { key, value })
    }
}

fn read_value(reader: &mut Reader<'_>, is_snapshot: bool) -> Result<Value, RecordError> {
    match reader.int16()? {
        VALUE_VERSION => {}
        other => return Err(RecordError::Version(other)),
    }
    let snapshot_epoch = reader.int32()?;
    let (mut state, mut kind) = (NO_STATE, Kind::Update);
    if is_snapshot {
        state.state_epoch = reader.int32()?;
    }
    state.leader_epoch = reader.int32()?;
    state.start_offset = reader.int64()?;
    if is_snapshot {
        kind = Kind::Snapshot {
            create_ms: reader.int64()?,
            write_ms: reader.int64()?,
        };
    }
    for _ in 0..reader.length(Prefix::Compact)?.unwrap_or(0) {
        let (first_offset, last_offset) = (reader.int64()?, reader.int64()?);
        let code = i8::from_be_bytes(reader.array()?);
        state.batches.push(StateBatch {
            first_offset,
            last_offset,
            state: DeliveryState::from_code(code).ok_or(RecordError::State(code))?,
            delivery_count: reader.int16()?,
        });
        reader.skip_tagged_fields()?;
    }
    let mut origin = Origin::LeaderEpoch;
    reader.tagged_fields(|tag, mut field| {
        match tag {
            DELIVERY_COMPLETE_COUNT => state.delivery_complete_count = field.int32()?,
            ORIGIN => origin = Origin::decode(field.remaining()).ok_or(RecordError::Origin)?,
            _ => {}
        }
        Ok::<_, RecordError>(())
    })?;
    Ok(Value {
        kind,
        snapshot_epoch,
        state,
        origin,
    })
}
