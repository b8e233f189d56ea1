//! The credential that a login has used, kept so that the login can be checked again when users, tokens or signing keys
//! change.

use std::sync::Arc;

use crate::sasl::credentials::Credentials;
use crate::sasl::mechanism::Mechanism;
use crate::sasl::oauth::key_set::Signer;
use crate::sasl::scram::server::ScramServer;

/// The credential that a client has logged in with. Logins that nothing can take back at run time have none.
pub struct UsedCredential {
    pub(crate) basis: Basis,
    /// The client is another node, which stays when the password is changed: it knows no other until its restart.
    pub(crate) is_node: bool,
}

pub(crate) enum Basis {
    /// A SCRAM credential of the metadata.
    Stored {
        user: String,
        mechanism: Mechanism,
        stored_key: Vec<u8>,
    },
    /// An option `user_NAME` of a SCRAM mechanism's JAAS entry.
    Configured(String, Arc<ScramServer>),
    /// A delegation token, with the expiry that the client was told.
    Token { id: String, expires_at_ms: i64 },
    /// A bearer token, by the key that has signed it.
    Signed(Signer),
}

impl UsedCredential {
    /// Whether the login still holds.
    ///
    /// # Errors
    /// The reason, for the log.
    pub fn check(&self, credentials: &dyn Credentials) -> Result<(), &'static str> {
        match &self.basis {
            Basis::Stored {
                user,
                mechanism,
                stored_key,
            } => match credentials.scram(user, *mechanism) {
                None => Err("the user's credential was deleted"),
                Some(now) if now.stored_key == *stored_key || self.is_node => Ok(()),
                Some(_) => Err("the user's password was changed or set again"),
            },
            Basis::Configured(user, server) => {
                server.check_configured(user, self.is_node, credentials)
            }
            Basis::Token { id, expires_at_ms } => match credentials.token(id) {
                None => Err("the delegation token was removed"),
                // A new login is told the new lifetime, and ends with it.
                Some(now) if now.expires_at_ms < *expires_at_ms => {
                    Err("the delegation token's expiry was brought forward")
                }
                Some(_) => Ok(()),
            },
            Basis::Signed(signer) if signer.is_listed() => Ok(()),
            Basis::Signed(_) => Err("the key that signed the token was withdrawn"),
        }
    }
}
