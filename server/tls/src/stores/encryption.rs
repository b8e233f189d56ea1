//! Encryption by password, as key stores and encrypted keys have it: PKCS#5, PKCS#12 and that of JKS.

use std::num::NonZeroU32;

use aes::cipher::{Block, BlockCipherDecrypt, KeyInit};
use ring::{digest, pbkdf2};

use super::store::StoreError;
use crate::der::{self, Malformed, Reader};

const SHA1: &digest::Algorithm = &digest::SHA1_FOR_LEGACY_USE_ONLY;
/// Many times what any tool writes. A damaged count must not hold up a start for hours.
const MAX_ITERATIONS: u32 = 10_000_000;

pub(super) const PBES2: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x05\x0d";
pub(super) const PBKDF2: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x05\x0c";
pub(super) const HMAC_SHA256: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x02\x09";
pub(super) const AES_256_CBC: &[u8] = b"\x60\x86\x48\x01\x65\x03\x04\x01\x2a";

pub(super) fn unsupported(oid: &[u8]) -> StoreError {
    StoreError::Other(format!(
        "it is protected with algorithm {}, which is not supported; export it again with AES-CBC and SHA-256",
        der::dotted(oid)
    ))
}

pub(super) fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// A count of iterations; 1 if there is none.
pub(super) fn iterations(fields: &mut Reader<'_>) -> Result<NonZeroU32, Malformed> {
    let count = NonZeroU32::new(fields.optional_number()?.unwrap_or(1));
    count
        .filter(|count| count.get() <= MAX_ITERATIONS)
        .ok_or(Malformed)
}

/// Opens an `EncryptedPrivateKeyInfo`.
pub(crate) fn decrypt_key(bytes: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let mut fields = Reader(bytes).sequence()?;
    decrypt(fields.sequence()?, &fields.any()?.octets()?, password)
}

