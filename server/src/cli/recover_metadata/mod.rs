//! `highwater recover-metadata`: rebuilds the quorum from the most complete copy of the metadata, while the nodes are down.

mod files;
mod plan;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use highwater_broker::log_dirs;
use highwater_storage::log_manager::is_in_use;
use highwater_storage::{BrokerId, MetaProperties, TopicId};

use self::plan::{Loss, Metadata};
use super::{announce, failed, in_full, leaving_to_owners};

/// What is rebuilt, and from what.
#[derive(Debug, Args)]
#[command(
    after_help = "Stop all nodes first. Nothing is deleted: the old metadata is moved to metadata-backup.N in its data \
         directory.\n\nExamples:\n  \
         highwater recover-metadata data/1 2=data/2 3=data/3\n  \
         highwater recover-metadata --from copy-of-1 --lost-data 2,3 /var/lib/highwater   (on each machine)"
)]
pub(super) struct RecoverArguments {
    /// The metadata directory of each controller and broker: its metadata.log.dir, or else the first of its log.dirs.
    /// Prefix an empty directory with its node.id, as in 2=data/2
    #[arg(value_name = "[ID=]DIR", required = true)]
    dirs: Vec<String>,

    /// Rebuild from this copy of the metadata: a directory with meta.properties and __cluster_metadata-0 [default: the
    /// DIR whose metadata log includes that of every other DIR]
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,

    /// Brokers whose partition data was also erased or restored from a backup, and which must not become leaders; an
    /// emptied DIR is detected automatically
    #[arg(long, value_name = "ID,...", value_delimiter = ',')]
    lost_data: Vec<i32>,

    /// Brokers that still have their partition data, because their emptied DIR was a separate metadata.log.dir
    #[arg(long, value_name = "ID,...", value_delimiter = ',')]
    kept_data: Vec<i32>,

    /// Show the copies of the metadata and which one would be used, without changing anything
    #[arg(long)]
    dry_run: bool,
}

/// A data directory as it was found.
struct Node {
    id: i32,
    dir: PathBuf,
    /// Its own id, and those of the log directories if it holds only metadata. None if it is empty.
    directory_ids: Vec<TopicId>,
    metadata: anyhow::Result<Option<Metadata>>,
}

impl Node {
    fn of_argument(text: &str) -> anyhow::Result<Self> {
        let named = text
            .split_once('=')
            .and_then(|(id, dir)| Some((id.parse::<i32>().ok()?, dir)));
        match named {
            Some((id, dir)) => {
                ensure!(id >= 0 && !dir.is_empty(), "'{text}' is not ID=DIR");
                Self::read(Path::new(dir), Some(id))
            }
            None => Self::read(Path::new(text), None),
        }
    }

    fn read(dir: &Path, id: Option<i32>) -> anyhow::Result<Self> {
        let shown = dir.display();
        let properties = MetaProperties::read(dir)?;
        let Some(id) = id.or(properties.as_ref().map(|found| found.node_id)) else {
            bail!(
                "{shown} has no meta.properties; if it is an emptied data directory, give its node.id: ID={shown}"
            );
        };
        let metadata = match &properties {
            Some(found) => {
                ensure!(
                    found.node_id == id,
                    "{shown} belongs to node {}, not to node {id}",
                    found.node_id
                );
                ensure!(!is_in_use(dir)?, "{shown} is in use: stop all nodes first");
                files::read(dir, &found.cluster_id)
            }
            None => Ok(None),
        };
        let mut directory_ids = log_dirs::read_log_directory_ids(dir)?;
        directory_ids.extend(properties.map(|found| found.directory_id));
        Ok(Self {
            id,
            dir: dir.to_owned(),
            directory_ids,
            metadata,
        })
    }

    fn copy(&self) -> Option<&Metadata> {
        self.metadata.as_ref().ok()?.as_ref()
    }

    /// Whether `source` knows this node as a broker with other directories than this one.
    fn was_emptied(&self, source: &Metadata) -> bool {
        source
            .image
            .broker(BrokerId(self.id))
            .is_some_and(|broker| {
                let is_known =
                    |id: &TopicId| broker.log_dirs.is_empty() || broker.log_dirs.contains(&id.0);
                !self.directory_ids.iter().any(is_known)
            })
    }

    fn describe(&self) -> String {
        let content = match &self.metadata {
            Ok(Some(Metadata { image, .. })) => format!(
                "end offset {}, epoch {}, {} topics, {} partitions",
                image.offset() + 1,
                image.epoch(),
                image.topic_count(),
                image.partition_count()
            ),
            Ok(None) => "no metadata".to_owned(),
            Err(error) => format!("unreadable: {}", in_full(error)),
        };
        format!("{} (node {}): {content}\n", self.dir.display(), self.id)
    }
}

/// Runs the command and returns the exit code.
pub(super) fn recover_metadata(arguments: &RecoverArguments) -> ExitCode {
    match run(arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => failed(&error),
    }
}

