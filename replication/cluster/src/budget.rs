//! `metadata.state.max.bytes`: a limit on the memory that clients can fill with topics, settings,
//! ACLs, quotas and credentials.
//!
//! The active controller estimates the memory on its own node, including the replicas that it hosts
//! itself.

use std::sync::{Arc, Mutex, PoisonError};

use highwater_types::BrokerId;

use super::error::ClusterError;
use super::image::{ClusterImage, ConfigResource, ResourceType};
use super::records::{ConfigRecord, MetadataRecord};
use super::scram::ScramMechanism;
use super::topic_name::is_internal;

/// The memory of an entry of the image, without its strings.
const ENTRY_BYTES: usize = 512;
/// The memory of a setting, quota or credential. It may be the only one of its owner, and then has
/// a map to itself.
const SETTING_BYTES: usize = 1024;
/// The memory of an open log.
const REPLICA_BYTES: usize = 7 * 1024;
/// A string is held in the image, and briefly in a snapshot's records and in its bytes.
const TEXT_COPIES: usize = 3;
/// A change up to this size that creates no partition may also use the last eighth of the budget: a
/// full cluster still has to accept a new password or a shorter retention.
const SMALL_CHANGE_BYTES: usize = 4096;

/// Admits or refuses the metadata changes that clients ask for, by the memory that they need.
/// Clones share their state.
#[derive(Debug, Clone)]
pub struct MetadataBudget {
    limit: usize,
    node: BrokerId,
    known: Arc<Mutex<Known>>,
}

/// The size of the image when it was last measured, plus all that was admitted since.
#[derive(Debug, Default)]
struct Known {
    /// The controller's epoch and the image's offset at that time.
    measured_at: Option<(i32, i64)>,
    bytes: usize,
}

impl MetadataBudget {
    /// A budget of `limit` bytes on this node.
    pub fn new(limit: usize, node: BrokerId) -> Self {
        let known = Arc::default();
        MetadataBudget { limit, node, known }
    }

    /// Checks that `records` fit into the budget on top of `image`, and counts them. The image is
    /// measured again only under a new controller, or before a refusal.
    ///
    /// # Errors
    /// POLICY_VIOLATION if there is no room for them.
    pub fn admit(
        &self,
        image: &ClusterImage,
        records: &[MetadataRecord],
    ) -> Result<(), ClusterError> {
        let replaced = Vec::from_iter(records.iter().filter_map(|it| replaced(image, it)));
        let bytes = (self.bytes_of(records)).saturating_sub(self.bytes_of(&replaced));
        let (mut is_small, mut is_needed) = (bytes <= SMALL_CHANGE_BYTES, false);
        for record in records {
            match record {
                MetadataRecord::Partition(_) => is_small = false,
                MetadataRecord::Topic(topic) if is_internal(&topic.name) => is_needed = true,
                _ => {}
            }
        }
        let topics = records
            .iter()
            .filter(|it| matches!(it, MetadataRecord::Topic(_)));
        // A coordinator cannot work without its internal topic, so that may exceed the budget.
        let room = if is_needed && topics.count() == 1 {
            self.limit.saturating_mul(2)
        } else if is_small {
            self.limit
        } else {
            self.limit / 8 * 7
        };
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Some((image.epoch(), image.offset()));
        let is_of_epoch = (known.measured_at).is_some_and(|(epoch, _)| epoch == image.epoch());
        if bytes > 0 && known.measured_at != now && (!is_of_epoch || known.bytes + bytes > room) {
            (known.bytes, known.measured_at) = (self.bytes_of(&image.to_records()), now);
        }
        if bytes > 0 && known.bytes + bytes > room {
            return Err(ClusterError::PolicyViolation(format!(
                "The change needs {bytes} bytes, but the metadata takes {} of metadata.state.max.bytes={} on node {}.",
                known.bytes, self.limit, self.node
            )));
        }
        known.bytes += bytes;
        Ok(())
    }

    /// Estimates the memory of the image entries and local logs that `records` create.
    fn bytes_of(&self, records: &[MetadataRecord]) -> usize {
        let each = records.iter().map(|record| match record {
            MetadataRecord::Partition(partition) => {
                ENTRY_BYTES + REPLICA_BYTES * usize::from(partition.replicas.contains(&self.node.0))
            }
            MetadataRecord::Config(config) if config.value.is_none() => 0,
            MetadataRecord::ClientQuota(quota) if quota.remove => 0,
            MetadataRecord::Config(_)
            | MetadataRecord::ClientQuota(_)
            | MetadataRecord::UserScramCredential(_) => {
                SETTING_BYTES + TEXT_COPIES * record.encode().len()
            }
            MetadataRecord::Topic(_)
            | MetadataRecord::AccessControlEntry(_)
            | MetadataRecord::DelegationToken(_) => {
                ENTRY_BYTES + TEXT_COPIES * record.encode().len()
            }
            _ => 0,
        });
        each.sum()
    }
}

/// The setting, credential or token in `image` that `record` overwrites, as a record.
fn replaced(image: &ClusterImage, record: &MetadataRecord) -> Option<MetadataRecord> {
    Some(match record {
        MetadataRecord::Config(config) => {
            let resource = ConfigResource {
                resource_type: ResourceType::from_id(config.resource_type)?,
                name: config.resource_name.as_str().into(),
            };
            let value = Some(image.configs(&resource)?.get(&config.name)?.clone());
            ConfigRecord {
                value,
                ..config.clone()
            }
            .into()
        }
        MetadataRecord::UserScramCredential(new) => {
            let mechanism = ScramMechanism::from_code(new.mechanism)?;
            image.scram_credential(&new.name, mechanism)?.clone().into()
        }
        MetadataRecord::DelegationToken(new) => {
            image.delegation_token(&new.token_id)?.clone().into()
        }
        _ => return None,
    })
}
