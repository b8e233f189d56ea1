//! The extensions of a certificate that decide what it may be used for.

use std::fmt;
use std::net::IpAddr;

use x509_parser::asn1_rs::{Any, Tag};
use x509_parser::extensions::X509Extension;

use crate::tls::der;
use crate::tls::error::Malformed;
use crate::tls::name::{self, Name};

const KEY_USAGE: &str = "2.5.29.15";
const ALTERNATIVE_NAMES: &str = "2.5.29.17";
const BASIC_CONSTRAINTS: &str = "2.5.29.19";
const NAME_CONSTRAINTS: &str = "2.5.29.30";
const POLICIES: &str = "2.5.29.32";
const POLICY_MAPPINGS: &str = "2.5.29.33";
const POLICY_CONSTRAINTS: &str = "2.5.29.36";
const EXTENDED_KEY_USAGE: &str = "2.5.29.37";
const INHIBIT_ANY_POLICY: &str = "2.5.29.54";
const NETSCAPE_TYPE: &str = "2.16.840.1.113730.1.1";
pub(crate) const ANY_POLICY: &str = "2.5.29.32.0";

/// A subject alternative name, or the base of a name constraint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum GeneralName {
    /// In lower case.
    Dns(String),
    /// In lower case.
    Mail(String),
    Uri(String),
    /// An address, and in a constraint its mask behind it.
    Ip(Vec<u8>),
    Directory(Name),
    /// With what tells its kind from others: its tag, or the identifier of an `otherName`.
    Other(String, Vec<u8>),
}

impl GeneralName {
    pub(crate) fn of_address(address: IpAddr) -> Self {
        Self::Ip(match address {
            IpAddr::V4(address) => address.octets().into(),
            IpAddr::V6(address) => address.octets().into(),
        })
    }

    fn read(name: &Any<'_>) -> Result<Self, Malformed> {
        let text = String::from_utf8_lossy(name.data);
        Ok(match der::context_tag(name).ok_or(Malformed)? {
            0 => {
                let kind = der::oid(der::children(name)?.first().ok_or(Malformed)?)?;
                Self::Other(kind, name.data.to_vec())
            }
            1 => Self::Mail(text.to_ascii_lowercase()),
            2 => Self::Dns(text.to_ascii_lowercase()),
            4 => Self::Directory(name::read(name.data)?),
            6 => Self::Uri(text.into_owned()),
            7 => Self::Ip(name.data.to_vec()),
            tag => Self::Other(tag.to_string(), name.data.to_vec()),
        })
    }
}

impl fmt::Display for GeneralName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Dns(text) | Self::Mail(text) | Self::Uri(text) => text.fmt(f),
            Self::Ip(bytes) => {
                let v4 = <[u8; 4]>::try_from(&bytes[..]).map(IpAddr::from);
                match v4.or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from)) {
                    Ok(address) => address.fmt(f),
                    Err(_) => write!(f, "{bytes:?}"),
                }
            }
            Self::Directory(name) => name.text.fmt(f),
            Self::Other(_, bytes) => String::from_utf8_lossy(bytes).fmt(f),
        }
    }
}

/// `None` is an extension or a field that is not there, and so limits nothing.
#[derive(Debug, Clone, Default)]
pub(crate) struct Extensions {
    pub(crate) alternative_names: Vec<GeneralName>,
    pub(crate) is_authority: bool,
    pub(crate) max_authorities_below: Option<usize>,
    /// The first eight bits.
    pub(crate) key_usage: Option<u8>,
    pub(crate) extended_key_usage: Option<Vec<String>>,
    /// The first eight bits of `nsCertType`.
    pub(crate) netscape_type: Option<u8>,
    pub(crate) permitted_names: Vec<GeneralName>,
    pub(crate) excluded_names: Vec<GeneralName>,
    pub(crate) has_unreadable_name_constraints: bool,
    pub(crate) policies: Vec<String>,
    pub(crate) has_critical_policy_qualifiers: bool,
    /// From a policy of the issuer to one of the subject.
    pub(crate) policy_mappings: Vec<(String, String)>,
    /// After how many more certificates a policy is required.
    pub(crate) require_policy_after: Option<usize>,
    pub(crate) inhibit_mappings_after: Option<usize>,
    pub(crate) inhibit_any_policy_after: Option<usize>,
    /// The identifier of an extension that must not be ignored, and is unknown or cannot be read.
    pub(crate) unknown_critical: Option<String>,
}

