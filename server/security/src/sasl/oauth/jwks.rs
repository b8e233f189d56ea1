//! A provider's public keys (RFC 7517), and the check of a token's signature (RFC 7518).

use std::sync::Arc;

use base64::Engine;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde_json::Value;

use super::jwt::{BASE64_URL, Jwt};
use crate::sasl::step::for_log;

/// Without `none`, and without HMAC, whose key would be the public one.
const ALGORITHMS: [&str; 10] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA", "Ed25519",
];

/// The keys of a JWKS that can check a signature.
#[derive(Default)]
pub(super) struct Jwks(Vec<Arc<Key>>);

#[derive(PartialEq)]
pub(super) struct Key {
    id: Option<String>,
    /// The only one that it is for, if it says so.
    algorithm: Option<String>,
    material: Material,
}

#[derive(PartialEq)]
enum Material {
    Rsa { n: Vec<u8>, e: Vec<u8> },
    P256(Vec<u8>),
    P384(Vec<u8>),
    Ed25519(Vec<u8>),
}

/// Why a signature does not count.
pub(super) struct Unverified {
    pub(super) reason: String,
    /// Whether newer keys might help.
    pub(super) is_key_unknown: bool,
}

impl Jwks {
    /// Leaves out keys of other kinds and uses, as the RFC asks. None may be left: a provider can withdraw them all.
    pub(super) fn read(json: &[u8]) -> Result<Self, String> {
        let json: Value = serde_json::from_slice(json)
            .map_err(|error| format!("the JWKS is not JSON: {error}"))?;
        let listed = (json["keys"].as_array()).ok_or("the JWKS has no list named \"keys\"")?;
        let keys = listed.iter().filter_map(Key::read);
        Ok(Self(keys.map(Arc::new).collect()))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, key: &Arc<Key>) -> bool {
        self.0.contains(key)
    }

    pub(super) fn has_all_of(&self, other: &Self) -> bool {
        other.0.iter().all(|key| self.has(key))
    }

    /// The key that has signed `jwt`.
    pub(super) fn verify(&self, jwt: &Jwt<'_>) -> Result<Arc<Key>, Unverified> {
        let refused = |reason, is_key_unknown| {
            Err(Unverified {
                reason,
                is_key_unknown,
            })
        };
        let algorithm = jwt.header("alg").unwrap_or_default();
        if !ALGORITHMS.contains(&algorithm) {
            let (shown, taken) = (for_log(algorithm), ALGORITHMS.join(", "));
            return refused(
                format!("the token's algorithm '{shown}' is not one of {taken}"),
                false,
            );
        }
        if jwt.header.contains_key("crit") {
            return refused(
                "the token has critical extensions, which are not supported".to_owned(),
                false,
            );
        }
        let id = jwt.header("kid");
        let mut named = (self.0.iter())
            .filter(|key| id.is_none() || key.id.as_deref() == id)
            .peekable();
        if named.peek().is_none() {
            let id = for_log(id.unwrap_or_default());
            return refused(
                format!("the identity provider's JWKS has no key with the id '{id}'"),
                true,
            );
        }
        match named.find(|key| key.has_signed(jwt, algorithm)) {
            Some(key) => Ok(key.clone()),
            None => refused("the signature is wrong".to_owned(), id.is_none()),
        }
    }
}

impl Key {
    fn read(json: &Value) -> Option<Self> {
        let bytes = |name: &str| BASE64_URL.decode(json[name].as_str()?).ok();
        // Java writes a sign byte in front, which ring does not take.
        let number = |name| Some(bytes(name)?.into_iter().skip_while(|b| *b == 0).collect());
        let point = |size: usize| {
            let mut point = vec![4];
            for name in ["x", "y"] {
                let coordinate: Vec<u8> = number(name)?;
                point.resize(point.len() + size.checked_sub(coordinate.len())?, 0);
                point.extend(coordinate);
            }
            Some(point)
        };
        let (usage, operations) = (&json["use"], &json["key_ops"]);
        let may_verify = |listed: &Vec<Value>| listed.iter().any(|one| one == "verify");
        if !(usage.is_null() || usage == "sig")
            || !(operations.is_null() || operations.as_array().is_some_and(may_verify))
        {
            return None;
        }
        let material = match (json["kty"].as_str()?, json["crv"].as_str()) {
            ("RSA", _) => Material::Rsa {
                n: number("n")?,
                e: number("e")?,
            },
            ("EC", Some("P-256")) => Material::P256(point(32)?),
            ("EC", Some("P-384")) => Material::P384(point(48)?),
            ("OKP", Some("Ed25519")) => Material::Ed25519(bytes("x")?),
            _ => return None,
        };
        Some(Self {
            id: json["kid"].as_str().map(str::to_owned),
            algorithm: json["alg"].as_str().map(str::to_owned),
            material,
        })
    }

    fn has_signed(&self, jwt: &Jwt<'_>, algorithm: &str) -> bool {
        if self.algorithm.as_ref().is_some_and(|own| own != algorithm) {
            return false;
        }
        let (text, signed) = (jwt.signed.as_bytes(), &jwt.signature);
        let by = |algorithm: &'static dyn VerificationAlgorithm, key| {
            (UnparsedPublicKey::new(algorithm, key).verify(text, signed)).is_ok()
        };
        match (&self.material, algorithm) {
            (Material::P256(key), "ES256") => by(&signature::ECDSA_P256_SHA256_FIXED, key),
            (Material::P384(key), "ES384") => by(&signature::ECDSA_P384_SHA384_FIXED, key),
            (Material::Ed25519(key), "EdDSA" | "Ed25519") => by(&signature::ED25519, key),
            (Material::Rsa { n, e }, _) => {
                let parameters = match algorithm {
                    "RS256" => &signature::RSA_PKCS1_2048_8192_SHA256,
                    "RS384" => &signature::RSA_PKCS1_2048_8192_SHA384,
                    "RS512" => &signature::RSA_PKCS1_2048_8192_SHA512,
                    "PS256" => &signature::RSA_PSS_2048_8192_SHA256,
                    "PS384" => &signature::RSA_PSS_2048_8192_SHA384,
                    "PS512" => &signature::RSA_PSS_2048_8192_SHA512,
                    _ => return false,
                };
                let key = RsaPublicKeyComponents { n, e };
                key.verify(parameters, text, signed).is_ok()
            }
            _ => false,
        }
    }
}
