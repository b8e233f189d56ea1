//! `configs`: the settings of topics, brokers and groups, and the quotas and credentials of clients.

mod alter;
mod arguments;
mod clients;
mod describe;
mod entity;
mod parse;
mod quotas;
mod scram;

use std::io::Write;

pub(crate) use arguments::ConfigsArguments;

use self::arguments::Action;
use self::entity::Whose;
use crate::error::{Failure, ToolError};

/// Runs the tool.
pub(super) async fn run(arguments: ConfigsArguments, out: &mut dyn Write) -> Result<(), ToolError> {
    let (action, whose) = check(&arguments)?;
    let cluster = arguments
        .bootstrap
        .cluster(arguments.command_config.as_deref())?;
    let result = match (action, &whose) {
        (Action::Describe, Whose::Resource(entity)) => {
            describe::describe(&cluster, entity, arguments.all, out).await
        }
        (Action::Describe, Whose::Clients(all)) => clients::describe(&cluster, all, out).await,
        (Action::Alter, _) => alter::alter(&arguments, &cluster, &whose, out).await,
    };
    // What the cluster refuses is reported as Kafka's tool reports it.
    result.map_err(|error| match error {
        Failure::Cluster(error) => ToolError::failed(format!(
            "Error while executing config command: {}",
            error.in_full()
        )),
        Failure::Tool(error) => error,
    })
}

fn check(arguments: &ConfigsArguments) -> Result<(Action, Whose), ToolError> {
    let action = match (arguments.describe, arguments.alter) {
        (true, false) => Action::Describe,
        (false, true) => Action::Alter,
        _ => {
            return Err(ToolError::failed(
                "Command must include exactly one action: --describe, --alter",
            ));
        }
    };
    let has_changes = arguments.add_config.is_some() || !arguments.delete_config.is_empty();
    let changes = [
        ("add-config", arguments.add_config.is_some()),
        ("delete-config", !arguments.delete_config.is_empty()),
    ];
    ToolError::exclude(("describe", arguments.describe), &changes)?;
    let whose = entity::choose(&arguments.entity, action)?;
    if action == Action::Alter {
        if arguments.add_config.is_some() && arguments.add_config_file.is_some() {
            return Err(ToolError::failed(
                "Only one of --add-config or --add-config-file must be specified",
            ));
        }
        if !has_changes && arguments.add_config_file.is_none() {
            return Err(ToolError::failed(
                "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter",
            ));
        }
    }
    Ok((action, whose))
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;

    #[derive(Debug, clap::Parser)]
    struct Line {
        #[command(flatten)]
        arguments: ConfigsArguments,
    }

    fn checked(line: &str) -> Result<(Action, Whose), String> {
        let words = ["configs", "--bootstrap-server", "h:1"];
        let words = words.into_iter().chain(line.split_whitespace());
        let line = Line::try_parse_from(words).expect("parses");
        check(&line.arguments).map_err(|error| error.to_string())
    }

    #[test]
    fn one_action_with_its_options() {
        assert!(
            checked("--topic t")
                .expect_err("none")
                .starts_with("Command must include")
        );
        assert!(checked("--describe --topic t --delete-config a").is_err());
        assert!(
            checked("--alter --topic t")
                .expect_err("nothing")
                .starts_with("At least one of --add")
        );
        assert!(checked("--alter --topic t --add-config a=b --add-config-file f").is_err());
        let (action, _) = checked("--alter --topic t --delete-config a,b").expect("fine");
        assert_eq!(action, Action::Alter);
    }
}
