//! The one place that judges a peer's chain of certificates.
//!
//! It follows RFC 5280 as Java's PKIX applies it to TLS, since the certificates of a Kafka cluster were made to pass
//! that. The README lists the differences, and `tests/drawn` compares the verdicts on 1,070 chains with Java's.
//!
//! This file finds paths from the peer's certificate to the trust store, and [`path`] checks one.
//!
//! Libraries parse the certificates and verify the signatures, but none is suitable for validating the chain. webpki
//! rejects X.509 version 1, policies and name constraints on subjects, and it ignores key usage. certval is a large,
//! unaudited release candidate, and pkix-path is only at version 0.3.

mod fault;
mod names;
mod path;
mod policies;

use rustls::DistinguishedName;
use rustls::pki_types::CertificateDer;

use self::fault::Finding;
pub(crate) use self::fault::{Fault, Refusal};
pub(crate) use self::path::{check_by_itself, check_usage};
use crate::tls::certificate::Certificate;

/// The most certificates that are read besides the peer's own.
const MAX_SHOWN: usize = 16;
/// The most certificates of a path below the trust store.
const MAX_PATH: usize = 10;
/// The most paths that are tried. A few certificates of one name can be put in millions of orders.
const MAX_TRIES: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Server,
    Client,
}

#[derive(Debug)]
pub(crate) struct Trust {
    certificates: Vec<Certificate>,
    /// Whether these are the system's public authorities, from which Java takes no SHA-1 either.
    is_public: bool,
    /// Java's clients show a certificate only if its issuer is among these.
    pub(crate) subjects: Vec<DistinguishedName>,
}

impl Trust {
    pub(crate) fn new(certificates: Vec<Certificate>) -> Self {
        let names = certificates.iter().map(|it| {
            if path::check_anchor(it).is_ok() {
                it.subject.der.clone()
            } else {
                it.issuer.der.clone()
            }
        });
        let mut names: Vec<_> = names.collect();
        names.sort();
        names.dedup();
        // More does not fit into a message that Java reads. With no names, clients show what they have.
        if names.iter().map(|name| name.len() + 2).sum::<usize>() > 30_000 {
            names.clear();
        }
        Self {
            subjects: names.into_iter().map(Into::into).collect(),
            is_public: false,
            certificates,
        }
    }

    pub(crate) fn certificates(&self) -> &[Certificate] {
        &self.certificates
    }

    pub(crate) fn public(certificates: Vec<Certificate>) -> Self {
        Self {
            certificates,
            is_public: true,
            subjects: Vec::new(),
        }
    }

    /// Whether `own` is trusted in this role. `shown` are the peer's other certificates, in any order.
    pub(crate) fn check(
        &self,
        own: &Certificate,
        shown: &[CertificateDer<'_>],
        role: Role,
        now_ms: i64,
    ) -> Result<(), Refusal> {
        let refuse = |fault: Fault| fault.of(own).refusal(own);
        path::check_dates(own, now_ms).map_err(refuse)?;
        path::check_key(own).map_err(refuse)?;
        if self.certificates.iter().any(|it| it.der == own.der) {
            return Ok(());
        }
        let shown = shown.iter().take(MAX_SHOWN);
        let shown: Vec<_> = shown.filter_map(|it| Certificate::parse(it).ok()).collect();
        let mut search = Search {
            trust: self,
            shown: &shown,
            role,
            now_ms,
            tries_left: MAX_TRIES,
            finding: None,
        };
        if !search.reaches_trust_store(&mut vec![own]) {
            let finding = search.finding.map(|it| it.refusal(own));
            return Err(finding.unwrap_or_else(|| refuse(Fault::UnknownIssuer)));
        }
        check_usage(own, role).map_err(refuse)
    }
}

/// Tries every issuer of the right name, since a renewed or cross-signed authority has several certificates.
struct Search<'a> {
    trust: &'a Trust,
    shown: &'a [Certificate],
    role: Role,
    now_ms: i64,
    tries_left: usize,
    /// What was wrong with the first path that failed for more than a signature of somebody else.
    finding: Option<Finding<'a>>,
}

impl<'a> Search<'a> {
    /// `path` begins with the peer's own certificate.
    fn reaches_trust_store(&mut self, path: &mut Vec<&'a Certificate>) -> bool {
        let (Some(&last), 1..) = (path.last(), self.tries_left) else {
            return false;
        };
        self.tries_left -= 1;
        let (trust, shown) = (self.trust, self.shown);
        let may_be_issuer = |it: &&Certificate| it.subject == last.issuer;
        for anchor in trust.certificates.iter().filter(may_be_issuer) {
            match path::check(path, anchor, trust.is_public, self.role, self.now_ms) {
                Ok(()) => return true,
                Err(finding) if finding.fault == Fault::UnknownIssuer => {}
                Err(finding) => self.finding = self.finding.take().or(Some(finding)),
            }
        }
        for issuer in shown.iter().filter(may_be_issuer) {
            let is_loop = |it: &&Certificate| it.subject == issuer.subject && it.key == issuer.key;
            if path.iter().any(is_loop) {
                continue;
            }
            if path.len() == MAX_PATH {
                self.finding
                    .get_or_insert(Fault::TooManyIssuers.of(path[0]));
            } else {
                path.push(issuer);
                if self.reaches_trust_store(path) {
                    return true;
                }
                path.pop();
            }
        }
        false
    }
}
