//! TLS by raw frames, and clients that speak another protocol than their listener.

use std::io::{ErrorKind, Read as _};

use compat_tests::raw::{Batch, Connection, code, fetch_partition, fetch_request, produce_request};
use compat_tests::security::{Mechanism, Tls};
use rustls::crypto::ring::ALL_CIPHER_SUITES;

use crate::secure_broker::{Listener, login, on_secure_broker, sasl, sasl_tls, tls};
use crate::support::{FETCH, METADATA, PRODUCE, assert_served, brokers_request};

/// The broker closes the connection; at most an alert of TLS comes first.
#[track_caller]
fn assert_turned_away(connection: &Connection) {
    const ALERT: u8 = 0x15;
    let mut sent = Vec::new();
    if let Err(error) = connection.stream().read_to_end(&mut sent) {
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
    assert!(sent.first().is_none_or(|&kind| kind == ALERT), "{sent:?}");
}

#[test]
fn a_plain_client_on_a_tls_listener_is_turned_away() {
    on_secure_broker(|broker| {
        let mut connection = broker.open(Listener::Tls);
        connection.send(METADATA, &brokers_request()).unwrap();
        assert_turned_away(&connection);
        broker.assert_logged(&["not TLS"]);
    });
}

#[test]
fn a_tls_client_on_a_plain_listener_is_turned_away() {
    on_secure_broker(|broker| {
        for listener in [Listener::Plaintext, Listener::Sasl] {
            let error = Tls::trusting("ca")
                .connect(broker.address(listener))
                .unwrap_err();
            let kind = error.downcast_ref::<std::io::Error>().unwrap().kind();
            assert!(
                matches!(kind, ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset),
                "{error:#}"
            );
        }
        broker.assert_logged(&["TLS client"]);
    });
}

#[test]
fn a_browser_is_turned_away_on_every_listener() {
    on_secure_broker(|broker| {
        for listener in [
            Listener::Plaintext,
            Listener::Sasl,
            Listener::Tls,
            Listener::SaslTls,
        ] {
            let mut connection = broker.open(listener);
            connection
                .write(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
                .unwrap();
            assert_turned_away(&connection);
        }
        broker.assert_logged(&["HTTP", "127.0.0.1"]);
    });
}

#[test]
fn a_refused_certificate_gets_an_alert() {
    on_secure_broker(|broker| {
        let anybody = Tls::trusting("ca");
        let refused = [
            (anybody.clone(), "CertificateRequired"),
            (
                anybody.clone().showing("alice-expired"),
                "CertificateExpired",
            ),
            (anybody.showing("alice-next"), "UnknownCA"),
        ];
        for (tls, exact) in refused {
            let connection = tls.connect(broker.address(Listener::Mutual));
            let error = connection.unwrap().read_frame().unwrap_err();
            // Java has only `bad_certificate` and `certificate_unknown` for these.
            let alert = if broker.broker.is_highwater() {
                exact
            } else {
                ""
            };
            assert!(
                format!("{error:#}").contains(&format!("fatal alert: {alert}")),
                "{error:#}"
            );
        }
        broker.assert_logged(&["expired", "CN=Alice,OU=People,O=Tests"]);
    });
}

#[test]
fn large_records_pass_with_every_cipher_suite() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        let batch = Batch::of_size(700_000).encode();
        // The listener's key is RSA.
        let suites = ALL_CIPHER_SUITES
            .iter()
            .filter(|suite| !format!("{suite:?}").contains("ECDSA"));
        for (offset, &suite) in (0..).zip(suites) {
            let config = Tls::trusting("ca").config(&[suite]).unwrap();
            let mut connection = broker.open(Listener::Tls).secured(config).unwrap();
            let request = produce_request(&topic, vec![(0, batch.clone())]);
            let reply = connection.call(PRODUCE, &request).unwrap();
            assert_eq!(
                reply.responses[0].partition_responses[0].error_code,
                code::NONE
            );
            let request = fetch_request(&topic, vec![fetch_partition(0, offset)]);
            let reply = connection.call(FETCH, &request).unwrap();
            let records = reply.responses[0].partitions[0].records.clone().unwrap();
            // From the magic byte on, a batch is stored as it came.
            assert!(records[16..] == batch[16..], "{suite:?}");
        }
    });
}

#[test]
fn metadata_names_the_listener_that_was_asked() {
    on_secure_broker(|broker| {
        let alice = login(Mechanism::Plain, "alice");
        for (listener, access) in [
            (Listener::Mutual, tls(Tls::trusting("ca").showing("bob"))),
            (Listener::Sasl, sasl(alice.clone())),
            (Listener::SaslTls, sasl_tls(alice)),
        ] {
            let reply = broker
                .connect(listener, &access)
                .call(METADATA, &brokers_request());
            assert_eq!(
                reply.unwrap().brokers[0].port,
                i32::from(broker.address(listener).port())
            );
        }
    });
}

#[test]
fn a_handshake_that_stands_still_holds_nobody_up() {
    on_secure_broker(|broker| {
        let mut stalled = [(); 50].map(|()| broker.open(Listener::Tls));
        for connection in &mut stalled {
            connection.write(&[0x16, 3, 1, 2, 0, 1]).unwrap();
        }
        assert_served(&mut broker.connect(Listener::Tls, &tls(Tls::trusting("ca"))));
    });
}