impl Extensions {
    pub(crate) fn read(all: &[X509Extension<'_>]) -> Result<Self, Malformed> {
        let (mut extensions, mut seen) = (Self::default(), std::collections::BTreeSet::new());
        for extension in all {
            let oid = der::dotted(extension.oid.as_bytes());
            if !seen.insert(oid.clone()) {
                return Err(Malformed);
            }
            let is_known = match extensions.read_one(&oid, extension) {
                Ok(is_known) => is_known,
                Err(error) => match oid.as_str() {
                    BASIC_CONSTRAINTS | KEY_USAGE => return Err(error),
                    // These restrict even if they are not critical.
                    EXTENDED_KEY_USAGE | ALTERNATIVE_NAMES => {
                        extensions.unknown_critical = Some(oid.clone());
                        false
                    }
                    // The certificate can still be read, so that one such does not spoil a whole trust store.
                    _ => false,
                },
            };
            extensions.has_unreadable_name_constraints |= !is_known && oid == NAME_CONSTRAINTS;
            if extension.critical && !is_known {
                extensions.unknown_critical = Some(oid);
            }
        }
        Ok(extensions)
    }

    /// Returns whether the extension is known.
    fn read_one(&mut self, oid: &str, extension: &X509Extension<'_>) -> Result<bool, Malformed> {
        let value = der::element(extension.value);
        let items = || der::sequence(extension.value);
        // The first byte counts the unused bits of the last.
        let bits = |value: Any<'_>| match *value.data {
            [unused @ 0..8, only] => Some(only & (0xff << unused)),
            [_, first, _, ..] => Some(first),
            _ => Some(0),
        };
        match oid {
            BASIC_CONSTRAINTS => {
                for field in items()? {
                    match field.tag() {
                        Tag::Boolean => self.is_authority = matches!(field.data, [1..=255]),
                        _ => self.max_authorities_below = Some(der::count(&field)?),
                    }
                }
            }
            KEY_USAGE => self.key_usage = bits(value?),
            NETSCAPE_TYPE => {
                self.netscape_type = bits(value?);
                // Java applies it, and yet refuses it as unknown if it is critical.
                return Ok(false);
            }
            EXTENDED_KEY_USAGE => {
                let purposes: Result<_, _> = items()?.iter().map(der::oid).collect();
                self.extended_key_usage = Some(purposes?);
            }
            ALTERNATIVE_NAMES => {
                let names: Result<_, _> = items()?.iter().map(GeneralName::read).collect();
                self.alternative_names = names?;
            }
            NAME_CONSTRAINTS => {
                for field in items()? {
                    match der::context_tag(&field) {
                        Some(0) => self.permitted_names.extend(subtrees(&field)?),
                        Some(1) => self.excluded_names.extend(subtrees(&field)?),
                        _ => return Err(Malformed),
                    }
                }
            }
            POLICIES => {
                for policy in items()? {
                    let fields = der::children(&policy)?;
                    let policy = der::oid(fields.first().ok_or(Malformed)?)?;
                    self.has_critical_policy_qualifiers |=
                        extension.critical && fields.len() > 1 && policy != ANY_POLICY;
                    self.policies.push(policy);
                }
            }
            POLICY_MAPPINGS => {
                for mapping in items()? {
                    let [from, to] = &der::children(&mapping)?[..] else {
                        return Err(Malformed);
                    };
                    self.policy_mappings.push((der::oid(from)?, der::oid(to)?));
                }
            }
            POLICY_CONSTRAINTS => {
                for field in items()? {
                    let count = Some(der::count(&field)?);
                    match der::context_tag(&field) {
                        Some(0) => self.require_policy_after = count,
                        Some(1) => self.inhibit_mappings_after = count,
                        _ => return Err(Malformed),
                    }
                }
            }
            // RFC 5280 wants it critical, and Java ignores any other.
            INHIBIT_ANY_POLICY if extension.critical => {
                self.inhibit_any_policy_after = Some(der::count(&value?)?);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// RFC 5280 allows no minimum but 0, and no maximum.
fn subtrees(list: &Any<'_>) -> Result<Vec<GeneralName>, Malformed> {
    let base = |subtree| match &der::children(subtree)?[..] {
        [base] => GeneralName::read(base),
        [base, minimum] if der::context_tag(minimum) == Some(0) && minimum.data == [0] => {
            GeneralName::read(base)
        }
        _ => Err(Malformed),
    };
    let subtrees = der::children(list)?;
    subtrees.iter().map(base).collect()
}
