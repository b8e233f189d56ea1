//! `configs`: the settings of topics, brokers and groups.

mod alter;
mod arguments;
mod describe;
mod entity;
mod parse;

use std::io::Write;

pub(crate) use arguments::ConfigsArguments;

use self::arguments::Action;
use self::entity::Entity;
use crate::error::ToolError;

/// Runs the tool.
pub(super) async fn run(arguments: ConfigsArguments, out: &mut dyn Write) -> Result<(), ToolError> {
    let (action, entity) = check(&arguments)?;
    let cluster = arguments
        .bootstrap
        .cluster(arguments.command_config.as_deref())?;
    let result = match action {
        Action::Describe => describe::describe(&cluster, &entity, arguments.all, out).await,
        Action::Alter => alter::alter(&arguments, &cluster, &entity, out).await,
    };
    // What the cluster refuses is reported as Kafka's tool reports it.
    result.map_err(|error| match error {
        alter::Failure::Cluster(error) => ToolError::failed(format!(
            "Error while executing config command: {}",
            error.in_full()
        )),
        alter::Failure::Tool(error) => error,
    })
}

fn check(arguments: &ConfigsArguments) -> Result<(Action, Entity), ToolError> {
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
    if action == Action::Describe && has_changes {
        let option = match arguments.add_config {
            Some(_) => "add-config",
            None => "delete-config",
        };
        let text = format!("Option \"[describe]\" can't be used with option \"[{option}]\"");
        return Err(ToolError::failed(text));
    }
    let entity = entity::choose(&arguments.entity, action)?;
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
    Ok((action, entity))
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

    fn checked(line: &str) -> Result<(Action, Entity), String> {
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
