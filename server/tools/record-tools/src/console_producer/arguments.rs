//! The options of `console-producer` and their validation.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use highwater_cluster_client::admin::ClientProperties;
use highwater_tool_basics::options::Given;
use highwater_tool_basics::properties::{Properties, client_properties};

use super::Mode;

const LINE_READER: &str = "org.apache.kafka.tools.LineMessageReader";
/// The longest that a stalled follower stays in the ISR by default: one and a half times `replica.lag.time.max.ms`.
const FAILOVER_TIMEOUT_MS: u64 = 45_000;

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConsoleProducerArguments {
    #[command(flatten)]
    pub(super) given: Given,

    /// Brokers to connect to
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(super) bootstrap_server: String,

    /// Topic to produce to
    #[arg(long, value_name = "TOPIC")]
    pub(super) topic: String,

    /// Property of the producer
    #[arg(long, value_name = "KEY=VALUE")]
    pub(super) command_property: Vec<String>,

    /// Properties file of the producer
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,

    #[command(flatten)]
    pub(super) more: MoreArguments,
}

/// The options that `produce` takes over as they are.
#[derive(Debug, Args)]
pub(super) struct MoreArguments {
    /// Wait for the acknowledgement of each record before the next is read
    #[arg(long)]
    pub(super) sync: bool,

    /// Compression codec: none, gzip, snappy, lz4 or zstd; gzip if the option has no value
    #[arg(long, value_name = "CODEC", num_args = 0..=1, default_missing_value = "gzip")]
    compression_codec: Option<String>,

    /// Size of batches in bytes
    #[arg(long, value_name = "BYTES")]
    batch_size: Option<i32>,

    /// Deprecated name of --batch-size, which it overrides
    #[arg(long, value_name = "BYTES")]
    max_partition_memory_bytes: Option<i32>,

    /// Maximum number of retries
    #[arg(long, value_name = "COUNT")]
    message_send_max_retries: Option<i32>,

    /// Milliseconds to wait before a retry
    #[arg(long, value_name = "MS")]
    retry_backoff_ms: Option<i64>,

    /// Milliseconds that a batch waits for more records (linger.ms)
    #[arg(long, value_name = "MS")]
    timeout: Option<i64>,

    /// Required acknowledgements (acks): all or -1 for all in-sync replicas, 1 for the leader, or 0 for none
    #[arg(long, value_name = "ACKS")]
    request_required_acks: Option<String>,

    /// Milliseconds to wait for a broker's response
    #[arg(long, value_name = "MS")]
    request_timeout_ms: Option<i64>,

    /// Milliseconds to wait for the topic's metadata or for buffer space
    #[arg(long, value_name = "MS")]
    max_block_ms: Option<i64>,

    /// Size in bytes of the buffer for unsent records
    #[arg(long, value_name = "BYTES")]
    max_memory_bytes: Option<i64>,

    /// Not supported: metadata is refreshed when a leader changes, not periodically
    #[arg(long, value_name = "MS")]
    metadata_expiry_ms: Option<i64>,

    /// Not supported: the operating system sizes the socket's buffers
    #[arg(long, value_name = "BYTES")]
    socket_buffer_size: Option<i32>,

    /// Class that reads the lines; only org.apache.kafka.tools.LineMessageReader is supported
    #[arg(long, value_name = "CLASS", default_value = LINE_READER)]
    line_reader: String,

    /// Property of the reader: parse.key, key.separator, parse.headers, headers.delimiter, headers.separator,
    /// headers.key.separator, ignore.error, null.marker
    #[arg(long, value_name = "KEY=VALUE")]
    reader_property: Vec<String>,

    /// Deprecated name of --reader-property
    #[arg(long, value_name = "KEY=VALUE", conflicts_with = "reader_property")]
    property: Vec<String>,

    /// Properties file of the reader
    #[arg(long, value_name = "FILE")]
    reader_config: Option<PathBuf>,

    /// Deprecated name of --command-property
    #[arg(long, value_name = "KEY=VALUE", conflicts_with = "command_property")]
    pub(super) producer_property: Vec<String>,

    /// Deprecated name of --command-config
    #[arg(
        long = "producer.config",
        id = "producer.config",
        value_name = "FILE",
        conflicts_with = "command_config"
    )]
    pub(super) producer_config: Option<PathBuf>,
}

impl ConsoleProducerArguments {
    /// The warnings that Kafka's tool prints for deprecated options.
    pub(super) fn deprecations(&self) -> impl Iterator<Item = String> {
        const RENAMED: &[(&str, &str)] = &[
            ("producer-property", "command-property"),
            ("producer.config", "command-config"),
            ("property", "reader-property"),
            ("max-partition-memory-bytes", "batch-size"),
        ];
        self.given.renamed(RENAMED).map(|(old, new)| {
            let until = match *new {
                "batch-size" => "Apache Kafka 5.0",
                _ => "a future version",
            };
            format!("Warning: --{old} is deprecated and will be removed in {until}. Use --{new} instead.")
        })
    }

