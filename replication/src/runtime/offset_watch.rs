//! The requests that wait for an offset of a partition: parked fetches and `acks=all` produces.
//! Kafka calls this the purgatory.
//!
//! A waiter registers the offset that it needs, checks the partition once more (so that it misses
//! no move between its first check and the registration), and sleeps. The code that moves the
//! watched offset calls [`OffsetWatch::advance`]. Nothing polls, and without waiters a move takes
//! no lock.
//!
//! When a task wakes a second one, tokio wakes another thread to run it. For a small append that
//! costs more than serving both followers, and the other core's caches are cold. So followers
//! *take turns*: only the first is woken, and each wakes the next when it deregisters.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering, fence};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::watch_group::Member;

/// The waiters for one offset of a partition, such as its high watermark.
#[derive(Debug, Default)]
pub struct OffsetWatch {
    waiters: Mutex<Waiters>,
    /// The number of waiters and callbacks together, readable without the lock.
    count: AtomicUsize,
    /// Set for a high watermark, for which a fetch may also wait in a [group](super::watch_group).
    pub(super) member: Option<Member>,
}

/// Returns the waiter that the change concerns, if one is asleep.
type Callback = Box<dyn FnOnce() -> Option<Arc<Notify>> + Send>;

#[derive(Default)]
struct Waiters {
    next_id: u64,
    list: Vec<Waiter>,
    /// One-time callbacks, each with the id of its registration.
    callbacks: Vec<(u64, Callback)>,
}

impl fmt::Debug for Waiters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.list.fmt(f)
    }
}

#[derive(Debug)]
struct Waiter {
    id: u64,
    /// Woken when the watched offset is at least this.
    wake_at_offset: i64,
    notify: Arc<Notify>,
    turn: Turn,
}

/// Whether a waiter may be woken by the one before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Turn {
    Never,
    May,
    /// Its offset has been reached, and the next deregistration is to wake it.
    Awaited,
}

impl OffsetWatch {
    pub(super) fn in_group(member: Member) -> Self {
        Self {
            member: Some(member),
            ..Self::default()
        }
    }

    /// Registers a waiter that `notify` wakes once the watched offset reaches `wake_at_offset`, or
    /// on [`wake_all`](Self::wake_all). One `Notify` may be registered with many partitions.
    ///
    /// Look at the partition again after this call and before sleeping.
    #[must_use = "the waiter is taken off the list when this is dropped"]
    pub fn register(self: &Arc<Self>, wake_at_offset: i64, notify: Arc<Notify>) -> Registration {
        self.add_waiter(wake_at_offset, notify, Turn::Never)
    }

    /// As [`register`](Self::register), for a waiter that takes turns with others. It must drop its
    /// registration as soon as it is woken, because the next waiter sleeps until then.
    #[must_use = "the waiter is taken off the list when this is dropped"]
    pub fn register_in_turn(
        self: &Arc<Self>,
        wake_at_offset: i64,
        notify: Arc<Notify>,
    ) -> Registration {
        self.add_waiter(wake_at_offset, notify, Turn::May)
    }

    fn add_waiter(
        self: &Arc<Self>,
        wake_at_offset: i64,
        notify: Arc<Notify>,
        turn: Turn,
    ) -> Registration {
        self.add(|waiters, id| {
            waiters.list.push(Waiter {
                id,
                wake_at_offset,
                notify,
                turn,
            });
        })
    }

    /// Has `callback` called once, at the next [`advance`](Self::advance) or
    /// [`wake_all`](Self::wake_all). It runs under the list's lock, so it must be brief.
    ///
    /// The waiter that it returns is woken in turn, so this registration must be dropped when that
    /// waiter wakes or stops waiting.
    pub(super) fn on_next_change(self: &Arc<Self>, callback: Callback) -> Registration {
        self.add(|waiters, id| waiters.callbacks.push((id, callback)))
    }

    /// Allocates a registration id, and lets `push` add a waiter or a callback with that id under
    /// the lock.
    fn add(self: &Arc<Self>, push: impl FnOnce(&mut Waiters, u64)) -> Registration {
        let mut waiters = self.waiters.lock();
        let id = waiters.next_id;
        waiters.next_id += 1;
        push(&mut waiters, id);
        self.recount(&waiters);
        // Pairs with the fence of `wake_up_to`: either the thread that moves the offset sees this
        // waiter, or the waiter's next check sees the moved offset.
        fence(Ordering::SeqCst);
        Registration {
            watch: Arc::clone(self),
            id,
        }
    }

