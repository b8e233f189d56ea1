//! Finds the shell commands of a page.

/// An `sh` block.
pub(crate) struct Block<'a> {
    pub(crate) commands: Vec<String>,
    /// What they print, if a `text` block follows directly.
    pub(crate) shown: Option<&'a str>,
}

pub(crate) fn blocks(markdown: &str) -> impl Iterator<Item = Block<'_>> {
    let starts = markdown.split("```sh\n").skip(1);
    let parts = starts.filter_map(|rest| rest.split_once("```"));
    parts.map(|(script, after)| {
        let output = after.trim_start().strip_prefix("```text\n");
        Block {
            commands: commands(script),
            shown: output.and_then(|rest| rest.split("```").next()),
        }
    })
}

/// The commands of all `sh` blocks, in order.
pub(crate) fn examples(markdown: &str) -> Vec<String> {
    blocks(markdown).flat_map(|block| block.commands).collect()
}

/// The commands of all `console` blocks, each with the output that is shown below it.
pub(crate) fn transcript(markdown: &str) -> Vec<(String, String)> {
    let blocks = markdown.split("```console").skip(1);
    let sessions = blocks.filter_map(|rest| rest.split("```").next());
    let steps = sessions.flat_map(|session| session.split("\n$ ").skip(1));
    steps
        .map(|step| step.split_once('\n').unwrap_or((step, "")))
        .map(|(line, shown)| (commands(line).concat(), shown.to_owned()))
        .collect()
}

/// Splits a script into commands, without their comments. A command goes on in the next line after a backslash or
/// within quotes.
pub(crate) fn commands(script: &str) -> Vec<String> {
    let mut commands = Vec::new();
    let mut command = String::new();
    let mut quote = None;
    for line in script.lines() {
        let mut previous = ' ';
        for character in line.chars() {
            match (quote, character) {
                (None, '#') if previous == ' ' => break,
                (None, '\'' | '"') => quote = Some(character),
                (Some(open), _) if open == character => quote = None,
                _ => {}
            }
            command.push(character);
            previous = character;
        }
        if quote.is_some() || previous == '\\' {
            command.push('\n');
        } else {
            commands.push(command.trim().to_owned());
            command.clear();
        }
    }
    assert_eq!(command, "", "a command does not end");
    commands.retain(|command| !command.is_empty());
    commands
}

#[test]
fn commands_span_lines_and_lose_their_comments() {
    let page = "```sh\n# first\na \\\n  b  # it's c\nd '#\ne'\n```\n```text\nf\n```\n";
    assert_eq!(examples(page), ["a \\\n  b", "d '#\ne'"]);
}

#[test]
fn only_the_text_right_after_a_block_is_its_output() {
    let page = "```sh\na\n```\n\n```text\nb\n```\n```sh\nc\n```\nA log:\n```text\nd\n```\n";
    let shown = Vec::from_iter(blocks(page).map(|block| block.shown));
    assert_eq!(shown, [Some("b\n"), None]);
}
