//! The options of `producer-perf-test` and their validation.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::ClientProperties;
use highwater_storage::TopicId;
use highwater_tool_basics::options::Given;
use highwater_tool_basics::properties::client_properties;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ProducerPerfTestArguments {
    #[command(flatten)]
    given: Given,

    /// Brokers to connect to; overrides the property bootstrap.servers
    #[arg(long, value_name = "HOST:PORT,...")]
    bootstrap_server: Option<String>,

    /// Topic to produce to
    #[arg(long, value_name = "TOPIC")]
    pub(super) topic: String,

    /// Number of records to produce
    #[arg(long, value_name = "COUNT")]
    pub(super) num_records: u64,

    /// Approximate maximum of records per second; -1 for no limit
    #[arg(long, value_name = "COUNT")]
    pub(super) throughput: f64,

    /// Size of random values in bytes
    #[arg(long, value_name = "BYTES", group = "payload", required_unless_present_any = ["payload_file", "payload_monotonic"])]
    pub(super) record_size: Option<u32>,

    /// File of payloads; each record's value is chosen from them at random
    #[arg(long, value_name = "FILE", group = "payload")]
    pub(super) payload_file: Option<PathBuf>,

    /// Use each record's sequence number as its value
    #[arg(long, group = "payload")]
    payload_monotonic: bool,

    /// Regular expression that separates the values in --payload-file
    #[arg(long, value_name = "REGEX", default_value = "\\n")]
    pub(super) payload_delimiter: String,

    /// Properties of the producer
    #[arg(long, value_name = "KEY=VALUE", num_args = 1..)]
    command_property: Vec<String>,

    /// Deprecated name of --command-property
    #[arg(long, value_name = "KEY=VALUE", num_args = 1.., conflicts_with = "command_property")]
    producer_props: Vec<String>,

    /// Properties file of the producer
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,

    /// Deprecated name of --command-config
    #[arg(
        long = "producer.config",
        id = "producer.config",
        value_name = "FILE",
        conflicts_with = "command_config"
    )]
    producer_config: Option<PathBuf>,

    /// Number of initial records to exclude from the steady-state summary
    #[arg(long, value_name = "COUNT", default_value_t = 0)]
    pub(super) warmup_records: u64,

    /// Milliseconds between progress reports
    #[arg(long, value_name = "MS", default_value_t = 5_000)]
    pub(super) reporting_interval: u64,

    /// Use the integers below this number as keys
    #[arg(long, value_name = "COUNT")]
    record_key_range: Option<u64>,

    /// How keys are chosen: none (no keys), range (in sequence) or random
    #[arg(long, value_name = "DISTRIBUTION", default_value = "none")]
    key_distribution: String,

    /// Seed of random keys and values
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub(super) random_seed: u64,

    /// Not supported: there are no Java metrics
    #[arg(long)]
    print_metrics: bool,

    /// Produce in transactions with this id; overrides the property transactional.id
    #[arg(long, value_name = "ID")]
    transactional_id: Option<String>,

    /// Produce in transactions, and commit each after this many milliseconds [default with a transactional id: 3000]
    #[arg(long, value_name = "MS")]
    transaction_duration_ms: Option<u64>,
}

/// The keys of records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyDistribution {
    None,
    Range(u64),
    Random(u64),
}

/// The validated settings derived from the options.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) properties: ClientProperties,
    pub(super) servers: String,
    pub(super) keys: KeyDistribution,
    /// How long each transaction lasts; `None` without transactions.
    pub(super) transaction_duration: Option<Duration>,
}

impl ProducerPerfTestArguments {
    /// The warnings that Kafka's tool prints for deprecated options.
    pub(super) fn deprecations(&self) -> impl Iterator<Item = String> {
        const RENAMED: &[(&str, &str)] = &[
            ("producer-props", "command-property"),
            ("producer.config", "command-config"),
        ];
        self.given.renamed(RENAMED).map(|(old, new)| {
            format!("Option --{old} has been deprecated and will be removed in a future version. Use --{new} instead.")
        })
    }

