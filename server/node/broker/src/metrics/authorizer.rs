//! What the authorizer has refused.

use std::fmt;

use super::families::Families;
use crate::node::Broker;

pub(super) fn encode(families: &mut Families<'_>, broker: &Broker) -> fmt::Result {
    let Some(denials) = broker.authorizer.denials() else {
        return Ok(());
    };
    families.counters(
        "highwater_authorizer_denials",
        "Authorization failures: permissions that a request needed but did not have, by resource type.",
        denials.map(|(resource_type, count)| ([("resource_type", resource_type)], count)),
    )
}
