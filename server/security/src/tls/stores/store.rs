//! What a store holds, whatever its format.

use crate::tls::certificate::Certificate;
use crate::tls::error::Malformed;

pub(crate) enum StoredKey {
    /// PKCS#8.
    Plain(Vec<u8>),
    /// PKCS#8's `EncryptedPrivateKeyInfo`.
    Encrypted(Vec<u8>),
    /// PKCS#1.
    Rsa(Vec<u8>),
    /// SEC 1.
    Ec(Vec<u8>),
}

pub(crate) struct KeyEntry {
    pub(crate) key: StoredKey,
    /// The key's certificate first, if the store says which it is.
    pub(crate) certificates: Vec<Certificate>,
}

#[derive(Default)]
pub(crate) struct Store {
    pub(crate) keys: Vec<KeyEntry>,
    /// What counts when it is used as a trust store.
    pub(crate) trusted: Vec<Certificate>,
    /// Whether the format has a password for the whole store.
    pub(crate) has_password: bool,
}

/// Why a store or a key cannot be read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StoreError {
    Malformed,
    /// The password is missing or wrong.
    Password,
    Other(String),
}

impl From<Malformed> for StoreError {
    fn from(_: Malformed) -> Self {
        Self::Malformed
    }
}

impl From<yasna::ASN1Error> for StoreError {
    fn from(_: yasna::ASN1Error) -> Self {
        Self::Malformed
    }
}

/// `certificates[first]`, then its issuers and theirs, as far as they are there. A renewed or cross-signed authority has
/// several certificates, and only the peer knows which of them it can use.
pub(crate) fn chain_from(certificates: &[Certificate], first: usize) -> Vec<Certificate> {
    let (mut chain, mut next) = (vec![&certificates[first]], 0);
    while let Some(&issued) = chain.get(next) {
        for issuer in certificates.iter().filter(|it| it.subject == issued.issuer) {
            // A store may hold the certificates of other keys under the same name.
            let is_new = chain.iter().all(|had| had.der != issuer.der);
            if is_new && (!issued.is_self_issued() || issued.is_signed_by(issuer)) {
                chain.push(issuer);
            }
        }
        next += 1;
    }
    chain.into_iter().cloned().collect()
}
