//! `metadata.state.max.bytes`: a limit on the memory that clients can fill with topics, settings, ACLs, quotas and
//! credentials.
//!
//! The active controller decides for all nodes, and before they open the logs. So unlike other state, the metadata is
//! always bounded by its count, which includes the replicas that the controller hosts itself.
//!
//! Only what adds to the metadata can be refused. A record that removes an entry or replaces it never is, so that access
//! can always be revoked: by a deletion, a new password, a shorter life of a token or a lower quota.

use std::sync::Arc;

use highwater_config::{Budget, StaticConfig};
use highwater_controller::ScramNotes;
use highwater_host::memory::{Account, Count, Growth, NodeMemory, Tally};
use highwater_replication::cluster::acls::Permission;
use highwater_replication::cluster::quotas::QuotaEntity;
use highwater_replication::cluster::records::ConfigRecord;
use highwater_replication::cluster::scram::ScramMechanism;
use highwater_replication::cluster::topic_name::is_internal;
use highwater_replication::cluster::{
    ClusterError, ClusterImage, ConfigResource, MetadataRecord, ResourceType,
};
use highwater_storage::BrokerId;
use parking_lot::Mutex;

/// The memory of an entry of the image without its strings, and twice that for one that may have a map to itself.
const ENTRY_BYTES: usize = 512;
/// The memory of an open log.
const REPLICA_BYTES: usize = 7 * 1024;
/// A string is held in the image, and briefly in a snapshot's records and in its bytes.
const TEXT_COPIES: usize = 3;
/// A change up to this size may exceed the budget by an eighth, and the node's marks: a full cluster
/// still has to accept a shorter retention. One that [restricts] clients may exceed it by two eighths.
const SMALL_CHANGE_BYTES: usize = 4096;
/// The count of an entry has room for a salt or a value of this length.
const SHORT_VALUE_BYTES: usize = 128;
/// The memory of the mark of a deleted user.
const NOTE_BYTES: usize = 160;

/// Admits or refuses the metadata changes that clients ask for. Clones share their state.
#[derive(Debug, Clone)]
pub(crate) struct MetadataBudget {
    pub(crate) account: Account,
    node: BrokerId,
    known: Arc<Mutex<Known>>,
}

/// The count of the image when it was last walked, plus all that was admitted since.
#[derive(Debug)]
struct Known {
    /// The controller's epoch and the image's offset at that time.
    counted_at: (i32, i64),
    tally: Tally,
}

impl MetadataBudget {
    pub(crate) fn new(memory: &Arc<NodeMemory>, config: &StaticConfig, node: BrokerId) -> Self {
        let mut bound = config.bound(Budget::METADATA, |growth| match growth {
            Growth::New => 7,
            Growth::Addition => 8,
            Growth::Return => 10,
            Growth::Change => 16,
            _ => 9,
        });
        bound.limit = Some(config.budget(Budget::METADATA, memory.limit));
        let account = Account::new(memory, bound);
        let (counted_at, tally) = ((-1, -1), Tally::new(&account));
        let known = Arc::new(Mutex::new(Known { counted_at, tally }));
        MetadataBudget {
            account,
            node,
            known,
        }
    }

    /// Checks that there is room for `records` on top of `image`, and counts them. The image is walked again only under a
    /// new controller, or before the budget would refuse them.
    ///
    /// # Errors
    /// POLICY_VIOLATION if there is no room for them.
    pub(crate) fn admit(
        &self,
        image: &ClusterImage,
        records: &[MetadataRecord],
    ) -> Result<(), ClusterError> {
        use MetadataRecord::{Partition, Topic};
        let bytes: usize = records.iter().map(|it| self.growth(image, it)).sum();
        if bytes == 0 {
            return Ok(());
        }
        let mut topics = records.iter().filter(|it| matches!(it, Topic(_)));
        let growth = match (topics.next(), topics.next()) {
            // A coordinator cannot work without its internal topic.
            (Some(Topic(topic)), None) if is_internal(&topic.name) => Growth::Change,
            _ if records.iter().any(|it| matches!(it, Partition(_))) => Growth::New,
            _ if bytes > SMALL_CHANGE_BYTES => Growth::Addition,
            _ if records.iter().all(restricts) => Growth::Return,
            _ => Growth::Member,
        };
        let is_of_epoch = self.known.lock().counted_at.0 == image.epoch();
        if !(is_of_epoch && self.account.is_within_bound(bytes, growth)) {
            self.count(image);
        }
        let is_assured = matches!(growth, Growth::Member | Growth::Return)
            && self.account.is_within_bound(bytes, growth)
            && self.account.memory.measure_free() > 0;
        if !is_assured {
            let what = format!("On node {}, the change", self.node);
            (self.account.admit(&what, bytes, growth)).map_err(ClusterError::PolicyViolation)?;
        }
        let tally = &mut self.known.lock().tally;
        tally.set(Count::new(tally.get().held + bytes, 0));
        Ok(())
    }

