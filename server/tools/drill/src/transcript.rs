//! What a command has written to stdout and stderr: its latest lines, and those around each fault.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;

/// Enough to reach back to a fault when the drill learns of it.
const RECENT_LINES: usize = 2000;
const MAX_LINE_BYTES: usize = 1000;
const LINES_BEFORE: usize = 4;
const LINES_AFTER: usize = 12;
const LAST_LINES: usize = 10;

struct Line {
    number: usize,
    /// In ms since 1970.
    time: i64,
    bytes: Vec<u8>,
}

#[derive(Default)]
struct Lines {
    recent: VecDeque<Line>,
    /// The lines around a fault that are no longer recent.
    saved: Vec<Line>,
    around_faults: Vec<Range<usize>>,
    /// What has come since the last line break.
    unfinished: Vec<u8>,
    count: usize,
}

impl Lines {
    fn is_around_fault(&self, number: usize) -> bool {
        self.around_faults
            .iter()
            .any(|range| range.contains(&number))
    }

    fn finish_line(&mut self, time: i64) {
        let (number, bytes) = (self.count, std::mem::take(&mut self.unfinished));
        if bytes.trim_ascii().is_empty() {
            return;
        }
        self.count += 1;
        self.recent.push_back(Line {
            number,
            time,
            bytes,
        });
        if self.recent.len() > RECENT_LINES
            && let Some(oldest) = self.recent.pop_front()
            && self.is_around_fault(oldest.number)
        {
            self.saved.push(oldest);
        }
    }
}

#[derive(Clone, Default)]
pub(crate) struct Transcript(Arc<Mutex<Lines>>);

impl Transcript {
    pub(crate) fn add(&self, bytes: &[u8], time: i64) {
        let mut lines = self.0.lock();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let room = MAX_LINE_BYTES - lines.unfinished.len();
            lines.unfinished.extend(piece.iter().take(room));
            if piece.ends_with(b"\n") {
                lines.finish_line(time);
            }
        }
    }

    pub(crate) fn mark_fault(&self, time: i64) {
        let mut lines = self.0.lock();
        let next = lines.recent.iter().find(|line| line.time >= time);
        let next = next.map_or(lines.count, |line| line.number);
        lines
            .around_faults
            .push(next.saturating_sub(LINES_BEFORE)..next + LINES_AFTER);
    }

    /// The lines around the faults, or the last ones if there was no fault.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = self.0.lock();
        lines.finish_line(i64::MAX);
        let is_shown = |line: &&Line| {
            let is_last = line.number + LAST_LINES >= lines.count;
            lines.is_around_fault(line.number) || (is_last && lines.around_faults.is_empty())
        };
        let (mut shown, mut next) = (Vec::new(), None);
        for line in lines.saved.iter().chain(&lines.recent).filter(is_shown) {
            if next.is_some_and(|next| next < line.number) {
                shown.push("...".to_owned());
            }
            next = Some(line.number + 1);
            shown.push(
                String::from_utf8_lossy(&line.bytes)
                    .trim_end()
                    .replace('\t', "    "),
            );
        }
        shown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn print(transcript: &Transcript, numbers: Range<i64>) {
        numbers.for_each(|number| transcript.add(format!("{number}\r\n\n").as_bytes(), number));
    }

    fn texts(numbers: Range<i64>) -> Vec<String> {
        numbers.map(|number| number.to_string()).collect()
    }

    #[test]
    fn without_a_fault_the_last_lines_are_shown() {
        let transcript = Transcript::default();
        print(&transcript, 0..5000);
        transcript.add(b"50", 5000);
        transcript.add(b"00", 5000);
        assert_eq!(transcript.lines(), texts(4991..5001));
    }

    #[test]
    fn the_lines_around_each_fault_outlast_later_ones() {
        let transcript = Transcript::default();
        print(&transcript, 0..100);
        transcript.mark_fault(50);
        transcript.mark_fault(100);
        print(&transcript, 100..5000);
        let expected = [texts(46..62), vec!["...".to_owned()], texts(96..112)];
        assert_eq!(transcript.lines(), expected.concat());
    }
}
