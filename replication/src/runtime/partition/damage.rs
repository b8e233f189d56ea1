//! What readers and operators see of damaged batches. [`repairs`](crate::runtime::repairs) mends them.
//!
//! A consumer waits at damage for as long as another replica may have a copy, also one that is down, just as it waits
//! for a leader. An error would end the loops of some clients, and make others skip records that are not lost.

use highwater_host::clock;
use highwater_storage::log::Damage;
use highwater_storage::{ReadError, StorageError};
use thiserror::Error;

use super::role::Partition;
use crate::runtime::error::PartitionError;
use crate::runtime::read::{PartitionRead, PartitionReadRequest, ReadIsolation};
use crate::state::repair::Copies;

/// Why damaged batches were not given up.
#[derive(Debug, Error)]
pub enum GiveUpError {
    #[error("{0}")]
    MayHaveCopy(Copies),
    #[error("the log has changed meanwhile, so try again")]
    Changed,
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl Partition {
    /// Reads for a tool or a broker that is interested in this very replica. Unlike a consumer, it learns of damage at
    /// once, and of the tombstones and markers that the log lacks.
    ///
    /// # Errors
    /// Those of [`read`](Self::read).
    pub fn inspect(&self, request: PartitionReadRequest) -> Result<PartitionRead, PartitionError> {
        // The asker must not conclude that there is no copy.
        if self.is_only_in_outdated_log(request.fetch_offset) {
            return Err(self.view.load().not_leader());
        }
        let (read, removals) = self.with_removals(|| self.read_or_redirect(request, ""));
        Ok(PartitionRead { removals, ..read? })
    }

    /// What the other replicas are known to have of `damage`, which is listed in this replica's log.
    pub fn copies_of(&self, damage: &Damage) -> Copies {
        (self.context.repairs).copies_of(self.topic_id, &self.log, damage)
    }

    fn may_be_repaired(&self, damage: &Damage) -> bool {
        (self.copies_of(damage)).is_worth_waiting(damage, self.view.load().replicas.len())
    }

    /// Fails if known damage that may be repaired hides `offset`. Does not touch the disk.
    pub(in crate::runtime) fn check_not_being_repaired(
        &self,
        offset: i64,
    ) -> Result<(), ReadError> {
        let mut damage = self.log.damage().into_iter();
        let found = damage.find(|it| it.offsets.contains(&offset) && self.may_be_repaired(it));
        found.map_or(Ok(()), |it| Err(it.into()))
    }

    /// What a consumer gets while its next batch is [being repaired](PartitionError::BeingRepaired): no records, with
    /// offsets which show that there are more. The [high watermark's watch](Self::high_watermark_watch) wakes it.
    pub fn withheld(&self, isolation: ReadIsolation) -> PartitionRead {
        PartitionRead {
            aborted_transactions: (isolation == ReadIsolation::LastStable).then(Vec::new),
            ..self.nothing_read()
        }
    }

    pub(in crate::runtime) fn is_being_repaired(&self) -> bool {
        self.log.damage().iter().any(|it| self.may_be_repaired(it))
    }

    /// Lets a consumer wait after `error` if that is about damage which another replica may mend. Clients do not retry
    /// after CORRUPT_MESSAGE.
    pub(in crate::runtime) fn unless_repairable(
        &self,
        error: PartitionError,
        offset: i64,
    ) -> PartitionError {
        let is_final = || {
            let mut damage = self.log.damage().into_iter();
            match damage.find(|it| it.offsets.end > offset) {
                Some(damage) => !self.may_be_repaired(&damage),
                None => self.view.load().replicas.len() == 1,
            }
        };
        match error {
            PartitionError::Read(ReadError::CorruptMessage(damage)) if !is_final() => {
                PartitionError::BeingRepaired(damage)
            }
            error => error,
        }
    }

    /// Gives up the damaged batches around `offset`, of which no replica has a sound copy, and returns them. `None` if
    /// that offset is not damaged. Waits for the disk.
    ///
    /// # Errors
    /// [`GiveUpError`]; nothing has changed then.
    pub fn give_up(&self, offset: i64) -> Result<Option<Damage>, GiveUpError> {
        let Some(damage) = self.log.damage_at(offset)? else {
            return Ok(None);
        };
        let copies = self.copies_of(&damage);
        if !copies.allows_giving_up(self.view.load().replicas.len()) {
            return Err(GiveUpError::MayHaveCopy(copies));
        }
        let is_given_up = self.log.give_up(&damage.offsets, clock::now_ms())?;
        is_given_up
            .then_some(Some(damage))
            .ok_or(GiveUpError::Changed)
    }
}
