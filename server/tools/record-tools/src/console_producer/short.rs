//! The command line of `highwater produce`.

use std::io::Write;

use anyhow::Result;
use clap::Args;
use highwater_tool_basics::arguments::{Hidden, RequiredTopic};
use highwater_tool_basics::connection::Connection;
use highwater_tool_basics::options::Given;

use super::arguments::{ConsoleProducerArguments, MoreArguments};
use super::produce::{self, ProduceArguments};

#[derive(Debug, Args)]
#[command(after_help = "This command also accepts the options of `highwater console-producer`.")]
pub struct Produce {
    #[command(flatten)]
    given: Given,

    #[command(flatten)]
    topic: RequiredTopic,

    #[command(flatten)]
    own: ProduceArguments,

    #[command(flatten)]
    connection: Connection,

    #[command(flatten)]
    more: Hidden<MoreArguments>,
}

impl Produce {
    pub(crate) async fn run(self, out: &mut dyn Write) -> Result<()> {
        let (connection, Hidden(more)) = (self.connection, self.more);
        let target =
            connection.target_with(None, more.producer_config.as_ref(), &more.producer_property)?;
        let console = ConsoleProducerArguments {
            given: self.given,
            topic: self.topic.name(),
            bootstrap_server: target.checked_address().await?,
            command_config: target.file,
            command_property: connection.command_property,
            more,
        };
        produce::run(console, self.own, out).await
    }
}
