//! A `.defect` file, and how its edits change a source file. Pure.
//!
//! ```text
//! One sentence.
//! seeds: 100
//!
//! @ path/from/the/root.rs function
//! - text that occurs once in the function, whatever its white space
//! + what replaces it; $on is the defect's switch and $old is the replaced text
//! ```
//!
//! With `seeds: 100 of hung-disk`, each seed plays that everyday event. Without a function the whole file is searched.
//! Without `-` the text goes to the start of the function's body.

use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context as _, Error, Result, bail, ensure};
use clap::ValueEnum as _;

use crate::acts::everyday::Event;

/// The environment variable that names the defects which are on, with commas between them. Only a patched build reads it.
pub(super) const SWITCH: &str = "SIMULATION_DEFECT";

pub(super) struct Defect {
    pub(super) name: String,
    pub(super) description: String,
    /// It must be found within so many.
    pub(super) seeds: u64,
    /// The event that these seeds play, if only one reaches the defect.
    pub(super) event: Option<Event>,
    pub(super) edits: Vec<Edit>,
}

#[derive(Default)]
pub(super) struct Edit {
    pub(super) path: PathBuf,
    function: Option<String>,
    /// Without white space.
    old: String,
    new: String,
}

impl Defect {
    pub(super) fn parse(name: &str, text: &str) -> Result<Self> {
        let mut lines = text.lines().filter(|line| !line.trim().is_empty());
        let description = lines.next().context("it is empty")?.to_owned();
        let limit = lines.next().and_then(|line| line.strip_prefix("seeds: "));
        let limit = limit.context("the second line must be `seeds: NUMBER`")?;
        let (seeds, event) = limit.split_once(" of ").unzip();
        let seeds = (seeds.unwrap_or(limit).parse()).context("the number of seeds")?;
        let event = event.map(|name| Event::from_str(name, false));
        let event = event.transpose().map_err(Error::msg)?;
        ensure!(text.contains("$on"), "no edit uses the switch $on");
        let switch = format!(
            "({{ static ON: std::sync::OnceLock<bool> = std::sync::OnceLock::new(); \
             *ON.get_or_init(|| std::env::var({SWITCH:?}).is_ok_and(|on| on.split(',').any(|it| it == {name:?}))) }})"
        );
        let mut edits: Vec<Edit> = Vec::new();
        for line in lines {
            match (line.split_once(' '), edits.last_mut()) {
                (Some(("@", place)), _) => {
                    let (path, function) = place.split_once(' ').unzip();
                    edits.push(Edit {
                        path: path.unwrap_or(place).into(),
                        function: function.map(str::to_owned),
                        ..Edit::default()
                    });
                }
                (Some(("-", old)), Some(edit)) => edit.old.extend(old.split_whitespace()),
                (Some(("+", new)), Some(edit)) => {
                    edit.new.extend([" ", &new.replace("$on", &switch)])
                }
                _ => bail!("unexpected line: {line}"),
            }
        }
        Ok(Self {
            name: name.to_owned(),
            description,
            seeds,
            event,
            edits,
        })
    }
}

impl Edit {
    pub(super) fn apply(&self, source: &mut String) -> Result<()> {
        let scope = match &self.function {
            Some(function) => body_of(function, source)?,
            None => 0..source.len(),
        };
        let range = if self.old.is_empty() {
            scope.start..scope.start
        } else {
            find(&self.old, source, scope)?
        };
        let new = self.new.replace("$old", &source[range.clone()]);
        source.replace_range(range, &new);
        Ok(())
    }
}

/// The body of the first function of this name, as rustfmt lays it out.
fn body_of(function: &str, source: &str) -> Result<Range<usize>> {
    let body = || {
        let heads = ['(', '<'].map(|next| source.find(&format!("fn {function}{next}")));
        let head = heads.into_iter().flatten().min()?;
        let line = source[..head].rsplit('\n').next()?;
        let indent = &line[..line.len() - line.trim_start().len()];
        let start = head + source[head..].find('{')? + 1;
        Some(start..start + source[start..].find(&format!("\n{indent}}}"))?)
    };
    body().with_context(|| format!("there is no function {function}"))
}

fn find(text: &str, source: &str, scope: Range<usize>) -> Result<Range<usize>> {
    let bytes = scope.map(|at| (at, source.as_bytes()[at]));
    let (positions, dense): (Vec<_>, Vec<_>) = bytes
        .filter(|(_, byte)| !byte.is_ascii_whitespace())
        .unzip();
    let starts = (0..dense.len()).filter(|&at| dense[at..].starts_with(text.as_bytes()));
    match starts.collect::<Vec<_>>()[..] {
        [start] => Ok(positions[start]..positions[start + text.len() - 1] + 1),
        ref starts => bail!("`{text}` occurs {} times", starts.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "fn one() {\n    a\n        .b()\n}\nfn two() {\n    a.b()\n}\n";

    fn patched(edit: &str) -> Result<String> {
        let mut source = SOURCE.to_owned();
        let defect = Defect::parse(
            "name",
            &format!("Text.\nseeds: 1\n{edit}\n@ other.rs\n+ $on"),
        )?;
        defect.edits[0].apply(&mut source)?;
        Ok(source)
    }

    #[test]
    fn an_edit_stays_in_its_function_and_ignores_white_space() {
        assert_eq!(
            patched("@ x.rs one\n- a.b()\n+ !$old").unwrap(),
            SOURCE.replacen('a', " !a", 1)
        );
        assert_eq!(
            patched("@ x.rs two\n+ c();").unwrap(),
            SOURCE.replace("two() {", "two() { c();")
        );
    }

    #[test]
    fn the_seeds_may_be_those_of_an_event() {
        let limit = |text: &str| {
            let defect = Defect::parse("name", &format!("Text.\nseeds: {text}\n@ x.rs\n+ $on"));
            defect.map(|it| (it.seeds, it.event)).ok()
        };
        assert_eq!(limit("7"), Some((7, None)));
        assert_eq!(limit("7 of hung-disk"), Some((7, Some(Event::HungDisk))));
        assert_eq!(limit("7 of hung disk"), None);
    }

    #[test]
    fn an_edit_without_exactly_one_place_is_refused() {
        for (edit, error) in [
            ("@ x.rs\n- a.b()", "`a.b()` occurs 2 times"),
            ("@ x.rs one\n- two", "`two` occurs 0 times"),
            ("@ x.rs on\n+ c();", "there is no function on"),
            ("- a", "unexpected line: - a"),
        ] {
            assert_eq!(patched(edit).unwrap_err().to_string(), error);
        }
    }
}
