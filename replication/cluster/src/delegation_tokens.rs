//! The life of a delegation token (KIP-48): creation, renewal, expiry and removal as records.

use std::collections::BTreeSet;

use super::image::ClusterImage;
use super::records::{DelegationTokenRecord, MetadataRecord, RemoveDelegationTokenRecord};
use super::scram::ScramMechanism;

/// How long tokens live, in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TokenTimes {
    /// `delegation.token.max.lifetime.ms`: the limit that no renewal extends.
    pub max_lifetime_ms: i64,
    /// `delegation.token.expiry.time.ms`: from its creation or a renewal.
    pub expiry_time_ms: i64,
}

/// Why a request about a token is refused. Responses carry only the code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// DELEGATION_TOKEN_NOT_FOUND.
    #[error("the delegation token does not exist")]
    NotFound,
    /// DELEGATION_TOKEN_OWNER_MISMATCH.
    #[error("only the owner and the renewers may renew or expire a delegation token")]
    OwnerMismatch,
    /// DELEGATION_TOKEN_EXPIRED.
    #[error("the token has expired")]
    Expired,
    /// INVALID_PRINCIPAL_TYPE.
    #[error("a token renewer's principal is not of type User")]
    InvalidPrincipalType,
    /// INVALID_REQUEST.
    #[error("a principal is too long for a metadata record")]
    PrincipalTooLong,
}

/// A request for a new token. Principals include their type: `User:alice`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewToken {
    /// A random id.
    pub token_id: String,
    /// The principal that a login with the token acts as.
    pub owner: String,
    /// The principal that asks for the token.
    pub requester: String,
    /// The principals besides the owner that may renew and expire it.
    pub renewers: Vec<String>,
    /// The limit that no renewal extends; 0 or less for the broker's maximum.
    pub max_lifetime_ms: i64,
}

/// The end of a period that begins at `now_ms` and lasts for `asked` ms, but at most `limit`. An
/// `asked` of 0 or less means `limit`.
fn end_of_period(now_ms: i64, asked: i64, limit: i64) -> i64 {
    now_ms.saturating_add(if asked > 0 { asked.min(limit) } else { limit })
}

/// The record that creates `token`.
///
/// # Errors
/// When a renewer is not of type `User`, or a principal is too long.
pub fn create_token(
    token: NewToken,
    times: TokenTimes,
    now_ms: i64,
) -> Result<DelegationTokenRecord, TokenError> {
    if !token
        .renewers
        .iter()
        .all(|renewer| renewer.starts_with("User:"))
    {
        return Err(TokenError::InvalidPrincipalType);
    }
    // Type and name come as two strings, and are stored as one.
    let is_too_long = |principal: &String| i16::try_from(principal.len()).is_err();
    if token
        .renewers
        .iter()
        .chain([&token.owner, &token.requester])
        .any(is_too_long)
    {
        return Err(TokenError::PrincipalTooLong);
    }
    let max_timestamp = end_of_period(now_ms, token.max_lifetime_ms, times.max_lifetime_ms);
    Ok(DelegationTokenRecord {
        owner: token.owner,
        requester: token.requester,
        renewers: token.renewers,
        issue_timestamp: now_ms,
        max_timestamp,
        expiration_timestamp: max_timestamp.min(now_ms.saturating_add(times.expiry_time_ms)),
        token_id: token.token_id,
    })
}

/// The record by which `principal` renews `token` for `period_ms` (0 or less: for as long as allowed), and the new expiry.
///
/// # Errors
/// When the token has expired or is not the principal's to renew.
pub fn renew_token(
    token: &DelegationTokenRecord,
    principal: &str,
    period_ms: i64,
    times: TokenTimes,
    now_ms: i64,
) -> Result<(MetadataRecord, i64), TokenError> {
    token.check_alive(now_ms)?;
    token.check_renewer(principal)?;
    Ok(token.expiring_at(end_of_period(now_ms, period_ms, times.expiry_time_ms)))
}

