//! Offsets that are committed in transactions.

use std::collections::BTreeSet;

use super::effects::{AfterAppend, Effects};
use super::offsets::CommitRequest;
use super::pending::partitions_of;
use super::producer::{TransactionMarker, TransactionalBatch, TransactionalProducer};
use super::replay::ReplayedRecord;
use super::replies::{CommitOutcome, ReplyToken};
use super::shard::GroupShard;
use super::timers::Now;
use crate::records::GroupRecord;

impl GroupShard {
    /// Commits offsets in a transaction. An `Ok` result is final only once the reply to `token` reports success.
    pub(crate) fn commit_transactional_offsets(
        &mut self,
        request: &CommitRequest,
        producer: TransactionalProducer,
        token: ReplyToken,
        now: Now,
    ) -> (CommitOutcome, Effects) {
        let mut effects = Effects::default();
        let as_classic = || match self.groups.get(&request.group_id) {
            // Producers before KIP-447 name no member; only their epoch fences them.
            Some(_) if request.is_anonymous() => Ok(()),
            Some(group) => group.validate_generation(request),
            None => request.validate_without_group(),
        };
        let validated = self.validate_for_other_types(request, true);
        let validated = validated.unwrap_or_else(as_classic);
        if let Err(error) = validated.and_then(|()| self.validate_size(request, true)) {
            return effects.refuse(token, error);
        }
        let (outcome, records) = self.begin_commit(request, true, token, now);
        if records.is_empty() {
            effects.apply(records, Some(token));
        } else {
            let batch = TransactionalBatch::Offsets(producer);
            effects.append(records, AfterAppend::Transactional { token, batch });
        }
        (outcome, effects)
    }

    /// Appends a transaction marker, regardless of the state of the groups. The transaction's offsets take effect or
    /// are discarded when the marker is committed.
    pub(crate) fn write_marker(&self, marker: TransactionMarker, token: ReplyToken) -> Effects {
        let mut effects = Effects::default();
        let then = AfterAppend::Transactional {
            token,
            batch: TransactionalBatch::Marker(marker),
        };
        effects.append(Vec::new(), then);
        effects
    }

    /// The topics and partitions for which a transaction may still change the group's offset.
    pub(crate) fn unstable_partitions(&self, group_id: &str) -> BTreeSet<(&str, i32)> {
        partitions_of(self.pending.transactional(group_id))
    }

    pub(super) fn apply_transactional(
        &mut self,
        base_offset: i64,
        batch: TransactionalBatch,
        records: Vec<GroupRecord>,
        now: Now,
    ) {
        for (offset, record) in (base_offset..).zip(batch.replayed(records)) {
            self.replay(offset, record, now);
        }
    }
}

impl TransactionalBatch {
    /// The batch as the loader finds it.
    pub(crate) fn replayed(self, records: Vec<GroupRecord>) -> Vec<ReplayedRecord> {
        match self {
            Self::Offsets(TransactionalProducer { producer_id, .. }) => records
                .into_iter()
                .map(|record| ReplayedRecord::Transactional {
                    producer_id,
                    record,
                })
                .collect(),
            Self::Marker(marker) => vec![ReplayedRecord::EndTransaction {
                producer_id: marker.producer_id,
                committed: marker.is_commit,
            }],
        }
    }
}
