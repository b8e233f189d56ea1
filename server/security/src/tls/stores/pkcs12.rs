//! PKCS#12 (RFC 7292), as keytool and OpenSSL write it.
//!
//! p12-keystore's reader would not do: it takes no BER, opens keys only with the store's password, and cannot leave the
//! MAC unchecked when no password is set.

use hmac::{KeyInit, Mac, SimpleHmac};
use pkcs12::kdf::Pkcs12KeyType;
use sha1::Sha1;
use sha1::digest::block_api::BlockSizeUser;
use sha1::digest::{Digest, FixedOutputReset};
use sha2::{Sha224, Sha256, Sha384, Sha512, Sha512_224, Sha512_256};
use x509_parser::asn1_rs::{Any, FromBer};
use yasna::models::ObjectIdentifier;
use yasna::{ASN1Result, BERReader, Tag, TagClass, parse_ber};

use super::encryption::{Algorithm, decrypt, derive, unsupported};
use super::store::{KeyEntry, Store, StoreError, StoredKey, chain_from};
use crate::tls::certificate::Certificate;
use crate::tls::error::Malformed;

pub(super) const DATA: &[u64] = &[1, 2, 840, 113_549, 1, 7, 1];
const ENCRYPTED_DATA: &[u64] = &[1, 2, 840, 113_549, 1, 7, 6];
const KEY_BAG: &[u64] = &[1, 2, 840, 113_549, 1, 12, 10, 1, 1];
const ENCRYPTED_KEY_BAG: &[u64] = &[1, 2, 840, 113_549, 1, 12, 10, 1, 2];
pub(super) const CERTIFICATE_BAG: &[u64] = &[1, 2, 840, 113_549, 1, 12, 10, 1, 3];
const LOCAL_KEY_ID: &[u64] = &[1, 2, 840, 113_549, 1, 9, 21];
/// The attribute by which Java knows a trusted certificate.
pub(super) const JAVA_TRUSTED: &[u64] = &[2, 16, 840, 1, 113_894, 746_875, 1, 1];
const SHA1: &[u64] = &[1, 3, 14, 3, 2, 26];
const SHA256: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 1];
const SHA384: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 2];
const SHA512: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 3];
const SHA224: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 4];
const SHA512_224: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 5];
const SHA512_256: &[u64] = &[2, 16, 840, 1, 101, 3, 4, 2, 6];
/// The tag of a value that follows its kind.
pub(super) const VALUE: Tag = Tag {
    tag_class: TagClass::ContextSpecific,
    tag_number: 0,
};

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
    // Bytes behind the store, such as a line end, do not count.
    let (rest, _) = Any::from_ber(bytes).map_err(Malformed::from)?;
    let ((_, content), mac) = parse_ber(&bytes[..bytes.len() - rest.len()], |file| {
        file.read_sequence(|file| {
            file.next().read_u8()?;
            Ok((typed(file.next())?, file.read_optional(|it| it.read_der())?))
        })
    })?;
    let content = octets(&content)?;
    if let (Some(password), Some(mac)) = (password, mac) {
        check_mac(&mac, &content, password)?;
    }
    let mut bags = Bags::default();
    for (kind, value) in parse_ber(&content, |parts| parts.collect_sequence_of(typed))? {
        bags.read(&match kind.components().as_slice() {
            DATA => octets(&value)?,
            ENCRYPTED_DATA => {
                let (algorithm, data) = parse_ber(&value, encrypted_data)?;
                decrypt(&algorithm, &data, password.unwrap_or(""))?
            }
            _ => return Err(unsupported(kind)),
        })?;
    }
    Ok(bags.into_store())
}

/// A kind and a value that is still encoded.
fn typed(reader: BERReader<'_, '_>) -> ASN1Result<(ObjectIdentifier, Vec<u8>)> {
    reader.read_sequence(|fields| Ok((fields.next().read_oid()?, value(fields.next())?)))
}

