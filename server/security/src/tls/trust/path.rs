//! The checks of one path from a peer's certificate up to an anchor, which is a certificate of the trust store.

use super::fault::{Fault, Finding};
use super::{Role, names, policies};
use crate::tls::certificate::Certificate;
use crate::tls::signature::{Algorithm, Digest, KeyKind};

const DIGITAL_SIGNATURE: u8 = 0x80;
const KEY_CERT_SIGN: u8 = 0x04;
const ANY_PURPOSE: &str = "2.5.29.37.0";
const CLIENT_PURPOSES: &[&str] = &["1.3.6.1.5.5.7.3.2", ANY_PURPOSE];
/// Java still takes Microsoft's and Netscape's "server gated cryptography" for `serverAuth`.
const SERVER_PURPOSES: &[&str] = &[
    "1.3.6.1.5.5.7.3.1",
    ANY_PURPOSE,
    "1.3.6.1.4.1.311.10.3.3",
    "2.16.840.1.113730.4.1",
];

/// `path` begins with the peer's own certificate and ends below `anchor`.
///
/// As in Java, the anchor's dates, signature, path length and policies do not count. Its name constraints do.
pub(super) fn check<'a>(
    path: &[&'a Certificate],
    anchor: &'a Certificate,
    refuses_sha1: bool,
    role: Role,
    now_ms: i64,
) -> Result<(), Finding<'a>> {
    // From the top, so that no key is used before a trusted one has vouched for it.
    let mut issuer = anchor;
    for (at, &certificate) in path.iter().enumerate().rev() {
        check_key(issuer).map_err(|it| it.of(issuer))?;
        check_signature(certificate, issuer, refuses_sha1).map_err(|it| it.of(certificate))?;
        if at > 0 {
            check_authority(certificate, &path[1..at]).map_err(|it| it.of(certificate))?;
        }
        issuer = certificate;
    }
    check_anchor(anchor).map_err(|it| it.of(anchor))?;
    for (at, &certificate) in path.iter().enumerate() {
        check_dates(certificate, now_ms)
            .and_then(|()| check_by_itself(certificate))
            .map_err(|it| it.of(certificate))?;
        if at > 0 {
            names::check(certificate, &path[..at], role, false)?;
        }
    }
    names::check(anchor, path, role, true)?;
    policies::check(path)
}

fn check_signature(
    certificate: &Certificate,
    issuer: &Certificate,
    refuses_sha1: bool,
) -> Result<(), Fault> {
    check_algorithm(certificate)?;
    if refuses_sha1 && certificate.signature_algorithm.digest() == Some(Digest::Sha1) {
        Err(Fault::BrokenAlgorithm("SHA-1 by a public CA"))
    } else if certificate.is_signed_by(issuer) {
        Ok(())
    } else {
        Err(Fault::UnknownIssuer)
    }
}

fn check_algorithm(certificate: &Certificate) -> Result<(), Fault> {
    match &certificate.signature_algorithm {
        Algorithm::Broken(name) => Err(Fault::BrokenAlgorithm(name)),
        Algorithm::Unsupported(name) => Err(Fault::UnsupportedAlgorithm(name.clone())),
        _ => Ok(()),
    }
}

pub(super) fn check_key(certificate: &Certificate) -> Result<(), Fault> {
    match &certificate.key.kind {
        KeyKind::Unsupported(name) => Err(Fault::UnsupportedKey(name.clone())),
        _ => Ok(()),
    }
}

/// What keeps a certificate out of every path, whoever has issued it.
pub(crate) fn check_by_itself(certificate: &Certificate) -> Result<(), Fault> {
    if let Some(oid) = &certificate.extensions.unknown_critical {
        return Err(Fault::CriticalExtension(oid.clone()));
    }
    // No name constraint would bind it.
    if certificate.subject.text.is_empty() && certificate.extensions.alternative_names.is_empty() {
        return Err(Fault::NoName);
    }
    check_algorithm(certificate).and_then(|()| check_key(certificate))
}

pub(super) fn check_dates(certificate: &Certificate, now_ms: i64) -> Result<(), Fault> {
    if now_ms > certificate.not_after_ms {
        Err(Fault::Expired)
    } else if now_ms < certificate.not_before_ms {
        Err(Fault::NotValidYet)
    } else {
        Ok(())
    }
}

/// Whether a certificate of the trust store vouches for others. That of one client must not, also if it has version 1.
pub(super) fn check_anchor(anchor: &Certificate) -> Result<(), Fault> {
    if anchor.predates_extensions && anchor.is_self_issued() {
        return Ok(());
    }
    check_authority(anchor, &[])
}

/// `below` are the authorities between this one and the peer.
fn check_authority(authority: &Certificate, below: &[&Certificate]) -> Result<(), Fault> {
    let extensions = &authority.extensions;
    let below = below.iter().filter(|it| !it.is_self_issued()).count();
    if !extensions.is_authority {
        Err(Fault::NoAuthority)
    } else if lacks(extensions.key_usage, KEY_CERT_SIGN) {
        Err(Fault::MayNotIssue)
    } else if extensions
        .max_authorities_below
        .is_some_and(|it| it < below)
    {
        Err(Fault::PathTooLong)
    } else {
        Ok(())
    }
}

/// Whether a peer's own certificate is meant for this role. As in Java, the extended usages of its issuers do not count.
pub(crate) fn check_usage(own: &Certificate, role: Role) -> Result<(), Fault> {
    let (purposes, netscape_bit) = match role {
        Role::Server => (SERVER_PURPOSES, 0x40),
        Role::Client => (CLIENT_PURPOSES, 0x80),
    };
    let extensions = &own.extensions;
    let is_for_others = |all: &Vec<String>| !all.iter().any(|it| purposes.contains(&it.as_str()));
    if (extensions.extended_key_usage.as_ref()).is_some_and(is_for_others) {
        Err(Fault::Purpose(role))
    } else if lacks(extensions.netscape_type, netscape_bit) {
        Err(Fault::NetscapeType(role))
    } else if lacks(extensions.key_usage, DIGITAL_SIGNATURE) {
        // Every handshake that is offered is proved by a signature.
        Err(Fault::MayNotSign)
    } else {
        Ok(())
    }
}

fn lacks(bits: Option<u8>, wanted: u8) -> bool {
    bits.is_some_and(|bits| bits & wanted == 0)
}
