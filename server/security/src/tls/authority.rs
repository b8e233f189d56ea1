//! Makes a certificate authority and certificates, with keys on P-256.

use std::ops::Range;
use std::{fmt, io};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType,
};
use rustls::pki_types::DnsName;

use crate::tls::certificate::Certificate;
use crate::tls::date;
use crate::tls::stores::{StoredKey, pem, pkcs12_writer};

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
        let matches = key_pair(&pkcs8).ok()?.public_key_raw() == certificate.key.bytes;
        matches.then_some(Self { pkcs8, certificate })
    }

    /// The key as PKCS#8, not encrypted.
    pub fn key_pem(&self) -> String {
        pem::encode("PRIVATE KEY", &self.pkcs8)
    }

    pub fn certificate_pem(&self) -> String {
        pem::encode("CERTIFICATE", &self.certificate.der)
    }

    /// Both as a PKCS#12 key store.
    pub fn key_store(&self, password: &str) -> io::Result<Vec<u8>> {
        let alias = self
            .certificate
            .subject
            .common_name
            .as_deref()
            .unwrap_or("key");
        pkcs12_writer::key_store(alias, &self.pkcs8, &self.certificate.der, password)
            .map_err(failed)
    }

    /// From when to when it is valid, in milliseconds since 1970.
    pub fn validity_ms(&self) -> Range<i64> {
        self.certificate.not_before_ms..self.certificate.not_after_ms
    }

    /// The name of its issuer, as `CN=name`.
    pub fn issuer(&self) -> String {
        self.certificate.issuer.text.clone()
    }

    /// The host names, in lower case, and the addresses that it is for.
    pub fn hosts(&self) -> Vec<String> {
        self.certificate
            .extensions
            .alternative_names
            .iter()
            .map(ToString::to_string)
            .collect()
    }
}

/// A self-signed certificate authority.
#[derive(Debug)]
pub struct Authority(Issued);

impl Authority {
    /// Makes one. Times are milliseconds since 1970.
    pub fn new(common_name: &str, validity_ms: Range<i64>) -> io::Result<Self> {
        let mut fields = fields(common_name, validity_ms)?;
        fields.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        fields.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        with_new_key(|key| fields.self_signed(key)).map(Self)
    }

    /// As [`Issued::from_pem`], for the certificate of an authority.
    pub fn from_pem(text: &str) -> Option<Self> {
        Issued::from_pem(text)
            .filter(|it| it.certificate.extensions.is_authority)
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
        let mut fields = fields(common_name, validity_ms)?;
        fields.is_ca = IsCa::ExplicitNoCa;
        fields.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        fields.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        for host in hosts {
            fields.subject_alt_names.push(alternative_name(host)?);
            fields.insert_extended_key_usage(ExtendedKeyUsagePurpose::ServerAuth);
        }
        let own = &self.0.certificate;
        let issuer = Issuer::from_ca_cert_der(&own.der.as_slice().into(), key_pair(&self.0.pkcs8)?);
        let issuer = issuer.map_err(failed)?;
        let issued = with_new_key(|key| fields.signed_by(key, &issuer))?;
        // rcgen keeps one attribute of each kind, and no peer would find such an issuer.
        if issued.certificate.issuer.der != own.subject.der {
            return Err(io::Error::other(format!(
                "cannot issue certificates with the CA {}: its name has two attributes of the same type",
                own.label()
            )));
        }
        Ok(issued)
    }

    /// Whether it signed that certificate.
    pub fn has_issued(&self, Issued { certificate, .. }: &Issued) -> bool {
        certificate.is_signed_by(&self.0.certificate)
    }
}

/// Whether a certificate can be for `host`: an address, or a name whose first label may be a star.
pub fn is_valid_host(host: &str) -> bool {
    alternative_name(host).is_ok()
}

fn alternative_name(host: &str) -> io::Result<SanType> {
    // A container's host name is twelve hexadecimal digits, which may all be decimal.
    let is_container_id = host.len() == 12 && host.bytes().all(|it| it.is_ascii_digit());
    match host.parse() {
        Ok(address) => Ok(SanType::IpAddress(address)),
        Err(_)
            if is_container_id
                || DnsName::try_from(host.strip_prefix("*.").unwrap_or(host)).is_ok() =>
        {
            let name = host.trim_end_matches('.').try_into();
            name.map(SanType::DnsName).map_err(failed)
        }
        Err(_) => Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("`{host}` is neither a host name nor an IP address"),
        )),
    }
}

fn fields(common_name: &str, validity_ms: Range<i64>) -> io::Result<CertificateParams> {
    let time = |ms| date::from_ms(ms).ok_or_else(|| failed("its validity dates are out of range"));
    let mut fields = CertificateParams::default();
    fields.not_before = time(validity_ms.start)?.to_datetime();
    fields.not_after = time(validity_ms.end)?.to_datetime();
    fields.distinguished_name = DistinguishedName::new();
    (fields.distinguished_name).push(DnType::CommonName, common_name);
    fields.use_authority_key_identifier_extension = true;
    Ok(fields)
}

fn with_new_key(
    sign: impl FnOnce(&KeyPair) -> Result<rcgen::Certificate, rcgen::Error>,
) -> io::Result<Issued> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(failed)?;
    let signed = sign(&key).map_err(failed)?;
    Ok(Issued {
        pkcs8: key.serialize_der(),
        certificate: Certificate::parse(signed.der()).map_err(failed)?,
    })
}

fn key_pair(pkcs8: &[u8]) -> io::Result<KeyPair> {
    KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8.into(), &PKCS_ECDSA_P256_SHA256).map_err(failed)
}

fn failed(error: impl fmt::Debug) -> io::Error {
    io::Error::other(format!("cannot generate a key or a certificate: {error:?}"))
}
