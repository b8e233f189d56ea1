//! The commands in `highwater --help`, in groups. clap has only one list for them.

use std::fmt::Write as _;

use highwater_tools::SHORT_FORMS;

use super::verbs;

/// Each heading with its commands. A command that is not named here is listed under the last heading.
const GROUPS: [(&str, &str); 6] = [
    (
        "Run brokers",
        "start cluster test-cluster drill playground health certs",
    ),
    (
        "Kafka's tools for records",
        "console-producer console-consumer console-share-consumer producer-perf-test consumer-perf-test",
    ),
    (
        "Kafka's tools for topics, groups and transactions",
        "topics get-offsets delete-records consumer-groups share-groups streams-groups groups transactions",
    ),
    (
        "Administer a cluster",
        "configs acls delegation-tokens rebalance reassign-partitions leader-election log-dirs metadata-quorum \
         cluster-tool features broker-api-versions",
    ),
    (
        "Work on the files of a node",
        "dump-log storage recover-metadata server-start server-stop",
    ),
    ("Other commands", ""),
];

/// The options of `start` that the program's own help shows.
const COMMON_OPTIONS: &str = "port data-dir topic console schema-registry schemas records override";

const NAME_WIDTH: usize = 24;
const LINE_WIDTH: usize = 100;

/// The program with a help that lists the short commands, and then the others by [`GROUPS`].
pub(super) fn with_groups(program: clap::Command) -> clap::Command {
    let mut commands = Vec::from_iter(program.get_subcommands().filter(|it| !it.is_hide_set()));
    let style = program.get_styles().get_header();
    let mut list = format!(
        "{style}Everyday commands, which connect to 127.0.0.1:9092 unless -b gives another address:{style:#}\n"
    );
    list.extend(SHORT_FORMS.iter().map(|form| entry(form.name, form.about)));
    list.push('\n');
    for (heading, names) in GROUPS {
        let _ = writeln!(list, "{style}{heading}:{style:#}");
        let place =
            |command: &clap::Command| names.split(' ').position(|name| name == command.get_name());
        let is_member = |command: &mut &clap::Command| names.is_empty() || place(command).is_some();
        let mut members = Vec::from_iter(commands.extract_if(.., is_member));
        members.sort_by_key(|command| place(command));
        for command in members {
            let about = command.get_about().map(ToString::to_string);
            list += &entry(command.get_name(), &about.unwrap_or_default());
        }
        list.push('\n');
    }
    let _ = writeln!(
        list,
        "{style}Common options of a broker (`highwater start --help` has all):{style:#}\n{}",
        common_options(&program)
    );
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}{style}Options:{style:#}\n{{options}}{{after-help}}"
    );
    program.help_template(template)
}

fn common_options(program: &clap::Command) -> String {
    let describe = |name| {
        let mut options = program.find_subcommand("start")?.get_arguments();
        let option = options.find(|option| option.get_long() == Some(name))?;
        Some(entry(&format!("--{name}"), &option.get_help()?.to_string()))
    };
    COMMON_OPTIONS.split(' ').filter_map(describe).collect()
}

/// A tool whose help opens with the short commands that share its name.
pub(super) fn with_verbs(tool: clap::Command) -> clap::Command {
    let list = String::from_iter(verbs::of(tool.get_name()).map(|it| entry(it.name, it.about)));
    if list.is_empty() {
        return tool;
    }
    let style = *tool.get_styles().get_header();
    tool.help_template(format!(
        "{{about-with-newline}}\n{style}Everyday commands:{style:#}\n{list}\n{{usage-heading}} {{usage}}\n\n{{all-args}}"
    ))
}

/// A name, and beside it a text that goes on in its column.
fn entry(name: &str, text: &str) -> String {
    let (mut lines, mut line) = (String::new(), format!("  {name:0$}", NAME_WIDTH - 1));
    for word in text.split(' ') {
        if line.len() + word.len() >= LINE_WIDTH {
            let _ = writeln!(lines, "{line}");
            line = " ".repeat(NAME_WIDTH + 1);
        }
        let _ = write!(line, " {word}");
    }
    lines + &line + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_listed_once_and_every_name_is_a_command() {
        let mut program = crate::cli::definition();
        let help = program.render_help().to_string();
        for command in program.get_subcommands() {
            let times = help
                .matches(&format!("\n  {}  ", command.get_name()))
                .count();
            assert_eq!(times, usize::from(!command.is_hide_set()), "{command}");
        }
        for name in GROUPS
            .iter()
            .flat_map(|(_, names)| names.split_whitespace())
        {
            assert!(program.find_subcommand(name).is_some(), "{name}");
        }
    }
}
