//! What the cluster's metadata knows about those who log in.

use std::fmt;
use std::sync::Arc;

use ring::hmac;

use crate::sasl::mechanism::Mechanism;
use crate::sasl::scram::ScramCredential;

/// SCRAM credentials and delegation tokens as they are now.
pub trait Credentials: Send + Sync {
    /// The credential of the user with this name ("alice").
    fn scram(&self, user: &str, mechanism: Mechanism) -> Option<ScramCredential>;

    /// The delegation token with this id, also if it has expired.
    fn token(&self, id: &str) -> Option<Token>;

    /// Whether a credential of this user, whom a JAAS entry names, was deleted.
    fn was_deleted(&self, _user: &str) -> bool {
        false
    }

    /// This node's password, if it logs in to the same listener of others as `user` by `mechanism`.
    fn own_password(&self, _user: &str, _mechanism: Mechanism) -> Option<&str> {
        None
    }

    /// The cluster's secret for the salts of names that have no stored credential.
    fn salt_secret(&self) -> Option<Arc<str>> {
        None
    }

    /// The count of iterations that most stored credentials have, which unknown names are then told too.
    fn usual_iterations(&self, _mechanism: Mechanism) -> Option<i32> {
        None
    }
}

/// The [`Credentials`] of a node that has no metadata.
#[derive(Debug, Clone, Copy)]
pub struct NoCredentials;

impl Credentials for NoCredentials {
    fn scram(&self, _: &str, _: Mechanism) -> Option<ScramCredential> {
        None
    }

    fn token(&self, _: &str) -> Option<Token> {
        None
    }
}

/// A delegation token (KIP-48).
#[derive(Clone)]
pub struct Token {
    /// The principal as whom its holder acts ("User:alice").
    pub owner: String,
    /// Its [`token_hmac`].
    pub hmac: Vec<u8>,
    /// When it ends, in milliseconds since 1970.
    pub expires_at_ms: i64,
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token")
            .field("owner", &self.owner)
            .field("expires_at_ms", &self.expires_at_ms)
            .finish_non_exhaustive()
    }
}

/// Whether `candidate` is the [`token_hmac`] of `id`, compared in constant time.
pub fn is_token_hmac(secret: impl AsRef<[u8]>, id: &str, candidate: &[u8]) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA512, secret.as_ref());
    hmac::verify(&key, id.as_bytes(), candidate).is_ok()
}

/// The secret of the delegation token `id` under `delegation.token.secret.key`. In base64 it is the token's password.
pub fn token_hmac(secret: impl AsRef<[u8]>, id: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA512, secret.as_ref());
    hmac::sign(&key, id.as_bytes()).as_ref().to_vec()
}
