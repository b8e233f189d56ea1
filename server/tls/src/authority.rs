//! Makes a certificate authority and certificates, with keys on P-256.

use std::net::IpAddr;
use std::ops::Range;
use std::{fmt, io};

use ring::rand::{SecureRandom, SystemRandom};
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING as P256, EcdsaKeyPair, KeyPair};
use rustls::pki_types::{DnsName, alg_id};

use crate::certificate::{self as x509, AlternativeName, Certificate};
use crate::der::{self, encode, octet_string, oid, sequence};
use crate::stores::{StoredKey, pem, pkcs12_writer};
use crate::{date, name};

const SUBJECT_KEY_ID: &[u8] = &[0x55, 29, 14];
const AUTHORITY_KEY_ID: &[u8] = &[0x55, 29, 35];
const TRUE: &[u8] = &[der::BOOLEAN, 1, 0xff];

/// A private key and its certificate.
pub struct Issued {
    pkcs8: Vec<u8>,
    certificate: Certificate,
}

impl fmt::Debug for Issued {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Issued({})", self.certificate.label())
    }
}

impl Issued {
    /// Reads what [`Self::key_pem`] and [`Self::certificate_pem`] gave, as one text. `None` for anything else.
    pub fn from_pem(text: &str) -> Option<Self> {
        let entry = pem::parse(text).ok()?.keys.into_iter().next()?;
        let StoredKey::Plain(pkcs8) = entry.key else {
            return None;
        };
        let certificate = entry.certificates.into_iter().next()?;
        let matches = key_pair(&pkcs8).ok()?.public_key().as_ref() == certificate.key;
        matches.then_some(Self { pkcs8, certificate })
    }

    /// The key as PKCS#8, not encrypted.
    pub fn key_pem(&self) -> String {
        pem::encode("PRIVATE KEY", &self.pkcs8)
    }

    /// The certificate.
    pub fn certificate_pem(&self) -> String {
        pem::encode("CERTIFICATE", &self.certificate.der)
    }

    /// Both as a PKCS#12 key store.
    pub fn key_store(&self, password: &str) -> io::Result<Vec<u8>> {
        let alias = self
            .certificate
            .name
            .common_name
            .as_deref()
            .unwrap_or("key");
        let random = [random()?, random()?, random()?];
        Ok(pkcs12_writer::key_store(
            alias,
            &self.pkcs8,
            &self.certificate.der,
            password,
            random,
        ))
    }

    /// From when to when it is valid, in milliseconds since 1970.
    pub fn validity_ms(&self) -> Range<i64> {
        self.certificate.not_before_ms..self.certificate.not_after_ms
    }

    /// The name of its issuer, as `CN=name`.
    pub fn issuer(&self) -> String {
        name::parse(&self.certificate.issuer)
            .unwrap_or_default()
            .text
    }

    /// The host names, in lower case, and the addresses that it is for.
    pub fn hosts(&self) -> Vec<String> {
        self.certificate
            .alternative_names
            .iter()
            .map(AlternativeName::to_string)
            .collect()
    }
}

/// A self-signed certificate authority.
#[derive(Debug)]
pub struct Authority(Issued);

impl Authority {
    /// Makes one. Times are milliseconds since 1970.
    pub fn new(common_name: &str, validity_ms: Range<i64>) -> io::Result<Self> {
        let extensions = [
            extension(x509::BASIC_CONSTRAINTS, TRUE, &sequence(&[TRUE])),
            extension(x509::KEY_USAGE, TRUE, &[der::BIT_STRING, 2, 1, 0x06]),
        ];
        make(common_name, validity_ms, &extensions.concat(), None).map(Self)
    }

    /// As [`Issued::from_pem`], for the certificate of an authority.
    pub fn from_pem(text: &str) -> Option<Self> {
        Issued::from_pem(text)
            .filter(|it| it.certificate.is_authority)
            .map(Self)
    }

    /// Its own key and certificate.
    pub fn own(&self) -> &Issued {
        &self.0
    }

    /// Its certificate as a PKCS#12 trust store, which needs no password.
    pub fn trust_store(&self) -> Vec<u8> {
        pkcs12_writer::trust_store("ca", &self.0.certificate.der)
    }

    /// Makes a key and a certificate for the subject `CN=common_name`. With host names or addresses it serves a server and
    /// a client, as a broker is both; without, only a client.
    pub fn issue(
        &self,
        common_name: &str,
        hosts: &[&str],
        validity_ms: Range<i64>,
    ) -> io::Result<Issued> {
        let mut purposes = oid(x509::CLIENT_AUTH);
        let mut extensions = vec![
            extension(x509::BASIC_CONSTRAINTS, TRUE, &sequence(&[])),
            extension(x509::KEY_USAGE, TRUE, &[der::BIT_STRING, 2, 7, 0x80]),
        ];
        if !hosts.is_empty() {
            purposes.extend(oid(x509::SERVER_AUTH));
            let names = hosts.iter().map(|host| alternative_name(host));
            let names = names.collect::<io::Result<Vec<_>>>()?.concat();
            extensions.push(extension(
                x509::ALTERNATIVE_NAMES,
                &[],
                &sequence(&[&names]),
            ));
        }
        extensions.push(extension(
            x509::EXTENDED_KEY_USAGE,
            &[],
            &sequence(&[&purposes]),
        ));
        make(
            common_name,
            validity_ms,
            &extensions.concat(),
            Some(&self.0),
        )
    }

