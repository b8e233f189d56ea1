//! The migration of the SCRAM users that releases before 0.1.45 stored for Bitnami's variables. A stored password
//! outranks that of a variable, so a change of the variable would have no effect.

use highwater_controller::{Decision, InitialCredentials, ScramNotes};
use highwater_replication::cluster::records::RemoveUserScramCredentialRecord;
use highwater_replication::cluster::scram::ScramMechanism;
use highwater_replication::cluster::{ClusterImage, MetadataRecord};
use highwater_security::sasl::{JaasEntry, SCRAM_USERS};

use super::start_error::StartError;
use crate::node::Broker;

/// Removes the stored credentials of the variables' users, if nobody has changed them since the cluster began. Only a
/// single node does, since other brokers may depend on them.
pub(super) async fn hand_users_to_variables(broker: &Broker) -> Result<(), StartError> {
    let entry = broker.config.static_config().entries().get(SCRAM_USERS);
    let entry = entry.and_then(|text| JaasEntry::parse(text).ok());
    let is_alone =
        broker.config.current().quorum.is_quorum_of_one() && broker.image().brokers().len() == 1;
    let Some(entry) = entry.filter(|_| is_alone && broker.controller.is_active()) else {
        return Ok(());
    };
    let initial = broker.controller.initial_credentials().clone();
    let submitted = broker.controller.submit(move |image, _| {
        let users = entry.options_with("user_");
        let records = users.flat_map(|(user, _)| removals(image, &initial, user));
        Decision {
            records: records.collect(),
            response: (),
        }
    });
    Ok(submitted.await?)
}

/// These leave no mark of a deleted user, which would keep the variable's password out.
fn removals(image: &ClusterImage, initial: &InitialCredentials, user: &str) -> Vec<MetadataRecord> {
    let mechanisms = ScramMechanism::ALL.into_iter();
    let stored = Vec::from_iter(mechanisms.filter_map(|it| image.scram_credential(user, it)));
    if !stored.iter().all(|it| initial.0.contains(it)) || ScramNotes::of(image).was_deleted(user) {
        return Vec::new();
    }
    let removals = stored
        .into_iter()
        .map(|it| RemoveUserScramCredentialRecord {
            name: it.name.clone(),
            mechanism: it.mechanism,
        });
    removals.map(Into::into).collect()
}
