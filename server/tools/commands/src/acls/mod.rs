//! `acls`: adds, lists and removes ACLs.

mod arguments;
mod plan;
mod requests;

use std::collections::BTreeSet;
use std::io::{self, Write};

use anyhow::{Result, bail};
use highwater_cluster::acls::{PatternType, host_warnings};
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::error::{fail_on, warn};

pub(crate) use self::arguments::AclsArguments;
use self::arguments::Action;
use self::plan::{Bindings, Entry};

pub(super) async fn run(arguments: AclsArguments, out: &mut dyn Write) -> Result<()> {
    let action = arguments.action()?;
    let done = async {
        let cluster = arguments
            .bootstrap
            .cluster(arguments.command_config.as_deref())?;
        match action {
            Action::Add => add(&arguments, &cluster, out).await,
            Action::Remove => remove(&arguments, &cluster, out).await,
            Action::List => list(&arguments, &cluster, out).await,
        }
    };
    done.await.or_else(|error| {
        let error = error.downcast::<KafkaError>()?.in_full();
        fail_on(out, &format!("Error while executing ACL command: {error}"))
    })
}

async fn add(arguments: &AclsArguments, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let pattern_type = arguments.resource_pattern_type;
    if !matches!(pattern_type, PatternType::Literal | PatternType::Prefixed) {
        bail!(
            "A '--resource-pattern-type' value of '{pattern_type}' is not valid when adding acls."
        );
    }
    let bindings = plan::bindings(arguments)?;
    if bindings.values().any(BTreeSet::is_empty) {
        bail!(
            "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs."
        );
    }
    for (pattern, wanted) in &bindings {
        let existing = requests::describe(cluster, Some(pattern))
            .await?
            .remove(pattern)
            .unwrap_or_default();
        for entry in wanted.intersection(&existing) {
            writeln!(
                out,
                "Acl (pattern={pattern}, entry={entry}) already exists."
            )?;
        }
        let new = wanted - &existing;
        if !new.is_empty() {
            writeln!(
                out,
                "Adding ACLs for resource `{pattern}`: \n {}",
                lines(&new)
            )?;
            requests::create(cluster, pattern, &new).await?;
        }
    }
    for warning in host_warnings(bindings.values().flatten().map(|entry| &*entry.host)) {
        warn(&format!("Warning: {warning}"));
    }
    Ok(())
}

async fn remove(arguments: &AclsArguments, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    for (filter, entries) in &plan::bindings(arguments)? {
        let what = if entries.is_empty() {
            "delete all ACLs for".to_owned()
        } else {
            format!("remove ACLs: \n {} from", lines(entries))
        };
        if arguments.force || confirm(&format!("{what} resource filter `{filter}`"), out)? {
            requests::delete(cluster, filter, entries).await?;
        }
    }
    Ok(())
}

fn confirm(what: &str, out: &mut dyn Write) -> Result<bool> {
    writeln!(out, "Are you sure you want to {what}? (y/n)")?;
    out.flush()?;
    let mut answer = String::new();
    match io::stdin().read_line(&mut answer) {
        Ok(0) => bail!(
            "No confirmation was given on standard input. Use --force to remove the ACLs without confirmation."
        ),
        Ok(_) => Ok(answer.trim().eq_ignore_ascii_case("y")),
        Err(error) => bail!("Cannot read the confirmation from standard input: {error}"),
    }
}

async fn list(arguments: &AclsArguments, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let principals = plan::principals(&arguments.principal)?;
    let filters = plan::patterns(arguments);
    let mut found = Bindings::new();
    for filter in filters
        .iter()
        .map(Some)
        .chain(filters.is_empty().then_some(None))
    {
        found.extend(requests::describe(cluster, filter).await?);
    }
    if principals.is_empty() {
        print(&found, |_| true, out)?;
    }
    for principal in principals {
        writeln!(out, "ACLs for principal `{principal}`")?;
        print(&found, |entry| entry.principal == principal, out)?;
    }
    Ok(())
}

fn print(
    bindings: &Bindings,
    is_shown: impl Fn(&&Entry) -> bool,
    out: &mut dyn Write,
) -> io::Result<()> {
    for (pattern, entries) in bindings {
        let lines = lines(entries.iter().filter(&is_shown));
        if !lines.is_empty() {
            writeln!(out, "Current ACLs for resource `{pattern}`:\n{lines}")?;
        }
    }
    Ok(())
}

fn lines<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> String {
    entries
        .into_iter()
        .map(|entry| format!("\t{entry}\n"))
        .collect()
}
