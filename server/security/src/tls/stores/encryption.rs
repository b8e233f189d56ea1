//! Encryption by password, as key stores and encrypted keys have it: PKCS#5, PKCS#12 and that of JKS.

use std::fmt::Display;

use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit, StreamCipher};
use md5::Md5;
use pkcs8::der::{Decode, ErrorKind};
use pkcs8::pkcs5::{self, pbes2};
use pkcs12::kdf::{self, Pkcs12KeyType};
use pkcs12::pbe_params::Pkcs12PbeParams;
use ring::digest;
use sha1::Sha1;
use sha1::digest::block_api::BlockSizeUser;
use sha1::digest::{Digest, FixedOutputReset};
use yasna::models::ObjectIdentifier;
use yasna::{ASN1Result, BERReader};

use super::store::StoreError;

const SHA1: &digest::Algorithm = &digest::SHA1_FOR_LEGACY_USE_ONLY;
/// Many times what any tool writes. A damaged count must not hold up a start for hours.
const MAX_ITERATIONS: u32 = 10_000_000;

const PBES2: &[u64] = &[1, 2, 840, 113_549, 1, 5, 13];
const MD5_DES: &[u64] = &[1, 2, 840, 113_549, 1, 5, 3];
const MD5_RC2: &[u64] = &[1, 2, 840, 113_549, 1, 5, 6];
const SHA1_DES: &[u64] = &[1, 2, 840, 113_549, 1, 5, 10];
const SHA1_RC2: &[u64] = &[1, 2, 840, 113_549, 1, 5, 11];
const RC4_128: &[u64] = &[1, 2, 840, 113_549, 1, 12, 1, 1];
const RC4_40: &[u64] = &[1, 2, 840, 113_549, 1, 12, 1, 2];
const TRIPLE_DES: &[u64] = &[1, 2, 840, 113_549, 1, 12, 1, 3];
const DOUBLE_DES: &[u64] = &[1, 2, 840, 113_549, 1, 12, 1, 4];
const RC2_128: &[u64] = &[1, 2, 840, 113_549, 1, 12, 1, 5];
const RC2_40: &[u64] = &[1, 2, 840, 113_549, 1, 12, 1, 6];
const JKS: &[u64] = &[1, 3, 6, 1, 4, 1, 42, 2, 17, 1, 1];

/// An `AlgorithmIdentifier`.
pub(super) struct Algorithm {
    pub(super) oid: ObjectIdentifier,
    parameters: Vec<u8>,
}

impl Algorithm {
    pub(super) fn read(reader: BERReader<'_, '_>) -> ASN1Result<Self> {
        reader.read_sequence(|fields| {
            Ok(Self {
                oid: fields.next().read_oid()?,
                parameters: (fields.read_optional(|it| it.read_der())?).unwrap_or_default(),
            })
        })
    }
}

pub(super) fn unsupported(oid: impl Display) -> StoreError {
    StoreError::Other(format!(
        "it is protected with algorithm {oid}, which is not supported; export it again with AES-CBC and SHA-256: \
         `openssl pkcs8 -topk8 -v2 aes-256-cbc` for a key, `keytool -importkeystore` for a store"
    ))
}

pub(super) fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

/// Opens an `EncryptedPrivateKeyInfo`.
pub(crate) fn decrypt_key(bytes: &[u8], password: &str) -> Result<Vec<u8>, StoreError> {
    let (algorithm, data) = yasna::parse_ber(bytes, |key| {
        key.read_sequence(|it| Ok((Algorithm::read(it.next())?, it.next().read_bytes()?)))
    })?;
    decrypt(&algorithm, &data, password)
}

