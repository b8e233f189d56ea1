//! `reassign-partitions`: replicas move to other brokers or directories.

mod arguments;
mod execute;
mod generate;
mod log_dirs;
mod plan;
mod throttle;
mod verify;

use std::io::Write;

use anyhow::Result;
pub(crate) use arguments::ReassignPartitionsArguments;
pub(crate) use execute::{Wanted, alter};
use highwater_cluster_client::admin::Cluster;
use highwater_tool_basics::error::{fail_on, reason};
pub(crate) use throttle::{FOLLOWER_RATE, FOLLOWER_REPLICAS, LEADER_RATE, LEADER_REPLICAS};

use self::arguments::{Action, check};

use crate::json;
use crate::lists::joined;
use crate::topics::{Reassignment, list_reassignments};

/// An error that is printed without the usual "Error: " prefix.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Terse(String);

/// Runs the tool. Errors go to stdout, as with Kafka's tool.
pub(super) async fn run(arguments: ReassignPartitionsArguments, out: &mut dyn Write) -> Result<()> {
    let action = check(&arguments)?;
    match act(action, &arguments, out).await {
        Ok(()) => Ok(()),
        Err(error) if error.is::<Terse>() => fail_on(out, &error.to_string()),
        Err(error) => fail_on(out, &format!("Error: {}", reason(error)?)),
    }
}

async fn act(
    action: Action,
    arguments: &ReassignPartitionsArguments,
    out: &mut dyn Write,
) -> Result<()> {
    let cluster = arguments
        .bootstrap
        .cluster(arguments.command_config.as_deref())?;
    let plan = match &arguments.reassignment_json_file {
        Some(file) => plan::parse(&json::read_file(file)?)?,
        None => plan::Plan::default(),
    };
    match action {
        Action::Generate => generate::generate(arguments, &cluster, out).await,
        Action::Execute => execute::execute(arguments, &plan, &cluster, out).await,
        Action::Verify => verify::verify(&plan, arguments.preserve_throttles, &cluster, out).await,
        Action::Cancel => execute::cancel(arguments, &plan, &cluster, out).await,
        Action::List => list(&cluster, out).await,
    }
}

async fn list(cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let reassignments = list_reassignments(cluster, None).await?;
    if reassignments.is_empty() {
        writeln!(out, "No partition reassignments found.")?;
        return Ok(());
    }
    writeln!(out, "Current partition reassignments:")?;
    for (partition, reassignment) in &reassignments {
        writeln!(out, "{partition}: {}", describe(reassignment))?;
    }
    Ok(())
}

fn describe(reassignment: &Reassignment) -> String {
    let mut text = format!("replicas: {}.", joined(&reassignment.replicas));
    for (what, ids) in [
        ("adding", &reassignment.adding),
        ("removing", &reassignment.removing),
    ] {
        if !ids.is_empty() {
            text.push_str(&format!(" {what}: {}.", joined(ids)));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn checked(line: &str) -> Result<Action, String> {
        let arguments = options::parse(&format!("--bootstrap-server h:1 {line}"));
        check(&arguments.expect("parses")).map_err(|error| error.to_string())
    }

    #[test]
    fn an_action_has_its_options() {
        assert_eq!(checked("--list"), Ok(Action::List));
        let line = "--execute --reassignment-json-file f --throttle 5 --additional";
        assert_eq!(checked(line), Ok(Action::Execute));
        for (line, text) in [
            ("", "Command must include exactly one action"),
            ("--list --verify", "Command must include exactly one action"),
            (
                "--execute",
                "Missing required argument \"[reassignment-json-file]\"",
            ),
            (
                "--generate --topics-to-move-json-file f",
                "Missing required argument \"[broker-list]\"",
            ),
            (
                "--execute --reassignment-json-file f --preserve-throttles",
                "Option \"[preserve-throttles]\" can't be used with action \"[execute]\"",
            ),
        ] {
            let error = checked(line).expect_err(line);
            assert!(error.starts_with(text), "{error}");
        }
    }

    #[test]
    fn a_reassignment_is_a_line() {
        let mut reassignment = Reassignment {
            replicas: vec![1, 2, 3],
            adding: vec![3],
            removing: vec![1],
        };
        assert_eq!(
            describe(&reassignment),
            "replicas: 1,2,3. adding: 3. removing: 1."
        );
        reassignment.removing.clear();
        assert_eq!(describe(&reassignment), "replicas: 1,2,3. adding: 3.");
    }
}
