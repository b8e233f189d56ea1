//! How leaders and coordinators name one of a producer's transactions in a partition, and say how it has ended.

use highwater_replication::primitives::{ReadError, Reader};
use highwater_storage::LeaderEpoch;

/// Tells a transaction from all others of its producer in a partition. The producer epoch does not in version 1 of the
/// protocol, and an offset is used again after a truncation or in a topic that was created again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnIdentity {
    pub topic_id: [u8; 16],
    pub first_offset: i64,
    /// Of its last batch, so that the identity changes if a later leader lets another transaction join it.
    pub leader_epoch: LeaderEpoch,
}

impl TxnIdentity {
    pub fn write(&self, out: &mut Vec<u8>) {
        out.extend(self.topic_id);
        out.extend(self.first_offset.to_be_bytes());
        out.extend(self.leader_epoch.0.to_be_bytes());
    }

    /// # Errors
    /// When the bytes end too early.
    pub fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            topic_id: reader.array()?,
            first_offset: reader.int64()?,
            leader_epoch: LeaderEpoch(reader.int32()?),
        })
    }
}

/// A transaction that a marker has ended in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TxnOutcome {
    pub identity: TxnIdentity,
    pub is_commit: bool,
}

impl TxnOutcome {
    pub fn write(&self, out: &mut Vec<u8>) {
        self.identity.write(out);
        out.push(self.is_commit.into());
    }

    /// # Errors
    /// When the bytes end too early.
    pub fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(Self {
            identity: TxnIdentity::read(reader)?,
            is_commit: reader.array::<1>()? == [1],
        })
    }
}
