//! `highwater completions`: what makes a shell complete commands and options.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap_complete::Shell;
use highwater_tools::SHORT_FORMS;

use super::{definition, definition_of_tool, scripts};

/// The script for a shell: for `highwater`, and for every name under which it is one of Kafka's scripts.
pub(super) fn script(shell: Shell) -> String {
    let program = with_short_forms(without_hidden_commands(&definition()));
    let mut script = of(shell, program, "highwater");
    for name in scripts::names() {
        let tool = scripts::named_by_program(&OsString::from(&name));
        if let Some(definition) = tool.and_then(|tool| definition_of_tool(&tool)) {
            script.push('\n');
            append(&mut script, &of(shell, definition, &name));
        }
    }
    script
}

/// The generator would offer them, and a command cannot be removed from a definition.
fn without_hidden_commands(program: &clap::Command) -> clap::Command {
    let shown = program.get_subcommands().filter(|it| !it.is_hide_set());
    clap::Command::new("highwater")
        .version(env!("CARGO_PKG_VERSION"))
        .disable_help_subcommand(true)
        .subcommands(shown.cloned())
}

/// The parser does not know the short forms, since they are found before it runs.
fn with_short_forms(program: clap::Command) -> clap::Command {
    SHORT_FORMS
        .iter()
        .fold(program, |program, form| match form.name.split_once(' ') {
            Some((noun, _)) if program.find_subcommand(noun).is_none() => {
                program.subcommand(clap::Command::new(noun).subcommand(form.definition()))
            }
            Some((tool, _)) => {
                program.mut_subcommand(tool, |tool| tool.subcommand(form.definition()))
            }
            None => program.subcommand(form.definition()),
        })
}

fn of(shell: Shell, mut definition: clap::Command, program: &str) -> String {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut definition, program, &mut script);
    String::from_utf8_lossy(&script).into_owned()
}

/// Appends another script; PowerShell takes `using` at the beginning only, and it is there.
fn append(script: &mut String, other: &str) {
    for line in other.lines().filter(|line| !line.starts_with("using ")) {
        // Writing to a text does not fail.
        let _ = writeln!(script, "{line}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hidden_command_is_not_offered() {
        let bash = script(Shell::Bash);
        assert!(bash.contains(" drill ") && !bash.contains("drill-guard"));
    }

    #[test]
    fn every_name_of_a_tool_is_registered() {
        let bash = script(Shell::Bash);
        for name in scripts::names().chain(["highwater".to_owned()]) {
            let registered =
                |line: &str| line.contains("complete -F") && line.ends_with(&format!(" {name}"));
            assert!(bash.lines().any(registered), "{name}");
        }
        let power_shell = script(Shell::PowerShell);
        let late = power_shell
            .lines()
            .skip(5)
            .find(|line| line.starts_with("using"));
        assert_eq!(late, None);
        let registers = "Register-ArgumentCompleter -Native -CommandName 'kafka-topics.sh'";
        assert!(power_shell.contains(registers));
    }
}
