//! The server's side of OAUTHBEARER.

use std::sync::Arc;

use tokio::sync::Notify;

use super::jwt::{Bearer, Jwt};
use super::key_set::{JWKS_URL, KeySet};
use super::message;
use super::signed::ClaimRules;
use super::unsecured::UnsecuredValidator;
use crate::sasl::error::SaslError;
use crate::sasl::jaas::JaasEntry;
use crate::sasl::mechanism::Mechanism;
use crate::sasl::settings::{self, JAAS_CONFIG, SERVER_HANDLER, Settings};
use crate::sasl::step::{Step, for_log};
use crate::sasl::used_credential::{Basis, UsedCredential};

const SIGNED_HANDLER: &str = "OAuthBearerValidatorCallbackHandler";
const UNSECURED_HANDLER: &str = "OAuthBearerUnsecuredValidatorCallbackHandler";

pub(crate) struct OAuthServer(Validator);

enum Validator {
    Unsecured(UnsecuredValidator),
    Signed(KeySet, ClaimRules),
}

/// Why a token does not count.
struct Refusal {
    /// The error as it is sent to the client.
    json: String,
    reason: String,
}

impl OAuthServer {
    /// Where Kafka would ignore a JWKS for want of its handler class and take forged tokens, this uses it.
    pub(crate) fn new(settings: &Settings, entries: &[JaasEntry]) -> Result<Self, SaslError> {
        let entry = (entries.iter()).find(|entry| entry.is_for(Mechanism::OAuthBearer));
        let handlers = [SIGNED_HANDLER, UNSECURED_HANDLER];
        let is_signed = match settings::class(settings, SERVER_HANDLER, &handlers)? {
            Some(handler) => handler == SIGNED_HANDLER,
            None => settings::text(settings, JWKS_URL).is_some(),
        };
        if !is_signed {
            let entry = entry.filter(|entry| entry.options_with("unsecured").next().is_some());
            let entry = entry.ok_or_else(|| {
                let ways = format!(
                    "OAUTHBEARER would accept unsigned tokens, which anybody can write. To require signed tokens, \
                     set {JWKS_URL}. To accept unsigned ones for development, give the listener's JAAS entry an \
                     option such as unsecuredLoginStringClaim_sub=\"admin\""
                );
                SaslError::new(JAAS_CONFIG, ways)
            })?;
            return Ok(Self(Validator::Unsecured(UnsecuredValidator::new(entry)?)));
        }
        let validators = ["DefaultJwtValidator", "BrokerJwtValidator"];
        settings::class(settings, settings::JWT_VALIDATOR, &validators)?;
        Ok(Self(Validator::Signed(
            KeySet::new(settings, entry)?,
            ClaimRules::new(settings)?,
        )))
    }

    pub(crate) fn warning(&self) -> Option<String> {
        match &self.0 {
            Validator::Unsecured(_) => Some(format!(
                "OAUTHBEARER accepts UNSECURED tokens: ANYBODY CAN LOG IN AS ANY USER. That is for development \
                 only; set {JWKS_URL} to require signed tokens"
            )),
            Validator::Signed(keys, _) => keys.endpoint().is_unprotected().then(|| {
                format!("{JWKS_URL} is not https: anyone who can impersonate that endpoint can log in as any user")
            }),
        }
    }

    pub(crate) async fn prepare(&self) -> Result<(), SaslError> {
        match &self.0 {
            Validator::Unsecured(_) => Ok(()),
            Validator::Signed(keys, _) => keys.start().await,
        }
    }

    pub(crate) fn report_withdrawals(&self, withdrawn: Arc<Notify>) {
        if let Validator::Signed(keys, _) = &self.0 {
            keys.report_withdrawals(withdrawn);
        }
    }

    /// Answers the client's message. A bad token is first answered with a challenge that says so; the second step is the
    /// failure that follows whatever the client sends then. A good signature sets `used_credential`.
    pub(crate) fn step(
        &self,
        message: &[u8],
        now_ms: i64,
        used_credential: &mut Option<UsedCredential>,
    ) -> (Step, Option<Step>) {
        let Some((identity, token)) = message::read(message) else {
            let reason = "the client's message is not a valid OAUTHBEARER message";
            return (Step::invalid(Mechanism::OAuthBearer, reason, None), None);
        };
        let bearer = match self.check(token, now_ms, used_credential) {
            Ok(bearer) => bearer,
            Err(Refusal { json, reason }) => {
                let failure = Step::failed(&json, &reason, identity.as_deref());
                return (Step::Challenge(json.into_bytes()), Some(failure));
            }
        };
        let Bearer {
            name,
            expires_at_ms,
        } = bearer;
        let step = match identity.filter(|identity| *identity != name) {
            None => Step::done(
                Vec::new(),
                format!("User:{name}"),
                false,
                Some(expires_at_ms),
            ),
            Some(other) => Step::failed(
                &format!(
                    "Authentication failed: Client requested an authorization id ({}) that is different from the token's principal name ({})",
                    for_log(&other),
                    for_log(&name)
                ),
                "the authorization id is not the token's subject",
                Some(&name),
            ),
        };
        (step, None)
    }

    fn check(
        &self,
        token: &str,
        now_ms: i64,
        used_credential: &mut Option<UsedCredential>,
    ) -> Result<Bearer, Refusal> {
        let invalid = |reason| Refusal {
            json: r#"{"status":"invalid_token"}"#.to_owned(),
            reason,
        };
        let jwt = Jwt::read(token).map_err(invalid)?;
        match &self.0 {
            Validator::Signed(keys, rules) => {
                let basis = Basis::Signed(keys.verify(&jwt).map_err(invalid)?);
                *used_credential = Some(UsedCredential {
                    basis,
                    is_node: false,
                });
                rules.check(&jwt, now_ms).map_err(invalid)
            }
            Validator::Unsecured(validator) => {
                let bearer = validator.check(&jwt, now_ms).map_err(invalid)?;
                validator.lacking_scope(&jwt).map_or(Ok(bearer), |scope| {
                    let scope = serde_json::Value::from(scope);
                    Err(Refusal {
                        json: format!(r#"{{"status":"insufficient_scope", "scope":{scope}}}"#),
                        reason: format!("the token lacks part of the required scope {scope}"),
                    })
                })
            }
        }
    }
}
