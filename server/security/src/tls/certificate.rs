//! The fields of an X.509 certificate of any version.

use x509_parser::asn1_rs::BitString;
use x509_parser::certificate::X509CertificateParser;
use x509_parser::nom::Parser;
use x509_parser::x509::X509Version;

use crate::tls::error::Malformed;
use crate::tls::extensions::{Extensions, GeneralName};
use crate::tls::name::{self, Name};
use crate::tls::signature::{Algorithm, PublicKey};

/// A certificate that was read, not one that was checked.
#[derive(Debug, Clone)]
pub(crate) struct Certificate {
    pub(crate) der: Vec<u8>,
    signed_part: Vec<u8>,
    pub(crate) signature_algorithm: Algorithm,
    signature: Vec<u8>,
    /// Version 1 or 2, which cannot say whether it is an authority's.
    pub(crate) predates_extensions: bool,
    pub(crate) issuer: Name,
    pub(crate) subject: Name,
    pub(crate) not_before_ms: i64,
    pub(crate) not_after_ms: i64,
    pub(crate) key: PublicKey,
    pub(crate) extensions: Extensions,
}

impl Certificate {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        // A stranger's certificate comes here: only the extensions that count are looked into.
        let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
        let (_, whole) = parser.parse(bytes)?;
        let (fields, key) = (&whole.tbs_certificate, whole.public_key());
        let signature_algorithm = Algorithm::read(&fields.signature);
        let predates_extensions = fields.version != X509Version::V3;
        if Algorithm::read(&whole.signature_algorithm) != signature_algorithm
            || predates_extensions && !fields.extensions().is_empty()
        {
            return Err(Malformed);
        }
        Ok(Self {
            der: whole.as_raw().to_vec(),
            signed_part: fields.as_ref().to_vec(),
            signature_algorithm,
            signature: whole_bytes(&whole.signature_value)?,
            predates_extensions,
            issuer: name::read(fields.issuer.as_raw())?,
            subject: name::read(fields.subject.as_raw())?,
            not_before_ms: fields.validity.not_before.timestamp() * 1000,
            not_after_ms: fields.validity.not_after.timestamp() * 1000,
            key: PublicKey::new(&key.algorithm, whole_bytes(&key.subject_public_key)?),
            extensions: Extensions::read(fields.extensions())?,
        })
    }

    /// The subject, for a message.
    pub(crate) fn label(&self) -> String {
        name::for_log(&self.subject.text)
    }

    pub(crate) fn is_self_issued(&self) -> bool {
        self.subject == self.issuer
    }

    pub(crate) fn is_signed_by(&self, issuer: &Certificate) -> bool {
        (issuer.key).verifies(
            &self.signature_algorithm,
            &self.signed_part,
            &self.signature,
        )
    }

    pub(crate) fn is_valid_at(&self, now_ms: i64) -> bool {
        (self.not_before_ms..=self.not_after_ms).contains(&now_ms)
    }

    /// Whether a client that asked for `host` may accept it. As in Java, the CN counts if there is no DNS name, and never
    /// for an address.
    pub(crate) fn is_for_host(&self, host: &str, common_name_counts: bool) -> bool {
        let names = &self.extensions.alternative_names;
        if let Ok(address) = host.parse() {
            return names.contains(&GeneralName::of_address(address));
        }
        let names = names.iter().filter_map(|name| match name {
            GeneralName::Dns(name) => Some(name),
            _ => None,
        });
        let fallback = self.subject.common_name.iter();
        let fallback = fallback.take((common_name_counts && names.clone().count() == 0).into());
        names.chain(fallback).any(|name| covers(name, host))
    }
}

fn whole_bytes(bits: &BitString<'_>) -> Result<Vec<u8>, Malformed> {
    let bytes = (bits.unused_bits == 0).then(|| bits.data.to_vec());
    bytes.ok_or(Malformed)
}

/// A star stands for the whole first label.
fn covers(pattern: &str, host: &str) -> bool {
    let (pattern, host) = (pattern.trim_end_matches('.'), host.trim_end_matches('.'));
    match (pattern.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((label, rest))) => {
            !label.is_empty() && domain.eq_ignore_ascii_case(rest)
        }
        _ => pattern.eq_ignore_ascii_case(host),
    }
}
