//! Keeps a replay of the topic within the node's memory.

use std::time::Duration;

use highwater_host::clock;
use highwater_host::memory::{Account, Count, Tally};
use highwater_subjects::{Change, Subjects};
use tokio::time::Instant;

/// A replay that did not fit is tried again after this time, since compaction may have removed schemas.
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// Applies the changes chunk by chunk. Fails once a chunk takes more than half of the free memory.
pub(crate) fn apply(
    mut subjects: Subjects,
    chunks: impl Iterator<Item = Vec<Change>>,
    account: &Account,
) -> Result<Subjects, Overflow> {
    // An embedded node cannot ask the allocator, so its free memory shrinks only by what is counted.
    let (mut growth, initial_bytes) = (Tally::new(account), subjects.bytes());
    for chunk in chunks {
        let max_bytes = subjects.bytes() + account.memory.measure_free() / 2;
        chunk.into_iter().for_each(|it| subjects.apply(it));
        let added_bytes = subjects.bytes().saturating_sub(initial_bytes);
        if subjects.bytes() > max_bytes {
            drop((subjects, growth));
            return Err(Overflow {
                at: clock::now(),
                added_bytes,
                free_bytes: account.memory.measure_free(),
            });
        }
        growth.set(Count::new(added_bytes, 0));
    }
    Ok(subjects)
}

/// A replay that did not fit. It fills the memory before it fails, and the broker refuses new producers, groups and
/// topics meanwhile, so it is repeated only when it may succeed.
#[derive(Debug)]
pub(crate) struct Overflow {
    at: Instant,
    /// By how much the replay had grown the state.
    added_bytes: usize,
    /// The node's free memory once the replay's state was dropped.
    free_bytes: usize,
}

impl Overflow {
    pub(crate) fn is_worth_retrying(&self, now: Instant, free_bytes: usize) -> bool {
        let has_more_room = free_bytes > self.free_bytes + self.free_bytes / 4;
        // Something else filled the memory, and may have been gone already when the free memory was measured.
        let was_not_the_cause = self.added_bytes < free_bytes / 4;
        has_more_room || was_not_the_cause || now - self.at >= RETRY_AFTER
    }
}

#[cfg(test)]
mod tests {
    use highwater_host::memory::{Bound, NodeMemory};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_that_cannot_ask_its_allocator_replays_only_what_fits() {
        let bound = Bound {
            key: "schema.registry.max.bytes",
            limit: None,
            is_set: false,
            eighths: |_| 8,
        };
        let account = Account::new(&NodeMemory::new(1 << 20), bound);
        let chunk = |id: i32| {
            let key = json!({"keytype": "SCHEMA", "subject": "s", "version": id, "magic": 1});
            let value = json!({"id": id, "schema": format!("{id:10000}")});
            vec![Change::read(key.to_string().as_bytes(), value.to_string().as_bytes()).unwrap()]
        };
        let replay = |count| apply(Subjects::default(), (1..=count).map(chunk), &account);
        let overflow = replay(110).err().unwrap();
        assert!(!overflow.is_worth_retrying(overflow.at, account.memory.measure_free()));
        assert_eq!(replay(65).unwrap().versions("s").count(), 65);
        assert_eq!(account.used(), 0);
    }

    #[test]
    fn a_replay_that_did_not_fit_waits_for_more_memory_or_for_compaction() {
        let (at, free_bytes) = (Instant::now(), 1000);
        let mut overflow = Overflow {
            at,
            added_bytes: 900,
            free_bytes,
        };
        assert!(!overflow.is_worth_retrying(at + RETRY_AFTER / 2, 1200));
        assert!(overflow.is_worth_retrying(at, 1300));
        assert!(overflow.is_worth_retrying(at + RETRY_AFTER, 900));
        overflow.added_bytes = 10;
        assert!(overflow.is_worth_retrying(at, free_bytes));
    }
}
