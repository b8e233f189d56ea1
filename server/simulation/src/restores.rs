//! Which replicas of a partition may have the log start of a restored backup, and so serve records that were deleted
//! after it was taken. Pure.

use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy)]
struct OldStart {
    restored_ms: u64,
    /// When it had a leader's log start again.
    until_ms: u64,
    /// It has led with the old start, or may have copied it from such a leader. No later ISR proves anything then.
    is_established: bool,
}

/// By broker.
#[derive(Debug, Clone, Default)]
pub(crate) struct Restores(BTreeMap<i32, OldStart>);

impl Restores {
    pub(crate) fn on_restored(&mut self, node: i32, now_ms: u64) {
        let restored = OldStart {
            restored_ms: now_ms,
            until_ms: u64::MAX,
            is_established: self.0.get(&node).is_some_and(|old| old.is_established),
        };
        self.0.insert(node, restored);
    }

    /// `leader` leads, and the `beginners` may have to begin their logs at its log start.
    pub(crate) fn on_leader(&mut self, leader: i32, beginners: impl IntoIterator<Item = i32>) {
        let Some(own) = self.0.get_mut(&leader).filter(|it| it.until_ms == u64::MAX) else {
            return;
        };
        own.is_established = true;
        let mut passed_on = *own;
        for node in beginners {
            let known = self.0.get(&node).filter(|it| it.until_ms == u64::MAX);
            let known_ms = known.map_or(0, |it| it.restored_ms);
            passed_on.restored_ms = passed_on.restored_ms.max(known_ms);
            self.0.insert(node, passed_on);
        }
    }

    /// A follower joins the ISR only with its leader's log start.
    pub(crate) fn on_in_sync(&mut self, node: i32, now_ms: u64) {
        if let Some(own) = self.0.get_mut(&node).filter(|it| !it.is_established) {
            own.until_ms = own.until_ms.min(now_ms);
        }
    }

    /// Whether `node`, when it was asked at `asked_ms`, may have lacked a deletion that was sent at `deleted_ms`.
    pub(crate) fn may_lack(&self, node: i32, deleted_ms: u64, asked_ms: u64) -> bool {
        (self.0.get(&node))
            .is_some_and(|it| it.restored_ms >= deleted_ms && asked_ms <= it.until_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn released(restores: &Restores, deleted_ms: u64, asked_ms: u64) -> Vec<i32> {
        Vec::from_iter((1..=3).filter(|node| restores.may_lack(*node, deleted_ms, asked_ms)))
    }

    #[test]
    fn a_restore_releases_its_broker_from_earlier_deletions_until_it_is_in_sync() {
        let mut restores = Restores::default();
        restores.on_restored(1, 20);
        restores.on_leader(2, [1, 3]);
        restores.on_in_sync(1, 30);
        restores.on_leader(1, [3]);
        assert_eq!(released(&restores, 10, 25), [1]);
        assert!(released(&restores, 21, 25).is_empty());
        assert!(released(&restores, 10, 31).is_empty());
    }

    #[test]
    fn a_restored_leader_passes_its_log_start_on_to_new_logs_only() {
        let mut restores = Restores::default();
        restores.on_restored(1, 20);
        restores.on_leader(1, [3]);
        (1..=3).for_each(|node| restores.on_in_sync(node, 30));
        assert_eq!(released(&restores, 10, 40), [1, 3]);
    }
}