    /// Wakes every waiter whose offset has been reached. Called without the partition's lock.
    pub fn advance(&self, offset: i64) {
        self.wake_up_to(offset, usize::MAX);
    }

    /// As [`advance`](Self::advance), but wakes only the first of the waiters that take turns.
    pub(super) fn advance_in_turn(&self, offset: i64) {
        self.wake_up_to(offset, 1);
    }

    /// Wakes every waiting request, whatever offset it waits for, and runs the one-time callbacks.
    /// For a change of the leadership, the ISR, the configuration or the storage.
    pub fn wake_all(&self) {
        self.advance(i64::MAX);
    }

    pub fn waiting(&self) -> usize {
        let own = match self.count.load(Ordering::Relaxed) {
            0 => 0,
            _ => self.waiters.lock().list.len(),
        };
        own + self.member.as_ref().map_or(0, Member::waiting)
    }

    /// Publishes the number of waiters and callbacks, for the check that takes no lock.
    fn recount(&self, waiters: &Waiters) {
        let count = waiters.list.len() + waiters.callbacks.len();
        self.count.store(count, Ordering::SeqCst);
    }

    /// Wakes the waiters for offsets up to `offset`, but only `turns` of those that take turns. Runs
    /// and removes all one-time callbacks.
    fn wake_up_to(&self, offset: i64, mut turns: usize) {
        fence(Ordering::SeqCst);
        if let Some(member) = &self.member {
            member.wake();
        }
        if self.count.load(Ordering::SeqCst) == 0 {
            return;
        }
        let mut waiters = self.waiters.lock();
        if !waiters.callbacks.is_empty() {
            for (id, callback) in std::mem::take(&mut waiters.callbacks) {
                waiters.list.extend(callback().map(|notify| Waiter {
                    id,
                    wake_at_offset: i64::MIN,
                    notify,
                    turn: Turn::May,
                }));
            }
            self.recount(&waiters);
        }
        let is_due = |waiter: &&mut Waiter| waiter.wake_at_offset <= offset;
        for waiter in waiters.list.iter_mut().filter(is_due) {
            if waiter.turn != Turn::Never {
                if turns == 0 {
                    waiter.turn = Turn::Awaited;
                    continue;
                }
                (waiter.turn, turns) = (Turn::May, turns - 1);
            }
            // `notify_one` keeps a permit for a waiter that is not asleep yet.
            waiter.notify.notify_one();
        }
    }

    /// Removes the waiter or callback with the registration `id`, if it is still listed. A waiter
    /// that takes turns wakes the next one.
    fn deregister(&self, id: u64) {
        let mut waiters = self.waiters.lock();
        if let Some(position) = waiters.list.iter().position(|waiter| waiter.id == id) {
            // The order is kept, so that a waiter which registers again goes behind those that still wait.
            if waiters.list.remove(position).turn != Turn::Never
                && let Some(next) = waiters.list.iter_mut().find(|it| it.turn == Turn::Awaited)
            {
                next.turn = Turn::May;
                next.notify.notify_one();
            }
        } else if let Some(position) = waiters.callbacks.iter().position(|(own, _)| *own == id) {
            drop(waiters.callbacks.swap_remove(position));
        }
        if waiters.list.is_empty() {
            waiters.list.shrink_to(8);
        }
        if waiters.callbacks.is_empty() {
            waiters.callbacks.shrink_to_fit();
        }
        self.recount(&waiters);
    }
}

/// An entry in an [`OffsetWatch`]. Dropping it removes the entry.
#[derive(Debug)]
pub struct Registration {
    watch: Arc<OffsetWatch>,
    id: u64,
}

impl Registration {
    /// Whether this waiter was registered with `watch`, compared by identity.
    pub(super) fn is_with(&self, watch: &Arc<OffsetWatch>) -> bool {
        Arc::ptr_eq(&self.watch, watch)
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.watch.deregister(self.id);
    }
}

#[cfg(test)]
mod tests {
    use std::task::Poll;

    use super::*;

    /// Whether the notify holds a permit now.
    async fn woken(notify: &Notify) -> bool {
        let mut notified = Box::pin(notify.notified());
        std::future::poll_fn(|context| Poll::Ready(notified.as_mut().poll(context).is_ready()))
            .await
    }

