//! The fields of an X.509 certificate of any version.

use std::fmt;
use std::net::IpAddr;

use crate::date;
use crate::der::{self, Malformed, Reader};
use crate::name::{self, Name};

pub(crate) const KEY_USAGE: &[u8] = &[0x55, 29, 15];
pub(crate) const ALTERNATIVE_NAMES: &[u8] = &[0x55, 29, 17];
pub(crate) const BASIC_CONSTRAINTS: &[u8] = &[0x55, 29, 19];
const NAME_CONSTRAINTS: &[u8] = &[0x55, 29, 30];
pub(crate) const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 29, 37];
pub(crate) const SERVER_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
pub(crate) const CLIENT_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 2];
pub(crate) const DNS_NAME: u8 = 0x82;
pub(crate) const IP_ADDRESS: u8 = 0x87;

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

/// A certificate that was read, not one that was checked. Names, keys and algorithms are the content of their element.
#[derive(Debug, Clone, Default)]
pub(crate) struct Certificate {
    pub(crate) der: Vec<u8>,
    pub(crate) signed_part: Vec<u8>,
    pub(crate) signature_algorithm: Vec<u8>,
    pub(crate) signature: Vec<u8>,
    pub(crate) is_version_1: bool,
    pub(crate) issuer: Vec<u8>,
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
    pub(crate) purposes: Option<Vec<Vec<u8>>>,
    /// It has name constraints or an unknown critical extension.
    pub(crate) has_other_constraints: bool,
}

impl Certificate {
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        let whole = Reader(bytes).element(der::SEQUENCE)?;
        let mut outer = Reader(whole.content);
        let signed = outer.element(der::SEQUENCE)?;
        let mut fields = Reader(signed.content);
        let is_version_1 = fields.optional(der::EXPLICIT)?.is_none();
        fields.take(der::INTEGER)?;
        let signature_algorithm = fields.take(der::SEQUENCE)?;
        if outer.take(der::SEQUENCE)? != signature_algorithm {
            return Err(Malformed);
        }
        let issuer = fields.take(der::SEQUENCE)?;
        let mut validity = fields.sequence()?;
        let subject = fields.take(der::SEQUENCE)?;
        let key_info = fields.element(der::SEQUENCE)?;
        let mut key = Reader(key_info.content);
        let mut certificate = Self {
            der: whole.whole.to_vec(),
            signed_part: signed.whole.to_vec(),
            signature_algorithm: signature_algorithm.to_vec(),
            signature: outer.bits()?.to_vec(),
            is_version_1,
            issuer: issuer.to_vec(),
            subject: subject.to_vec(),
            name: name::parse(subject)?,
            not_before_ms: date::parse(validity.any()?)?,
            not_after_ms: date::parse(validity.any()?)?,
            key_info: key_info.whole.to_vec(),
            key_algorithm: key.take(der::SEQUENCE)?.to_vec(),
            key: key.bits()?.to_vec(),
            ..Self::default()
        };
        while !fields.is_empty() {
            let field = fields.any()?;
            if field.tag == der::EXPLICIT + 3 {
                let mut extensions = Reader(field.content).sequence()?;
                while !extensions.is_empty() {
                    certificate.read_extension(extensions.sequence()?)?;
                }
            }
        }
        Ok(certificate)
    }

    fn read_extension(&mut self, mut extension: Reader<'_>) -> Result<(), Malformed> {
        let is_true = |flag: Option<&[u8]>| flag.is_some_and(|flag| flag != [0]);
        let oid = extension.take(der::OID)?;
        let is_critical = is_true(extension.optional(der::BOOLEAN)?);
        let mut value = extension.enter(der::OCTET_STRING)?;
        match oid {
            BASIC_CONSTRAINTS => {
                let mut constraints = value.sequence()?;
                self.is_authority = is_true(constraints.optional(der::BOOLEAN)?);
                self.max_authorities_below = constraints.optional_number()?;
            }
            KEY_USAGE => {
                let bits = value.take(der::BIT_STRING)?.get(1);
                self.may_not_sign_certificates = bits.is_none_or(|bits| bits & 0x04 == 0);
            }
            EXTENDED_KEY_USAGE => {
                let (mut list, purposes) = (value.sequence()?, self.purposes.insert(Vec::new()));
                while !list.is_empty() {
                    purposes.push(list.take(der::OID)?.to_vec());
                }
            }
            ALTERNATIVE_NAMES => {
                let mut names = value.sequence()?;
                while !names.is_empty() {
                    self.alternative_names.push(alternative_name(names.any()?));
                }
            }
            _ => self.has_other_constraints |= is_critical || oid == NAME_CONSTRAINTS,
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

fn alternative_name(name: der::Element<'_>) -> AlternativeName {
    let v4 = <[u8; 4]>::try_from(name.content).map(IpAddr::from);
    let address = v4.or_else(|_| <[u8; 16]>::try_from(name.content).map(IpAddr::from));
    match (name.tag, address) {
        (DNS_NAME, _) => {
            AlternativeName::Dns(String::from_utf8_lossy(name.content).to_ascii_lowercase())
        }
        (IP_ADDRESS, Ok(address)) => AlternativeName::Ip(address),
        _ => AlternativeName::Other(name.content.to_vec()),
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
