//! A JSON web token in compact form (RFC 7519), taken apart and not yet trusted.

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde_json::{Map, Value};

use crate::sasl::settings::trim;

/// Above what providers issue and HTTP servers take. Parsed JSON is many times its size.
const MAX_BYTES: usize = 64 << 10;

/// URL-safe Base64 that writes no padding but accepts it.
pub(super) const BASE64_URL: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// Every error of this module is a reason for the log.
pub(super) struct Jwt<'a> {
    pub(super) header: Map<String, Value>,
    pub(super) claims: Map<String, Value>,
    /// The part that the signature covers.
    pub(super) signed: &'a str,
    pub(super) signature: Vec<u8>,
}

/// Who a valid token stands for, and until when.
pub(super) struct Bearer {
    pub(super) name: String,
    pub(super) expires_at_ms: i64,
}

impl<'a> Jwt<'a> {
    pub(super) fn read(token: &'a str) -> Result<Self, String> {
        if token.len() > MAX_BYTES {
            return Err(format!("the token has more than {MAX_BYTES} bytes"));
        }
        let object = |part| match serde_json::from_slice(&BASE64_URL.decode(part).ok()?) {
            Ok(Value::Object(object)) => Some(object),
            _ => None,
        };
        let read = || {
            let (signed, signature) = token.rsplit_once('.')?;
            let (header, claims) = signed.split_once('.')?;
            Some(Self {
                header: object(header)?,
                claims: object(claims)?,
                signed,
                signature: BASE64_URL.decode(signature).ok()?,
            })
        };
        read().ok_or_else(|| "the token is not a JSON web token".to_owned())
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.header.get(name)?.as_str()
    }

    pub(super) fn text(&self, claim: &str) -> Option<&str> {
        self.claims.get(claim)?.as_str()
    }

    /// A claim that is one text or a list of texts; none if it is absent.
    pub(super) fn texts(&self, claim: &str) -> Result<Vec<&str>, String> {
        let texts = match self.claims.get(claim) {
            None | Some(Value::Null) => Some(Vec::new()),
            Some(Value::Array(list)) => list.iter().map(Value::as_str).collect(),
            Some(other) => other.as_str().map(|text| vec![text]),
        };
        texts.ok_or_else(|| format!("the claim {claim} is neither a string nor a list of strings"))
    }

    /// A claim of seconds since 1970, which may have a fraction, in milliseconds.
    pub(super) fn time_ms(&self, claim: &str) -> Result<Option<i64>, String> {
        let time = |value: &Value| {
            let seconds = value.as_f64().filter(|seconds| *seconds >= 0.0);
            (seconds.map(|seconds| (seconds * 1000.0).round() as i64))
                .ok_or_else(|| format!("the claim {claim} is not a timestamp"))
        };
        self.claims.get(claim).map(time).transpose()
    }

    /// The name in `claim` as it stands, if the token has not expired. One that passes only by `skew_ms` lasts until that is used up.
    pub(super) fn bearer(&self, claim: &str, now_ms: i64, skew_ms: i64) -> Result<Bearer, String> {
        let name = (self.text(claim))
            .filter(|name| !trim(name).is_empty())
            .ok_or_else(|| format!("the token has no claim {claim}"))?;
        let end_ms = (self.time_ms("exp")?).ok_or("the token has no claim exp")?;
        let expires_at_ms = ([end_ms, end_ms.saturating_add(skew_ms)].into_iter())
            .find(|end_ms| *end_ms > now_ms)
            .ok_or_else(|| format!("the token expired {} s ago", (now_ms - end_ms) / 1000))?;
        Ok(Bearer {
            name: name.to_owned(),
            expires_at_ms,
        })
    }

    /// Checks that the time in `claim`, if there is one, has come.
    pub(super) fn check_past(&self, claim: &str, now_ms: i64, skew_ms: i64) -> Result<(), String> {
        match self.time_ms(claim)? {
            Some(time_ms) if time_ms > now_ms.saturating_add(skew_ms) => Err(format!(
                "the claim {claim} is {} s in the future",
                (time_ms - now_ms) / 1000
            )),
            _ => Ok(()),
        }
    }
}
