//! Choosing the next log to compact, and sharing the memory for keys among the threads that compact them.

use std::collections::BTreeMap;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use highwater_host::clock;
use parking_lot::{Condvar, Mutex};

use super::LogManager;
use crate::errors::StorageError;
use crate::log::{CompactionError, DirtyRange, Log};
use crate::types::TopicPartition;

/// How long a log whose compaction did not fit waits, unless there is more space.
const SPACE_WAIT_MS: i64 = 300_000;

/// The passes of compaction that are under way.
#[derive(Debug, Default)]
pub(super) struct Passes {
    running: Mutex<Running>,
    ended: Condvar,
    queue: Mutex<Queue>,
    postponed: Mutex<BTreeMap<TopicPartition, Postponed>>,
}

impl Passes {
    /// Changes how many may run at a time. Those that are under way go on.
    pub(super) fn set_threads(&self, threads: usize) {
        let before = std::mem::replace(&mut self.running.lock().threads, threads);
        if threads == 0 && before != 0 {
            tracing::warn!(
                "log.cleaner.threads=0: no log is compacted, so __consumer_offsets grows without limit"
            );
        }
        self.ended.notify_all();
    }
}

/// A pass that has met the floor of free space. Each further one would stop producers for a moment, and fail too.
#[derive(Debug, Clone, Copy)]
struct Postponed {
    /// The space that it had.
    bytes: u64,
    until_ms: i64,
}

impl Postponed {
    fn is_over(self, bytes: u64, now_ms: i64) -> bool {
        now_ms >= self.until_ms || bytes > self.bytes.saturating_add(self.bytes / 8)
    }
}

fn space_for_compaction(log: &Log) -> u64 {
    log.location().log_dir.left_for(log.cleaner())
}

/// The logs that wait for a pass. They are compacted in the order in which they became due, and among those that became
/// due together the dirtiest first. So a log waits for at most one pass over each other log, however quickly that gets
/// dirty again and however often its compaction fails.
#[derive(Debug, Default)]
struct Queue {
    /// For each waiting log, the number of the search that first found it due.
    due_since: BTreeMap<TopicPartition, u64>,
    searches: u64,
}

impl Queue {
    /// Takes the result of a search: all logs that are `due` and have no pass, with their dirty ratios. Returns them in
    /// the order of their turns.
    fn arrange(&mut self, due: Vec<(Arc<Log>, f64)>) -> Vec<Arc<Log>> {
        self.searches += 1;
        let before = std::mem::take(&mut self.due_since);
        let mut due = Vec::from_iter(due.into_iter().map(|(log, dirty_ratio)| {
            let name = log.topic_partition();
            let since = before.get(name).copied().unwrap_or(self.searches);
            self.due_since.insert(name.clone(), since);
            (since, dirty_ratio, log)
        }));
        due.sort_by(|first, second| first.0.cmp(&second.0).then(second.1.total_cmp(&first.1)));
        due.into_iter().map(|(.., log)| log).collect()
    }
}

#[derive(Debug)]
struct Running {
    /// `log.cleaner.threads`.
    threads: usize,
    /// The memory for the offset map of each running pass, by log. A log has one pass at a time, since two would write
    /// the same files.
    map_bytes: BTreeMap<TopicPartition, usize>,
}

impl Default for Running {
    fn default() -> Self {
        Self {
            threads: 1,
            map_bytes: BTreeMap::new(),
        }
    }
}

impl Running {
    /// Registers a compaction pass over `log`, and returns the bytes for its offset map: one cleaner thread's share of
    /// `buffer_bytes`. `None` if no thread or not enough memory is free, or the log has a pass already. After a change
    /// of the settings, running passes may hold more than their share.
    fn begin(&mut self, log: &TopicPartition, buffer_bytes: usize) -> Option<usize> {
        let threads = self.threads.max(1);
        let share = buffer_bytes / threads;
        let free_bytes = buffer_bytes.saturating_sub(self.map_bytes.values().sum());
        if self.map_bytes.len() >= threads || share > free_bytes || self.map_bytes.contains_key(log)
        {
            return None;
        }
        self.map_bytes.insert(log.clone(), share);
        Some(share)
    }

