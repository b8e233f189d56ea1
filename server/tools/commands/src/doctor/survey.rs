//! Works out from the answers of addresses which brokers have reported, and why the others have not.

use std::collections::BTreeMap;

use highwater_cluster_client::admin::KafkaError;
use highwater_diagnosis::text::{printable, quoted};
use highwater_diagnosis::{About, Report, transport};
use highwater_doctor::{Cause, Finding, Severity, Symptom};
use kafka_protocol::messages::DescribeClusterResponse;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use serde::Serialize;

/// What came back from one address.
pub(super) struct Answer {
    pub(super) address: String,
    pub(super) response: Result<DescribeClusterResponse, KafkaError>,
}

/// A broker without a report.
#[derive(Debug, Serialize)]
pub(super) struct NotAsked {
    /// `None` for a bootstrap address, if none has answered.
    pub(super) broker: Option<i32>,
    pub(super) address: String,
    pub(super) is_fenced: bool,
    pub(super) observed: String,
    pub(super) change: &'static str,
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// One for each broker, however many addresses lead to it.
    pub(super) reports: Vec<Report>,
    /// What the doctor has observed itself.
    pub(super) findings: Vec<Finding>,
    pub(super) not_asked: Vec<NotAsked>,
    pub(super) notes: Vec<String>,
}

const CHECK_ADVERTISED: &str = "Check that the broker runs, and that its advertised.listeners has an address at which this machine reaches it.";

/// The response that says which cluster is examined, and which brokers it has.
pub(super) fn cluster_of(answers: &[Answer]) -> Option<&DescribeClusterResponse> {
    answers
        .iter()
        .find_map(|answer| answer.response.as_ref().ok())
}

