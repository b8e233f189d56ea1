//! ACLs and quotas. A broker reports only the denials and quotas that still hold.

use kafka_protocol::messages::ApiKey;

use super::evidence::{Evidence, Occurred};
use crate::{Cause, Finding, Severity, Symptom};
use highwater_diagnosis::text::{quoted, shell_word};
use highwater_diagnosis::{Event, What};

pub(super) fn missing_acl(_: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let What::Denied(denial) = &event.what else {
        return None;
    };
    let user = &event.client.as_ref()?.user;
    let (resource, option) = match event.about.resources().next() {
        Some((kind, name)) => (
            format!("{kind} {}", quoted(name)),
            format!("--{} {}", kind.replace(' ', "-"), shell_word(name)),
        ),
        None => ("the cluster".to_owned(), "--cluster".to_owned()),
    };
    let operation = &denial.operation;
    let api = ApiKey::try_from(denial.api_key).ok();
    let grant = |rights: &str| {
        let user = shell_word(user);
        format!("highwater acls --add --allow-principal {user} {rights}")
    };
    let exact = grant(&format!("--operation {operation} {option}"));
    let change = match api {
        _ if denial.is_explicit => format!(
            "An ACL denies it, which no other ACL overrides. Remove that ACL, which this lists: highwater acls --list \
             {option} --resource-pattern-type match"
        ),
        Some(ApiKey::InitProducerId) if event.about.transactional_id.is_none() => format!(
            "The right to write to any topic includes it: {}",
            grant("--producer --topic TOPIC")
        ),
        Some(ApiKey::Metadata) if operation == "Create" => format!(
            "The topic does not exist. Correct its name, create it, or let the client create it: {exact}"
        ),
        Some(ApiKey::Metadata | ApiKey::FindCoordinator) => format!(
            "A consumer will also need Read, and a producer Write. To grant what was denied: {exact}"
        ),
        _ => format!("Grant it: {exact}"),
    };
    let writes = matches!(api, Some(ApiKey::Produce | ApiKey::InitProducerId))
        || event.about.transactional_id.is_some();
    let symptom = if writes {
        Symptom::WritesFail
    } else {
        Symptom::NoRecords
    };
    let observed = format!("The ACLs do not allow {user} the operation {operation} on {resource}.");
    Some(event.to_finding(symptom, Cause::MissingAcl, observed, change))
}

pub(super) fn quota(evidence: &Evidence<'_>, event: &Event) -> Option<Finding> {
    let What::Throttled { quota } = &event.what else {
        return None;
    };
    let observed = format!(
        "It exceeded its quota {quota} and was throttled {}, last for {}.",
        event.how_often(),
        event.detail
    );
    let change = format!(
        "Slow the client down, or raise {quota} for its user or client id with highwater configs --alter."
    );
    let symptom = match quota.as_str() {
        "consumer_byte_rate" => Symptom::NoRecords,
        _ => Symptom::WritesFail,
    };
    let mut finding = event.to_finding(symptom, Cause::Quota, observed, change);
    let writes = (evidence.of_same_client(event)).filter(|each| each.what == What::Wrote);
    if let (Symptom::WritesFail, Some(last)) = (symptom, writes.min_by_key(|each| each.age_ms)) {
        finding.about = last.about.clone();
    }
    // Somebody has set the quota, and may want just this.
    Some(finding.with(Severity::Note.until(event.age_ms)))
}