    /// How many more passes `log.cleaner.threads` allows now.
    fn free_threads(&self) -> usize {
        self.threads.saturating_sub(self.map_bytes.len())
    }
}

/// A pass that has begun. It ends when this is dropped.
struct Pass<'a> {
    passes: &'a Passes,
    log: &'a Log,
    map_bytes: usize,
}

impl Drop for Pass<'_> {
    fn drop(&mut self) {
        self.log.note_use();
        (self.passes.queue.lock().due_since).remove(self.log.topic_partition());
        let mut running = self.passes.running.lock();
        running.map_bytes.remove(self.log.topic_partition());
        self.passes.ended.notify_all();
    }
}

impl LogManager {
    /// Stops compaction for good, as at shutdown. A running pass is aborted and its unfinished segment deleted; the
    /// next start compacts that part again.
    pub fn stop_cleaner(&self) {
        self.cleaner_throttle.stop();
    }

    /// Compacts all closed segments of `log` that may be compacted, however little of them is dirty.
    ///
    /// # Errors
    /// The reason why a pass has ended early.
    pub fn compact_now(&self, log: &Log, now_ms: i64) -> Result<(), String> {
        let mut running = self.passes.running.lock();
        let pass = loop {
            match self.begin_pass(&mut running, log) {
                Some(pass) => break pass,
                None => self.passes.ended.wait(&mut running),
            }
        };
        drop(running);
        let mut last = None;
        loop {
            let dirty = log.dirty_range_above(0.0, now_ms);
            let dirty = dirty.map_err(|error| error.to_string())?;
            // A pass ends early when its map of keys is full, and then the next one has less to do.
            let Some(dirty) = dirty.filter(|dirty| last != Some(*dirty)) else {
                return Ok(());
            };
            let compacted = log.compact(&dirty, pass.map_bytes, &self.cleaner_throttle, now_ms);
            compacted.map_err(|error| error.to_string())?;
            last = Some(dirty);
        }
    }

    /// Claims a cleaner thread and its memory for compacting `log`; `None` if none is free or the log is being
    /// compacted.
    fn begin_pass<'a>(&'a self, running: &mut Running, log: &'a Log) -> Option<Pass<'a>> {
        let buffer_bytes = self.settings.load().cleaner_dedupe_buffer_bytes;
        let map_bytes = running.begin(log.topic_partition(), buffer_bytes)?;
        Some(Pass {
            passes: &self.passes,
            log,
            map_bytes,
        })
    }

    /// Compacts on up to `log.cleaner.threads` threads, and returns when no log is due. While any thread is at work, it
    /// checks every `backoff` whether there is work for more.
    pub fn run_cleaners(&self, backoff: Duration) {
        // Nothing is sent: the channel ends with the last thread.
        let (at_work, all_ended) = mpsc::channel::<()>();
        let mut next = Some(Arc::new(at_work));
        std::thread::scope(|scope| {
            while let Some(at_work) = next.take() {
                let free_threads = self.passes.running.lock().free_threads();
                for _ in self.due_logs(clock::now_ms()).iter().take(free_threads) {
                    let at_work = Arc::clone(&at_work);
                    let work = highwater_host::inherit(move || {
                        while self.run_cleaner(clock::now_ms()) {}
                        drop(at_work);
                    });
                    let thread = std::thread::Builder::new().name("cleaner".to_owned());
                    if let Err(error) = thread.spawn_scoped(scope, work) {
                        tracing::warn!(%error, "cannot start a log cleaner thread for compaction, trying again later");
                        break;
                    }
                }
                let any_at_work = Arc::downgrade(&at_work);
                drop(at_work);
                let _ = all_ended.recv_timeout(backoff);
                next = any_at_work.upgrade();
            }
        });
    }