    /// The producer's properties. Dedicated options override `--command-property`, which overrides the file. Unset
    /// properties get the tool's defaults, which differ from the producer's.
    pub(super) fn properties(&self, mode: Mode) -> Result<ClientProperties> {
        ensure!(
            self.more.line_reader == LINE_READER,
            "The line reader {} is not known; only {LINE_READER} is supported.",
            self.more.line_reader
        );
        ensure!(
            self.more.metadata_expiry_ms.is_none(),
            "--metadata-expiry-ms is not supported."
        );
        ensure!(
            self.more.socket_buffer_size.is_none(),
            "--socket-buffer-size is not supported."
        );
        let files = [&self.command_config, &self.more.producer_config];
        let options = self
            .command_property
            .iter()
            .chain(&self.more.producer_property);
        let mut properties = client_properties(files, options)?;
        let batch_size = self
            .more
            .max_partition_memory_bytes
            .or(self.more.batch_size);
        let retries = self.more.message_send_max_retries.map(i64::from);
        let numbers = [
            ("linger.ms", self.more.timeout, "1000"),
            ("request.timeout.ms", self.more.request_timeout_ms, "1500"),
            ("retries", retries, "3"),
            ("retry.backoff.ms", self.more.retry_backoff_ms, "100"),
            ("max.block.ms", self.more.max_block_ms, "60000"),
            ("buffer.memory", self.more.max_memory_bytes, "33554432"),
            ("batch.size", batch_size.map(i64::from), "16384"),
        ];
        let mut set = |key, given: Option<String>, default| match given {
            Some(value) => properties.set(key, &value),
            // The producer's own defaults carry a long load through a failover.
            None if mode == Mode::Json => {}
            // The sizes are fitted to the topic, and large batches need more time on a slow link.
            None if mode == Mode::LargeFile
                && matches!(key, "batch.size" | "buffer.memory" | "request.timeout.ms") => {}
            None => properties.set_default(key, default),
        };
        for (key, given, default) in numbers {
            set(key, given.map(|number| number.to_string()), default);
        }
        set("acks", self.more.request_required_acks.clone(), "-1");
        set(
            "compression.type",
            self.more.compression_codec.clone(),
            "none",
        );
        if mode == Mode::Json {
            properties.set_default("linger.ms", "100");
            if properties.get("max.request.size").is_none() {
                // A slow link must empty the buffer within `delivery.timeout.ms`.
                properties.set_default("buffer.memory", "8388608");
            }
        }
        Ok(properties)
    }

    /// The three retries of Kafka's tool are over before a failover is, so the short command goes on, unless the user
    /// has limited the retries. A `delivery.timeout.ms` that is given is then the only limit.
    pub(super) fn failover_timeout(
        &self,
        mode: Mode,
        properties: &ClientProperties,
    ) -> Result<Duration> {
        let is_limited = self.more.message_send_max_retries.is_some()
            || properties.given("retries").next().is_some();
        if mode == Mode::Kafka || is_limited {
            return Ok(Duration::ZERO);
        }
        Ok(properties.millis("delivery.timeout.ms", FAILOVER_TIMEOUT_MS)?)
    }

    pub(super) fn reader_properties(&self) -> Result<Properties> {
        let options = self.more.reader_property.iter().chain(&self.more.property);
        Properties::load(self.more.reader_config.as_deref(), options)
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn parse(words: &[&str]) -> ConsoleProducerArguments {
        let line = format!("--bootstrap-server a:1 --topic t {}", words.join(" "));
        options::parse(&line).expect("parses")
    }

    #[test]
    fn an_option_wins_over_a_property_and_that_over_the_default() {
        let arguments = parse(&["--timeout", "7", "--command-property", "linger.ms=9"]);
        let properties = arguments.properties(Mode::Kafka).expect("sound");
        assert_eq!(properties.get("linger.ms"), Some("7"));
        assert_eq!(properties.get("retries"), Some("3"));
        let arguments = parse(&["--max-block-ms=-1"]);
        let properties = arguments.properties(Mode::Kafka).expect("sound so far");
        assert_eq!(properties.get("max.block.ms"), Some("-1"));
        let arguments = parse(&["--command-property", "linger.ms=9", "--compression-codec"]);
        let properties = arguments.properties(Mode::Kafka).expect("sound");
        assert_eq!(properties.get("linger.ms"), Some("9"));
        assert_eq!(properties.get("compression.type"), Some("gzip"));
    }

    #[test]
    fn what_is_not_supported_is_refused() {
        for options in [
            ["--line-reader", "com.example.Mine"],
            ["--metadata-expiry-ms", "5"],
            ["--socket-buffer-size", "5"],
            ["--command-property", "nonsense"],
        ] {
            assert!(
                parse(&options).properties(Mode::Kafka).is_err(),
                "{options:?}"
            );
        }
    }
}
