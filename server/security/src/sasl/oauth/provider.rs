//! Tokens from a provider, by the grant of client credentials (RFC 6749, 4.4), kept until they are due for renewal.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use highwater_host::{clock, random};
use serde_json::Value;
use tokio::sync::Mutex;

use super::endpoint::{Endpoint, Form, Retries};
use super::jwt::Jwt;
use super::message;
use crate::sasl::error::SaslError;
use crate::sasl::jaas::JaasEntry;
use crate::sasl::settings::{self, Settings};

/// Even a token that a server refuses is kept this long, so that a wrong audience does not flood the provider.
const MIN_KEPT_MS: i64 = 1000;

pub(super) struct Provider {
    endpoint: Endpoint,
    form: Form,
    retries: Retries,
    renewal: Renewal,
    /// Held while the provider is asked, so that all connections wait for one answer.
    kept: Mutex<Option<Kept>>,
}

struct Kept {
    token: String,
    fetched_at_ms: i64,
    renew_at_ms: i64,
    expires_at_ms: i64,
}

/// `sasl.login.refresh.*`.
struct Renewal {
    factor: f64,
    jitter: f64,
    min_period_ms: f64,
    buffer_ms: f64,
}

impl Provider {
    pub(super) fn new(
        endpoint: Endpoint,
        settings: &Settings,
        entry: Option<&JaasEntry>,
    ) -> Result<Self, SaslError> {
        let is_encoded = settings::flag(settings, "sasl.oauthbearer.header.urlencode")?;
        let value = |key, option| {
            settings::text(settings, key).or_else(|| Some(entry?.option(option)?.trim()))
        };
        let credential = |key, option| match value(key, option) {
            Some(value) if is_encoded => Ok(form_encoded(value)),
            Some(value) => Ok(value.to_owned()),
            None => Err(SaslError::new(
                key,
                "this setting is required for requests to the token endpoint",
            )),
        };
        let id = credential("sasl.oauthbearer.client.credentials.client.id", "clientId")?;
        let secret = "sasl.oauthbearer.client.credentials.client.secret";
        let secret = credential(secret, "clientSecret")?;
        let mut body = "grant_type=client_credentials".to_owned();
        match value("sasl.oauthbearer.scope", "scope") {
            None | Some("") => {}
            Some(scope) if is_encoded => body += &format!("&scope={}", form_encoded(scope)),
            Some(scope) => body += &format!("&scope={scope}"),
        }
        Ok(Self {
            endpoint,
            form: Form {
                authorization: format!(
                    "Basic {}",
                    BASE64_STANDARD.encode(format!("{id}:{secret}"))
                ),
                body,
            },
            retries: Retries::new(settings, "sasl.login")?,
            renewal: Renewal::new(settings)?,
            kept: Mutex::default(),
        })
    }

    /// A token that is not due for renewal, or else one that is still valid while the provider gives no other.
    pub(super) async fn token(&self) -> Result<String, String> {
        let mut kept = self.kept.lock().await;
        let now_ms = clock::now_ms();
        let fresh = match kept.as_mut().filter(|kept| now_ms < kept.expires_at_ms) {
            None => self.fetch(self.retries).await?,
            Some(valid) if now_ms < valid.renew_at_ms => return Ok(valid.token.clone()),
            Some(valid) => match self.fetch(Retries::default()).await {
                Ok(fresh) => fresh,
                Err(reason) => {
                    tracing::warn!(
                        reason,
                        "cannot refresh the OAuth token; the current token is still valid"
                    );
                    let pause_ms =
                        i64::try_from(self.retries.total.as_millis()).unwrap_or(i64::MAX);
                    valid.renew_at_ms = clock::now_ms().saturating_add(pause_ms);
                    return Ok(valid.token.clone());
                }
            },
        };
        Ok(kept.insert(fresh).token.clone())
    }

    /// Makes the kept token due for renewal: the key that signed it may have been withdrawn.
    pub(super) async fn on_refused(&self) {
        if let Some(kept) = self.kept.lock().await.as_mut() {
            let earliest_ms = kept.fetched_at_ms.saturating_add(MIN_KEPT_MS);
            kept.renew_at_ms = kept.renew_at_ms.min(earliest_ms);
        }
    }

    async fn fetch(&self, retries: Retries) -> Result<Kept, String> {
        let answer = self.endpoint.fetch(Some(&self.form), retries).await?;
        let answer: Value = serde_json::from_slice(&answer).unwrap_or_default();
        let token = (["access_token", "id_token"].iter())
            .filter_map(|name| answer[name].as_str().map(str::trim))
            .find(|token| message::is_token(token))
            .ok_or_else(|| format!("{}: the response has no access_token", self.endpoint))?;
        let now_ms = clock::now_ms();
        let by_claim = Jwt::read(token).and_then(|jwt| jwt.time_ms("exp"));
        // A token that tells its life in neither way is used once.
        let life_ms = match by_claim {
            Ok(Some(expires_at_ms)) => expires_at_ms.saturating_sub(now_ms),
            _ => (answer["expires_in"].as_i64().unwrap_or(0)).saturating_mul(1000),
        };
        let chance = f64::from(random::u32()) / f64::from(u32::MAX);
        Ok(Kept {
            token: token.to_owned(),
            fetched_at_ms: now_ms,
            renew_at_ms: now_ms.saturating_add(self.renewal.after_ms(life_ms, chance)),
            expires_at_ms: now_ms.saturating_add(life_ms),
        })
    }
}

impl Renewal {
    fn new(settings: &Settings) -> Result<Self, SaslError> {
        let number = |name, default, range| {
            settings::within(
                settings,
                &format!("sasl.login.refresh.{name}"),
                default,
                range,
            )
        };
        Ok(Self {
            factor: number("window.factor", 0.8, 0.5..=1.0)?,
            jitter: number("window.jitter", 0.05, 0.0..=0.25)?,
            min_period_ms: number("min.period.seconds", 60.0, 0.0..=900.0)? * 1000.0,
            buffer_ms: number("buffer.seconds", 300.0, 0.0..=3600.0)? * 1000.0,
        })
    }

    /// When a token with this life is renewed. `chance` is from 0 to 1. Period and buffer count only if both fit.
    fn after_ms(&self, life_ms: i64, chance: f64) -> i64 {
        let life_ms = life_ms as f64;
        let share = life_ms * (self.factor + self.jitter * chance).min(1.0);
        let after_ms = if self.min_period_ms + self.buffer_ms <= life_ms {
            share.min(life_ms - self.buffer_ms).max(self.min_period_ms)
        } else {
            share
        };
        after_ms.round() as i64
    }
}

fn form_encoded(text: &str) -> String {
    let encoded = text.bytes().map(|byte| match byte {
        b' ' => "+".to_owned(),
        _ if byte.is_ascii_alphanumeric() || b"-_.*".contains(&byte) => char::from(byte).into(),
        _ => format!("%{byte:02X}"),
    });
    encoded.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_renewed_at_a_share_of_its_life_and_before_the_buffer() {
        let renewal = Renewal::new(&Settings::new()).expect("the defaults");
        assert_eq!(renewal.after_ms(3_600_000, 0.0), 2_880_000);
        assert_eq!(renewal.after_ms(3_600_000, 1.0), 3_060_000);
        assert_eq!(renewal.after_ms(600_000, 0.0), 300_000, "the buffer");
        assert_eq!(renewal.after_ms(10_000, 0.0), 8_000, "too short for it");
    }
}
