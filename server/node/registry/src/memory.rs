//! The registry's shares of the node's memory.
//!
//! The node begins to refuse Kafka's clients at the mark of [`Growth::New`], and the registry stops before that: its
//! work gets only what is free below the mark, and new schemas leave a margin for that work. Light work has a small
//! fixed share instead, so that applications with ordinary schemas keep working on a full node.

use std::time::Duration;

use highwater_host::clock;
use highwater_host::memory::{Account, Count, Growth, NodeMemory, Tally};
use highwater_subjects::{Change, Code, Effort, Subjects};
use tokio::time::Instant;

use crate::failure::ApiError;

/// A replay that did not fit is tried again after this time, since compaction may have removed schemas.
const RETRY_AFTER: Duration = Duration::from_secs(600);

/// The largest bodies of all but the last of the [`SizeClasses`].
const CLASS_LIMITS: [usize; 2] = [256 << 10, 2 << 20];

/// Measures what is free below the mark.
pub(crate) fn spare(memory: &NodeMemory) -> usize {
    let spare = memory
        .usage()
        .filter_map(|it| Some(it.limit?.saturating_sub(it.used)));
    spare.min().unwrap_or(0)
}

/// What new schemas leave free below the mark.
fn margin(memory: &NodeMemory) -> usize {
    memory.limit / 16
}

pub(crate) fn is_short(memory: &NodeMemory) -> bool {
    !memory.has_room(margin(memory), Growth::New)
}

pub(crate) fn for_cache(memory: &NodeMemory) -> usize {
    (memory.limit / 32).min(128 << 20)
}

/// The memory for one decision that begins now.
pub(crate) fn for_work(account: &Account, effort: Effort) -> usize {
    let memory = &account.memory;
    let light = (memory.limit / 128).min(8 << 20);
    let medium = (memory.limit / 32).min(64 << 20);
    // Replayed schemas may have taken the margin. Kafka's state is then small, and has a later mark.
    let is_mostly_schemas = account.used() > memory.limit / 2;
    match effort {
        Effort::Light => light,
        Effort::Medium if is_mostly_schemas && memory.has_room(2 * medium, Growth::Minor) => medium,
        Effort::Medium => spare(memory).clamp(light, medium),
        Effort::Full => {
            let spare = spare(memory);
            // It leaves the medium lane its share, unless it would then have less than that lane.
            spare.saturating_sub(medium).max(spare.clamp(light, medium))
        }
    }
}

/// Decides whether the state may grow by `bytes`.
pub(crate) fn admit(account: &Account, bytes: usize) -> Result<(), ApiError> {
    let refusal = |reason| ApiError::new(Code::StoreFailed, reason);
    account
        .admit("The change", bytes, Growth::New)
        .map_err(refusal)?;
    let (memory, used) = (&account.memory, account.used());
    // An operator who sets a bound has decided how much room the schemas get.
    if account.bound.is_set
        || is_negligible(memory, used + bytes)
        || memory.has_room(bytes + margin(memory), Growth::New)
    {
        return Ok(());
    }
    Err(refusal(format!(
        "The node is short of memory, and keeps the rest for Kafka's clients: of its {} bytes, {} are in use, \
         about {used} of them by schemas",
        memory.limit,
        memory.used(),
    )))
}

/// Refusing a state of this size would help no client.
fn is_negligible(memory: &NodeMemory, bytes: usize) -> bool {
    bytes < memory.limit / 100
}

/// Whether a replay may go on. It may pass the mark by a little, so that all that was once admitted is read again. With
/// so many schemas, no other kind of state is large, and those are refused only at later marks.
fn may_replay(account: &Account, bytes: usize) -> bool {
    let memory = &account.memory;
    let mark = if account.bound.is_set {
        Growth::Addition
    } else {
        Growth::Minor
    };
    is_negligible(memory, bytes) || memory.has_room(margin(memory) / 2, mark)
}