    /// Walks `image`, unless that has been done. With many partitions it takes a while.
    pub(crate) fn count(&self, image: &ClusterImage) {
        let now = (image.epoch(), image.offset());
        if self.known.lock().counted_at < now {
            let bytes = self.bytes_of(&image.to_records());
            let mut known = self.known.lock();
            if known.counted_at < now {
                known.counted_at = now;
                known.tally.set(Count::new(bytes, 0));
            }
        }
    }

    /// What `record` adds to the count of `image`.
    pub(crate) fn growth(&self, image: &ClusterImage, record: &MetadataRecord) -> usize {
        if is_replacement(image, record) {
            0
        } else {
            self.bytes_of(std::slice::from_ref(record))
        }
    }

    /// The coarse count of the image entries and local logs that `records` create.
    fn bytes_of(&self, records: &[MetadataRecord]) -> usize {
        use MetadataRecord::*;
        let notes = Some(ScramNotes::resource());
        let each = records.iter().map(|record| match record {
            Partition(it) if it.replicas.contains(&self.node.0) => ENTRY_BYTES + REPLICA_BYTES,
            Partition(_) => ENTRY_BYTES,
            Config(config) if config.value.is_none() => 0,
            Config(config) if resource_of(config) == notes => NOTE_BYTES,
            ClientQuota(quota) if quota.remove => 0,
            Config(_) | ClientQuota(_) | UserScramCredential(_) => {
                2 * ENTRY_BYTES + TEXT_COPIES * record.encode().len()
            }
            Topic(_) | AccessControlEntry(_) | DelegationToken(_) => {
                ENTRY_BYTES + TEXT_COPIES * record.encode().len()
            }
            _ => 0,
        });
        each.sum()
    }
}

fn resource_of(record: &ConfigRecord) -> Option<ConfigResource> {
    Some(ConfigResource {
        resource_type: ResourceType::from_id(record.resource_type)?,
        name: record.resource_name.as_str().into(),
    })
}

/// Whether `record` is a Deny or a quota.
fn restricts(record: &MetadataRecord) -> bool {
    match record {
        MetadataRecord::AccessControlEntry(acl) => acl.permission_type == Permission::Deny.code(),
        other => matches!(other, MetadataRecord::ClientQuota(_)),
    }
}

/// Whether `record` takes the place of an entry of `image`, whose count covers it.
fn is_replacement(image: &ClusterImage, record: &MetadataRecord) -> bool {
    use MetadataRecord::*;
    let fits = |new: usize, old: usize| new <= old.max(SHORT_VALUE_BYTES);
    match record {
        DelegationToken(new) => image.delegation_token(&new.token_id).is_some(),
        ClientQuota(new) => (image.client_quotas())
            .get(&QuotaEntity::of_record(new), &new.key)
            .is_some(),
        UserScramCredential(new) => ScramMechanism::from_code(new.mechanism)
            .and_then(|mechanism| image.scram_credential(&new.name, mechanism))
            .is_some_and(|old| fits(new.salt.0.len(), old.salt.0.len())),
        Config(new) => resource_of(new)
            .and_then(|resource| image.configs(&resource)?.get(&new.name))
            .is_some_and(|old| fits(new.value.as_ref().map_or(0, String::len), old.len())),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::records::DelegationTokenRecord;

    use super::*;

    #[test]
    fn a_shorter_life_of_a_token_adds_nothing() {
        let token = |expiration_timestamp| {
            MetadataRecord::from(DelegationTokenRecord {
                expiration_timestamp,
                ..Default::default()
            })
        };
        let empty = ClusterImage::empty("c");
        assert!(!is_replacement(&empty, &token(9)));
        let (image, _) = empty.apply(&[token(9)], 0, 1).expect("applied");
        assert!(is_replacement(&image, &token(1)));
    }
}
