//! Runs the command `recover-metadata` on the disks of stopped nodes.
//!
//! The command uses files directly, which a simulated disk does not allow. So it works on copies of the directories, and
//! what it has changed there is written to the disks.

#[path = "../../../../src/cli/recover_metadata/mod.rs"]
mod command;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use clap::Parser;
use simulation_machine::disk::Disk;
use simulation_machine::network::Interface;
use simulation_machine::{Machine, rng};

use crate::cluster::Cluster;
use crate::node::Node;
use crate::plan::ip;
use crate::story;

/// In the working directory.
const COPIES: &str = "recovery";

/// All below a directory by relative path, a directory before what is in it. A file has its bytes.
type Tree = BTreeMap<PathBuf, Option<Vec<u8>>>;

#[derive(Parser)]
struct CommandLine {
    #[command(flatten)]
    arguments: command::RecoverArguments,
}

/// Rebuilds the metadata of all nodes. If the command asks for a choice, it is the copy of `preferred`.
pub(super) fn recover_metadata(cluster: &Cluster, preferred: i32) {
    let copy_of = |node: &Node| Path::new(COPIES).join(node.plan.log_dir(0));
    let mut arguments = vec!["recover-metadata".to_owned()];
    let mut trees = Vec::new();
    for node in &cluster.nodes {
        let tree = read_tree(&node.plan.log_dir(0));
        write_changes(&copy_of(node), &Tree::new(), &tree).expect("a directory is copied");
        arguments.push(format!("{}={}", node.plan.id, copy_of(node).display()));
        trees.push(tree);
    }
    // The names of temporary files follow from the seed, so seeds that run at the same time need folders of their own.
    let folder = std::path::absolute(COPIES).expect("a working directory");
    tempfile::env::override_temp_dir(&folder).expect("a process runs one seed");
    let machine = |id, disk| {
        let network = Interface::new(&cluster.network, ip(id));
        highwater_host::enter(Arc::new(Machine { disk, network }))
    };
    let run = |arguments: &[String]| {
        let _entered = machine(preferred, Disk::new("admin".into(), rng()));
        command::recover_metadata(&CommandLine::parse_from(arguments).arguments)
            == ExitCode::SUCCESS
    };
    let from = format!("--from={}", copy_of(cluster.node(preferred)).display());
    if !run(&arguments) && !run(&[arguments, vec![from]].concat()) {
        story::fail("available again", "recover-metadata fails");
    }
    for (node, before) in cluster.nodes.iter().zip(&trees) {
        let after = read_tree(&copy_of(node));
        let _entered = machine(node.plan.id, node.disk.clone());
        write_changes(&node.plan.log_dir(0), before, &after).expect("the disk has no fault");
        node.disk.sync_everything();
        node.disk.release();
    }
}

/// Empty if `root` is not there.
fn read_tree(root: &Path) -> Tree {
    let (mut tree, mut next) = (Tree::new(), vec![PathBuf::new()]);
    while let Some(dir) = next.pop() {
        for entry in std::fs::read_dir(root.join(&dir)).into_iter().flatten() {
            let path = dir.join(entry.expect("a directory is listed").file_name());
            let is_dir = root.join(&path).is_dir();
            next.extend(is_dir.then(|| path.clone()));
            let bytes = (!is_dir).then(|| std::fs::read(root.join(&path)).expect("a file is read"));
            tree.insert(path, bytes);
        }
    }
    tree
}

/// Turns `root`, which is as `before`, into `after`.
fn write_changes(root: &Path, before: &Tree, after: &Tree) -> io::Result<()> {
    use highwater_host::fs;
    fs::create_dir_all(root)?;
    for (path, old) in before
        .iter()
        .rev()
        .filter(|(path, old)| after.get(*path) != Some(old))
    {
        match old {
            Some(_) => fs::remove_file(root.join(path))?,
            None => fs::remove_dir_all(root.join(path))?,
        }
    }
    for (path, new) in after
        .iter()
        .filter(|(path, new)| before.get(*path) != Some(new))
    {
        match new {
            Some(bytes) => fs::write(root.join(path), bytes)?,
            None => fs::create_dir(root.join(path))?,
        }
    }
    Ok(())
}

// What the command expects of the command line around it. Its output becomes part of the story.

fn announce(text: &str) {
    tracing::info!("recover-metadata: {}", text.trim_end());
}

fn failed(error: &anyhow::Error) -> ExitCode {
    announce(&in_full(error));
    ExitCode::FAILURE
}

fn leaving_to_owners<T>(_: &[PathBuf], work: impl FnOnce(&[()]) -> T) -> T {
    work(&[])
}

fn in_full(error: &anyhow::Error) -> String {
    format!("{error:#}")
}
