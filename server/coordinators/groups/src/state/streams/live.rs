//! What a Streams group has only in memory. A new coordinator starts without it, and an undo does not bring it back.

use std::collections::HashMap;
use std::sync::Arc;

use highwater_coordinator::{Charge, Growth, weigh};

use super::answer::EndpointPartitions;
use super::stored::StreamsParts;
use super::topics::ConfiguredTopology;
use crate::ids::MemberId;
use crate::records::streams::StreamsFields;
use crate::records::{ConsumerRecord, Part};
use crate::state::Now;
use crate::topology::TaskOffsets;

#[derive(Debug, Default)]
pub(in crate::state) struct Live {
    pub(super) topics: Option<CheckedTopics>,
    /// The end of the initial delay on the monotonic clock, while it lasts.
    pub(super) delayed_until_ms: Option<i64>,
    /// The first member that asked for the application to shut down.
    pub(super) shutdown_by: Option<MemberId>,
    /// Incremented whenever the list of endpoints may have changed.
    pub(super) endpoint_epoch: i32,
    /// The cached list of endpoints, built when a member first needs it in this epoch.
    pub(super) endpoints: Option<Arc<[EndpointPartitions]>>,
    offsets: HashMap<MemberId, ReportedOffsets>,
}

/// The topology as it was last compared with the metadata.
#[derive(Clone, Debug)]
pub(super) struct CheckedTopics {
    pub(super) image_offset: i64,
    pub(super) metadata_hash: i64,
    pub(super) configured: Arc<ConfiguredTopology>,
}

/// A member's changelog positions for the tasks whose state it has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ReportedOffsets {
    /// The offsets that the member's state stores have reached.
    pub offsets: Arc<TaskOffsets>,
    /// Where the changelogs end.
    pub end_offsets: Arc<TaskOffsets>,
}

impl Live {
    /// The estimated memory of the offsets that members have reported.
    pub(in crate::state) fn bytes(&self) -> usize {
        self.offsets.values().map(weigh).sum()
    }

    /// For a group that was just loaded. Members still have endpoint epochs of the previous coordinator, so the epoch
    /// starts from the clock. It then repeats none of them, unless that coordinator used more than one per millisecond.
    pub(in crate::state) fn after_load(now: Now) -> Self {
        Live {
            endpoint_epoch: now.wall_ms as i32 & i32::MAX,
            ..Live::default()
        }
    }

    /// Invalidates cached state for a record, or its undo, that is about to be applied to `before`.
    pub(in crate::state) fn follow(&mut self, before: &StreamsParts, part: &Part) {
        let has_endpoint = |id| before.thread(id).endpoint.is_some();
        let changes_endpoints = match (&part.record, &part.streams) {
            (ConsumerRecord::PartitionMetadata(_), _) => {
                self.topics = None;
                false
            }
            (ConsumerRecord::Member(id, _), Some(StreamsFields::Member(thread))) => {
                thread.endpoint != before.thread(id).endpoint
            }
            (ConsumerRecord::Member(id, _), _) => {
                self.offsets.remove(id);
                has_endpoint(id)
            }
            (ConsumerRecord::Current(id, _), Some(StreamsFields::Current(tasks))) => {
                has_endpoint(id) && tasks.assigned != before.current(id).assigned
            }
            _ => false,
        };
        if changes_endpoints {
            self.outdate_endpoints();
        }
    }

    pub(super) fn outdate_endpoints(&mut self) {
        self.endpoint_epoch = self.endpoint_epoch.checked_add(1).unwrap_or(0);
        self.endpoints = None;
    }

    pub(super) fn offsets_of(&self, member_id: &str) -> Option<&ReportedOffsets> {
        self.offsets.get(member_id)
    }

    /// Stores a member's task offsets; `None` means unchanged. They are only hints, so they are dropped if memory is
    /// short.
    pub(super) fn report_offsets(
        &mut self,
        member_id: &MemberId,
        offsets: Option<&Arc<TaskOffsets>>,
        end_offsets: Option<&Arc<TaskOffsets>>,
        charge: &mut Charge,
    ) {
        if offsets.is_none() && end_offsets.is_none() {
            return;
        }
        let before = self.offsets.remove(member_id).unwrap_or_default();
        let bytes_before = weigh(&before);
        let reported = ReportedOffsets {
            offsets: offsets.cloned().unwrap_or(before.offsets),
            end_offsets: end_offsets.cloned().unwrap_or(before.end_offsets),
        };
        let more = weigh(&reported).saturating_sub(bytes_before);
        if (charge.admit("A report of task offsets", more, Growth::New)).is_ok() {
            self.offsets.insert(member_id.clone(), reported);
        }
    }
}
