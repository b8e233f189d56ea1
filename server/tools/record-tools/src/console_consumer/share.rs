//! `console-share-consumer`: prints records as a member of a share group (KIP-932). A record is acknowledged only after
//! its line has been flushed. All other records are released on exit.

use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use highwater_cluster_client::admin::KafkaError;
use highwater_cluster_client::consumer::Received;
use highwater_cluster_client::consumer::share::{
    Acknowledgement, Receipt, ShareConsumer, ShareConsumerConfig,
};
use highwater_tool_basics::options::Given;
use tokio::time::Instant;

use super::options::{ConsoleOptions, deprecations};
use super::printing::{Printer, Source};

/// The client id, and the group unless one is named.
const NAME: &str = "console-share-consumer";

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConsoleShareConsumerArguments {
    #[command(flatten)]
    given: Given,

    /// Topic to read
    #[arg(long, value_name = "TOPIC")]
    topic: Option<String>,

    #[command(flatten)]
    common: ConsoleOptions,

    /// Deprecated name of --command-config
    #[arg(long, value_name = "FILE", conflicts_with = "command_config")]
    consumer_config: Option<PathBuf>,

    /// Reject the printed records instead of accepting them
    #[arg(long)]
    reject: bool,

    /// Release the printed records, so that they are delivered again
    #[arg(long)]
    release: bool,

    /// Reject a record that cannot be printed instead of exiting
    #[arg(long)]
    reject_message_on_error: bool,

    /// Print shutdown_complete on exit
    #[arg(long)]
    enable_systest_events: bool,
}

pub(crate) async fn run(
    arguments: ConsoleShareConsumerArguments,
    out: &mut dyn Write,
) -> Result<()> {
    let options = &arguments.common;
    let topic = arguments.topic.as_deref();
    let topic = topic.context("--topic is a required argument")?;
    ensure!(
        !(arguments.reject && arguments.release),
        "At most one of --reject and --release may be specified."
    );
    write!(out, "{}", deprecations(&arguments.given, "consumer-config"))?;
    let mut properties = options.with_group(options.properties(&arguments.consumer_config)?)?;
    properties.set_default("group.id", NAME);
    if options.has_limit() {
        // Otherwise the rest of a batch would be acquired but not printed, and would use up a delivery attempt.
        properties.set_default("share.acquire.mode", "record_limit");
    }
    let printer = Printer {
        options,
        formatter: options.formatter()?,
        on_error: arguments.reject_message_on_error.then_some("rejecting"),
    };
    let config = ShareConsumerConfig::of(&properties)?;
    let servers = &options.bootstrap_server;
    let mut reader = Reader {
        consumer: ShareConsumer::connect(servers, &properties, NAME, config, topic)?,
        when_written: match (arguments.reject, arguments.release) {
            (true, _) => Acknowledgement::Reject,
            (_, true) => Acknowledgement::Release,
            _ => Acknowledgement::Accept,
        },
        last: None,
        unflushed: Vec::new(),
    };
    let printed = printer.print(&mut reader, out).await;
    let result = printed.report(reader.consumer.close().await);
    if arguments.enable_systest_events {
        writeln!(out, "shutdown_complete")?;
    }
    result
}

/// The consumer, and the records that are not acknowledged yet.
struct Reader {
    consumer: ShareConsumer,
    when_written: Acknowledgement,
    /// The record that is being printed.
    last: Option<Receipt>,
    unflushed: Vec<Receipt>,
}

impl Source for Reader {
    fn has_received(&mut self) -> bool {
        self.consumer.has_received()
    }

    async fn next(
        &mut self,
        wanted: u64,
        deadline: Option<Instant>,
    ) -> Result<Option<(Received, Option<i16>)>, KafkaError> {
        self.consumer.ask_for_at_most(wanted);
        let delivery = self.consumer.next(deadline).await?;
        self.last = delivery.as_ref().map(|delivery| delivery.receipt);
        Ok(delivery.map(|delivery| (delivery.received, Some(delivery.count))))
    }

    fn on_handled(&mut self, is_written: bool) {
        match self.last.take() {
            Some(receipt) if is_written => self.unflushed.push(receipt),
            Some(receipt) => self.consumer.acknowledge(receipt, Acknowledgement::Reject),
            None => {}
        }
    }

    fn on_flushed(&mut self) {
        for receipt in self.unflushed.drain(..) {
            self.consumer.acknowledge(receipt, self.when_written);
        }
    }
}
