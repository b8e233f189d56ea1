//! A leader's request that another replica lead, because its own log has damage that it can mend only as a follower.
//!
//! The request is repeated with every heartbeat, so the controller keeps nothing of it.

use std::collections::BTreeMap;

use highwater_types::primitives::{ReadError, Reader};
use highwater_types::{BrokerId, TopicId};
use uuid::Uuid;

use super::election_context::ElectionContext;
use super::partition_change::{Election, PartitionChangeBuilder};
use super::records::MetadataRecord;

/// The most handovers that are read from one request.
const MAX_HANDOVERS: usize = 1000;

/// For each partition, by its topic id and index, the replica that is to lead it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Handovers(pub BTreeMap<(TopicId, i32), BrokerId>);

impl Handovers {
    /// The value of the tagged field of heartbeats: for each partition the topic id, the index and the successor.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for ((topic_id, index), successor) in &self.0 {
            out.extend(topic_id.0.as_bytes());
            out.extend(index.to_be_bytes());
            out.extend(successor.0.to_be_bytes());
        }
        out
    }

    /// Reads what [`encode`](Self::encode) gave.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let (mut reader, mut all) = (Reader::new(bytes), Self::default());
        while !reader.remaining().is_empty() && all.0.len() < MAX_HANDOVERS {
            let partition = (TopicId(Uuid::from_bytes(reader.array()?)), reader.int32()?);
            all.0.insert(partition, BrokerId(reader.int32()?));
        }
        Ok(all)
    }

    /// The elections in those partitions that `asker` leads, and whose successor can take over without a loss. No ISR
    /// changes.
    pub fn elections(&self, context: ElectionContext<'_>, asker: BrokerId) -> Vec<MetadataRecord> {
        let elect = |(&(topic_id, index), &successor): (&(TopicId, i32), &BrokerId)| {
            let topic = context.image.topic_by_id(topic_id)?;
            let partition = (topic.partition(index)).filter(|it| it.leader == Some(asker))?;
            let rules = context.rules(topic);
            let change = PartitionChangeBuilder::new(context, &rules, index, partition)
                .election(Election::Handover(successor));
            change.has_challenger().then(|| change.build())?
        };
        let changes = self.0.iter().filter_map(elect);
        changes.map(MetadataRecord::from).collect()
    }
}
