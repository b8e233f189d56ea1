//! A private key with its certificates: what one side shows the other.

use std::sync::Arc;

use pkcs8::{ObjectIdentifier, PrivateKeyInfoRef};
use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use yasna::Tag;

use crate::certificate::{AlternativeName, Certificate};
use crate::date::{self, DAY_MS};
use crate::error::{Malformed, TlsError};
use crate::options::{Settings, value};
use crate::stores::{self, Files, KEY_STORE, KeyEntry, StoreError, StoredKey};

const KEY_PASSWORD: &str = "ssl.key.password";
const RSA: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1");
const EC: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.10045.2.1");
const WARNING_DAYS: i64 = 30;

#[derive(Clone)]
pub(crate) struct Identity {
    /// Never empty; the key's own certificate is first.
    chain: Vec<Certificate>,
    key: Arc<CertifiedKey>,
}

impl Identity {
    /// The first usable key of the key store, if one is set.
    pub(crate) fn load(settings: &Settings, files: &mut Files) -> Result<Option<Self>, TlsError> {
        let Some((store, source)) = stores::key_store(settings, files)? else {
            return Ok(None);
        };
        let password = value(settings, KEY_PASSWORD).or(value(settings, KEY_STORE.password));
        let mut first_error = None;
        for entry in store.keys {
            match Self::open(entry, password.unwrap_or("")) {
                Ok(identity) => return Ok(Some(identity)),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(match first_error {
            None => source.error("it holds no private key"),
            Some(error) => {
                let missing = password.is_none() && store.has_password;
                source.explain(
                    error,
                    if missing {
                        KEY_STORE.password
                    } else {
                        KEY_PASSWORD
                    },
                    settings,
                )
            }
        })
    }

    fn open(KeyEntry { key, certificates }: KeyEntry, password: &str) -> Result<Self, StoreError> {
        let key = match key {
            StoredKey::Encrypted(bytes) => unwrap_pkcs8(stores::decrypt_key(&bytes, password)?)?,
            StoredKey::Plain(bytes) => unwrap_pkcs8(bytes)?,
            other => other,
        };
        let matching = certificates
            .iter()
            .enumerate()
            .find_map(|(at, certificate)| {
                let key = signing_key(&key, certificate)?;
                (key.public_key()?.as_ref() == certificate.key_info).then_some((at, key))
            });
        let Some((at, key)) = matching else {
            return Err(StoreError::Other(match certificates.first() {
                None => "it holds no certificate for the private key".to_owned(),
                Some(certificate) => format!(
                    "the private key does not belong to the certificate of {}, or is none of RSA with 2048 to 4096 bits, \
                     EC on P-256 or P-384, and Ed25519",
                    certificate.label()
                ),
            }));
        };
        let chain = match at {
            0 => certificates,
            _ => stores::chain_from(&certificates, at),
        };
        let shown = chain.iter().map(|it| it.der.clone().into()).collect();
        let key = Arc::new(CertifiedKey::new(shown, key));
        Ok(Self { chain, key })
    }

    pub(crate) fn certificate(&self) -> &Certificate {
        &self.chain[0]
    }

    pub(crate) fn signing_key(&self) -> &dyn SigningKey {
        &*self.key.key
    }

    /// Shows this certificate whatever name or issuers the peer asks for.
    pub(crate) fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.key).into())
    }

    /// The certificate that ends first. A root does not count: peers have their own copy.
    pub(crate) fn first_to_expire(&self) -> &Certificate {
        let issuers = self.chain[1..].iter().filter(|it| !it.is_self_issued());
        issuers.fold(self.certificate(), |a, b| {
            if b.not_after_ms < a.not_after_ms {
                b
            } else {
                a
            }
        })
    }

    pub(crate) fn validity_warning(&self, now_ms: i64) -> Option<String> {
        let certificate = self.first_to_expire();
        let (what, when) = if certificate.not_after_ms < now_ms {
            ("expired on", certificate.not_after_ms)
        } else if certificate.not_after_ms < now_ms + WARNING_DAYS * DAY_MS {
            ("expires on", certificate.not_after_ms)
        } else if certificate.not_before_ms > now_ms {
            ("is not valid before", certificate.not_before_ms)
        } else {
            return None;
        };
        Some(format!(
            "the certificate of {} {what} {}",
            certificate.label(),
            date::display(when)
        ))
    }

    pub(crate) fn host_name_warning(&self) -> Option<String> {
        let certificate = self.certificate();
        let mut names = certificate.alternative_names.iter();
        names.all(|name| matches!(name, AlternativeName::Other(_))).then(|| {
            format!(
                "the certificate of {} has no subject alternative name (SAN): Java's clients fall back to its CN, \
                 but those written in Go or Rust refuse it",
                certificate.label()
            )
        })
    }
}

/// Takes RSA and EC keys out of their PKCS#8 wrapping, of which ring knows only some forms.
fn unwrap_pkcs8(bytes: Vec<u8>) -> Result<StoredKey, Malformed> {
    let info = PrivateKeyInfoRef::try_from(bytes.as_slice()).map_err(|_| Malformed)?;
    let key = info.private_key.as_bytes().to_vec();
    Ok(match info.algorithm.oid {
        RSA => StoredKey::Rsa(key),
        EC => StoredKey::Ec(key),
        _ => StoredKey::Plain(bytes),
    })
}

fn signing_key(key: &StoredKey, certificate: &Certificate) -> Option<Arc<dyn SigningKey>> {
    let key = match key {
        StoredKey::Rsa(bytes) => PrivateKeyDer::Pkcs1(bytes.clone().into()),
        StoredKey::Plain(bytes) => PrivateKeyDer::Pkcs8(bytes.clone().into()),
        StoredKey::Ec(bytes) => {
            PrivateKeyDer::Sec1(with_public_key(bytes, &certificate.key)?.into())
        }
        StoredKey::Encrypted(_) => return None,
    };
    any_supported_type(&key).ok()
}

/// Java leaves the public key out of an EC key. ring needs it, and checks that it is the right one.
fn with_public_key(sec1: &[u8], public: &[u8]) -> Option<Vec<u8>> {
    let old = yasna::parse_ber(sec1, |key| key.collect_sequence_of(|it| it.read_der())).ok()?;
    let [version, secret] = old.first_chunk()?;
    Some(yasna::construct_der(|out| {
        out.write_sequence(|new| {
            new.next().write_der(version);
            new.next().write_der(secret);
            new.next().write_tagged(Tag::context(1), |out| {
                out.write_bitvec_bytes(public, public.len() * 8);
            });
        });
    }))
}
