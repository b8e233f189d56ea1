//! Highwater's brokers have a change when they answer it, and keep it.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::time::Duration;

use compat_tests::broker::{Broker, BrokerKind};
use compat_tests::each_broker::selected_brokers;
use compat_tests::process::eventually;
use kafka_protocol::messages::*;

use super::{USERS, acls, options, quotas, scram};
use crate::rights::secured::{Secured, log_in};
use crate::support::connect;

pub(super) const LIMIT: Duration = Duration::from_secs(60);
const ROUNDS: usize = 10;

/// How many ACLs, entities with quotas, users and tokens of alice a broker has.
fn counts(broker: &Broker, users: SocketAddr) -> [usize; 4] {
    let mut admin = connect(broker);
    let tokens = DescribeDelegationTokenRequest::default().with_owners(None);
    [
        admin
            .call(3, &acls::filter(None, 1))
            .unwrap()
            .resources
            .len(),
        admin
            .call(1, &quotas::filter(&[], false))
            .unwrap()
            .entries
            .unwrap()
            .len(),
        admin.call(0, &scram::of(None)).unwrap().results.len(),
        log_in(users, "alice")
            .call(3, &tokens)
            .unwrap()
            .tokens
            .len(),
    ]
}

/// The files of the metadata that hold records.
fn files(broker: &Broker) -> Vec<PathBuf> {
    let entries = fs::read_dir(broker.log_dir().join("__cluster_metadata-0")).unwrap();
    let has_records = |path: &PathBuf| {
        ["log", ".checkpoint"]
            .iter()
            .any(|end| path.to_string_lossy().ends_with(end))
    };
    entries
        .map(|entry| entry.unwrap().path())
        .filter(has_records)
        .collect()
}

fn assert_private(broker: &Broker) {
    for path in files(broker) {
        // A snapshot may be replaced meanwhile.
        if let Ok(metadata) = fs::metadata(&path) {
            assert_eq!(metadata.permissions().mode() & 0o777, 0o600, "{path:?}");
        }
    }
}

#[test]
fn a_forwarded_change_is_seen_at_once_and_outlasts_restarts_and_snapshots() {
    if !selected_brokers().contains(&BrokerKind::Highwater) {
        return;
    }
    let options = options()
        .set("metadata.log.max.record.bytes.between.snapshots", 1024)
        .set("delegation.token.expiry.check.interval.ms", 50);
    let mut controller = Secured::start(BrokerKind::Highwater, &USERS, options.clone());
    let (mut broker, users) = controller.add_broker(&USERS, options);
    let (mut admin, mut alice) = (connect(&broker), log_in(users, "alice"));
    let mut expected = [0; 4];
    for round in 0..ROUNDS {
        let name = format!("n{round}");
        let quota = quotas::entry(
            &format!("user={name}"),
            &[("producer_byte_rate", Some(1.0))],
        );
        for kind in 0..4 {
            let error = match kind {
                0 => {
                    admin
                        .call(
                            3,
                            &CreateAclsRequest::default().with_creations(vec![acls::acl(&name)]),
                        )
                        .unwrap()
                        .results[0]
                        .error_code
                }
                1 => {
                    admin
                        .call(
                            1,
                            &AlterClientQuotasRequest::default().with_entries(vec![quota.clone()]),
                        )
                        .unwrap()
                        .entries[0]
                        .error_code
                }
                2 => {
                    admin
                        .call(0, &scram::change(&[], &[(&name, 1, 4096)]))
                        .unwrap()
                        .results[0]
                        .error_code
                }
                _ => {
                    alice
                        .call(3, &CreateDelegationTokenRequest::default())
                        .unwrap()
                        .error_code
                }
            };
            expected[kind] += 1;
            assert_eq!((error, counts(&broker, users)), (0, expected));
        }
    }
    let without_login = admin
        .call(3, &CreateDelegationTokenRequest::default())
        .unwrap();
    assert_eq!(without_login.error_code, 64);
    let brief = alice
        .call(
            3,
            &CreateDelegationTokenRequest::default().with_max_lifetime_ms(1),
        )
        .unwrap();
    assert_eq!(brief.error_code, 0);
    eventually(LIMIT, "the expired token is removed", || {
        (counts(&broker, users) == expected).then_some(())
    });

    for node in [&mut broker, &mut controller.broker] {
        let is_snapshot = |path: &PathBuf| {
            path.extension()
                .is_some_and(|extension| extension == "checkpoint")
        };
        eventually(LIMIT, "a snapshot", || {
            files(node).into_iter().find(is_snapshot)
        });
        assert_private(node);
        node.stop().unwrap();
        // As an earlier release left them.
        for path in files(node) {
            fs::set_permissions(path, fs::Permissions::from_mode(0o644)).unwrap();
        }
    }
    controller.broker.start_again().unwrap();
    broker.start_again().unwrap();
    for (node, users) in [(&controller.broker, controller.users), (&broker, users)] {
        assert_eq!(counts(node, users), [ROUNDS; 4]);
        assert_private(node);
    }
}
