//! The README's transcript prints what it shows, and the demonstrations that it names hold without Docker.

use std::ffi::OsString;
use std::process::Command;

use compat_tests::cache::workspace_root;
use compat_tests::clients::Client;
use compat_tests::highwater::binary;
use compat_tests::java_tools::{self, ToolRun, rows};
use compat_tests::own_tools::output;
use test_kit::wait::until_ok;

use crate::notes::IN_CLONE;
use crate::terminal::Terminal;
use crate::{examples, page, read};

const BUILT_IN_TOOL: &str = "highwater kafka-topics.sh";

/// A Python that has confluent-kafka.
fn python() -> OsString {
    let client = Client::ConfluentKafka.command().unwrap();
    client.get_program().to_owned()
}

/// `text` without the times for which replicas have been out of sync, which depend on how fast one types.
fn without_durations(text: &str) -> String {
    let mut parts = text.split("out of sync for ");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        text + "out of sync" + part.trim_start_matches(|each| !matches!(each, ',' | ':'))
    })
}

/// Whether `shown` is the whole standard output, followed by lines of standard error, of which a failure needs one.
fn is_as_shown(run: &ToolRun, shown: &str) -> bool {
    let (shown, out) = (without_durations(shown), without_durations(&run.out));
    let (shown, out, err) = (rows(&shown), rows(&out), rows(&run.err));
    shown.strip_prefix(out.as_slice()).is_some_and(|rest| {
        rest.iter().all(|line| err.contains(line)) && (run.status == 0 || !rest.is_empty())
    })
}

fn follow_transcript(topics_tool: &str) {
    let python = format!("'{}'", python().display());
    let mut terminal = Terminal::new().unwrap();
    terminal.enter(IN_CLONE, None).unwrap();
    let start = examples("README.md")
        .into_iter()
        .find(|command| command.starts_with("cargo run -- cluster "));
    terminal.enter(&start.unwrap(), None).unwrap();

    let steps = page::transcript(&read("README.md"));
    assert!(
        steps
            .iter()
            .any(|(command, _)| command.starts_with(BUILT_IN_TOOL))
    );
    assert!(
        steps
            .iter()
            .any(|(_, shown)| shown.contains("NOT_ENOUGH_REPLICAS"))
    );
    for (command, shown) in steps {
        let mut command = command
            .replace("python3", &python)
            .replace(BUILT_IN_TOOL, topics_tool);
        let is_view = command.starts_with("highwater replicas ");
        if is_view || command.starts_with(&python) || command.starts_with("highwater consume ") {
            // They find the manual's ports by themselves, but a test has others.
            command += " -b 127.0.0.1:9092,127.0.0.1:9094,127.0.0.1:9096";
        }
        let attempt = || {
            let run = terminal.output(&command).unwrap();
            is_as_shown(&run, &shown)
                .then_some(())
                .ok_or(format!("{run:?}"))
        };
        if is_view || command.contains(" --describe") {
            // A reader types more slowly than the cluster fails over.
            until_ok(&format!("`{command}` prints {shown}"), attempt);
        } else {
            assert_eq!(attempt(), Ok(()), "`{command}` prints {shown}");
        }
    }
}

#[test]
fn the_transcript_holds_as_printed() {
    follow_transcript(BUILT_IN_TOOL);
}

#[test]
fn the_transcript_holds_with_apache_kafkas_own_tool() {
    let java = java_tools::command("topics").unwrap();
    let words = std::iter::once(java.get_program()).chain(java.get_args());
    let quoted = Vec::from_iter(words.map(|word| format!("'{}'", word.display())));
    follow_transcript(&quoted.join(" "));
}

/// Each demonstration fails if it shows something else than it should.
#[test]
fn the_demonstrations_hold_on_a_local_cluster() {
    let mut command = Command::new(workspace_root().join("docker/demos/run"));
    command
        .arg("--local")
        .env("PYTHON", python())
        .env("HIGHWATER_BIN", binary().unwrap());
    let run = output(command, b"").unwrap();
    assert_eq!(run.status, 0, "{}{}", run.out, run.err);

    let readme = read("README.md");
    let excerpt = readme
        .lines()
        .filter(|line| line.starts_with("  OffsetForLeaderEpoch "));
    assert_eq!(excerpt.clone().count(), 3);
    for line in excerpt {
        assert!(run.out.contains(line), "{line} is missing:\n{}", run.out);
    }
}
