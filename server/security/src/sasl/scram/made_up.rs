//! Salts for names that have no stored credential, and the keys that are derived with them.
//!
//! A stored salt is the same on every node and after a restart. A made-up one must be so too, and a stranger must not be
//! able to compute it, or comparing salts would tell which users exist. So it is an HMAC under a secret of the cluster.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use parking_lot::Mutex;

use super::keys::{self, Algorithm, MIN_ITERATIONS, ScramCredential};
use crate::sasl::credentials::{Credentials, Token};

/// How many delegation tokens have their keys kept.
const MAX_KEPT_TOKENS: usize = 4096;

/// Stands in until the metadata has the cluster's secret.
static SECRET_OF_PROCESS: LazyLock<Arc<str>> = LazyLock::new(|| keys::random_text().into());

pub(super) type LazyCredential = Arc<OnceLock<ScramCredential>>;

/// What is made up with one secret and one count of iterations.
pub(super) struct MadeUp {
    algorithm: Algorithm,
    secret: Arc<str>,
    /// Of users; tokens have the fewest, as in Kafka.
    pub(super) iterations: i32,
    /// Of the JAAS entry's users. Derived all at once: a login that waits for them waits whatever its name.
    users: OnceLock<BTreeMap<String, ScramCredential>>,
    /// The credentials of delegation tokens, by the token's HMAC.
    tokens: Mutex<BTreeMap<Vec<u8>, LazyCredential>>,
}

impl MadeUp {
    /// What `credentials` call for now. That is what `latest` holds, or takes its place.
    pub(super) fn current(
        latest: &mut Option<Arc<Self>>,
        algorithm: Algorithm,
        credentials: &dyn Credentials,
    ) -> Arc<Self> {
        let secret = (credentials.salt_secret()).unwrap_or_else(|| SECRET_OF_PROCESS.clone());
        let iterations = (credentials.usual_iterations(algorithm.into())).unwrap_or(MIN_ITERATIONS);
        latest.take_if(|latest| latest.secret != secret || latest.iterations != iterations);
        let new = || Self {
            algorithm,
            secret,
            iterations,
            users: OnceLock::new(),
            tokens: Mutex::default(),
        };
        latest.get_or_insert_with(|| Arc::new(new())).clone()
    }

    /// A user and a token of one name differ in their salts. Else a name would be known to be a stored user's by
    /// getting two.
    pub(super) fn salt(&self, name: &str, is_token: bool) -> Vec<u8> {
        let text = [&[u8::from(is_token)], name.as_bytes()].concat();
        keys::base36(&self.algorithm.hmac(self.secret.as_bytes(), &text)).into_bytes()
    }

    pub(super) fn has_users(&self) -> bool {
        self.users.get().is_some()
    }

    pub(super) fn users(
        &self,
        passwords: &BTreeMap<String, String>,
    ) -> &BTreeMap<String, ScramCredential> {
        let derive = |(name, password): (&String, &String)| {
            let salt = self.salt(name, false);
            let keys =
                ScramCredential::from_password(self.algorithm, password, &salt, self.iterations);
            (name.clone(), keys)
        };
        (self.users).get_or_init(|| passwords.iter().map(derive).collect())
    }

    pub(super) fn place_for(&self, token: &Token) -> LazyCredential {
        let mut tokens = self.tokens.lock();
        if tokens.len() >= MAX_KEPT_TOKENS && !tokens.contains_key(&token.hmac) {
            tokens.clear();
        }
        tokens.entry(token.hmac.clone()).or_default().clone()
    }

    pub(super) fn token_keys<'a>(
        &self,
        id: &str,
        token: &Token,
        keys: &'a LazyCredential,
    ) -> &'a ScramCredential {
        keys.get_or_init(|| {
            let (password, salt) = (BASE64_STANDARD.encode(&token.hmac), self.salt(id, true));
            ScramCredential::from_password(self.algorithm, &password, &salt, MIN_ITERATIONS)
        })
    }
}
