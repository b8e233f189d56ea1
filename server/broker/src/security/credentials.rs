//! SCRAM users and delegation tokens, as the latest metadata has them.

use std::sync::{Arc, OnceLock, Weak};

use highwater_config::{BrokerConfig, Secret};
use highwater_controller::{ControllerHandle, InitialCredentials};
use highwater_metadata::MetadataPublisher;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::scram::ScramMechanism;
use highwater_sasl::{Credentials, Mechanism, ScramCredential, Token, token_hmac};

pub(super) struct ImageCredentials {
    /// Set once the node has metadata, which is before it serves.
    metadata: OnceLock<Weak<MetadataPublisher>>,
    initial: OnceLock<Arc<InitialCredentials>>,
    token_secret: Option<Secret>,
}

impl ImageCredentials {
    pub(super) fn new(config: &BrokerConfig) -> Self {
        ImageCredentials {
            metadata: OnceLock::new(),
            initial: OnceLock::new(),
            token_secret: config.delegation_token_secret().cloned(),
        }
    }

    pub(super) fn follow(&self, controller: &ControllerHandle) {
        self.initial
            .get_or_init(|| Arc::clone(controller.initial_credentials()));
        self.metadata
            .get_or_init(|| Arc::downgrade(controller.publisher()));
    }

    fn image(&self) -> Option<Arc<ClusterImage>> {
        Some(self.metadata.get()?.upgrade()?.image())
    }
}

impl Credentials for ImageCredentials {
    fn scram(&self, user: &str, mechanism: Mechanism) -> Option<ScramCredential> {
        let image = self.image()?;
        let mechanism = ScramMechanism::from_name(mechanism.name())?;
        let record = self.initial.get()?.get(&image, user, mechanism)?;
        Some(ScramCredential {
            salt: record.salt.0.clone(),
            stored_key: record.stored_key.0.clone(),
            server_key: record.server_key.0.clone(),
            iterations: record.iterations,
        })
    }

    fn token(&self, id: &str) -> Option<Token> {
        let image = self.image()?;
        let record = image.delegation_token(id)?;
        Some(Token {
            owner: record.owner.clone(),
            hmac: token_hmac(self.token_secret.as_ref()?.expose(), id),
            expires_at_ms: record.expiration_timestamp,
        })
    }
}
