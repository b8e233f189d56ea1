//! The options of `streams-groups` and their validation.

use anyhow::{Result, bail, ensure};
use clap::Args;
use highwater_tool_basics::options::{Given, only_action};

use crate::group_admin::{Action, GroupOptions, RelativeReset, SCENARIOS};

/// Options of the tool. The topic options have different names here, but keep the clap ids of the other group tools.
#[derive(Debug, Args)]
#[command(
    mut_arg("topic", |option| option
        .long("input-topic")
        .help("A topic that the application reads, or partitions of it as topic:0,1,2; may be given several times")),
    mut_arg("all_topics", |option| option
        .long("all-input-topics")
        .help("All source topics for which the group has offsets")),
    mut_arg("dry_run", |option| option.help("With --reset-offsets: only print the new offsets")),
)]
pub struct StreamsGroupsArguments {
    #[command(flatten)]
    given: Given,

    #[command(flatten)]
    pub(super) options: GroupOptions,

    #[command(flatten)]
    pub(super) relative: RelativeReset,

    /// With --describe: show the topology's processors, if the broker stores a description of them
    #[arg(long)]
    pub(super) topology: bool,

    /// With --reset-offsets --execute: delete this changelog or repartition topic of the group; may be given several times
    #[arg(long, value_name = "TOPIC")]
    pub(super) delete_internal_topic: Vec<String>,

    /// With --delete, or --reset-offsets --execute: delete the changelog and repartition topics of the group
    #[arg(long)]
    pub(super) delete_all_internal_topics: bool,
}

const GROUPS: [&str; 2] = ["all-groups", "group"];

impl StreamsGroupsArguments {
    /// Returns the requested action. Checks for conflicting options in the same order as Kafka's tool.
    pub(super) fn checked(&self) -> Result<Action> {
        let (given, options) = (&self.given, &self.options);
        self.check_available()?;
        given.require("bootstrap-server")?;
        if options.describe {
            self.check_describe()?;
        }
        if options.delete {
            given.require_any("delete", &GROUPS)?;
            ensure!(
                !self.names_topics(),
                "Kafka Streams does not support topic-specific offset deletion from a streams group."
            );
        }
        if options.delete_offsets {
            self.check_delete_offsets()?;
        }
        if options.reset_offsets {
            self.check_reset()?;
        }
        self.check_internal_topics()?;
        ensure!(
            options.reset_offsets || !(options.dry_run || options.execute),
            "Only Option [reset-offsets] accepts [execute] or [dry-run]"
        );
        given.exclude("list", &["members", "offsets", "topology"])?;
        given.exclude("group", &["all-groups", "list"])?;
        if let Some(other) = given.among(&["list", "describe"]).first() {
            ensure!(
                options.topic.is_empty(),
                "Option \"[input-topic]\" can't be used with option \"[{other}]\""
            );
        }
        let names = "--list, --describe, --delete, --reset-offsets, or --delete-offsets.";
        only_action(&options.actions(), names)
    }

    /// Whether `--input-topic` or `--all-input-topics` is given.
    pub(super) fn names_topics(&self) -> bool {
        self.options.all_topics || !self.options.topic.is_empty()
    }

    fn check_available(&self) -> Result<()> {
        let of_describe = ["members", "offsets", "topology", "verbose", "state"];
        let mut misplaced = self.given.among(&of_describe);
        misplaced.retain(|name| !(self.options.describe || self.options.list && *name == "state"));
        ensure!(
            misplaced.is_empty(),
            "Option(s) [{}] are unavailable given other options on the command line",
            misplaced.join(", ")
        );
        Ok(())
    }

    fn check_describe(&self) -> Result<()> {
        self.given.require_any("describe", &GROUPS)?;
        let forms = ["members", "offsets", "state", "topology"];
        ensure!(
            self.given.among(&forms).len() <= 1,
            "Option [describe] takes at most one of these options: [{}]",
            forms.join("], [")
        );
        self.options.check_describe()
    }

    fn check_delete_offsets(&self) -> Result<()> {
        let groups = &self.options.group;
        ensure!(
            self.names_topics() && !groups.is_empty(),
            "Option [delete-offsets] takes the [group] and one of these options: [all-input-topics], [input-topic]"
        );
        ensure!(
            groups.len() == 1,
            "Option [delete-offsets] supports only one [group] at a time, but found: [{}]",
            groups.join(", ")
        );
        Ok(())
    }

    fn check_reset(&self) -> Result<()> {
        self.options.require_one_mode()?;
        self.given.require_any("reset-offsets", &GROUPS)?;
        self.given.at_most_one(&SCENARIOS)
    }

    fn check_internal_topics(&self) -> Result<()> {
        let options = &self.options;
        if self.delete_all_internal_topics {
            let actions = ["delete", "reset-offsets"];
            self.given
                .require_any("delete-all-internal-topics", &actions)?;
            ensure!(
                options.execute || !options.reset_offsets,
                "Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used."
            );
        } else if !(self.delete_internal_topic.is_empty()
            || options.reset_offsets && options.execute)
        {
            bail!("Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options::parse;

    use super::*;

    #[test]
    fn the_options_for_topics_have_only_their_names_of_this_tool() {
        let line =
            "--bootstrap-server a:1 --delete-offsets --group g --input-topic t --all-input-topics";
        let arguments: StreamsGroupsArguments = parse(line).expect("parses");
        assert_eq!(arguments.checked().ok(), Some(Action::DeleteOffsets));
        assert_eq!(arguments.options.topic, ["t"]);
        assert!(arguments.options.all_topics);
        for other in ["--topic t", "--all-topics"] {
            assert!(parse::<StreamsGroupsArguments>(other).is_err(), "{other}");
        }
    }
}
