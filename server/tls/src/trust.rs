//! Whether a peer's certificate is trusted.
//!
//! webpki decides, except for three kinds that Java accepts and it does not: a certificate that is itself in the trust
//! store, one of version 1, and one that is marked as an authority.

use std::sync::Arc;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DistinguishedName, Error, RootCertStore};

use crate::certificate::Certificate;
use crate::{date, name};

/// The most intermediate authorities that are looked at.
const MAX_INTERMEDIATES: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Server,
    Client,
}

/// Why a certificate is refused: the error chooses the alert, the text is for the log.
pub(crate) struct Refusal {
    pub(crate) error: Error,
    pub(crate) text: String,
}

#[derive(Debug)]
pub(crate) struct Trust {
    certificates: Vec<Certificate>,
    roots: Arc<RootCertStore>,
    /// `None` without a root.
    of_clients: Option<Arc<dyn ClientCertVerifier>>,
    pub(crate) algorithms: WebPkiSupportedAlgorithms,
    /// Java's clients show a certificate only if its issuer is among these.
    pub(crate) subjects: Vec<DistinguishedName>,
}

impl Trust {
    pub(crate) fn new(certificates: Vec<Certificate>, provider: &Arc<CryptoProvider>) -> Self {
        let mut roots = RootCertStore::empty();
        let authorities = certificates.iter().filter(|it| may_issue(it));
        roots.add_parsable_certificates(authorities.map(|it| it.der.as_slice().into()));
        let roots = Arc::new(roots);
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(provider));
        let names = certificates.iter().map(|it| {
            if may_issue(it) {
                &it.subject
            } else {
                &it.issuer
            }
        });
        let mut names: Vec<_> = names.cloned().collect();
        names.sort();
        names.dedup();
        // More does not fit into a message that Java reads. With no names, clients show what they have.
        if names.iter().map(|name| name.len() + 2).sum::<usize>() > 30_000 {
            names.clear();
        }
        Self {
            of_clients: of_clients.build().ok(),
            algorithms: provider.signature_verification_algorithms,
            subjects: names.into_iter().map(Into::into).collect(),
            certificates,
            roots,
        }
    }

    pub(crate) fn check(
        &self,
        own: &Certificate,
        intermediates: &[CertificateDer<'_>],
        role: Role,
        now_ms: i64,
    ) -> Result<(), Refusal> {
        let result = check_dates(own, now_ms).and_then(|()| {
            if self.certificates.iter().any(|it| it.der == own.der) {
                Ok(())
            } else if own.is_version_1 || own.is_authority {
                self.check_unusual(own, intermediates, role, now_ms)
            } else {
                self.check_usual(own, intermediates, role, now_ms)
            }
        });
        result.map_err(|error| Refusal {
            text: format!(
                "the certificate of {} {}",
                own.label(),
                explain(&error, own, role, now_ms)
            ),
            error,
        })
    }

    fn check_usual(
        &self,
        own: &Certificate,
        intermediates: &[CertificateDer<'_>],
        role: Role,
        now_ms: i64,
    ) -> Result<(), Error> {
        let own = CertificateDer::from(own.der.as_slice());
        let now =
            UnixTime::since_unix_epoch(std::time::Duration::from_millis(now_ms.unsigned_abs()));
        match (role, &self.of_clients) {
            (_, None) => Err(CertificateError::UnknownIssuer.into()),
            (Role::Client, Some(verifier)) => verifier
                .verify_client_cert(&own, intermediates, now)
                .map(drop),
            (Role::Server, _) => {
                let own = ParsedCertificate::try_from(&own)?;
                verify_server_cert_signed_by_trust_anchor(
                    &own,
                    &self.roots,
                    intermediates,
                    now,
                    self.algorithms.all,
                )
            }
        }
    }

    /// Follows the issuers up to the trust store. A chain with constraints that are not checked here is refused.
    fn check_unusual(
        &self,
        own: &Certificate,
        intermediates: &[CertificateDer<'_>],
        role: Role,
        now_ms: i64,
    ) -> Result<(), Error> {
        let shown = intermediates.iter().take(MAX_INTERMEDIATES);
        let mut unused: Vec<_> = shown.filter_map(|it| Certificate::parse(it).ok()).collect();
        let (mut current, mut below) = (own.clone(), 0);
        loop {
            check_dates(&current, now_ms)?;
            if current.has_other_constraints {
                return Err(CertificateError::UnhandledCriticalExtension.into());
            }
            let is_for_others = match role {
                Role::Server => current.is_not_for_servers,
                Role::Client => current.is_not_for_clients,
            };
            if is_for_others {
                return Err(CertificateError::InvalidPurpose.into());
            }
            let issued = |issuer: &Certificate| {
                issuer.subject == current.issuer
                    && !issuer.may_not_sign_certificates
                    && issuer
                        .max_authorities_below
                        .is_none_or(|most| below <= most)
                    && self.is_signed_by(&current, issuer)
            };
            if let Some(root) = self
                .certificates
                .iter()
                .find(|it| may_issue(it) && issued(it))
            {
                return match root.has_other_constraints {
                    true => Err(CertificateError::UnhandledCriticalExtension.into()),
                    false => Ok(()),
                };
            }
            let next = unused.iter().position(|it| it.is_authority && issued(it));
            current = unused.swap_remove(next.ok_or(CertificateError::UnknownIssuer)?);
            below += 1;
        }
    }

    fn is_signed_by(&self, certificate: &Certificate, issuer: &Certificate) -> bool {
        let algorithms = self.algorithms.all.iter();
        algorithms
            .filter(|it| it.signature_alg_id().as_ref() == certificate.signature_algorithm)
            .any(|it| {
                verifies(
                    *it,
                    issuer,
                    &certificate.signed_part,
                    &certificate.signature,
                )
            })
    }
}

pub(crate) fn verifies(
    algorithm: &dyn SignatureVerificationAlgorithm,
    signer: &Certificate,
    message: &[u8],
    signature: &[u8],
) -> bool {
    algorithm.public_key_alg_id().as_ref() == signer.key_algorithm
        && algorithm
            .verify_signature(&signer.key, message, signature)
            .is_ok()
}

/// Whether a certificate of the trust store vouches for others. That of one client must not.
fn may_issue(certificate: &Certificate) -> bool {
    certificate.is_authority || (certificate.is_version_1 && certificate.is_self_issued())
}

fn check_dates(certificate: &Certificate, now_ms: i64) -> Result<(), Error> {
    if now_ms > certificate.not_after_ms {
        Err(CertificateError::Expired.into())
    } else if now_ms < certificate.not_before_ms {
        Err(CertificateError::NotValidYet.into())
    } else {
        Ok(())
    }
}

fn explain(error: &Error, own: &Certificate, role: Role, now_ms: i64) -> String {
    use CertificateError as E;
    let issuer = name::for_log(&own.issuer_name.text);
    match error {
        _ if now_ms > own.not_after_ms => format!("expired on {}", date::display(own.not_after_ms)),
        _ if now_ms < own.not_before_ms => {
            format!("is not valid before {}", date::display(own.not_before_ms))
        }
        Error::InvalidCertificate(error) => match error {
            E::Expired | E::ExpiredContext { .. } => {
                "has an issuer whose certificate has expired".to_owned()
            }
            E::UnknownIssuer
            | E::BadSignature
            | E::UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => {
                format!("has an unknown issuer: nothing in the trust store vouches for {issuer}")
            }
            E::InvalidPurpose | E::InvalidPurposeContext { .. } => {
                let purpose = if role == Role::Server {
                    "serverAuth"
                } else {
                    "clientAuth"
                };
                format!("has an extended key usage without {purpose}")
            }
            E::UnsupportedSignatureAlgorithmContext { .. } => {
                "is signed with an algorithm that is not supported, such as SHA-1 or DSA".to_owned()
            }
            other => format!("is invalid: {other}"),
        },
        other => format!("is invalid: {other}"),
    }
}
