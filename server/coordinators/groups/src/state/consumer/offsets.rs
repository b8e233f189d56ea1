//! Who may commit and fetch the offsets of a consumer or a Streams group.

use kafka_protocol::ResponseError;

use super::stored::StoredGroup;
use crate::records::consumer::Subscription;
use crate::state::{CommitRequest, OffsetToCommit};

impl StoredGroup {
    /// Checks the member and epoch of an offset commit. An older member epoch is accepted for partitions that the
    /// member has owned since that epoch (KIP-1251).
    pub(in crate::state) fn validate_commit(
        &self,
        request: &CommitRequest,
        is_transactional: bool,
    ) -> Result<(), ResponseError> {
        let epoch = request.generation;
        if (epoch < 0 && self.members.is_empty()) || (is_transactional && request.is_anonymous()) {
            return Ok(());
        }
        let member = self.member(&request.member_id)?;
        let knows_epochs = request.knows_member_epochs();
        if !is_transactional && !knows_epochs && member.classic.is_none() {
            return Err(ResponseError::UnsupportedVersion);
        }
        let current = self.current(&request.member_id);
        let has_had = |offset: &OffsetToCommit| {
            let partition = (offset.topic_id, offset.partition);
            let since = current.assigned.get(&partition);
            let since = since.or(current.pending_revocation.get(&partition));
            let of_task = || {
                self.streams()
                    .reads_since(&request.member_id, &offset.topic, offset.partition)
            };
            since
                .copied()
                .or_else(of_task)
                .is_some_and(|since| since <= epoch)
        };
        if epoch == current.epoch || (epoch < current.epoch && request.offsets.iter().all(has_had))
        {
            Ok(())
        } else if knows_epochs {
            Err(wrong_epoch(member))
        } else {
            Err(ResponseError::IllegalGeneration)
        }
    }

    /// Checks the sender of an OffsetFetch. An admin client sends no member id; a member must send its current epoch.
    pub(in crate::state) fn validate_fetch(
        &self,
        member_id: Option<&str>,
        epoch: i32,
    ) -> Result<(), ResponseError> {
        if member_id.is_none() && epoch < 0 {
            return Ok(());
        }
        let member_id = member_id.ok_or(ResponseError::UnknownMemberId)?;
        let member = self.member(member_id)?;
        if epoch != self.current(member_id).epoch {
            return Err(wrong_epoch(member));
        }
        Ok(())
    }

    fn member(&self, member_id: &str) -> Result<&Subscription, ResponseError> {
        let member = self.members.get(member_id);
        Ok(member.ok_or(ResponseError::UnknownMemberId)?)
    }
}

fn wrong_epoch(member: &Subscription) -> ResponseError {
    match member.classic {
        Some(_) => ResponseError::IllegalGeneration,
        None => ResponseError::StaleMemberEpoch,
    }
}
