//! What `highwater replicas` says, for the rows of a topic's page.

use highwater_diagnosis::replicas::Selection;
use highwater_diagnosis::{Query, Resource, Viewer};
use highwater_doctor::{PartitionReplicas, replicas};
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::clients::ask;
use crate::health::Health;
use crate::metadata::Page;

/// The partitions of `page`, which is of one topic. Only a `reader` is told addresses and directories.
pub(crate) async fn of_page(
    node: &Caller<'_>,
    reader: Option<&Caller<'_>>,
    health: &Health,
    page: &Page,
) -> Vec<PartitionReplicas> {
    let [Some(first), Some(last)] = [page.partitions.first(), page.partitions.last()] else {
        return Vec::new();
    };
    let query = Query::of_replicas(Selection {
        topic: Some(first.topic.name.to_string()),
        partitions: Some(first.number..last.number + 1),
    });
    let mut reports = ask(node, health, &query).await.reports;
    for report in &mut reports {
        match reader {
            Some(reader) => reader.restrict(report, &query),
            None => report.restrict(&Viewer {
                user: "",
                may_describe: &|resource| matches!(resource, Resource::Topic(_)),
                mask_key: None,
            }),
        }
    }
    replicas(&reports)
}

/// Adds to the `row` of a partition what `all` say of it.
pub(crate) fn add_to(row: &mut Value, all: &[PartitionReplicas]) {
    let Some(partition) = all.iter().find(|each| row["partition"] == each.partition) else {
        return;
    };
    row["min_insync_replicas"] = json!(partition.min_insync_replicas);
    for replica in row["replicas"].as_array_mut().into_iter().flatten() {
        if let Some(status) =
            (partition.replicas.iter()).find(|status| replica["id"] == status.broker)
        {
            replica["status"] = json!(status);
        }
    }
}
