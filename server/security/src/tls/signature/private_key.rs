//! A stored private key as something that signs handshakes.

use std::fmt;
use std::sync::Arc;

use p521::ecdsa::signature::hazmat::PrehashSigner;
use pkcs8::PrivateKeyInfoRef;
use ring::rand::SystemRandom;
use ring::signature::{self as fast, EcdsaKeyPair, Ed25519KeyPair, KeyPair, RsaEncoding};
use rsa::Pss;
use rustls::sign::{Signer, SigningKey};
use rustls::{Error, SignatureAlgorithm, SignatureScheme};

use super::public_key::number;
use super::{Algorithm, Digest, KeyKind, PublicKey, SCHEMES, with_digest};
use crate::tls::der;
use crate::tls::stores::StoredKey;

enum Secret {
    /// ring signs with 2048 to 4096 bits.
    CommonRsa(ring::rsa::KeyPair),
    OtherRsa(rsa::PrivateKey),
    /// On P-256 or P-384.
    CommonEc(EcdsaKeyPair),
    P521(p521::ecdsa::SigningKey),
    Ed25519(Ed25519KeyPair),
    Ed448(Box<ed448_goldilocks::SigningKey>),
}

#[derive(Debug)]
struct PrivateKey {
    secret: Arc<Secret>,
    /// What it signs with, the preferred first.
    schemes: Vec<(SignatureScheme, Algorithm)>,
    family: SignatureAlgorithm,
}

/// `None` unless `stored` is the private half of `public`.
pub(crate) fn signing_key(stored: &StoredKey, public: &PublicKey) -> Option<Arc<dyn SigningKey>> {
    let bytes = match stored {
        StoredKey::Plain(bytes) => {
            let info = PrivateKeyInfoRef::try_from(bytes.as_slice()).ok()?;
            info.private_key.as_bytes()
        }
        StoredKey::Rsa(bytes) | StoredKey::Ec(bytes) => bytes,
        StoredKey::Encrypted(_) => return None,
    };
    let is_usable = |(scheme, algorithm): &(SignatureScheme, Algorithm)| {
        let fits = |is_tls13| Algorithm::of_scheme(*scheme, &public.kind, is_tls13).is_some();
        match *algorithm {
            Algorithm::Pkcs1(digest) => fits(false) && digest.bytes() >= 32,
            Algorithm::Pss(digest, salt) => {
                fits(true) && digest.bytes() + salt + 2 <= public.rsa_bits() / 8
            }
            _ => fits(true),
        }
    };
    Some(Arc::new(PrivateKey {
        secret: Arc::new(Secret::read(bytes, public)?),
        schemes: SCHEMES.into_iter().filter(is_usable).collect(),
        family: match public.kind {
            KeyKind::Rsa | KeyKind::RsaPss(_) => SignatureAlgorithm::RSA,
            KeyKind::Ed25519 => SignatureAlgorithm::ED25519,
            KeyKind::Ed448 => SignatureAlgorithm::ED448,
            _ => SignatureAlgorithm::ECDSA,
        },
    }))
}

impl Secret {
    /// `bytes` are PKCS#1 for RSA, SEC 1 for EC, and an OCTET STRING for EdDSA.
    fn read(bytes: &[u8], public: &PublicKey) -> Option<Self> {
        let whole = der::element(bytes).ok()?;
        let scalar = |length: usize| {
            // Old tools drop the zeros in front.
            let scalar = der::children(&whole).ok()?.get(1)?.data;
            Some([&vec![0; length.checked_sub(scalar.len())?], scalar].concat())
        };
        let common_ec = |algorithm, length| {
            let (scalar, random) = (scalar(length)?, SystemRandom::new());
            let key = EcdsaKeyPair::from_private_key_and_public_key(
                algorithm,
                &scalar,
                &public.bytes,
                &random,
            );
            key.ok().map(Self::CommonEc)
        };
        match public.kind {
            KeyKind::Rsa | KeyKind::RsaPss(_) => Self::read_rsa(bytes, public),
            KeyKind::P256 => common_ec(&fast::ECDSA_P256_SHA256_ASN1_SIGNING, 32),
            KeyKind::P384 => common_ec(&fast::ECDSA_P384_SHA384_ASN1_SIGNING, 48),
            KeyKind::P521 => {
                let key = p521::ecdsa::SigningKey::from_slice(&scalar(66)?).ok()?;
                let public = p521::ecdsa::VerifyingKey::from_sec1_bytes(&public.bytes).ok()?;
                (*key.verifying_key() == public).then_some(Self::P521(key))
            }
            KeyKind::Ed25519 => {
                let key = Ed25519KeyPair::from_seed_and_public_key(whole.data, &public.bytes);
                key.ok().map(Self::Ed25519)
            }
            KeyKind::Ed448 => {
                let key = ed448_goldilocks::SigningKey::try_from(whole.data).ok()?;
                let matches = key.verifying_key().as_bytes().as_slice() == public.bytes;
                matches.then(|| Self::Ed448(Box::new(key)))
            }
            KeyKind::Unsupported(_) => None,
        }
    }

