//! The command line of `highwater consume`.

use std::io::Write;

use anyhow::Result;
use clap::Args;
use highwater_tool_basics::arguments::Hidden;
use highwater_tool_basics::connection::Connection;
use highwater_tool_basics::options::Given;

use super::arguments::{ConsoleConsumerArguments, MoreArguments};
use super::consume::{self, ConsumeArguments};
use super::options::{ConsoleOptions, MoreOptions};

#[derive(Debug, Args)]
#[command(after_help = "This command also accepts the options of `highwater console-consumer`.")]
pub struct Consume {
    #[command(flatten)]
    given: Given,

    /// Name of the topic
    #[arg(value_name = "TOPIC", required_unless_present_any = ["topic", "include"])]
    operand: Option<String>,

    #[arg(short, long, hide = true, conflicts_with = "operand")]
    topic: Option<String>,

    /// Exit after this many records
    #[arg(short = 'n', long, value_name = "COUNT")]
    max_messages: Option<i64>,

    #[command(flatten)]
    own: ConsumeArguments,

    /// Read as a member of this consumer group
    #[arg(short, long)]
    group: Option<String>,

    /// Read only this partition, without a group
    #[arg(short, long)]
    partition: Option<i32>,

    /// Isolation level: read_uncommitted includes the records of open and aborted transactions [default: read_committed]
    #[arg(long, value_name = "LEVEL")]
    isolation_level: Option<String>,

    #[command(flatten)]
    connection: Connection,

    #[command(flatten)]
    more: Hidden<MoreArguments>,

    #[command(flatten)]
    more_common: Hidden<MoreOptions>,
}

impl Consume {
    pub(crate) async fn run(self, out: &mut dyn Write) -> Result<()> {
        let (connection, Hidden(more)) = (self.connection, self.more);
        let (file, properties) = (&more.consumer_config, &self.more_common.0.consumer_property);
        let target = connection.target_with(None, file.as_ref(), properties)?;
        let console = ConsoleConsumerArguments {
            given: self.given,
            common: ConsoleOptions {
                bootstrap_server: target.checked_address().await?,
                command_config: target.file,
                command_property: connection.command_property,
                group: self.group,
                max_messages: self.max_messages.unwrap_or(-1),
                more: self.more_common.0,
            },
            topic: self.operand.or(self.topic),
            partition: self.partition,
            offset: None,
            isolation_level: self.isolation_level,
            more,
        };
        consume::run(console, self.own, out).await
    }
}
