//! The HTTP port of a broker: the console, `/metrics`, and the probes `/health`, `/ready` and `/caught-up`.
//!
//! It is off unless `http.listeners` is set.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_host::task;
use hyper::body::Incoming;
use hyper::header::{ALLOW, HeaderValue, RETRY_AFTER};
use hyper::{Method, Request, Response, StatusCode};
use tokio::sync::{Mutex, Semaphore};
use tokio::time::timeout;

use super::rows::Rows;
use super::scrape_format::ScrapeFormat;
use super::{Body, Handler, ResponseBudget, events, page, text};

/// Well below the 10 s for which Prometheus waits.
const MAX_WAIT_FOR_SCRAPES: Duration = Duration::from_secs(3);
/// Pages that may be watched at the same time: half of the connections stay for monitoring.
const MAX_WATCHERS: usize = 8;
/// How often a watched page is looked at.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// Time for the broker to say that it is healthy.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(5);
/// Seconds after which a watcher who was refused may come again.
const RETRY_AFTER_SECONDS: &str = "10";
pub const PARTITIONS_PER_PAGE: usize = 50;

/// Writes all metrics as OpenMetrics text, on a thread that may block.
pub type WriteMetrics = Box<dyn FnOnce() -> Result<String, std::fmt::Error> + Send>;

/// What the pages are made of.
pub trait Pages: Send + Sync + 'static {
    /// Gathers what has to be asked of other nodes, and returns what writes the metrics.
    fn scrape(self: Arc<Self>) -> BoxFuture<'static, WriteMetrics>;
    /// Whether the process works; if it does not, a restart may help. The text says what is wrong.
    fn health(&self) -> BoxFuture<'_, Result<(), String>>;
    /// Whether clients are served now. The text says why not.
    fn ready(&self) -> Result<(), String>;
    /// Whether the node is ready and has caught up since its start. The text says why not.
    fn caught_up(&self) -> Result<(), String>;
    /// What the console shows now.
    fn console(&self, query: &ConsoleQuery) -> BoxFuture<'_, Rows>;
    /// What answers the calls that the console's pages make below `/console/`. There is no console until the node has
    /// started; the text says what it waits for.
    fn console_calls(&self) -> Result<&dyn Handler, String>;
    /// `http.max.response.bytes`.
    fn max_response_bytes(&self) -> usize;
    /// Whether the node's state has left little memory for anything else.
    fn is_short_of_memory(&self) -> bool;
}

/// What a watcher of the console wants to see.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConsoleQuery {
    /// Only topics whose name contains this; empty for all.
    pub topic: String,
    /// How many partitions are on the pages before this one.
    pub skip: usize,
    /// Internal topics too.
    pub internal: bool,
}

impl ConsoleQuery {
    /// Reads the query of a URL; what is unknown or cannot be read is as if it were not there.
    fn parse(query: &str) -> Self {
        let mut parsed = ConsoleQuery::default();
        for (key, value) in page::query_pairs(query) {
            match key.as_str() {
                "topic" => parsed.topic = value,
                "skip" => parsed.skip = value.parse().unwrap_or(0),
                "internal" => parsed.internal = value == "1",
                _ => {}
            }
        }
        parsed
    }
}

/// Answers the requests that come to a broker's HTTP port.
pub struct BrokerSite {
    pages: Arc<dyn Pages>,
    watchers: Arc<Semaphore>,
    /// The size of a scrape is known only when it is written, so one is written at a time. Scrapes have a budget of their
    /// own, so that a slow download does not blind the monitoring.
    writing: Arc<Mutex<ResponseBudget>>,
}

impl BrokerSite {
    pub fn new(pages: Arc<dyn Pages>) -> Arc<Self> {
        let scrapes = ResponseBudget::new(pages.max_response_bytes() / 4);
        Arc::new(BrokerSite {
            pages,
            watchers: Arc::new(Semaphore::new(MAX_WATCHERS)),
            writing: Arc::new(Mutex::new(scrapes)),
        })
    }

    fn watch(&self, query: &str) -> Response<Body> {
        let Ok(permit) = Arc::clone(&self.watchers).try_acquire_owned() else {
            let mut refused = text(
                StatusCode::SERVICE_UNAVAILABLE,
                "too many console pages are already open\n",
            );
            let retry_after = HeaderValue::from_static(RETRY_AFTER_SECONDS);
            refused.headers_mut().insert(RETRY_AFTER, retry_after);
            return refused;
        };
        let pages = Arc::clone(&self.pages);
        let query = ConsoleQuery::parse(query);
        events::stream(WATCH_INTERVAL, permit, move || {
            let (pages, query) = (Arc::clone(&pages), query.clone());
            async move { pages.console(&query).await }
        })
    }
}

impl Handler for BrokerSite {
    fn is_for_programs(&self, path: &str) -> bool {
        path == "/metrics" || self.is_open(path)
    }

