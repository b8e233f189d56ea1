//! Committing, fetching and deleting offsets.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_coordinator::Growth;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use super::change::{MAX_REQUEST_BYTES, TOO_LARGE};
use super::effects::{AfterAppend, Append, Effects, Step};
use super::group::{Group, GroupState};
use super::pending::{InFlight, OffsetKey, keys, keys_of_topic, partitions_of};
use super::replies::{CommitOutcome, ReplyToken};
use super::shard::GroupShard;
use super::timers::Now;
use crate::ids::GroupId;
use crate::records::{GroupRecord, OffsetCommitValue};

/// The approximate size of an offset record, excluding its strings.
const FIXED_OFFSET_BYTES: usize = 60;

/// An OffsetCommit or TxnOffsetCommit request, for partitions that exist.
#[derive(Clone, Debug)]
pub struct CommitRequest {
    pub group_id: GroupId,
    /// The member, empty for a consumer without group management.
    pub member_id: Arc<str>,
    /// `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    /// The generation or member epoch, negative for a consumer without group management.
    pub generation: i32,
    /// How long the offsets are kept, if the client says so (versions 2 to 4).
    pub retention_ms: Option<i64>,
    /// The error for a commit with a generation to an unknown group. The error code changed in version 9.
    pub unknown_group_error: ResponseError,
    pub offsets: Vec<OffsetToCommit>,
}

#[derive(Clone, Debug)]
pub struct OffsetToCommit {
    pub topic: Arc<str>,
    /// The topic's id, nil if not known.
    pub topic_id: Uuid,
    pub partition: i32,
    pub offset: i64,
    /// The leader epoch of the last consumed record, -1 if not known.
    pub leader_epoch: i32,
    /// The metadata string that the client committed with the offset.
    pub metadata: Arc<str>,
}

impl GroupShard {
    /// OffsetCommit. An `Ok` result is final only once the reply to `token` reports success.
    pub(crate) fn commit_offsets(
        &mut self,
        request: &CommitRequest,
        token: ReplyToken,
        now: Now,
    ) -> (CommitOutcome, Effects) {
        let mut effects = Effects::default();
        let validated = self.validate_for_other_types(request, false).or_else(|| {
            self.with_group(&request.group_id, now, &mut effects, |group, step| {
                group.validate_commit(request)?;
                group.touch_committing(step, request);
                Ok(())
            })
        });
        let validated = validated.unwrap_or_else(|| request.validate_without_group());
        if let Err(error) = validated.and_then(|()| self.validate_size(request, false)) {
            return effects.refuse(token, error);
        }
        let (outcome, records) = self.begin_commit(request, false, token, now);
        effects.apply(records, Some(token));
        (outcome, effects)
    }

    /// Checks the size of a commit's records. Each repeats the group id and topic name, so a small request can expand
    /// to gigabytes.
    pub(super) fn validate_size(
        &mut self,
        request: &CommitRequest,
        is_transactional: bool,
    ) -> Result<(), ResponseError> {
        let offsets = request.offsets.iter();
        let bytes = offsets.map(|offset| {
            let metadata_bytes = (offset.metadata.len()).min(self.config.offset_metadata_max_bytes);
            request.group_id.len() + offset.topic.len() + metadata_bytes + FIXED_OFFSET_BYTES
        });
        if bytes.sum::<usize>() > MAX_REQUEST_BYTES {
            return Err(TOO_LARGE);
        }
        self.admit_commit(request, is_transactional)
    }

    /// Validates a commit to a consumer, share or Streams group. Returns `None` for a classic or unknown group.
    pub(super) fn validate_for_other_types(
        &self,
        request: &CommitRequest,
        is_transactional: bool,
    ) -> Option<Result<(), ResponseError>> {
        if self.is_share_group(&request.group_id) {
            return Some(Err(ResponseError::GroupIdNotFound));
        }
        let group = self.consumers.get(&request.group_id)?;
        Some(group.stored.validate_commit(request, is_transactional))
    }

    /// Whether the sender of an OffsetFetch may read: a member of a consumer group must have its committed epoch.
    pub(crate) fn validate_offset_fetch(
        &self,
        group_id: &str,
        member_id: Option<&str>,
        member_epoch: i32,
    ) -> Result<(), ResponseError> {
        let group = self.committed.get(group_id);
        group.map_or(Ok(()), |group| {
            group.validate_fetch(member_id, member_epoch)
        })
    }