/// The record by which `principal` lets `token` expire after `period_ms`, and the new expiry. A negative period removes it.
///
/// # Errors
/// When the token is not the principal's to expire, or has expired and is not to be removed.
pub fn expire_token(
    token: &DelegationTokenRecord,
    principal: &str,
    period_ms: i64,
    now_ms: i64,
) -> Result<(MetadataRecord, i64), TokenError> {
    token.check_renewer(principal)?;
    if period_ms < 0 {
        return Ok((token.removal(), now_ms));
    }
    token.check_alive(now_ms)?;
    Ok(token.expiring_at(now_ms.saturating_add(period_ms)))
}

/// The records that remove at most `limit` of the tokens that have expired.
pub fn sweep_tokens(image: &ClusterImage, limit: usize, now_ms: i64) -> Vec<MetadataRecord> {
    let expired = image
        .delegation_tokens()
        .filter(|token| token.check_alive(now_ms).is_err());
    expired
        .take(limit)
        .map(DelegationTokenRecord::removal)
        .collect()
}

/// The records that remove the tokens of each user who `is_out`. A user knows the secret of a token that it has
/// requested for another owner, so that one goes too.
pub fn tokens_of_users(image: &ClusterImage, is_out: impl Fn(&str) -> bool) -> Vec<MetadataRecord> {
    let is_out = |principal: &str| principal.strip_prefix("User:").is_some_and(&is_out);
    let tokens = image.delegation_tokens();
    tokens
        .filter(|token| is_out(&token.owner) || is_out(&token.requester))
        .map(DelegationTokenRecord::removal)
        .collect()
}

/// The records that remove the tokens of each user whose last SCRAM credential `records` delete.
pub fn tokens_of_deleted_users(
    image: &ClusterImage,
    records: &[MetadataRecord],
) -> Vec<MetadataRecord> {
    let deleted = BTreeSet::from_iter(records.iter().filter_map(|record| {
        let MetadataRecord::RemoveUserScramCredential(removed) = record else {
            return None;
        };
        let mut others =
            (ScramMechanism::ALL.into_iter()).filter(|it| it.code() != removed.mechanism);
        let is_last = others.all(|other| image.scram_credential(&removed.name, other).is_none());
        is_last.then_some(removed.name.as_str())
    }));
    if deleted.is_empty() {
        return Vec::new();
    }
    tokens_of_users(image, |user| deleted.contains(user))
}

impl DelegationTokenRecord {
    /// Whether `principal` is its owner, its requester or one of its renewers: those see it without an ACL.
    pub fn concerns(&self, principal: &str) -> bool {
        self.requester == principal || self.check_renewer(principal).is_ok()
    }

    /// Refuses a `principal` that is neither the token's owner nor one of its renewers.
    fn check_renewer(&self, principal: &str) -> Result<(), TokenError> {
        let may =
            self.owner == principal || self.renewers.iter().any(|renewer| renewer == principal);
        may.then_some(()).ok_or(TokenError::OwnerMismatch)
    }

    /// Refuses a token that has expired by `now_ms`.
    fn check_alive(&self, now_ms: i64) -> Result<(), TokenError> {
        let is_alive = now_ms <= self.expiration_timestamp.min(self.max_timestamp);
        is_alive.then_some(()).ok_or(TokenError::Expired)
    }

    /// The record that moves the token's expiry to `timestamp`, capped by its maximum lifetime, and
    /// that expiry.
    fn expiring_at(&self, timestamp: i64) -> (MetadataRecord, i64) {
        let expiration_timestamp = timestamp.min(self.max_timestamp);
        let record = Self {
            expiration_timestamp,
            ..self.clone()
        };
        (record.into(), expiration_timestamp)
    }

    /// The record that removes this token.
    fn removal(&self) -> MetadataRecord {
        let token_id = self.token_id.clone();
        RemoveDelegationTokenRecord { token_id }.into()
    }
}
