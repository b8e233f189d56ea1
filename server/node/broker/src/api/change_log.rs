//! The lines that say what a client's request has changed in the metadata.

use std::collections::HashMap;

use highwater_config::keys;
use highwater_diagnosis::text::{clip, quoted, shell_word};
use highwater_network::Author;
use highwater_replication::cluster::acls::Acl;
use highwater_replication::cluster::quotas::QuotaEntity;
use highwater_replication::cluster::records::{ConfigRecord, PartitionChangeRecord};
use highwater_replication::cluster::scram::ScramMechanism;
use highwater_replication::cluster::{ClusterImage, MetadataRecord, ResourceType};
use highwater_storage::TopicId;
use uuid::Uuid;

/// The changes that the controller has decided on, and not yet committed.
///
/// They are logged when this is dropped, so also if the client has stopped waiting or the controller has lost its
/// leadership. They may or may not have taken effect then.
pub(super) struct PendingChanges {
    author: Author,
    lines: Vec<String>,
    is_committed: bool,
}

impl PendingChanges {
    /// Those that `records` make in `image`.
    pub(super) fn new(author: Author, image: &ClusterImage, records: &[MetadataRecord]) -> Self {
        Self {
            author,
            lines: lines(image, records),
            is_committed: false,
        }
    }

    pub(super) fn log_as_committed(mut self) {
        self.is_committed = true;
    }
}

impl Drop for PendingChanges {
    fn drop(&mut self) {
        let doubt = if self.is_committed {
            ""
        } else {
            "not confirmed: "
        };
        for line in &self.lines {
            self.author.log(&format!("{doubt}{line}"));
        }
    }
}

/// What was done, and the details that its records add.
struct Change {
    what: String,
    details: Vec<String>,
}

/// One line for each thing that is changed. Leaders and ISRs that only follow from another change get none.
fn lines(image: &ClusterImage, records: &[MetadataRecord]) -> Vec<String> {
    let is_of_partition = |it: &&MetadataRecord| matches!(it, MetadataRecord::PartitionChange(_));
    let mut changes = merged(image, records.iter().filter(|it| !is_of_partition(it)));
    if changes.is_empty() {
        changes = merged(image, records.iter().filter(is_of_partition));
    }
    let line = |Change { what, details }| match details.as_slice() {
        [] => what,
        details => format!("{what}: {}", details.join(", ")),
    };
    changes.into_iter().map(line).collect()
}

fn merged<'a>(
    image: &ClusterImage,
    records: impl Iterator<Item = &'a MetadataRecord>,
) -> Vec<Change> {
    let (mut changes, mut places) = (Vec::<Change>::new(), HashMap::new());
    for record in records {
        let Some((what, detail)) = described(image, record) else {
            continue;
        };
        let place = *places.entry(what.clone()).or_insert_with(|| {
            let details = Vec::new();
            changes.push(Change { what, details });
            changes.len() - 1
        });
        changes[place].details.extend(detail);
    }
    changes
}