    /// The result for each offset, and the records of those that are accepted, which are in flight from now on.
    pub(super) fn begin_commit(
        &mut self,
        request: &CommitRequest,
        is_transactional: bool,
        token: ReplyToken,
        now: Now,
    ) -> (CommitOutcome, Vec<GroupRecord>) {
        let (group, budget) = (self.groups.get(&request.group_id), self.charge.budget());
        let has_room = || budget.is_none_or(|budget| budget.account.has_room(0, Growth::New));
        for new in &request.offsets {
            let name = (&*request.group_id, &*new.topic, new.partition);
            (self.commit_samples).on_commit(group, name, (new.offset, now.wall_ms), has_room);
        }
        let mut partitions = Vec::with_capacity(request.offsets.len());
        let max_bytes = self.config.offset_metadata_max_bytes;
        let mut records = Vec::with_capacity(request.offsets.len());
        let mut results = Vec::with_capacity(request.offsets.len());
        for offset in &request.offsets {
            // Kafka compares the length of a Java string.
            if offset.metadata.len() > max_bytes
                && offset.metadata.encode_utf16().count() > max_bytes
            {
                results.push(Err(ResponseError::OffsetMetadataTooLarge));
            } else {
                results.push(Ok(()));
                records.push(offset.record(request, now));
                partitions.push((offset.topic.clone(), offset.partition, offset.topic_id));
            }
        }
        if !partitions.is_empty() {
            let batch = InFlight {
                is_transactional,
                partitions,
            };
            self.pending.begin_append(&request.group_id, token, batch);
        }
        (Ok(results), records)
    }

    /// Every offset of a group that is in the log, committed or pending: what a deletion must cover.
    pub(super) fn stored_offsets<'a>(
        &'a self,
        group_id: &str,
    ) -> impl Iterator<Item = OffsetKey<'a>> + use<'a> {
        let committed = self.groups.get(group_id).map(Group::offsets);
        committed
            .into_iter()
            .flat_map(keys)
            .chain(self.pending.all(group_id))
    }

    /// Deletes offsets of partitions that exist. An `Ok` result is final only once the reply to `token` reports
    /// success.
    pub(crate) fn delete_offsets(
        &mut self,
        group_id: &str,
        partitions: &[(Arc<str>, i32)],
        token: ReplyToken,
    ) -> (CommitOutcome, Effects) {
        let mut effects = Effects::default();
        let is_subscribed_to: &dyn Fn(&str) -> bool =
            match (self.consumers.get(group_id), self.groups.get(group_id)) {
                (Some(group), _) => &|topic| group.is_subscribed_to(topic),
                (_, None) => return effects.refuse(token, ResponseError::GroupIdNotFound),
                (_, Some(group))
                    if group.state != GroupState::Empty && !group.uses_consumer_protocol() =>
                {
                    return effects.refuse(token, ResponseError::NonEmptyGroup);
                }
                (_, Some(group)) => &|topic| group.is_subscribed_to(topic),
            };
        let mut records = Vec::new();
        let mut stored = partitions_of(self.stored_offsets(group_id));
        let results = partitions.iter().map(|(topic, partition)| {
            if is_subscribed_to(topic) {
                return Err(ResponseError::GroupSubscribedToTopic);
            }
            if stored.remove(&(&**topic, *partition)) {
                records.push(tombstone(group_id, topic, *partition));
            }
            Ok(())
        });
        let results = results.collect();
        effects.apply(records, Some(token));
        (Ok(results), effects)
    }

    /// Drops what groups committed for topics that were deleted. An offset of a later topic with the same name stays.
    pub(crate) fn on_topics_deleted(&mut self, topics: &[(Arc<str>, Uuid)]) -> Effects {
        let mut effects = Effects::default();
        effects.apply(self.tombstones_of_topics(topics), None);
        effects
    }

    /// Builds the tombstones for the offsets of deleted topics. Only those topics' offsets and the pending offsets are
    /// scanned.
    fn tombstones_of_topics<'a>(&'a self, topics: &[(Arc<str>, Uuid)]) -> Vec<GroupRecord> {
        let deleted: BTreeMap<&str, Uuid> =
            topics.iter().map(|(name, id)| (&**name, *id)).collect();
        // A tombstone deletes both the committed and the pending offsets of its partition, so write it only if all of
        // them belong to the deleted topic.
        let mut is_gone = BTreeMap::new();
        let mut note = |group_id: &'a GroupId, (topic, partition, topic_id): OffsetKey<'a>| {
            if let Some(deleted_id) = deleted.get(topic) {
                *is_gone.entry((group_id, topic, partition)).or_insert(true) &=
                    topic_id.is_nil() || topic_id == *deleted_id;
            }
        };
        for topic in deleted.keys() {
            for group_id in self.groups_by_topic.get(*topic).into_iter().flatten() {
                let group = self.groups.get(group_id);
                let committed = group.and_then(|group| group.offsets.get_key_value(*topic));
                for key in committed.into_iter().flat_map(keys_of_topic) {
                    note(group_id, key);
                }
            }
        }
        for group_id in self.pending.groups() {
            for key in self.pending.all(group_id) {
                note(group_id, key);
            }
        }
        let gone = is_gone.into_iter().filter(|(_, is_gone)| *is_gone);
        gone.map(|((group_id, topic, partition), _)| tombstone(group_id, topic, partition))
            .collect()
    }
}

