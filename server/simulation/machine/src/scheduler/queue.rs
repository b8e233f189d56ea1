//! Which thread runs next, and what time it is then.

use std::collections::BTreeSet;

use fastrand::Rng;

pub(crate) type ThreadId = usize;
pub(crate) type ProcessId = usize;

/// What a thread can wait for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// Nothing: only its deadline wakes it.
    Never,
    Futex(usize),
    ThreadEnded(ThreadId),
    ProcessEnded(ProcessId),
}

struct Thread {
    process: ProcessId,
    waits_for: Option<(Event, Option<u64>)>,
    has_timed_out: bool,
}

/// No `HashMap` in here: creating one asks the scheduler for randomness.
#[derive(Default)]
pub(crate) struct RunQueue {
    now_ms: u64,
    threads: Vec<Thread>,
    ready: Vec<ThreadId>,
    /// Ready, but of a paused process.
    held: Vec<ThreadId>,
    paused: BTreeSet<ProcessId>,
    waiting: BTreeSet<(Event, ThreadId)>,
    deadlines: BTreeSet<(u64, ThreadId)>,
}

impl RunQueue {
    pub(crate) fn now_ms(&self) -> u64 {
        self.now_ms
    }

    pub(crate) fn add(&mut self, process: ProcessId) -> ThreadId {
        let id = self.threads.len();
        self.threads.push(Thread {
            process,
            waits_for: None,
            has_timed_out: false,
        });
        self.ready.push(id);
        id
    }

    pub(crate) fn process_of(&self, id: ThreadId) -> ProcessId {
        self.threads[id].process
    }

    /// Whether the thread's last wait was ended by its deadline.
    pub(crate) fn has_timed_out(&self, id: ThreadId) -> bool {
        self.threads[id].has_timed_out
    }

    pub(crate) fn wait(&mut self, id: ThreadId, event: Event, deadline: Option<u64>) {
        if deadline.is_some_and(|deadline| deadline <= self.now_ms) {
            return self.make_ready(id, true);
        }
        self.threads[id].waits_for = Some((event, deadline));
        self.waiting.insert((event, id));
        self.deadlines.extend(deadline.map(|at| (at, id)));
    }

    /// Wakes up to `limit` threads, and returns how many.
    pub(crate) fn wake(&mut self, event: Event, limit: usize) -> usize {
        for woken in 0..limit {
            match self.waiting.range((event, 0)..).next() {
                Some(&(awaited, id)) if awaited == event => self.make_ready(id, false),
                _ => return woken,
            }
        }
        limit
    }

    pub(crate) fn remove(&mut self, id: ThreadId) {
        self.end_wait(id);
        self.ready.retain(|&other| other != id);
        self.held.retain(|&other| other != id);
    }

    pub(crate) fn pause(&mut self, process: ProcessId) {
        self.paused.insert(process);
    }

    pub(crate) fn resume(&mut self, process: ProcessId) {
        self.paused.remove(&process);
        self.ready.append(&mut self.held);
    }

    /// Takes a ready thread, moving the time to the next deadline if there is none. `None` when all wait for ever.
    pub(crate) fn next(&mut self, rng: &mut Rng) -> Option<ThreadId> {
        loop {
            if self.ready.is_empty() {
                self.now_ms = self.deadlines.first()?.0;
                while let Some(&(at, id)) = self.deadlines.first()
                    && at == self.now_ms
                {
                    self.make_ready(id, true);
                }
            }
            let id = self.ready.swap_remove(rng.usize(..self.ready.len()));
            if !self.paused.contains(&self.process_of(id)) {
                return Some(id);
            }
            self.held.push(id);
        }
    }

    fn make_ready(&mut self, id: ThreadId, has_timed_out: bool) {
        self.end_wait(id);
        self.threads[id].has_timed_out = has_timed_out;
        self.ready.push(id);
    }

    fn end_wait(&mut self, id: ThreadId) {
        if let Some((event, deadline)) = self.threads[id].waits_for.take() {
            self.waiting.remove(&(event, id));
            if let Some(at) = deadline {
                self.deadlines.remove(&(at, id));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_moves_only_to_a_deadline_that_is_still_awaited() {
        let (mut queue, rng) = (RunQueue::default(), &mut Rng::with_seed(0));
        let id = queue.add(0);
        assert_eq!(queue.next(rng), Some(id));
        queue.wait(id, Event::Futex(8), Some(50));
        assert_eq!(queue.wake(Event::Futex(4), 9), 0);
        assert_eq!(queue.wake(Event::Futex(8), 9), 1);
        assert_eq!((queue.next(rng), queue.now_ms()), (Some(id), 0));
        assert!(!queue.has_timed_out(id));
        queue.wait(id, Event::Futex(8), Some(70));
        assert_eq!((queue.next(rng), queue.now_ms()), (Some(id), 70));
        assert!(queue.has_timed_out(id));
        assert_eq!(queue.next(rng), None);
    }

    #[test]
    fn a_paused_process_runs_only_when_it_is_resumed_itself() {
        let (mut queue, rng) = (RunQueue::default(), &mut Rng::with_seed(0));
        let id = queue.add(1);
        queue.pause(1);
        assert_eq!(queue.next(rng), None);
        queue.resume(2);
        assert_eq!(queue.next(rng), None);
        queue.resume(1);
        assert_eq!(queue.next(rng), Some(id));
    }
}
