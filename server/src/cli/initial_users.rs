//! The users that the settings give a new cluster.

use highwater_config::DynamicConfig;
use highwater_controller::{InitialCredentials, scram_record};

use highwater_security::sasl::scram::{MIN_ITERATIONS, ScramCredential, random_salt};

/// The SCRAM users that the variables of Bitnami's image give a new cluster. Only controllers store them.
pub(super) fn initial_users(config: &DynamicConfig) -> InitialCredentials {
    let current = config.current();
    let users = config.static_config().initial_users().iter();
    let records = users
        .filter(|_| current.quorum.roles.controller)
        .filter_map(|(mechanism, name, password)| {
            let algorithm = mechanism.scram()?;
            let credential = ScramCredential::from_password(
                algorithm,
                password.expose(),
                &random_salt(),
                MIN_ITERATIONS,
            );
            Some(scram_record(name, algorithm, credential))
        });
    InitialCredentials(records.collect())
}