/// Why an address gave no report, and what to change.
type Failure = (String, &'static str);

impl Survey {
    pub(super) fn of(answers: &[Answer]) -> Self {
        let cluster = cluster_of(answers);
        let mut survey = Survey::default();
        let mut reports = BTreeMap::new();
        // For each address, the broker that has reported there.
        let mut outcomes: BTreeMap<&str, Result<i32, Failure>> = BTreeMap::new();
        for answer in answers {
            let outcome = report_in(answer, cluster).map(|report| {
                let broker = report.broker;
                reports.entry(broker).or_insert((&answer.address, report));
                broker
            });
            outcomes.insert(&answer.address, outcome);
        }
        let brokers = cluster.map_or(&[][..], |cluster| &cluster.brokers);
        for broker in brokers {
            let (id, address) = (broker.broker_id.0, address_of(broker));
            let (observed, change) = match outcomes.get(&*address) {
                Some(Ok(found)) if *found == id => continue,
                _ if broker.is_fenced => (
                    "it is fenced, so it serves no clients".to_owned(),
                    "Start it, unless it is restarting. If it runs, check that it reaches the controllers.",
                ),
                Some(Ok(other)) => (format!("broker {other} answers there"), CHECK_ADVERTISED),
                Some(Err(failure)) => failure.clone(),
                None => ("the address is invalid".to_owned(), CHECK_ADVERTISED),
            };
            match reports.get(&id) {
                Some(_) if broker.is_fenced => {}
                Some((reached, _)) => survey
                    .findings
                    .push(wrongly_advertised(broker, reached, &observed)),
                None => survey.not_asked.push(NotAsked {
                    broker: Some(id),
                    address,
                    is_fenced: broker.is_fenced,
                    observed,
                    change,
                }),
            }
        }
        outcomes.retain(|address, _| brokers.iter().all(|broker| address_of(broker) != *address));
        let foreign = Vec::from_iter(answers.iter().filter(|answer| {
            let is_foreign = (cluster.zip(answer.response.as_ref().ok()))
                .is_some_and(|(cluster, own)| is_another(cluster, own));
            is_foreign && outcomes.remove(&*answer.address).is_some()
        }));
        if !foreign.is_empty() {
            survey.findings.push(several_clusters(answers, &foreign));
        }
        for (address, outcome) in outcomes {
            let Err((observed, change)) = outcome else {
                continue;
            };
            if brokers.is_empty() {
                let address = address.to_owned();
                survey.not_asked.push(NotAsked {
                    broker: None,
                    address,
                    is_fenced: false,
                    observed,
                    change,
                });
            } else if !reports.is_empty() {
                survey.notes.push(format!(
                    "The bootstrap address {address} gave no report: {observed}"
                ));
            }
        }
        survey.reports = reports.into_values().map(|(_, report)| report).collect();
        survey
    }

    /// Adds the answers to the second query.
    pub(super) fn add_stored(&mut self, answers: &[Answer]) {
        for answer in answers {
            match report_in(answer, cluster_of(answers)) {
                Ok(second) => {
                    if let Some(first) = self
                        .reports
                        .iter_mut()
                        .find(|first| first.broker == second.broker)
                    {
                        first.stored = second.stored;
                    }
                }
                Err((reason, _)) => self.notes.push(format!(
                    "{} did not describe its records: {reason}",
                    answer.address
                )),
            }
        }
    }
}

fn address_of(broker: &DescribeClusterBroker) -> String {
    format!("{}:{}", broker.host, broker.port)
}

fn report_in(
    answer: &Answer,
    cluster: Option<&DescribeClusterResponse>,
) -> Result<Report, Failure> {
    let response = answer.response.as_ref();
    let response =
        response.map_err(|error| (error.message.clone(), remedy(error, cluster.is_some())))?;
    if cluster.is_some_and(|cluster| is_another(cluster, response)) {
        return Err((
            "a broker of another cluster answers there".to_owned(),
            CHECK_ADVERTISED,
        ));
    }
    transport::report_of(response)
        .map_err(|error| (error.to_string(), "Read that broker's log instead."))
}

/// What to change when the doctor's own connection fails.
fn remedy(error: &KafkaError, has_reached_cluster: bool) -> &'static str {
    match error.class {
        "SslAuthenticationException" => {
            "Pass the listener's security.protocol and ssl.* settings with -F or -X."
        }
        "SaslAuthenticationException" => {
            "Pass security.protocol, sasl.mechanism and sasl.jaas.config with -F or -X, and check the user and the password."
        }
        "UnsupportedSaslMechanismException" => {
            "Set sasl.mechanism to one that the listener has enabled."
        }
        "IllegalSaslStateException" => {
            "The listener expects no login: set security.protocol to PLAINTEXT or SSL."
        }
        _ if has_reached_cluster => CHECK_ADVERTISED,
        _ => {
            "Check that -b is the address of a running broker, and that security.protocol fits its listener."
        }
    }
}

fn wrongly_advertised(broker: &DescribeClusterBroker, reached: &str, failure: &str) -> Finding {
    Finding {
        severity: Severity::Problem,
        symptom: Symptom::NoConnection,
        cause: Cause::NeverArrives,
        about: About::default(),
        who: format!("clients of broker {} on this machine", broker.broker_id.0),
        observed: format!(
            "This command reached {reached}, which advertises {}, but {}.",
            printable(&address_of(broker)),
            printable(failure.trim_end_matches('.'))
        ),
        change: format!(
            "Set the broker's advertised.listeners to an address that its clients can reach, such as {reached}."
        ),
        age_ms: 0,
        parts: Default::default(),
    }
}

/// Clusters in containers may all have the default id, so one also counts as another if it has none of the brokers.
fn is_another(cluster: &DescribeClusterResponse, response: &DescribeClusterResponse) -> bool {
    let is_known = |broker: &DescribeClusterBroker| {
        (cluster.brokers.iter()).any(|known| known.broker_id == broker.broker_id)
    };
    let shares_none = !cluster.brokers.is_empty()
        && !response.brokers.is_empty()
        && !response.brokers.iter().any(is_known);
    cluster.cluster_id != response.cluster_id || shares_none
}

