//! Loads the files of `initial.schemas` and `initial.records` before a node is ready.
//!
//! No schema or record is stored until all files have been checked, so a mistake leaves nothing behind that its
//! correction would conflict with.
//!
//! Registering a schema twice changes nothing. For records, three rules make a load happen once:
//!
//! - It begins only on a topic that has never had a record.
//! - Every batch is a conditional append. If the log has grown, the broker reads it, and drops the records that it
//!   finds there (`progress`). So any number of brokers can load a file at once, and a lost response does no harm.
//! - A marker file in the data directory exists while the broker loads. After a crash, it therefore runs the load
//!   again, which by the second rule appends only the rest.
//!
//! A transaction would be simpler, but most consumers also read the records of an aborted one.

mod file;
mod load;
mod partition;
mod progress;

use std::sync::Arc;

use anyhow::{Result, anyhow, ensure};
use highwater_broker::broker::Broker;
use highwater_config::{DynamicConfig, INITIAL_RECORDS, INITIAL_SCHEMAS, REGISTRY_LISTENERS};

use self::file::{RecordFile, Summary};
use self::load::Loader;
use crate::{LocalRegistry, SchemaFiles};

/// The schemas and the files of records that a broker's settings name.
#[derive(Default)]
pub struct InitialData {
    schemas: Option<SchemaFiles>,
    records: Vec<RecordFile>,
}

impl InitialData {
    /// Reads the schemas, and finds the files of records. A node that is only a controller has none.
    ///
    /// # Errors
    /// When a file is missing, or a schema is invalid.
    pub fn read(config: &DynamicConfig) -> Result<Self> {
        let (given, mut data) = (config.static_config(), Self::default());
        if !config.current().quorum.roles.broker {
            return Ok(data);
        }
        let paths = given.initial_schemas();
        if !paths.is_empty() {
            ensure!(
                !config.current().schema_registry.listeners.is_empty(),
                "{INITIAL_SCHEMAS} needs the schema registry: set {REGISTRY_LISTENERS}, or pass --schema-registry"
            );
            data.schemas =
                Some(SchemaFiles::read(&paths, &[], None).map_err(of_key(INITIAL_SCHEMAS))?);
        }
        data.records = RecordFile::list(given, &paths).map_err(of_key(INITIAL_RECORDS))?;
        Ok(data)
    }

    /// Whether there is nothing to load.
    pub(crate) fn is_empty(&self) -> bool {
        self.schemas.is_none() && self.records.is_empty()
    }

    /// Must run inside the broker's runtime.
    ///
    /// # Errors
    /// When a schema or a record is refused, or a topic stays unavailable during its load.
    pub async fn load(&self, broker: &Arc<Broker>, registry: Option<&LocalRegistry>) -> Result<()> {
        if self.is_empty() {
            return Ok(());
        }
        let mut loader = Loader::new(broker, self.schemas.is_some());
        // First of all, since clients can already write.
        let mut due = Vec::new();
        for file in &self.records {
            if loader.is_due(file).await.map_err(|it| file.failure(&it))? {
                due.push(file);
            }
        }
        if let Some(schemas) = &self.schemas {
            LocalRegistry::log_warnings(schemas);
        }
        let summaries = Box::pin(self.check(&due, &mut loader, registry)).await?;
        if let Some((schemas, registry)) = self.schemas.as_ref().zip(registry) {
            registry
                .register(schemas, !due.is_empty())
                .await
                .map_err(of_key(INITIAL_SCHEMAS))?;
        }
        if let Some(registry) = registry.filter(|_| !due.is_empty()) {
            loader.schemas = Some(Box::new(
                registry
                    .for_lines()
                    .await
                    .map_err(of_key(INITIAL_RECORDS))?,
            ));
        }
        for (file, summary) in due.into_iter().zip(summaries) {
            Box::pin(loader.load(file, summary))
                .await
                .map_err(|it| file.failure(&it))?;
        }
        Ok(())
    }

    /// Checks the files that are `due` against the schemas that the registry is going to have.
    async fn check(
        &self,
        due: &[&RecordFile],
        loader: &mut Loader<'_>,
        registry: Option<&LocalRegistry>,
    ) -> Result<Vec<Summary>> {
        if let Some(registry) = registry.filter(|_| !due.is_empty()) {
            loader.schemas = Some(match &self.schemas {
                Some(files) => Box::new(
                    registry
                        .preview(files)
                        .await
                        .map_err(of_key(INITIAL_SCHEMAS))?,
                ),
                None => Box::new(
                    registry
                        .for_lines()
                        .await
                        .map_err(of_key(INITIAL_RECORDS))?,
                ),
            });
        }
        let mut summaries = Vec::new();
        for file in due {
            let summary = loader.check(file).await;
            summaries.push(summary.map_err(|cause| file.failure(&cause))?);
        }
        Ok(summaries)
    }
}

fn of_key<E: Into<anyhow::Error>>(key: &str) -> impl Fn(E) -> anyhow::Error {
    move |error| anyhow!("{key}: {:#}", error.into())
}
