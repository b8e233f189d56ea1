//! Keeps the records of each partition in the order of their offsets, so that no key ends with an old value.
//!
//! Consoles export an array with the newest record first. So an array's records are held until an offset rises, which
//! is usually at the second one. If none does, and one has fallen, they are written in reverse.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use anyhow::{Result, ensure};

use crate::json_lines::line::Line;
use crate::json_lines::target::{Harm, Warning};
use crate::json_lines::{Entry, Target};

const MAX_WATCHED_PARTITIONS: usize = 100_000;
const HOW_TO_SORT: &str = "sort them by offset with a tool that changes no number and no byte. `tac FILE` reverses \
                           a file that has one record in each line";

/// Where a record was when it was saved.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    /// The hash of the topic and the partition.
    partition: u64,
    offset: u64,
    is_of_other_tool: bool,
}

impl Position {
    pub(super) fn of(line: &Line<'_>, is_of_other_tool: bool) -> Option<Self> {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        Some(Position {
            offset: line.offset?.trim_matches('"').parse().ok()?,
            partition: hasher.hash_one((line.topic, line.partition)),
            is_of_other_tool,
        })
    }
}

/// The latest offset of each partition.
#[derive(Default)]
struct Offsets(HashMap<u64, u64>);

impl Offsets {
    /// Returns the partition's previous offset, or for its first record that record's own.
    fn advance(&mut self, to: Position) -> u64 {
        if self.0.len() == MAX_WATCHED_PARTITIONS {
            self.0.clear();
        }
        self.0.insert(to.partition, to.offset).unwrap_or(to.offset)
    }
}

/// The start of an array in which no offset has risen.
#[derive(Default)]
struct Held {
    records: Vec<(Entry, Option<Position>)>,
    bytes: usize,
    offsets: Offsets,
    has_fallen: bool,
}

#[derive(Default)]
pub(crate) struct Order {
    max_held_bytes: usize,
    array: Option<u64>,
    held: Option<Held>,
    written: Offsets,
}

impl Order {
    pub(crate) fn new(max_held_bytes: usize) -> Self {
        Order {
            max_held_bytes,
            ..Order::default()
        }
    }

    pub(crate) fn is_holding(&self) -> bool {
        self.held.as_ref().is_some_and(|it| !it.records.is_empty())
    }

    /// Says which array the next records are in. The end of one passes its held records to `take`.
    pub(crate) fn enter(
        &mut self,
        array: Option<u64>,
        target: &mut Target,
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        if array == self.array {
            return Ok(());
        }
        if let Some(held) = self.held.as_mut().filter(|it| it.has_fallen) {
            target.warn(Warning::Reversed, held.records[0].0.line, |_| {
                "the array has the newest record first, so it is written in reverse.".to_owned()
            });
            held.records.reverse();
        }
        self.release(target, take)?;
        (self.array, self.held) = (array, array.map(|_| Held::default()));
        Ok(())
    }

    /// Passes the record to `take`, now or later.
    pub(crate) fn push(
        &mut self,
        entry: Entry,
        position: Option<Position>,
        target: &mut Target,
        take: &mut dyn FnMut(Entry),
    ) -> Result<()> {
        let line = entry.line;
        let Some(held) = &mut self.held else {
            check(&mut self.written, line, position, target)?;
            take(entry);
            return Ok(());
        };
        let step = position.map(|it| it.offset.cmp(&held.offsets.advance(it)));
        held.has_fallen |= step == Some(Ordering::Less);
        held.bytes += size_of::<(Entry, Option<Position>)>() + entry.max_bytes();
        held.records.push((entry, position));
        let fits = held.bytes <= self.max_held_bytes;
        if step.is_none_or(Ordering::is_gt) || !(fits || held.has_fallen) {
            return self.release(target, take);
        }
        ensure!(
            fits,
            Harm(format!(
                "Line {line}: the array has the newest record first, and its records take more than {} MiB, which is \
                 too much to reverse in memory. To keep their original order, {HOW_TO_SORT}",
                self.max_held_bytes >> 20
            ))
        );
        Ok(())
    }

    /// Passes on all held records, or none.
    fn release(&mut self, target: &mut Target, take: &mut dyn FnMut(Entry)) -> Result<()> {
        for (entry, position) in self.held.iter().flat_map(|it| &it.records) {
            check(&mut self.written, entry.line, *position, target)?;
        }
        for (entry, _) in self.held.take().into_iter().flat_map(|it| it.records) {
            take(entry);
        }
        Ok(())
    }
}

/// A falling offset in our own format is only a warning, because people edit and join such files.
fn check(
    written: &mut Offsets,
    line: u64,
    position: Option<Position>,
    target: &mut Target,
) -> Result<()> {
    let Some(position) = position else {
        return Ok(());
    };
    let (previous, offset) = (written.advance(position), position.offset);
    if offset >= previous {
        return Ok(());
    }
    let text = || {
        format!(
            "the offsets of a partition fall from {previous} to {offset}, so in the file's order a key can end with \
             an old value. To keep the records' original order, {HOW_TO_SORT}."
        )
    };
    ensure!(
        !position.is_of_other_tool,
        Harm(format!("Line {line}: {}", text()))
    );
    target.warn(Warning::FallingOffsets, line, |_| text());
    Ok(())
}
