//! The values of `consume -o`, which are kcat's.

use anyhow::{Result, ensure};
use highwater_cluster_client::consumer::{Bounds, Offsets};
use highwater_tool_basics::error::warn;

use highwater_tool_basics::since;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Offset {
    Start(Start),
    /// The timestamp before which reading stops.
    Until(i64),
}

/// Where reading begins in each partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    Beginning,
    /// At the group's committed offset.
    Stored,
    At(i64),
    BeforeEnd(i64),
    Since(i64),
}

pub(super) fn parse(text: &str, now_ms: i64) -> Result<Offset, String> {
    let time = |text: &str| match text.parse() {
        Ok(ms @ 0..) => Ok(ms),
        _ => since::parse(text, now_ms),
    };
    let start = match (
        &*text.to_ascii_lowercase(),
        text.split_once('@'),
        text.parse::<i64>(),
    ) {
        ("beginning" | "earliest", ..) => Start::Beginning,
        ("end" | "latest", ..) => Start::BeforeEnd(0),
        ("stored", ..) => Start::Stored,
        (_, Some(("s", at)), _) => Start::Since(time(at)?),
        (_, Some(("e", at)), _) => return time(at).map(Offset::Until),
        (.., Ok(offset @ 0..)) => Start::At(offset),
        (.., Ok(back)) => Start::BeforeEnd(back.saturating_neg()),
        _ => {
            return Err(
                "expected an offset, -COUNT, beginning, end, stored, s@TIME or e@TIME".into(),
            );
        }
    };
    Ok(Offset::Start(start))
}

/// The start, and the time at which to stop.
pub(super) fn range(offsets: &[Offset]) -> Result<(Option<Start>, Option<i64>)> {
    let (mut start, mut until) = (None, None);
    for offset in offsets {
        let is_first = match *offset {
            Offset::Start(it) => start.replace(it).is_none(),
            Offset::Until(it) => until.replace(it).is_none(),
        };
        ensure!(is_first, "-o takes at most one start and one e@TIME.");
    }
    Ok((start, until))
}

impl Start {
    /// The first offset to read in each partition. Warns if some partitions lack the chosen one. An offset outside
    /// the log means its nearer end, unless the user has set `auto.offset.reset`. A reader that `exits` counts back from an
    /// open transaction, at which it will end.
    pub(super) fn within(self, bounds: &Bounds, is_reset_chosen: bool, exits: bool) -> Offsets {
        let (mut offsets, mut outside) = (Offsets::new(), Vec::new());
        for ((partition, &start), &stable) in bounds.starts.iter().zip(bounds.ends.values()) {
            let end = stable.max(bounds.high_watermarks[partition]);
            let offset = match self {
                Start::At(offset) => offset,
                Start::BeforeEnd(count) if exits => stable.saturating_sub(count).max(start),
                Start::BeforeEnd(count) => end.saturating_sub(count).max(start),
                _ => start,
            };
            if matches!(self, Start::At(_)) && !(start..=end).contains(&offset) {
                outside.push(format!(
                    "{partition}, which starts at {start} and ends at {end}"
                ));
            }
            let first = if is_reset_chosen {
                offset
            } else {
                offset.min(end).max(start)
            };
            offsets.insert(partition.clone(), first);
        }
        match &outside[..] {
            [] => {}
            [only] => warn(&format!("The offset is outside {only}.")),
            [first, ..] => warn(&format!(
                "The offset is outside {} partitions, such as {first}.",
                outside.len()
            )),
        }
        offsets
    }
}
