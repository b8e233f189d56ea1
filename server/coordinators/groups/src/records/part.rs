//! What the records of consumer, share and Streams groups have in common.

use super::streams::StreamsFields;
use super::{ConsumerRecord, GroupRecord};
use crate::ids::{GroupId, GroupType};

/// A record of a consumer, a share or a Streams group without the group's id: what the group applies to its state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Part {
    pub(crate) record: ConsumerRecord,
    /// `Some` in every part of a Streams group, and in no other.
    pub(crate) streams: Option<StreamsFields>,
}

impl From<ConsumerRecord> for Part {
    fn from(record: ConsumerRecord) -> Self {
        Part {
            record,
            streams: None,
        }
    }
}

impl GroupRecord {
    pub(crate) fn of_part(group_type: GroupType, group: GroupId, part: Part) -> Self {
        let Part { record, streams } = part;
        match (group_type, streams) {
            (_, Some(fields)) => GroupRecord::Streams {
                group,
                record,
                fields,
            },
            (GroupType::Share, None) => GroupRecord::Share { group, record },
            (_, None) => GroupRecord::Consumer { group, record },
        }
    }

    /// The fields that consumer, share and Streams groups have in common. `None` for an offset and a classic group.
    pub(crate) fn part(&self) -> Option<&ConsumerRecord> {
        match self {
            GroupRecord::Consumer { record, .. }
            | GroupRecord::Share { record, .. }
            | GroupRecord::Streams { record, .. } => Some(record),
            GroupRecord::OffsetCommit { .. } | GroupRecord::GroupMetadata { .. } => None,
        }
    }
}