    /// Whether it signed that certificate.
    pub fn has_issued(&self, Issued { certificate, .. }: &Issued) -> bool {
        let algorithm = &ring::signature::ECDSA_P256_SHA256_ASN1;
        let key = ring::signature::UnparsedPublicKey::new(algorithm, &self.0.certificate.key);
        key.verify(&certificate.signed_part, &certificate.signature)
            .is_ok()
    }
}

/// Whether a certificate can be for `host`: an address, or a name whose first label may be a star.
pub fn is_valid_host(host: &str) -> bool {
    alternative_name(host).is_ok()
}

fn alternative_name(host: &str) -> io::Result<Vec<u8>> {
    match host.parse() {
        Ok(IpAddr::V4(address)) => Ok(encode(x509::IP_ADDRESS, &[&address.octets()])),
        Ok(IpAddr::V6(address)) => Ok(encode(x509::IP_ADDRESS, &[&address.octets()])),
        Err(_) if DnsName::try_from(host.strip_prefix("*.").unwrap_or(host)).is_ok() => Ok(encode(
            x509::DNS_NAME,
            &[host.trim_end_matches('.').as_bytes()],
        )),
        Err(_) => Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("`{host}` is neither a host name nor an IP address"),
        )),
    }
}

fn make(
    common_name: &str,
    validity_ms: Range<i64>,
    extensions: &[u8],
    issuer: Option<&Issued>,
) -> io::Result<Issued> {
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(&P256, &SystemRandom::new()).map_err(failed)?;
    let pkcs8 = pkcs8.as_ref().to_vec();
    let public = key_pair(&pkcs8)?.public_key().as_ref().to_vec();
    let signer = key_pair(issuer.map_or(&pkcs8, |issuer| &issuer.pkcs8))?;
    let subject = sequence(&[
        &oid(name::COMMON_NAME),
        &encode(der::UTF8_STRING, &[common_name.as_bytes()]),
    ]);
    let subject = encode(der::SET, &[&subject]);
    let algorithm = sequence(&[&alg_id::ECDSA_SHA256]);
    let authority_key = sequence(&[&encode(0x80, &[&key_id(signer.public_key().as_ref())])]);
    let extensions = sequence(&[
        extensions,
        &extension(SUBJECT_KEY_ID, &[], &octet_string(&key_id(&public))),
        &extension(AUTHORITY_KEY_ID, &[], &authority_key),
    ]);
    let signed = sequence(&[
        &encode(der::EXPLICIT, &[&[der::INTEGER, 1, 2]]),
        &encode(der::INTEGER, &[&[1], &random()?]),
        &algorithm,
        &sequence(&[issuer.map_or(&subject, |issuer| &issuer.certificate.subject)]),
        &sequence(&[
            &date::encode(validity_ms.start),
            &date::encode(validity_ms.end),
        ]),
        &sequence(&[&subject]),
        &sequence(&[&sequence(&[&alg_id::ECDSA_P256]), &bits(&public)]),
        &encode(der::EXPLICIT + 3, &[&extensions]),
    ]);
    let signature = signer.sign(&SystemRandom::new(), &signed).map_err(failed)?;
    let certificate =
        Certificate::parse(&sequence(&[&signed, &algorithm, &bits(signature.as_ref())]));
    Ok(Issued {
        pkcs8,
        certificate: certificate.map_err(failed)?,
    })
}

fn extension(kind: &[u8], critical: &[u8], value: &[u8]) -> Vec<u8> {
    sequence(&[&oid(kind), critical, &octet_string(value)])
}

fn bits(bytes: &[u8]) -> Vec<u8> {
    encode(der::BIT_STRING, &[&[0], bytes])
}

fn key_id(public: &[u8]) -> Vec<u8> {
    let hash = ring::digest::digest(&ring::digest::SHA1_FOR_LEGACY_USE_ONLY, public);
    hash.as_ref().to_vec()
}

fn key_pair(pkcs8: &[u8]) -> io::Result<EcdsaKeyPair> {
    EcdsaKeyPair::from_pkcs8(&P256, pkcs8, &SystemRandom::new()).map_err(failed)
}

fn random() -> io::Result<[u8; 16]> {
    let mut bytes = [0; 16];
    SystemRandom::new().fill(&mut bytes).map_err(failed)?;
    Ok(bytes)
}

fn failed(error: impl fmt::Debug) -> io::Error {
    io::Error::other(format!("cannot make a key or a certificate: {error:?}"))
}
