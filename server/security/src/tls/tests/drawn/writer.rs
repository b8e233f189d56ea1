//! Writes certificates of any shape, also those that a careful library would not.

use p256::ecdsa::signature::hazmat::PrehashSigner;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use rsa::{BoxedUint, Pkcs1v15Sign, Pss};
use sha2::Digest as _;

use crate::tls::signature::{Algorithm, Digest, with_digest};
use crate::tls::stores::{StoredKey, pem};

pub(super) type Der = Vec<u8>;

pub(super) fn tagged(tag: u8, content: &[u8]) -> Der {
    let length = match u16::try_from(content.len()).unwrap().to_be_bytes() {
        [0, low @ ..0x80] => vec![low],
        [0, low] => vec![0x81, low],
        [high, low] => vec![0x82, high, low],
    };
    [&[tag], &length[..], content].concat()
}

pub(super) fn sequence(items: &[Der]) -> Der {
    tagged(0x30, &items.concat())
}

pub(super) fn oid(dotted: &str) -> Der {
    yasna::construct_der(|out| out.write_oid(&dotted.parse().unwrap()))
}

fn bits(bytes: &[u8]) -> Der {
    tagged(3, &[&[0], bytes].concat())
}

/// `string` is the tag of the values.
pub(super) fn name(organization: &str, common_name: Option<&str>, string: u8) -> Der {
    let parts = [("2.5.4.10", Some(organization)), ("2.5.4.3", common_name)];
    let part = |(kind, value): (_, Option<&str>)| {
        Some(tagged(
            0x31,
            &sequence(&[oid(kind), tagged(string, value?.as_bytes())]),
        ))
    };
    sequence(&parts.into_iter().filter_map(part).collect::<Vec<_>>())
}