fn run(arguments: &RecoverArguments) -> anyhow::Result<()> {
    let nodes = arguments.dirs.iter().map(|text| Node::of_argument(text));
    let nodes = nodes.collect::<anyhow::Result<Vec<_>>>()?;
    let mut ids = BTreeSet::new();
    for node in &nodes {
        ensure!(
            ids.insert(node.id),
            "node {} is named twice: give only the directory with its metadata log",
            node.id
        );
        announce(&node.describe());
    }
    let from = arguments
        .from
        .as_deref()
        .map(|dir| {
            let found = MetaProperties::read(dir)?
                .with_context(|| format!("--from: {} has no meta.properties", dir.display()))?;
            Node::read(dir, Some(found.node_id))
        })
        .transpose()?;
    let chosen = match &from {
        Some(from) => from,
        None => most_complete(&nodes)?,
    };
    announce(&format!("Source: {}", chosen.describe()));
    let source = chosen
        .copy()
        .context("the source has no readable metadata")?;

    let mut lost_data = BTreeSet::new();
    for id in &arguments.lost_data {
        ensure!(
            source.image.broker(BrokerId(*id)).is_some(),
            "--lost-data: the source metadata has no broker {id}"
        );
        lost_data.insert(*id);
    }
    for id in &arguments.kept_data {
        ensure!(ids.contains(id), "--kept-data: no DIR belongs to node {id}");
        ensure!(
            !lost_data.contains(id),
            "broker {id} is in both --lost-data and --kept-data"
        );
    }
    lost_data.extend(
        nodes
            .iter()
            .filter(|node| node.was_emptied(source) && !arguments.kept_data.contains(&node.id))
            .map(|node| node.id),
    );
    if !lost_data.is_empty() {
        announce(&describe_loss(source, &lost_data));
    }
    let rebuilt = plan::rebuild(source, &lost_data)?;
    for node in &nodes {
        if let Some(copy) = node.copy() {
            let is_better = copy.contains(source) && !rebuilt.contains(copy);
            ensure!(
                !is_better,
                "{} contains all the metadata of the chosen source, and more: use it as --from",
                node.dir.display()
            );
        }
    }
    if arguments.dry_run {
        announce("Dry run: nothing was changed.\n");
        return Ok(());
    }
    let dirs = Vec::from_iter(nodes.iter().map(|node| node.dir.clone()));
    leaving_to_owners(&dirs, |_| replace(&nodes, &rebuilt))?;
    announce(&format!(
        "Rebuilt at end offset {}, epoch {}. Start the nodes once every controller is rebuilt.\n",
        rebuilt.history.end_offset(),
        rebuilt.image.epoch()
    ));
    Ok(())
}

/// Which brokers have lost their partitions, which have not, and the partitions that none of the latter has.
fn describe_loss(source: &Metadata, lost_data: &BTreeSet<i32>) -> String {
    let list = |numbers: &[i32]| Vec::from_iter(numbers.iter().map(i32::to_string)).join(",");
    let mut text = format!(
        "Brokers that leave the ISRs: --lost-data {}\n",
        list(&Vec::from_iter(lost_data.iter().copied()))
    );
    let Loss { trusted, gone } = plan::loss(&source.image, lost_data);
    if !trusted.is_empty() {
        let trusted = list(&Vec::from_iter(trusted));
        text += &format!("Brokers that are taken to have their partitions: {trusted}\n");
    }
    if !gone.is_empty() {
        text += &format!(
            "No copy is left of {} partitions, since all their replicas are on brokers that have lost their data. They \
             will be empty, and may need an unclean election:\n",
            gone.values().map(Vec::len).sum::<usize>()
        );
    }
    for (topic, partitions) in gone {
        text += &format!("  {topic}: {}\n", list(&partitions));
    }
    text
}

/// The node whose copy contains all others. Between two histories the operator chooses: the longer may be the wrong one.
fn most_complete(nodes: &[Node]) -> anyhow::Result<&Node> {
    if let Some(node) = nodes.iter().find(|node| node.metadata.is_err()) {
        bail!(
            "the copy in {} cannot be read; to continue without it, choose another with --from DIR",
            node.dir.display()
        );
    }
    let copies = || nodes.iter().filter_map(|node| Some((node, node.copy()?)));
    let (node, longest) = copies()
        .max_by_key(|(_, copy)| copy.history.end_offset())
        .context("none of these directories has metadata: name a copy with --from DIR")?;
    for (other, copy) in copies() {
        if let Some(offset) = longest.history.divergence(&copy.history) {
            bail!(
                "{} and {} have different histories from offset {offset} on: choose one with --from DIR, usually that of \
                 a node that was neither emptied nor restored",
                node.dir.display(),
                other.dir.display()
            );
        }
    }
    Ok(node)
}

/// Locks all directories and checks whose they are, and only then replaces their metadata.
fn replace(nodes: &[Node], rebuilt: &Metadata) -> anyhow::Result<()> {
    let cluster_id = rebuilt.image.cluster_id();
    let locked = nodes
        .iter()
        .map(|node| log_dirs::open(files::settings(&node.dir), node.id, Some(cluster_id)));
    let locked = locked.collect::<Result<Vec<_>, _>>()?;
    let mut work: Vec<_> = nodes.iter().zip(&locked).collect();
    // The source last, so that an interrupted run can be repeated.
    work.sort_by_key(|(node, _)| {
        node.copy()
            .filter(|copy| rebuilt.contains(copy))
            .map(|copy| copy.history.end_offset())
    });
    for (node, dirs) in work {
        let context = || format!("cannot replace the metadata in {}", node.dir.display());
        files::sync_restored(&node.dir).with_context(context)?;
        if let Some(backup) = files::back_up(&node.dir).with_context(context)? {
            announce(&format!("Kept the old metadata in {}\n", backup.display()));
        }
        files::write(&dirs.manager, rebuilt).with_context(context)?;
    }
    Ok(())
}
