//! Highwater's own tagged fields in Kafka's messages and records.
//!
//! Their tags are far above those of Apache Kafka, which counts from 0 and skips the fields that it does not know. A
//! tag has to be unique only within its struct. Nodes of different releases exchange the fields, and some are stored,
//! so a tag never changes.

/// Each row has a tag, and the structs of Kafka's schemas that carry it.
macro_rules! tags {
    ($($(#[$doc:meta])* $name:ident = $tag:literal in $structs:expr;)*) => {
        $($(#[$doc])* pub const $name: i32 = $tag;)*

        #[cfg(test)]
        const ROWS: &[(&str, i32, &[&str])] = &[$((stringify!($name), $name, &$structs)),*];
    };
}

tags! {
    // Replication.
    /// A follower's log directories that are short of space. With it, a partition's limit of 0 bytes says that the
    /// follower has failed to append. The leader then waits no longer for that replica, and still sends it a single
    /// batch to try again with, unless it has no [headroom](HEADROOM_TAG).
    ROOM_TAG = 0x4857 in ["FetchRequest"];
    /// How many more bytes of producers' records each of a follower's log directories takes.
    HEADROOM_TAG = 0x4858 in ["FetchRequest"];
    /// How long the syncs of each of a broker's log directories take. A fetch has it only if that is not negligible.
    SYNC_TIMES_TAG = 0x4860 in ["FetchRequest", "BrokerHeartbeatRequest"];
    /// What the leader's cleaner has removed from a compacted partition.
    REMOVALS_TAG = 0x4859 in ["FetchResponse.PartitionData"];
    /// The offset below which a follower has to sync its log, if the response has records below it.
    FLUSH_TAG = 0x485A in ["FetchResponse.PartitionData"];
    /// No `acks=all` batch in the response lies beyond the offset of [`FLUSH_TAG`], or is there without it. It is empty.
    COVERED_TAG = 0x4860 in ["FetchResponse.PartitionData"];
    /// The offset below which a follower's log is synced, while it owes a sync. The fetch then acknowledges no more.
    SYNCED_TAG = 0x4857 in ["FetchRequest.FetchPartition"];
    /// The condition of a conditional append.
    CONDITION_TAG = 0x4857 in ["ProduceRequest"];

    // Brokers and the controller.
    /// The deletions of records. The response has a byte for each, which is 1 if the deletion is recorded.
    DELETIONS_TAG = 0x4858 in ["AlterPartitionRequest", "AlterPartitionResponse"];
    /// The log ends of a broker's replicas in partitions without a leader.
    LOG_ENDS_TAG = 0x4858 in ["BrokerHeartbeatRequest"];
    /// Which part of each of those logs is intact, and whether it has synced what `acks=all` asked for.
    INTACT_TAG = 0x4859 in ["BrokerHeartbeatRequest"];
    /// A broker's log directories that are short of space.
    SHORTAGES_TAG = 0x485A in ["BrokerHeartbeatRequest"];
    /// The partitions whose leadership a broker wants to hand over, since their logs are damaged.
    HANDOVERS_TAG = 0x485B in ["BrokerHeartbeatRequest"];
    /// The offset of the metadata from which on the broker has lost no leadership.
    DEPOSED_TAG = 0x4857 in ["BrokerHeartbeatResponse"];
    /// Asks a broker to probe its disks, since one of the cluster's is slow and has to be compared. It is empty.
    PROBE_TAG = 0x4858 in ["BrokerHeartbeatResponse"];
    /// The replicas that would be eligible leader replicas had they not crashed.
    CRASHED_ELR_TAG = 0x4857 in ["PartitionRecord", "PartitionChangeRecord"];
    /// What the settings want for a topic that is created with fewer replicas, as text.
    WANTED_TAG = 0x4857 in ["CreatableTopic"];
    /// The history of the metadata log. It is empty in the request that asks for it.
    /// Only a controller listener serves that request, so it never has [`ROOM_TAG`].
    HISTORY_TAG = 0x4857 in ["FetchRequest of the metadata", "FetchResponse", "SnapshotHeaderRecord"];
    /// The voters of the quorum.
    VOTERS_TAG = 0x4858 in ["FetchResponse"];
    /// The epoch of the controller that a forwarded request is meant for.
    EPOCH_TAG = 0x4857 in ["EnvelopeRequest"];
    /// The last offset that the controller has committed.
    OFFSET_TAG = 0x4857 in ["EnvelopeResponse"];

    // Transactions.
    /// Where the transaction begins in each partition.
    POSITIONS_TAG = 0x4857 in ["AddPartitionsToTxnTopic"];
    /// The open transactions that the leader has inherited.
    INHERITED_TAG = 0x4858 in ["AddPartitionsToTxnTopic"];
    /// The leader epoch and the sender's attempt, by which a leader knows a marker that was given up.
    STAMP_TAG = 0x4857 in ["WritableTxnMarkerTopic"];
    /// How earlier transactions have ended.
    OUTCOMES_TAG = 0x4858 in ["WritableTxnMarkerTopic"];
    /// The outcome of the transaction that a marker has ended.
    ENDED_TAG = 0x4857 in ["WritableTxnMarkerPartitionResult", "TransactionLogValue"];

    // Share groups.
    /// The leader epochs of a partition's log. It is empty in the request that asks for them.
    LOG_EPOCHS_TAG = 0x4857 in [
        "OffsetForLeaderEpochRequest",
        "EpochEndOffset",
        "ReadStateData.PartitionData",
        "ReadStateSummaryData.PartitionData",
        "ShareSnapshotValue",
    ];

    // Diagnosis.
    /// A query and its report, as JSON.
    DIAGNOSIS_TAG = 10_075 in ["DescribeClusterRequest", "DescribeClusterResponse"];
    /// The offsets of groups in a partition. The response has, for each, how long the next record has been waiting.
    WAITING_TAG = 10_075 in ["ListOffsetsPartition", "ListOffsetsPartitionResponse"];
    /// Marks a fetch that a node sends on its own behalf. It is empty.
    UNOBSERVED_TAG = 10_075 in ["FetchRequest"];
}

/// The value of a field that is an offset.
pub fn encode_offset<T: From<Vec<u8>>>(offset: i64) -> T {
    offset.to_be_bytes().to_vec().into()
}

/// The offset in a field; `None` if it is not one.
pub fn decode_offset(value: &[u8]) -> Option<i64> {
    value.try_into().ok().map(i64::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn no_two_fields_of_a_struct_have_the_same_tag() {
        let mut taken = BTreeMap::new();
        for (name, tag, structs) in ROWS {
            assert!(*tag >= 10_000, "{name} is close to Apache Kafka's tags");
            for place in *structs {
                assert_eq!(taken.insert((place, tag), name), None, "{name} in {place}");
            }
        }
    }
}
