//! The private keys of a key store with their certificates, and the choice of the one that a peer is shown.

use std::cmp::Reverse;
use std::sync::Arc;

use highwater_host::clock;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};

use crate::tls::certificate::Certificate;
use crate::tls::date::{self, DAY_MS};
use crate::tls::error::TlsError;
use crate::tls::extensions::GeneralName;
use crate::tls::name::{self, Name};
use crate::tls::options::{Settings, value};
use crate::tls::signature::{KeyKind, signing_key};
use crate::tls::stores::{self, Files, KEY_STORE, KeyEntry, StoreError, StoredKey};
use crate::tls::trust::{self, Fault, Role, Trust};

const KEY_PASSWORD: &str = "ssl.key.password";
const WARNING_DAYS: i64 = 30;

/// The usable keys of a key store, in its order. Never empty.
#[derive(Debug)]
pub(crate) struct Identities(Vec<Identity>);

#[derive(Debug)]
pub(crate) struct Identity {
    /// Never empty; the key's own certificate is first.
    chain: Vec<Certificate>,
    key: Arc<CertifiedKey>,
}

impl Identities {
    /// `None` if no key store is set.
    pub(crate) fn load(
        settings: &Settings,
        files: &mut Files,
    ) -> Result<Option<Arc<Self>>, TlsError> {
        let Some((store, source)) = stores::key_store(settings, files)? else {
            return Ok(None);
        };
        let password = value(settings, KEY_PASSWORD).or(value(settings, KEY_STORE.password));
        let (mut usable, mut first_error) = (Vec::new(), None);
        for entry in store.keys {
            match Identity::open(entry, password.unwrap_or("")) {
                Ok(identity) => usable.push(identity),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        if !usable.is_empty() {
            return Ok(Some(Arc::new(Self(usable))));
        }
        Err(match first_error {
            None => source.error("it holds no private key"),
            Some(error) if password.is_none() && store.has_password => {
                source.explain(error, KEY_STORE.password, settings)
            }
            Some(error) => source.explain(error, KEY_PASSWORD, settings),
        })
    }

    pub(crate) fn all(&self) -> &[Identity] {
        &self.0
    }

    /// The one for a peer that takes every kind of key and names no issuer.
    pub(crate) fn preferred(&self, role: Role) -> &Identity {
        self.best(role, &[], |_| true).unwrap_or(&self.0[0])
    }

    /// The best one that the peer can check. A poor one is still shown, so that the peer can say what is wrong with it.
    fn choose(
        &self,
        role: Role,
        issuers: &[&[u8]],
        schemes: &[SignatureScheme],
    ) -> Option<Arc<CertifiedKey>> {
        let chosen = match &self.0[..] {
            [only] => only,
            all => {
                let issuers = issuers.iter().filter_map(|it| name::read(it).ok());
                let can_sign = |it: &Identity| it.signing_key().choose_scheme(schemes).is_some();
                let best = self.best(role, &issuers.collect::<Vec<_>>(), can_sign);
                best.or(all.first())?
            }
        };
        Some(Arc::clone(&chosen.key))
    }

    /// Of equally good ones, the first in the store.
    fn best(
        &self,
        role: Role,
        issuers: &[Name],
        is_possible: impl Fn(&Identity) -> bool,
    ) -> Option<&Identity> {
        let now_ms = clock::now_ms();
        self.0.iter().filter(|it| is_possible(it)).min_by_key(|it| {
            Reverse((
                trust::check_usage(it.certificate(), role).is_ok(),
                it.chain.iter().any(|it| issuers.contains(&it.issuer)),
                it.judged().all(|it| it.is_valid_at(now_ms)),
                it.faults(role).next().is_none(),
            ))
        })
    }
}

impl ResolvesServerCert for Identities {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let issuers = hello.certificate_authorities().unwrap_or_default();
        let issuers: Vec<_> = issuers.iter().map(AsRef::as_ref).collect();
        self.choose(Role::Server, &issuers, hello.signature_schemes())
    }
}

impl ResolvesClientCert for Identities {
    fn resolve(&self, issuers: &[&[u8]], schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.choose(Role::Client, issuers, schemes)
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl Identity {
    fn open(KeyEntry { key, certificates }: KeyEntry, password: &str) -> Result<Self, StoreError> {
        let key = match key {
            StoredKey::Encrypted(bytes) => StoredKey::Plain(stores::decrypt_key(&bytes, password)?),
            other => other,
        };
        let mut keys = certificates
            .iter()
            .map(|it| signing_key(&key, &it.key))
            .enumerate();
        let Some((at, key)) = keys.find_map(|(at, key)| Some((at, key?))) else {
            return Err(StoreError::Other(match certificates.first() {
                None => "it holds no certificate for the private key".to_owned(),
                Some(first) => match &first.key.kind {
                    KeyKind::Unsupported(name) => {
                        Fault::UnsupportedKey(name.clone()).describe(first)
                    }
                    _ => format!(
                        "the private key does not belong to the certificate of {}, or is damaged",
                        first.label()
                    ),
                },
            }));
        };
        let chain = stores::chain_from(&certificates, at);
        // Java shows a chain as it was stored.
        let shown = if at == 0 { &certificates } else { &chain };
        let shown = shown.iter().map(|it| it.der.clone().into()).collect();
        let key = Arc::new(CertifiedKey::new(shown, key));
        Ok(Self { chain, key })
    }

    pub(crate) fn certificate(&self) -> &Certificate {
        &self.chain[0]
    }

    pub(crate) fn signing_key(&self) -> &dyn SigningKey {
        &*self.key.key
    }

    /// The certificates that peers judge. A root does not count: they have their own copy. Nor does an
    /// authority's old certificate beside its renewed one.
    fn judged(&self) -> impl Iterator<Item = &Certificate> {
        let is_renewed = |old: &Certificate| {
            let mut others = self.chain[1..].iter();
            others.any(|it| it.subject == old.subject && it.not_after_ms > old.not_after_ms)
        };
        let issuers = self.chain[1..].iter();
        let issuers = issuers.filter(move |it| !it.is_self_issued() && !is_renewed(it));
        [self.certificate()].into_iter().chain(issuers)
    }

    /// What a peer would hold against the chain in this role, whomever it trusts. Dates are left out.
    fn faults(&self, role: Role) -> impl Iterator<Item = (Fault, &Certificate)> {
        // Peers can trust a self-signed certificate only by having it, and then its usage does not count.
        let own = Some(self.certificate()).filter(|it| !it.is_self_issued());
        let usage = own.and_then(|own| Some((trust::check_usage(own, role).err()?, own)));
        let issued = self.judged().filter(|it| !it.is_self_issued());
        let others = issued.filter_map(|it| Some((trust::check_by_itself(it).err()?, it)));
        usage.into_iter().chain(others)
    }

    /// Refuses a server's certificate that no client accepts that checks it. What only some refuse is a warning.
    pub(crate) fn check_as_server(&self) -> Result<(), TlsError> {
        let own = self.certificate();
        let hopeless = self.faults(Role::Server).find(|(fault, certificate)| {
            use Fault::{BrokenAlgorithm, CriticalExtension, Purpose};
            certificate.der == own.der
                && matches!(
                    fault,
                    BrokenAlgorithm(_) | CriticalExtension(_) | Purpose(_)
                )
        });
        hopeless.map_or(Ok(()), |(fault, _)| {
            Err(TlsError::new(KEY_STORE.location, fault.describe(own)))
        })
    }

    pub(crate) fn fault_warning(&self, role: Role) -> Option<String> {
        let (fault, certificate) = self.faults(role).next()?;
        let text = fault.describe(certificate);
        Some(format!("peers may refuse this key store: {text}"))
    }

    /// The certificate that ends first, up to the authority. Of those above the judged ones, which peers have
    /// themselves, the latest renewal in the key store or in `trust` counts.
    pub(crate) fn first_to_expire<'a>(&'a self, trust: Option<&'a Trust>) -> &'a Certificate {
        let known = (self.chain.iter()).chain(trust.into_iter().flat_map(Trust::certificates));
        let mut path = Vec::from_iter(self.judged());
        while let Some(top) = path.last().filter(|top| !top.is_self_issued())
            && let Some(issuer) = (known.clone())
                .filter(|issuer| issuer.subject == top.issuer && top.is_signed_by(issuer))
                .max_by_key(|issuer| issuer.not_after_ms)
            && path.iter().all(|below| below.der != issuer.der)
        {
            path.push(issuer);
        }
        let first = path.into_iter().min_by_key(|each| each.not_after_ms);
        first.unwrap_or(self.certificate())
    }

    pub(crate) fn validity_warning(&self, trust: Option<&Trust>, now_ms: i64) -> Option<String> {
        let certificate = self.first_to_expire(trust);
        let (what, when) = if certificate.not_after_ms < now_ms {
            ("expired on", certificate.not_after_ms)
        } else if certificate.not_after_ms < now_ms + WARNING_DAYS * DAY_MS {
            ("expires on", certificate.not_after_ms)
        } else if certificate.not_before_ms > now_ms {
            ("is not valid before", certificate.not_before_ms)
        } else {
            return None;
        };
        Some(format!(
            "the certificate of {} {what} {}",
            certificate.label(),
            date::display(when)
        ))
    }

    pub(crate) fn host_name_warning(&self) -> Option<String> {
        let certificate = self.certificate();
        let mut names = certificate.extensions.alternative_names.iter();
        names.all(|name| !matches!(name, GeneralName::Dns(_) | GeneralName::Ip(_))).then(|| {
            format!(
                "the certificate of {} has no subject alternative name (SAN): Java's clients fall back to its CN, \
                 but those written in Go or Rust refuse it",
                certificate.label()
            )
        })
    }
}
