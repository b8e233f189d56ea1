//! PEM, from a file or from a property, where it may be one line.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};

use super::store::{KeyEntry, Store, StoreError, StoredKey};
use crate::tls::certificate::Certificate;

pub(super) const BEGIN: &str = "-----BEGIN ";

/// The label and the text of each block.
fn blocks(text: &str) -> impl Iterator<Item = Result<(&str, &str), StoreError>> {
    text.split(BEGIN).skip(1).map(|block| {
        let (label, rest) = block.split_once("-----").ok_or(StoreError::Malformed)?;
        let (body, _) = rest.split_once("-----END ").ok_or(StoreError::Malformed)?;
        Ok((label, body))
    })
}

fn decode(body: &str) -> Result<Vec<u8>, StoreError> {
    if body.contains("Proc-Type:") {
        return Err(StoreError::Other(
            "the key is encrypted in OpenSSL's traditional format; convert it with `openssl pkcs8 -topk8`".into(),
        ));
    }
    // An environment variable keeps the escapes that a properties file would resolve.
    let mut body = body.replace("\\n", "").replace("\\r", "");
    body.retain(|c| !c.is_whitespace() && c != '\\' && c != '=');
    STANDARD_NO_PAD
        .decode(body)
        .map_err(|_| StoreError::Malformed)
}

pub(crate) fn parse(text: &str) -> Result<Store, StoreError> {
    let (mut keys, mut trusted) = (Vec::new(), Vec::new());
    for block in blocks(text) {
        let (label, body) = block?;
        match label {
            "CERTIFICATE" | "X509 CERTIFICATE" => trusted.push(Certificate::parse(&decode(body)?)?),
            "PRIVATE KEY" => keys.push(StoredKey::Plain(decode(body)?)),
            "ENCRYPTED PRIVATE KEY" => keys.push(StoredKey::Encrypted(decode(body)?)),
            "RSA PRIVATE KEY" => keys.push(StoredKey::Rsa(decode(body)?)),
            "EC PRIVATE KEY" => keys.push(StoredKey::Ec(decode(body)?)),
            _ => {}
        }
    }
    let entry = |key| KeyEntry {
        key,
        certificates: trusted.clone(),
    };
    let keys = keys.into_iter().map(entry).collect();
    Ok(Store {
        keys,
        trusted,
        has_password: false,
    })
}

pub(crate) fn encode(label: &str, bytes: &[u8]) -> String {
    let lines: String = bytes
        .chunks(48)
        .map(|line| STANDARD.encode(line) + "\n")
        .collect();
    format!("{BEGIN}{label}-----\n{lines}-----END {label}-----\n")
}