    /// The logs that are due for compaction and have no pass yet, in the order of their [turns](Queue). Empty if the
    /// cleaner is off or no thread is free.
    fn due_logs(&self, now_ms: i64) -> Vec<Arc<Log>> {
        let is_on = self.settings.load().cleaner_enabled && !self.cleaner_throttle.is_stopped();
        if !is_on || self.passes.running.lock().free_threads() == 0 {
            return Vec::new();
        }
        let mut due = Vec::new();
        for log in self.logs_where(Log::is_compacted) {
            let is_taken =
                (self.passes.running.lock().map_bytes).contains_key(log.topic_partition());
            if !is_taken && let Some(dirty) = self.due_range(&log, now_ms) {
                due.push((log, dirty.dirty_ratio));
            }
        }
        self.passes.queue.lock().arrange(due)
    }

    /// The part of `log` that is due for compaction. `None` if nothing is, the log is being moved, or its compaction
    /// waits for space or after a failure.
    fn due_range(&self, log: &Log, now_ms: i64) -> Option<DirtyRange> {
        let topic_partition = log.topic_partition();
        // A move would have to copy the compacted segments again.
        if self.is_moving(topic_partition) || log.is_compaction_paused(now_ms) {
            return None;
        }
        let postponed = self.passes.postponed.lock().get(topic_partition).copied();
        if postponed.is_some_and(|pass| !pass.is_over(space_for_compaction(log), now_ms)) {
            return None;
        }
        if let Err(error) = log.roll_if_compaction_is_overdue(now_ms) {
            tracing::warn!(%topic_partition, %error, "cannot roll a segment whose compaction is overdue");
        }
        log.dirty_range(now_ms).unwrap_or_else(|error| {
            tracing::error!(%topic_partition, %error, "cannot determine whether compaction is due");
            None
        })
    }

    /// Compacts the log that has been due longest, or the dirtiest of several. Returns whether to call again at once:
    /// `false` if no log was due, or the pass ended for a reason that a later one may not meet. Takes time in
    /// proportion to the log, so run it on a thread of its own.
    pub(crate) fn run_cleaner(&self, now_ms: i64) -> bool {
        let due = self.due_logs(now_ms);
        let begun = due.iter().find_map(|log| {
            let pass = self.begin_pass(&mut self.passes.running.lock(), log)?;
            // Another thread may have compacted it since it was found due.
            Some((self.due_range(log, now_ms)?, pass))
        });
        let Some((dirty, pass)) = begun else {
            return false;
        };
        let (log, bytes) = (pass.log, space_for_compaction(pass.log));
        match log.compact(&dirty, pass.map_bytes, &self.cleaner_throttle, now_ms) {
            Ok(()) => true,
            Err(CompactionError::Stopped) => false,
            Err(CompactionError::Damaged(reason)) => {
                let pause_ms = log.on_compaction_failed(reason.clone(), now_ms);
                tracing::error!(
                    topic_partition = %log.topic_partition(), reason, pause_ms,
                    "compaction failed, trying again after a pause"
                );
                true
            }
            Err(error) => {
                tracing::warn!(topic_partition = %log.topic_partition(), %error, "compaction failed, trying again later");
                if matches!(
                    error,
                    CompactionError::Storage(StorageError::NoSpace { .. })
                ) {
                    let until_ms = now_ms.saturating_add(SPACE_WAIT_MS);
                    let mut postponed = self.passes.postponed.lock();
                    postponed.retain(|_, pass| now_ms < pass.until_ms);
                    postponed.insert(log.topic_partition().clone(), Postponed { bytes, until_ms });
                }
                false
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_passes_together_keep_within_the_buffer_when_their_number_changes() {
        let mut running = Running::default();
        let [a, b, c, d] = [0, 1, 2, 3].map(|index| TopicPartition::new("t", index));
        assert_eq!(running.begin(&a, 900), Some(900));
        running.threads = 3;
        assert_eq!(running.begin(&b, 900), None);
        running.map_bytes.remove(&a);
        let shares = [&a, &a, &b, &c, &d].map(|log| running.begin(log, 900));
        assert_eq!(shares, [Some(300), None, Some(300), Some(300), None]);
        running.threads = 2;
        running.map_bytes.remove(&a);
        assert_eq!(running.begin(&d, 9000), None);
    }
}
