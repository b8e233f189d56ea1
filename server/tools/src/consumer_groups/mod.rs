//! `consumer-groups`: consumer groups, their members and offsets.

mod arguments;
mod csv;
mod groups;
mod offsets;
mod plan_file;
mod reset;
mod tables;
mod time;

use std::io::Write;

use anyhow::Result;
pub(crate) use arguments::ConsumerGroupsArguments;
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_wire::re2;

use self::arguments::Action;
use crate::error::{in_full, warn};

use self::groups::wanted;
use crate::printable::cell;

/// A failure that Kafka's tool reports like an error of the cluster, but without a class.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Failure(String);

/// Runs the tool.
pub(super) async fn run(arguments: ConsumerGroupsArguments, out: &mut dyn Write) -> Result<()> {
    let action = arguments.checked()?;
    if let Action::ValidateRegex(regex) = action {
        // Whether a broker takes it as a subscription (KIP-848).
        let verdict = re2::check(regex).map_or_else(
            |reason| format!("invalid: {reason}"),
            |()| "valid".to_owned(),
        );
        return Ok(writeln!(
            out,
            "The regular expression `{regex}` is {verdict}."
        )?);
    }
    let cluster = arguments.cluster()?;
    let result = match action {
        Action::List => list(&arguments, &cluster, out).await,
        Action::Describe => describe(&arguments, &cluster, out).await,
        Action::Delete => delete(&arguments, &cluster, out).await,
        Action::ResetOffsets => reset::run(&arguments, &cluster, out).await,
        Action::DeleteOffsets => offsets::delete(&arguments, &cluster, out).await,
        Action::ValidateRegex(_) => Ok(()),
    };
    match result {
        // Kafka's tool reports it on stdout and ends as if nothing was.
        Err(error) if error.is::<KafkaError>() || error.is::<Failure>() => {
            let error = in_full(&error);
            print_error(
                out,
                &format!("Executing consumer group command failed due to {error}"),
            )
        }
        result => result,
    }
}

fn print_error(out: &mut dyn Write, text: &str) -> Result<()> {
    Ok(writeln!(out, "\nError: {text}")?)
}

async fn list(
    arguments: &ConsumerGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let (states, types) = (arguments.states()?, arguments.types()?);
    let listed = groups::list(cluster, &states, &types).await?;
    let (with_type, with_state) = (arguments.type_.is_some(), arguments.state.is_some());
    if with_type || with_state {
        write!(out, "{}", tables::listing(&listed, with_type, with_state))?;
    } else {
        for group in &listed {
            writeln!(out, "{}", cell(&group.id))?;
        }
    }
    Ok(())
}

async fn describe(
    arguments: &ConsumerGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let mut described = Vec::new();
    for id in wanted(arguments, cluster).await? {
        described.push(groups::describe(cluster, &id).await?);
    }
    for group in &described {
        if arguments.members {
            announce(group, out)?;
            write!(out, "{}", tables::members(group, arguments.verbose))?;
        } else if arguments.state.is_some() {
            if announce(group, out)? {
                write!(out, "{}", tables::state(group, arguments.verbose))?;
            }
        } else {
            let rows = offsets::rows(cluster, group).await?;
            if announce(group, out)? && !rows.is_empty() {
                write!(out, "{}", tables::offsets(&rows, arguments.verbose))?;
            }
        }
    }
    Ok(())
}

/// Says what is special about a group's state; whether the group exists.
fn announce(group: &groups::Description, out: &mut dyn Write) -> Result<bool> {
    let id = cell(&group.id);
    match group.state.as_str() {
        "Dead" => {
            print_error(out, &format!("Consumer group '{id}' does not exist."))?;
            return Ok(false);
        }
        "Empty" => {
            out.flush()?;
            warn(&format!("\nConsumer group '{id}' has no active members."));
        }
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            out.flush()?;
            warn(&format!("\nWarning: Consumer group '{id}' is rebalancing."));
        }
        _ => {}
    }
    Ok(true)
}

async fn delete(
    arguments: &ConsumerGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let mut deleted = Vec::new();
    let mut failed = Vec::new();
    for id in wanted(arguments, cluster).await? {
        match groups::delete(cluster, &id).await {
            Ok(()) => deleted.push(format!("'{}'", cell(&id))),
            Err(error) => failed.push((cell(&id).into_owned(), error)),
        }
    }
    let deleted_list = deleted.join(", ");
    if failed.is_empty() {
        writeln!(
            out,
            "Deletion of requested consumer groups ({deleted_list}) was successful."
        )?;
        return Ok(());
    }
    print_error(out, "Deletion of some consumer groups failed:")?;
    for (id, error) in failed {
        writeln!(
            out,
            "* Group '{id}' could not be deleted due to: {}",
            error.in_full()
        )?;
    }
    if !deleted.is_empty() {
        writeln!(
            out,
            "\nThese consumer groups were deleted successfully: {deleted_list}"
        )?;
    }
    Ok(())
}
