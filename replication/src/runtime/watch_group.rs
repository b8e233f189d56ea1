//! Lets a fetch wait for many partitions at the cost of waiting for a few.
//!
//! A consumer without a fetch session names all its partitions in every fetch, and would register
//! with the [watch](super::offset_watch) of each, only to leave them all when one has a record. So
//! the high watermark watches of a broker form *groups* of 64, in the order of their creation. A
//! fetch registers once with each group, and names its partitions by one bit each. Whatever wakes a
//! watch also wakes the waiters that have its bit.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering, fence};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::offset_watch::OffsetWatch;

#[derive(Debug, Default)]
struct Group {
    waiters: Mutex<Waiters>,
    /// The number of waiters, readable without the lock.
    count: AtomicUsize,
}

#[derive(Debug, Default)]
struct Waiters {
    next_id: u64,
    list: Vec<Waiter>,
}

#[derive(Debug)]
struct Waiter {
    id: u64,
    /// The bits of the members that wake it.
    members: u64,
    notify: Arc<Notify>,
}

/// The place of one watch in its group.
#[derive(Debug, Clone)]
pub(super) struct Member {
    group: Arc<Group>,
    bit: u64,
}

impl Member {
    /// Wakes the waiters for this member. The caller has a fence between its change and this call.
    pub(super) fn wake(&self) {
        self.for_each_waiter(|waiter| waiter.notify.notify_one());
    }

    pub(super) fn waiting(&self) -> usize {
        let mut count = 0;
        self.for_each_waiter(|_| count += 1);
        count
    }

    fn for_each_waiter(&self, visit: impl FnMut(&Waiter)) {
        if self.group.count.load(Ordering::SeqCst) > 0 {
            let waiters = self.group.waiters.lock();
            let own = (waiters.list.iter()).filter(|waiter| waiter.members & self.bit != 0);
            own.for_each(visit);
        }
    }
}

/// Assigns the watches of a broker to groups. A group is freed with its last member.
#[derive(Debug, Default)]
pub(super) struct WatchGroups {
    latest: Mutex<Option<Member>>,
}

impl WatchGroups {
    /// The next free place, in a new group if the latest is full.
    pub(super) fn join(&self) -> Member {
        let mut latest = self.latest.lock();
        let next = match latest.take() {
            Some(Member { group, bit }) if bit << 1 != 0 => Member {
                group,
                bit: bit << 1,
            },
            _ => Member {
                group: Arc::default(),
                bit: 1,
            },
        };
        latest.insert(next).clone()
    }
}

/// Has `notify` woken by every move of any of the high watermark `watches`, and by their
/// [`wake_all`](OffsetWatch::wake_all).
///
/// Look at the partitions again after this call and before sleeping.
///
/// # Panics
/// If one of `watches` is of another kind, and so belongs to no group.
#[must_use = "the waiter is taken off the lists when these are dropped"]
pub fn register_with_all<'a>(
    watches: impl Iterator<Item = &'a OffsetWatch>,
    notify: &Arc<Notify>,
) -> Vec<GroupRegistration> {
    let mut groups: Vec<(&Arc<Group>, u64)> = Vec::new();
    for watch in watches {
        let member = watch.member.as_ref().expect("a high watermark's watch");
        match groups.last_mut() {
            Some((group, members)) if Arc::ptr_eq(group, &member.group) => *members |= member.bit,
            _ => groups.push((&member.group, member.bit)),
        }
    }
    // A client may name its partitions in any order.
    groups.sort_unstable_by_key(|(group, _)| Arc::as_ptr(group));
    let registrations = groups
        .chunk_by(|(one, _), (next, _)| Arc::ptr_eq(one, next))
        .map(|parts| {
            let members = parts.iter().fold(0, |all, (_, members)| all | members);
            GroupRegistration::new(parts[0].0, members, Arc::clone(notify))
        })
        .collect();
    // Either the thread that moves an offset sees this waiter, or the waiter's next check sees the
    // moved offset.
    fence(Ordering::SeqCst);
    registrations
}

/// A waiter's entry in one group. Dropping it removes the entry.
#[derive(Debug)]
pub struct GroupRegistration {
    group: Arc<Group>,
    id: u64,
}

impl GroupRegistration {
    fn new(group: &Arc<Group>, members: u64, notify: Arc<Notify>) -> Self {
        let mut waiters = group.waiters.lock();
        let id = waiters.next_id;
        waiters.next_id += 1;
        waiters.list.push(Waiter {
            id,
            members,
            notify,
        });
        group.count.store(waiters.list.len(), Ordering::SeqCst);
        Self {
            group: Arc::clone(group),
            id,
        }
    }
}

impl Drop for GroupRegistration {
    fn drop(&mut self) {
        let list = &mut self.group.waiters.lock().list;
        list.retain(|waiter| waiter.id != self.id);
        if list.is_empty() {
            list.shrink_to(8);
        }
        self.group.count.store(list.len(), Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_waiter_registers_once_in_each_group_and_is_woken_by_its_own_watches_only() {
        let groups = WatchGroups::default();
        let watches = [(); 200].map(|()| OffsetWatch::in_group(groups.join()));
        let named = [130, 0, 63, 64, 1, 199, 128];
        let notify = Arc::new(Notify::new());
        let is_woken = || notify.notified().now_or_never().is_some();
        let registrations = register_with_all(named.iter().map(|at| &watches[*at]), &notify);
        assert_eq!(registrations.len(), 4);
        for (at, watch) in watches.iter().enumerate() {
            let is_named = named.contains(&at);
            assert_eq!(watch.waiting(), usize::from(is_named));
            watch.advance(1);
            assert_eq!(is_woken(), is_named, "{at}");
            watch.wake_all();
            assert_eq!(is_woken(), is_named, "{at}");
        }
        drop(registrations);
        watches.iter().for_each(OffsetWatch::wake_all);
        assert!(!is_woken());
    }
}
