//! The fields of an X.509 certificate of any version.

use std::fmt;
use std::net::IpAddr;

use x509_parser::asn1_rs::{BitString, FromDer, Tag, ToDer};
use x509_parser::certificate::X509CertificateParser;
use x509_parser::extensions::{
    BasicConstraints, ExtendedKeyUsage, GeneralName, KeyUsage, SubjectAlternativeName,
    X509Extension,
};
use x509_parser::nom::Parser;
use x509_parser::x509::{AlgorithmIdentifier, X509Version};

use crate::error::Malformed;
use crate::name::{self, Name};

const KEY_USAGE: &[u8] = &[0x55, 29, 15];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 29, 17];
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 29, 19];
const NAME_CONSTRAINTS: &[u8] = &[0x55, 29, 30];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 29, 37];
const DNS_NAME: Tag = Tag(2);

/// A subject alternative name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum AlternativeName {
    /// In lower case.
    Dns(String),
    Ip(IpAddr),
    /// A mail address, a URI or the like.
    Other(Vec<u8>),
}

impl fmt::Display for AlternativeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dns(name) => name.fmt(f),
            Self::Ip(address) => address.fmt(f),
            Self::Other(bytes) => String::from_utf8_lossy(bytes).fmt(f),
        }
    }
}

/// A certificate that was read, not one that was checked. Keys and algorithms are the content of their element.
#[derive(Debug, Clone, Default)]
pub(crate) struct Certificate {
    pub(crate) der: Vec<u8>,
    pub(crate) signed_part: Vec<u8>,
    pub(crate) signature_algorithm: Vec<u8>,
    pub(crate) signature: Vec<u8>,
    pub(crate) is_version_1: bool,
    pub(crate) issuer: Vec<u8>,
    pub(crate) issuer_name: Name,
    pub(crate) subject: Vec<u8>,
    pub(crate) name: Name,
    pub(crate) not_before_ms: i64,
    pub(crate) not_after_ms: i64,
    /// The whole `SubjectPublicKeyInfo`.
    pub(crate) key_info: Vec<u8>,
    pub(crate) key_algorithm: Vec<u8>,
    pub(crate) key: Vec<u8>,
    pub(crate) alternative_names: Vec<AlternativeName>,
    pub(crate) is_authority: bool,
    pub(crate) max_authorities_below: Option<u32>,
    pub(crate) may_not_sign_certificates: bool,
    pub(crate) is_not_for_servers: bool,
    pub(crate) is_not_for_clients: bool,
    /// It has name constraints or an unknown critical extension.
    pub(crate) has_other_constraints: bool,
}

