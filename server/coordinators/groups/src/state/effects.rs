//! What an operation asks its caller to do: send replies and append records.

use std::collections::BTreeMap;

use bytes::Bytes;
use highwater_config::settings::GroupConfig;
use highwater_diagnosis::groups::{History, Rebalance};
use kafka_protocol::ResponseError;

use super::cluster::SharedCluster;
use super::consumer::RegexSearch;
use super::member::Member;
use super::producer::TransactionalBatch;
use super::replies::{CommitOutcome, GroupReply, JoinReply, ReplyToken, SyncReply};
use super::timers::{Now, TimerQueue};
use crate::ids::{GroupId, GroupType, MemberId};
use crate::records::{GroupRecord, Part};

/// What must be known to finish, or to undo, the return of a static member.
#[derive(Clone, Debug)]
pub struct StaticRejoin {
    pub(super) group: GroupId,
    pub(super) generation: i32,
    pub(super) member_id: MemberId,
    pub(super) old: Member,
    pub(super) old_leader: MemberId,
    pub(super) supports_skipping_assignment: bool,
}

/// What a change has done to one group.
#[derive(Debug)]
pub struct Changed {
    pub(super) id: GroupId,
    /// Consumer, share or Streams.
    pub(super) group_type: GroupType,
    pub(super) records: Vec<GroupRecord>,
    /// The values that the records replaced, in record order. Applying them in reverse undoes the change.
    pub(super) undo: Vec<Part>,
    /// Lines for the broker's log, written once the change is committed.
    pub(super) notes: Vec<String>,
    /// For the shard's history, likewise.
    pub(super) causes: Vec<Rebalance>,
    /// The heartbeat that caused the change, as a key of [`Refused`](super::memory::Refused).
    pub(super) heartbeat: Option<u64>,
}

/// The replies, appends and actions that an operation asks its caller to carry out.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// Requests that are answered now.
    pub replies: Vec<(ReplyToken, GroupReply)>,
    /// Batches to append, in order.
    pub appends: Vec<Append>,
    /// Replies that are sent once the log is committed up to its current end.
    pub replies_after_commit: Vec<(ReplyToken, GroupReply)>,
    /// Work outside the shard.
    pub actions: Vec<Action>,
}

/// Work outside the shard.
#[derive(Debug)]
pub enum Action {
    /// A topic search to run in the background; the result goes to
    /// `GroupShard::on_regexes_matched`.
    Search(RegexSearch),
    /// A new epoch of a consumer group is committed.
    CountRebalance,
}

impl Effects {
    pub(super) fn join(&mut self, token: ReplyToken, reply: JoinReply) {
        self.replies.push((token, GroupReply::Join(reply)));
    }

    pub(super) fn sync(&mut self, token: ReplyToken, reply: SyncReply) {
        self.replies.push((token, GroupReply::Sync(reply)));
    }

    pub(super) fn append(&mut self, records: Vec<GroupRecord>, then: AfterAppend) {
        self.appends.push(Append { records, then });
    }

    /// Refuses a request as a whole.
    pub(super) fn refuse(
        mut self,
        token: ReplyToken,
        error: ResponseError,
    ) -> (CommitOutcome, Self) {
        self.replies.push((token, GroupReply::Written(Err(error))));
        (Err(error), self)
    }

    /// Appends offsets and their tombstones, which take effect when they are committed. Without records the request is
    /// answered at once.
    pub(super) fn apply(&mut self, records: Vec<GroupRecord>, token: Option<ReplyToken>) {
        if records.is_empty() {
            let written = token.map(|token| (token, GroupReply::Written(Ok(()))));
            return self.replies.extend(written);
        }
        self.append(records, AfterAppend::Apply { token });
    }
}

impl Append {
    /// What is to be written.
    pub(crate) fn all_records(&self) -> Vec<&GroupRecord> {
        match &self.then {
            AfterAppend::Changes { changes, .. } => changes
                .iter()
                .flat_map(|changed| &changed.records)
                .collect(),
            _ => self.records.iter().collect(),
        }
    }
}

/// Records to append, and what depends on them. They are one batch, unless that would be too large for the log.
#[derive(Debug)]
pub struct Append {
    /// Empty for [`AfterAppend::Changes`], where each change has its own.
    pub records: Vec<GroupRecord>,
    /// What happens once the records are committed or have failed. The append is passed back through
    /// `GroupShard::on_appended`.
    pub then: AfterAppend,
}

/// What happens once a batch is committed or has failed.
#[derive(Debug)]
pub enum AfterAppend {
    /// Nothing depends on the append.
    Nothing,
    /// The leader's assignment is sent to the members, unless another rebalance has begun.
    Assign {
        group: GroupId,
        generation: i32,
        assignments: BTreeMap<MemberId, Bytes>,
    },
    /// A static member that came back into a stable group gets its old assignment.
    StaticRejoin(Box<StaticRejoin>),
    /// The changes, which are already applied, become visible to readers or are undone. Then the request is answered.
    Changes {
        /// What was done to each group.
        changes: Vec<Changed>,
        /// The request that waits, if any, and its answer in case of success.
        reply: Option<(ReplyToken, GroupReply)>,
    },
    /// The records themselves are applied to the state, then the request is answered.
    Apply {
        /// The request that waits, if any.
        token: Option<ReplyToken>,
    },
    /// As `Apply`, for a batch that is written as part of a transaction.
    Transactional {
        /// The request that waits.
        token: ReplyToken,
        /// The producer that commits the offsets, or the transaction marker.
        batch: TransactionalBatch,
    },
}

/// What every step of an operation on one group needs besides the group.
pub(super) struct Step<'a> {
    pub(super) config: &'a GroupConfig,
    pub(super) cluster: &'a SharedCluster,
    pub(super) timers: &'a mut TimerQueue,
    pub(super) history: &'a mut History,
    pub(super) now: Now,
    pub(super) effects: &'a mut Effects,
}