    fn read_rsa(bytes: &[u8], public: &PublicKey) -> Option<Self> {
        if let Ok(key) = ring::rsa::KeyPair::from_der(bytes) {
            return (key.public_key().as_ref() == public.bytes).then_some(Self::CommonRsa(key));
        }
        let fields = der::sequence(bytes).ok()?;
        let [_, n, e, d, p, q] = fields.first_chunk()?.each_ref().map(|it| number(it.data));
        let key = rsa::PrivateKey::from_components(n, e, d, vec![p, q]).ok()?;
        (*key.as_public_key() == public.rsa()?).then_some(Self::OtherRsa(key))
    }

    fn sign(&self, algorithm: &Algorithm, message: &[u8]) -> Option<Vec<u8>> {
        use Algorithm::Pkcs1;
        let random = SystemRandom::new();
        match (self, algorithm) {
            (Self::CommonRsa(key), _) => {
                let padding: &dyn RsaEncoding = match algorithm {
                    Pkcs1(Digest::Sha256) => &fast::RSA_PKCS1_SHA256,
                    Pkcs1(Digest::Sha384) => &fast::RSA_PKCS1_SHA384,
                    Pkcs1(Digest::Sha512) => &fast::RSA_PKCS1_SHA512,
                    Algorithm::Pss(Digest::Sha256, _) => &fast::RSA_PSS_SHA256,
                    Algorithm::Pss(Digest::Sha384, _) => &fast::RSA_PSS_SHA384,
                    Algorithm::Pss(Digest::Sha512, _) => &fast::RSA_PSS_SHA512,
                    _ => return None,
                };
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(padding, &random, message, &mut signature).ok()?;
                Some(signature)
            }
            (Self::OtherRsa(key), Pkcs1(digest)) => {
                key.sign(digest.pkcs1_padding(), &digest.of(message)).ok()
            }
            (Self::OtherRsa(key), &Algorithm::Pss(digest, salt)) => {
                let hash = digest.of(message);
                with_digest!(digest, D => key.sign(Pss::<D>::new_blinded_with_salt(salt), &hash).ok())
            }
            (Self::OtherRsa(_), _) => None,
            (Self::CommonEc(key), _) => Some(key.sign(&random, message).ok()?.as_ref().to_vec()),
            (Self::P521(key), _) => {
                let signature: p521::ecdsa::Signature =
                    key.sign_prehash(&Digest::Sha512.of(message)).ok()?;
                Some(signature.to_der().as_bytes().to_vec())
            }
            (Self::Ed25519(key), _) => Some(key.sign(message).as_ref().to_vec()),
            (Self::Ed448(key), _) => Some(key.sign_raw(message).to_bytes().to_vec()),
        }
    }
}

impl SigningKey for PrivateKey {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        let (scheme, algorithm) = self.schemes.iter().find(|it| offered.contains(&it.0))?;
        Some(Box::new(SchemeSigner {
            secret: Arc::clone(&self.secret),
            scheme: *scheme,
            algorithm: algorithm.clone(),
        }))
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        self.family
    }
}

#[derive(Debug)]
struct SchemeSigner {
    secret: Arc<Secret>,
    scheme: SignatureScheme,
    algorithm: Algorithm,
}

impl Signer for SchemeSigner {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let signature = self.secret.sign(&self.algorithm, message);
        signature.ok_or_else(|| Error::General(format!("cannot sign with {:?}", self.algorithm)))
    }

    fn scheme(&self) -> SignatureScheme {
        self.scheme
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret").finish_non_exhaustive()
    }
}
