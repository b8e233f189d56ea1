//! The options that the tools for one type of groups have in common.

use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, Cluster};

use crate::cluster_options::CLIENT_ID;

/// The options that say where a reset leads.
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

/// The one thing that a tool for groups is to do.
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
    /// Reset to the offset of this long ago, such as P1DT2H3M4S
    #[arg(long, value_name = "DURATION")]
    pub(crate) by_duration: Option<String>,

    /// Shift the committed offset by this number; negative moves it back
    #[arg(long, value_name = "COUNT")]
    pub(crate) shift_by: Option<i64>,
}

/// Options of all these tools.
#[derive(Debug, Args)]
pub(crate) struct GroupOptions {
    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(crate) bootstrap_server: Option<String>,

    /// Properties file of the client
    #[arg(long, value_name = "FILE")]
    pub(crate) command_config: Option<PathBuf>,

    /// Milliseconds that a request may take with all its attempts
    #[arg(long, value_name = "MS", default_value_t = 30_000)]
    pub(crate) timeout: u64,

    /// List groups
    #[arg(long)]
    pub(crate) list: bool,

    /// Describe groups: offsets and lag, or --members, or --state
    #[arg(long)]
    pub(crate) describe: bool,

    /// Delete groups
    #[arg(long)]
    pub(crate) delete: bool,

    /// Reset the offsets of inactive groups, with an option that says to where, such as --to-earliest
    #[arg(long)]
    pub(crate) reset_offsets: bool,

    /// Delete offsets of a group's topics
    #[arg(long)]
    pub(crate) delete_offsets: bool,

    /// A group; may be given several times
    #[arg(long, value_name = "GROUP")]
    pub(crate) group: Vec<String>,

    /// All groups
    #[arg(long)]
    pub(crate) all_groups: bool,

    /// A topic, or partitions of it as topic:0,1,2; may be given several times
    #[arg(long, value_name = "TOPIC")]
    pub(crate) topic: Vec<String>,

    /// All topics that the group has offsets of
    #[arg(long)]
    pub(crate) all_topics: bool,

    /// With --describe: the members
    #[arg(long)]
    pub(crate) members: bool,

    /// With --describe: the offsets (the default)
    #[arg(long)]
    pub(crate) offsets: bool,

    /// With --describe: the state; with --list: the states, or only the groups in these states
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

    /// Reset to the offset that the group has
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

    /// Refuses what does not go with `--describe`.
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

    /// Refuses a reset that is both to be tried and to be done.
    pub(crate) fn check_one_mode(&self) -> Result<()> {
        if self.dry_run && self.execute {
            bail!("Option [reset-offsets] only accepts one of [execute] and [dry-run]");
        }
        Ok(())
    }

    /// Refuses a reset that does not say whether it is to be tried or to be done.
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

    /// The groups that are named, sorted and each once.
    pub(crate) fn named_groups(&self) -> Vec<String> {
        let mut named = self.group.clone();
        named.sort();
        named.dedup();
        named
    }

    /// Creates the admin client. Reads `--command-config` unless its properties are already `loaded`.
    pub(crate) fn cluster(&self, loaded: Option<&ClientProperties>) -> Result<Cluster> {
        let mut properties = match loaded {
            Some(properties) => properties.clone(),
            None => ClientProperties::load(self.command_config.as_deref())?,
        };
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
