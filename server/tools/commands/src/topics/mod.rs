//! `topics`: create, list, describe, change and delete topics.

mod arguments;
mod change;
mod create;
mod describe;
mod print;
mod reassignments;
mod selection;
pub(crate) mod short;
mod sizes;

use std::io::Write;

use anyhow::{Error, Result};
pub(crate) use arguments::TopicsArguments;
pub(crate) use change::delete_named;
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::error::{fail_on, reason, warn};
pub(super) use reassignments::{Reassignment, list_reassignments};

use self::arguments::{Action, check};
use self::selection::chosen;

pub(super) async fn run(arguments: TopicsArguments, out: &mut dyn Write) -> Result<()> {
    let action = check(&arguments)?;
    if !arguments.delete_config.is_empty() {
        warn(
            "delete-config option is no longer supported and deprecated since version 4.0. \
             The config will be fully removed in future releases.",
        );
    }
    let cluster = arguments.cluster.cluster()?;
    carry_out(action, &arguments, &cluster, out).await
}

/// Errors go to stdout, as with Kafka's tool.
async fn carry_out(
    action: Action,
    arguments: &TopicsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let done = act(action, arguments, cluster, out).await;
    let text = match done.map_err(Error::downcast::<KafkaError>) {
        Ok(()) => return Ok(()),
        // Kafka's topics tool prints no exception class.
        Err(Ok(of_cluster)) => of_cluster.message,
        Err(Err(error)) => reason(error)?,
    };
    fail_on(
        out,
        &format!("Error while executing topic command : {text}"),
    )
}

async fn act(
    action: Action,
    arguments: &TopicsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    match action {
        Action::Create => create::create(arguments, cluster, out).await,
        Action::List => list(arguments, cluster, out).await,
        Action::Describe => describe::describe(arguments, cluster, out).await,
        Action::Alter => change::alter(arguments, cluster, out).await,
        Action::Delete => change::delete(arguments, cluster, out).await,
    }
}

async fn list(arguments: &TopicsArguments, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let topics = chosen(arguments, cluster).await?;
    if arguments.sizes {
        return sizes::print(&topics, cluster, out).await;
    }
    let names: Vec<_> = topics.into_iter().map(|topic| topic.name).collect();
    Ok(writeln!(out, "{}", names.join("\n"))?)
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    pub(super) fn parse(line: &str) -> TopicsArguments {
        options::parse(&format!("--bootstrap-server h:1 {line}")).expect("parses")
    }

    fn checked(line: &str) -> Result<Action, String> {
        check(&parse(line)).map_err(|error| error.to_string())
    }

    #[test]
    fn exactly_one_action_is_needed() {
        assert_eq!(checked("--list"), Ok(Action::List));
        assert!(
            checked("")
                .expect_err("none")
                .starts_with("Command must include exactly one")
        );
        assert!(checked("--list --describe").is_err());
    }

    #[test]
    fn what_an_action_needs_and_refuses() {
        for (line, option) in [
            ("--create", "topic"),
            ("--delete", "topic"),
            ("--alter --topic t", "partitions"),
        ] {
            let text = format!("Missing required argument \"[{option}]\"");
            assert_eq!(checked(line), Err(text));
        }
        for line in [
            "--list --partitions 3",
            "--create --topic t --if-exists",
            "--delete --topic t --exclude-internal",
            "--create --topic t --replica-assignment 1:2 --partitions 1",
            "--create --topic t --replica-assignment 1:2 --replication-factor 1",
            "--describe --unavailable-partitions --topics-with-overrides",
            "--alter --topic t --partitions 2 --config a=b",
            "--describe --if-exists",
        ] {
            assert!(checked(line).is_err(), "{line}");
        }
        assert_eq!(
            checked("--describe --topic t --if-exists"),
            Ok(Action::Describe)
        );
        assert_eq!(
            checked("--alter --topic t --partitions 2"),
            Ok(Action::Alter)
        );
    }
}
