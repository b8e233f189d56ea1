//! `console-consumer`: records become lines of standard output. [`share`] does the same in a share group.

mod arguments;
mod deserializer;
mod formatter;
mod options;
mod printing;
pub(crate) mod share;

use std::io::Write;

use anyhow::Result;
pub(crate) use arguments::ConsoleConsumerArguments;
use highwater_cluster_client::admin::KafkaError;
use highwater_cluster_client::consumer::{Consumer, ConsumerConfig, Received};
use tokio::time::Instant;

use self::printing::{Printer, Source};

const CLIENT_ID: &str = "console-consumer";

pub(super) async fn run(arguments: ConsoleConsumerArguments, out: &mut dyn Write) -> Result<()> {
    let plan = arguments.plan()?;
    write!(out, "{}", arguments.deprecations())?;
    let (options, properties) = (&arguments.common, &plan.properties);
    let config = ConsumerConfig::of(properties)?;
    let servers = &options.bootstrap_server;
    let mut consumer =
        Consumer::connect(servers, properties, CLIENT_ID, config, plan.subscription)?;
    let printer = Printer {
        options,
        formatter: plan.formatter,
        on_error: arguments.skip_message_on_error.then_some("skipping"),
    };
    let printed = printer.print(&mut consumer, out).await;
    printed.flush(&mut consumer, out)?;
    printed.report(consumer.close().await)
}

impl Source for Consumer {
    fn has_received(&self) -> bool {
        Consumer::has_received(self)
    }

    async fn next(
        &mut self,
        _wanted: u64,
        deadline: Option<Instant>,
    ) -> Result<Option<(Received, Option<i16>)>, KafkaError> {
        let received = Consumer::next(self, deadline).await?;
        Ok(received.map(|received| (received, None)))
    }
}
