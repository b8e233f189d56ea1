//! Asks all brokers at the same time, and waits only for those that can still add something.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, bail};
use futures_util::stream::{FuturesUnordered, StreamExt};
use highwater_cluster_client::admin::{Direct, KafkaError};
use highwater_diagnosis::transport::NoReport;
use highwater_diagnosis::{Query, Report, transport};
use highwater_host::clock;
use kafka_protocol::messages::DescribeClusterResponse;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use serde::Serialize;
use tokio::time::timeout_at;

use super::standard;
use crate::doctor::{FENCED_FROM, connection_to, patience_with_fenced};

/// A broker that has given no report, or none that can be read.
#[derive(Debug, Serialize)]
pub(super) struct NoAnswer {
    pub(super) broker: i32,
    pub(super) address: String,
    pub(super) error: String,
}

pub(super) struct Answers {
    /// One of each broker that has answered in time.
    pub(super) reports: Vec<Report>,
    /// The other brokers, unless they are fenced.
    pub(super) not_asked: Vec<NoAnswer>,
    /// The brokers whose own report had to be replaced by the answers to Kafka's requests.
    pub(super) unreadable: Vec<NoAnswer>,
}

pub(super) struct Asker {
    /// By address. Those of all brokers that were ever listed stay, so that a watch outlives its bootstrap broker.
    connections: BTreeMap<String, Arc<Direct>>,
    /// The connections over which brokers have sent their reports, by id.
    answered: BTreeMap<i32, Arc<Direct>>,
    query: Query,
    timeout: Duration,
}

/// The last part says why the report is not the broker's own, if the broker has sent one.
type Answer = Result<(DescribeClusterResponse, Report, Option<NoReport>), KafkaError>;

impl Asker {
    pub(super) fn new(bootstrap: Vec<Direct>, query: Query, timeout: Duration) -> Self {
        let connections = bootstrap
            .into_iter()
            .map(|direct| (direct.address().to_owned(), Arc::new(direct)));
        Self {
            connections: connections.collect(),
            answered: BTreeMap::new(),
            query,
            timeout,
        }
    }

    pub(super) fn connection_to(&self, broker: i32) -> Option<&Direct> {
        self.answered.get(&broker).map(Arc::as_ref)
    }

    pub(super) async fn all(&mut self) -> Result<Answers> {
        let (began, query) = (clock::now(), self.query.clone());
        let ask = |direct| with_connection(direct, &query);
        let mut asked = FuturesUnordered::from_iter(self.connections.values().cloned().map(ask));
        let (mut reports, mut unreadable) = (BTreeMap::new(), BTreeMap::new());
        // For the addresses that have answered or failed, why a broker that advertises one has no report.
        let mut failures = BTreeMap::new();
        // The id of the cluster that has answered first, and after how long.
        let mut first = None;
        // By id, with the address and whether it is fenced.
        let mut brokers = BTreeMap::<i32, (String, bool)>::new();
        loop {
            let awaited = brokers.iter().filter(|(id, (address, _))| {
                !reports.contains_key(*id) && !failures.contains_key(address)
            });
            let wait = match (&first, awaited.map(|(_, (_, is_fenced))| *is_fenced).min()) {
                (None, _) => self.timeout,
                (Some(_), None) => break,
                // The others may be as far away as the first.
                (Some((_, took)), Some(false)) => self.timeout.max(*took * 3),
                (Some((_, took)), Some(true)) => *took + patience_with_fenced(*took),
            };
            let Ok(Some((answer, direct))) = timeout_at(began + wait, asked.next()).await else {
                break;
            };
            let failure = match answer {
                Err(error) => error.message,
                Ok((response, report, flaw)) => {
                    let (id, _) =
                        first.get_or_insert((response.cluster_id.clone(), began.elapsed()));
                    if *id == response.cluster_id {
                        for broker in &response.brokers {
                            let Some(other) = connection_to(&direct, broker) else {
                                continue;
                            };
                            let (id, address) = (broker.broker_id.0, other.address().to_owned());
                            brokers.insert(id, (address.clone(), broker.is_fenced));
                            if id != report.broker && !self.connections.contains_key(&address) {
                                let other =
                                    self.connections.entry(address).or_insert(Arc::new(other));
                                asked.push(ask(Arc::clone(other)));
                            }
                        }
                        if let Some(flaw) = flaw {
                            let entry = NoAnswer {
                                broker: report.broker,
                                address: direct.address().to_owned(),
                                error: flaw.to_string(),
                            };
                            unreadable.insert(report.broker, entry);
                        }
                        self.answered.insert(report.broker, Arc::clone(&direct));
                        reports.insert(report.broker, report);
                    }
                    "another broker answers there".to_owned()
                }
            };
            failures.insert(direct.address().to_owned(), failure);
        }
        if reports.is_empty() {
            let causes = Vec::from_iter(failures.into_values()).join("; ");
            match causes.as_str() {
                "" => bail!(
                    "No broker has answered within {} ms (--timeout-ms).",
                    self.timeout.as_millis()
                ),
                causes => bail!("No broker has answered: {causes}"),
            }
        }
        brokers.retain(|id, (_, is_fenced)| !*is_fenced && !reports.contains_key(id));
        let silent = brokers.into_iter().map(|(broker, (address, _))| NoAnswer {
            broker,
            error: (failures.get(&address).cloned())
                .unwrap_or_else(|| "no answer in time".to_owned()),
            address,
        });
        Ok(Answers {
            not_asked: silent.collect(),
            reports: reports.into_values().collect(),
            unreadable: unreadable.into_values().collect(),
        })
    }
}

async fn with_connection(direct: Arc<Direct>, query: &Query) -> (Answer, Arc<Direct>) {
    (one(&direct, query).await, direct)
}

async fn one(direct: &Direct, query: &Query) -> Answer {
    let request =
        |version| transport::request(query).with_include_fenced_brokers(version >= FENCED_FROM);
    let response = direct.call_unwatched(0..=FENCED_FROM, request).await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    let mut flaw = None;
    // Apache Kafka sends no report, so only its address tells which broker has answered.
    let mut report = transport::report_of(&response).unwrap_or_else(|error| {
        flaw = matches!(error, NoReport::Unreadable(_)).then_some(error);
        let is_asked = |broker: &&DescribeClusterBroker| {
            connection_to(direct, broker).is_some_and(|other| other.address() == direct.address())
        };
        Report {
            broker: response
                .brokers
                .iter()
                .find(is_asked)
                .map_or(-1, |broker| broker.broker_id.0),
            ..Report::default()
        }
    });
    if report.replicas.is_none() {
        let topic = query.replicas.as_ref().and_then(|it| it.topic.as_deref());
        report.replicas = Some(standard::replicas(direct, report.broker, topic).await?);
    }
    Ok((response, report, flaw))
}
