//! Tables as Kafka's tools print them, made column by column.

use std::io;
use std::io::Write;

use highwater_tool_basics::printable::cell;

/// A heading and a line for each row.
pub(crate) struct Table<'a, Row> {
    rows: &'a [Row],
    /// The cells of each line, padded.
    lines: Vec<Vec<String>>,
}

impl<'a, Row> Table<'a, Row> {
    pub(crate) fn new(rows: &'a [Row]) -> Self {
        let lines = vec![Vec::new(); rows.len() + 1];
        Table { rows, lines }
    }

    /// Adds a column that is as wide as its widest cell, the title included.
    pub(crate) fn column<T: ToString>(&mut self, title: &str, of: impl Fn(&'a Row) -> T) {
        self.fitted(title, title.len(), of);
    }

    /// Adds a column that is as wide as the widest cell of its rows, and at least `least`.
    pub(crate) fn fitted<T: ToString>(
        &mut self,
        title: &str,
        least: usize,
        of: impl Fn(&'a Row) -> T,
    ) {
        let cells = self.cells(&|row| of(row).to_string());
        push(&mut self.lines, title, widest(least, &cells), &cells);
    }

    /// Adds a column of this width; a longer cell moves the rest of its line.
    pub(crate) fn fixed<T: ToString>(
        &mut self,
        title: &str,
        width: usize,
        of: impl Fn(&'a Row) -> T,
    ) {
        let cells = self.cells(&|row| of(row).to_string());
        push(&mut self.lines, title, width, &cells);
    }

    fn cells(&self, of: &dyn Fn(&'a Row) -> String) -> Vec<String> {
        self.rows.iter().map(of).collect()
    }

    /// The lines with a blank between their cells, each between `before` and `after`.
    pub(crate) fn text(&self, before: &str, after: &str) -> String {
        let line = |cells: &Vec<String>| format!("{before}{}{after}", cells.join(" "));
        self.lines.iter().map(line).collect()
    }

    /// Prints the lines with a tab after each cell.
    pub(crate) fn print_with_tabs(&self, out: &mut dyn Write) -> io::Result<()> {
        let mut lines = self.lines.iter();
        lines.try_for_each(|cells| writeln!(out, "{}\t", cells.join("\t")))
    }
}

fn push(lines: &mut [Vec<String>], title: &str, width: usize, cells: &[String]) {
    let texts = std::iter::once(title).chain(cells.iter().map(String::as_str));
    for (line, text) in lines.iter_mut().zip(texts) {
        line.push(format!("{:<width$}", cell(text)));
    }
}

/// The width of a column with these cells.
pub(crate) fn widest<'a>(least: usize, cells: impl IntoIterator<Item = &'a String>) -> usize {
    let widths = cells.into_iter().map(|text| cell(text).chars().count());
    widths.fold(least, usize::max)
}

/// Formats a size in the largest unit in which it is at least 1.
pub(crate) fn size(bytes: u64) -> String {
    let units = [("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10)];
    match units.into_iter().find(|(_, bits)| bytes >> bits > 0) {
        Some((unit, bits)) => format!("{:.1} {unit}", bytes as f64 / (1_u64 << bits) as f64),
        None => format!("{bytes} B"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut table = Table::new(&[(1, "abc"), (22, "d")]);
        table.column("Id", |row| row.0);
        table.column("X", |row| row.1);
        let mut out = Vec::new();
        table.print_with_tabs(&mut out).expect("written");
        assert_eq!(out, b"Id\tX  \t\n1 \tabc\t\n22\td  \t\n");
    }
}