fn value(reader: BERReader<'_, '_>) -> ASN1Result<Vec<u8>> {
    reader.read_tagged(VALUE, |it| it.read_der())
}

fn octets(encoded: &[u8]) -> ASN1Result<Vec<u8>> {
    parse_ber(encoded, |it| it.read_bytes())
}

fn encrypted_data(reader: BERReader<'_, '_>) -> ASN1Result<(Algorithm, Vec<u8>)> {
    reader.read_sequence(|fields| {
        fields.next().read_u8()?;
        fields.next().read_sequence(|fields| {
            fields.next().read_oid()?;
            let algorithm = Algorithm::read(fields.next())?;
            let data = (fields.next()).read_tagged_implicit(VALUE, |it| it.read_bytes())?;
            Ok((algorithm, data))
        })
    })
}

fn check_mac(mac: &[u8], content: &[u8], password: &str) -> Result<(), StoreError> {
    let ((hash, expected), salt, rounds) = parse_ber(mac, |mac| {
        mac.read_sequence(|fields| {
            let digest = (fields.next())
                .read_sequence(|it| Ok((Algorithm::read(it.next())?, it.next().read_bytes()?)))?;
            let salt = fields.next().read_bytes()?;
            Ok((digest, salt, fields.read_default(1, |it| it.read_i32())?))
        })
    })?;
    let check = match hash.oid.components().as_slice() {
        SHA1 => check_hmac::<Sha1>,
        SHA224 => check_hmac::<Sha224>,
        SHA256 => check_hmac::<Sha256>,
        SHA384 => check_hmac::<Sha384>,
        SHA512 => check_hmac::<Sha512>,
        SHA512_224 => check_hmac::<Sha512_224>,
        SHA512_256 => check_hmac::<Sha512_256>,
        _ => return Err(unsupported(hash.oid)),
    };
    check(password, &salt, rounds, content, &expected)
}

fn check_hmac<D: Digest + FixedOutputReset + BlockSizeUser>(
    password: &str,
    salt: &[u8],
    rounds: i32,
    content: &[u8],
    expected: &[u8],
) -> Result<(), StoreError> {
    let length = <D as Digest>::output_size();
    let key = derive::<D>(password, salt, rounds, Pkcs12KeyType::Mac, length)?;
    let mac = SimpleHmac::<D>::new_from_slice(&key).map_err(|_| StoreError::Malformed)?;
    (mac.chain_update(content).verify_slice(expected)).map_err(|_| StoreError::Password)
}

fn bag(reader: BERReader<'_, '_>) -> ASN1Result<(ObjectIdentifier, Vec<u8>, Attributes)> {
    reader.read_sequence(|fields| {
        let (kind, value) = (fields.next().read_oid()?, value(fields.next())?);
        let mut attributes = Attributes::default();
        fields.read_optional(|set| set.read_set_of(|it| attributes.read(it)))?;
        Ok((kind, value, attributes))
    })
}

impl Attributes {
    fn read(&mut self, reader: BERReader<'_, '_>) -> ASN1Result<()> {
        let (kind, values) =
            reader.read_sequence(|it| Ok((it.next().read_oid()?, it.next().read_der()?)))?;
        match kind.components().as_slice() {
            LOCAL_KEY_ID => self.key_id = Some(values),
            JAVA_TRUSTED => self.is_trusted = true,
            _ => {}
        }
        Ok(())
    }
}

impl Bags {
    fn read(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        for (kind, value, attributes) in parse_ber(bytes, |bags| bags.collect_sequence_of(bag))? {
            match kind.components().as_slice() {
                KEY_BAG => self.keys.push((StoredKey::Plain(value), attributes)),
                ENCRYPTED_KEY_BAG => self.keys.push((StoredKey::Encrypted(value), attributes)),
                CERTIFICATE_BAG => {
                    let certificate = Certificate::parse(&octets(&parse_ber(&value, typed)?.1)?)?;
                    self.certificates.push((certificate, attributes));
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