/// What `record` does, and its detail. `None` for the controller's own bookkeeping.
fn described(image: &ClusterImage, record: &MetadataRecord) -> Option<(String, Option<String>)> {
    use MetadataRecord::*;
    let topic = |id: Uuid| Some(quoted(&image.topic_by_id(TopicId(id))?.name));
    let mechanism = |code| ScramMechanism::from_code(code).map_or("SCRAM", ScramMechanism::name);
    let what = match record {
        Topic(it) => format!("created topic {}", quoted(&it.name)),
        RemoveTopic(it) => format!("deleted topic {}", topic(it.topic_id)?),
        Partition(it) => {
            let what = format!("added partitions to topic {}", topic(it.topic_id)?);
            return Some((what, Some(it.partition_id.to_string())));
        }
        PartitionChange(it) => {
            let what = format!("changed partitions of topic {}", topic(it.topic_id)?);
            return Some((what, Some(of_partition(it))));
        }
        Config(it) => return of_setting(image, it),
        ClientQuota(it) => {
            let value = (!it.remove).then(|| it.value.0.to_string());
            let what = format!(
                "changed the quotas of {}",
                quoted(&QuotaEntity::of_record(it).to_string())
            );
            return Some((what, Some(assignment(&it.key, value.as_deref()))));
        }
        AccessControlEntry(it) => format!("created an ACL: {}", of_acl(&Acl::from_record(it))),
        RemoveAccessControlEntry(it) => {
            format!("deleted an ACL: {}", of_acl(image.acls().get(it.id)?))
        }
        UserScramCredential(it) => {
            format!(
                "set the {} password of user {}",
                mechanism(it.mechanism),
                quoted(&it.name)
            )
        }
        RemoveUserScramCredential(it) => {
            format!(
                "deleted the {} password of user {}",
                mechanism(it.mechanism),
                quoted(&it.name)
            )
        }
        DelegationToken(it) => {
            let verb = match image.delegation_token(&it.token_id) {
                Some(_) => "changed the expiry of",
                None => "created",
            };
            format!(
                "{verb} the delegation token {} of {}",
                it.token_id,
                quoted(&it.owner)
            )
        }
        RemoveDelegationToken(it) => {
            let owner = &image.delegation_token(&it.token_id)?.owner;
            format!(
                "removed the delegation token {} of {}",
                it.token_id,
                quoted(owner)
            )
        }
        FeatureLevel(it) => format!("set the feature {} to {}", it.name, it.feature_level),
        UnregisterBroker(it) => format!("unregistered broker {}", it.broker_id),
        UnregisterController(it) => format!("unregistered controller {}", it.controller_id),
        _ => return None,
    };
    Some((what, None))
}

fn of_acl(acl: &Acl) -> String {
    let [principal, host, name] =
        [&*acl.principal, &*acl.host, &*acl.resource_name].map(|it| quoted(&clip(it)));
    format!(
        "{} {} on {} {} {name} for {principal} from {host}",
        acl.permission, acl.operation, acl.resource_type, acl.pattern_type
    )
}

fn of_partition(change: &PartitionChangeRecord) -> String {
    let mut text = change.partition_id.to_string();
    if change.leader >= 0 {
        text += &format!(" leader {}", change.leader);
    }
    for (name, brokers) in [
        ("replicas", &change.replicas),
        ("adding", &change.adding_replicas),
        ("removing", &change.removing_replicas),
    ] {
        text.extend(brokers.iter().map(|brokers| format!(" {name} {brokers:?}")));
    }
    text
}

fn of_setting(image: &ClusterImage, record: &ConfigRecord) -> Option<(String, Option<String>)> {
    let (name, mut value) = (&record.resource_name, record.value.as_deref());
    let what = match ResourceType::from_id(record.resource_type)? {
        ResourceType::Topic if image.topic(name).is_none() => {
            format!("created topic {}", quoted(name))
        }
        ResourceType::Topic => format!("changed the settings of topic {}", quoted(name)),
        ResourceType::Group => format!("changed the settings of group {}", quoted(name)),
        ResourceType::ClientMetrics => format!("changed the metrics subscription {}", quoted(name)),
        // The controller's notes are settings of brokers that cannot exist.
        ResourceType::Broker if name.starts_with('-') => return None,
        ResourceType::Broker => {
            if keys::may_be_secret(&record.name) {
                value = value.and(Some("[hidden]"));
            }
            match name.as_str() {
                "" => "changed the settings of all brokers".to_owned(),
                id => format!("changed the settings of broker {id}"),
            }
        }
    };
    Some((what, Some(assignment(&record.name, value))))
}

/// A broker's unknown key is any text of a client.
fn assignment(key: &str, value: Option<&str>) -> String {
    let key = shell_word(&clip(key));
    match value {
        Some(value) => format!("{key}={}", quoted(&clip(value))),
        None => format!("{key} deleted"),
    }
}
