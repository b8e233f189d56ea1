//! The pages of a node that a test plays.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::{Request, Response, StatusCode};
use serde_json::json;

use crate::rows::Rows;
use crate::{Body, ConsoleQuery, Handler, Pages, WriteMetrics, text};

#[derive(Default)]
pub(crate) struct TestPages {
    pub(crate) broken: AtomicBool,
    pub(crate) looks: AtomicU32,
    /// In place of one small metric.
    pub(crate) metrics: Option<String>,
    pub(crate) is_short_of_memory: bool,
}

impl Pages for TestPages {
    fn scrape(self: Arc<Self>) -> BoxFuture<'static, WriteMetrics> {
        let write: WriteMetrics = Box::new(move || {
            if self.broken.load(Ordering::Relaxed) {
                return Err(std::fmt::Error);
            }
            Ok((self.metrics.clone()).unwrap_or_else(|| "metric 1\n# EOF\n".to_owned()))
        });
        Box::pin(async { write })
    }

    fn health(&self) -> BoxFuture<'_, Result<(), String>> {
        let stuck = self.broken.load(Ordering::Relaxed);
        Box::pin(async move {
            if stuck {
                std::future::pending().await
            } else {
                Ok(())
            }
        })
    }

    fn ready(&self) -> Result<(), String> {
        Err("starting".to_owned())
    }

    fn caught_up(&self) -> Result<(), String> {
        self.ready()
    }

    fn console(&self, query: &ConsoleQuery) -> BoxFuture<'_, Rows> {
        // More than the buffers of a connection hold.
        let size = query.skip;
        let look = self.looks.fetch_add(1, Ordering::Relaxed);
        let row = json!({"look": look, "filling": "x".repeat(size)});
        Box::pin(async move { Rows::from([("row".to_owned(), row)]) })
    }

    fn console_calls(&self) -> Result<&dyn Handler, String> {
        Ok(self)
    }

    fn max_response_bytes(&self) -> usize {
        usize::MAX
    }

    fn is_short_of_memory(&self) -> bool {
        self.is_short_of_memory
    }
}

impl Handler for TestPages {
    fn handle(&self, _: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        Box::pin(async { text(StatusCode::NOT_FOUND, "no such call\n") })
    }
}
