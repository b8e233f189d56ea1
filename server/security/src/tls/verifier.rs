//! What rustls calls to check the peer of one connection.

use std::sync::{Arc, OnceLock};

use highwater_host::clock;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::tls::certificate::Certificate;
use crate::tls::error::HandshakeError;
use crate::tls::signature::{Algorithm, SCHEMES};
use crate::tls::trust::{Refusal, Role, Trust};
use crate::tls::{hello, name};

/// What is asked of the peer besides a trusted certificate.
#[derive(Debug)]
pub(crate) enum Demand {
    Nothing,
    /// The certificate need not even be trusted.
    NoTrust,
    /// A client may also show no certificate.
    Optional,
    Host {
        name: String,
        common_name_counts: bool,
    },
}

#[derive(Debug)]
pub(crate) struct Verifier {
    trust: Arc<Trust>,
    demand: Demand,
    /// rustls' errors have no place for the subject.
    refusal: OnceLock<String>,
}

impl Verifier {
    pub(crate) fn new(trust: &Arc<Trust>, demand: Demand) -> Arc<Self> {
        Arc::new(Self {
            trust: Arc::clone(trust),
            demand,
            refusal: OnceLock::new(),
        })
    }

    /// Puts what is known about a refused certificate in the place of `error`.
    pub(crate) fn explain(&self, error: HandshakeError) -> HandshakeError {
        self.refusal
            .get()
            .cloned()
            .map_or(error, HandshakeError::Refused)
    }

    fn check(
        &self,
        own: &[u8],
        intermediates: &[CertificateDer<'_>],
        role: Role,
    ) -> Result<(), Error> {
        if matches!(self.demand, Demand::NoTrust) {
            return Ok(());
        }
        let own = parse(own)?;
        let trusted = self.trust.check(&own, intermediates, role, clock::now_ms());
        trusted
            .and_then(|()| self.check_host(&own))
            .map_err(|Refusal { error, text }| {
                self.refusal.get_or_init(|| text);
                error
            })
    }

    fn check_host(&self, own: &Certificate) -> Result<(), Refusal> {
        match &self.demand {
            Demand::Host {
                name,
                common_name_counts,
            } if !own.is_for_host(name, *common_name_counts) => {
                let names: Vec<_> = own
                    .extensions
                    .alternative_names
                    .iter()
                    .map(ToString::to_string)
                    .collect();
                let names = if names.is_empty() {
                    "none".to_owned()
                } else {
                    name::for_log(&names.join(", "))
                };
                Err(Refusal {
                    error: CertificateError::NotValidForName.into(),
                    text: format!(
                        "the certificate of {} is not for the host name {name} (its alternative names: {names}); \
                         an empty ssl.endpoint.identification.algorithm switches this check off",
                        own.label()
                    ),
                })
            }
            _ => Ok(()),
        }
    }
}

fn check_signature(
    message: &[u8],
    own: &[u8],
    signed: &DigitallySignedStruct,
    is_tls13: bool,
) -> Signed {
    let key = parse(own)?.key;
    let algorithm = Algorithm::of_scheme(signed.scheme, &key.kind, is_tls13);
    if algorithm.is_some_and(|it| key.verifies(&it, message, signed.signature())) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

type Signed = Result<HandshakeSignatureValid, Error>;

fn parse(bytes: &[u8]) -> Result<Certificate, Error> {
    Certificate::parse(bytes).map_err(|_| CertificateError::BadEncoding.into())
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(own, intermediates, Role::Server)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Signed {
        check_signature(message, own, signed, false)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Signed {
        check_signature(message, own, signed, true)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        SCHEMES.iter().map(|it| it.0).collect()
    }
}

impl ClientCertVerifier for Verifier {
    fn client_auth_mandatory(&self) -> bool {
        !matches!(self.demand, Demand::Optional)
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.trust.subjects
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(own, intermediates, Role::Client)?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Signed {
        // Here a client signs the messages themselves, not their hash.
        check_signature(&hello::as_sent(message), own, signed, false)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Signed {
        check_signature(message, own, signed, true)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        SCHEMES.iter().map(|it| it.0).collect()
    }
}
