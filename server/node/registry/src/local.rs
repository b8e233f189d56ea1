//! The registry as its own node calls it: without HTTP, a login or ACLs.

use std::sync::{Arc, Weak};

use futures_util::future::BoxFuture;
use highwater_contents::json_lines::Schemas;
use highwater_subjects::files::{CallError, Error, Options, Registry, SchemaFiles};
use highwater_subjects::{Call, Code, Subjects};
use parking_lot::Mutex;

use crate::failure::{ApiError, Deadline};
use crate::http::Shared;

/// Weak, so that it does not keep its broker alive.
#[derive(Debug, Clone)]
pub struct LocalRegistry(pub(crate) Weak<Shared>);

impl LocalRegistry {
    pub fn log_warnings(files: &SchemaFiles) {
        for warning in &files.warnings {
            tracing::warn!("initial.schemas: {warning}");
        }
    }

    /// As [`for_lines`](Self::for_lines) after [`register`](Self::register), but without storing anything.
    pub async fn preview(
        &self,
        files: &SchemaFiles,
    ) -> Result<impl Fn() -> Box<dyn Schemas> + use<>, CallError> {
        let preview = Preview {
            local: self,
            subjects: Mutex::new(self.subjects().await?),
        };
        let registered = files.register(&preview, startup_options(), |_| {}).await;
        registered.map_err(|error| CallError {
            error_code: None,
            message: error.to_string(),
        })?;
        Ok(for_lines(preview.subjects.into_inner()))
    }

    /// Registers the schemas of `initial.schemas`, and logs each. Unless they `are_needed` now, it only logs what
    /// an existing registry refuses: only a broker that runs lets the user change a subject, and after an outage, the
    /// other brokers may be started only once this one is ready.
    pub async fn register(&self, files: &SchemaFiles, are_needed: bool) -> Result<(), Error> {
        let has_topic = self
            .shared()
            .is_ok_and(|it| it.registry.topic.id().is_some());
        match files
            .register(self, startup_options(), |outcome| {
                tracing::info!("{outcome}")
            })
            .await
        {
            Err(error) if has_topic && !are_needed => {
                tracing::error!("continuing startup without registering initial.schemas: {error}");
                Ok(())
            }
            registered => registered,
        }
    }

    /// Gives each reader of JSON lines the same schemas: those that have been acknowledged by now.
    pub async fn for_lines(&self) -> Result<impl Fn() -> Box<dyn Schemas> + use<>, CallError> {
        Ok(for_lines(self.subjects().await?))
    }

    async fn subjects(&self) -> Result<Subjects, CallError> {
        let snapshot = self
            .shared()?
            .registry
            .current(&mut Deadline::begin())
            .await?;
        Ok(snapshot.subjects.clone())
    }

    fn shared(&self) -> Result<Arc<Shared>, ApiError> {
        self.0
            .upgrade()
            .ok_or_else(|| ApiError::new(Code::StoreFailed, "The broker is stopping"))
    }
}

impl Registry for LocalRegistry {
    fn call<'a>(
        &'a self,
        method: &'a str,
        target: &'a str,
        body: String,
    ) -> BoxFuture<'a, Result<String, CallError>> {
        Box::pin(async move {
            let call = Arc::new(parse(method, target, body)?);
            let shared = self.shared()?;
            match shared.registry.answer(&call, &Deadline::begin()).await? {
                Some(body) => Ok(body),
                None => Ok(shared.writer.write(&call).await?),
            }
        })
    }
}

/// A copy of the registry for one caller, whose changes stay in memory.
struct Preview<'a> {
    local: &'a LocalRegistry,
    subjects: Mutex<Subjects>,
}

impl Registry for Preview<'_> {
    fn call<'a>(
        &'a self,
        method: &'a str,
        target: &'a str,
        body: String,
    ) -> BoxFuture<'a, Result<String, CallError>> {
        Box::pin(async move {
            let (shared, call) = (self.local.shared()?, parse(method, target, body)?);
            let before = self.subjects.lock().clone();
            let decision = shared.registry.decide_on(before, call).await?;
            *self.subjects.lock() = decision.after;
            Ok(decision.body)
        })
    }
}

fn parse(method: &str, target: &str, body: String) -> Result<Call, ApiError> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    Ok(Call::parse(method, path, query, body.into())?)
}

fn startup_options() -> Options {
    Options {
        keeps_deleted: true,
        ..Options::default()
    }
}

fn for_lines(subjects: Subjects) -> impl Fn() -> Box<dyn Schemas> {
    move || highwater_subjects::files::json_lines::schemas(subjects.clone())
}

impl From<ApiError> for CallError {
    fn from(error: ApiError) -> Self {
        Self {
            error_code: Some(error.code as u32),
            message: error.message,
        }
    }
}
