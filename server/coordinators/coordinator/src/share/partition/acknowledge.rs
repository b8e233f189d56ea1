//! Acknowledgements: a member accepts, releases, rejects or renews the records that it has acquired.

use kafka_protocol::ResponseError;

use super::window::Storing;
use super::{Limits, SharePartition, count, lower};
use crate::share::persister::Failure;
use crate::share::stored::DeliveryState;

/// The offset has no record for consumers: it holds a transaction marker, or compaction has removed the record.
const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
/// The member needs more time (KIP-1222).
const RENEW: i8 = 4;

/// A range of offsets as a request acknowledges it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    pub first_offset: i64,
    /// The last offset, inclusive.
    pub last_offset: i64,
    /// Kafka's acknowledge types: one for the whole range, or one for each offset.
    pub types: Vec<i8>,
}

impl Acknowledgement {
    /// Checks the form of one partition's acknowledgements. `may_renew` is the request's `IsRenewAck`.
    ///
    /// # Errors
    /// INVALID_REQUEST.
    pub fn check_form(all: &[Self], may_renew: bool) -> Result<(), Failure> {
        let types = GAP..=if may_renew { RENEW } else { REJECT };
        let mut previous_offset = -1;
        for one in all {
            let is_for_each =
                || one.last_offset.abs_diff(one.first_offset) + 1 == one.types.len() as u64;
            let fault = if one.first_offset > one.last_offset || one.first_offset < previous_offset
            {
                "The acknowledged offsets are not ascending."
            } else if one.types.len() != 1 && !is_for_each() {
                "An acknowledgement batch needs one acknowledge type, or one for each of its offsets."
            } else if !one.types.iter().all(|kind| types.contains(kind)) {
                "An acknowledge type is unknown, or is RENEW in a request without IsRenewAck."
            } else {
                previous_offset = one.last_offset;
                continue;
            };
            return Err(Failure::new(ResponseError::InvalidRequest, fault));
        }
        Ok(())
    }

    /// Splits the range into consecutive offsets of one acknowledge type, as (first offset, last offset, type).
    fn stretches(&self) -> impl Iterator<Item = (i64, i64, i8)> {
        let mut first_offset = self.first_offset;
        let alike = self.types.chunk_by(|one, next| one == next);
        alike.map(move |alike| {
            let last_offset = if alike.len() == self.types.len() {
                self.last_offset
            } else {
                first_offset + (alike.len() as i64 - 1)
            };
            let stretch = (first_offset, last_offset, alike[0]);
            first_offset = last_offset.saturating_add(1);
            stretch
        })
    }
}

impl SharePartition {
    /// Applies all of a member's acknowledgements, or none. The caller must have checked their
    /// [form](Acknowledgement::check_form).
    ///
    /// Returns whether the response must wait for the next write that [begins](Self::begin_write).
    ///
    /// # Errors
    /// INVALID_RECORD_STATE for an offset that the member does not hold, INVALID_REQUEST for one beyond the window.
    pub fn acknowledge(
        &mut self,
        member_id: &str,
        acknowledgements: &[Acknowledgement],
        limits: &Limits,
        now_ms: i64,
    ) -> Result<bool, Failure> {
        self.end_locks(limits, now_ms);
        self.check_holds(member_id, acknowledgements, limits)?;
        let start_offset = self.start_offset();
        // Acknowledging an offset below the start offset succeeds. The start offset must be stored first, or the next
        // leader could deliver that record again.
        let unstored = self.stored_start_offset..start_offset;
        let mut needs_write = !unstored.is_empty()
            && (acknowledgements.iter())
                .any(|one| one.first_offset < unstored.end && one.last_offset >= unstored.start);
        let stretches = acknowledgements.iter().flat_map(Acknowledgement::stretches);
        for (first_offset, last_offset, kind) in stretches {
            for (first_offset, run) in self.window.cut_out(first_offset, last_offset) {
                if run.lock.is_none() {
                    // The record was deleted and archived, which must be stored first too.
                    needs_write = true;
                    continue;
                }
                let (tally, records) = (&mut self.tally, count(first_offset, run));
                run.next_state = Some(match kind {
                    ACCEPT => {
                        tally.accepted += records;
                        DeliveryState::Acknowledged
                    }
                    RELEASE => {
                        tally.released += records;
                        limits.released(run.delivery_count)
                    }
                    REJECT => {
                        tally.rejected += records;
                        limits.given_up()
                    }
                    RENEW => {
                        tally.renewed += records;
                        if let Some(lock) = &mut run.lock {
                            lock.ends_at_ms = now_ms + limits.lock_duration_ms;
                            lower(&mut self.next_lock_end_ms, lock.ends_at_ms);
                        }
                        continue;
                    }
                    _ => DeliveryState::Archived,
                });
                run.is_rejected = kind != RELEASE;
                run.storing = Storing::Due;
                needs_write = true;
            }
        }
        self.is_write_due |= needs_write;
        Ok(needs_write)
    }

    fn check_holds(
        &self,
        member_id: &str,
        acknowledgements: &[Acknowledgement],
        limits: &Limits,
    ) -> Result<(), Failure> {
        let refuse = |offset: i64, cause: &str| {
            let message = format!("Offset {offset} cannot be acknowledged: {cause}.");
            Err(Failure::new(ResponseError::InvalidRecordState, message))
        };
        let (start_offset, end_offset) = (self.start_offset(), self.window.end_offset());
        let mut previous_offset = None;
        for one in acknowledgements {
            if one.last_offset < start_offset {
                continue;
            }
            let first_offset = one.first_offset.max(start_offset);
            if start_offset == end_offset {
                return refuse(first_offset, "no record is acquired");
            }
            if one.last_offset >= end_offset {
                let message = format!("Offset {} is past the acquired records.", one.last_offset);
                return Err(Failure::new(ResponseError::InvalidRequest, message));
            }
            if previous_offset.replace(one.last_offset) == Some(first_offset) {
                return refuse(first_offset, "it appears twice in the request");
            }
            let runs = self.window.from(first_offset);
            for (offset, run) in runs.take_while(|(offset, _)| *offset <= one.last_offset) {
                let is_deleted = run.state == DeliveryState::Archived
                    && run.last_offset.min(one.last_offset) < self.log_start_offset;
                match &run.lock {
                    // As below the start offset, which an earlier record holds back.
                    None if is_deleted => {}
                    None => {
                        return refuse(
                            offset,
                            "it is not acquired, or its acquisition lock has expired",
                        );
                    }
                    Some(lock) if *lock.member_id != *member_id => {
                        return refuse(offset, "another member has acquired it");
                    }
                    Some(_) if run.next_state.is_some() => {
                        return refuse(offset, "an earlier acknowledgement of it is being stored");
                    }
                    Some(_) => {}
                }
            }
            if !limits.is_renew_enabled && one.types.contains(&RENEW) {
                return refuse(first_offset, "share.renew.acknowledge.enable is false");
            }
        }
        Ok(())
    }
}
