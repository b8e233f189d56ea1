//! Writes PKCS#12 stores that Java reads.

use std::num::NonZeroU32;

use aes::cipher::{BlockCipherEncrypt, KeyInit};
use ring::{digest, hmac, pbkdf2};

use super::encryption::{AES_256_CBC, HMAC_SHA256, PBES2, PBKDF2, derive, utf16};
use super::pkcs12::{CERTIFICATE_BAG, DATA, ENCRYPTED_KEY_BAG, JAVA_TRUSTED, LOCAL_KEY_ID, SHA256};
use crate::der::{self, encode, octet_string, oid, sequence};

const X509: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x16\x01";
const FRIENDLY_NAME: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x14";
const ANY_PURPOSE: &[u8] = &[0x55, 29, 37, 0];
const NULL: &[u8] = &[5, 0];
/// OpenSSL's count, and its encoding.
const ROUNDS: NonZeroU32 = NonZeroU32::new(2048).unwrap();
const ENCODED_ROUNDS: &[u8] = &[der::INTEGER, 2, 0x08, 0x00];

/// One trusted certificate. Without a MAC, the store opens with any password or none.
pub(crate) fn trust_store(alias: &str, certificate: &[u8]) -> Vec<u8> {
    let attributes = [name(alias), attribute(JAVA_TRUSTED, &oid(ANY_PURPOSE))].concat();
    let content = sequence(&[&data(&sequence(&[&certificate_bag(
        certificate,
        &attributes,
    )]))]);
    sequence(&[&[der::INTEGER, 1, 3], &data(&content)])
}

/// A PKCS#8 key and its certificate. `random` gives two salts and an IV.
pub(crate) fn key_store(
    alias: &str,
    key: &[u8],
    certificate: &[u8],
    password: &str,
    random: [[u8; 16]; 3],
) -> Vec<u8> {
    let [mac_salt, salt, iv] = random;
    let attributes = [attribute(LOCAL_KEY_ID, &octet_string(&[1])), name(alias)].concat();
    let key = bag(
        ENCRYPTED_KEY_BAG,
        &encrypt(key, password, salt, iv),
        &attributes,
    );
    let content = sequence(&[&data(&sequence(&[
        &key,
        &certificate_bag(certificate, &attributes),
    ]))]);
    let mac_key = derive(&digest::SHA256, password, &mac_salt, ROUNDS, 3, 32);
    let mac = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &mac_key), &content);
    let mac = sequence(&[
        &sequence(&[&oid(SHA256), NULL]),
        &octet_string(mac.as_ref()),
    ]);
    let mac = sequence(&[&mac, &octet_string(&mac_salt), ENCODED_ROUNDS]);
    sequence(&[&[der::INTEGER, 1, 3], &data(&content), &mac])
}

fn encrypt(plain: &[u8], password: &str, salt: [u8; 16], iv: [u8; 16]) -> Vec<u8> {
    let mut key = [0; 32];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        ROUNDS,
        &salt,
        password.as_bytes(),
        &mut key,
    );
    let cipher = aes::Aes256::new(&key.into());
    let padding = 16 - plain.len() % 16;
    let mut bytes = [plain, &vec![padding as u8; padding]].concat();
    let mut block = aes::Block::from(iv);
    for piece in bytes.chunks_mut(16) {
        block.iter_mut().zip(&*piece).for_each(|(a, b)| *a ^= b);
        cipher.encrypt_block(&mut block);
        piece.copy_from_slice(&block);
    }
    let function = sequence(&[&oid(HMAC_SHA256), NULL]);
    let derivation = sequence(&[
        &oid(PBKDF2),
        &sequence(&[&octet_string(&salt), ENCODED_ROUNDS, &function]),
    ]);
    let scheme = sequence(&[&oid(AES_256_CBC), &octet_string(&iv)]);
    let algorithm = sequence(&[&oid(PBES2), &sequence(&[&derivation, &scheme])]);
    sequence(&[&algorithm, &octet_string(&bytes)])
}

fn tagged(kind: &[u8], value: &[u8]) -> Vec<u8> {
    [oid(kind), encode(der::EXPLICIT, &[value])].concat()
}

fn data(content: &[u8]) -> Vec<u8> {
    sequence(&[&tagged(DATA, &octet_string(content))])
}

fn bag(kind: &[u8], value: &[u8], attributes: &[u8]) -> Vec<u8> {
    sequence(&[&tagged(kind, value), &encode(der::SET, &[attributes])])
}

fn certificate_bag(certificate: &[u8], attributes: &[u8]) -> Vec<u8> {
    bag(
        CERTIFICATE_BAG,
        &sequence(&[&tagged(X509, &octet_string(certificate))]),
        attributes,
    )
}

fn attribute(kind: &[u8], value: &[u8]) -> Vec<u8> {
    sequence(&[&oid(kind), &encode(der::SET, &[value])])
}

fn name(alias: &str) -> Vec<u8> {
    attribute(FRIENDLY_NAME, &encode(der::BMP_STRING, &[&utf16(alias)]))
}
