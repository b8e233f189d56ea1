//! Changes of SCRAM users that this node's own settings would undo, or that would lock the nodes out.

use std::collections::BTreeSet;

use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::scram::ScramMechanism;
use highwater_security::sasl::scram::Algorithm;
use highwater_security::sasl::{ScramCredential, UserSource};

use super::{NodeSecurity, outgoing};

const OF_FLAG: &str = "This user is defined by --sasl, and the password given there would stay valid: change or \
     remove the user in that option";
const OF_NODES: &str = "The nodes log in to each other as this user, and would be locked out: first switch them to \
     another user with a rolling restart";

impl NodeSecurity {
    /// The SCRAM users that have a password in a JAAS entry of this node.
    pub(crate) fn jaas_users(&self) -> BTreeSet<String> {
        let loaded = self.loaded.load();
        let mechanisms = loaded.sasl.values().flat_map(|sasl| &sasl.mechanisms);
        mechanisms
            .flat_map(|offered| offered.server.scram_users_of_jaas_entry())
            .collect()
    }

    /// Where a SCRAM mechanism of this node has a password for `user` from, other than the metadata.
    pub(crate) fn source_of(&self, user: &str) -> Option<UserSource> {
        let loaded = self.loaded.load();
        let mechanisms = loaded.sasl.values().flat_map(|sasl| &sasl.mechanisms);
        let sources = mechanisms.filter_map(|offered| offered.server.scram_user(user));
        sources.max()
    }

    /// Why the credential of `user` for `algorithm` must not become `new`, or be deleted if that is `None`. Takes
    /// milliseconds for the user that the nodes log in as.
    ///
    /// If the nodes' user is stored, its password may change, as in Apache Kafka: a rolling restart with the new one
    /// follows, and until then they take the old one from each other.
    pub(crate) fn objection(
        &self,
        image: &ClusterImage,
        user: &str,
        algorithm: Algorithm,
        new: Option<&ScramCredential>,
    ) -> Option<&'static str> {
        let stored = |code| image.scram_credential(user, ScramMechanism::from_code(code)?);
        let source = self.source_of(user);
        if source == Some(UserSource::Flag) {
            // Earlier releases have stored credentials for such users. Deleting one leaves the flag's password.
            return (new.is_some() || stored(algorithm.code()).is_none()).then_some(OF_FLAG);
        }
        let locks_out = outgoing(&self.config.current()).any(|(_, shared)| {
            let layers = shared.current();
            let Some(login) = &layers.login else {
                return false;
            };
            let password = login.scram_user().filter(|(name, _)| *name == user);
            let Some(((_, password), own)) = password.zip(login.mechanism().scram()) else {
                return false;
            };
            let rests_on_jaas = source.is_some() && stored(own.code()).is_none();
            match new {
                None => rests_on_jaas || own == algorithm,
                Some(new) => rests_on_jaas && !new.is_of_password(algorithm, password),
            }
        });
        locks_out.then_some(OF_NODES)
    }
}
