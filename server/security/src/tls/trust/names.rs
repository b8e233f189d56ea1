//! Name constraints (RFC 5280, 4.2.1.10): the names that an authority may vouch for.

use std::borrow::Cow;

use super::Role;
use super::fault::{Fault, Finding};
use crate::tls::certificate::Certificate;
use crate::tls::extensions::GeneralName;

/// The most pairs of a name and a constraint in one certificate and one authority.
const MAX_COMPARISONS: usize = 250_000;

/// `below` begins with the peer's own certificate and ends below `authority`.
pub(super) fn check<'a>(
    authority: &'a Certificate,
    below: &[&'a Certificate],
    role: Role,
    is_anchor: bool,
) -> Result<(), Finding<'a>> {
    let extensions = &authority.extensions;
    let (permitted, excluded) = (&extensions.permitted_names, &extensions.excluded_names);
    if extensions.has_unreadable_name_constraints {
        return Err(Fault::UnusableNameConstraints.of(authority));
    }
    // An authority's certificate for its own new key is exempt.
    let bound = below.iter().enumerate();
    for (at, &certificate) in bound.filter(|(at, it)| *at == 0 || !it.is_self_issued()) {
        let names = names(certificate, (at == 0).then_some(role), is_anchor);
        if names.len() * (permitted.len() + excluded.len()) > MAX_COMPARISONS {
            return Err(Fault::UnusableNameConstraints.of(authority));
        }
        for name in &names {
            let mut verdicts = permitted.iter().filter_map(|it| is_within(name, it));
            let is_permitted = verdicts.clone().next().is_none() || verdicts.any(|it| it);
            if !is_permitted || excluded.iter().any(|it| touches(name, it)) {
                let fault = Fault::NameNotAllowed {
                    name: name.to_string(),
                    authority: authority.label(),
                };
                return Err(fault.of(certificate));
            }
        }
    }
    Ok(())
}

/// The names that constraints bind. As in Java, the CN stands in for a missing alternative name of its kind.
/// `role` is `None` for an authority.
fn names(
    certificate: &Certificate,
    role: Option<Role>,
    by_anchor: bool,
) -> Vec<Cow<'_, GeneralName>> {
    let (subject, alternatives) = (
        &certificate.subject,
        &certificate.extensions.alternative_names,
    );
    let mut implied = Vec::new();
    if !subject.text.is_empty() {
        implied.push(GeneralName::Directory(subject.clone()));
    }
    if alternatives.is_empty() {
        implied.extend(
            subject
                .mail_addresses
                .iter()
                .cloned()
                .map(GeneralName::Mail),
        );
    }
    // Java ignores the constraints of an anchor, and OpenSSL the CN of an authority, which is never taken for a host.
    let common_name = (subject.common_name.as_ref()).filter(|_| role.is_some() || !by_anchor);
    let common_name = common_name.and_then(|name| {
        if let Ok(address) = name.parse() {
            return Some(GeneralName::of_address(address));
        }
        // A server's CN is compared with the host whatever it looks like. Java ignores the constraints of an anchor, so
        // companies have issued `CN=alice` below them: there, as in OpenSSL, only a name with a dot is a host's.
        let is_host =
            role == Some(Role::Server) || is_host_name(name) && (!by_anchor || name.contains('.'));
        is_host.then(|| GeneralName::Dns(name.to_ascii_lowercase()))
    });
    let kind = std::mem::discriminant;
    implied.extend(common_name.filter(|name| alternatives.iter().all(|it| kind(it) != kind(name))));
    let implied = implied.into_iter().map(Cow::Owned);
    implied
        .chain(alternatives.iter().map(Cow::Borrowed))
        .collect()
}

fn is_host_name(name: &str) -> bool {
    // Java reads a number as an address.
    name.parse::<u32>().is_err()
        && name.split('.').all(|label| {
            label.starts_with(|c: char| c.is_ascii_alphanumeric())
                && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        })
}

/// Whether `name` lies in the subtree of `base`. `None` if they are of different kinds.
fn is_within(name: &GeneralName, base: &GeneralName) -> Option<bool> {
    use GeneralName::{Directory, Dns, Ip, Mail, Other, Uri};
    Some(match (name, base) {
        (Dns(name), Dns(base)) => {
            // The check of the host name ignores dots at the end, so they must not get a name past this one.
            let (name, base) = (name.trim_end_matches('.'), base.trim_end_matches('.'));
            name.strip_suffix(base).is_some_and(|front| {
                base.is_empty() || base.starts_with('.') || front.is_empty() || front.ends_with('.')
            })
        }
        (Mail(name), Mail(base)) if base.contains('@') => name == base,
        (Mail(name), Mail(base)) => is_host_within(name.rsplit('@').next()?, base),
        (Uri(name), Uri(base)) => is_host_within(&host_of(name), &base.to_ascii_lowercase()),
        (Ip(address), Ip(base)) => {
            let (network, mask) = base.split_at(base.len() / 2);
            let mut bytes = address.iter().zip(network).zip(mask);
            address.len() == network.len() && bytes.all(|((a, b), mask)| (a ^ b) & mask == 0)
        }
        (Directory(name), Directory(base)) => name.is_within(base),
        (Other(kind, _), Other(base, _)) if kind == base => false,
        _ => return None,
    })
}

/// Whether `name` could stand for something in an excluded subtree.
fn touches(name: &GeneralName, base: &GeneralName) -> bool {
    let is_unclear = match (name, base) {
        (GeneralName::Dns(name), GeneralName::Dns(base)) => {
            let domain = name.trim_end_matches('.').strip_prefix("*.");
            domain.is_some() && domain == base.split_once('.').map(|it| it.1)
        }
        (GeneralName::Other(kind, _), GeneralName::Other(base, _)) => kind == base,
        _ => false,
    };
    is_unclear || is_within(name, base) == Some(true)
}

/// A base with a dot in front is a domain, and any other is one host.
fn is_host_within(host: &str, base: &str) -> bool {
    host == base || base.starts_with('.') && host.ends_with(base)
}

fn host_of(uri: &str) -> String {
    let rest = uri.split_once("://").unwrap_or_default().1;
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    let host = host.split(':').next().unwrap_or_default();
    host.to_ascii_lowercase()
}