    fn is_open(&self, path: &str) -> bool {
        matches!(path, "/health" | "/ready" | "/caught-up")
    }

    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        let path = request.uri().path();
        if !self.is_for_programs(path) {
            match self.pages.console_calls() {
                // The stored metadata may be long out of date, and ACLs with them.
                Err(reason) => return Box::pin(std::future::ready(status(Err(reason), ""))),
                Ok(calls) if path.starts_with("/console/") => return calls.handle(request),
                Ok(_) => {}
            }
        }
        let is_read = request.method() == Method::GET || request.method() == Method::HEAD;
        if !is_read {
            let mut response = text(
                StatusCode::METHOD_NOT_ALLOWED,
                "this path requires the GET method\n",
            );
            let allowed = HeaderValue::from_static("GET, HEAD");
            response.headers_mut().insert(ALLOW, allowed);
            return Box::pin(std::future::ready(response));
        }
        let pages = Arc::clone(&self.pages);
        match request.uri().path() {
            "/" => Box::pin(std::future::ready(page::html(page::CONSOLE))),
            "/events" if request.method() == Method::GET => {
                let watched = self.watch(request.uri().query().unwrap_or_default());
                Box::pin(std::future::ready(watched))
            }
            "/metrics" => Box::pin(metrics(
                pages,
                Arc::clone(&self.writing),
                ScrapeFormat::of(request.headers()),
            )),
            "/health" => Box::pin(async move {
                match timeout(HEALTH_TIMEOUT, pages.health()).await {
                    Ok(health) => status(health, "healthy\n"),
                    Err(_) => status(Err("no answer in time".to_owned()), ""),
                }
            }),
            "/ready" => Box::pin(std::future::ready(status(pages.ready(), "ready\n"))),
            "/caught-up" => Box::pin(std::future::ready(status(pages.caught_up(), "caught up\n"))),
            _ => Box::pin(std::future::ready(text(
                StatusCode::NOT_FOUND,
                "not found; this port serves /, /metrics, /health, /ready and /caught-up\n",
            ))),
        }
    }
}

/// Writes the metrics on a thread that may block: with many partitions it takes a while.
async fn metrics(
    pages: Arc<dyn Pages>,
    writing: Arc<Mutex<ResponseBudget>>,
    format: ScrapeFormat,
) -> Response<Body> {
    let (write, turn) = if pages.is_short_of_memory() {
        // Nothing is gathered until the earlier scrapes have been sent, unless their client does not read.
        let turn = writing.lock_owned().await;
        drop(tokio::time::timeout(MAX_WAIT_FOR_SCRAPES, turn.reserve(usize::MAX)).await);
        (pages.scrape().await, turn)
    } else {
        (pages.scrape().await, writing.lock_owned().await)
    };
    let encode = move || format.encode(write().map_err(std::io::Error::other)?);
    match task::spawn_blocking(move || (encode(), turn)).await {
        Ok((Ok(body), budget)) => {
            let mut response = text(StatusCode::OK, budget.hold(body).await);
            format.describe(response.headers_mut());
            response
        }
        Ok((Err(_), _)) | Err(_) => {
            tracing::error!("cannot encode the metrics for a scrape");
            text(
                StatusCode::INTERNAL_SERVER_ERROR,
                "the metrics cannot be encoded\n",
            )
        }
    }
}

fn status(result: Result<(), String>, fine: &'static str) -> Response<Body> {
    match result {
        Ok(()) => text(StatusCode::OK, fine),
        Err(reason) => text(StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_pages::TestPages;

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_short_of_memory_holds_one_scrape_at_a_time() {
        for is_short_of_memory in [false, true] {
            let pages = Arc::new(TestPages {
                // Half of the scrapes' budget.
                metrics: Some("x".repeat(1 << 20)),
                is_short_of_memory,
                ..TestPages::default()
            });
            let writing = Arc::new(Mutex::new(ResponseBudget::new(2 << 20)));
            let scrape = || {
                let format = ScrapeFormat::of(&hyper::HeaderMap::new());
                tokio::time::timeout(
                    Duration::from_secs(1),
                    metrics(pages.clone(), writing.clone(), format),
                )
            };
            let unsent = scrape().await.unwrap();
            assert_eq!(scrape().await.is_err(), is_short_of_memory);
            drop(unsent);
            assert_eq!(scrape().await.unwrap().status(), StatusCode::OK);
        }
    }

    #[test]
    fn a_query_is_read_and_what_is_no_query_is_the_first_page() {
        let wanted = ConsoleQuery {
            topic: "a b&c".to_owned(),
            skip: 50,
            internal: true,
        };
        assert_eq!(
            ConsoleQuery::parse("topic=a+b%26c&skip=50&internal=1&x"),
            wanted
        );
        assert_eq!(
            ConsoleQuery::parse("skip=-1&internal=yes&%zz=%"),
            ConsoleQuery::default()
        );
    }
}