/// `algorithm` is the content of an `AlgorithmIdentifier`. What is encrypted is one sequence.
pub(super) fn decrypt(
    mut algorithm: Reader<'_>,
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, StoreError> {
    let oid = algorithm.take(der::OID)?;
    let plain = match (oid, der::dotted(oid).as_str()) {
        (PBES2, _) => pbes2(algorithm.sequence()?, data, password)?,
        (_, "1.3.6.1.4.1.42.2.17.1.1") => jks(data, password),
        (_, dotted) => {
            let (key_bytes, is_rc2) = match dotted.strip_prefix("1.2.840.113549.1.12.1.") {
                Some("3") => (24, false),
                Some("5") => (16, true),
                Some("6") => (5, true),
                _ => return Err(unsupported(oid)),
            };
            let mut fields = algorithm.sequence()?;
            let (salt, rounds) = (fields.take(der::OCTET_STRING)?, iterations(&mut fields)?);
            let key = derive(SHA1, password, salt, rounds, 1, key_bytes);
            let iv = derive(SHA1, password, salt, rounds, 2, 8);
            match is_rc2 {
                true => cbc::<rc2::Rc2>(&key, &iv, data),
                false => cbc::<des::TdesEde3>(&key, &iv, data),
            }
        }
    };
    // The padding alone lets one wrong password in 256 pass.
    let is_whole = |plain: &Vec<u8>| {
        let mut reader = Reader(plain);
        reader.sequence().is_ok() && reader.is_empty()
    };
    plain.filter(is_whole).ok_or(StoreError::Password)
}

fn pbes2(
    mut fields: Reader<'_>,
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let (mut derivation, mut scheme) = (fields.sequence()?, fields.sequence()?);
    match derivation.take(der::OID)? {
        PBKDF2 => {}
        other => return Err(unsupported(other)),
    }
    let mut fields = derivation.sequence()?;
    let (salt, rounds) = (fields.take(der::OCTET_STRING)?, iterations(&mut fields)?);
    let _key_length = fields.optional_number()?;
    let function = match fields.optional(der::SEQUENCE)? {
        None => pbkdf2::PBKDF2_HMAC_SHA1,
        Some(function) => match Reader(function).take(der::OID)? {
            b"\x2a\x86\x48\x86\xf7\x0d\x02\x07" => pbkdf2::PBKDF2_HMAC_SHA1,
            HMAC_SHA256 => pbkdf2::PBKDF2_HMAC_SHA256,
            b"\x2a\x86\x48\x86\xf7\x0d\x02\x0a" => pbkdf2::PBKDF2_HMAC_SHA384,
            b"\x2a\x86\x48\x86\xf7\x0d\x02\x0b" => pbkdf2::PBKDF2_HMAC_SHA512,
            other => return Err(unsupported(other)),
        },
    };
    type Cipher = fn(&[u8], &[u8], &[u8]) -> Option<Vec<u8>>;
    let (key_bytes, cipher): (usize, Cipher) = match scheme.take(der::OID)? {
        b"\x60\x86\x48\x01\x65\x03\x04\x01\x02" => (16, cbc::<aes::Aes128>),
        b"\x60\x86\x48\x01\x65\x03\x04\x01\x16" => (24, cbc::<aes::Aes192>),
        AES_256_CBC => (32, cbc::<aes::Aes256>),
        b"\x2a\x86\x48\x86\xf7\x0d\x03\x07" => (24, cbc::<des::TdesEde3>),
        other => return Err(unsupported(other)),
    };
    let mut key = vec![0; key_bytes];
    pbkdf2::derive(function, rounds, salt, password.as_bytes(), &mut key);
    Ok(cipher(&key, scheme.take(der::OCTET_STRING)?, data))
}

fn cbc<C: KeyInit + BlockCipherDecrypt>(key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
    let cipher = C::new_from_slice(key).ok()?;
    let (mut plain, mut previous) = (Vec::with_capacity(data.len()), iv);
    for encrypted in data.chunks(C::block_size()) {
        let mut block = Block::<C>::try_from(encrypted).ok()?;
        cipher.decrypt_block(&mut block);
        plain.extend(block.iter().zip(previous).map(|(a, b)| a ^ b));
        previous = encrypted;
    }
    plain.truncate(plain.len().checked_sub((*plain.last()?).into())?);
    Some(plain)
}

/// A salt, the key under a chain of SHA-1 digests, and a checksum.
fn jks(data: &[u8], password: &str) -> Option<Vec<u8>> {
    let password = utf16(password);
    let hash = |bytes: &[u8]| digest::digest(SHA1, &[&password, bytes].concat());
    let (salt, rest) = data.split_first_chunk::<20>()?;
    let (encrypted, checksum) = rest.split_last_chunk::<20>()?;
    let (mut plain, mut stream) = (Vec::new(), hash(salt));
    for block in encrypted.chunks(20) {
        plain.extend(block.iter().zip(stream.as_ref()).map(|(a, b)| a ^ b));
        stream = hash(stream.as_ref());
    }
    (hash(&plain).as_ref() == checksum).then_some(plain)
}

/// RFC 7292, appendix B. `purpose` is 1 for a key, 2 for an IV and 3 for the key of a MAC.
pub(super) fn derive(
    hash: &'static digest::Algorithm,
    password: &str,
    salt: &[u8],
    rounds: NonZeroU32,
    purpose: u8,
    length: usize,
) -> Vec<u8> {
    let width = hash.block_len();
    let fill = |bytes: &[u8]| -> Vec<u8> {
        let length = bytes.len().next_multiple_of(width);
        bytes.iter().copied().cycle().take(length).collect()
    };
    let password = [utf16(password), vec![0, 0]].concat();
    let mut input = [vec![purpose; width], fill(salt), fill(&password)].concat();
    let mut output = Vec::new();
    while output.len() < length {
        let mut value = digest::digest(hash, &input);
        for _ in 1..rounds.get() {
            value = digest::digest(hash, value.as_ref());
        }
        output.extend_from_slice(value.as_ref());
        let addend = fill(value.as_ref());
        for block in input[width..].chunks_mut(width) {
            let mut carry = 1;
            for (byte, &added) in block.iter_mut().zip(&addend).rev() {
                carry += u16::from(*byte) + u16::from(added);
                *byte = carry as u8;
                carry >>= 8;
            }
        }
    }
    output.truncate(length);
    output
}
