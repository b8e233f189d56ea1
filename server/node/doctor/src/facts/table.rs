//! The table with a row for each partition and group.

use highwater_diagnosis::text::{duration, printable};
use highwater_diagnosis::traffic::LogRange;
use serde::Serialize;

use super::more;
use crate::lag::{Lag, Reader, Status};
use crate::stored::description;

/// The rows that are printed as text.
const MAX_ROWS: usize = 48;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Row {
    pub topic: String,
    pub partition: i32,
    pub start: i64,
    /// The high watermark.
    pub end: i64,
    /// `None` if no group is known to read the partition. So are the other fields then.
    pub group: Option<String>,
    pub committed: Option<i64>,
    pub lag: Option<i64>,
    /// The offset of the member's last fetch, if its connection can be told from others.
    pub position: Option<i64>,
    pub status: Option<&'static str>,
    /// For at least how long the next record has waited, unless the group has caught up.
    pub waited_ms: Option<u64>,
    pub next_record: Option<String>,
}

impl Row {
    pub(super) fn of_log(topic: &str, log: &LogRange) -> Self {
        Self {
            topic: topic.to_owned(),
            partition: log.partition,
            start: log.start,
            end: log.end,
            ..Self::default()
        }
    }

    pub(super) fn of_lag(lag: &Lag<'_>) -> Self {
        let committed = lag.commit.map(|commit| commit.offset);
        let is_held = lag.waiting() == 0 && lag.log.stable_end < lag.log.end;
        let next_record = match committed {
            Some(offset) if offset < lag.log.start => Some("deleted before it was read".to_owned()),
            Some(offset) if offset > lag.log.end && lag.member.is_none() => {
                Some("beyond the end of the log".to_owned())
            }
            _ if is_held => Some("in an open transaction".to_owned()),
            _ => lag
                .next
                .map(|next| printable(&description(next)).into_owned()),
        };
        Self {
            group: Some(printable(&lag.group.id).into_owned()),
            committed,
            lag: committed.map(|_| lag.log.end.saturating_sub(lag.offset).max(0)),
            position: match lag.reader {
                Reader::Known(cursor) => Some(cursor.position),
                _ => None,
            },
            status: Some(lag.status.name()),
            waited_ms: Some(lag.waited_ms())
                .filter(|waited_ms| *waited_ms > 0 && lag.status != Status::CaughtUp),
            next_record,
            ..Self::of_log(lag.topic, lag.log)
        }
    }

    fn cells(&self) -> [(&'static str, Option<String>); 10] {
        let number = |number: Option<i64>| number.map(|number| number.to_string());
        [
            ("PARTITION", Some(self.partition.to_string())),
            ("START", Some(self.start.to_string())),
            ("END", Some(self.end.to_string())),
            ("GROUP", self.group.clone()),
            ("FETCHED", number(self.position)),
            ("COMMITTED", number(self.committed)),
            ("LAG", number(self.lag)),
            ("STATUS", self.status.map(str::to_owned)),
            ("WAITED", self.waited_ms.map(duration)),
            ("NEXT RECORD", self.next_record.clone()),
        ]
    }
}

/// The first of `rows` in the order of their partitions, without the columns that are empty.
pub(super) fn lines(rows: &[Row]) -> Vec<String> {
    let mut shown = Vec::from_iter(rows.iter().take(MAX_ROWS));
    shown.sort_by_key(|row| (&row.group, row.partition));
    let cells = Vec::from_iter(shown.into_iter().map(Row::cells));
    let Some(first) = cells.first() else {
        return Vec::new();
    };
    let mut lines = vec![String::new(); 1 + cells.len()];
    for (index, (heading, _)) in first.iter().enumerate() {
        let column = cells.iter().map(|row| row[index].1.as_deref());
        let Some(width) = column
            .clone()
            .flatten()
            .map(|cell| cell.chars().count())
            .max()
        else {
            continue;
        };
        let width = width.max(heading.len());
        for (line, cell) in lines
            .iter_mut()
            .zip([Some(*heading)].into_iter().chain(column))
        {
            *line += &format!("{:width$}  ", cell.unwrap_or("-"));
        }
    }
    let lines = lines.iter().map(|line| line.trim_end().to_owned());
    lines.chain(more(rows.len(), MAX_ROWS, "row")).collect()
}
