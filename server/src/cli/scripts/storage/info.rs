//! `storage info`. It changes and locks nothing, so it works beside a running node.

use std::io::{self, Write};
use std::path::PathBuf;
use std::process::ExitCode;

use highwater_host::cold::ColdSort;
use highwater_storage::MetaProperties;

pub(super) fn info(mut dirs: Vec<PathBuf>, out: &mut dyn Write) -> io::Result<ExitCode> {
    dirs.cold_sort();
    let (mut found, mut problems) = (Vec::new(), Vec::new());
    let mut first: Option<MetaProperties> = None;
    for dir in &dirs {
        let name = dir.display();
        if !dir.is_dir() {
            problems.push(if dir.exists() {
                format!("{name} is not a directory")
            } else {
                format!("{name} does not exist")
            });
            continue;
        }
        found.push(name.to_string());
        match MetaProperties::read(dir) {
            Err(error) => problems.push(format!("Error loading {name}/meta.properties: {error}")),
            Ok(None) => problems.push(format!("{name} is not formatted.")),
            Ok(Some(this)) => {
                let first = first.get_or_insert_with(|| this.clone());
                if first.cluster_id != this.cluster_id {
                    problems.push("Mismatched cluster IDs between storage directories.".into());
                } else if first.node_id != this.node_id {
                    problems.push("Mismatched node IDs between storage directories.".into());
                }
            }
        }
    }
    list("log directory", "log directories", &found, out)?;
    if let Some(first) = first {
        writeln!(
            out,
            "Found metadata: {{cluster.id={}, directory.id={}, node.id={}, version=1}}\n",
            first.cluster_id, first.directory_id, first.node_id
        )?;
    }
    list("problem", "problems", &problems, out)?;
    Ok(if problems.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn list(one: &str, many: &str, items: &[String], out: &mut dyn Write) -> io::Result<()> {
    match items {
        [] => Ok(()),
        [item] => writeln!(out, "Found {one}:\n  {item}\n"),
        _ => writeln!(out, "Found {many}:\n  {}\n", items.join("\n  ")),
    }
}
