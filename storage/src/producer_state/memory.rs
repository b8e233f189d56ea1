//! The memory that the producers of all logs of a node may take.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize};

use highwater_host::memory::{Account, Count, Growth};

/// The coarse count of so many producers in one partition. A snapshot and a recovery mark may each copy them.
pub(super) fn count_of(producers: usize) -> Count {
    Count::new(200 * producers, 200 * producers)
}

/// What the logs of a node share to keep their producers within its memory.
#[derive(Debug)]
pub struct ProducerMemory {
    pub account: Account,
    /// `producer.id.expiration.ms`.
    pub(crate) expiration_ms: AtomicI64,
    /// Replication or recovery has found no room, so the logs with the most producers should forget some.
    pub needs_room: AtomicBool,
    /// How many producers the logs have forgotten although they may be at work.
    pub forgotten_at_work: AtomicUsize,
}

impl ProducerMemory {
    /// Whether new producers would be refused once all have grown by so many eighths.
    pub fn is_short_after(&self, eighths: usize) -> bool {
        !(self.account).has_room(self.account.used() / 8 * eighths, Growth::New)
    }

    /// Admits a producer that is new to its partition.
    ///
    /// # Errors
    /// A message for the client that names the limit.
    pub fn admit(&self) -> Result<(), String> {
        (self.account).admit("A new producer", count_of(1).total(), Growth::New)
    }

    /// Below so many bytes of producers, no log begins to forget those that may be at work.
    fn assured_bytes(&self) -> usize {
        let eighth = self.account.memory.limit / 8;
        self.account
            .bound
            .limit
            .map_or(eighth, |limit| limit.min(eighth))
    }

    /// Whether the producers are beyond what is assured, and about to pass the mark of `growth`.
    pub fn are_too_many(&self, growth: Growth) -> bool {
        let used = self.account.used();
        used > self.assured_bytes() && !self.account.has_room(used / 16, growth)
    }

    /// Each log's part of the producers that are assured. Every log holds this value.
    pub(super) fn assured_in_a_log(self: &Arc<Self>) -> usize {
        self.assured_bytes() / count_of(1).total() / Arc::strong_count(self)
    }
}
