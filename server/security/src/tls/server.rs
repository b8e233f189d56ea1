//! The side that accepts.

use std::fmt;
use std::sync::Arc;

use highwater_host::clock;
use highwater_host::net::Stream;
use rustls::ServerConfig;
use rustls::server::{NoServerSessionStorage, UnbufferedServerConnection};

use crate::tls::certificate::Certificate;
use crate::tls::error::{HandshakeError, TlsError};
use crate::tls::identity::{Identities, Identity};
use crate::tls::options::{Offer, SUITES, Settings, choice, value};
use crate::tls::peer::PeerChain;
use crate::tls::principal::{self, MappingRules};
use crate::tls::stores::{self, Files, KEY_STORE, TRUST_STORE};
use crate::tls::stream::{Session, Side, TlsStream};
use crate::tls::trust::{Role, Trust};
use crate::tls::verifier::{Demand, Verifier};

pub(crate) const CLIENT_AUTH: &str = "ssl.client.auth";

/// The TLS of one listener, as its files were when it was made.
pub struct ServerTls {
    offer: Offer,
    identities: Arc<Identities>,
    trust: Option<Arc<Trust>>,
    /// Whether a client's certificate is required, if it is asked for.
    client_auth: Option<bool>,
    rules: MappingRules,
    allows_dn_changes: bool,
    allows_san_changes: bool,
    files: Files,
}

impl fmt::Debug for ServerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerTls({})", self.identity().certificate().label())
    }
}

impl ServerTls {
    /// Checks the settings and reads the stores. Blocks.
    pub fn new(settings: &Settings) -> Result<Self, TlsError> {
        let offer = Offer::new(settings, false)?;
        let mut files = Files::default();
        let identities = Identities::load(settings, &mut files)?.ok_or_else(|| {
            TlsError::new(
                KEY_STORE.location,
                "is not set, and a listener with TLS needs a key and a certificate",
            )
        })?;
        let preferred = identities.preferred(Role::Server);
        preferred.check_as_server()?;
        let has_suite = |identity: &Identity| {
            let mut suites = offer.provider.cipher_suites.iter();
            suites.any(|it| it.usable_for_signature_algorithm(identity.signing_key().algorithm()))
        };
        if !identities.all().iter().any(has_suite) {
            let algorithm = preferred.signing_key().algorithm();
            return Err(TlsError::new(
                SUITES,
                format!("has no suite for the key store's {algorithm:?} key"),
            ));
        }
        let mut trust = stores::trust_store(settings, &mut files)?;
        let client_auth = choice(settings, CLIENT_AUTH, &["required", "requested", "none"])?;
        let client_auth = client_auth
            .filter(|&it| it != "none")
            .map(|it| it == "required");
        if client_auth.is_some() && trust.is_none() {
            trust = stores::java_trust_store(&mut files)?;
        }
        if client_auth.is_some() && trust.is_none() {
            return Err(TlsError::new(
                TRUST_STORE.location,
                "is needed with ssl.client.auth, or any certificate issued by a public CA would be accepted",
            ));
        }
        let flag = |key| Ok(choice(settings, key, &["true", "false"])? == Some("true"));
        Ok(Self {
            trust: trust.map(|certificates| Arc::new(Trust::new(certificates))),
            rules: MappingRules::parse(value(settings, principal::KEY).unwrap_or("DEFAULT"))?,
            allows_dn_changes: flag("ssl.allow.dn.changes")?,
            allows_san_changes: flag("ssl.allow.san.changes")?,
            offer,
            identities,
            client_auth,
            files,
        })
    }

    /// Whether `next` may take this one's place while the listener runs: it must have the same subject and all
    /// alternative names, unless its `ssl.allow.dn.changes` and `ssl.allow.san.changes` say otherwise.
    pub fn check_successor(&self, next: &ServerTls) -> Result<(), TlsError> {
        if self.trust.is_some() != next.trust.is_some() {
            return Err(TlsError::new(
                TRUST_STORE.location,
                "a truststore cannot be added to or removed from a running listener",
            ));
        }
        [Role::Server, Role::Client]
            .into_iter()
            .try_for_each(|role| {
                let [old, new] = [self, next].map(|it| it.identities.preferred(role).certificate());
                next.check_names(old, new)
            })
    }

