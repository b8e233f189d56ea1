//! The task that sees a share partition's dead letters through: when it retries, gives up, or leaves them to a successor.

use std::sync::Arc;
use std::sync::atomic::Ordering::Acquire;
use std::time::Duration;

use highwater_peer::share::DeadLetter;

use super::LedPartition;
use crate::share::dead_letters;
use crate::share::settings::Settings;

/// The pause after dead letters have failed for a reason that passes by itself.
const PAUSE_AFTER_TRANSIENT_FAILURE: Duration = Duration::from_millis(200);
/// Such a failure is logged only after this many attempts.
const QUIET_ATTEMPTS: u32 = 25;
/// The pause after dead letters have failed for a reason that an operator has to mend.
const PAUSE_FOR_OPERATOR: Duration = Duration::from_secs(1);

/// The state of the task that writes dead letters.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Letters {
    #[default]
    Idle,
    Running,
    /// The task has given up. The records are stored as waiting for their letters, and the next load takes them up.
    LeftToSuccessor,
}

impl LedPartition {
    /// The task that writes a dead letter for each record that was rejected or has reached its delivery limit, and then
    /// archives that record. It ends when no record waits for a letter, or when it leaves the rest to the next load of
    /// the share partition.
    ///
    /// Such a record stays in the window until its letter is committed, and the write is retried for as long as that
    /// takes. Once the window is full, the queue waits. Only a letter that the group does not want is given up.
    pub(super) async fn write_dead_letters(self: Arc<Self>) {
        let (group_id, topic_partition) = (&*self.key.group_id, self.partition.topic_partition());
        let (mut logged, mut failures) = (String::new(), 0u32);
        loop {
            let settings = self.settings();
            let waiting = self.change(&settings, |guarded| {
                debug_assert!(
                    guarded.letters == Letters::Running,
                    "one task writes the dead letters"
                );
                let waiting = guarded
                    .state
                    .as_ref()
                    .map_or_else(Vec::new, dead_letters::first_waiting);
                if waiting.is_empty() {
                    guarded.letters = Letters::Idle;
                }
                waiting
            });
            if waiting.is_empty() {
                self.context.stuck_letters.clear(&self.key);
                return;
            }
            let (done, failed) = dead_letters::attempt(
                &self.context,
                &self.key,
                &self.partition,
                &settings,
                &waiting,
            )
            .await;
            let (done, left) = waiting.split_at(done);
            self.archive(&settings, done);
            let (Some(error), [first, ..]) = (failed, left) else {
                self.context.stuck_letters.clear(&self.key);
                failures = 0;
                continue;
            };
            if dead_letters::topic_for(&self.partition, &settings).is_err() {
                let (first_offset, last_offset) = (first.offset, left[left.len() - 1].offset);
                tracing::error!(
                    target: dead_letters::LOG_TARGET,
                    group_id, %topic_partition, first_offset, last_offset, records = left.len(), %error,
                    "archiving records without writing them to the dead-letter topic"
                );
                self.context.counts.lock().dead_letters_lost += left.len() as u64;
                self.archive(&settings, left);
                continue;
            }
            failures = failures.saturating_add(1);
            let is_stuck = !error.is_transient || failures > QUIET_ATTEMPTS;
            if is_stuck {
                let target = settings.dead_letter_topic.as_deref().unwrap_or_default();
                (self.context.stuck_letters).note(
                    &self.key,
                    &topic_partition.topic,
                    target,
                    &error.message,
                );
            }
            if is_stuck && error.message != logged {
                tracing::warn!(
                    target: dead_letters::LOG_TARGET,
                    group_id, %topic_partition, %error, "cannot write to the dead-letter topic yet; the records wait \
                         for a retry"
                );
                logged = error.message;
            }
            // A late release can start this task after the share partition has ended. No successor finds it then.
            let may_have_successor = self.has_successor.load(Acquire) || *self.has_ended.borrow();
            let is_in_the_way = !error.is_transient || may_have_successor;
            if self.context.records.stop.is_set() || (self.is_retired() && is_in_the_way) {
                return self.change(&settings, |guarded| {
                    guarded.letters = Letters::LeftToSuccessor;
                });
            }
            if error.is_transient {
                tokio::time::sleep(PAUSE_AFTER_TRANSIENT_FAILURE).await
            } else {
                // Either end of the wait leads to the next attempt.
                drop(
                    tokio::time::timeout(PAUSE_FOR_OPERATOR, self.letters_are_urgent.notified())
                        .await,
                )
            }
        }
    }

    /// Archives the records of `letters`, whose dead letters are written or given up, so that the window can move
    /// past them.
    fn archive(self: &Arc<Self>, settings: &Settings, letters: &[DeadLetter]) {
        self.change(settings, |guarded| {
            let Some(state) = &mut guarded.state else {
                return;
            };
            for stretch in letters.chunk_by(|one, next| one.offset + 1 == next.offset) {
                state.on_dead_letters_done(stretch[0].offset, stretch[stretch.len() - 1].offset);
            }
        });
    }
}
