//! Fills one topic from its file.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures_util::future::try_join_all;
use highwater_broker::broker::{Broker, NotCreated, OwnClient, create_topics};
use highwater_config::{INITIAL_RECORDS, InitialTopic};
use highwater_contents::json_lines::{self as json_lines, Entry, Schemas, Target};
use highwater_host::task::spawn_blocking;
use highwater_host::{clock, fs};
use highwater_replication::cluster::{ClusterImage, ConfigResource, ResourceType, TopicImage};
use highwater_storage::{LogConfig, TOPIC_CONFIG_KEYS};
use highwater_wire::client::requests::LATEST;
use highwater_wire::client::requests::{alter_configs, altered_resource};
use highwater_wire::java::partition_of_key;
use highwater_wire::kafka_names::error_text;
use tokio::time::timeout;

use super::file::{RETENTION, RecordFile, Summary};
use super::partition::{Partition, Patience, Unavailable};
use super::progress::{Diverged, Progress};

/// How much of a file is in memory at a time.
const CHUNK_BYTES: usize = 4 << 20;
const PARTITIONS_AT_ONCE: usize = 16;
/// A file is loaded only once, and its timestamps may be older than any default retention.
const FOR_EVER: &str = "-1";
const ALTER_CONFIGS_VERSION: i16 = 1;
const METADATA_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Loader<'a> {
    broker: &'a Broker,
    client: OwnClient,
    has_initial_schemas: bool,
    pub(super) schemas: Option<Box<dyn Fn() -> Box<dyn Schemas> + Send + Sync>>,
}

impl<'a> Loader<'a> {
    pub(super) fn new(broker: &'a Arc<Broker>, has_initial_schemas: bool) -> Self {
        Self {
            broker,
            client: OwnClient::new(broker, "initial-records"),
            has_initial_schemas,
            schemas: None,
        }
    }

    /// Whether the topic has never had a record, or this broker's load of it was interrupted.
    pub(super) async fn is_due(&self, file: &RecordFile) -> Result<bool> {
        let Some(topic) = self.topic(file) else {
            return Ok(true);
        };
        let marker = self.marker(&topic)?;
        if spawn_blocking(move || marker.try_exists()).await?? {
            return Ok(true);
        }
        let (name, path) = (&file.topic, file.path.display());
        match self.is_unused(&topic).await {
            Ok(true) => return Ok(true),
            Ok(false) => self.explain_skip(file, &topic).await?,
            // After an outage, the other brokers may be started only once this one is ready.
            Err(error) if error.is::<Unavailable>() => {
                tracing::warn!(
                    "not loading {path}: cannot tell whether the topic {name} has records: {error:#}"
                );
            }
            Err(error) => return Err(error),
        }
        Ok(false)
    }