    fn check_names(&self, old: &Certificate, new: &Certificate) -> Result<(), TlsError> {
        let mut names = old.extensions.alternative_names.iter();
        let lost = names.find(|name| !new.extensions.alternative_names.contains(name));
        let cause = if !self.allows_dn_changes
            && old.subject.text.to_lowercase() != new.subject.text.to_lowercase()
        {
            format!(
                "is for {}, not for {}; ssl.allow.dn.changes=true allows this change",
                new.label(),
                old.label()
            )
        } else if let Some(name) = lost.filter(|_| !self.allows_san_changes) {
            format!(
                "lacks the alternative name {name}; ssl.allow.san.changes=true allows this change"
            )
        } else {
            return Ok(());
        };
        Err(TlsError::new(
            KEY_STORE.location,
            format!("the new certificate {cause}"),
        ))
    }

    /// Whether this trust store would have accepted the client of an open connection. The error says why not.
    pub fn still_trusts(&self, client: &PeerChain) -> Result<(), String> {
        let trust = self.trust.as_ref().ok_or("there is no trust store")?;
        client.check(trust, Role::Client)
    }

    /// Whether a store's file holds something else by now, or cannot be read. Blocks.
    pub fn files_changed(&self) -> bool {
        self.files.changed()
    }

    /// The subject of that certificate, and its end.
    pub fn first_to_expire(&self) -> (String, i64) {
        let [one, other] =
            (self.in_use()).map(|identity| identity.first_to_expire(self.trust.as_deref()));
        let first = std::cmp::min_by_key(one, other, |certificate| certificate.not_after_ms);
        (first.label(), first.not_after_ms)
    }

    /// What an operator should know as of now: a certificate without alternative names, within 30 days of its end or
    /// with something that some clients refuse, and versions or suites that are set and not offered.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = self.offer.warnings.clone();
        let in_use = self.in_use().into_iter();
        warnings.extend(
            in_use.filter_map(|it| it.validity_warning(self.trust.as_deref(), clock::now_ms())),
        );
        warnings.dedup();
        warnings.extend(self.identity().host_name_warning());
        warnings.extend(self.identity().fault_warning(Role::Server));
        warnings
    }

    fn identity(&self) -> &Identity {
        self.identities.preferred(Role::Server)
    }

    /// A node shows the second when it connects to the same listener of others. Mostly the two are one.
    fn in_use(&self) -> [&Identity; 2] {
        [Role::Server, Role::Client].map(|role| self.identities.preferred(role))
    }

    /// Shakes hands, for as long as the client takes. The name is what `ssl.principal.mapping.rules` makes of the
    /// client's certificate, if it showed one.
    pub async fn accept(
        &self,
        stream: Stream,
    ) -> Result<(TlsStream, Option<String>), HandshakeError> {
        let (session, verifier) = self.begin()?;
        let stream = TlsStream::handshake(stream, session).await;
        let stream = stream.map_err(|error| match verifier {
            Some(verifier) => verifier.explain(error),
            None => error,
        })?;
        let name = self.client_name(stream.session())?;
        Ok((stream, name))
    }

    pub(crate) fn begin(&self) -> Result<(Box<Session>, Option<Arc<Verifier>>), HandshakeError> {
        let verifier = self
            .trust
            .as_ref()
            .zip(self.client_auth)
            .map(|(trust, is_required)| {
                Verifier::new(
                    trust,
                    if is_required {
                        Demand::Nothing
                    } else {
                        Demand::Optional
                    },
                )
            });
        let builder = ServerConfig::builder_with_provider(Arc::clone(&self.offer.provider))
            .with_protocol_versions(&self.offer.versions)?;
        let builder = match verifier.clone() {
            Some(verifier) => builder.with_client_cert_verifier(verifier),
            None => builder.with_no_client_auth(),
        };
        let mut config = builder.with_cert_resolver(self.identities.clone());
        // A resumed session would outlive its certificate and the trust in it.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let connection = UnbufferedServerConnection::new(Arc::new(config))?;
        Ok((Session::new(Side::Server(connection)), verifier))
    }

    pub(crate) fn client_name(&self, session: &Session) -> Result<Option<String>, HandshakeError> {
        let Some(shown) = session.state().peer_certificates().and_then(<[_]>::first) else {
            return Ok(None);
        };
        let certificate = Certificate::parse(shown).map_err(|_| {
            HandshakeError::Refused("the client's certificate is damaged".to_owned())
        })?;
        let cause = match self.rules.apply(&certificate.subject.text) {
            None => "has no rule that matches",
            // In an ACL that is everybody.
            Some(name) if name == "*" => "produces the ACL wildcard * as the principal name for",
            name => return Ok(name),
        };
        Err(HandshakeError::Refused(format!(
            "{} {cause} {}",
            principal::KEY,
            certificate.label()
        )))
    }
}
