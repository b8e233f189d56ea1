//! What readers and operators see of damaged batches. [`repairs`](crate::runtime::repairs) mends them.

use highwater_host::clock;
use highwater_storage::log::{Copies, DamagedBatches};
use highwater_storage::{ReadError, StorageError};
use thiserror::Error;

use super::role::Partition;
use crate::runtime::error::PartitionError;
use crate::runtime::read::{PartitionRead, PartitionReadRequest};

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

    /// Lets a consumer try again after `error` if that is about damage which another replica may mend. Clients do not
    /// retry after CORRUPT_MESSAGE.
    pub(in crate::runtime) fn unless_repairable(
        &self,
        error: PartitionError,
        offset: i64,
    ) -> PartitionError {
        let is_final = || {
            let mut damage = self.log.damage().into_iter();
            self.view.load().replicas.len() == 1
                || (damage.find(|it| it.offsets.end > offset))
                    .is_some_and(|it| matches!(it.copies, Copies::None | Copies::Later(_)))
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
    pub fn give_up(&self, offset: i64) -> Result<Option<DamagedBatches>, GiveUpError> {
        let Some(damage) = self.log.damage_at(offset)? else {
            return Ok(None);
        };
        if damage.copies != Copies::None && self.view.load().replicas.len() > 1 {
            return Err(GiveUpError::MayHaveCopy(damage.copies));
        }
        let is_given_up = self.log.give_up(&damage.offsets, clock::now_ms())?;
        is_given_up
            .then_some(Some(damage))
            .ok_or(GiveUpError::Changed)
    }
}
