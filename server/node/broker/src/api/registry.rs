//! The tables of all families, indexed by listener kind and api key.

use std::sync::{Arc, LazyLock};

use highwater_network::{ListenerKind, RequestContext};
use highwater_wire::messages::ApiVersionsRequest;
use highwater_wire::{API_KEYS, Reply};
use kafka_protocol::messages::EnvelopeRequest;

use super::from_broker::FromBroker;
use super::table::{ApiEntry, api_table};
use super::{
    api_versions, cluster, configs, controller, envelope, groups, records, sasl, security,
    share_state, topics, transactions,
};
use crate::node::{Broker, ClusterPart};

const FAMILIES: &[&[ApiEntry]] = &[
    records::APIS,
    groups::APIS,
    transactions::APIS,
    share_state::APIS,
    topics::APIS,
    configs::APIS,
    security::APIS,
    sasl::APIS,
    cluster::APIS,
    controller::APIS,
    PROTOCOL,
];

/// The APIs whose handlers depend on the registry. It is passed to them from here.
const PROTOCOL: &[ApiEntry] = api_table! {
    on Both {
        sync ApiVersions(ApiVersionsRequest) => handle_api_versions;
    }
    on Controller {
        change Envelope(EnvelopeRequest) => envelope::handle::<Broker>;
    }
};

fn handle_api_versions(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: ApiVersionsRequest,
) -> Reply {
    api_versions::handle(part, apis(ctx.listener.kind), ctx, request)
}

impl<'a> FromBroker<'a> for envelope::Dispatcher<'a, Broker> {
    fn from_broker(broker: &'a Arc<Broker>) -> Self {
        Self {
            handler: broker,
            controller: &broker.controller,
            is_forwarded: |key| {
                api(ListenerKind::Controller, key).is_some_and(|entry| entry.forward.is_some())
            },
        }
    }
}

type ByKey = [Option<&'static ApiEntry>; API_KEYS];

fn by_key(kind: ListenerKind) -> ByKey {
    let mut by_key = [None; API_KEYS];
    let all = FAMILIES.iter().copied().flatten();
    for entry in all.filter(|entry| entry.served_on.includes(kind)) {
        if let Some(slot) = usize::try_from(entry.key)
            .ok()
            .and_then(|key| by_key.get_mut(key))
        {
            *slot = Some(entry);
        }
    }
    by_key
}

static ON_BROKER: LazyLock<ByKey> = LazyLock::new(|| by_key(ListenerKind::Broker));
static ON_CONTROLLER: LazyLock<ByKey> = LazyLock::new(|| by_key(ListenerKind::Controller));

fn on(kind: ListenerKind) -> &'static ByKey {
    match kind {
        ListenerKind::Broker => &ON_BROKER,
        ListenerKind::Controller => &ON_CONTROLLER,
    }
}

/// The table's line for an api key on listeners of this kind.
pub fn api(kind: ListenerKind, key: i16) -> Option<&'static ApiEntry> {
    on(kind).get(usize::try_from(key).ok()?).copied().flatten()
}

/// Every API that is served on listeners of this kind, by ascending key.
pub fn apis(kind: ListenerKind) -> impl Iterator<Item = &'static ApiEntry> {
    on(kind).iter().copied().flatten()
}

/// Kafka's name of an api key that has a handler, else "Unknown".
pub fn api_name(key: i16) -> &'static str {
    let entry = api(ListenerKind::Broker, key).or_else(|| api(ListenerKind::Controller, key));
    entry.map_or("Unknown", |entry| entry.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_api_that_is_served_has_a_shape() {
        for entry in apis(ListenerKind::Broker).chain(apis(ListenerKind::Controller)) {
            let refused = (entry.decode)(entry.max_version, bytes::Bytes::new());
            let is_shape = matches!(refused, Err(highwater_wire::DecodeError::Shape(_)));
            assert!(is_shape, "{}: {refused:?}", entry.name);
        }
    }

    #[test]
    fn every_api_that_is_served_has_its_rights_and_can_be_refused() {
        for kind in [ListenerKind::Broker, ListenerKind::Controller] {
            for entry in apis(kind) {
                let line = highwater_controller::authorizer::line(entry.key);
                let line = line.unwrap_or_else(|| panic!("{} has no rights", entry.name));
                assert_eq!(line.api, entry.name);
                let is_gated = line.for_request(kind, entry.max_version).is_some();
                assert!(
                    !is_gated || entry.refuse.is_some(),
                    "{} lacks refused_by",
                    entry.name
                );
            }
        }
        let quorum =
            highwater_controller::authorizer::line(highwater_controller::QUORUM_API_KEY).unwrap();
        assert!(quorum.for_request(ListenerKind::Controller, 0).is_some());
    }

    #[test]
    fn no_two_lines_serve_one_key_on_one_listener() {
        for kind in [ListenerKind::Broker, ListenerKind::Controller] {
            let lines = FAMILIES.iter().copied().flatten();
            let served = lines.filter(|entry| entry.served_on.includes(kind));
            assert_eq!(served.count(), apis(kind).count());
        }
    }
}