impl Append {
    /// The approximate size of the records, if they are the offsets of an OffsetCommit. The state applies those only
    /// when they are committed, so a late refusal has nothing to undo.
    pub(crate) fn shareable_bytes(&self) -> Option<usize> {
        let bytes = self.records.iter().map(|record| match record {
            GroupRecord::OffsetCommit {
                group,
                topic,
                value,
                ..
            } => Some(
                group.len() + topic.len() + value.as_ref()?.metadata.len() + FIXED_OFFSET_BYTES,
            ),
            _ => None,
        });
        matches!(self.then, AfterAppend::Apply { .. }).then(|| bytes.sum())?
    }
}

impl CommitRequest {
    /// Whether the request has no generation, member id or instance id.
    pub(super) fn is_anonymous(&self) -> bool {
        self.generation < 0 && self.member_id.is_empty() && self.instance_id.is_none()
    }

    /// Whether the client knows STALE_MEMBER_EPOCH, which was added in the same request version as GROUP_ID_NOT_FOUND
    /// for an unknown group.
    pub(super) fn knows_member_epochs(&self) -> bool {
        self.unknown_group_error == ResponseError::GroupIdNotFound
    }

    /// Validates a commit to an unknown group. It is accepted only without a generation, and creates the group once its
    /// first offset is committed.
    pub(super) fn validate_without_group(&self) -> Result<(), ResponseError> {
        if self.generation < 0 {
            Ok(())
        } else {
            Err(self.unknown_group_error)
        }
    }
}

impl Group {
    /// Only a member of the current generation may move the offsets of a group that has members.
    pub(super) fn validate_generation(&self, request: &CommitRequest) -> Result<(), ResponseError> {
        if request.generation < 0 && self.state == GroupState::Empty {
            return Ok(());
        }
        self.validate_member(&request.member_id, request.instance_id.as_deref())?;
        if request.generation != self.generation {
            return Err(ResponseError::IllegalGeneration);
        }
        Ok(())
    }

    fn validate_commit(&self, request: &CommitRequest) -> Result<(), ResponseError> {
        self.validate_generation(request)?;
        if self.state == GroupState::CompletingRebalance {
            return Err(ResponseError::RebalanceInProgress);
        }
        Ok(())
    }

    /// Counts an offset commit as a heartbeat of its member.
    fn touch_committing(&mut self, step: &mut Step<'_>, request: &CommitRequest) {
        if matches!(
            self.state,
            GroupState::Stable | GroupState::PreparingRebalance
        ) {
            self.touch(step, &request.member_id);
        }
    }
}

impl OffsetToCommit {
    fn record(&self, request: &CommitRequest, now: Now) -> GroupRecord {
        let expires_at = |retention_ms: i64| now.wall_ms.saturating_add(retention_ms);
        let expire_timestamp_ms = request.retention_ms.map(expires_at);
        // The record version with an expiry time has no leader epoch or topic id. Drop both, so that memory matches the
        // log.
        let (leader_epoch, topic_id) = match expire_timestamp_ms {
            Some(_) => (-1, Uuid::nil()),
            None => (self.leader_epoch, self.topic_id),
        };
        GroupRecord::OffsetCommit {
            group: String::from(&*request.group_id),
            topic: String::from(&*self.topic),
            partition: self.partition,
            value: Some(OffsetCommitValue {
                offset: self.offset,
                leader_epoch,
                metadata: String::from(&*self.metadata),
                commit_timestamp_ms: now.wall_ms,
                expire_timestamp_ms,
                topic_id,
            }),
        }
    }
}

pub(super) fn tombstone(group_id: &str, topic: &str, partition: i32) -> GroupRecord {
    GroupRecord::OffsetCommit {
        group: group_id.to_owned(),
        topic: topic.to_owned(),
        partition,
        value: None,
    }
}
