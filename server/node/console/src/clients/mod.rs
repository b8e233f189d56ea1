//! The findings of `highwater doctor`, the connected clients, and the rebalances of a group.

mod explain;
mod reports;

use std::collections::{BTreeMap, BTreeSet};

use highwater_controller::authorizer::Resource;
use highwater_diagnosis::text::clip;
use highwater_diagnosis::{ConnectedClient, Query, Report};
use highwater_doctor::{
    Cause, Examination, Finding, Scope, Section, Severity, by_cause, examine, facts,
};
use kafka_protocol::messages::ApiKey;
use serde_json::{Value, json};

use self::reports::Reports;
pub(crate) use self::reports::{LastReports, ask};
use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::Result;
use crate::list_filter::containing;
use crate::metadata::paged;

/// The findings in `scope`, the remarks and the facts: in full for a `reader`. The level `overview` has only an outline
/// of the findings.
pub(crate) async fn findings(
    node: &Caller<'_>,
    reader: Result<Caller<'_>>,
    scope: Scope,
) -> Result {
    let (query, reader) = (scope.query(), reader.ok());
    let rules = move |reports: &[Report]| (examine(reports, &scope), facts(reports, &scope));
    let ((examination, mut facts), all) =
        reports::diagnosed(node.console, query, reader.as_ref(), rules).await?;
    let Examination {
        findings, remarks, ..
    } = examination;
    let mut findings = by_cause(&findings);
    if reader.is_some() {
        let (seen, past): (Vec<_>, Vec<_>) = remarks
            .into_iter()
            .partition(|remark| remark.severity == Severity::Fact);
        findings.extend(past);
        if !seen.is_empty() {
            facts.push(Section::new("Events", seen.iter().map(Finding::sentence)));
        }
        let mut page = findings_page(&findings, &all, all.restriction());
        page["facts"] = json!(facts);
        return Ok(page);
    }
    let groups = all.reports.iter().flat_map(|report| &report.groups.groups);
    let groups = BTreeSet::from_iter(groups.map(|group| &group.id));
    let outlines = findings.into_iter().filter_map(|mut finding| {
        // The name of something that does not exist is only a client's text.
        finding.about.group.take_if(|name| !groups.contains(&*name));
        finding
            .about
            .topic
            .take_if(|name| node.image.topic(name).is_none());
        outline(finding)
    });
    let outlines = Vec::from_iter(BTreeSet::from_iter(outlines));
    let hidden = "For details, and for problems with connections, ACLs and quotas, run highwater doctor, or open the \
                  console with http.console.access=read.";
    Ok(findings_page(&outlines, &all, Some(hidden)))
}

/// A finding as a mere state of its group or topic. `None` if it would tell of users, ACLs, quotas or listeners.
fn outline(mut finding: Finding) -> Option<Finding> {
    use Cause::*;
    (
        finding.who,
        finding.observed,
        finding.change,
        finding.age_ms,
        finding.parts,
    ) = Default::default();
    finding.about.transactional_id = None;
    matches!(
        finding.cause,
        Group(_)
            | NoController
            | NoLeader
            | UnknownTopic
            | MisspeltTopic
            | TooLarge
            | NoKey
            | BadTimestamp
            | TooFewReplicas
            | SlowDisk
            | ReplicaCannotAppend
            | ReplicaDamaged
            | CompactionFails
            | ReplicaBehind
            | BrokerAway
            | FencedProducers
            | ProducerPerRecord
            | RefusedWrite
            | TopicNotCreated
            | TransactionTimeout
            | ExpiredTimestamp
            | WaitsForBytes
    )
    .then_some(finding)
}

fn findings_page(findings: &[Finding], all: &Reports, hidden: Option<&str>) -> Value {
    let mut page = paged(findings, 0, |finding| {
        let mut row = json!(finding);
        row["title"] = finding.cause.title().into();
        row
    });
    // The banner has each problem once, however many clients or transactional ids have it.
    let problems = findings
        .iter()
        .filter(|it| it.severity == Severity::Problem);
    // Outages are above every page already.
    let headlines = problems
        .clone()
        .filter(|finding| !finding.cause.is_outage() || finding.cause.is_wear())
        .map(|it| (it.cause, &it.about.group, &it.about.topic));
    page["headlines"] = paged(
        BTreeSet::from_iter(headlines),
        0,
        |(cause, group, topic)| json!({"title": cause.title(), "group": group, "topic": topic}),
    );
    page["groups"] = json!(BTreeSet::from_iter(problems.flat_map(|it| &it.about.group)));
    page["problems"] = json!(all.problems);
    page["hidden"] = hidden.into();
    page
}

/// A page of the connected clients that have a text in their id, user, address or software.
pub(crate) async fn connected(caller: &Caller<'_>, asked: Named) -> Result {
    let query = Query {
        with_clients: true,
        ..Query::default()
    };
    let all = reports::visible(caller, query).await;
    let is_wanted = containing(&asked.name);
    let mut clients: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for report in &all.reports {
        for each in &report.clients {
            let client = &each.client;
            let key = [
                &client.id,
                &client.user,
                &client.host,
                &each.software,
                &each.version,
                &each.listener,
            ];
            if key.iter().any(|part| is_wanted(part)) {
                clients.entry(key).or_default().push((report.broker, each));
            }
        }
    }
    let mut clients = Vec::from_iter(clients);
    // The brokers are each other's clients, and would fill the first page.
    clients.sort_by_key(|([_, _, _, software, ..], _)| *software == "highwater");
    let mut page = paged(clients, asked.skip, |(key, at_brokers)| {
        client_row(key, &at_brokers)
    });
    let mut problems = all.problems.clone();
    problems.extend(all.restriction().map(str::to_owned));
    for Report {
        broker,
        unlisted_clients,
        ..
    } in &all.reports
    {
        if *unlisted_clients > 0 {
            problems.push(format!(
                "Broker {broker} has {unlisted_clients} more clients than it lists."
            ));
        }
    }
    page["problems"] = problems.into();
    Ok(page)
}

fn client_row(
    [id, user, host, software, version, listener]: [&String; 6],
    at_brokers: &[(i32, &ConnectedClient)],
) -> Value {
    let errors = at_brokers.iter().flat_map(|(_, it)| &it.last_error);
    json!({
        "id": id,
        "user": user,
        "host": host,
        "software": software,
        "version": version,
        "listener": listener,
        "brokers": BTreeSet::from_iter(at_brokers.iter().map(|(broker, _)| broker)),
        "connections": at_brokers.iter().map(|(_, it)| it.connections).sum::<usize>(),
        "last_error": errors.min_by_key(|error| error.age_ms),
    })
}

/// A page of a group's rebalances, the latest first.
pub(crate) async fn rebalances(caller: &Caller<'_>, asked: Named) -> Result {
    caller.permit(ApiKey::DescribeGroups, Resource::Group(&asked.name))?;
    let id = clip(&asked.name);
    let scope = Scope {
        group: Some(asked.name),
        topic: None,
    };
    let all = reports::visible(caller, scope.query()).await;
    let groups = all.reports.iter().flat_map(|report| &report.groups.groups);
    let rebalances = groups
        .filter(|group| group.id == id)
        .flat_map(|group| group.rebalances.iter().rev());
    let mut page = paged(rebalances, asked.skip, |rebalance| {
        json!({
            "age_ms": rebalance.age_ms,
            "cause": rebalance.cause.to_string(),
            "who": (rebalance.client.as_ref()).filter(|it| !it.is_masked()).map(ToString::to_string),
        })
    });
    page["problems"] = json!(all.problems);
    Ok(page)
}
