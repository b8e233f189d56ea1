//! A value that clients overwrite: a committed offset, a setting, a list of replicas.

use super::answer::Answer;

#[derive(Debug)]
pub(super) struct Write<T> {
    pub(super) value: T,
    pub(super) sent_ms: u64,
    /// Without it the write may take effect at any later time, or never.
    pub(super) acknowledged: Option<Answer>,
}

#[derive(Debug)]
pub(super) struct Register<T> {
    writes: Vec<Write<T>>,
}

impl<T> Default for Register<T> {
    fn default() -> Self {
        Register { writes: Vec::new() }
    }
}

impl<T: PartialEq> Register<T> {
    pub(super) fn on_sent(&mut self, value: T, sent_ms: u64) {
        self.writes.push(Write {
            value,
            sent_ms,
            acknowledged: None,
        });
    }

    /// The latest write of `value` has taken effect.
    pub(super) fn on_acknowledged(&mut self, value: &T, answer: Answer) {
        if let Some(write) = self.writes.iter_mut().rfind(|write| write.value == *value) {
            write.acknowledged.get_or_insert(answer);
        }
    }

    pub(super) fn on_refused(&mut self, value: &T) {
        self.writes.retain(|write| write.value != *value);
    }

    /// Takes back the latest write, and leaves earlier ones of the same value.
    pub(super) fn on_last_refused(&mut self) {
        self.writes.pop();
    }

    pub(super) fn was_sent(&self, value: &T) -> bool {
        self.writes.iter().rev().any(|write| write.value == *value)
    }

    /// The write that a read has missed, if any. `is_binding` picks the acknowledged writes that the
    /// read must know of, and `explains` the values that would account for what it returned.
    pub(super) fn missed_write(
        &self,
        is_binding: impl Fn(u64, &Answer) -> bool,
        explains: impl Fn(&T) -> bool,
    ) -> Option<(&T, Answer)> {
        let newest_first = || self.writes.iter().rev();
        let (last, answer) = newest_first()
            .filter_map(|write| Some((write, write.acknowledged?)))
            .find(|(write, answer)| is_binding(write.sent_ms, answer))?;
        let is_explained = newest_first()
            .filter(|write| {
                write
                    .acknowledged
                    .is_none_or(|done| done.answered_ms >= last.sent_ms)
            })
            .any(|write| explains(&write.value));
        (!is_explained).then_some((&last.value, answer))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_overwritten_values_are_ruled_out() {
        let mut register = Register::default();
        register.on_sent("unanswered", 0);
        for (value, sent_ms, answered_ms) in
            [("old", 10, 10), ("concurrent", 20, 35), ("new", 30, 40)]
        {
            register.on_sent(value, sent_ms);
            register.on_acknowledged(&value, Answer::at(1, answered_ms));
        }
        let missed = |read| {
            register
                .missed_write(|_, _| true, |value| *value == read)
                .map(|(value, _)| *value)
        };
        assert_eq!(["unanswered", "concurrent", "new"].map(missed), [None; 3]);
        assert_eq!(["old", "initial"].map(missed), [Some("new"); 2]);
    }
}
