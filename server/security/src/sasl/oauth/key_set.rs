//! A provider's keys, kept fresh.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use highwater_host::{clock, task};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{sleep, sleep_until};

use super::endpoint::{Endpoint, Retries};
use super::jwks::{Jwks, Key};
use super::jwt::Jwt;
use crate::sasl::error::SaslError;
use crate::sasl::jaas::JaasEntry;
use crate::sasl::settings::{self, Settings};

pub(super) const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";

/// The least time between two fetches that unknown keys cause: any stranger can name one.
const PAUSE: Duration = Duration::from_secs(10);
/// The least time between two fetches that the clock causes.
const MIN_REFRESH: Duration = Duration::from_millis(100);

pub(super) struct KeySet {
    shared: Arc<Shared>,
    refreshing: OnceLock<JoinHandle<()>>,
}

struct Shared {
    endpoint: Endpoint,
    retries: Retries,
    refresh: Duration,
    keys: Mutex<Arc<Jwks>>,
    /// A token named a key that is not there.
    missed: Notify,
    /// Told when a key is no longer listed.
    withdrawn: OnceLock<Arc<Notify>>,
}

/// The key that has signed a token.
pub(crate) struct Signer {
    key: Arc<Key>,
    of: Arc<Shared>,
}

impl Signer {
    pub(crate) fn is_listed(&self) -> bool {
        self.of.keys.lock().has(&self.key)
    }
}

impl KeySet {
    pub(super) fn new(settings: &Settings, entry: Option<&JaasEntry>) -> Result<Self, SaslError> {
        let refresh = "sasl.oauthbearer.jwks.endpoint.refresh.ms";
        Ok(Self {
            shared: Arc::new(Shared {
                endpoint: Endpoint::new(settings, JWKS_URL, entry)?,
                retries: Retries::new(settings, "sasl.oauthbearer.jwks.endpoint")?,
                refresh: settings::millis(settings, refresh, 3_600_000)?.max(MIN_REFRESH),
                keys: Mutex::default(),
                missed: Notify::new(),
                withdrawn: OnceLock::new(),
            }),
            refreshing: OnceLock::new(),
        })
    }

    pub(super) fn endpoint(&self) -> &Endpoint {
        &self.shared.endpoint
    }

    /// Fetches the keys, and goes on doing so until this is dropped.
    pub(super) async fn start(&self) -> Result<(), SaslError> {
        (self.shared.fetch().await).map_err(|reason| SaslError::new(JWKS_URL, reason))?;
        (self.refreshing).get_or_init(|| task::spawn(self.shared.clone().keep_fresh()));
        Ok(())
    }

    pub(super) fn report_withdrawals(&self, withdrawn: Arc<Notify>) {
        self.shared.withdrawn.get_or_init(|| withdrawn);
    }

    /// Checks the signature with the keys that are here now.
    pub(super) fn verify(&self, jwt: &Jwt<'_>) -> Result<Signer, String> {
        let keys = self.shared.keys.lock().clone();
        let key = keys.verify(jwt).map_err(|unverified| {
            if unverified.is_key_unknown {
                self.shared.missed.notify_one();
            }
            unverified.reason
        })?;
        let of = self.shared.clone();
        Ok(Signer { key, of })
    }
}

impl Drop for KeySet {
    fn drop(&mut self) {
        if let Some(refreshing) = self.refreshing.get() {
            refreshing.abort();
        }
    }
}

impl Shared {
    async fn fetch(&self) -> Result<(), String> {
        let json = self.endpoint.fetch(None, self.retries).await?;
        let keys = Jwks::read(&json).map_err(|reason| format!("{}: {reason}", self.endpoint))?;
        if keys.is_empty() {
            tracing::warn!(
                "{JWKS_URL} lists no signing key of type RSA, P-256, P-384 or Ed25519, so every token is rejected"
            );
        }
        let keys = Arc::new(keys);
        let before = std::mem::replace(&mut *self.keys.lock(), keys.clone());
        if let Some(withdrawn) = self.withdrawn.get().filter(|_| !keys.has_all_of(&before)) {
            withdrawn.notify_one();
        }
        Ok(())
    }

    async fn keep_fresh(self: Arc<Self>) {
        let mut paused_until = clock::now();
        let mut wait = self.refresh;
        loop {
            let missed = async {
                sleep_until(paused_until).await;
                self.missed.notified().await;
            };
            let is_missed = tokio::select! {
                biased;
                () = missed => true,
                () = sleep(wait) => false,
            };
            wait = self.refresh;
            if let Err(reason) = self.fetch().await {
                tracing::warn!(
                    reason,
                    "cannot refresh the signing keys from {JWKS_URL}; the previous keys stay in use"
                );
                // A withdrawn key should not count for another whole period.
                wait = wait.min(6 * PAUSE);
            }
            if is_missed {
                paused_until = clock::now() + PAUSE;
            }
        }
    }
}