/// `foreign` are the bootstrap addresses that lead elsewhere than the first of `answers`.
fn several_clusters(answers: &[Answer], foreign: &[&Answer]) -> Finding {
    let first = answers.iter().find(|answer| answer.response.is_ok());
    let places = first
        .into_iter()
        .chain(foreign.iter().copied())
        .filter_map(|answer| {
            let response = answer.response.as_ref().ok()?;
            let ids = Vec::from_iter(response.brokers.iter().map(|broker| broker.broker_id.0));
            Some(format!(
                "{} is in the cluster {} with the brokers {ids:?}",
                answer.address,
                quoted(&response.cluster_id)
            ))
        });
    Finding {
        severity: Severity::Problem,
        symptom: Symptom::NoRecords,
        cause: Cause::SeveralClusters,
        about: About::default(),
        who: "clients with these bootstrap addresses".to_owned(),
        observed: format!(
            "{}. A client uses whichever answers first, and does not see the records of the others. Only the first was examined.",
            Vec::from_iter(places).join("; ")
        ),
        change: "List the brokers of one cluster. Nodes that are meant to be one need the same controller.quorum.voters \
                 and the same cluster id from their first start."
            .to_owned(),
        age_ms: 0,
        parts: Default::default(),
    }
}

#[cfg(test)]
mod tests {
    use highwater_wire::strings::text;

    use super::*;

    /// An answer of a cluster whose brokers 1 and 2 advertise `a:1` and `a:2`.
    fn answer(address: &str, cluster: &str, reporter: Option<i32>) -> Answer {
        let brokers = [1, 2].map(|id| {
            DescribeClusterBroker::default()
                .with_broker_id(id.into())
                .with_host(text("a"))
                .with_port(id)
        });
        let mut response = DescribeClusterResponse::default()
            .with_cluster_id(text(cluster))
            .with_brokers(brokers.into());
        if let Some(broker) = reporter {
            transport::attach(
                &Report {
                    broker,
                    ..Report::default()
                },
                &mut response,
            )
            .unwrap();
        }
        Answer {
            address: address.to_owned(),
            response: Ok(response),
        }
    }

    #[test]
    fn a_broker_with_two_addresses_counts_once() {
        let answers = [("alias:1", 1), ("a:1", 1), ("a:2", 2)];
        let survey = Survey::of(&answers.map(|(address, id)| answer(address, "c", Some(id))));
        assert_eq!(survey.reports.len(), 2);
        assert!(
            survey.findings.is_empty() && survey.not_asked.is_empty() && survey.notes.is_empty()
        );
    }

    #[test]
    fn bootstrap_addresses_of_different_clusters_are_a_problem() {
        let mut same_id = answer("b:1", "c", Some(7));
        same_id.response.as_mut().unwrap().brokers =
            vec![DescribeClusterBroker::default().with_broker_id(7.into())];
        for other in [answer("b:1", "other", Some(1)), same_id] {
            let survey = Survey::of(&[
                answer("a:1", "c", Some(1)),
                answer("a:2", "c", Some(2)),
                other,
            ]);
            assert_eq!(
                (survey.findings[0].cause, survey.reports.len()),
                (Cause::SeveralClusters, 2)
            );
            assert!(survey.findings[0].observed.contains("b:1 is in") && survey.notes.is_empty());
        }
    }

    #[test]
    fn an_answer_counts_only_if_it_is_the_brokers_own_report() {
        for (cluster, reporter, reason) in [
            ("c", None, "not a broker of Highwater"),
            ("c", Some(1), "broker 1 answers there"),
            ("other", Some(2), "another cluster"),
        ] {
            let survey = Survey::of(&[
                answer("a:1", "c", Some(1)),
                answer("a:2", cluster, reporter),
            ]);
            assert_eq!(
                (survey.reports.len(), survey.not_asked[0].broker),
                (1, Some(2))
            );
            assert!(survey.not_asked[0].observed.contains(reason), "{survey:?}");
        }
    }
}
