//! The side that connects.

use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;

use highwater_host::clock;
use highwater_host::net::Stream;
use rustls::ClientConfig;
use rustls::client::{Resumption, UnbufferedClientConnection};
use rustls::pki_types::ServerName;

use crate::tls::error::{HandshakeError, TlsError};
use crate::tls::identity::Identities;
use crate::tls::options::{Offer, Settings, choice};
use crate::tls::peer::PeerChain;
use crate::tls::server::{CLIENT_AUTH, ServerTls};
use crate::tls::stores::{self, Files};
use crate::tls::stream::{Session, Side, TlsStream};
use crate::tls::trust::{Role, Trust};
use crate::tls::verifier::{Demand, Verifier};

const IDENTIFICATION: &str = "ssl.endpoint.identification.algorithm";

/// The TLS of a client, as its files were when it was made.
#[derive(Clone)]
pub struct ClientTls {
    offer: Offer,
    identities: Option<Arc<Identities>>,
    /// Whether the settings say that servers ask for a certificate, as those of a node's listener do.
    is_asked: bool,
    trust: Arc<Trust>,
    has_trust_store: bool,
    checks_host: bool,
    checks_trust: bool,
    files: Files,
}

impl fmt::Debug for ClientTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientTls").finish_non_exhaustive()
    }
}

impl ClientTls {
    /// Checks the settings and reads the stores. Without a trust store it trusts what the system does. Blocks.
    pub fn new(settings: &Settings) -> Result<Self, TlsError> {
        let offer = Offer::new(settings, true)?;
        let algorithm = choice(settings, IDENTIFICATION, &["https"])?;
        let mut files = Files::default();
        let identities = Identities::load(settings, &mut files)?;
        let own_trust = match stores::trust_store(settings, &mut files)? {
            None => stores::java_trust_store(&mut files)?,
            own => own,
        };
        let has_trust_store = own_trust.is_some();
        let trust = match own_trust {
            Some(certificates) => Trust::new(certificates),
            None => Trust::public(stores::system_trust_store(&mut files)?),
        };
        let asks = choice(settings, CLIENT_AUTH, &["required", "requested"]);
        Ok(Self {
            trust: Arc::new(trust),
            is_asked: matches!(asks, Ok(Some(_))),
            checks_host: algorithm.is_some() || !settings.contains_key(IDENTIFICATION),
            offer,
            identities,
            has_trust_store,
            checks_trust: true,
            files,
        })
    }

    /// One that accepts any server. It is only for asking whether a node of this machine lives, which takes no secret
    /// and should not depend on names or dates. It shows the certificate of the key store, if one is set.
    pub fn for_health_check(settings: &Settings) -> Result<Self, TlsError> {
        let (offer, mut files) = (Offer::new(settings, false)?, Files::default());
        Ok(Self {
            is_asked: false,
            identities: Identities::load(settings, &mut files)?,
            trust: Arc::new(Trust::new(Vec::new())),
            has_trust_store: false,
            checks_host: false,
            checks_trust: false,
            offer,
            files,
        })
    }

    /// Accepts any server, for a user who has turned verification off.
    pub fn without_verification(self) -> Self {
        Self {
            checks_trust: false,
            ..self
        }
    }

    /// Whether this trust store would have accepted the server of an open connection. The error says why not.
    pub fn still_trusts(&self, server: &PeerChain) -> Result<(), String> {
        server.check(&self.trust, Role::Server)
    }

    /// Whether a store's file holds something else by now, or cannot be read. Blocks.
    pub fn files_changed(&self) -> bool {
        self.files.changed()
    }

    /// As [`ServerTls::warnings`], without that about alternative names.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = self.offer.warnings.clone();
        if let Some(identities) = &self.identities {
            let identity = identities.preferred(Role::Client);
            warnings.extend(identity.validity_warning(Some(&self.trust), clock::now_ms()));
            warnings.extend(
                identity
                    .fault_warning(Role::Client)
                    .filter(|_| self.is_asked),
            );
        }
        warnings
    }

    /// Shakes hands with the server that was reached as `host`, for as long as it takes.
    pub async fn connect(&self, host: &str, stream: Stream) -> Result<TlsStream, HandshakeError> {
        let (session, verifier) = self.begin(Some(host.trim_matches(['[', ']'])))?;
        let stream = TlsStream::handshake(stream, session).await;
        stream.map_err(|error| verifier.explain(error))
    }

    fn begin(&self, host: Option<&str>) -> Result<(Box<Session>, Arc<Verifier>), HandshakeError> {
        let demand = match host.filter(|_| self.checks_host) {
            _ if !self.checks_trust => Demand::NoTrust,
            // Public authorities do not vouch for a CN.
            Some(host) => Demand::Host {
                name: host.to_owned(),
                common_name_counts: self.has_trust_store,
            },
            None => Demand::Nothing,
        };
        let verifier = Verifier::new(&self.trust, demand);
        let builder = ClientConfig::builder_with_provider(Arc::clone(&self.offer.provider))
            .with_protocol_versions(&self.offer.versions)?
            .dangerous()
            .with_custom_certificate_verifier(verifier.clone());
        let mut config = match self.identities.clone() {
            Some(identities) => builder.with_client_cert_resolver(identities),
            None => builder.with_no_client_auth(),
        };
        config.resumption = Resumption::disabled();
        // Only for SNI, which is not sent for an address.
        let name = host.and_then(|host| ServerName::try_from(host.to_owned()).ok());
        let name = name.unwrap_or(Ipv4Addr::UNSPECIFIED.into());
        let connection = UnbufferedClientConnection::new(Arc::new(config), name)?;
        Ok((Session::new(Side::Client(connection)), verifier))
    }
}

/// Lets the two shake hands in memory, without a check of the host name.
pub fn check_handshake(server: &ServerTls, client: &ClientTls) -> Result<(), HandshakeError> {
    let (mut accepting, of_client) = server.begin()?;
    let (mut connecting, of_server) = client.begin(None)?;
    while accepting.state().is_handshaking() || connecting.state().is_handshaking() {
        connecting
            .advance_handshake()
            .map_err(|error| of_server.explain(error.into()))?;
        let sent = connecting.hand_over(&mut accepting);
        accepting
            .advance_handshake()
            .map_err(|error| match &of_client {
                Some(verifier) => verifier.explain(error.into()),
                None => error.into(),
            })?;
        let is_done = !accepting.state().is_handshaking() && !connecting.state().is_handshaking();
        if sent + accepting.hand_over(&mut connecting) == 0 && !is_done {
            return Err(HandshakeError::Refused(
                "the TLS handshake does not complete".to_owned(),
            ));
        }
    }
    server.client_name(&accepting).map(drop)
}