    /// Validates the options and builds the plan.
    pub(super) fn plan(&self) -> Result<Plan> {
        ensure!(
            !self.print_metrics,
            "--print-metrics is not supported: these metrics exist only in Kafka's Java client."
        );
        let positive = |option: &str, value: Option<u64>| {
            ensure!(value != Some(0), "--{option} should be greater than zero.");
            Ok(())
        };
        positive("transaction-duration-ms", self.transaction_duration_ms)?;
        positive("num-records", Some(self.num_records))?;
        ensure!(
            self.warmup_records < self.num_records,
            "The value for --warmup-records must be strictly fewer than the number of records in the test, \
                 --num-records."
        );
        positive("record-size", self.record_size.map(u64::from))?;
        positive("reporting-interval", Some(self.reporting_interval))?;
        let files = [&self.command_config, &self.producer_config];
        let options = self.command_property.iter().chain(&self.producer_props);
        let mut properties = client_properties(files, options)?;
        let servers = self.bootstrap_server.clone();
        let servers = servers.or_else(|| properties.get("bootstrap.servers").map(str::to_owned));
        let Some(servers) = servers else {
            bail!(
                "At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or \
                 --command-config must be specified."
            );
        };
        positive("record-key-range", self.record_key_range)?;
        Ok(Plan {
            transaction_duration: self.set_up_transactions(&mut properties),
            properties,
            servers,
            keys: self.keys()?,
        })
    }

    /// An id or a duration turns transactions on; the other has a default. Returns the duration.
    fn set_up_transactions(&self, properties: &mut ClientProperties) -> Option<Duration> {
        const ID: &str = "transactional.id";
        if let Some(id) = &self.transactional_id {
            properties.set(ID, id);
        } else if self.transaction_duration_ms.is_some() {
            properties.set_default(ID, &format!("performance-producer-{}", TopicId::random()));
        }
        let duration = Duration::from_millis(self.transaction_duration_ms.unwrap_or(3000));
        properties.get(ID).map(|_| duration)
    }

    fn keys(&self) -> Result<KeyDistribution> {
        match (self.key_distribution.as_str(), self.record_key_range) {
            ("none", None) => Ok(KeyDistribution::None),
            ("none", Some(_)) => {
                bail!("--record-key-range needs --key-distribution range or random.")
            }
            ("range", Some(range)) => Ok(KeyDistribution::Range(range)),
            ("random", Some(range)) => Ok(KeyDistribution::Random(range)),
            (distribution @ ("range" | "random"), None) => {
                bail!("--record-key-range is required when --key-distribution is '{distribution}'.")
            }
            (other, _) => {
                bail!("--key-distribution {other} is not known; use none, range or random.")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn plan(line: &str) -> Result<Plan> {
        let line = format!("--topic t --num-records 10 --throughput=-1 {line}");
        options::parse::<ProducerPerfTestArguments>(&line)?.plan()
    }

    #[test]
    fn the_servers_are_an_option_or_a_property() {
        let found = plan("--record-size 5 --bootstrap-server a:1").expect("sound");
        assert_eq!(found.servers, "a:1");
        let found = plan("--payload-monotonic --producer-props bootstrap.servers=b:1 acks=1");
        let found = found.expect("sound");
        assert_eq!(
            (found.servers.as_str(), found.properties.get("acks")),
            ("b:1", Some("1"))
        );
    }

    #[test]
    fn what_cannot_be_is_refused() {
        let error = |line: &str| plan(line).expect_err(line).to_string();
        assert!(error("--bootstrap-server a:1").contains("record-size"));
        assert!(error("--record-size 5").contains("must be specified"));
        assert!(error("--record-size 0 --bootstrap-server a:1").contains("record-size"));
        for (line, text) in [
            ("--payload-monotonic", "cannot be used"),
            ("--print-metrics", "print-metrics"),
            ("--transaction-duration-ms 0", "transaction-duration-ms"),
            ("--warmup-records 10", "warmup"),
            ("--key-distribution range", "required"),
            ("--record-key-range 4", "key-distribution"),
        ] {
            let error = error(&format!("--record-size 5 --bootstrap-server a:1 {line}"));
            assert!(error.contains(text), "{line}: {error}");
        }
    }

    #[test]
    fn an_id_or_a_duration_turns_transactions_on() {
        for (options, id, ms) in [
            ("--command-property transactional.id=a", "a", 3000),
            (
                "--command-property transactional.id=a --transactional-id b",
                "b",
                3000,
            ),
            ("--transaction-duration-ms 7", "performance-producer-", 7),
        ] {
            let found =
                plan(&format!("--record-size 5 --bootstrap-server a:1 {options}")).expect(options);
            assert!(
                found
                    .properties
                    .get("transactional.id")
                    .expect(options)
                    .starts_with(id)
            );
            assert_eq!(found.transaction_duration, Some(Duration::from_millis(ms)));
        }
    }
}
