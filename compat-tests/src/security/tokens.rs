//! Signed tokens for OAUTHBEARER, and the key set that checks them.

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Result, anyhow};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::rsa::{KeyPair, PublicKeyComponents};
use ring::signature::RSA_PKCS1_SHA256;
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::{Value, json};

use super::stores;
use crate::cache::{digest, get_or_install};

/// The `iss` of a good token.
pub const ISSUER: &str = "https://issuer.example";
/// The `aud` of a good token.
pub const AUDIENCE: &str = "brokers";
const KEY_ID: &str = "first";

/// The `file:` address of the key set, which has the key of the signer `issuer`.
///
/// # Errors
/// When it cannot be written.
pub fn key_set_url() -> Result<String> {
    let public = PublicKeyComponents::<Vec<u8>>::from(key("issuer")?.public());
    let text = json!({"keys": [{
        "kty": "RSA", "use": "sig", "alg": "RS256", "kid": KEY_ID,
        "n": URL_SAFE_NO_PAD.encode(public.n), "e": URL_SAFE_NO_PAD.encode(public.e),
    }]})
    .to_string();
    let name = format!("key-set-{}", digest([text.as_bytes()]));
    let folder = get_or_install(&name, |folder| {
        Ok(fs::write(folder.join("jwks.json"), &text)?)
    })?;
    Ok(format!("file://{}/jwks.json", folder.display()))
}

/// The claims of a good token that was issued two hours ago and ends so many seconds from now.
#[must_use]
pub fn claims(user: &str, seconds_left: i64) -> Value {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let now = now.unwrap_or_default().as_secs().cast_signed();
    json!({
        "iss": ISSUER, "aud": AUDIENCE, "sub": user, "scope": "kafka",
        "iat": now - 7200, "exp": now + seconds_left,
    })
}

/// A token with these claims, signed by `issuer` or `forger`; both name the issuer's key.
///
/// # Errors
/// When there is no such signer.
pub fn signed(signer: &str, claims: &Value) -> Result<String> {
    let key = key(signer)?;
    let text = text(
        &json!({"alg": "RS256", "typ": "JWT", "kid": KEY_ID}),
        claims,
    );
    let mut signature = vec![0; key.public().modulus_len()];
    let random = SystemRandom::new();
    key.sign(&RSA_PKCS1_SHA256, &random, text.as_bytes(), &mut signature)
        .map_err(|_| anyhow!("{signer} cannot sign"))?;
    Ok(format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

/// A token with these claims and no signature.
#[must_use]
pub fn unsigned(claims: &Value) -> String {
    text(&json!({"alg": "none", "kid": KEY_ID}), claims) + "."
}

fn text(header: &Value, claims: &Value) -> String {
    let parts = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    parts.join(".")
}

fn key(signer: &str) -> Result<KeyPair> {
    let key = PrivatePkcs8KeyDer::from_pem_file(stores::path(&format!("{signer}.key")))?;
    KeyPair::from_pkcs8(key.secret_pkcs8_der()).map_err(|error| anyhow!("{signer}: {error}"))
}
