//! SCRAM users and delegation tokens, as the latest metadata has them.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use arc_swap::{ArcSwap, ArcSwapOption};
use highwater_config::{BrokerConfig, Secret};
use highwater_controller::{InitialCredentials, ScramNotes};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::scram::ScramMechanism;
use highwater_security::sasl::{
    ClientLogin, Credentials, Mechanism, ScramCredential, Token, token_hmac,
};

/// What all listeners of a node look users and tokens up in.
pub(super) struct ImageCredentials {
    /// Set once the node has metadata, which is before it serves. Newer than the publisher's while that is publishing.
    image: ArcSwapOption<ClusterImage>,
    known: ArcSwap<Known>,
    initial: OnceLock<Arc<InitialCredentials>>,
    token_secret: Option<Secret>,
}

/// What is worked out at each change of the credentials.
#[derive(Default)]
struct Known {
    notes: ScramNotes,
    salt_secret: Option<Arc<str>>,
    usual_iterations: BTreeMap<ScramMechanism, i32>,
}

impl ImageCredentials {
    pub(super) fn new(config: &BrokerConfig) -> Self {
        ImageCredentials {
            image: ArcSwapOption::empty(),
            known: ArcSwap::default(),
            initial: OnceLock::new(),
            token_secret: config.delegation_token_secret().cloned(),
        }
    }

    pub(super) fn begin_with(&self, initial: &Arc<InitialCredentials>) {
        self.initial.get_or_init(|| Arc::clone(initial));
    }

    /// Takes an image whose credentials are those of the one before.
    pub(super) fn advance(&self, image: &Arc<ClusterImage>) {
        self.image.store(Some(Arc::clone(image)));
    }

    /// Takes any image. The notes come first, so that a deleted user's JAAS password does not count in between.
    pub(super) fn update(&self, image: &Arc<ClusterImage>) {
        let notes = ScramNotes::of(image);
        let usual = |mechanism| Some((mechanism, usual_iterations(image, mechanism)?));
        self.known.store(Arc::new(Known {
            salt_secret: notes.salt_secret().map(Arc::from),
            notes,
            usual_iterations: ScramMechanism::ALL.into_iter().filter_map(usual).collect(),
        }));
        self.advance(image);
    }
}

fn usual_iterations(image: &ClusterImage, mechanism: ScramMechanism) -> Option<i32> {
    let stored = image.scram_credentials();
    let mut counts: BTreeMap<i32, usize> = BTreeMap::new();
    for credential in stored
        .users()
        .filter_map(|user| stored.get(user, mechanism))
    {
        *counts.entry(credential.iterations).or_default() += 1;
    }
    let most = counts.into_iter().max_by_key(|(_, count)| *count);
    most.map(|(iterations, _)| iterations)
}

pub(super) struct ListenerCredentials {
    pub(super) of_node: Arc<ImageCredentials>,
    /// How this node logs in to the same listener of others, if it does.
    pub(super) own_login: Option<ClientLogin>,
}

impl Credentials for ListenerCredentials {
    fn scram(&self, user: &str, mechanism: Mechanism) -> Option<ScramCredential> {
        let image = self.of_node.image.load_full()?;
        let mechanism = ScramMechanism::from_name(mechanism.name())?;
        let initial = self.of_node.initial.get()?;
        let record = initial.get(&image, user, mechanism)?;
        Some(ScramCredential {
            salt: record.salt.0.clone(),
            stored_key: record.stored_key.0.clone(),
            server_key: record.server_key.0.clone(),
            iterations: record.iterations,
        })
    }

    fn token(&self, id: &str) -> Option<Token> {
        let image = self.of_node.image.load_full()?;
        let record = image.delegation_token(id)?;
        Some(Token {
            owner: record.owner.clone(),
            hmac: token_hmac(self.of_node.token_secret.as_ref()?.expose(), id),
            expires_at_ms: record.expiration_timestamp,
        })
    }

    fn was_deleted(&self, user: &str) -> bool {
        self.of_node.known.load().notes.was_deleted(user)
    }

    fn own_password(&self, user: &str, mechanism: Mechanism) -> Option<&str> {
        let own = self.own_login.as_ref()?;
        let (name, password) = own.scram_user()?;
        (name == user && own.mechanism() == mechanism).then_some(password)
    }

    fn salt_secret(&self) -> Option<Arc<str>> {
        self.of_node.known.load().salt_secret.clone()
    }

    fn usual_iterations(&self, mechanism: Mechanism) -> Option<i32> {
        let mechanism = ScramMechanism::from_name(mechanism.name())?;
        let known = self.of_node.known.load();
        known.usual_iterations.get(&mechanism).copied()
    }
}