    #[tokio::test]
    async fn a_waiter_is_woken_when_its_offset_is_reached_and_not_before() {
        let watch = Arc::new(OffsetWatch::default());
        let notify = Arc::new(Notify::new());
        let registration = watch.register(5, Arc::clone(&notify));
        watch.advance(4);
        assert!(!woken(&notify).await);
        watch.advance(5);
        assert!(woken(&notify).await);
        drop(registration);
        assert_eq!(watch.waiting(), 0);
    }

    /// Three waiters for offset 1 that take turns.
    fn in_turn(watch: &Arc<OffsetWatch>) -> [(Arc<Notify>, Registration); 3] {
        [(); 3].map(|()| {
            let notify = Arc::new(Notify::new());
            (Arc::clone(&notify), watch.register_in_turn(1, notify))
        })
    }

    #[tokio::test]
    async fn waiters_that_take_turns_wake_each_other_and_hold_up_nobody_else() {
        let watch = Arc::new(OffsetWatch::default());
        let (before, behind) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
        let _stays = watch.register(1, Arc::clone(&before));
        let [first, second, third] = in_turn(&watch);
        let _stays_too = watch.register(1, Arc::clone(&behind));
        watch.advance_in_turn(1);
        assert!(woken(&before).await && woken(&behind).await && woken(&first.0).await);
        assert!(!woken(&second.0).await && !woken(&third.0).await);
        drop(first);
        assert!(woken(&second.0).await && !woken(&third.0).await);
        drop(second);
        assert!(woken(&third.0).await);
    }

    #[tokio::test]
    async fn the_waiters_that_callbacks_return_take_turns_with_the_others() {
        let watch = Arc::new(OffsetWatch::default());
        let [first, second, third] = [(); 3].map(|()| Arc::new(Notify::new()));
        let returning = |notify: Option<&Arc<Notify>>| {
            let notify = notify.cloned();
            watch.on_next_change(Box::new(|| notify))
        };
        let of_first = watch.register_in_turn(1, Arc::clone(&first));
        let [_of_nobody, of_second, _of_third] = [None, Some(&second), Some(&third)].map(returning);
        watch.advance_in_turn(1);
        assert!(woken(&first).await && !woken(&second).await && !woken(&third).await);
        drop(of_first);
        assert!(woken(&second).await && !woken(&third).await);
        drop(of_second);
        assert!(woken(&third).await);
    }

    #[tokio::test]
    async fn a_waiter_that_leaves_before_its_turn_strands_no_other() {
        let watch = Arc::new(OffsetWatch::default());
        let [first, second, third] = in_turn(&watch);
        watch.advance_in_turn(1);
        // Two appends may report their offsets in the wrong order.
        watch.advance_in_turn(0);
        drop(second);
        drop(first);
        assert!(woken(&third.0).await);
    }

    #[tokio::test]
    async fn a_waiter_that_registers_again_overtakes_nobody() {
        let watch = Arc::new(OffsetWatch::default());
        let [first, second, third] = in_turn(&watch);
        watch.advance_in_turn(1);
        drop(first);
        let _again = watch.register_in_turn(2, Arc::new(Notify::new()));
        watch.advance_in_turn(2);
        assert!(woken(&second.0).await);
        drop(second);
        assert!(woken(&third.0).await);
    }

    #[tokio::test]
    async fn a_plain_advance_wakes_those_that_await_their_turn() {
        let watch = Arc::new(OffsetWatch::default());
        let waiters = in_turn(&watch);
        watch.advance_in_turn(1);
        watch.advance(1);
        for (notify, _) in &waiters {
            assert!(woken(notify).await);
        }
    }

    #[tokio::test]
    async fn everyone_is_woken_by_a_change_of_leadership() {
        let watch = Arc::new(OffsetWatch::default());
        let notify = Arc::new(Notify::new());
        let _registration = watch.register(i64::MAX, Arc::clone(&notify));
        watch.wake_all();
        assert!(woken(&notify).await);
    }

    #[tokio::test]
    async fn a_dropped_registration_is_not_woken() {
        let watch = Arc::new(OffsetWatch::default());
        let notify = Arc::new(Notify::new());
        drop(watch.register(1, Arc::clone(&notify)));
        watch.advance(10);
        assert!(!woken(&notify).await);
    }
}
