//! The client's side of SCRAM.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use highwater_host::task;
use parking_lot::Mutex;
use subtle::ConstantTimeEq;

use super::keys::{self, Algorithm, MAX_ITERATIONS, MIN_ITERATIONS, ScramCredential};
use super::membership;
use super::messages::{self, ServerFirst};
use crate::sasl::credentials::Credentials;
use crate::sasl::error::LoginError;
use crate::sasl::gs2;

/// How many salted passwords are kept. Servers of earlier releases each make up their own salt for a user of their JAAS entry.
const MAX_KEPT_SALTS: usize = 256;

type SaltAndIterations = (Vec<u8>, i32);

pub(crate) struct ScramClient {
    algorithm: Algorithm,
    user: String,
    password: String,
    by_token: bool,
    salted: Mutex<BTreeMap<SaltAndIterations, Vec<u8>>>,
    /// Set if the client is a node.
    metadata: OnceLock<Arc<dyn Credentials>>,
}

/// A login whose first message has been sent.
pub(crate) struct Begun {
    nonce: String,
    bare: String,
}

/// A login whose proof is out: the signature that the server owes.
pub(crate) struct Proven(Vec<u8>);

impl ScramClient {
    pub(crate) fn new(algorithm: Algorithm, user: &str, password: &str, by_token: bool) -> Self {
        Self {
            algorithm,
            user: user.to_owned(),
            password: password.to_owned(),
            by_token,
            salted: Mutex::default(),
            metadata: OnceLock::new(),
        }
    }

    /// Name and password, unless they are a token's.
    pub(crate) fn user(&self) -> Option<(&str, &str)> {
        (!self.by_token).then_some((&self.user, &self.password))
    }

    pub(crate) fn show_membership(&self, metadata: Arc<dyn Credentials>) {
        self.metadata.get_or_init(|| metadata);
    }

    pub(crate) fn begin(&self) -> (Begun, Vec<u8>) {
        let nonce = keys::random_text();
        let secret = self.metadata.get().and_then(|known| known.salt_secret());
        let extension = match secret {
            _ if self.by_token => ",tokenauth=true".to_owned(),
            Some(secret) => format!(
                ",{}={}",
                membership::EXTENSION,
                membership::mark(&secret, &nonce)
            ),
            None => String::new(),
        };
        let bare = format!("n={},r={nonce}{extension}", gs2::escape(&self.user));
        let message = format!("n,,{bare}").into_bytes();
        (Begun { nonce, bare }, message)
    }

    pub(crate) async fn prove(
        self: &Arc<Self>,
        begun: Begun,
        token: &[u8],
    ) -> Result<(Proven, Vec<u8>), LoginError> {
        let first = ServerFirst::read(token)
            .filter(|first| first.nonce.starts_with(&begun.nonce) && first.nonce != begun.nonce)
            .ok_or_else(|| LoginError("Invalid SCRAM server first message".to_owned()))?;
        let iterations = first.iterations;
        if !(MIN_ITERATIONS..=MAX_ITERATIONS).contains(&iterations) {
            return Err(LoginError(format!(
                "The server asks for {iterations} SCRAM iterations, which is outside the allowed range of \
                 {MIN_ITERATIONS} to {MAX_ITERATIONS}"
            )));
        }
        let salted = self.salted_password(first.salt.clone(), iterations).await?;
        let credential =
            ScramCredential::from_salted_password(self.algorithm, &salted, &first.salt, iterations);
        let without_proof = format!("c=biws,r={}", first.nonce);
        let transcript = format!("{},{},{without_proof}", begun.bare, first.text);
        let proof = BASE64_STANDARD.encode(credential.proof(self.algorithm, &salted, &transcript));
        Ok((
            Proven(credential.server_signature(self.algorithm, &transcript)),
            format!("{without_proof},p={proof}").into_bytes(),
        ))
    }

    async fn salted_password(
        self: &Arc<Self>,
        salt: Vec<u8>,
        iterations: i32,
    ) -> Result<Vec<u8>, LoginError> {
        let key = (salt, iterations);
        if let Some(salted) = self.salted.lock().get(&key) {
            return Ok(salted.clone());
        }
        let client = self.clone();
        let deriving = task::spawn_blocking(move || {
            let salted = keys::salted_password(client.algorithm, &client.password, &key.0, key.1);
            let mut kept = client.salted.lock();
            if kept.len() >= MAX_KEPT_SALTS {
                kept.clear();
            }
            kept.insert(key, salted.clone());
            salted
        });
        (deriving.await).map_err(|error| {
            LoginError(format!("Cannot compute the salted SCRAM password: {error}"))
        })
    }
}

impl Proven {
    /// Checks that the server knows the credential too.
    pub(crate) fn check(&self, token: &[u8]) -> Result<(), LoginError> {
        match messages::server_signature(token) {
            Some(signature) if bool::from(signature.ct_eq(&self.0)) => Ok(()),
            _ => Err(LoginError(
                "Invalid server signature in server final message".to_owned(),
            )),
        }
    }
}
