//! How a controller's rule is switched off: the product is handed other metadata or reports than the true ones.

use std::sync::Arc;

use highwater_replication::cluster::log_ends::{LogEnd, LogEndReport};
use highwater_replication::cluster::{ClusterImage, MetadataRecord};
use highwater_storage::BrokerId;

use super::metadata::{TOPIC_ID, config, partition};
use super::rules::Rule;

/// The image that requests are judged on: the committed one, unless elections are not to be clean.
pub(super) fn judged_image(image: &Arc<ClusterImage>, off: Option<Rule>) -> Arc<ClusterImage> {
    if off == Some(Rule::CleanElection) {
        return with(image, config("unclean.leader.election.enable", "true"));
    }
    Arc::clone(image)
}

/// The image by which the reported logs are compared.
pub(super) fn image_for_recovery(
    image: &Arc<ClusterImage>,
    off: Option<Rule>,
) -> Arc<ClusterImage> {
    if off == Some(Rule::EnoughLogs) {
        // Nobody waits for an observer.
        let replicas = partition(image).replicas.iter();
        let absent = replicas.filter(|id| !image.is_active(**id));
        let absent = Vec::from_iter(absent.map(BrokerId::to_string)).join(",");
        return with(image, config("highwater.observer.replicas", &absent));
    }
    if off == Some(Rule::EligibleWitness) {
        let mut record = partition(image).to_record(TOPIC_ID, 0);
        record.crashed_elr = Some(record.replicas.clone());
        return with(image, record.into());
    }
    Arc::clone(image)
}

/// The report of `sender` as the controller takes it.
pub(super) fn judged_report(
    mut report: LogEndReport,
    sender: BrokerId,
    image: &ClusterImage,
    off: Option<Rule>,
) -> LogEndReport {
    let crashed = &partition(image).crashed_elr;
    if off == Some(Rule::LongerThanWitness) && !crashed.is_empty() && !crashed.contains(&sender) {
        let (offset, epochs) = (-1, Vec::new());
        report.end = Some(LogEnd { offset, epochs });
    }
    report
}

fn with(image: &ClusterImage, record: MetadataRecord) -> Arc<ClusterImage> {
    let applied = image.apply(&[record], image.offset(), image.epoch());
    Arc::new(applied.expect("records fit").0)
}
