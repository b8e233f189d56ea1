//! Writes a violation as a script that can be saved in `scripts/`.

use crate::playback::Playback;
use crate::scope::Scope;
use crate::state::Violation;

/// The script with its effects, below a comment that says what is wrong. If an invariant breaks, the script has no event
/// without which it would break too.
pub(crate) fn counterexample(scope: &Scope, violation: &Violation) -> String {
    let play = |lines: &[&str]| Playback::of(&lines.join("\n"), scope.start.world.off);
    let mut lines: Vec<&str> = scope.script.lines().collect();
    for event in violation.trace.events() {
        lines.extend(event.0.iter().map(|(text, _)| text.as_str()));
    }
    if let Some(invariant) = broken_invariant(&play(&lines)) {
        let still_breaks = |lines: &[&str]| broken_invariant(&play(lines)) == Some(invariant);
        while let Some(shorter) = without_one_event(&lines, still_breaks) {
            lines = shorter;
        }
    }
    // This is reached only if the partition is unavailable, which no single event shows.
    lines.push("show");
    let played = play(&lines);
    let wrong = played
        .failure
        .as_ref()
        .map_or(&violation.wrong, |(_, wrong)| wrong);
    format!("# {}\n{}", wrong.replace('\n', "\n# "), played.transcript)
}

fn broken_invariant(played: &Playback) -> Option<&str> {
    let (_, wrong) = played.failure.as_ref()?;
    wrong.split(':').next()
}

fn without_one_event<'a>(
    lines: &[&'a str],
    is_wanted: impl Fn(&[&str]) -> bool,
) -> Option<Vec<&'a str>> {
    let is_setup = |line: &str| line.starts_with("cluster") || line.starts_with("log ");
    let events = (0..lines.len())
        .rev()
        .filter(|index| !is_setup(lines[*index]));
    events
        .map(|index| [&lines[..index], &lines[index + 1..]].concat())
        .find(|shorter| is_wanted(shorter))
}
