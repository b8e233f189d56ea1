//! What the cluster stores about SCRAM besides the credentials: which users were deleted, and a secret from which the
//! salts of unknown users are made up, so that a login does not reveal whether a user exists.
//!
//! Kafka has no record for either, so they are stored as settings of broker -1, which cannot exist. Earlier releases
//! and Apache Kafka keep such settings and ignore them.
//!
//! Every deletion leaves a mark, which keeps a password in some node's JAAS entry from counting again. The active
//! controller [clears](sweep) the marks that no node needs.

mod sweep;

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use highwater_config::SecurityProtocol;
use highwater_replication::cluster::records::{ConfigRecord, Endpoint};
use highwater_replication::cluster::{
    ClusterImage, ConfigMap, ConfigResource, MetadataRecord, ResourceType,
};
use highwater_security::sasl::scram::{Algorithm, random_salt, salted_password};
use highwater_storage::BrokerId;

pub use self::sweep::{jaas_users_features, sweep_deleted_users};
use crate::error::log_failure;
use crate::handle::{ControllerHandle, Decision};

const SALT_SECRET: &str = "scram.salt.secret";
/// With the [digest] of a name, the key of a mark. Its value is the offset of the deletion, or `true` if an earlier
/// release wrote it.
const DELETED: &str = "scram.deleted.";
/// With the [digest] of a name, the key of a note that a JAAS entry has, or once had, a password for this user.
const IN_JAAS: &str = "scram.jaas.";
/// With a broker's id, the key of the offset at which its [listeners were last changed](may_add_jaas_users).
const LISTENERS_CHANGED: &str = "scram.listeners.changed.";

/// The salt secret and the deleted users of one metadata image.
#[derive(Clone, Default)]
pub struct ScramNotes(Option<Arc<ConfigMap>>);

impl ScramNotes {
    /// The config resource under which the deleted SCRAM users and the salt secret are stored: broker -1, which cannot
    /// exist. Kafka has no metadata record for either.
    pub fn resource() -> ConfigResource {
        ConfigResource::broker(BrokerId(-1))
    }

    /// What `image` stores about SCRAM besides the credentials: which users were deleted, and the salt secret.
    pub fn of(image: &ClusterImage) -> Self {
        Self(image.configs(&Self::resource()).cloned())
    }

    /// The secret from which salts are made up for unknown users, so that a SCRAM login does not reveal whether a user
    /// exists; `None` until a node serves SASL.
    pub fn salt_secret(&self) -> Option<&str> {
        self.get(SALT_SECRET)
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.0.as_ref()?.get(key).map(String::as_str)
    }

    /// The notes whose keys begin with `prefix`, without it.
    fn with_prefix(&self, prefix: &'static str) -> impl Iterator<Item = (&str, &str)> {
        let notes = self.0.iter().flat_map(|notes| notes.iter());
        notes.filter_map(move |(key, value)| Some((key.strip_prefix(prefix)?, value.as_str())))
    }

    /// Whether `user` is marked as deleted.
    pub fn was_deleted(&self, user: &str) -> bool {
        self.get(&deletion_key(user)).is_some()
    }

    /// The notes that have to be written together with `records`, which change `image`.
    pub fn for_change(image: &ClusterImage, records: &[MetadataRecord]) -> Vec<MetadataRecord> {
        let keys = records.iter().filter_map(|record| match record {
            MetadataRecord::RemoveUserScramCredential(removed) => Some(deletion_key(&removed.name)),
            MetadataRecord::Config(config)
                if config.resource_type == ResourceType::Broker.id()
                    && may_add_jaas_users(&config.name) =>
            {
                let broker = image.broker(BrokerId(config.resource_name.parse().ok()?))?;
                Some(format!("{LISTENERS_CHANGED}{}", broker.id))
            }
            _ => None,
        });
        keys.map(|key| record(key, Some((image.offset() + 1).to_string())))
            .collect()
    }
}

/// Whether a change of this setting can make a running broker read a JAAS entry.
fn may_add_jaas_users(key: &str) -> bool {
    matches!(key, "listeners" | "listener.security.protocol.map")
        || key.ends_with("sasl.jaas.config")
        || key.ends_with("sasl.enabled.mechanisms")
}

/// What stands for `user` in the metadata. It is short and does not keep the name.
fn digest(user: &str) -> String {
    let digest = salted_password(Algorithm::Sha256, "deleted", user.as_bytes(), 1);
    URL_SAFE_NO_PAD.encode(&digest[..16])
}

fn deletion_key(user: &str) -> String {
    format!("{DELETED}{}", digest(user))
}

/// The record that stores `value` as the setting `name` of broker -1, where the deleted SCRAM users and the salt secret
/// are kept. `None` removes the setting.
fn record(name: String, value: Option<String>) -> MetadataRecord {
    let resource = ScramNotes::resource();
    let record = ConfigRecord {
        resource_type: resource.resource_type.id(),
        resource_name: resource.name.to_string(),
        name,
        value,
    };
    record.into()
}

fn has_sasl(end_point: &Endpoint) -> bool {
    [SecurityProtocol::SaslPlaintext, SecurityProtocol::SaslSsl]
        .iter()
        .any(|protocol| protocol.id() == end_point.security_protocol)
}

/// Whether somebody may log in by SCRAM and there is no secret yet. A cluster without SASL never gets one.
fn lacks_salt_secret(image: &ClusterImage) -> bool {
    let of_brokers = image.brokers().values().flat_map(|one| &one.end_points);
    let of_controllers = image.controllers().values().flat_map(|one| &one.end_points);
    // Listeners that were added at run time are in no registration.
    let mut settings = (image.brokers().keys())
        .filter_map(|id| image.configs(&ConfigResource::broker(*id)))
        .flat_map(|settings| settings.get("listener.security.protocol.map"));
    ScramNotes::of(image).salt_secret().is_none()
        && (!image.scram_credentials().is_empty()
            || of_brokers.chain(of_controllers).any(has_sasl)
            || settings.any(|map| map.to_ascii_uppercase().contains(":SASL_")))
}

/// Writes a random salt secret as soon as the cluster needs one and this node is the active controller. Returns when
/// the metadata has a secret.
pub(crate) async fn provide_salt_secret(controller: ControllerHandle) {
    let mut published = controller.committed().published_offset();
    let mut active = controller.active_controller();
    while ScramNotes::of(&controller.committed().image())
        .salt_secret()
        .is_none()
    {
        if controller.is_active() && lacks_salt_secret(&controller.committed().image()) {
            let secret = String::from_utf8_lossy(&random_salt()).into_owned();
            let submitted = controller.commit(move |image, _| Decision {
                records: Vec::from_iter(
                    lacks_salt_secret(image).then(|| record(SALT_SECRET.to_owned(), Some(secret))),
                ),
                response: (),
            });
            if let Err(error) = submitted.await {
                log_failure("storing the secret of SCRAM's salts", &error);
            }
        }
        tokio::select! {
            Ok(()) = published.changed() => {}
            Ok(()) = active.changed() => {}
            else => return,
        }
    }
}
