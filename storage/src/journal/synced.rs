//! How far each log was synced, by which log recovery tells damage from a torn write.
//!
//! The recovery point says too little: it needs the indexes on disk too, so it may stay far behind. A tail says how far
//! its log is durable. For the logs that have synced their own segments, the sweep writes one round of entries without
//! batches. A release carries over what only its file says, until the checkpoint of the recovery points has passed it.

use std::sync::Arc;

use super::files::{Files, RoundKind};
use super::format::{Entry, Synced};
use super::{Held, Journal, Journaled, Owner};
use crate::log_dir::LogDir;
use crate::types::{TopicId, TopicPartition};

/// About the size of an entry without batches, besides its topic's name.
const ENTRY_BYTES: usize = 34;

impl Journal {
    /// How far an earlier process has synced the log `name`, which is not open yet.
    pub(crate) fn synced_of(&self, name: &TopicPartition) -> Option<Synced> {
        self.logs.lock().get(name)?.synced
    }

    /// Writes how far those of `logs` are synced that are further than the journal says, with one sync.
    pub(crate) fn record_synced(&self, log_dir: &LogDir, logs: &[(TopicId, Arc<dyn Journaled>)]) {
        let news = |held: Option<&Held>, topic_id, log: &dyn Journaled| {
            let known = held.and_then(|held| held.synced);
            let offset = log.synced_beyond_recovery_point(log_dir)?;
            let is_known = known.is_some_and(|it| it.topic_id == topic_id && it.offset >= offset);
            (!is_known).then_some(Synced { topic_id, offset })
        };
        let due = Vec::from_iter(logs.iter().filter(|(topic_id, log)| {
            news(self.logs.lock().get(log.name()), *topic_id, &**log).is_some()
        }));
        if due.is_empty() {
            return;
        }
        let mut files = self.files.lock();
        let sizes = due
            .iter()
            .map(|(_, log)| log.name().topic.len() + ENTRY_BYTES);
        if !files.claim_room(log_dir, sizes.sum()) {
            return;
        }
        let (number, mut entries) = (files.next_round(), Vec::new());
        // Asked again under this lock: a truncation lowers the offset first, and then looks here whether to cut.
        let mut all = self.logs.lock();
        for (topic_id, log) in due {
            if let Some(synced) = news(all.get(log.name()), *topic_id, &**log) {
                let held = all.entry(log.name().clone()).or_default();
                held.on_entry(number, synced);
                held.owner = Owner::Open(Arc::downgrade(log));
                entries.push((log.name().clone(), synced));
            }
        }
        drop(all);
        self.write_synced(&mut files, log_dir, (number, RoundKind::Counted), &entries);
    }

    /// Writes again what only the rounds up to `last_round` say, whose tails are in synced segments by now.
    pub(super) fn carry_over(&self, log_dir: &LogDir, last_round: u64) {
        let mut files = self.files.lock();
        let (number, mut entries) = (files.next_round(), Vec::new());
        for (name, held) in &mut *self.logs.lock() {
            if held.synced_round <= last_round
                && !matches!(held.owner, Owner::Gone)
                && let Some(synced) = held.synced
                && log_dir.recovery_points.get(name).unwrap_or(0) < synced.offset
            {
                held.on_entry(number, synced);
                held.has_tails = false;
                entries.push((name.clone(), synced));
            }
        }
        self.write_synced(&mut files, log_dir, (number, RoundKind::Extra), &entries);
    }

    /// An error is only logged, and the entries are given up: no record depends on them, and a full disk needs the release.
    fn write_synced(
        &self,
        files: &mut Files,
        log_dir: &LogDir,
        round: (u64, RoundKind),
        entries: &[(TopicPartition, Synced)],
    ) {
        let encoded = (entries.iter()).map(|(name, synced)| (name, Entry::Synced(*synced)));
        if !entries.is_empty()
            && let Err(error) = self.write(files, log_dir, round, encoded)
        {
            tracing::warn!(%error, "cannot write to the journal how far the logs are synced");
            let mut logs = self.logs.lock();
            for (name, _) in entries {
                logs.entry(name.clone())
                    .and_modify(|held| held.synced = None);
            }
        }
    }
}
