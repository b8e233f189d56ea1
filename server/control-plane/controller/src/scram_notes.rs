//! What the cluster stores about SCRAM besides the credentials: which users were deleted, and a secret from which the
//! salts of unknown users are made up, so that a login does not reveal whether a user exists.
//!
//! Kafka has no record for either, so they are stored as settings of broker -1, which cannot exist. Earlier releases
//! and Apache Kafka keep such settings and ignore them.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use highwater_config::SecurityProtocol;
use highwater_replication::cluster::records::{ConfigRecord, Endpoint};
use highwater_replication::cluster::{ClusterImage, ConfigMap, ConfigResource, MetadataRecord};
use highwater_sasl::scram::{Algorithm, random_salt, salted_password};
use highwater_storage::BrokerId;

use crate::error::log_failure;
use crate::handle::{ControllerHandle, Decision};

const SALT_SECRET: &str = "scram.salt.secret";

/// The salt secret and the deleted users of one metadata image.
#[doc(hidden)]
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
        self.0.as_ref()?.get(SALT_SECRET).map(String::as_str)
    }

    /// Whether a credential of `user` was ever deleted.
    pub fn was_deleted(&self, user: &str) -> bool {
        (self.0.as_ref()).is_some_and(|notes| notes.contains_key(&deletion_key(user)))
    }

    /// The record that marks `user` as deleted; `None` if the mark exists. It is written with the deletion of a
    /// credential. Without it, a password for that user in some node's JAAS entry would be valid again, and the
    /// controller cannot see those entries.
    pub fn note_deletion(&self, user: &str) -> Option<MetadataRecord> {
        (!self.was_deleted(user)).then(|| record(deletion_key(user), "true".to_owned()))
    }
}

/// The key of the setting that marks `user` as deleted. It holds a digest, so that it is short and does not keep the
/// name.
fn deletion_key(user: &str) -> String {
    let digest = salted_password(Algorithm::Sha256, "deleted", user.as_bytes(), 1);
    format!("scram.deleted.{}", URL_SAFE_NO_PAD.encode(&digest[..16]))
}

/// The record that stores `value` as the setting `name` of broker -1, where the deleted SCRAM users and the salt secret
/// are kept.
fn record(name: String, value: String) -> MetadataRecord {
    let resource = ScramNotes::resource();
    let record = ConfigRecord {
        resource_type: resource.resource_type.id(),
        resource_name: resource.name.to_string(),
        name,
        value: Some(value),
    };
    record.into()
}

/// Whether somebody may log in by SCRAM and there is no secret yet. A cluster without SASL never gets one.
fn lacks_salt_secret(image: &ClusterImage) -> bool {
    let has_sasl = |end_point: &Endpoint| {
        [SecurityProtocol::SaslPlaintext, SecurityProtocol::SaslSsl]
            .iter()
            .any(|protocol| protocol.id() == end_point.security_protocol)
    };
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
                    lacks_salt_secret(image).then(|| record(SALT_SECRET.to_owned(), secret)),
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
