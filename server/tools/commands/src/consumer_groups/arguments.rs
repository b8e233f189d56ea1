//! The options of `consumer-groups` and their validation.

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use highwater_tool_basics::error::warn;
use highwater_tool_basics::options::{Given, only_action};

use crate::group_admin::{GroupOptions, RelativeReset, SCENARIOS, choose};

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConsumerGroupsArguments {
    #[command(flatten)]
    given: Given,

    #[command(flatten)]
    pub(super) common: GroupOptions,

    /// Check that a regular expression is valid RE2
    #[arg(long, value_name = "REGEX")]
    pub(super) validate_regex: Option<String>,

    /// With --list: show each group's type; with a value, list only the groups of these types
    #[arg(id = "type", long = "type", value_name = "TYPE,...", num_args = 0..=1, default_missing_value = "")]
    pub(super) type_: Option<String>,

    #[command(flatten)]
    pub(super) relative: RelativeReset,
}

/// The action that the command line requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action<'a> {
    List,
    Describe,
    Delete,
    ResetOffsets,
    DeleteOffsets,
    ValidateRegex(&'a str),
}

const STATES: [&str; 7] = [
    "PreparingRebalance",
    "CompletingRebalance",
    "Stable",
    "Dead",
    "Empty",
    "Assigning",
    "Reconciling",
];

impl ConsumerGroupsArguments {
    /// Returns the requested action. Fails if options conflict.
    pub(super) fn checked(&self) -> Result<Action<'_>> {
        let regex = self.validate_regex.as_deref();
        let actions = [
            (self.common.list, Action::List),
            (self.common.describe, Action::Describe),
            (self.common.delete, Action::Delete),
            (self.common.reset_offsets, Action::ResetOffsets),
            (self.common.delete_offsets, Action::DeleteOffsets),
            (regex.is_some(), Action::ValidateRegex(regex.unwrap_or(""))),
        ];
        let names =
            "--list, --describe, --delete, --reset-offsets, --delete-offsets, --validate-regex";
        let action = only_action(&actions, names)?;
        if matches!(action, Action::ValidateRegex(_)) {
            return Ok(action);
        }
        self.given.require("bootstrap-server")?;
        self.check_scope(action)?;
        match action {
            Action::Describe => self.common.check_describe()?,
            Action::ResetOffsets => self.check_reset()?,
            _ => {}
        }
        Ok(action)
    }

    fn check_scope(&self, action: Action<'_>) -> Result<()> {
        use Action::{Describe, List};
        let given = &self.given;
        given.exclude("group", &["all-groups", "list"])?;
        if let [name] = given.among(&["describe", "delete", "reset-offsets"])[..] {
            ensure!(
                !self.common.group.is_empty() || self.common.all_groups,
                "Option [{name}] takes one of these options: [group], [all-groups]"
            );
        }
        if self.common.delete_offsets
            && (self.common.group.len() != 1 || self.common.topic.is_empty())
        {
            bail!("Option [delete-offsets] takes the following options: [group], [topic]");
        }
        ensure!(
            !self.common.delete || self.common.topic.is_empty(),
            "The consumer does not support topic-specific offset deletion from a consumer group."
        );
        given.exclude("topic", &["list", "describe"])?;
        let goes_with: &[(&str, &[Action<'_>])] = &[
            ("members", &[Describe]),
            ("offsets", &[Describe]),
            ("verbose", &[Describe]),
            ("type", &[List]),
            ("state", &[Describe, List]),
        ];
        if let Some(name) = given.misplaced(action, goes_with).first() {
            bail!("Option(s) [{name}] are unavailable given other options on the command line");
        }
        Ok(())
    }

    fn check_reset(&self) -> Result<()> {
        self.common.check_one_mode()?;
        if !self.common.dry_run && !self.common.execute {
            warn(
                "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will \
                 require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly \
                 if you are scripting this command and want to keep the current default behavior without prompting.",
            );
        }
        self.given.at_most_one(&SCENARIOS)
    }

    /// The states to list, in Kafka's spelling.
    pub(super) fn states(&self) -> Result<Vec<String>> {
        self.common.states(&STATES)
    }

    /// The types to list, in Kafka's spelling.
    pub(super) fn types(&self) -> Result<Vec<String>> {
        let input = self.type_.as_deref().unwrap_or_default();
        choose(input, &["Classic", "Consumer"]).with_context(|| {
            format!("Invalid types list '{input}'. Valid types are: Classic, Consumer")
        })
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn check(line: &str) -> Result<String, String> {
        let arguments: ConsumerGroupsArguments =
            options::parse(&format!("--bootstrap-server a:1 {line}")).expect("parses");
        let action = arguments.checked().map_err(|error| error.to_string())?;
        Ok(format!("{action:?}"))
    }

    #[test]
    fn one_action_with_what_it_needs() {
        for (line, action) in [
            ("--list --state --type", "List"),
            ("--describe --group g --members --verbose", "Describe"),
            ("--describe --all-groups --state", "Describe"),
            ("--delete --group a --group b", "Delete"),
            (
                "--reset-offsets --group g --all-topics --to-earliest --dry-run",
                "ResetOffsets",
            ),
            ("--delete-offsets --group g --topic t", "DeleteOffsets"),
            ("--validate-regex a.*", "ValidateRegex(\"a.*\")"),
        ] {
            assert_eq!(check(line).as_deref(), Ok(action), "{line}");
        }
    }

    #[test]
    fn what_does_not_go_together_is_refused() {
        for (line, text) in [
            ("--group g", "exactly one action"),
            ("--list --describe --group g", "exactly one action"),
            ("--describe", "takes one of these options"),
            ("--describe --group g --all-groups", "can't be used"),
            ("--describe --group g --members --state", "at most one"),
            (
                "--describe --group g --state stable",
                "does not take a value",
            ),
            ("--list --members", "unavailable"),
            ("--delete --group g --topic t", "topic-specific"),
            ("--delete-offsets --group g", "following options"),
            (
                "--reset-offsets --group g --dry-run --execute",
                "only accepts one",
            ),
            (
                "--reset-offsets --group g --to-latest --to-earliest --dry-run",
                "can't be used",
            ),
        ] {
            let error = check(line).expect_err(line);
            assert!(error.contains(text), "{line}: {error}");
        }
    }

    #[test]
    fn states_and_types_are_found_in_any_case() {
        assert_eq!(
            choose("stable, preparing_rebalance", &STATES),
            Some(vec!["Stable".to_owned(), "PreparingRebalance".to_owned()])
        );
        assert_eq!(choose("bogus", &STATES), None);
        assert_eq!(choose("", &STATES), Some(Vec::new()));
    }
}
