//! Who sends a request of a group, so that a refusal is logged and diagnosed with its group and reason.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use highwater_diagnosis::groups::{GroupEvent, member_key};
use highwater_diagnosis::text::{clip, quoted};
use highwater_diagnosis::{About, What};
use highwater_groups::state::{CommitOutcome, CommitRequest, ConsumerHeartbeat, Refusal};
use highwater_network::{Author, RequestContext};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use crate::api::coordinator_answer::{owned, owned_option};
use crate::node::GroupsPart;

pub(super) struct Sender {
    group_id: Arc<str>,
    instance_id: Option<Arc<str>>,
    joins: bool,
}

impl Sender {
    pub(super) fn new(group_id: &str, instance_id: Option<&StrBytes>) -> Self {
        Self {
            group_id: owned(group_id),
            instance_id: owned_option(instance_id),
            joins: false,
        }
    }

    pub(super) fn joining(self, joins: bool) -> Self {
        Self { joins, ..self }
    }

    /// The error code of a result, which is reported if it is an error.
    pub(super) fn code(&self, ctx: &RequestContext, error: Option<ResponseError>) -> i16 {
        error.map_or(0, |error| self.refuse(ctx, &error.into()))
    }

    /// The same for a partition of `topic`.
    pub(super) fn code_of_topic(
        &self,
        ctx: &RequestContext,
        topic: &str,
        error: Option<ResponseError>,
    ) -> i16 {
        match error {
            Some(
                error @ (ResponseError::UnknownTopicOrPartition
                | ResponseError::TopicAuthorizationFailed),
            ) if !topic.is_empty() => {
                ctx.refuse(error, About::group(&self.group_id).and_topic(topic), "");
                error.code()
            }
            _ => self.code(ctx, error),
        }
    }

    /// Reports a refusal, and returns its code.
    pub(super) fn refuse(&self, ctx: &RequestContext, refusal: &Refusal) -> i16 {
        let (about, reason) = (About::group(&self.group_id), self.reason(refusal));
        let code = refusal.error.code();
        let is_final =
            !refusal.error.is_retriable() && refusal.error != ResponseError::MemberIdRequired;
        if self.joins && is_final {
            ctx.record(
                about.clone(),
                What::Group(GroupEvent::RefusedJoin { code }),
                &reason,
            );
        }
        ctx.refuse(refusal.error, about, &reason);
        code
    }

    fn reason(&self, refusal: &Refusal) -> String {
        let usual = match refusal.error {
            // The message for the client names the other member, whom a reader of the diagnosis may not see.
            ResponseError::FencedInstanceId | ResponseError::UnreleasedInstanceId => {
                let id = clip(self.instance_id.as_deref().unwrap_or_default());
                return format!(
                    "another member has the same group.instance.id, {}",
                    quoted(&id)
                );
            }
            ResponseError::UnknownMemberId => "it is not a member of the group",
            ResponseError::IllegalGeneration | ResponseError::StaleMemberEpoch => {
                "the group has rebalanced since it got its partitions"
            }
            ResponseError::RebalanceInProgress => "the group is rebalancing",
            ResponseError::GroupMaxSizeReached => "the group is full",
            ResponseError::GroupIdNotFound => "there is no such group of this type",
            ResponseError::InvalidGroupId => "group.id is empty or too long",
            ResponseError::NonEmptyGroup => "the group has members",
            ResponseError::GroupSubscribedToTopic => "members of the group subscribe to the topic",
            ResponseError::OffsetMetadataTooLarge => {
                "the metadata exceeds offset.metadata.max.bytes"
            }
            ResponseError::InvalidCommitOffsetSize | ResponseError::UnknownServerError => {
                "it is probably too large for __consumer_offsets"
            }
            ResponseError::UnsupportedVersion if self.joins => "this type of group is not enabled",
            _ => "",
        };
        refusal.message.as_deref().unwrap_or(usual).to_owned()
    }
}

/// The error code of a result for a group, which is reported if it is an error.
pub(super) fn group_code(
    ctx: &RequestContext,
    group_id: &str,
    error: Option<ResponseError>,
) -> i16 {
    error.map_or(0, |_| Sender::new(group_id, None).code(ctx, error))
}

/// Records the commit of a client that has never joined. With the consumer protocol, even that may have a member id.
pub(super) fn note_commit(ctx: &RequestContext, commit: &CommitRequest, outcome: &CommitOutcome) {
    /// The partitions that are recorded of a connection's first commit without membership.
    const MAX_PARTITIONS: usize = 4;
    if commit.generation > 0 {
        return;
    }
    let (known, as_member) = (ctx.session.group(), member_key(&commit.group_id));
    if known.load(Relaxed) == as_member {
        return;
    }
    let about = || About::group(&commit.group_id);
    if *outcome == Err(ResponseError::UnknownMemberId) {
        let reason = "the group has members, and this client is not one of them";
        ctx.record(about(), What::Group(GroupEvent::CommitFromOutside), reason);
    } else if outcome.is_ok() && (known.compare_exchange(0, !as_member, Relaxed, Relaxed)).is_ok() {
        // This is how tools reset a group. A consumer without membership gets the line once too.
        let offsets = commit
            .offsets
            .iter()
            .map(|it| format!("{}-{}={}", it.topic, it.partition, it.offset));
        log_offsets(ctx, "set", &commit.group_id, offsets);
        for offset in commit.offsets.iter().take(MAX_PARTITIONS) {
            let event = GroupEvent::CommitsAlone {
                partition: offset.partition,
                connection: ctx.connection_id,
            };
            ctx.record(about().and_topic(&offset.topic), What::Group(event), "");
        }
    }
}

/// Logs that a client has `changed` the offsets of a group, if there are any `details`.
pub(super) fn log_offsets(
    ctx: &RequestContext,
    changed: &str,
    group_id: &str,
    details: impl Iterator<Item = String>,
) {
    let details = Vec::from_iter(details).join(", ");
    if !details.is_empty() {
        Author::of(ctx).log(&format!(
            "{changed} offsets of group {}: {details}",
            quoted(&clip(group_id))
        ));
    }
}

/// Remembers that this connection is a member's.
pub(super) fn note_member(ctx: &RequestContext, group_id: &str) {
    ctx.session.group().store(member_key(group_id), Relaxed);
}

/// A new member on a member's connection is the same process. That tells one that has dropped out from a deployment.
pub(super) fn note_new_member(
    part: &GroupsPart,
    ctx: &RequestContext,
    group_id: &str,
    member_id: &str,
) {
    if ctx.session.group().swap(0, Relaxed) == member_key(group_id) {
        part.groups.expect_return(group_id, member_id);
    }
}

pub(super) fn note_heartbeat(part: &GroupsPart, ctx: &RequestContext, beat: &ConsumerHeartbeat) {
    match beat.epoch {
        0 => note_new_member(part, ctx, &beat.group_id, &beat.member_id),
        _ => note_member(ctx, &beat.group_id),
    }
}
