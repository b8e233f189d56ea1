//! Why a certificate is refused, and what helps.

use rustls::{CertificateError, Error};

use super::Role;
use crate::tls::certificate::Certificate;
use crate::tls::{date, name};

/// By way of a request, since OpenSSL 3.0 signs only self-signed certificates again.
const SIGN_AGAIN: &str = "openssl x509 -x509toreq -in OLD.pem -key OLD.key -copy_extensions copy | \
                          openssl x509 -req -CA CA.pem -CAkey CA.key -days 365";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    Expired,
    NotValidYet,
    UnknownIssuer,
    TooManyIssuers,
    BrokenAlgorithm(&'static str),
    UnsupportedAlgorithm(String),
    UnsupportedKey(String),
    CriticalExtension(String),
    NoName,
    NoAuthority,
    MayNotIssue,
    PathTooLong,
    Purpose(Role),
    NetscapeType(Role),
    MayNotSign,
    NameNotAllowed { name: String, authority: String },
    UnusableNameConstraints,
    CriticalPolicyQualifiers,
    MapsAnyPolicy,
    NoPolicy,
}

/// A fault with the certificate that has it.
pub(super) struct Finding<'a> {
    pub(super) fault: Fault,
    certificate: &'a Certificate,
}

/// Why a peer is refused: the error chooses the alert, the text is for the log.
pub(crate) struct Refusal {
    pub(crate) error: Error,
    pub(crate) text: String,
}

impl Fault {
    pub(super) fn of(self, certificate: &Certificate) -> Finding<'_> {
        Finding {
            fault: self,
            certificate,
        }
    }

    /// A sentence about the certificate that has this fault.
    pub(crate) fn describe(&self, certificate: &Certificate) -> String {
        let label = certificate.label();
        format!("the certificate of {label} {}", self.predicate(certificate))
    }

    fn predicate(&self, certificate: &Certificate) -> String {
        let with = |extension: &str| {
            format!(
                "issue it again with {extension} in a file: `{SIGN_AGAIN} -copy_extensions copy -extfile FILE`"
            )
        };
        let purpose = |role: &Role| match role {
            Role::Server => "server",
            Role::Client => "client",
        };
        match self {
            Self::Expired => format!("expired on {}", date::display(certificate.not_after_ms)),
            Self::NotValidYet => {
                format!("is not valid before {}", date::display(certificate.not_before_ms))
            }
            Self::UnknownIssuer => format!(
                "has an unknown issuer: the truststore has no CA certificate for {}",
                name::for_log(&certificate.issuer.text)
            ),
            Self::TooManyIssuers => {
 format!("has more than {} certificates in its chain", super::MAX_PATH)
}
            Self::BrokenAlgorithm(name) => format!(
                "is signed with {name}, which can be forged; sign it again: `{SIGN_AGAIN} -copy_extensions copy -sha256`"
            ),
            Self::UnsupportedAlgorithm(name) => format!(
                "is signed with {}, which is not supported; sign it again with an RSA, EC or EdDSA key: \
                 `{SIGN_AGAIN} -copy_extensions copy -sha256`",
                name::for_log(name)
            ),
            Self::UnsupportedKey(name) => format!(
                "has an unsupported key ({}); the supported keys are RSA with 1024 to 16384 bits, EC on P-256, \
                 P-384 or P-521, Ed25519 and Ed448; generate a new key: `keytool -genkeypair -keyalg RSA` or \
                 `openssl req -newkey rsa:3072`",
                name::for_log(name)
            ),
            Self::CriticalExtension(oid) => format!(
                "has the extension {}, which is critical and unknown, or cannot be read; issue it again without \
                 that extension: `{SIGN_AGAIN} -extfile FILE`, with the other extensions in FILE",
                name::for_log(oid)
            ),
            Self::NoName => "has neither a subject nor an alternative name".into(),
            Self::NoAuthority => format!(
                "is not a CA certificate; {}",
                with("basicConstraints=critical,CA:TRUE")
            ),
            Self::MayNotIssue => format!(
                "has a key usage without keyCertSign; {}",
                with("keyUsage=keyCertSign")
            ),
            Self::PathTooLong => "allows fewer intermediate CAs below it than the chain has (pathlen in basicConstraints)".into(),
            Self::Purpose(role) => format!(
                "has an extended key usage without {}Auth; {}",
                purpose(role),
                with("extendedKeyUsage=serverAuth,clientAuth")
            ),
            Self::NetscapeType(role) => format!(
                "has an nsCertType without {}; {}",
                purpose(role),
                with("nsCertType=server,client")
            ),
            Self::MayNotSign => format!(
                "has a key usage without digitalSignature; {}",
                with("keyUsage=digitalSignature")
            ),
            Self::NameNotAllowed { name, authority } => format!(
                "has the name {}, which the nameConstraints of {authority} do not allow",
                name::for_log(name)
            ),
            Self::UnusableNameConstraints => {
                "has nameConstraints that cannot be read, or too many of them".into()
            }
            Self::CriticalPolicyQualifiers => format!(
                "has critical certificatePolicies with a notice or a link, which cannot be processed \
                 automatically; {}",
                with("certificatePolicies that are not critical")
            ),
            Self::MapsAnyPolicy => "has policyMappings from or to anyPolicy".into(),
            Self::NoPolicy => {
                "has none of the certificatePolicies that the policyConstraints of its chain require".into()
            }
        }
    }
}

impl Finding<'_> {
    /// Describes the fault as a refusal of the peer, whose own certificate is `own`.
    pub(super) fn refusal(&self, own: &Certificate) -> Refusal {
        let mut text = self.fault.describe(self.certificate);
        if self.certificate.der != own.der {
            text = format!(
                "the certificate of {} has an unusable issuer: {text}",
                own.label()
            );
        }
        let error = match self.fault {
            Fault::Expired => CertificateError::Expired,
            Fault::NotValidYet => CertificateError::NotValidYet,
            Fault::UnknownIssuer | Fault::NoAuthority | Fault::MayNotIssue => {
                CertificateError::UnknownIssuer
            }
            Fault::Purpose(_) | Fault::NetscapeType(_) | Fault::MayNotSign => {
                CertificateError::InvalidPurpose
            }
            // The alert bad_certificate.
            _ => CertificateError::UnhandledCriticalExtension,
        };
        Refusal {
            error: error.into(),
            text,
        }
    }
}
