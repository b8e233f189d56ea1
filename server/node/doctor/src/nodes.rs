//! What will stop a broker unless somebody acts: a certificate that ends, and a disk that fills or damages data.
//! Only what has happened is a problem. A listener that only some brokers have gets a remark too.

use std::collections::{BTreeMap, BTreeSet};

use highwater_diagnosis::text::{counted, duration, times};
use highwater_diagnosis::{About, Report};

use crate::finding::Part;
use crate::words::{brokers, listed};
use crate::{Cause, Finding, Severity, Symptom};

const DAY_MS: u64 = 86_400_000;
/// As the broker's log and the shipped alerts.
const WARNING_MS: i64 = 30 * DAY_MS as i64;
const FREE_PERCENT: u64 = 10;
/// For how long a repair is told.
const REPAIR_MS: u64 = 30 * DAY_MS;

pub(crate) fn findings(reports: &[Report]) -> impl Iterator<Item = Finding> {
    [
        certificates(reports, true),
        certificates(reports, false),
        disks(reports),
        repairs(reports),
    ]
    .into_iter()
    .flatten()
    .chain(missing_listeners(reports))
}

fn missing_listeners(reports: &[Report]) -> impl Iterator<Item = Finding> {
    let all = || reports.iter().flat_map(|report| &report.listeners);
    let lacking = all().filter(|listener| !listener.lacking_on.is_empty());
    let lacking = BTreeMap::from_iter(lacking.map(|it| (&it.name, &it.lacking_on)));
    lacking.into_iter().map(move |(name, brokers)| {
        let mut states = all().filter(|listener| listener.name == *name);
        let is_used = states.any(|it| it.arrived_from.as_ref().is_none_or(|hosts| !hosts.is_empty()));
        let brokers = listed(brokers.iter().map(|id| format!("broker {id}")));
        let subject = format!(
            "The listener {name} is missing on {brokers}, so its clients find no leader or coordinator there."
        );
        let remedy = "Add it to listeners and advertised.listeners on every broker.";
        let sentences = vec![(Part::Subject, subject), (Part::Remedy, remedy.to_owned())];
        let (symptom, who) = (Symptom::NoConnection, format!("the clients of listener {name}"));
        let finding = Finding::of_parts(symptom, Cause::MissingListener, About::default(), who, sentences);
        finding.with(if is_used { Severity::Problem } else { Severity::Fact })
    })
}

fn certificates(reports: &[Report], has_expired: bool) -> Option<Finding> {
    let all = (reports.iter())
        .flat_map(|report| report.certificates.iter().map(|each| (report.broker, each)));
    let ending =
        all.filter(|(_, each)| each.left_ms < WARNING_MS && (each.left_ms < 0) == has_expired);
    let (_, first) = ending.clone().min_by_key(|(_, each)| each.left_ms)?;
    let span = match first.left_ms.unsigned_abs() {
        ms if ms >= 2 * DAY_MS => counted(ms / DAY_MS, "day"),
        ms => duration(ms),
    };
    let (severity, when) = if has_expired {
        (Severity::Problem, format!("expired {span} ago"))
    } else {
        (Severity::Fact, format!("expires in {span}"))
    };
    let others = BTreeSet::from_iter(ending.clone().map(|(_, each)| &each.subject)).len() - 1;
    let others = match others {
        0 => String::new(),
        count => format!(", the first of {}", count + 1),
    };
    let places =
        ending.map(|(broker, each)| format!("broker {broker} at listener {}", each.listener));
    let sentences = vec![
        (
            Part::Subject,
            format!("The certificate of {} {when}{others}.", first.subject),
        ),
        (
            Part::Remedy,
            "Renew it, in the key stores or trust stores that have it.".to_owned(),
        ),
    ];
    let who = format!("the clients of {}", listed(places));
    let finding = Finding::of_parts(
        Symptom::NoConnection,
        Cause::CertificateExpiry,
        About::default(),
        who,
        sentences,
    );
    Some(finding.with(severity))
}

fn disks(reports: &[Report]) -> Option<Finding> {
    let all = reports.iter().flat_map(|report| {
        let disks = report.replicas.iter().flat_map(|replicas| &replicas.disks);
        disks.filter_map(|disk| {
            let percent = disk
                .usable_bytes
                .saturating_mul(100)
                .checked_div(disk.total_bytes)?;
            (percent < FREE_PERCENT).then(|| {
                let (directory, mib) = (&disk.directory, disk.usable_bytes >> 20);
                format!(
                    "{directory} on broker {} ({percent} %, {mib} MiB)",
                    report.broker
                )
            })
        })
    });
    let low = Some(listed(all)).filter(|low| !low.is_empty())?;
    let sentences = vec![(
        Part::Subject,
        format!("Little disk space is left in {low}."),
    )];
    let who = "all producers".to_owned();
    let finding = Finding::of_parts(
        Symptom::WritesFail,
        Cause::DiskAlmostFull,
        About::default(),
        who,
        sentences,
    );
    Some(finding.with(Severity::Fact))
}

fn repairs(reports: &[Report]) -> Option<Finding> {
    let all = (reports.iter()).flat_map(|report| {
        report
            .repaired_disks
            .iter()
            .map(|disk| (&report.broker, disk))
    });
    let recent = all.filter(|(_, disk)| disk.age_ms < REPAIR_MS);
    let age_ms = recent.clone().map(|(_, disk)| disk.age_ms).min()?;
    let subjects = recent.clone().map(|(broker, disk)| {
        let (directory, times) = (&disk.directory, times(disk.repairs));
        let text = format!("Broker {broker} has repaired damaged data in {directory} {times}.");
        (Part::Subject, text)
    });
    let remedy = "Check the disk, and replace it if that recurs.".to_owned();
    let sentences = Vec::from_iter(subjects.chain([(Part::Remedy, remedy)]));
    let ids = BTreeSet::from_iter(recent.map(|(broker, _)| broker));
    let who = format!("the replicas on {}", brokers(ids));
    let (symptom, about) = (Symptom::NoRecords, About::default());
    let finding = Finding::of_parts(symptom, Cause::DiskRepaired, about, who, sentences);
    Some(Finding {
        age_ms,
        ..finding.with(Severity::Fact)
    })
}

#[cfg(test)]
mod tests {
    use highwater_diagnosis::scrub::RepairedDisk;

    use super::*;

    #[test]
    fn a_repair_is_told_for_thirty_days() {
        let report = |broker, days| Report {
            broker,
            repaired_disks: vec![RepairedDisk {
                directory: "/data".to_owned(),
                repairs: 3,
                age_ms: days * DAY_MS,
            }],
            ..Report::default()
        };
        let told = findings(&[report(1, 30), report(2, 2)])
            .map(|it| it.sentence())
            .collect::<Vec<_>>();
        let expected = "Seen 48 h ago, the replicas on broker 2: Broker 2 has repaired damaged data in /data 3 times.";
        assert_eq!(told, [expected]);
    }
}