    /// Warns if the topic probably lacks what the file has now.
    async fn explain_skip(&self, file: &RecordFile, topic: &TopicImage) -> Result<()> {
        let (receipt, path) = (receipt_of(&self.marker(topic)?), file.path.clone());
        let compare = move || match fs::read(receipt) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            // A power loss can leave it empty, which says nothing of a change.
            Ok(loaded) if loaded.is_empty() => Ok(Some(true)),
            loaded => anyhow::Ok(Some(loaded? == checksum(&path)?.as_bytes())),
        };
        let (name, path) = (&file.topic, file.path.display());
        let remedy = "To load it, delete the topic and restart";
        match spawn_blocking(compare).await?? {
            Some(true) => tracing::info!("{path} was loaded into the topic {name} earlier"),
            Some(false) => tracing::warn!(
                "not loading {path}, which has changed since it filled the topic {name}. {remedy}"
            ),
            None if self.broker.image().brokers().len() > 1 => tracing::info!(
                "not loading {path}: another broker or a client wrote to the topic {name} first"
            ),
            None => tracing::warn!(
                "not loading {path}: a client wrote to the topic {name} first. {remedy}"
            ),
        }
        Ok(())
    }

    async fn is_unused(&self, topic: &TopicImage) -> Result<bool> {
        let (image, mut patience, mut verdict) =
            (self.broker.image(), Patience::begin(self.broker), Ok(true));
        for (index, partition) in (0..).zip(&topic.partitions) {
            let is_up = |id| image.brokers().get(id).is_some_and(|it| it.is_active());
            if partition.leader.is_none() && !partition.replicas.iter().all(is_up) {
                verdict = Err(Unavailable(format!("partition {index} has no leader")).into());
                continue;
            }
            loop {
                match self.partition(topic, index).offset(LATEST).await {
                    Ok(0) => break,
                    Ok(_) => return Ok(false),
                    Err(error) => patience.bear(error).await?,
                }
            }
        }
        verdict
    }

    /// Reads all of a file, and stores nothing.
    pub(super) async fn check(&self, file: &RecordFile) -> Result<Summary> {
        let ((target, config), path) = (self.target(file)?, file.path.clone());
        // The second pass gives the warnings.
        let check =
            move || Summary::of(json_lines::read(fs::open(path)?, target, |_| {})?, &config);
        spawn_blocking(check).await?
    }

    pub(super) async fn load(&self, file: &RecordFile, summary: Summary) -> Result<()> {
        let had_retention = has_own_retention(&self.broker.image(), &file.topic);
        let topic = self.create(file, summary.partitions).await?;
        if file.is_listed_without_retention
            && let Err(error) = self.keep_for_ever(&file.topic).await
        {
            // The broker's principal may lack AlterConfigs, which creating and filling the topic do not need.
            let name = &file.topic;
            tracing::warn!("cannot set {RETENTION}={FOR_EVER} for the topic {name}: {error:#}");
        }
        if !had_retention && has_own_retention(&self.broker.image(), &file.topic) {
            self.warn_of_overridden_retention(&file.topic);
        }

        let marker = self.marker(&topic)?;
        let (path, fingerprint) = (
            marker.clone(),
            format!("{} {}\n", summary.checksum, topic.partitions.len()),
        );
        let has_changed = spawn_blocking(move || begin(&path, &fingerprint)).await?;
        let has_changed =
            has_changed.with_context(|| format!("cannot write {}", marker.display()))?;
        let (name, path) = (&file.topic, file.path.display());
        match self.copy(file, &topic, has_changed).await {
            Ok(()) => tracing::info!(
                records = summary.records,
                "loaded {path} into the topic {name}"
            ),
            // Only a broker that runs lets the user delete the topic. The marker stays, and so does this message.
            Err(error) if error.is::<Diverged>() => {
                tracing::error!(
                    "the topic {name} may have only a part of {path}: {Diverged}. To load it again, delete the topic \
                     and restart; to keep it as it is, delete {}",
                    marker.display()
                );
                return Ok(());
            }
            Err(error) => return Err(error),
        }
        let path = file.path.clone();
        let finish = move || {
            fs::write(receipt_of(&marker), checksum(&path)?)?;
            fs::remove_file(marker)
        };
        Ok(spawn_blocking(finish).await??)
    }

    async fn copy(&self, file: &RecordFile, topic: &TopicImage, has_changed: bool) -> Result<()> {
        let ((mut target, config), path) = (self.target(file)?, file.path.clone());
        // The drill passes on the lines that have the setting's name.
        let source = format!("{INITIAL_RECORDS}: {}", path.display());
        let prefix = source.clone();
        target.inform = Some(Arc::new(move |notice| tracing::info!("{prefix}: {notice}")));
        let open = move || {
            let input = fs::open(&path)?;
            json_lines::read(input, target, move |warning| {
                tracing::warn!("{source}: {warning}")
            })
        };
        let mut entries: Entries = Box::new(spawn_blocking(open).await??);
        let mut partitions = BTreeMap::new();
        loop {
            let chunk;
            (chunk, entries) = spawn_blocking(move || next_chunk(entries)).await??;
            if chunk.is_empty() {
                return Ok(());
            }
            for entry in chunk {
                let index = match (entry.partition, &entry.key) {
                    (Some(index), _) => index as i32,
                    (None, Some(key)) => partition_of_key(key, topic.partitions.len()) as i32,
                    (None, None) => 0,
                };
                let progress = partitions
                    .entry(index)
                    .or_insert_with(|| Progress::new(has_changed));
                progress.pending.push_back(entry);
            }
            let mut writes = Vec::new();
            for (index, progress) in &mut partitions {
                writes.push(
                    self.partition(topic, *index)
                        .write(progress, config.max_message_bytes),
                );
                if writes.len() == PARTITIONS_AT_ONCE {
                    try_join_all(std::mem::take(&mut writes)).await?;
                }
            }
            try_join_all(writes).await?;
            partitions
                .values_mut()
                .for_each(|it| it.pending.shrink_to_fit());
        }
    }

    /// The topic, which is created with at least `partitions` if it is missing.
    async fn create(&self, file: &RecordFile, partitions: u32) -> Result<Arc<TopicImage>> {
        let config = &self.broker.config;
        let partitions = config.current().num_partitions.max(partitions.try_into()?);
        let listed = config
            .static_config()
            .initial_topics()
            .iter()
            .find(|it| it.name == file.topic);
        let mut wanted = InitialTopic::required(&file.topic, partitions, listed);
        let retention = wanted.settings.entry(RETENTION.to_owned());
        retention.or_insert_with(|| FOR_EVER.to_owned());
        let wanted = [wanted];
        let mut patience = Patience::begin(self.broker);
        loop {
            match create_topics(self.broker, &wanted).await {
                Ok(()) => return self.topic(file).context("the topic has been deleted"),
                Err(NotCreated::TooFewBrokers(text)) => {
                    patience.bear(Unavailable(text).into()).await?
                }
                Err(NotCreated::Refused(text)) => bail!(text),
            }
        }
    }

    /// Warns if the user has set a retention for the broker, which the load has turned off for this topic.
    fn warn_of_overridden_retention(&self, name: &str) {
        let config = self.broker.config.current();
        if let Some(millis) = config
            .topic_defaults
            .get(RETENTION)
            .filter(|millis| *millis != FOR_EVER)
        {
            tracing::warn!(
                "{INITIAL_RECORDS}: the topic {name} gets {RETENTION}={FOR_EVER} to keep its file's records, so the \
                 broker's retention of {millis} ms does not apply to it. To keep that retention, create it with \
                 --topic {name}:{RETENTION}={millis}, or now run `highwater configs --bootstrap-server HOST:PORT \
                 --alter --topic {name} --delete-config {RETENTION}`"
            );
        }
    }

    /// Turns off the retention by time, unless the topic has its own. A topic of `create.topics` is created before the
    /// load, possibly by a broker that does not know of the file.
    async fn keep_for_ever(&self, name: &str) -> Result<()> {
        let is_set = |image: &ClusterImage| has_own_retention(image, name);
        if is_set(&self.broker.image()) {
            return Ok(());
        }
        let change = altered_resource(
            ResourceType::Topic.id(),
            name,
            [(RETENTION, Some(FOR_EVER))],
        );
        let (controller, request) = (&self.broker.controller, alter_configs(vec![change]));
        let response = self
            .client
            .call(controller.broker_id(), ALTER_CONFIGS_VERSION, request);
        for result in response.await.map_err(anyhow::Error::msg)?.responses {
            ensure!(result.error_code == 0, error_text(result.error_code));
        }
        let arrival = timeout(METADATA_TIMEOUT, controller.publisher().wait_for(is_set)).await;
        arrival
            .map(drop)
            .context("the change does not arrive in this broker's metadata")
    }

    /// What the lines are read for. A topic that is missing will have any partition that they name.
    fn target(&self, file: &RecordFile) -> Result<(Target, LogConfig)> {
        let (image, config) = (self.broker.image(), self.broker.config.current());
        let own = image
            .configs(&ConfigResource::topic(&*file.topic))
            .into_iter()
            .flat_map(|it| it.iter());
        let own = Vec::from_iter(own.map(|(key, value)| (&**key, &**value)));
        let built_in = TOPIC_CONFIG_KEYS
            .iter()
            .filter_map(|key| Some((key.name, key.default?)));
        let defaults = config
            .topic_defaults
            .iter()
            .map(|(key, value)| (*key, &**value));
        let partitions = self
            .topic(file)
            .map_or(u32::MAX, |it| it.partitions.len() as u32);
        let mut target = Target::new(
            &file.topic,
            partitions,
            self.schemas.as_ref().map(|make| make()),
        );
        let has_schemas = self.has_initial_schemas;
        target.loader = json_lines::Loader::Startup { has_schemas };
        target.options = file.options.clone();
        let log = LogConfig::from_overrides(&config.topic_defaults, own.iter().copied())?;
        let settings = built_in.chain(defaults).chain(own);
        target.configure(
            settings.filter(|(key, _)| *key != "retention.ms" || !log.ages_from_arrival),
            clock::now_ms(),
        );
        Ok((target, log))
    }

    fn topic(&self, file: &RecordFile) -> Option<Arc<TopicImage>> {
        self.broker.image().topic(&file.topic).cloned()
    }

    fn partition<'b>(&'b self, topic: &'b TopicImage, index: i32) -> Partition<'b> {
        Partition {
            broker: self.broker,
            client: &self.client,
            topic,
            index,
        }
    }

    fn marker(&self, topic: &TopicImage) -> Result<PathBuf> {
        let config = self.broker.config.current();
        let dir = config.log_dirs.first().context("log.dirs is empty")?;
        Ok(dir.join(format!(".initial-records-{}", topic.id)))
    }
}

