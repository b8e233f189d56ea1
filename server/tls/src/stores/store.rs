//! What a store holds, whatever its format.

use crate::certificate::Certificate;
use crate::error::Malformed;

/// A private key as it is stored.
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

/// `certificates[first]`, then its issuer and so on, as far as they are there.
pub(crate) fn chain_from(certificates: &[Certificate], first: usize) -> Vec<Certificate> {
    let mut chain = vec![&certificates[first]];
    while let Some(last) = chain.last().filter(|last| !last.is_self_issued()) {
        let is_new = |it: &Certificate| chain.iter().all(|had| had.der != it.der);
        match certificates
            .iter()
            .find(|it| it.subject == last.issuer && is_new(it))
        {
            Some(issuer) => chain.push(issuer),
            None => break,
        }
    }
    chain.into_iter().cloned().collect()
}
