//! The options of `consumer-perf-test` and their validation.

use std::path::PathBuf;

use anyhow::{Error, Result, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::ClientProperties;
use highwater_cluster_client::consumer::Subscription;
use highwater_host::random;
use highwater_tool_basics::date::DateFormat;
use highwater_tool_basics::options::Given;
use highwater_tool_basics::patterns::included_topics;
use highwater_tool_basics::properties::client_properties;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConsumerPerfTestArguments {
    #[command(flatten)]
    given: Given,

    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(super) bootstrap_server: String,

    /// Topic to read
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,

    /// Regular expression for the topics to read
    #[arg(long, value_name = "REGEX")]
    include: Option<String>,

    /// Number of records to consume
    #[arg(long, value_name = "COUNT")]
    num_records: Option<u64>,

    /// Deprecated name of --num-records
    #[arg(long, value_name = "COUNT", conflicts_with = "num_records")]
    messages: Option<u64>,

    /// Consumer group to join; a random name by default
    #[arg(long, value_name = "GROUP")]
    group: Option<String>,

    /// Maximum bytes per partition in one fetch
    #[arg(long, value_name = "BYTES", default_value_t = 1024 * 1024)]
    fetch_size: u32,

    /// Start at the latest offset if none is committed
    #[arg(long)]
    from_latest: bool,

    /// Milliseconds to wait for a record before exiting
    #[arg(long, value_name = "MS", num_args = 0..=1, default_value_t = 10_000, default_missing_value = "10000")]
    pub(super) timeout: u64,

    /// Print statistics for each reporting interval instead of a summary
    #[arg(long)]
    pub(super) show_detailed_stats: bool,

    /// Milliseconds between progress reports
    #[arg(long, value_name = "MS", default_value_t = 5_000)]
    pub(super) reporting_interval: u64,

    /// Time format, as for Java's SimpleDateFormat; times are in UTC
    #[arg(long, value_name = "FORMAT", default_value = "yyyy-MM-dd HH:mm:ss:SSS")]
    date_format: String,

    /// Do not print the header line
    #[arg(long)]
    pub(super) hide_header: bool,

    /// Properties of the consumer
    #[arg(long, value_name = "KEY=VALUE")]
    command_property: Vec<String>,

    /// Properties file of the consumer
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,

    /// Deprecated name of --command-config
    #[arg(
        long = "consumer.config",
        id = "consumer.config",
        value_name = "FILE",
        conflicts_with = "command_config"
    )]
    consumer_config: Option<PathBuf>,

    /// Not supported: the operating system sizes the socket's buffers
    #[arg(long, value_name = "BYTES")]
    socket_buffer_size: Option<u32>,

    /// Not supported: there are no Java metrics
    #[arg(long)]
    print_metrics: bool,
}

/// The validated settings derived from the options.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) subscription: Subscription,
    pub(super) properties: ClientProperties,
    pub(super) records: u64,
    pub(super) date_format: DateFormat,
}

impl ConsumerPerfTestArguments {
    /// The warnings that Kafka's tool prints for deprecated options.
    pub(super) fn deprecations(&self) -> impl Iterator<Item = String> {
        const RENAMED: &[(&str, &str)] = &[
            ("messages", "num-records"),
            ("consumer.config", "command-config"),
        ];
        let renamed = self.given.renamed(RENAMED);
        renamed.map(|(old, new)| format!("Warning: --{old} is deprecated. Use --{new} instead."))
    }

    /// Validates the options and builds the plan.
    pub(super) fn plan(&self) -> Result<Plan> {
        ensure!(
            !self.print_metrics,
            "--print-metrics is not supported: these metrics exist only in Kafka's Java client."
        );
        if self.socket_buffer_size.is_some() {
            bail!("--socket-buffer-size is not supported.");
        }
        if self.reporting_interval == 0 {
            bail!("Reporting interval must be greater than 0.");
        }
        let Some(records) = self.num_records.or(self.messages) else {
            bail!("Exactly one of the following arguments is required: [num-records], [messages]");
        };
        let subscription = match (&self.topic, &self.include) {
            (Some(topic), None) => Subscription::Topics(vec![topic.clone()]),
            (None, Some(pattern)) => included_topics(pattern)?,
            _ => {
                bail!("Exactly one of the following arguments is required: [topic], [include]");
            }
        };
        Ok(Plan {
            subscription,
            properties: self.properties()?,
            records,
            date_format: DateFormat::parse(&self.date_format).map_err(Error::msg)?,
        })
    }

    fn properties(&self) -> Result<ClientProperties> {
        let files = [&self.command_config, &self.consumer_config];
        let options = &self.command_property;
        let mut properties = client_properties(files, options)?;
        let group = self.group.clone();
        let group = group.unwrap_or_else(|| format!("perf-consumer-{}", random::u32() % 100_000));
        properties.set("group.id", &group);
        properties.set("max.partition.fetch.bytes", &self.fetch_size.to_string());
        let reset = if self.from_latest {
            "latest"
        } else {
            "earliest"
        };
        properties.set("auto.offset.reset", reset);
        Ok(properties)
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn plan(line: &str) -> Result<Plan> {
        options::parse::<ConsumerPerfTestArguments>(&format!("--bootstrap-server a:1 {line}"))?
            .plan()
    }

    #[test]
    fn a_plan_follows_from_the_options() {
        let plan = plan("--topic t --messages 5 --from-latest").expect("sound");
        assert_eq!(plan.records, 5);
        assert_eq!(plan.properties.get("auto.offset.reset"), Some("latest"));
        assert!(plan.properties.get("group.id").is_some());
    }

    #[test]
    fn what_cannot_be_is_refused() {
        for (line, text) in [
            ("--topic t", "num-records"),
            ("--num-records 5", "topic"),
            ("--topic t --include t --num-records 5", "topic"),
            ("--topic t --num-records 5 --messages 5", "cannot be used"),
            ("--topic t --num-records 5 --print-metrics", "print-metrics"),
            (
                "--topic t --num-records 5 --reporting-interval 0",
                "greater than 0",
            ),
            ("--topic t --num-records 5 --date-format z", "not supported"),
        ] {
            let error = plan(line).expect_err(line).to_string();
            assert!(error.contains(text), "{line}: {error}");
        }
    }
}
