//! The key in a certificate, and the check of its signatures.

use std::ops::RangeInclusive;

use p256::ecdsa::signature::hazmat::PrehashVerifier;
use ring::signature::{self as fast, UnparsedPublicKey, VerificationAlgorithm};
use rsa::{BoxedUint, Pss};
use x509_parser::asn1_rs::Tag;
use x509_parser::x509::AlgorithmIdentifier;

use super::algorithm::{ED448, ED25519, PSS, pss_parameters};
use super::{Algorithm, Digest, with_digest};
use crate::tls::der;

/// The sizes of RSA keys that are accepted, as in Java.
const RSA_BITS: RangeInclusive<usize> = 1024..=16384;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum KeyKind {
    Rsa,
    /// For PSS alone, and perhaps for one digest alone.
    RsaPss(Option<Digest>),
    P256,
    P384,
    P521,
    Ed25519,
    Ed448,
    /// A kind of key that is not implemented, with its name.
    Unsupported(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PublicKey {
    pub(crate) kind: KeyKind,
    pub(crate) bytes: Vec<u8>,
}

impl PublicKey {
    pub(crate) fn new(identifier: &AlgorithmIdentifier<'_>, bytes: Vec<u8>) -> Self {
        let unsupported = |name: &str| KeyKind::Unsupported(name.to_owned());
        let parameters = identifier.parameters.as_ref();
        let parameters = parameters.filter(|it| it.tag() != Tag::Null);
        let kind = match der::dotted(identifier.algorithm.as_bytes()).as_str() {
            "1.2.840.113549.1.1.1" => KeyKind::Rsa,
            PSS => match parameters.map(pss_parameters).transpose() {
                Ok(only) => KeyKind::RsaPss(only.map(|(digest, _)| digest)),
                Err(_) => unsupported("RSASSA-PSS whose mask is not MGF1 with the same digest"),
            },
            "1.2.840.10045.2.1" => match parameters.and_then(|it| der::oid(it).ok()).as_deref() {
                Some("1.2.840.10045.3.1.7") => KeyKind::P256,
                Some("1.3.132.0.34") => KeyKind::P384,
                Some("1.3.132.0.35") => KeyKind::P521,
                Some("1.3.132.0.10") => unsupported("EC on secp256k1"),
                Some("1.3.132.0.33") => unsupported("EC on P-224"),
                Some(curve) => unsupported(&format!("EC on the curve {curve}")),
                None => unsupported("EC with explicit parameters"),
            },
            ED25519 => KeyKind::Ed25519,
            ED448 => KeyKind::Ed448,
            "1.2.840.10040.4.1" => unsupported("DSA"),
            other => unsupported(&format!("the algorithm {other}")),
        };
        let mut key = Self { kind, bytes };
        if matches!(key.kind, KeyKind::Rsa | KeyKind::RsaPss(_))
            && !RSA_BITS.contains(&key.rsa_bits())
        {
            key.kind = unsupported(&format!("RSA with {} bits", key.rsa_bits()));
        }
        key
    }

    fn rsa_numbers(&self) -> Option<[BoxedUint; 2]> {
        let numbers: [_; 2] = der::sequence(&self.bytes).ok()?.try_into().ok()?;
        Some(numbers.map(|it| number(it.data)))
    }

    pub(super) fn rsa_bits(&self) -> usize {
        let numbers = self.rsa_numbers();
        numbers.map_or(0, |[modulus, _]| modulus.bit_width_vartime() as usize)
    }

    pub(super) fn rsa(&self) -> Option<rsa::PublicKey> {
        let [modulus, exponent] = self.rsa_numbers()?;
        rsa::PublicKey::new_with_size_limits(modulus, exponent, RSA_BITS).ok()
    }

    /// Whether this key made `signature` of `message`.
    pub(crate) fn verifies(&self, algorithm: &Algorithm, message: &[u8], signature: &[u8]) -> bool {
        if let KeyKind::RsaPss(only) = self.kind
            && !matches!(*algorithm, Algorithm::Pss(digest, _) if only.is_none_or(|it| it == digest))
        {
            return false;
        }
        match self.in_ring(algorithm) {
            Some(algorithm) => UnparsedPublicKey::new(algorithm, &self.bytes)
                .verify(message, signature)
                .is_ok(),
            None => self
                .verify_without_ring(algorithm, message, signature)
                .is_some(),
        }
    }

    fn in_ring(&self, algorithm: &Algorithm) -> Option<&'static dyn VerificationAlgorithm> {
        use Algorithm::{Ecdsa, Pkcs1, Pss};
        use Digest::{Sha1, Sha256, Sha384, Sha512};
        Some(match (&self.kind, algorithm) {
            (KeyKind::P256, Ecdsa(Sha256)) => &fast::ECDSA_P256_SHA256_ASN1,
            (KeyKind::P256, Ecdsa(Sha384)) => &fast::ECDSA_P256_SHA384_ASN1,
            (KeyKind::P384, Ecdsa(Sha256)) => &fast::ECDSA_P384_SHA256_ASN1,
            (KeyKind::P384, Ecdsa(Sha384)) => &fast::ECDSA_P384_SHA384_ASN1,
            (KeyKind::Ed25519, Algorithm::Ed25519) => &fast::ED25519,
            (KeyKind::Rsa | KeyKind::RsaPss(_), _) if (2048..=8192).contains(&self.rsa_bits()) => {
                match algorithm {
                    Pkcs1(Sha1) => &fast::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
                    Pkcs1(Sha256) => &fast::RSA_PKCS1_2048_8192_SHA256,
                    Pkcs1(Sha384) => &fast::RSA_PKCS1_2048_8192_SHA384,
                    Pkcs1(Sha512) => &fast::RSA_PKCS1_2048_8192_SHA512,
                    Pss(Sha256, 32) => &fast::RSA_PSS_2048_8192_SHA256,
                    Pss(Sha384, 48) => &fast::RSA_PSS_2048_8192_SHA384,
                    Pss(Sha512, 64) => &fast::RSA_PSS_2048_8192_SHA512,
                    _ => return None,
                }
            }
            _ => return None,
        })
    }

    fn verify_without_ring(
        &self,
        algorithm: &Algorithm,
        message: &[u8],
        signature: &[u8],
    ) -> Option<()> {
        let hash = algorithm
            .digest()
            .map_or_else(Vec::new, |it| it.of(message));
        macro_rules! ecdsa {
            ($curve:ident) => {{
                let key = $curve::ecdsa::VerifyingKey::from_sec1_bytes(&self.bytes).ok()?;
                let signature = $curve::ecdsa::Signature::from_der(signature).ok()?;
                key.verify_prehash(&hash, &signature).ok()
            }};
        }
        match (&self.kind, algorithm) {
            (KeyKind::Rsa, Algorithm::Pkcs1(digest)) => {
                (self.rsa()?.verify(digest.pkcs1_padding(), &hash, signature)).ok()
            }
            (KeyKind::Rsa | KeyKind::RsaPss(_), &Algorithm::Pss(digest, salt)) => {
                let key = self.rsa()?;
                with_digest!(digest, D => key.verify(Pss::<D>::new_with_salt(salt), &hash, signature).ok())
            }
            (KeyKind::P256, Algorithm::Ecdsa(_)) => ecdsa!(p256),
            (KeyKind::P384, Algorithm::Ecdsa(_)) => ecdsa!(p384),
            (KeyKind::P521, Algorithm::Ecdsa(_)) => ecdsa!(p521),
            (KeyKind::Ed448, Algorithm::Ed448) => {
                let bytes = self.bytes.as_slice().try_into().ok()?;
                let key = ed448_goldilocks::VerifyingKey::from_bytes(bytes).ok()?;
                key.verify_raw(&signature.try_into().ok()?, message).ok()
            }
            _ => None,
        }
    }
}

/// The content of an INTEGER, without the zeros in front.
pub(super) fn number(mut bytes: &[u8]) -> BoxedUint {
    while let [0, rest @ ..] = bytes
        && !rest.is_empty()
    {
        bytes = rest;
    }
    BoxedUint::from_be_slice_vartime(bytes)
}
