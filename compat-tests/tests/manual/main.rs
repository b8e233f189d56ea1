//! Follows each page of the manual as a reader does: its shell examples are run in order, in an empty folder, and
//! have to print what the page shows below them.
//!
//! [`notes`] has what a page expects to be there already, and every example that is not run, with the reason.

mod figures;
mod links;
mod notes;
mod page;
mod printed;
mod replication;
mod terminal;

use std::fs;
use std::thread;

use anyhow::{Context, Result, ensure};
use compat_tests::cache::workspace_root;

use notes::{NOT_RUN, Note, PREPARED};
use printed::Printed;
use terminal::Terminal;

const TUTORIAL: &str = "docs/start.md";

/// The pages, by their paths in the project.
fn pages() -> Vec<String> {
    let files = fs::read_dir(workspace_root().join("docs")).unwrap();
    let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    let pages = names.filter(|name| name.ends_with(".md"));
    let mut pages: Vec<_> = pages.map(|name| format!("docs/{name}")).collect();
    pages.push("README.md".to_owned());
    pages
}

fn read(path: &str) -> String {
    fs::read_to_string(workspace_root().join(path)).unwrap()
}

fn examples(page: &str) -> Vec<String> {
    page::examples(&read(page))
}

fn begins(example: &str, start: &str) -> bool {
    format!("{example}\n").starts_with(start)
}

/// Runs an example as its notes say. Returns what it has printed, or `None` if it is not to be run.
fn enter(terminal: &mut Terminal, page: &str, example: &str) -> Result<Option<Printed>> {
    let is_about = |of: &str, start: &str| of == page && begins(example, start);
    if NOT_RUN.iter().any(|(of, start, _)| is_about(of, start)) {
        return Ok(None);
    }
    let mut command = example.to_owned();
    let mut error = None;
    for (_, _, note) in PREPARED.iter().filter(|(of, start, _)| is_about(of, start)) {
        match note {
            Note::After(script) => {
                for step in page::commands(script) {
                    terminal.enter(&step, None).context("in a note")?;
                }
            }
            Note::With(arguments) => command = format!("{command} {arguments}"),
            Note::As(other) => (*other).clone_into(&mut command),
            Note::FailsWith(text) => error = Some(*text),
        }
    }
    terminal.enter(&command, error).map(Some)
}

fn follow(terminal: &mut Terminal, page: &str) -> Result<()> {
    for block in page::blocks(&read(page)) {
        let mut printed = Printed::default();
        let mut has_run = false;
        for example in &block.commands {
            if let Some(lines) = enter(terminal, page, example)? {
                printed.append(lines);
                has_run = true;
            }
        }
        if let Some(shown) = block.shown.filter(|_| has_run) {
            let shown = terminal.localize_places(shown)?;
            ensure!(
                printed.is_as_shown(&shown),
                "the page shows\n{shown}but its commands print\n{printed}"
            );
        }
    }
    Ok(())
}

#[test]
fn every_page_can_be_followed_in_order() {
    let mut pages = pages();
    pages.retain(|page| page != TUTORIAL);
    let follow_anew =
        |page: &String| follow(&mut Terminal::new()?, page).with_context(|| page.clone());
    let failures: Vec<String> = thread::scope(|scope| {
        let readers: Vec<_> = pages
            .iter()
            .map(|page| scope.spawn(move || follow_anew(page)))
            .collect();
        let results = readers.into_iter().map(|reader| reader.join().unwrap());
        let errors = results.filter_map(Result::err);
        errors.map(|error| format!("{error:#}")).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// The second pass finds the data of the first, and neither waits between two commands.
#[test]
fn the_tutorial_can_be_pasted_twice_in_one_folder() {
    let mut terminal = Terminal::new().unwrap();
    for pass in 1..=2 {
        let followed = follow(&mut terminal, TUTORIAL);
        assert!(followed.is_ok(), "pass {pass}: {followed:?}");
    }
}

#[test]
fn every_page_with_commands_shows_a_result() {
    // These have tables, a sentence that the Python package's tests check, and a transcript.
    let in_other_form = ["docs/benchmarks.md", "docs/test-cluster.md", "README.md"];
    let mut pages = pages();
    pages.retain(|page| {
        let text = read(page);
        let blocks = Vec::from_iter(page::blocks(&text));
        !blocks.is_empty() && blocks.iter().all(|block| block.shown.is_none())
    });
    pages.sort_by_key(|page| in_other_form.iter().position(|other| other == page));
    assert_eq!(pages, in_other_form);
}

#[test]
fn every_note_is_about_an_example() {
    let not_run = NOT_RUN.iter().map(|(page, start, _)| (page, start));
    let prepared = PREPARED.iter().map(|(page, start, _)| (page, start));
    let outdated: Vec<_> = not_run
        .chain(prepared)
        .filter(|(page, start)| !examples(page).iter().any(|it| begins(it, start)))
        .collect();
    assert!(outdated.is_empty(), "{outdated:?}");
}
