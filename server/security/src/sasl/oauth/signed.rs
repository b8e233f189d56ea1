//! What the claims of a signed token must say.

use super::jwt::{Bearer, Jwt};
use crate::sasl::error::SaslError;
use crate::sasl::settings::{self, Settings, trim};
use crate::sasl::step::for_log;

const ISSUER: &str = "sasl.oauthbearer.expected.issuer";
const AUDIENCE: &str = "sasl.oauthbearer.expected.audience";

pub(super) struct ClaimRules {
    issuer: Option<String>,
    /// One of them must be named. None: any.
    audiences: Vec<String>,
    subject_claim: String,
    scope_claim: String,
    skew_ms: i64,
}

impl ClaimRules {
    pub(super) fn new(settings: &Settings) -> Result<Self, SaslError> {
        let text = |key, default| settings::text(settings, key).unwrap_or(default).to_owned();
        let skew = settings::count(settings, "sasl.oauthbearer.clock.skew.seconds", 30)?;
        let rules = Self {
            issuer: settings::text(settings, ISSUER).map(str::to_owned),
            audiences: (text(AUDIENCE, "").split(',').map(trim))
                .filter(|audience| !audience.is_empty())
                .map(str::to_owned)
                .collect(),
            subject_claim: text("sasl.oauthbearer.sub.claim.name", "sub"),
            scope_claim: text("sasl.oauthbearer.scope.claim.name", "scope"),
            skew_ms: i64::try_from(skew.saturating_mul(1000)).unwrap_or(i64::MAX),
        };
        for (key, is_set, what) in [
            (ISSUER, rules.issuer.is_some(), "issuer"),
            (AUDIENCE, !rules.audiences.is_empty(), "audience"),
        ] {
            let waiver = format!("sasl.oauthbearer.allow.unverified.{what}");
            if !settings::flag(settings, &waiver)? && !is_set {
                let reason = format!(
                    "it must be set, or tokens issued for other services would be accepted; set {waiver}=true \
                     to accept any {what}"
                );
                return Err(SaslError::new(key, reason));
            }
        }
        Ok(rules)
    }

    pub(super) fn check(&self, jwt: &Jwt<'_>, now_ms: i64) -> Result<Bearer, String> {
        let issuer = jwt.text("iss");
        if self.issuer.is_some() && issuer != self.issuer.as_deref() {
            let issuer = for_log(issuer.unwrap_or_default());
            return Err(format!(
                "the token's issuer '{issuer}' does not match {ISSUER}"
            ));
        }
        let named = jwt.texts("aud")?;
        let is_named = |audience: &String| named.contains(&audience.as_str());
        if !self.audiences.is_empty() && !self.audiences.iter().any(is_named) {
            let named = for_log(&named.join(","));
            return Err(format!(
                "the token's audience '{named}' is not in {AUDIENCE}"
            ));
        }
        jwt.time_ms("iat")?.ok_or("the token has no claim iat")?;
        jwt.check_past("nbf", now_ms, self.skew_ms)?;
        if (jwt.texts(&self.scope_claim)?.iter()).any(|scope| trim(scope).is_empty()) {
            return Err(format!("the claim {} has an empty scope", self.scope_claim));
        }
        let mut bearer = jwt.bearer(&self.subject_claim, now_ms, self.skew_ms)?;
        // Kafka trims the subject of a signed token, and not that of an unsecured one.
        bearer.name = trim(&bearer.name).to_owned();
        Ok(bearer)
    }
}
