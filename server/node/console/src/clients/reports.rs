//! Asks all brokers for their reports, and shares the answers among the calls of the next moments.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_diagnosis::{Query, Report, transport};
use highwater_doctor::{Scope, follow_up};
use highwater_host::{clock, task};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::Shared;
use crate::caller::Caller;
use crate::failure::{Failure, Result};
use crate::health::Health;

const LIFETIME: Duration = Duration::from_secs(2);
/// A page makes at most two different queries.
const MAX_KEPT: usize = 2;

/// The answers to the latest queries. The lock lets one query run at a time, which bounds their memory.
pub(crate) type LastReports = Mutex<VecDeque<(Query, Instant, Arc<Reports>)>>;

#[derive(Clone, Default)]
pub(crate) struct Reports {
    pub(crate) reports: Vec<Report>,
    /// Why some brokers have given none.
    pub(super) problems: Vec<String>,
}

/// The reports as the node itself gets them, without regard to the console's principal.
async fn unrestricted(console: &Shared, query: Query) -> Arc<Reports> {
    let node = &Caller::for_reports(console);
    let mut last = console.reports.lock().await;
    last.retain(|(_, at, _)| at.elapsed() < LIFETIME);
    if let Some((.., reports)) = last.iter().find(|(asked, ..)| *asked == query) {
        return Arc::clone(reports);
    }
    last.truncate(MAX_KEPT - 1);
    let health = Health::of(node).await;
    let mut all = ask(node, &health, &query).await;
    // Every page polls the findings of all clients, which is not worth reading from the logs.
    if query.group.is_some() || query.topic.is_some() {
        add_stored(node, &health, &query, &mut all).await;
    }
    let all = Arc::new(all);
    last.push_front((query, clock::now(), Arc::clone(&all)));
    all
}

/// Adds the records at which groups stand.
async fn add_stored(node: &Caller<'_>, health: &Health, query: &Query, all: &mut Reports) {
    let scope = Scope {
        group: query.group.clone(),
        topic: query.topic.clone(),
    };
    let reports = all.reports.clone();
    let second = match task::spawn_blocking(move || follow_up(&reports, &scope)).await {
        Ok(Some(query)) => ask(node, health, &query).await,
        Ok(None) => return,
        Err(error) => return all.problems.push(error.to_string()),
    };
    if let Some(first) = all.reports.first_mut() {
        first
            .stored
            .extend(second.reports.into_iter().flat_map(|report| report.stored));
    }
    if all.problems.is_empty() {
        all.problems = second.problems;
    }
}

/// The reports of the active brokers. The first carries those of the others that run.
pub(crate) async fn ask(node: &Caller<'_>, health: &Health, query: &Query) -> Reports {
    let answers = node.image.brokers().keys().map(async |&broker| {
        if let Some(reason) = health.no_answer(broker) {
            return Err(Failure::unavailable(reason));
        }
        let response = node.call(broker, transport::request(query)).await?;
        transport::report_of(&response)
            .map_err(|reason| Failure::unavailable(format!("Broker {broker}: {reason}.")))
    });
    let mut all = Reports::default();
    let mut fenced = Vec::new();
    for (answer, broker) in join_all(answers)
        .await
        .into_iter()
        .zip(node.image.brokers().values())
    {
        match (answer, broker.is_active()) {
            (Ok(report), true) => all.reports.push(report),
            (Ok(report), false) => fenced.push(report),
            (Err(failure), true) => all.problems.push(failure.text),
            (Err(_), false) => {}
        }
    }
    if let Some(first) = all.reports.first_mut() {
        first.fenced = fenced;
    }
    all.problems.dedup();
    all
}

/// The reports, without what the caller may not describe.
pub(super) async fn visible(caller: &Caller<'_>, query: Query) -> Reports {
    let mut all = Arc::unwrap_or_clone(unrestricted(caller.console, query.clone()).await);
    all.reports
        .iter_mut()
        .for_each(|report| caller.restrict(report, &query));
    all
}

/// What `rules` make of the reports, which are restricted for `reader` if there is one. After a flood of errors the rules have
/// much to do, so they run for one call at a time, and not on a network thread.
pub(super) async fn diagnosed<T: Send + 'static>(
    console: &Shared,
    query: Query,
    reader: Option<&Caller<'_>>,
    rules: impl FnOnce(&[Report]) -> T + Send + 'static,
) -> Result<(T, Arc<Reports>)> {
    let turn = Arc::clone(&console.diagnosing).lock_owned().await;
    let all = match reader {
        Some(reader) => Arc::new(visible(reader, query).await),
        None => unrestricted(console, query).await,
    };
    let work = task::spawn_blocking(move || {
        let _turn = turn;
        (rules(&all.reports), all)
    });
    work.await.map_err(Failure::unavailable)
}

impl Reports {
    /// A sentence if the ACLs hide clients.
    pub(super) fn restriction(&self) -> Option<&'static str> {
        let is_restricted = self.reports.iter().any(|report| report.is_restricted);
        is_restricted.then_some(
            "Other users' clients are hidden, because the console lacks Describe on the cluster.",
        )
    }
}
