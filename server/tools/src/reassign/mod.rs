//! `reassign-partitions`: replicas move to other brokers or directories.

mod arguments;
mod execute;
mod failure;
mod generate;
mod log_dirs;
mod plan;
mod throttle;
mod verify;

use std::io::Write;

pub(crate) use arguments::ReassignPartitionsArguments;
use highwater_cluster_client::admin::Cluster;

use self::arguments::{Action, check};
use self::failure::Failure;
use crate::error::ToolError;
use crate::json;
use crate::lists::joined;
use crate::topics::{Reassignment, list_reassignments};

/// Runs the tool. Kafka's reports what went wrong on stdout.
pub(super) async fn run(
    arguments: ReassignPartitionsArguments,
    out: &mut dyn Write,
) -> Result<(), ToolError> {
    let action = check(&arguments)?;
    let text = match act(action, &arguments, out).await {
        Ok(()) => return Ok(()),
        Err(Failure::Terse(text)) => text,
        Err(Failure::Other(ToolError::Failed(text))) => format!("Error: {text}"),
        Err(Failure::Other(error)) => return Err(error),
    };
    writeln!(out, "{text}")?;
    Err(ToolError::Exit(1))
}

async fn act(
    action: Action,
    arguments: &ReassignPartitionsArguments,
    out: &mut dyn Write,
) -> Result<(), Failure> {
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

async fn list(cluster: &Cluster, out: &mut dyn Write) -> Result<(), Failure> {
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
    use clap::Parser as _;

    use super::*;

    #[derive(Debug, clap::Parser)]
    struct Line {
        #[command(flatten)]
        arguments: ReassignPartitionsArguments,
    }

    fn checked(line: &str) -> Result<Action, String> {
        let words = ["reassign", "--bootstrap-server", "h:1"];
        let words = words.into_iter().chain(line.split_whitespace());
        let line = Line::try_parse_from(words).expect("parses");
        check(&line.arguments).map_err(|error| error.to_string())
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
