//! The doctor's requests. It asks each address once and all at the same time, so a broker that hangs costs one timeout.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_cluster_client::admin::{Direct, KafkaError, requests};
use highwater_diagnosis::text::quoted;
use highwater_diagnosis::{Query, Report, transport};
use highwater_doctor::{Scope, follow_up};
use highwater_host::clock;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{DescribeClusterResponse, ListGroupsRequest};
use tokio::time::timeout;

use super::survey::{Answer, Survey, cluster_of};

/// The first version of DescribeCluster that lists fenced brokers.
pub(crate) const FENCED_FROM: i16 = 2;

/// A broker that hangs makes a survey long, and says nothing of the distance.
const MAX_PATIENCE: Duration = Duration::from_secs(8);

/// A connection to the address that `broker` advertises, with the settings of a `known` one.
pub(crate) fn connection_to(known: &Direct, broker: &DescribeClusterBroker) -> Option<Direct> {
    Some(known.at(&broker.host, broker.port.try_into().ok()?))
}

/// How long to wait for a fenced broker, which has often hung, if another has answered in the time `took`.
pub(crate) fn patience_with_fenced(took: Duration) -> Duration {
    (took * 2).max(Duration::from_secs(1))
}

/// The reports of all brokers, with the records at which groups stand, and the connections that have answered.
pub(super) async fn survey(bootstrap: Vec<Direct>, scope: &Scope) -> (Survey, Vec<Direct>) {
    let (began, settings) = (clock::now(), bootstrap.first().map(Direct::another));
    let (answers, connections) = everywhere(bootstrap, &scope.query()).await;
    let mut survey = Survey::of(&answers);
    if let (Some(cluster), Some(settings)) = (cluster_of(&answers), settings) {
        let patience = patience_with_fenced(began.elapsed()).min(MAX_PATIENCE);
        let fenced = of_fenced(&answers, cluster, &settings, patience).await;
        if let Some(first) = survey.reports.first_mut() {
            first.fenced = fenced;
        }
    }
    if let Some(query) = follow_up(&survey.reports, scope) {
        survey.add_stored(&each(&connections, &query).await);
    }
    (survey, connections)
}

/// The reports of the fenced brokers that run and have not been asked. They know why their replicas are out of sync.
async fn of_fenced(
    answers: &[Answer],
    cluster: &DescribeClusterResponse,
    settings: &Direct,
    patience: Duration,
) -> Vec<Report> {
    let fenced = cluster.brokers.iter().filter(|broker| broker.is_fenced);
    let reports = fenced.map(async |broker| {
        let direct = connection_to(settings, broker)?;
        if answers
            .iter()
            .any(|answer| answer.address == direct.address())
        {
            return None;
        }
        let call =
            direct.call_unwatched(0..=FENCED_FROM, |_| transport::request(&Query::default()));
        let response = timeout(patience, call).await.ok()?.ok()?;
        let report = transport::report_of(&response).ok()?;
        (response.cluster_id == cluster.cluster_id && report.broker == broker.broker_id.0)
            .then_some(report)
    });
    join_all(reports).await.into_iter().flatten().collect()
}

/// Asks the bootstrap addresses, and then the others that the cluster advertises. Also returns the connections that
/// have answered.
async fn everywhere(mut connections: Vec<Direct>, query: &Query) -> (Vec<Answer>, Vec<Direct>) {
    let mut answers = each(&connections, query).await;
    let mut asked = BTreeSet::from_iter(answers.iter().map(|answer| answer.address.clone()));
    let brokers = cluster_of(&answers)
        .into_iter()
        .flat_map(|cluster| &cluster.brokers);
    let others = brokers
        .filter(|broker| !broker.is_fenced)
        .filter_map(|broker| {
            let other = connection_to(connections.first()?, broker)?;
            asked.insert(other.address().to_owned()).then_some(other)
        });
    let others = Vec::from_iter(others);
    answers.extend(each(&others, query).await);
    connections.extend(others);
    let working = connections.into_iter().zip(&answers);
    let working =
        working.filter_map(|(connection, answer)| answer.response.is_ok().then_some(connection));
    let working = working.collect();
    (answers, working)
}

async fn each(connections: &[Direct], query: &Query) -> Vec<Answer> {
    let request =
        |version| transport::request(query).with_include_fenced_brokers(version >= FENCED_FROM);
    let answers = connections.iter().map(async |connection| {
        let response = connection.call(0..=FENCED_FROM, request).await;
        Answer {
            address: connection.address().to_owned(),
            response: response.and_then(|response| {
                KafkaError::check(response.error_code, response.error_message.as_deref())?;
                Ok(response)
            }),
        }
    });
    join_all(answers).await
}

/// A sentence for each name of `scope` that the brokers do not list, which would otherwise pass for a healthy one.
pub(super) async fn unknown_names(
    brokers: &[Direct],
    scope: &Scope,
) -> Result<Vec<String>, KafkaError> {
    let unknown = |kind, name| {
        format!(
            "The {kind} {} does not exist, or you may not describe it.",
            quoted(name)
        )
    };
    let mut notes = Vec::new();
    if let Some(group) = &scope.group {
        let lists = brokers
            .iter()
            .map(|broker| broker.call(0..=4, |_| ListGroupsRequest::default()));
        let mut exists = false;
        for list in join_all(lists).await {
            let list = list?;
            KafkaError::check(list.error_code, None)?;
            exists |= list
                .groups
                .iter()
                .any(|listed| listed.group_id.as_str() == group);
        }
        notes.extend((!exists).then(|| unknown("group", group)));
    }
    if let (Some(topic), Some(broker)) = (&scope.topic, brokers.last()) {
        // Asking for a misspelt name would make the doctor the subject of a finding.
        let all = broker
            .call(4..=12, |_| requests::metadata(None))
            .await?
            .topics;
        let exists = all
            .iter()
            .flat_map(|listed| &listed.name)
            .any(|name| name.as_str() == topic);
        notes.extend((!exists).then(|| unknown("topic", topic)));
    }
    Ok(notes)
}
