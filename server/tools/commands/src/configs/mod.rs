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

use anyhow::{Result, bail};
use highwater_cluster_client::admin::KafkaError;
use highwater_tool_basics::options::only_action;

use self::arguments::Action;
use self::entity::Whose;

pub(super) async fn run(arguments: ConfigsArguments, out: &mut dyn Write) -> Result<()> {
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
    // Errors from the cluster are reported in the format of Kafka's tool.
    result.or_else(|error| {
        let error = error.downcast::<KafkaError>()?.in_full();
        bail!("Error while executing config command: {error}")
    })
}

fn check(arguments: &ConfigsArguments) -> Result<(Action, Whose)> {
    let actions = [
        (arguments.describe, Action::Describe),
        (arguments.alter, Action::Alter),
    ];
    let action = only_action(&actions, "--describe, --alter")?;
    let given = &arguments.given;
    given.exclude("describe", &["add-config", "delete-config"])?;
    let whose = entity::choose(&arguments.entity, action)?;
    match given.among(&["add-config", "add-config-file", "delete-config"])[..] {
        ["add-config", "add-config-file", ..] if action == Action::Alter => {
            bail!("Only one of --add-config or --add-config-file must be specified")
        }
        [] if action == Action::Alter => bail!(
            "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter"
        ),
        _ => Ok((action, whose)),
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn checked(line: &str) -> Result<(Action, Whose), String> {
        let arguments = options::parse(&format!("--bootstrap-server h:1 {line}"));
        check(&arguments.expect("parses")).map_err(|error| error.to_string())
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
