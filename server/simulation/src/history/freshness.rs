//! Tells an answer that must be up to date from one that may come from a deposed leader.

use std::collections::BTreeMap;

use super::answer::Answer;

/// The replicated writes to one log. Whoever acknowledges one was the true leader after it was sent.
#[derive(Debug, Default)]
pub(super) struct Freshness {
    writes: Vec<(u64, Answer)>,
    /// The first answer in each leader epoch.
    epochs: BTreeMap<i32, Answer>,
}

impl Freshness {
    pub(super) fn on_write(&mut self, first_sent_ms: u64, acknowledged: Answer) {
        self.writes.push((first_sent_ms, acknowledged));
    }

    pub(super) fn on_read(&mut self, answer: Answer) {
        if let Some(epoch) = answer.leader_epoch {
            self.epochs.entry(epoch).or_insert(answer);
        }
    }

    /// Whether the broker has led without a break since `earlier`. Then no fault excuses a loss.
    pub(super) fn has_led_since(&self, answer: &Answer, earlier: &Answer) -> bool {
        answer.broker == earlier.broker
            && answer.is_after(earlier)
            && answer.leader_epoch.is_some_and(|epoch| {
                earlier.leader_epoch == Some(epoch)
                    || self
                        .epochs
                        .get(&epoch)
                        .is_some_and(|first| earlier.is_after(first))
            })
    }

    /// Whether `answer` must reflect what `earlier` reported as committed.
    pub(super) fn must_know(&self, answer: &Answer, earlier: &Answer) -> bool {
        let epochs = answer.leader_epoch.zip(earlier.leader_epoch);
        answer.is_after(earlier)
            && (answer.broker == earlier.broker
                || epochs.is_some_and(|(now, then)| now >= then)
                || self
                    .writes_after(earlier)
                    .any(|write| write.broker == answer.broker && answer.is_after(write)))
    }

    /// The acknowledgements of writes that were first sent after `earlier`, oldest first.
    pub(super) fn writes_after(&self, earlier: &Answer) -> impl Iterator<Item = &Answer> {
        let since_ms = earlier.answered_ms;
        let first = self
            .writes
            .partition_point(|(_, write)| write.answered_ms <= since_ms);
        let later = self.writes[first..].iter();
        later
            .filter(move |(sent_ms, _)| *sent_ms > since_ms)
            .map(|(_, write)| write)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_between_two_reads_of_an_epoch_belongs_to_it() {
        let mut freshness = Freshness::default();
        freshness.on_read(Answer::at(1, 10).in_epoch(4));
        let has_led = |epoch, write_ms| {
            freshness.has_led_since(&Answer::at(1, 30).in_epoch(epoch), &Answer::at(1, write_ms))
        };
        assert_eq!(
            [has_led(4, 20), has_led(4, 5), has_led(5, 20)],
            [true, false, false]
        );
    }

    #[test]
    fn another_broker_must_know_only_in_a_later_epoch_or_after_a_write() {
        let mut freshness = Freshness::default();
        let earlier = Answer::at(1, 10).in_epoch(4);
        assert!(freshness.must_know(&Answer::at(1, 20), &earlier));
        assert!(!freshness.must_know(&Answer::at(1, 10), &earlier));
        assert!(freshness.must_know(&Answer::at(2, 20).in_epoch(5), &earlier));
        assert!(!freshness.must_know(&Answer::at(2, 20).in_epoch(3), &earlier));
        freshness.on_write(5, Answer::at(2, 15));
        assert!(!freshness.must_know(&Answer::at(2, 20), &earlier));
        freshness.on_write(30, Answer::at(2, 30));
        assert!(!freshness.must_know(&Answer::at(2, 25), &earlier));
        assert!(freshness.must_know(&Answer::at(2, 40), &earlier));
    }
}
