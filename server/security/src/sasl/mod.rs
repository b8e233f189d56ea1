//! JAAS entries and the SASL mechanisms, as server and as client.
//!
//! A [`ServerMechanism`] and a [`ClientLogin`] are made once from Kafka's settings, and begin an exchange of tokens for
//! each login. Neither knows the requests that carry the tokens.

mod client;
mod credentials;
mod error;
mod gs2;
mod jaas;
mod mechanism;
mod oauth;
mod plain;
pub mod scram;
mod server;
mod settings;
mod step;
mod used_credential;

#[cfg(test)]
mod tests;

pub use client::{ClientExchange, ClientLogin};
pub use credentials::{Credentials, NoCredentials, Token, is_token_hmac, token_hmac};
pub use error::{LoginError, SaslError};
pub use jaas::{JaasEntry, JaasFile};
pub use mechanism::Mechanism;
pub use scram::ScramCredential;
pub use server::UserSource;
pub use server::{ServerExchange, ServerMechanism};
pub use settings::{KEYS, SCRAM_USERS, Settings};
pub use step::Step;
pub use used_credential::UsedCredential;
