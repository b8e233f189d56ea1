//! Keeps the quotas that are enforced equal to those of the metadata.

use std::net::IpAddr;
use std::sync::Arc;

use highwater_metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_network::{AddressRates, NetworkSettings};
use highwater_quotas::{ClientQuotas, Name, QuotaKind, QuotaRules};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::quotas::{CLIENT_ID, CONNECTION_CREATION_RATE, IP, USER};

/// Puts the quotas of the latest image into effect, and those of every later one.
pub(crate) fn follow(
    metadata: &MetadataPublisher,
    quotas: &Arc<ClientQuotas>,
    network: NetworkSettings,
) {
    let quotas = Arc::clone(quotas);
    let apply = move |image: &ClusterImage| {
        let (rules, rates) = limits(image);
        quotas.set_rules(rules);
        network.set_address_rates(rates);
    };
    let image = metadata.image();
    apply(&image);
    let subscriber: MetadataSubscriber = Box::new(move |image, delta| {
        if delta.client_quotas_changed {
            apply(image);
        }
    });
    metadata.join(&image, vec![subscriber]);
}

fn limits(image: &ClusterImage) -> (QuotaRules, AddressRates) {
    let (mut rules, mut rates) = (QuotaRules::default(), AddressRates::default());
    for (entity, values) in image.client_quotas().iter() {
        if let Some(address) = entity.name(IP) {
            let limit = values.get(CONNECTION_CREATION_RATE).copied();
            match address.map(|text| (text, text.trim_matches(['[', ']']).parse::<IpAddr>())) {
                None => rates.default = limit,
                Some((_, Ok(ip))) => rates
                    .by_address
                    .extend(limit.map(|limit| (ip.to_canonical(), limit))),
                Some((name, Err(_))) => {
                    tracing::warn!(
                        name,
                        "a quota for a host name has no effect: set it for the IP address"
                    );
                }
            }
            continue;
        }
        let name = |entity_type| match entity.name(entity_type) {
            Some(Some(name)) => Name::Exact(name.to_owned()),
            Some(None) => Name::Default,
            None => Name::Absent,
        };
        for kind in QuotaKind::ALL {
            if let Some(limit) = values.get(kind.key()) {
                rules.insert(kind, name(USER), name(CLIENT_ID), *limit);
            }
        }
    }
    (rules, rates)
}