/// Decrypts `data`. The plain text must be one ASN.1 sequence, or the password counts as wrong.
pub(super) fn decrypt(
    Algorithm { oid, parameters }: &Algorithm,
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, StoreError> {
    let plain = match oid.components().as_slice() {
        PBES2 => pbes2(parameters, data, password)?,
        MD5_DES => pbes1::<Md5, des::Des>(parameters, data, password)?,
        MD5_RC2 => pbes1::<Md5, rc2::Rc2>(parameters, data, password)?,
        SHA1_DES => pbes1::<Sha1, des::Des>(parameters, data, password)?,
        SHA1_RC2 => pbes1::<Sha1, rc2::Rc2>(parameters, data, password)?,
        RC4_128 => Some(rc4(16, parameters, data, password)?),
        RC4_40 => Some(rc4(5, parameters, data, password)?),
        DOUBLE_DES => old_cipher::<des::TdesEde2>(16, parameters, data, password)?,
        TRIPLE_DES => old_cipher::<des::TdesEde3>(24, parameters, data, password)?,
        RC2_128 => old_cipher::<rc2::Rc2>(16, parameters, data, password)?,
        RC2_40 => old_cipher::<rc2::Rc2>(5, parameters, data, password)?,
        JKS => jks(data, password),
        _ => return Err(unsupported(oid)),
    };
    // The padding alone lets one wrong password in 256 pass.
    let is_whole = |plain: &Vec<u8>| {
        yasna::parse_ber(plain, |it| it.collect_sequence_of(|it| it.read_der())).is_ok()
    };
    plain.filter(is_whole).ok_or(StoreError::Password)
}

fn pbes2(parameters: &[u8], data: &[u8], password: &str) -> Result<Option<Vec<u8>>, StoreError> {
    let scheme = pbes2::Parameters::from_der(parameters).map_err(|error| match error.kind() {
        ErrorKind::OidUnknown { oid } => unsupported(oid),
        _ => StoreError::Other(format!(
            "it is damaged, or encrypted with parameters that are not supported: {error}"
        )),
    })?;
    // Not scrypt: it takes as much memory as the file says.
    let derivation = (scheme.kdf.pbkdf2()).ok_or_else(|| unsupported(scheme.kdf.oid()))?;
    check_iterations(derivation.iteration_count)?;
    match scheme.decrypt(password, data) {
        Err(pkcs5::Error::UnsupportedAlgorithm { oid }) => Err(unsupported(oid)),
        Err(pkcs5::Error::AlgorithmParametersInvalid { .. }) => Err(StoreError::Malformed),
        result => Ok(result.ok()),
    }
}

/// RFC 7292, appendix C, which pkcs8 does not know.
fn old_cipher<C: KeyInit + BlockCipherDecrypt>(
    key_bytes: usize,
    parameters: &[u8],
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let (salt, iterations) = salt_and_iterations(parameters)?;
    let derive = |kind, length| derive::<Sha1>(password, &salt, iterations, kind, length);
    let key = derive(Pkcs12KeyType::EncryptionKey, key_bytes)?;
    cbc::<C>(&key, &derive(Pkcs12KeyType::Iv, C::block_size())?, data)
}

/// Decrypts with RC4, the stream cipher of RFC 7292, appendix C.
fn rc4(
    key_bytes: usize,
    parameters: &[u8],
    data: &[u8],
    password: &str,
) -> Result<Vec<u8>, StoreError> {
    let (salt, iterations) = salt_and_iterations(parameters)?;
    let kind = Pkcs12KeyType::EncryptionKey;
    let key = derive::<Sha1>(password, &salt, iterations, kind, key_bytes)?;
    let mut cipher = rc4::Rc4::new_from_slice(&key).map_err(|_| StoreError::Malformed)?;
    let mut plain = data.to_vec();
    cipher.apply_keystream(&mut plain);
    Ok(plain)
}

/// RFC 8018, 6.1, which pkcs8 reads and does not decrypt. OpenSSL wrote it by default before 1.1.
fn pbes1<D: Digest, C: KeyInit + BlockCipherDecrypt>(
    parameters: &[u8],
    data: &[u8],
    password: &str,
) -> Result<Option<Vec<u8>>, StoreError> {
    let (salt, iterations) = salt_and_iterations(parameters)?;
    check_iterations(iterations.cast_unsigned())?;
    let first = D::digest([password.as_bytes(), &salt].concat());
    let derived = (1..iterations).fold(first, |hash, _| D::digest(hash));
    cbc::<C>(&derived[..8], &derived[8..16], data)
}

fn salt_and_iterations(parameters: &[u8]) -> Result<(Vec<u8>, i32), StoreError> {
    let Pkcs12PbeParams { salt, iterations } =
        Pkcs12PbeParams::from_der(parameters).map_err(|_| StoreError::Malformed)?;
    Ok((salt.as_bytes().to_vec(), iterations))
}

fn cbc<C: KeyInit + BlockCipherDecrypt>(
    key: &[u8],
    iv: &[u8],
    data: &[u8],
) -> Result<Option<Vec<u8>>, StoreError> {
    let cipher = C::new_from_slice(key)
        .and_then(|cipher| cbc::Decryptor::inner_iv_slice_init(cipher, iv))
        .map_err(|_| StoreError::Malformed)?;
    Ok(cipher.decrypt_padded_vec::<Pkcs7>(data).ok())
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

/// Derives key material from a password as in RFC 7292, appendix B.
pub(super) fn derive<D: Digest + FixedOutputReset + BlockSizeUser>(
    password: &str,
    salt: &[u8],
    iterations: i32,
    kind: Pkcs12KeyType,
    length: usize,
) -> Result<Vec<u8>, StoreError> {
    check_iterations(iterations.cast_unsigned())?;
    let password = [utf16(password), vec![0, 0]].concat();
    kdf::derive_key::<D>(&password, salt, kind, iterations, length)
        .map_err(|_| StoreError::Malformed)
}

fn check_iterations(count: u32) -> Result<(), StoreError> {
    match count {
        1..=MAX_ITERATIONS => Ok(()),
        _ => Err(StoreError::Malformed),
    }
}
