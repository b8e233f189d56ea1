//! PKCS#12 (RFC 7292), as keytool and OpenSSL write it.

use ring::hmac;

use super::encryption::{decrypt, derive, iterations, unsupported};
use super::store::{KeyEntry, Store, StoreError, StoredKey, chain_from};
use crate::certificate::Certificate;
use crate::der::{self, Reader};

pub(super) const DATA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x01";
const ENCRYPTED_DATA: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x06";
const KEY_BAG: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x01";
pub(super) const ENCRYPTED_KEY_BAG: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x02";
pub(super) const CERTIFICATE_BAG: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x0c\x0a\x01\x03";
pub(super) const LOCAL_KEY_ID: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x15";
/// The attribute by which Java knows a trusted certificate.
pub(super) const JAVA_TRUSTED: &[u8] = b"\x60\x86\x48\x01\x86\xf9\x66\xad\xca\x7b\x01\x01";
pub(super) const SHA256: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x02\x01";

#[derive(Default)]
struct Attributes {
    key_id: Option<Vec<u8>>,
    is_trusted: bool,
}

#[derive(Default)]
struct Bags {
    keys: Vec<(StoredKey, Attributes)>,
    certificates: Vec<(Certificate, Attributes)>,
}

/// Without a password the MAC is not checked.
pub(super) fn parse(bytes: &[u8], password: Option<&str>) -> Result<Store, StoreError> {
    let mut file = Reader(bytes).sequence()?;
    file.take(der::INTEGER)?;
    let mut content = file.sequence()?;
    content.take(der::OID)?;
    let content = content.enter(der::EXPLICIT)?.any()?.octets()?;
    if let (Some(password), Some(mac)) = (password, file.optional(der::SEQUENCE)?) {
        check_mac(Reader(mac), &content, password)?;
    }
    let (mut parts, mut bags) = (Reader(&content).sequence()?, Bags::default());
    while !parts.is_empty() {
        let mut part = parts.sequence()?;
        match (part.take(der::OID)?, part.enter(der::EXPLICIT)?) {
            (DATA, mut value) => bags.read(&value.any()?.octets()?)?,
            (ENCRYPTED_DATA, mut value) => {
                let mut value = value.sequence()?;
                value.take(der::INTEGER)?;
                let mut value = value.sequence()?;
                value.take(der::OID)?;
                let (algorithm, data) = (value.sequence()?, value.any()?.octets()?);
                bags.read(&decrypt(algorithm, &data, password.unwrap_or(""))?)?;
            }
            (other, _) => return Err(unsupported(other)),
        }
    }
    Ok(bags.into_store())
}

fn check_mac(mut fields: Reader<'_>, content: &[u8], password: &str) -> Result<(), StoreError> {
    let mut mac = fields.sequence()?;
    let algorithm = match mac.sequence()?.take(der::OID)? {
        b"\x2b\x0e\x03\x02\x1a" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        SHA256 => hmac::HMAC_SHA256,
        b"\x60\x86\x48\x01\x65\x03\x04\x02\x02" => hmac::HMAC_SHA384,
        b"\x60\x86\x48\x01\x65\x03\x04\x02\x03" => hmac::HMAC_SHA512,
        other => return Err(unsupported(other)),
    };
    let (salt, rounds) = (fields.take(der::OCTET_STRING)?, iterations(&mut fields)?);
    let hash = algorithm.digest_algorithm();
    let key = hmac::Key::new(
        algorithm,
        &derive(hash, password, salt, rounds, 3, hash.output_len()),
    );
    hmac::verify(&key, content, mac.take(der::OCTET_STRING)?).map_err(|_| StoreError::Password)
}

impl Bags {
    fn read(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        let mut bags = Reader(bytes).sequence()?;
        while !bags.is_empty() {
            let mut bag = bags.sequence()?;
            let (kind, value) = (bag.take(der::OID)?, bag.take(der::EXPLICIT)?);
            let mut list = Reader(bag.optional(der::SET)?.unwrap_or_default());
            let mut attributes = Attributes::default();
            while !list.is_empty() {
                let mut attribute = list.sequence()?;
                match (attribute.take(der::OID)?, attribute.take(der::SET)?) {
                    (LOCAL_KEY_ID, id) => attributes.key_id = Some(id.to_vec()),
                    (JAVA_TRUSTED, _) => attributes.is_trusted = true,
                    _ => {}
                }
            }
            match kind {
                KEY_BAG => self
                    .keys
                    .push((StoredKey::Plain(value.to_vec()), attributes)),
                ENCRYPTED_KEY_BAG => self
                    .keys
                    .push((StoredKey::Encrypted(value.to_vec()), attributes)),
                CERTIFICATE_BAG => {
                    let mut value = Reader(value).sequence()?;
                    value.take(der::OID)?;
                    let bytes = value.enter(der::EXPLICIT)?.any()?.octets()?;
                    self.certificates
                        .push((Certificate::parse(&bytes)?, attributes));
                }
                // Secret keys and revocation lists, which Java's TLS does not use either.
                _ => {}
            }
        }
        Ok(())
    }

    fn into_store(self) -> Store {
        let (all, marks): (Vec<_>, Vec<_>) = self.certificates.into_iter().unzip();
        // As in Java, the issuers in a key's chain are not trusted for being there. OpenSSL marks nothing.
        let trusts_all = self.keys.is_empty() && marks.iter().all(|it| !it.is_trusted);
        let trusted = all.iter().zip(&marks);
        let trusted = trusted.filter(|(_, it)| trusts_all || it.is_trusted || it.key_id.is_some());
        let keys = self
            .keys
            .into_iter()
            .map(|(key, Attributes { key_id, .. })| {
                let own = marks
                    .iter()
                    .position(|it| key_id.is_some() && it.key_id == key_id);
                let certificates = own.map_or_else(|| all.clone(), |own| chain_from(&all, own));
                KeyEntry { key, certificates }
            });
        Store {
            keys: keys.collect(),
            has_password: true,
            trusted: trusted.map(|(it, _)| it.clone()).collect(),
        }
    }
}
