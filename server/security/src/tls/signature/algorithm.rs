//! Algorithms of signatures, by their identifiers in certificates and in handshakes.

use rsa::Pkcs1v15Sign;
use rustls::SignatureScheme as Scheme;
use sha2::Digest as _;
use x509_parser::asn1_rs::Any;
use x509_parser::x509::AlgorithmIdentifier;

use super::{KeyKind, with_digest};
use crate::tls::der;
use crate::tls::error::Malformed;

pub(super) const PSS: &str = "1.2.840.113549.1.1.10";
pub(super) const ED25519: &str = "1.3.101.112";
pub(super) const ED448: &str = "1.3.101.113";
const MGF1: &str = "1.2.840.113549.1.1.8";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Digest {
    Sha1,
    Sha224,
    Sha256,
    Sha384,
    Sha512,
    Sha512_224,
    Sha512_256,
    Sha3_224,
    Sha3_256,
    Sha3_384,
    Sha3_512,
}

impl Digest {
    pub(crate) fn of(self, message: &[u8]) -> Vec<u8> {
        with_digest!(self, D => D::digest(message).to_vec())
    }

    pub(crate) fn bytes(self) -> usize {
        with_digest!(self, D => D::output_size())
    }

    pub(crate) fn oid(self) -> Vec<u64> {
        let last = match self {
            Self::Sha1 => return vec![1, 3, 14, 3, 2, 26],
            Self::Sha256 => 1,
            Self::Sha384 => 2,
            Self::Sha512 => 3,
            Self::Sha224 => 4,
            Self::Sha512_224 => 5,
            Self::Sha512_256 => 6,
            Self::Sha3_224 => 7,
            Self::Sha3_256 => 8,
            Self::Sha3_384 => 9,
            Self::Sha3_512 => 10,
        };
        vec![2, 16, 840, 1, 101, 3, 4, 2, last]
    }

    pub(crate) const ALL: [Self; 11] = [
        Self::Sha1,
        Self::Sha224,
        Self::Sha256,
        Self::Sha384,
        Self::Sha512,
        Self::Sha512_224,
        Self::Sha512_256,
        Self::Sha3_224,
        Self::Sha3_256,
        Self::Sha3_384,
        Self::Sha3_512,
    ];

    fn read(identifier: &Any<'_>) -> Result<Self, Malformed> {
        let oid = der::oid(der::children(identifier)?.first().ok_or(Malformed)?)?;
        let is_it = |it: &Self| oid.split('.').eq(it.oid().iter().map(u64::to_string));
        Self::ALL.into_iter().find(is_it).ok_or(Malformed)
    }