pub(super) fn extension(kind: &str, is_critical: bool, value: &[u8]) -> Der {
    let critical = tagged(1, &[0xff]).repeat(is_critical.into());
    sequence(&[oid(kind), critical, tagged(4, value)])
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Key {
    /// From this seed.
    Ed25519(u8),
    Ed448,
    P256,
    P384,
    P521,
    /// From this file.
    Rsa(&'static str),
    RsaPss,
}

const SCALAR: [u8; 66] = [1; 66];

impl Key {
    /// The elements of an RSA key.
    fn rsa_fields(self) -> Vec<Der> {
        let file = if let Self::Rsa(file) = self {
            file
        } else {
            "rsa.key"
        };
        let store = pem::parse(&crate::tls::tests::text(file)).unwrap();
        let StoredKey::Rsa(bytes) = &store.keys[0].key else {
            panic!("{file} is not PKCS#1");
        };
        yasna::parse_der(bytes, |it| it.collect_sequence_of(|it| it.read_der())).unwrap()
    }

    fn identifier(self) -> Der {
        let ec = |curve| vec![oid("1.2.840.10045.2.1"), oid(curve)];
        sequence(&match self {
            Self::Ed25519(_) => vec![oid("1.3.101.112")],
            Self::Ed448 => vec![oid("1.3.101.113")],
            Self::P256 => ec("1.2.840.10045.3.1.7"),
            Self::P384 => ec("1.3.132.0.34"),
            Self::P521 => ec("1.3.132.0.35"),
            Self::Rsa(_) => vec![oid("1.2.840.113549.1.1.1"), tagged(5, &[])],
            Self::RsaPss => vec![oid("1.2.840.113549.1.1.10")],
        })
    }

    pub(super) fn pkcs8(self) -> Der {
        let ec = |length| sequence(&[tagged(2, &[1]), tagged(4, &SCALAR[..length])]);
        let key = match self {
            Self::Ed25519(seed) => tagged(4, &[seed; 32]),
            Self::Ed448 => tagged(4, &SCALAR[..57]),
            Self::P256 => ec(32),
            Self::P384 => ec(48),
            Self::P521 => ec(66),
            Self::Rsa(_) | Self::RsaPss => sequence(&self.rsa_fields()),
        };
        sequence(&[tagged(2, &[0]), self.identifier(), tagged(4, &key)])
    }

    fn public(self) -> Der {
        macro_rules! point {
            ($curve:ident, $length:literal) => {{
                let key = $curve::ecdsa::SigningKey::from_slice(&SCALAR[..$length]).unwrap();
                key.verifying_key().to_sec1_point(false).as_bytes().to_vec()
            }};
        }
        let bytes = match self {
            Self::Ed25519(seed) => ed25519(seed).public_key().as_ref().to_vec(),
            Self::Ed448 => ed448().verifying_key().as_bytes().to_vec(),
            Self::P256 => point!(p256, 32),
            Self::P384 => point!(p384, 48),
            Self::P521 => point!(p521, 66),
            Self::Rsa(_) | Self::RsaPss => sequence(&self.rsa_fields()[1..3]),
        };
        sequence(&[self.identifier(), bits(&bytes)])
    }

    fn sign(self, algorithm: &Algorithm, message: &[u8]) -> Vec<u8> {
        let hash = algorithm.digest().map_or(Vec::new(), |it| it.of(message));
        macro_rules! ecdsa {
            ($curve:ident, $length:literal) => {{
                let key = $curve::ecdsa::SigningKey::from_slice(&SCALAR[..$length]).unwrap();
                let signature: $curve::ecdsa::Signature = key.sign_prehash(&hash).unwrap();
                signature.to_der().as_bytes().to_vec()
            }};
        }
        match self {
            Self::Ed25519(seed) => return ed25519(seed).sign(message).as_ref().to_vec(),
            Self::Ed448 => return ed448().sign_raw(message).to_bytes().to_vec(),
            Self::P256 => return ecdsa!(p256, 32),
            Self::P384 => return ecdsa!(p384, 48),
            Self::P521 => return ecdsa!(p521, 66),
            Self::Rsa("rsa-512.key") => return vec![1; 64],
            Self::Rsa(_) | Self::RsaPss => {}
        }
        let fields = self.rsa_fields();
        let [n, e, d, p, q] = [1, 2, 3, 4, 5].map(|at| {
            let bytes = crate::tls::der::element(&fields[at]).unwrap().data;
            BoxedUint::from_be_slice_vartime(bytes.strip_prefix(&[0]).unwrap_or(bytes))
        });
        let key = rsa::PrivateKey::from_components(n, e, d, vec![p, q]).unwrap();
        let signature = match *algorithm {
            Algorithm::Pkcs1(digest) => key.sign(digest.pkcs1_padding(), &hash),
            Algorithm::Pss(digest, salt) => {
                with_digest!(digest, D => key.sign(Pss::<D>::new_with_salt(salt), &hash))
            }
            _ => {
                let md5 = sequence(&[oid("1.2.840.113549.2.5"), tagged(5, &[])]);
                let info = sequence(&[md5, tagged(4, &md5::Md5::digest(message))]);
                key.sign(Pkcs1v15Sign::new_unprefixed(), &info)
            }
        };
        signature.unwrap()
    }
}

fn ed25519(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn ed448() -> ed448_goldilocks::SigningKey {
    SCALAR[..57].try_into().unwrap()
}

fn identifier(algorithm: &Algorithm) -> Der {
    let rsa = |last| vec![oid(&format!("1.2.840.113549.1.1.{last}")), tagged(5, &[])];
    let nist = |last| vec![oid(&format!("2.16.840.1.101.3.4.3.{last}"))];
    let at = |digest| Digest::ALL.iter().position(|&it| it == digest).unwrap();
    sequence(&match *algorithm {
        Algorithm::Ed25519 => vec![oid("1.3.101.112")],
        Algorithm::Ed448 => vec![oid("1.3.101.113")],
        Algorithm::Pkcs1(digest) if at(digest) >= 7 => nist(at(digest) + 6),
        Algorithm::Pkcs1(digest) => rsa([5, 14, 11, 12, 13, 15, 16][at(digest)]),
        Algorithm::Ecdsa(Digest::Sha1) => vec![oid("1.2.840.10045.4.1")],
        Algorithm::Ecdsa(digest) if at(digest) >= 7 => nist(at(digest) + 2),
        Algorithm::Ecdsa(digest) => vec![oid(&format!("1.2.840.10045.4.3.{}", at(digest)))],
        Algorithm::Pss(Digest::Sha1, 20) => vec![oid("1.2.840.113549.1.1.10"), sequence(&[])],
        Algorithm::Pss(digest, salt) => {
            let digest = yasna::construct_der(|out| out.write_oid(&digest.oid().into()));
            let digest = sequence(&[digest, tagged(5, &[])]);
            let mask = sequence(&[oid("1.2.840.113549.1.1.8"), digest.clone()]);
            let salt = tagged(2, &[salt.try_into().unwrap()]);
            let fields = [
                tagged(0xa0, &digest),
                tagged(0xa1, &mask),
                tagged(0xa2, &salt),
            ];
            vec![oid("1.2.840.113549.1.1.10"), sequence(&fields)]
        }
        Algorithm::Broken(_) | Algorithm::Unsupported(_) => rsa(4),
    })
}

/// A certificate before it is signed. One without extensions has version 1.
#[derive(Clone)]
pub(super) struct Draft {
    pub(super) subject: Der,
    pub(super) issuer: Der,
    pub(super) key: Key,
    pub(super) signer: Key,
    pub(super) algorithm: Algorithm,
    pub(super) years: [u16; 2],
    pub(super) extensions: Vec<Der>,
}

impl Draft {
    pub(super) fn signed_part(&self) -> Der {
        let time = |year| tagged(0x18, format!("{year}0101000000Z").as_bytes());
        let mut fields = vec![
            tagged(2, &[1]),
            identifier(&self.algorithm),
            self.issuer.clone(),
            sequence(&self.years.map(time)),
            self.subject.clone(),
            self.key.public(),
        ];
        if !self.extensions.is_empty() {
            fields.insert(0, tagged(0xa0, &tagged(2, &[2])));
            fields.push(tagged(0xa3, &sequence(&self.extensions)));
        }
        sequence(&fields)
    }

    pub(super) fn sign(&self) -> Der {
        let signed_part = self.signed_part();
        let signature = bits(&self.signer.sign(&self.algorithm, &signed_part));
        sequence(&[signed_part, identifier(&self.algorithm), signature])
    }
}
