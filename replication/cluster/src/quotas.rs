//! The cluster's client quotas: limits by entity and key (KIP-546).

mod alter;
mod filter;

use std::collections::BTreeMap;
use std::fmt;

use rpds::RedBlackTreeMapSync;

use super::records::{ClientQuotaRecord, EntityData, Float64};
pub use alter::{QuotaChange, QuotaResults, alter_client_quotas};
pub use filter::{MATCH_ANY, MATCH_DEFAULT, MATCH_EXACT, QuotaFilter};

/// The entity type of a principal's name, without `User:`.
pub const USER: &str = "user";
/// The entity type of a request's client id.
pub const CLIENT_ID: &str = "client-id";
/// The entity type of a client's address.
pub const IP: &str = "ip";

/// Bytes a second that Produce requests may have.
pub const PRODUCER_BYTE_RATE: &str = "producer_byte_rate";
/// Bytes a second that Fetch responses may have.
pub const CONSUMER_BYTE_RATE: &str = "consumer_byte_rate";
/// Percent of one thread's time.
pub const REQUEST_PERCENTAGE: &str = "request_percentage";
/// Partitions a second that may be created or deleted (KIP-599).
pub const CONTROLLER_MUTATION_RATE: &str = "controller_mutation_rate";
/// New connections a second from one address (KIP-612).
pub const CONNECTION_CREATION_RATE: &str = "connection_creation_rate";

/// The clients that a quota applies to: a name for each entity type, or `None` for the type's
/// default.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuotaEntity(pub BTreeMap<String, Option<String>>);

impl QuotaEntity {
    /// The entity of these types and names, like `[(USER, Some("alice")), (CLIENT_ID, None)]`.
    pub fn of<'a>(parts: impl IntoIterator<Item = (&'a str, Option<&'a str>)>) -> Self {
        let owned = |(kind, name): (&str, Option<&str>)| (kind.into(), name.map(Into::into));
        Self(parts.into_iter().map(owned).collect())
    }

    pub fn of_record(record: &ClientQuotaRecord) -> Self {
        let parts = record.entity.iter();
        Self::of(parts.map(|part| (&*part.entity_type, part.entity_name.as_deref())))
    }

    /// The entity's name of `entity_type`: `None` if it lacks the type, `Some(None)` if it has the
    /// type's default.
    pub fn name(&self, entity_type: &str) -> Option<Option<&str>> {
        self.0.get(entity_type).map(Option::as_deref)
    }

    /// The record that sets a quota of this entity, or removes it.
    pub(super) fn to_record(&self, key: &str, value: Option<f64>) -> ClientQuotaRecord {
        let parts = self.0.iter().map(|(kind, name)| EntityData {
            entity_type: kind.clone(),
            entity_name: name.clone(),
        });
        ClientQuotaRecord {
            entity: parts.collect(),
            key: key.to_owned(),
            value: Float64(value.unwrap_or_default()),
            remove: value.is_none(),
        }
    }
}

/// Formats an entity as Kafka's messages do.
impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self
            .0
            .iter()
            .map(|(kind, name)| format!("{kind}={}", name.as_deref().unwrap_or("null")));
        write!(
            f,
            "ClientQuotaEntity(entries={{{}}})",
            Vec::from_iter(parts).join(", ")
        )
    }
}

/// The limits of one entity by key.
pub type QuotaValues = BTreeMap<String, f64>;

/// All client quotas of an image. A clone is cheap.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ClientQuotas(RedBlackTreeMapSync<QuotaEntity, QuotaValues>);

impl ClientQuotas {
    /// Whether nobody has a quota.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether one is a clone of the other, by a comparison of pointers. It holds from image to image until a quota
    /// changes or a snapshot is loaded.
    pub fn is_same(&self, other: &Self) -> bool {
        self.0.ptr_eq(&other.0)
    }

    /// The limit that is set on exactly this entity.
    pub fn get(&self, entity: &QuotaEntity, key: &str) -> Option<f64> {
        self.0.get(entity)?.get(key).copied()
    }

    /// All entities that have a limit, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&QuotaEntity, &QuotaValues)> {
        self.0.iter()
    }

    /// Sets or removes the quota that `record` names.
    pub(super) fn apply(&mut self, record: &ClientQuotaRecord) {
        let entity = QuotaEntity::of_record(record);
        let mut values = self.0.get(&entity).cloned().unwrap_or_default();
        if record.remove {
            values.remove(&record.key)
        } else {
            values.insert(record.key.clone(), record.value.0)
        };
        if values.is_empty() {
            self.0.remove_mut(&entity);
        } else {
            self.0.insert_mut(entity, values);
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = ClientQuotaRecord> {
        self.iter().flat_map(|(entity, values)| {
            values
                .iter()
                .map(|(key, value)| entity.to_record(key, Some(*value)))
        })
    }
}
