//! `console-consumer`: records become lines of standard output. [`share`] does the same in a share group, and
//! [`consume`] is its short form.

mod arguments;
mod consume;
mod decoding;
mod deserializer;
mod formatter;
mod last;
mod offset;
mod options;
mod printing;
pub(crate) mod share;
pub(crate) mod short;
mod template;
mod unflushed;
mod waiting;

use std::io::Write;

use anyhow::Result;
pub use arguments::ConsoleConsumerArguments;
use highwater_cluster_client::admin::KafkaError;
use highwater_cluster_client::consumer::{Consumer, ConsumerConfig, Received};
use tokio::time::Instant;

use self::arguments::Plan;
use self::printing::{Printer, Source};
use self::unflushed::Unflushed;

const CLIENT_ID: &str = "console-consumer";

pub(super) async fn run(arguments: ConsoleConsumerArguments, out: &mut dyn Write) -> Result<()> {
    let plan = arguments.plan()?;
    write!(out, "{}", arguments.deprecations())?;
    let config = ConsumerConfig::of(&plan.properties)?;
    let mut reader = Reader {
        consumer: connect(&arguments, &plan, config)?,
        unflushed: Unflushed::default(),
    };
    let printer = Printer {
        options: &arguments.common,
        formatter: plan.formatter,
        on_error: arguments.more.skip_message_on_error.then_some("skipping"),
    };
    let printed = printer.print(&mut reader, out).await;
    printed.report(reader.unflushed.close(reader.consumer).await)
}

fn connect(
    arguments: &ConsoleConsumerArguments,
    plan: &Plan,
    config: ConsumerConfig,
) -> Result<Consumer, KafkaError> {
    let (servers, properties) = (&arguments.common.bootstrap_server, &plan.properties);
    Consumer::connect(
        servers,
        properties,
        CLIENT_ID,
        config,
        plan.subscription.clone(),
    )
}

struct Reader {
    consumer: Consumer,
    unflushed: Unflushed,
}

impl Source for Reader {
    fn has_received(&mut self) -> bool {
        self.consumer.has_received()
    }

    async fn next(
        &mut self,
        _wanted: u64,
        deadline: Option<Instant>,
    ) -> Result<Option<(Received, Option<i16>)>, KafkaError> {
        let received = self.consumer.next(deadline).await?;
        self.unflushed.on_received(received.as_ref());
        Ok(received.map(|received| (received, None)))
    }

    fn on_handled(&mut self, is_written: bool) {
        self.unflushed.on_handled(is_written);
    }

    fn on_flushed(&mut self) {
        self.unflushed.on_flushed();
    }
}
