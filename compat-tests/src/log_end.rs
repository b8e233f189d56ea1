//! What a failed test shows of a program's log.

/// The lines of a panic: where it happened, and its message.
const PANIC_LINES: usize = 4;
const MAX_PANICS: usize = 3;

/// The last `count` lines of `log`, behind the first panics that are further up.
#[must_use]
pub fn log_end(log: &str, count: usize) -> String {
    let lines = Vec::from_iter(log.lines());
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(count));
    let starts = (0..earlier.len()).filter(|at| earlier[*at].contains("panicked at"));
    let panics = starts.take(MAX_PANICS).flat_map(|at| {
        let message = earlier[at..].iter().take(PANIC_LINES);
        message.chain(&["[...]"])
    });
    Vec::from_iter(panics.chain(last).copied()).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_shown_however_much_was_logged_after_it() {
        let log = "a\nthread 'x' panicked at x.rs:1:\nthe cause\nb\nc\nd\ne\nf";
        assert_eq!(
            log_end(log, 2),
            "thread 'x' panicked at x.rs:1:\nthe cause\nb\nc\n[...]\ne\nf"
        );
        assert_eq!(log_end(log, 100), log);
    }
}
