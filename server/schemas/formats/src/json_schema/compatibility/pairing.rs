//! Pairs the branches of two combined schemas one to one: bipartite matching by augmenting paths.

use std::collections::{HashMap, VecDeque};

use crate::Result;

type Fits<'a> = &'a mut dyn FnMut(usize, usize) -> Result<bool>;

/// Gives each row a column of its own that `fits`, and returns the first row for which that is impossible.
/// The search starts after the last column that was taken, so branches that keep their order are compared only once.
pub(crate) fn unpaired_row(rows: usize, columns: usize, fits: Fits<'_>) -> Result<Option<usize>> {
    let mut free: VecDeque<usize> = (0..columns).collect();
    let mut column_of = Vec::new();
    for new in 0..rows {
        // The rows that could move, each with the row that wants its column.
        let mut wanted_by = HashMap::new();
        let mut movable = vec![new];
        let mut row = 'search: loop {
            let Some(row) = movable.pop() else {
                return Ok(Some(new));
            };
            for _ in 0..free.len() {
                if fits(row, free[0])? {
                    break 'search row;
                }
                free.rotate_left(1);
            }
            for (owner, column) in column_of.iter().enumerate() {
                if owner != row && fits(row, *column)? && !wanted_by.contains_key(&owner) {
                    wanted_by.insert(owner, row);
                    movable.push(owner);
                }
            }
        };
        // `row` takes the free column, and each row on the path hands its own to the one that wants it.
        column_of.extend(free.pop_front());
        while row != new {
            column_of.swap(row, new);
            row = wanted_by[&row];
        }
    }
    Ok(None)
}
