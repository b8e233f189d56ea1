//! Lets a log with holes (offsets lost on disk) win an unclean recovery, if the log that would win
//! otherwise has deleted those offsets, or is empty and starts within the last hole.
//!
//! The [report](crate::log_ends) of a log with a hole understates its end, so that a whole log wins.
//! The report therefore also says which part of the log is intact.
//!
//! # Example
//!
//! Broker 1 has offsets 0 to 9 and 20 to 49, and reports 10. Broker 2 has deleted all below 25, and
//! ends at 30. Electing broker 2 would lose 30 to 49. Broker 1 is elected instead, together with a
//! [deletion](crate::deletions) below 25, which it carries out before it leads. The partition thus
//! starts where it would have under broker 2: nobody reads the deleted records or meets the hole.

use std::ops::Range;

use highwater_types::primitives::{ReadError, Reader};

use super::log_ends::{LogEnd, decode_end, encode_end};

const UNKNOWN: i64 = -1;

/// The part of a reported log that lacks nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Intact {
    /// The broker has no such part with which it could lead.
    Unknown,
    /// The log has no hole, and is not known to have lost synced records at its end.
    Whole { log_start_offset: i64 },
    /// Nothing is missing between the `last` hole and the real `end` of the log.
    BehindHoles { last: Range<i64>, end: LogEnd },
}

impl Intact {
    /// The real end of a log with holes, if it is ahead of the `whole` log that begins at `start`,
    /// and has no hole where that has records or behind them.
    pub(super) fn end_ahead_of(&self, start: i64, whole: &LogEnd) -> Option<&LogEnd> {
        let Self::BehindHoles { last, end } = self else {
            return None;
        };
        let is_ahead = (end.epoch(), end.offset) > (whole.epoch(), whole.offset);
        // An empty log has none of the hole's records either. No record before the hole may be served,
        // since the marker that aborted it may be lost.
        let is_empty = whole.offset == start;
        let from = if is_empty { last.start } else { last.end };
        (is_ahead && (from..end.offset).contains(&start)).then_some(end)
    }

    /// Where this log has to start if it leads in place of the `whole` log that begins at `start`.
    ///
    /// Records of later epochs than `whole` has may have reused its deleted offsets, after an earlier
    /// unclean election. Nobody has deleted those, so they stay if they follow the last hole.
    pub(super) fn start_in_place_of(&self, start: i64, whole: &LogEnd) -> i64 {
        let (Self::BehindHoles { last, end }, Some(known)) = (self, whole.epoch()) else {
            return start;
        };
        let later = end.epochs.iter().filter(|(epoch, _)| *epoch > known);
        later.map(|&(_, at)| at.max(last.end)).fold(start, i64::min)
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let (from, end) = match self {
            Self::Unknown => (UNKNOWN, None),
            Self::Whole { log_start_offset } => (*log_start_offset, None),
            Self::BehindHoles { last, end } => (last.end, Some(end)),
        };
        out.extend(from.to_be_bytes());
        encode_end(end, out);
        if let Self::BehindHoles { last, .. } = self {
            out.extend(last.start.to_be_bytes());
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        Ok(match (reader.int64()?, decode_end(reader)?) {
            (..=UNKNOWN, None) => Self::Unknown,
            (log_start_offset, None) => Self::Whole { log_start_offset },
            (from, Some(end)) => Self::BehindHoles {
                last: reader.int64()?..from,
                end,
            },
        })
    }
}