    /// RSA's padding of PKCS#1, which puts the digest's identifier in front of it.
    pub(crate) fn pkcs1_padding(self) -> Pkcs1v15Sign {
        let mut prefix = yasna::construct_der(|out| {
            out.write_sequence(|info| {
                info.next().write_sequence(|algorithm| {
                    algorithm.next().write_oid(&self.oid().into());
                    algorithm.next().write_null();
                });
                info.next().write_bytes(&vec![0; self.bytes()]);
            });
        });
        prefix.truncate(prefix.len() - self.bytes());
        Pkcs1v15Sign {
            hash_len: Some(self.bytes()),
            prefix: prefix.into(),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Algorithm {
    Pkcs1(Digest),
    /// With the length of the salt in bytes.
    Pss(Digest, usize),
    Ecdsa(Digest),
    Ed25519,
    Ed448,
    /// One that can be forged, which no peer accepts, with its name.
    Broken(&'static str),
    /// An algorithm that is not implemented, with its name.
    Unsupported(String),
}

/// The schemes of handshakes, the preferred one first. The last two are for peers with TLS 1.2 that know no other.
pub(crate) const SCHEMES: [(Scheme, Algorithm); 16] = {
    use Algorithm::{Ecdsa, Ed448, Ed25519, Pkcs1, Pss};
    use Digest::{Sha1, Sha256, Sha384, Sha512};
    [
        (Scheme::ECDSA_NISTP256_SHA256, Ecdsa(Sha256)),
        (Scheme::ECDSA_NISTP384_SHA384, Ecdsa(Sha384)),
        (Scheme::ECDSA_NISTP521_SHA512, Ecdsa(Sha512)),
        (Scheme::ED25519, Ed25519),
        (Scheme::ED448, Ed448),
        (Scheme::RSA_PSS_SHA256, Pss(Sha256, 32)),
        (Scheme::RSA_PSS_SHA384, Pss(Sha384, 48)),
        (Scheme::RSA_PSS_SHA512, Pss(Sha512, 64)),
        // rsa_pss_pss_*, for keys that are marked as being for PSS alone. rustls takes them only in TLS 1.3.
        (Scheme::Unknown(0x0809), Pss(Sha256, 32)),
        (Scheme::Unknown(0x080a), Pss(Sha384, 48)),
        (Scheme::Unknown(0x080b), Pss(Sha512, 64)),
        (Scheme::RSA_PKCS1_SHA256, Pkcs1(Sha256)),
        (Scheme::RSA_PKCS1_SHA384, Pkcs1(Sha384)),
        (Scheme::RSA_PKCS1_SHA512, Pkcs1(Sha512)),
        (Scheme::ECDSA_SHA1_Legacy, Ecdsa(Sha1)),
        (Scheme::RSA_PKCS1_SHA1, Pkcs1(Sha1)),
    ]
};

impl Algorithm {
    pub(crate) fn read(identifier: &AlgorithmIdentifier<'_>) -> Self {
        use Algorithm::{Broken, Ecdsa, Pkcs1, Unsupported};
        let oid = der::dotted(identifier.algorithm.as_bytes());
        match oid.as_str() {
            "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" => Pkcs1(Digest::Sha1),
            "1.2.840.113549.1.1.11" => Pkcs1(Digest::Sha256),
            "1.2.840.113549.1.1.12" => Pkcs1(Digest::Sha384),
            "1.2.840.113549.1.1.13" => Pkcs1(Digest::Sha512),
            "1.2.840.113549.1.1.14" => Pkcs1(Digest::Sha224),
            "1.2.840.113549.1.1.15" => Pkcs1(Digest::Sha512_224),
            "1.2.840.113549.1.1.16" => Pkcs1(Digest::Sha512_256),
            "2.16.840.1.101.3.4.3.13" => Pkcs1(Digest::Sha3_224),
            "2.16.840.1.101.3.4.3.14" => Pkcs1(Digest::Sha3_256),
            "2.16.840.1.101.3.4.3.15" => Pkcs1(Digest::Sha3_384),
            "2.16.840.1.101.3.4.3.16" => Pkcs1(Digest::Sha3_512),
            "1.2.840.10045.4.1" => Ecdsa(Digest::Sha1),
            "1.2.840.10045.4.3.1" => Ecdsa(Digest::Sha224),
            "1.2.840.10045.4.3.2" => Ecdsa(Digest::Sha256),
            "1.2.840.10045.4.3.3" => Ecdsa(Digest::Sha384),
            "1.2.840.10045.4.3.4" => Ecdsa(Digest::Sha512),
            "2.16.840.1.101.3.4.3.9" => Ecdsa(Digest::Sha3_224),
            "2.16.840.1.101.3.4.3.10" => Ecdsa(Digest::Sha3_256),
            "2.16.840.1.101.3.4.3.11" => Ecdsa(Digest::Sha3_384),
            "2.16.840.1.101.3.4.3.12" => Ecdsa(Digest::Sha3_512),
            ED25519 => Self::Ed25519,
            ED448 => Self::Ed448,
            PSS => match identifier.parameters.as_ref().map(pss_parameters) {
                Some(Ok((digest, salt))) => Self::Pss(digest, salt),
                _ => Unsupported("RSASSA-PSS whose mask is not MGF1 with the same digest".into()),
            },
            "1.2.840.113549.1.1.2" => Broken("MD2withRSA"),
            "1.2.840.113549.1.1.3" => Broken("MD4withRSA"),
            "1.2.840.113549.1.1.4" => Broken("MD5withRSA"),
            "1.2.840.10040.4.3" => Unsupported("SHA1withDSA".into()),
            "2.16.840.1.101.3.4.3.1" => Unsupported("SHA224withDSA".into()),
            "2.16.840.1.101.3.4.3.2" => Unsupported("SHA256withDSA".into()),
            _ => Unsupported(format!("the algorithm {oid}")),
        }
    }

    /// What a scheme means, if a key of this kind may use it.
    pub(crate) fn of_scheme(scheme: Scheme, key: &KeyKind, is_tls13: bool) -> Option<Self> {
        use KeyKind::{P256, P384, P521, Rsa, RsaPss};
        let (_, algorithm) = SCHEMES.into_iter().find(|it| it.0 == scheme)?;
        let is_for_pss_keys = matches!(scheme, Scheme::Unknown(0x0809..=0x080b));
        let fits = match (&algorithm, key) {
            (Self::Pkcs1(_), Rsa) => !is_tls13,
            (Self::Pss(..), Rsa) => !is_for_pss_keys,
            (Self::Pss(digest, _), RsaPss(only)) => {
                is_for_pss_keys && only.is_none_or(|only| only == *digest)
            }
            (Self::Ecdsa(Digest::Sha256), P256)
            | (Self::Ecdsa(Digest::Sha384), P384)
            | (Self::Ecdsa(Digest::Sha512), P521)
            | (Self::Ed25519, KeyKind::Ed25519)
            | (Self::Ed448, KeyKind::Ed448) => true,
            // In TLS 1.2 a scheme does not name the curve.
            (Self::Ecdsa(_), P256 | P384 | P521) => !is_tls13,
            _ => false,
        };
        fits.then_some(algorithm)
    }

    pub(crate) fn is_rsa(&self) -> bool {
        matches!(self, Self::Pkcs1(_) | Self::Pss(..))
    }

    pub(crate) fn digest(&self) -> Option<Digest> {
        match self {
            Self::Pkcs1(digest) | Self::Pss(digest, _) | Self::Ecdsa(digest) => Some(*digest),
            _ => None,
        }
    }
}

/// The digest and the length of the salt (RFC 4055).
pub(super) fn pss_parameters(parameters: &Any<'_>) -> Result<(Digest, usize), Malformed> {
    let (mut digest, mut mask_digest, mut salt) = (Digest::Sha1, Digest::Sha1, 20);
    for field in der::children(parameters)? {
        let value = der::element(field.data)?;
        match der::context_tag(&field) {
            Some(0) => digest = Digest::read(&value)?,
            Some(1) => match der::children(&value)?.as_slice() {
                [mask, of] if der::oid(mask)? == MGF1 => mask_digest = Digest::read(of)?,
                _ => return Err(Malformed),
            },
            Some(2) => salt = der::count(&value)?,
            Some(3) if der::count(&value)? == 1 => {}
            _ => return Err(Malformed),
        }
    }
    let is_usable = digest == mask_digest && salt <= usize::from(u16::MAX);
    is_usable.then_some((digest, salt)).ok_or(Malformed)
}
