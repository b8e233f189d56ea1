//! What `consumer-groups` can be asked.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, Cluster};

use crate::cluster_options::CLIENT_ID;
use crate::error::warn;
use crate::options::{Given, only_action};

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConsumerGroupsArguments {
    #[command(flatten)]
    given: Given,

    /// Brokers to connect to; required except with --validate-regex
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(super) bootstrap_server: Option<String>,

    /// Properties file of the client
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,

    /// Milliseconds that a request may take with all its attempts
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    pub(super) timeout: u64,

    /// List groups
    #[arg(long)]
    pub(super) list: bool,

    /// Describe groups: committed offsets and lag, or --members, or --state
    #[arg(long)]
    pub(super) describe: bool,

    /// Delete groups
    #[arg(long)]
    pub(super) delete: bool,

    /// Reset the offsets of inactive groups, with one of --to-..., --by-duration, --shift-by or --from-file
    #[arg(long)]
    pub(super) reset_offsets: bool,

    /// Delete offsets of a group's topics
    #[arg(long)]
    pub(super) delete_offsets: bool,

    /// Check that a regular expression is valid RE2
    #[arg(long, value_name = "REGEX")]
    pub(super) validate_regex: Option<String>,

    /// A group; may be given several times
    #[arg(long, value_name = "GROUP")]
    pub(super) group: Vec<String>,

    /// All groups
    #[arg(long)]
    pub(super) all_groups: bool,

    /// A topic, or partitions of it as topic:0,1,2; may be given several times
    #[arg(long, value_name = "TOPIC")]
    pub(super) topic: Vec<String>,

    /// All topics that the group has offsets of
    #[arg(long)]
    pub(super) all_topics: bool,

    /// With --describe: the members
    #[arg(long)]
    pub(super) members: bool,

    /// With --describe: the offsets (the default)
    #[arg(long)]
    pub(super) offsets: bool,

    /// With --describe: the state; with --list: the states, or only the groups in these states
    #[arg(long, value_name = "STATE,...", num_args = 0..=1, default_missing_value = "")]
    pub(super) state: Option<String>,

    /// With --list: the types, or only the groups of these types
    #[arg(id = "type", long = "type", value_name = "TYPE,...", num_args = 0..=1, default_missing_value = "")]
    pub(super) type_: Option<String>,

    /// With --describe: print additional columns
    #[arg(long)]
    pub(super) verbose: bool,

    /// With --reset-offsets: only print the new offsets (the default)
    #[arg(long)]
    pub(super) dry_run: bool,

    /// With --reset-offsets: set the new offsets
    #[arg(long)]
    pub(super) execute: bool,

    /// With --reset-offsets: print the new offsets as CSV
    #[arg(long)]
    pub(super) export: bool,

    /// Reset to this offset
    #[arg(long, value_name = "OFFSET")]
    pub(super) to_offset: Option<i64>,

    /// Reset to the offsets in a CSV file
    #[arg(long, value_name = "FILE")]
    pub(super) from_file: Option<PathBuf>,

    /// Reset to the first offset at or after a time, such as 2026-01-31T12:00:00.000
    #[arg(long, value_name = "TIME")]
    pub(super) to_datetime: Option<String>,

    /// Reset to the offset of this long ago, such as P1DT2H3M4S
    #[arg(long, value_name = "DURATION")]
    pub(super) by_duration: Option<String>,

    /// Reset to the earliest offset
    #[arg(long)]
    pub(super) to_earliest: bool,

    /// Reset to the latest offset
    #[arg(long)]
    pub(super) to_latest: bool,

    /// Reset to the committed offset
    #[arg(long)]
    pub(super) to_current: bool,

    /// Shift the committed offset by this number; negative moves it back
    #[arg(long, value_name = "COUNT")]
    pub(super) shift_by: Option<i64>,
}

/// The one thing that is to be done.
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
    /// The action; refuses options that do not go together.
    pub(super) fn checked(&self) -> Result<Action<'_>> {
        let regex = self.validate_regex.as_deref();
        let actions = [
            (self.list, Action::List),
            (self.describe, Action::Describe),
            (self.delete, Action::Delete),
            (self.reset_offsets, Action::ResetOffsets),
            (self.delete_offsets, Action::DeleteOffsets),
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
            Action::Describe => self.check_describe()?,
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
                !self.group.is_empty() || self.all_groups,
                "Option [{name}] takes one of these options: [group], [all-groups]"
            );
        }
        if self.delete_offsets && (self.group.len() != 1 || self.topic.is_empty()) {
            bail!("Option [delete-offsets] takes the following options: [group], [topic]");
        }
        ensure!(
            !self.delete || self.topic.is_empty(),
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

    fn check_describe(&self) -> Result<()> {
        let forms = [self.members, self.offsets, self.state.is_some()];
        if forms.into_iter().filter(|is_given| *is_given).count() > 1 {
            bail!(
                "Option [describe] takes at most one of these options: [members], [offsets], [state]"
            );
        }
        match self.state.as_deref() {
            None | Some("") => Ok(()),
            Some(_) => bail!("Option [describe] does not take a value for [state]"),
        }
    }

    fn check_reset(&self) -> Result<()> {
        if self.dry_run && self.execute {
            bail!("Option [reset-offsets] only accepts one of [execute] and [dry-run]");
        }
        if !self.dry_run && !self.execute {
            warn(
                "WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will \
                 require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly \
                 if you are scripting this command and want to keep the current default behavior without prompting.",
            );
        }
        self.given.at_most_one(&[
            "to-offset",
            "to-datetime",
            "by-duration",
            "to-earliest",
            "to-latest",
            "to-current",
            "shift-by",
            "from-file",
        ])
    }

    /// The states to list, in Kafka's spelling.
    pub(super) fn states(&self) -> Result<Vec<String>> {
        let input = self.state.as_deref().unwrap_or_default();
        let valid = STATES.join(", ");
        choose(input, &STATES)
            .with_context(|| format!("Invalid state list '{input}'. Valid states are: {valid}"))
    }

    /// The types to list, in Kafka's spelling.
    pub(super) fn types(&self) -> Result<Vec<String>> {
        let input = self.type_.as_deref().unwrap_or_default();
        choose(input, &["Classic", "Consumer"]).with_context(|| {
            format!("Invalid types list '{input}'. Valid types are: Classic, Consumer")
        })
    }

    /// The client.
    pub(super) fn cluster(&self) -> Result<Cluster> {
        let mut properties = ClientProperties::load(self.command_config.as_deref())?;
        properties.set("default.api.timeout.ms", &self.timeout.to_string());
        let servers = self.bootstrap_server.as_deref().unwrap_or_default();
        Ok(Cluster::new(servers, &properties, CLIENT_ID)?)
    }
}

/// The entries of a list, in the spelling of `known`; `None` if one is not known.
fn choose(input: &str, known: &[&str]) -> Option<Vec<String>> {
    let bare = |text: &str| text.trim().replace(['-', '_'], "").to_ascii_lowercase();
    let find = |entry| known.iter().find(|known| bare(known) == bare(entry));
    let entries = input.split(',').filter(|_| !input.is_empty());
    entries
        .map(|entry| Some(find(entry)?.to_string()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options;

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