fn has_own_retention(image: &ClusterImage, topic: &str) -> bool {
    let own = image.topic_configs(topic);
    own.is_some_and(|configs| configs.contains_key(RETENTION))
}

type Entries = Box<dyn Iterator<Item = Result<Entry>> + Send>;

fn next_chunk(mut entries: Entries) -> Result<(Vec<Entry>, Entries)> {
    let (mut chunk, mut bytes) = (Vec::new(), 0);
    while bytes < CHUNK_BYTES
        && let Some(entry) = entries.next().transpose()?
    {
        bytes += entry.max_bytes();
        chunk.push(entry);
    }
    Ok((chunk, entries))
}

/// Holds the checksum of the file after a load. Only messages depend on it, so it is not synced.
fn receipt_of(marker: &Path) -> PathBuf {
    marker.with_extension("done")
}

/// Of the file's bytes, which unlike its records do not depend on the registry.
fn checksum(path: &Path) -> std::io::Result<String> {
    let mut reader = crc32c::Crc32cReader::new(fs::open(path)?);
    #[allow(clippy::disallowed_methods, reason = "it writes no file")]
    std::io::copy(&mut reader, &mut std::io::sink())?;
    Ok(reader.crc32c().to_string())
}

/// Writes the marker unless it exists. Returns whether an earlier load began with another fingerprint.
fn begin(marker: &Path, fingerprint: &str) -> std::io::Result<bool> {
    match fs::create_new(marker) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            Ok(fs::read(marker)? != fingerprint.as_bytes())
        }
        file => {
            let file = file?;
            fs::write_all(&file, fingerprint.as_bytes())?;
            fs::sync_all(&file)?;
            marker.parent().map_or(Ok(()), fs::sync_dir)?;
            Ok(false)
        }
    }
}
