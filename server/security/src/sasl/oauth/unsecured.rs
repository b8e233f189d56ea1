//! Tokens without a signature, for development: made and checked by the options of the JAAS entry.

use base64::Engine;
use serde_json::{Map, Value};

use super::jwt::{BASE64_URL, Bearer, Jwt};
use crate::sasl::error::SaslError;
use crate::sasl::jaas::JaasEntry;
use crate::sasl::settings::{JAAS_CONFIG, trim};

/// Checks tokens by the options `unsecuredValidator*`.
pub(super) struct UnsecuredValidator {
    principal_claim: String,
    scope_claim: String,
    required_scope: Vec<String>,
    skew_ms: i64,
}

impl UnsecuredValidator {
    pub(super) fn new(entry: &JaasEntry) -> Result<Self, SaslError> {
        let required_scope = text(entry, "unsecuredValidatorRequiredScope", "");
        Ok(Self {
            principal_claim: text(entry, "unsecuredValidatorPrincipalClaimName", "sub").to_owned(),
            scope_claim: text(entry, "unsecuredValidatorScopeClaimName", "scope").to_owned(),
            required_scope: (required_scope.split_ascii_whitespace().map(str::to_owned)).collect(),
            skew_ms: count(entry, "unsecuredValidatorAllowableClockSkewMs", "0")?,
        })
    }

    pub(super) fn check(&self, jwt: &Jwt<'_>, now_ms: i64) -> Result<Bearer, String> {
        if jwt.header("alg") != Some("none") || !jwt.signature.is_empty() {
            return Err(
                "the token is signed, and sasl.oauthbearer.jwks.endpoint.url is not in use"
                    .to_owned(),
            );
        }
        jwt.check_past("iat", now_ms, self.skew_ms)?;
        let bearer = jwt.bearer(&self.principal_claim, now_ms, self.skew_ms)?;
        if jwt.time_ms("iat")? >= jwt.time_ms("exp")? {
            Err("the token expires before it is issued".to_owned())
        } else {
            Ok(bearer)
        }
    }

    /// The required scope, if the token lacks a part of it.
    pub(super) fn lacking_scope(&self, jwt: &Jwt<'_>) -> Option<String> {
        let granted = jwt.texts(&self.scope_claim).unwrap_or_default();
        let is_granted = |scope: &String| granted.iter().any(|granted| trim(granted) == scope);
        (!self.required_scope.iter().all(is_granted)).then(|| self.required_scope.join(" "))
    }
}

/// Makes tokens by the options `unsecuredLogin*`.
pub(super) struct UnsecuredIssuer {
    claims: Map<String, Value>,
    lifetime_seconds: i64,
}

impl UnsecuredIssuer {
    pub(super) fn new(entry: &JaasEntry) -> Result<Self, SaslError> {
        let mut claims = Map::new();
        for (name, value) in entry.options_with("unsecuredLoginStringClaim_") {
            claims.insert(name.to_owned(), value.into());
        }
        for (name, value) in entry.options_with("unsecuredLoginNumberClaim_") {
            let number = (value.trim().parse().ok()).filter(|number: &f64| number.is_finite());
            let number = number.ok_or_else(|| {
                wrong(format!("unsecuredLoginNumberClaim_{name} is not a number"))
            })?;
            claims.insert(name.to_owned(), number.into());
        }
        for (name, value) in entry.options_with("unsecuredLoginListClaim_") {
            // The first character separates the items.
            let mut rest = value.chars();
            let items = match (rest.next(), rest.as_str()) {
                (None, _) | (_, "") => Vec::new(),
                (Some(separator), items) => items.split(separator).collect(),
            };
            claims.insert(name.to_owned(), items.into());
        }
        if let Some(claim) = (["iat", "exp"].iter()).find(|claim| claims.contains_key(**claim)) {
            return Err(wrong(format!("the claim {claim} cannot be set")));
        }
        let principal = text(entry, "unsecuredLoginPrincipalClaimName", "sub");
        if !claims.get(principal).is_some_and(Value::is_string) {
            return Err(wrong(format!(
                "OAUTHBEARER needs the option unsecuredLoginStringClaim_{principal}=\"NAME\", or the setting sasl.oauthbearer.token.endpoint.url"
            )));
        }
        Ok(Self {
            claims,
            lifetime_seconds: count(entry, "unsecuredLoginLifetimeSeconds", "3600")?,
        })
    }

    pub(super) fn issue(&self, now_ms: i64) -> String {
        let now = now_ms as f64 / 1000.0;
        let mut claims = self.claims.clone();
        claims.insert("iat".to_owned(), now.into());
        claims.insert(
            "exp".to_owned(),
            (now + self.lifetime_seconds as f64).into(),
        );
        let header = BASE64_URL.encode(r#"{"alg":"none"}"#);
        let claims = BASE64_URL.encode(Value::Object(claims).to_string());
        format!("{header}.{claims}.")
    }
}

fn text<'a>(entry: &'a JaasEntry, option: &str, default: &'a str) -> &'a str {
    let value = entry.option(option).map(trim);
    value.filter(|value| !value.is_empty()).unwrap_or(default)
}

fn count(entry: &JaasEntry, option: &str, default: &str) -> Result<i64, SaslError> {
    (text(entry, option, default).parse().ok())
        .filter(|count| *count >= 0)
        .ok_or_else(|| wrong(format!("{option} is not a whole number of 0 or more")))
}

fn wrong(reason: String) -> SaslError {
    SaslError::new(JAAS_CONFIG, reason)
}
