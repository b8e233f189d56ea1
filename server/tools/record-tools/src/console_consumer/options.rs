//! The options that `console-consumer` and `console-share-consumer` both have.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Error, Result, bail};
use clap::Args;
use highwater_cluster_client::admin::ClientProperties;
use highwater_tool_basics::options::Given;
use highwater_tool_basics::properties::{Properties, client_properties};

use super::formatter::{DEFAULT, Formatter};

/// Options of both tools.
#[derive(Debug, Args)]
pub(super) struct ConsoleOptions {
    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(super) bootstrap_server: String,

    /// Group to join
    #[arg(long, value_name = "GROUP")]
    pub(super) group: Option<String>,

    /// Exit after this many records; -1 for no limit
    #[arg(
        long,
        value_name = "COUNT",
        default_value_t = -1,
        hide_default_value = true,
        allow_negative_numbers = true
    )]
    pub(super) max_messages: i64,

    /// Property of the consumer
    #[arg(long, value_name = "KEY=VALUE")]
    pub(super) command_property: Vec<String>,

    /// Properties file of the consumer
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,

    #[command(flatten)]
    pub(super) more: MoreOptions,
}

/// The options that `consume` takes over as they are.
#[derive(Debug, Args)]
pub(super) struct MoreOptions {
    /// Exit if no record arrives for this many milliseconds
    #[arg(long, value_name = "MS", allow_negative_numbers = true)]
    timeout_ms: Option<i64>,

    /// Class that prints records: DefaultMessageFormatter, LoggingMessageFormatter, NoOpMessageFormatter,
    /// OffsetsMessageFormatter, GroupMetadataMessageFormatter, TransactionLogMessageFormatter
    #[arg(long, value_name = "CLASS", default_value = DEFAULT)]
    formatter: String,

    /// Property of the formatter: print.timestamp, print.partition, print.offset, print.delivery, print.epoch,
    /// print.headers, print.key, print.value, key.separator, line.separator, headers.separator, null.literal,
    /// key.deserializer, value.deserializer, headers.deserializer
    #[arg(long, value_name = "KEY=VALUE")]
    formatter_property: Vec<String>,

    /// Deprecated name of --formatter-property
    #[arg(long, value_name = "KEY=VALUE", conflicts_with = "formatter_property")]
    property: Vec<String>,

    /// Properties file of the formatter
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,

    /// Deserializer class for keys
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,

    /// Deserializer class for values
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,

    /// Deprecated name of --command-property
    #[arg(long, value_name = "KEY=VALUE", conflicts_with = "command_property")]
    pub(super) consumer_property: Vec<String>,
}

/// The warnings for deprecated options. `old_config` is the tool's old name of `--command-config`.
pub(super) fn deprecations(given: &Given, old_config: &str) -> String {
    let renamed = [
        ("consumer-property", "command-property"),
        (old_config, "command-config"),
        ("property", "formatter-property"),
    ];
    let lines = given.renamed(&renamed).map(|(old, new)| {
        format!("Option --{old} is deprecated and will be removed in a future version. Use --{new} instead.\n")
    });
    lines.collect()
}

impl ConsoleOptions {
    /// Whether `--max-messages` limits the number of records.
    pub(super) fn has_limit(&self) -> bool {
        self.max_messages != -1
    }

    /// How many more records are wanted after `count`. A negative limit other than -1 means none, as in Kafka.
    pub(super) fn still_wanted(&self, count: u64) -> u64 {
        if self.has_limit() {
            u64::try_from(self.max_messages).map_or(0, |most| most.saturating_sub(count))
        } else {
            u64::MAX
        }
    }

    /// How long to wait for a record.
    pub(super) fn timeout(&self) -> Option<Duration> {
        u64::try_from(self.more.timeout_ms?)
            .ok()
            .map(Duration::from_millis)
    }

    /// The client's properties. `old_config` is the file under the old name of `--command-config`.
    pub(super) fn properties(&self, old_config: &Option<PathBuf>) -> Result<ClientProperties> {
        let files = [&self.command_config, old_config];
        let options = self
            .command_property
            .iter()
            .chain(&self.more.consumer_property);
        Ok(client_properties(files, options)?)
    }

    /// Adds the group of `--group`. Fails if the properties name another.
    pub(super) fn with_group(&self, mut properties: ClientProperties) -> Result<ClientProperties> {
        let mut groups: BTreeSet<String> = self.group.iter().cloned().collect();
        groups.extend(properties.given("group.id").map(str::to_owned));
        if groups.len() > 1 {
            let groups: Vec<_> = groups.iter().map(|group| format!("'{group}'")).collect();
            bail!(
                "The group ids provided in different places (directly using '--group', via '--command-property', or \
                 via '--command-config') do not match. Detected group ids: {}",
                groups.join(", ")
            );
        }
        if let Some(group) = &self.group {
            properties.set("group.id", group);
        }
        Ok(properties)
    }

    pub(super) fn formatter(&self) -> Result<Formatter> {
        let classes = [
            ("key", &self.more.key_deserializer),
            ("value", &self.more.value_deserializer),
        ];
        let mut options = Vec::new();
        for (part, class) in classes {
            options.extend(class.iter().map(|it| format!("{part}.deserializer={it}")));
        }
        let options = options
            .iter()
            .chain(&self.more.formatter_property)
            .chain(&self.more.property);
        let properties = Properties::load(self.more.formatter_config.as_deref(), options)?;
        Formatter::new(&self.more.formatter, &properties).map_err(Error::msg)
    }
}
