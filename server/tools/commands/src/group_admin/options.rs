//! The options shared by `consumer-groups`, `share-groups` and `streams-groups`.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::Cluster;
use highwater_tool_basics::cluster_options::CLIENT_ID;
use highwater_tool_basics::connection::Style;
use highwater_tool_basics::properties::properties_of_file;

/// The options that choose the target offsets of a reset.
pub(crate) const SCENARIOS: [&str; 8] = [
    "to-offset",
    "to-datetime",
    "by-duration",
    "to-earliest",
    "to-latest",
    "to-current",
    "shift-by",
    "from-file",
];

/// The action that the command line requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    List,
    Describe,
    Delete,
    ResetOffsets,
    DeleteOffsets,
}

/// The resets that share groups do not have.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct RelativeReset {
    /// Reset to the offset at this ISO 8601 duration before now, such as P1DT2H3M4S
    #[arg(long, value_name = "DURATION")]
    pub(crate) by_duration: Option<String>,

    /// Shift the committed offset by this number; negative moves it back
    #[arg(long, value_name = "COUNT")]
    pub(crate) shift_by: Option<i64>,
}

/// The options shared by the three group tools.
#[derive(Debug, Default, Args)]
pub(crate) struct GroupOptions {
    #[arg(skip)]
    pub(crate) style: Style,

    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(crate) bootstrap_server: Option<String>,

    /// Client properties file, for example with TLS and SASL settings
    #[arg(long, value_name = "FILE")]
    pub(crate) command_config: Option<PathBuf>,

    /// Timeout of a request in milliseconds, including its retries
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    pub(crate) timeout: u64,

    /// List groups
    #[arg(long)]
    pub(crate) list: bool,

    /// Show the offsets and lag of groups, or their members with --members, or their state with --state
    #[arg(long)]
    pub(crate) describe: bool,

    /// Delete groups
    #[arg(long)]
    pub(crate) delete: bool,

    /// Reset the offsets of inactive groups; needs a target such as --to-earliest
    #[arg(long)]
    pub(crate) reset_offsets: bool,

    /// Delete offsets of a group's topics
    #[arg(long)]
    pub(crate) delete_offsets: bool,

    /// Group to act on; may be repeated
    #[arg(long, value_name = "GROUP")]
    pub(crate) group: Vec<String>,

    /// Act on all groups
    #[arg(long)]
    pub(crate) all_groups: bool,

    /// Topic to act on, or some of its partitions as topic:0,1,2; may be repeated
    #[arg(long, value_name = "TOPIC")]
    pub(crate) topic: Vec<String>,

    /// Act on all topics for which the group has offsets
    #[arg(long)]
    pub(crate) all_topics: bool,

    /// With --describe: show the group's members
    #[arg(long)]
    pub(crate) members: bool,

    /// With --describe: show the group's offsets (the default)
    #[arg(long)]
    pub(crate) offsets: bool,

    /// With --describe: show the group's state. With --list: show each group's state, or list only the groups in the
    /// given states
    #[arg(long, value_name = "STATE,...", num_args = 0..=1, default_missing_value = "")]
    pub(crate) state: Option<String>,

    /// With --describe: print additional columns
    #[arg(long)]
    pub(crate) verbose: bool,

    /// With --reset-offsets: only print the new offsets (the default)
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// With --reset-offsets: set the new offsets
    #[arg(long)]
    pub(crate) execute: bool,

    /// With --reset-offsets: print the new offsets as CSV
    #[arg(long)]
    pub(crate) export: bool,

    /// Reset to this offset
    #[arg(long, value_name = "OFFSET")]
    pub(crate) to_offset: Option<i64>,

    /// Reset to the offsets in a CSV file
    #[arg(long, value_name = "FILE")]
    pub(crate) from_file: Option<PathBuf>,

    /// Reset to the first offset at or after a time, such as 2026-01-31T12:00:00.000
    #[arg(long, value_name = "TIME")]
    pub(crate) to_datetime: Option<String>,

    /// Reset to the earliest offset
    #[arg(long)]
    pub(crate) to_earliest: bool,

    /// Reset to the latest offset
    #[arg(long)]
    pub(crate) to_latest: bool,

    /// Reset to the group's current offset
    #[arg(long)]
    pub(crate) to_current: bool,
}

impl GroupOptions {
    /// Each action, with whether it is asked for.
    pub(crate) fn actions(&self) -> [(bool, Action); 5] {
        [
            (self.list, Action::List),
            (self.describe, Action::Describe),
            (self.delete, Action::Delete),
            (self.reset_offsets, Action::ResetOffsets),
            (self.delete_offsets, Action::DeleteOffsets),
        ]
    }

    /// Rejects options that conflict under `--describe`.
    pub(crate) fn check_describe(&self) -> Result<()> {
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

    /// Rejects `--dry-run` together with `--execute`.
    pub(crate) fn check_one_mode(&self) -> Result<()> {
        if self.dry_run && self.execute {
            bail!("Option [reset-offsets] only accepts one of [execute] and [dry-run]");
        }
        Ok(())
    }

    /// Requires exactly one of `--dry-run` and `--execute`.
    pub(crate) fn require_one_mode(&self) -> Result<()> {
        self.check_one_mode()?;
        ensure!(
            self.dry_run || self.execute,
            "Option [reset-offsets] takes the option: [execute] or [dry-run]"
        );
        Ok(())
    }

    /// The states to list, in the spelling of `valid`.
    pub(crate) fn states(&self, valid: &[&str]) -> Result<Vec<String>> {
        let input = self.state.as_deref().unwrap_or_default();
        choose(input, valid).with_context(|| {
            let valid = valid.join(", ");
            format!("Invalid state list '{input}'. Valid states are: {valid}")
        })
    }

    /// The groups named by `--group`, sorted and without duplicates.
    pub(crate) fn named_groups(&self) -> Vec<String> {
        let mut named = self.group.clone();
        named.sort();
        named.dedup();
        named
    }

    /// Creates the admin client.
    pub(crate) fn cluster(&self) -> Result<Cluster> {
        let mut properties = properties_of_file(self.command_config.as_deref())?;
        properties.set("default.api.timeout.ms", &self.timeout.to_string());
        let servers = self.bootstrap_server.as_deref().unwrap_or_default();
        Ok(Cluster::new(servers, &properties, CLIENT_ID)?)
    }
}

/// The entries of a list, in the spelling of `known`; `None` if one is not known.
pub(crate) fn choose(input: &str, known: &[&str]) -> Option<Vec<String>> {
    let bare = |text: &str| text.trim().replace(['-', '_'], "").to_ascii_lowercase();
    let find = |entry| known.iter().find(|known| bare(known) == bare(entry));
    let entries = input.split(',').filter(|_| !input.is_empty());
    entries
        .map(|entry| Some(find(entry)?.to_string()))
        .collect()
}