/// A budget for each size of body, so that none waits for a much larger one, whose client may be slow.
pub(crate) struct SizeClasses<T>([T; CLASS_LIMITS.len() + 1]);

impl<T> SizeClasses<T> {
    /// The classes share `limit` bytes.
    pub(crate) fn new(limit: usize, budget: fn(usize) -> T) -> Self {
        Self(std::array::from_fn(|_| {
            budget(limit / (CLASS_LIMITS.len() + 1))
        }))
    }

    pub(crate) fn of(&self, bytes: usize) -> &T {
        &self.0[CLASS_LIMITS.partition_point(|limit| *limit < bytes)]
    }
}

/// Applies the changes chunk by chunk, as long as they fit. Deletes always do.
pub(crate) fn apply(
    mut subjects: Subjects,
    chunks: impl Iterator<Item = Vec<Change>>,
    account: &Account,
) -> Result<Subjects, Overflow> {
    // An embedded node cannot ask the allocator, so its free memory shrinks only by what is counted.
    let (mut growth, initial_bytes) = (Tally::new(account), subjects.bytes());
    for chunk in chunks {
        let (before, has_addition) = (subjects.bytes(), chunk.iter().any(Change::is_addition));
        chunk.into_iter().for_each(|it| subjects.apply(it));
        let added_bytes = subjects.bytes().saturating_sub(initial_bytes);
        growth.set(Count::new(added_bytes, 0));
        if has_addition && subjects.bytes() > before && !may_replay(account, subjects.bytes()) {
            drop((subjects, growth));
            return Err(Overflow {
                at: clock::now(),
                added_bytes,
                free_bytes: spare(&account.memory),
            });
        }
    }
    Ok(subjects)
}

/// A replay that did not fit. It takes much time and memory before it fails, so it is repeated only when it may succeed.
#[derive(Debug)]
pub(crate) struct Overflow {
    at: Instant,
    /// By how much the replay had grown the state.
    added_bytes: usize,
    /// The node's [spare] memory once the replay's state was dropped.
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
pub(crate) mod tests {
    use highwater_host::memory::Bound;
    use serde_json::json;

    use super::*;

    pub(crate) fn account(limit: usize) -> Account {
        let bound = Bound {
            key: "schema.registry.max.bytes",
            limit: None,
            is_set: false,
            eighths: |_| 8,
        };
        Account::new(&NodeMemory::new(limit), bound)
    }

    #[test]
    fn a_node_that_cannot_ask_its_allocator_replays_only_what_fits() {
        let account = account(1 << 20);
        let chunk = |id: i32| {
            let key = json!({"keytype": "SCHEMA", "subject": "s", "version": id, "magic": 1});
            let value = json!({"id": id, "schema": format!("{id:10000}")});
            vec![Change::read(key.to_string().as_bytes(), value.to_string().as_bytes()).unwrap()]
        };
        let replay = |count| apply(Subjects::default(), (1..=count).map(chunk), &account);
        let overflow = replay(62).err().unwrap();
        assert!(!overflow.is_worth_retrying(overflow.at, spare(&account.memory)));
        assert_eq!(replay(54).unwrap().versions("s").count(), 54);
        assert_eq!(account.used(), 0);
    }

    #[test]
    fn work_and_new_schemas_are_refused_before_kafkas_clients() {
        const PERCENT: usize = 1 << 20;
        let account = account(100 * PERCENT);
        let (memory, mut state) = (&account.memory, Tally::new(&account));
        while admit(&account, PERCENT).is_ok() {
            state.set(Count::new(account.used() + PERCENT, 0));
            let work = for_work(&account, Effort::Full) + for_work(&account, Effort::Medium);
            assert!(memory.has_room(work, Growth::New));
        }
        assert!(account.used() > 50 * PERCENT);
        state.set(Count::new(60 * PERCENT, 0));
        assert!(for_work(&account, Effort::Medium) > for_work(&account, Effort::Light));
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
