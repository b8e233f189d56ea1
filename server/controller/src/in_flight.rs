//! The entry that the controller has proposed, and the requests that wait for its fate.
//!
//! An entry outlives the leadership that proposed it: any later leader that has it commits it. So only the committed
//! metadata log tells whether the requests took effect, and a lost lease or a truncated Raft log does not.
//!
//! # Example
//! Node 1 proposes the offsets 103 and 104 in epoch 6, and is cut off. Node 2 wins epoch 7. If node 2 had the entry, node 1
//! later applies offset 103 in epoch 6, and answers with success. Otherwise offset 103 is the first of epoch 7, and the
//! requests may be sent again.

use std::time::Duration;

use tokio::time::Instant;

use crate::error::{CommitError, ControllerError};
use crate::handle::Release;
use crate::quorum::Source;

/// How long a controller without a lease holds its answers. They should reach a client before its own timeout, which is
/// 30 seconds by default.
const LONGEST_HOLD: Duration = Duration::from_secs(20);

/// What became of a proposed entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Committed,
    /// It never takes effect.
    Dropped,
    Unknown,
}

/// The place in the metadata log that an entry was decided for. A controller gives it to one entry only.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) epoch: i32,
    pub(crate) base_offset: i64,
}

impl Place {
    /// The entry's fate, given the `offset` and `epoch` of the next committed image. `None` while that ends before the entry.
    pub(crate) fn fate(self, offset: i64, epoch: i32, source: Source) -> Option<Fate> {
        (offset >= self.base_offset).then_some(match source {
            _ if epoch == self.epoch => Fate::Committed,
            Source::Entry => Fate::Dropped,
            // A snapshot does not say in which epoch its earlier offsets were written.
            Source::Snapshot => Fate::Unknown,
        })
    }
}

/// The callbacks that answer the requests of one entry.
#[derive(Default)]
pub(crate) struct Releases {
    /// Of the requests that have records in the entry.
    pub(crate) changing: Vec<Release>,
    /// Of those that have none. Their responses may rest on the records of the others.
    pub(crate) reading: Vec<Release>,
}

impl Releases {
    pub(crate) fn len(&self) -> usize {
        self.changing.len() + self.reading.len()
    }

    /// Answers all requests with the same `outcome`.
    pub(crate) fn answer(self, outcome: &Result<(), CommitError>) {
        for release in self.changing.into_iter().chain(self.reading) {
            release(outcome.clone());
        }
    }
}

/// The proposed entry whose fate is not known yet.
pub(crate) struct InFlight {
    pub(crate) place: Place,
    /// Whether the entry holds the first records of its epoch.
    pub(crate) begins_epoch: bool,
    pub(crate) proposed_at: Instant,
    pub(crate) releases: Releases,
    /// When the requests are answered without knowing. It is set only while this node does not lead.
    pub(crate) gives_up_at: Option<Instant>,
}

impl InFlight {
    /// Handles the end of this node's lease at `now`. The requests that change nothing are sent on to `leader` at once.
    pub(crate) fn on_lease_lost(&mut self, leader: Option<i32>, now: Instant) {
        self.gives_up_at.get_or_insert(now + LONGEST_HOLD);
        for release in self.releases.reading.drain(..) {
            release(Err(ControllerError::NotController { leader }.into()));
        }
    }

    /// Answers the requests that still wait. `leader` is the controller that they may ask instead.
    pub(crate) fn answer(&mut self, fate: Fate, leader: Option<i32>) {
        let not_controller = Err(ControllerError::NotController { leader }.into());
        let (changing, reading) = match fate {
            Fate::Committed => (Ok(()), Ok(())),
            Fate::Dropped => (not_controller.clone(), not_controller),
            Fate::Unknown => (Err(CommitError::Unknown), not_controller),
        };
        self.gives_up_at = None;
        for release in self.releases.changing.drain(..) {
            release(changing.clone());
        }
        for release in self.releases.reading.drain(..) {
            release(reading.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_epoch_of_its_offsets_tells_the_fate_of_an_entry() {
        let place = Place {
            epoch: 6,
            base_offset: 103,
        };
        for (offset, epoch, source, fate) in [
            (102, 6, Source::Entry, None),
            (104, 6, Source::Entry, Some(Fate::Committed)),
            (104, 6, Source::Snapshot, Some(Fate::Committed)),
            (103, 7, Source::Entry, Some(Fate::Dropped)),
            (900, 7, Source::Snapshot, Some(Fate::Unknown)),
        ] {
            assert_eq!(place.fate(offset, epoch, source), fate, "{offset} {epoch}");
        }
    }
}
