//! Certificate policies (RFC 5280, 6.1), for a verifier that accepts any policy.
//!
//! The only question then is whether some policy holds through the whole path where an authority requires that. So the
//! lowest level of the RFC's tree is enough: the set of policies that the next certificate may have.

use std::collections::BTreeSet;

use super::fault::{Fault, Finding};
use crate::tls::certificate::Certificate;
use crate::tls::extensions::ANY_POLICY;

/// `path` begins with the peer's own certificate and ends below the anchor.
pub(super) fn check<'a>(path: &[&'a Certificate]) -> Result<(), Finding<'a>> {
    let mut expected = BTreeSet::from([ANY_POLICY]);
    // For how many more certificates each is allowed.
    let (mut no_policy, mut mappings, mut any_policy) = (usize::MAX, usize::MAX, usize::MAX);
    for (at, &certificate) in path.iter().enumerate().rev() {
        let extensions = &certificate.extensions;
        let is_new_key = at > 0 && certificate.is_self_issued();
        if extensions.has_critical_policy_qualifiers && !expected.is_empty() {
            return Err(Fault::CriticalPolicyQualifiers.of(certificate));
        }
        let mut valid = BTreeSet::new();
        for policy in &extensions.policies {
            if policy != ANY_POLICY {
                let is_valid = expected.contains(policy.as_str()) || expected.contains(ANY_POLICY);
                valid.extend(is_valid.then_some(policy.as_str()));
            } else if any_policy > 0 || is_new_key {
                valid.extend(&expected);
            }
        }

        expected = valid.clone();
        if at > 0 && !valid.is_empty() {
            for (from, to) in &extensions.policy_mappings {
                if from == ANY_POLICY || to == ANY_POLICY {
                    return Err(Fault::MapsAnyPolicy.of(certificate));
                }
                expected.remove(from.as_str());
            }
            let mapped = extensions.policy_mappings.iter().filter(|(from, _)| {
                mappings > 0 && (valid.contains(from.as_str()) || valid.contains(ANY_POLICY))
            });
            expected.extend(mapped.map(|(_, to)| to.as_str()));
        }

        for (left, limit) in [
            (&mut no_policy, extensions.require_policy_after),
            (&mut mappings, extensions.inhibit_mappings_after),
            (&mut any_policy, extensions.inhibit_any_policy_after),
        ] {
            let counted = left.saturating_sub((!is_new_key).into());
            *left = counted.min(limit.unwrap_or(usize::MAX));
        }
        if no_policy == 0 && expected.is_empty() {
            return Err(Fault::NoPolicy.of(path[0]));
        }
    }
    Ok(())
}