impl Certificate {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        // A stranger's certificate comes here: only the extensions that count are looked into.
        let mut parser = X509CertificateParser::new().with_deep_parse_extensions(false);
        let (_, whole) = parser.parse(bytes)?;
        let (fields, key_info) = (&whole.tbs_certificate, whole.public_key());
        let signature_algorithm = algorithm(&fields.signature)?;
        if algorithm(&whole.signature_algorithm)? != signature_algorithm {
            return Err(Malformed);
        }
        let mut certificate = Self {
            der: whole.as_raw().to_vec(),
            signed_part: fields.as_ref().to_vec(),
            signature_algorithm,
            signature: whole_bytes(&whole.signature_value)?,
            is_version_1: fields.version == X509Version::V1,
            issuer: fields.issuer.as_raw().to_vec(),
            issuer_name: name::read(&fields.issuer)?,
            subject: fields.subject.as_raw().to_vec(),
            name: name::read(&fields.subject)?,
            not_before_ms: fields.validity.not_before.timestamp() * 1000,
            not_after_ms: fields.validity.not_after.timestamp() * 1000,
            key_info: key_info.raw.to_vec(),
            key_algorithm: algorithm(&key_info.algorithm)?,
            key: whole_bytes(&key_info.subject_public_key)?,
            ..Self::default()
        };
        for extension in fields.extensions() {
            certificate.read_extension(extension)?;
        }
        Ok(certificate)
    }

    fn read_extension(&mut self, extension: &X509Extension<'_>) -> Result<(), Malformed> {
        match extension.oid.as_bytes() {
            BASIC_CONSTRAINTS => {
                let (_, constraints) = BasicConstraints::from_der(extension.value)?;
                self.is_authority = constraints.ca;
                self.max_authorities_below = constraints.path_len_constraint;
            }
            KEY_USAGE => {
                let (_, usage) = KeyUsage::from_der(extension.value)?;
                self.may_not_sign_certificates = !usage.key_cert_sign();
            }
            EXTENDED_KEY_USAGE => {
                let (_, usage) = ExtendedKeyUsage::from_der(extension.value)?;
                self.is_not_for_servers = !usage.server_auth;
                self.is_not_for_clients = !usage.client_auth;
            }
            ALTERNATIVE_NAMES => {
                let (_, names) = SubjectAlternativeName::from_der(extension.value)?;
                let names = names.general_names.iter().map(alternative_name);
                self.alternative_names.extend(names);
            }
            oid => self.has_other_constraints |= extension.critical || oid == NAME_CONSTRAINTS,
        }
        Ok(())
    }

    /// The subject, for a message.
    pub(crate) fn label(&self) -> String {
        name::for_log(&self.name.text)
    }

    pub(crate) fn is_self_issued(&self) -> bool {
        self.subject == self.issuer
    }

    /// Whether a client that asked for `host` may accept it. As in Java, the CN counts if there is no DNS name, and never
    /// for an address.
    pub(crate) fn is_for_host(&self, host: &str, common_name_counts: bool) -> bool {
        if let Ok(address) = host.parse() {
            return self
                .alternative_names
                .contains(&AlternativeName::Ip(address));
        }
        let names = self.alternative_names.iter().filter_map(|name| match name {
            AlternativeName::Dns(name) => Some(name),
            _ => None,
        });
        let fallback = self.name.common_name.iter();
        let fallback = fallback.take((common_name_counts && names.clone().count() == 0).into());
        names.chain(fallback).any(|name| covers(name, host))
    }
}

/// In the form in which rustls names algorithms.
fn algorithm(identifier: &AlgorithmIdentifier<'_>) -> Result<Vec<u8>, Malformed> {
    let mut bytes = identifier.algorithm.to_der_vec().map_err(|_| Malformed)?;
    if let Some(parameters) = &identifier.parameters {
        parameters.write_der(&mut bytes).map_err(|_| Malformed)?;
    }
    Ok(bytes)
}

fn whole_bytes(bits: &BitString<'_>) -> Result<Vec<u8>, Malformed> {
    let bytes = (bits.unused_bits == 0).then(|| bits.data.to_vec());
    bytes.ok_or(Malformed)
}

fn alternative_name(name: &GeneralName<'_>) -> AlternativeName {
    let other = |bytes: &[u8]| AlternativeName::Other(bytes.to_vec());
    match name {
        GeneralName::DNSName(name) => AlternativeName::Dns(name.to_ascii_lowercase()),
        // Even one that is no text keeps the CN from counting.
        GeneralName::Invalid(DNS_NAME, bytes) => {
            AlternativeName::Dns(String::from_utf8_lossy(bytes).to_ascii_lowercase())
        }
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            address.map_or_else(|_| other(bytes), AlternativeName::Ip)
        }
        GeneralName::RFC822Name(text) | GeneralName::URI(text) => other(text.as_bytes()),
        GeneralName::OtherName(oid, value) => other(&[oid.as_bytes(), value].concat()),
        GeneralName::X400Address(any) | GeneralName::EDIPartyName(any) => other(any.data),
        GeneralName::DirectoryName(name) => other(name.as_raw()),
        GeneralName::RegisteredID(oid) => other(oid.as_bytes()),
        GeneralName::Invalid(_, bytes) => other(bytes),
    }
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
