//! Why dead letters are not being written, for the doctor. It outlasts a share partition whose consumers have given up.

use std::collections::BTreeMap;
use std::time::Duration;

use highwater_coordinator::share::SharePartitionKey;
use highwater_diagnosis::groups::StuckLetters;
use highwater_diagnosis::text::clip;
use highwater_host::clock;
use parking_lot::Mutex;
use tokio::time::Instant;

/// No budget counts these, so there are few. A report of as many is long enough.
const MAX_NOTES: usize = 100;
/// For how long a failure is reported when no attempt follows it.
const KEPT_FOR: Duration = Duration::from_mins(15);

/// The last failure of each share partition, with its time.
#[derive(Default)]
pub(super) struct StuckLetterNotes(Mutex<BTreeMap<SharePartitionKey, (StuckLetters, Instant)>>);

impl StuckLetterNotes {
    /// Notes that the letters for records of `topic` cannot be written to `dead_letter_topic`.
    pub(super) fn note(
        &self,
        key: &SharePartitionKey,
        topic: &str,
        dead_letter_topic: &str,
        cause: &str,
    ) {
        let stuck = StuckLetters {
            group: clip(&key.group_id),
            topic: topic.to_owned(),
            dead_letter_topic: clip(dead_letter_topic),
            cause: clip(cause),
            age_ms: 0,
        };
        let (mut notes, now) = (self.0.lock(), clock::now());
        notes.retain(|_, (_, at)| now - *at < KEPT_FOR);
        if notes.len() < MAX_NOTES || notes.contains_key(key) {
            notes.insert(key.clone(), (stuck, now));
        }
    }

    pub(super) fn clear(&self, key: &SharePartitionKey) {
        self.0.lock().remove(key);
    }

    pub(super) fn report(&self) -> Vec<StuckLetters> {
        let (notes, now) = (self.0.lock(), clock::now());
        let recent = notes.values().filter(|(_, at)| now - *at < KEPT_FOR);
        let aged = recent.map(|(stuck, at)| StuckLetters {
            age_ms: (now - *at).as_millis() as u64,
            ..stuck.clone()
        });
        aged.collect()
    }
}
