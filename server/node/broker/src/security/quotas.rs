//! Keeps the quotas that are enforced equal to those of the metadata.

use std::collections::BTreeMap;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::sync::Arc;

use highwater_controller::metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_network::{AddressRates, NetworkSettings};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::quotas::{CLIENT_ID, CONNECTION_CREATION_RATE, IP, USER};
use highwater_security::quotas::{ClientQuotas, Name, QuotaKind, QuotaRules};
use parking_lot::Mutex;

/// Puts the quotas of the latest image into effect, and those of every later one.
pub(crate) fn follow(
    metadata: &MetadataPublisher,
    quotas: &Arc<ClientQuotas>,
    network: NetworkSettings,
) {
    let quotas = Arc::clone(quotas);
    let hosts = Hosts::default();
    let apply = move |image: &ClusterImage| {
        let (rules, rates) = limits(image, &hosts);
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

/// The addresses of the host names that have a quota. Only Apache Kafka stores such a quota, so each name is looked up
/// once, and no later change of a quota waits for a name server.
#[derive(Default)]
struct Hosts(Mutex<BTreeMap<String, Vec<IpAddr>>>);

impl Hosts {
    fn addresses(&self, name: &str) -> Vec<IpAddr> {
        if let Ok(address) = name.trim_matches(['[', ']']).parse() {
            return vec![address];
        }
        if let Some(known) = self.0.lock().get(name) {
            return known.clone();
        }
        let found: Vec<IpAddr> = match (name, 0).to_socket_addrs() {
            Ok(found) => found.map(|address| address.ip()).collect(),
            Err(error) => {
                tracing::warn!(name, %error, "a quota for a host name has no effect: set it for the IP address");
                Vec::new()
            }
        };
        self.0.lock().insert(name.to_owned(), found.clone());
        found
    }
}

fn limits(image: &ClusterImage, hosts: &Hosts) -> (QuotaRules, AddressRates) {
    let (mut rules, mut rates) = (QuotaRules::default(), AddressRates::default());
    for (entity, values) in image.client_quotas().iter() {
        if let Some(address) = entity.name(IP) {
            let limit = values.get(CONNECTION_CREATION_RATE).copied();
            match (address, limit) {
                (None, _) => rates.default = limit,
                (Some(name), Some(limit)) => {
                    for ip in hosts.addresses(name) {
                        // A name and an address may stand for the same client.
                        let rate = rates.by_address.entry(ip.to_canonical()).or_insert(limit);
                        *rate = rate.min(limit);
                    }
                }
                (Some(_), None) => {}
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

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::records::{ClientQuotaRecord, EntityData, Float64};

    use super::*;

    #[test]
    fn a_quota_that_kafka_stored_for_a_host_name_limits_its_address() {
        let record = ClientQuotaRecord {
            entity: vec![EntityData {
                entity_type: IP.to_owned(),
                entity_name: Some("localhost".to_owned()),
            }],
            key: CONNECTION_CREATION_RATE.to_owned(),
            value: Float64(3.0),
            remove: false,
        };
        let (image, _) = ClusterImage::empty("")
            .apply(&[record.into()], 0, 0)
            .unwrap();
        let (_, rates) = limits(&image, &Hosts::default());
        assert_eq!(rates.by_address.get(&[127, 0, 0, 1].into()), Some(&3.0));
    }
}
