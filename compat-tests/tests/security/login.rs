//! The states of a login, by raw frames.

use std::io::Read as _;

use anyhow::Result;
use bytes::Bytes;
use compat_tests::raw::{Batch, Connection, code, encode_frame, produce_request, s, topic_name};
use compat_tests::security::{Login, Mechanism, tokens};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    ApiVersionsRequest, MetadataRequest, ProduceRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest,
};
use serde_json::json;

use crate::secure_broker::{Listener, SECRET, SecureBroker, login, on_secure_broker, sasl};
use crate::support::{
    METADATA, PRODUCE, assert_closed, assert_served, brokers_request, end_offset, produce,
    record_request,
};

/// The default of `sasl.server.max.receive.size`.
const LARGEST_FRAME: i32 = 512 << 10;

pub(crate) fn plain_token(user: &str) -> SaslAuthenticateRequest {
    token(&format!("\0{user}\0{user}-{SECRET}"))
}

fn token(text: &str) -> SaslAuthenticateRequest {
    SaslAuthenticateRequest::default().with_auth_bytes(text.to_owned().into())
}

fn after_handshake(broker: &SecureBroker, version: i16, mechanism: Mechanism) -> Connection {
    let mut connection = broker.open(Listener::Sasl);
    let reply = connection.call(version, &mechanism.handshake()).unwrap();
    assert_eq!(reply.error_code, code::NONE);
    connection
}

/// A round after handshake v0: a length and bytes, both ways.
fn bare_round(connection: &mut Connection, token: &[u8]) -> Result<Option<Bytes>> {
    connection.write(&[&u32::try_from(token.len())?.to_be_bytes(), token].concat())?;
    let mut length = [0; 4];
    if connection.stream().read(&mut length[..1])? == 0 {
        return Ok(None);
    }
    connection.stream().read_exact(&mut length[1..])?;
    let mut answer = vec![0; u32::from_be_bytes(length).try_into()?];
    connection.stream().read_exact(&mut answer)?;
    Ok(Some(answer.into()))
}

#[test]
fn every_mechanism_works_at_every_version() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        for mechanism in Mechanism::ALL {
            for (user, expected) in [
                ("alice", code::NONE),
                ("bob", code::TOPIC_AUTHORIZATION_FAILED),
            ] {
                let login = login(mechanism, user);
                let mut bare = after_handshake(broker, 0, mechanism);
                assert!(
                    login
                        .exchange(|token| bare_round(&mut bare, &token))
                        .unwrap()
                );
                assert_eq!(produce(&mut bare, &topic), expected, "{mechanism:?}");
                for version in 0..=2 {
                    let mut connection = after_handshake(broker, 1, mechanism);
                    let reply = login.authenticate(&mut connection, version).unwrap();
                    assert_eq!(reply.error_code, code::NONE, "{mechanism:?} v{version}");
                    assert_eq!(produce(&mut connection, &topic), expected, "{mechanism:?}");
                }
            }
        }
    });
}

#[test]
fn a_wrong_password_and_an_unknown_user_get_the_same_answer() {
    on_secure_broker(|broker| {
        for mechanism in [Mechanism::Plain, Mechanism::Scram256, Mechanism::Scram512] {
            let [known, unknown] = ["alice", "nobody"].map(|user| {
                let login = Login::new(mechanism, user, SECRET);
                let mut bare = after_handshake(broker, 0, mechanism);
                let mut rounds = 0;
                let accepted = login.exchange(|token| {
                    rounds += 1;
                    bare_round(&mut bare, &token)
                });
                assert!(!accepted.unwrap());
                let mut connection = broker.open(Listener::Sasl);
                let reply = login.log_in(&mut connection).unwrap();
                assert_closed(&mut connection);
                (reply, rounds)
            });
            assert_eq!(known.0.error_code, code::SASL_AUTHENTICATION_FAILED);
            assert_eq!(known.0, unknown.0);
            // Apache Kafka gives an unknown user of SCRAM away by refusing its first round.
            if broker.broker.is_highwater() {
                assert_eq!(known.1, unknown.1, "rounds of {mechanism:?}");
            }
        }
        broker.assert_logged(&["nobody", "127.0.0.1"]);
    });
}

#[test]
fn a_bad_token_is_refused_after_a_round_that_says_so() {
    on_secure_broker(|broker| {
        let good = tokens::claims("alice", 3600);
        let with = |claim: &str, value| {
            let mut claims = good.clone();
            claims[claim] = value;
            claims
                .as_object_mut()
                .unwrap()
                .retain(|_, value| !value.is_null());
            tokens::signed("issuer", &claims).unwrap()
        };
        let bad = [
            ("forged", tokens::signed("forger", &good).unwrap()),
            ("unsigned", tokens::unsigned(&good)),
            (
                "expired",
                tokens::signed("issuer", &tokens::claims("alice", -3600)).unwrap(),
            ),
            ("endless", with("exp", json!(null))),
            ("of nobody", with("sub", json!(null))),
            ("for others", with("aud", json!("others"))),
            ("of others", with("iss", json!("https://others.example"))),
        ];
        for (what, text) in bad {
            let mut connection = after_handshake(broker, 1, Mechanism::OAuthBearer);
            let first = token(&format!("n,,\x01auth=Bearer {text}\x01\x01"));
            let complaint = connection.call(2, &first).unwrap();
            let status = r#"{"status":"invalid_token"}"#;
            assert_eq!(
                (complaint.error_code, complaint.auth_bytes),
                (code::NONE, status.into()),
                "{what}"
            );
            let refusal = connection.call(2, &token("\x01")).unwrap();
            assert_eq!(
                refusal.error_code,
                code::SASL_AUTHENTICATION_FAILED,
                "{what}"
            );
            assert_eq!(refusal.error_message, Some(s(status)), "{what}");
            assert_closed(&mut connection);
        }
    });
}

#[test]
fn a_malformed_token_is_refused() {
    on_secure_broker(|broker| {
        let malformed = [
            (Mechanism::Plain, String::new()),
            (Mechanism::Plain, "\0alice\0".into()),
            (Mechanism::Plain, format!("alice\0alice-{SECRET}")),
            (Mechanism::Plain, format!("bob\0alice\0alice-{SECRET}")),
            (Mechanism::Scram256, "p=tls-unique,,n=alice,r=nonce".into()),
            (Mechanism::Scram256, "n,a=bob,n=alice,r=nonce".into()),
            (Mechanism::OAuthBearer, "n,,auth=Bearer".into()),
        ];
        for (mechanism, text) in malformed {
            let mut connection = after_handshake(broker, 1, mechanism);
            let reply = connection.call(2, &token(&text)).unwrap();
            assert_eq!(
                reply.error_code,
                code::SASL_AUTHENTICATION_FAILED,
                "{text:?}"
            );
            assert_closed(&mut connection);
        }
    });
}

#[test]
fn an_unknown_mechanism_is_answered_with_the_enabled_ones() {
    on_secure_broker(|broker| {
        for (version, name) in [(0, "GSSAPI"), (1, "GSSAPI"), (1, "plain"), (1, "")] {
            let mut connection = broker.open(Listener::Sasl);
            let request = SaslHandshakeRequest::default().with_mechanism(s(name));
            let mut reply = connection.call(version, &request).unwrap();
            assert_eq!(reply.error_code, code::UNSUPPORTED_SASL_MECHANISM, "{name}");
            reply.mechanisms.sort();
            assert_eq!(
                reply.mechanisms,
                ["OAUTHBEARER", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"].map(s)
            );
            assert_closed(&mut connection);
        }
    });
}

#[test]
fn before_the_handshake_only_one_api_versions_is_answered() {
    on_secure_broker(|broker| {
        let versions = ApiVersionsRequest::default();
        let all = broker.admin().call(2, &versions).unwrap();
        let asked = || {
            let mut connection = broker.open(Listener::Sasl);
            assert_eq!(connection.call(2, &versions).unwrap(), all);
            connection
        };
        let mut connection = asked();
        connection.send(2, &versions).unwrap();
        assert_closed(&mut connection);

        let topic = broker.topic();
        for connect in [&asked as &dyn Fn() -> Connection, &|| {
            broker.open(Listener::Sasl)
        }] {
            let mut connections = [connect(), connect(), connect()];
            connections[0].send(METADATA, &brokers_request()).unwrap();
            connections[1]
                .send(PRODUCE, &record_request(&topic))
                .unwrap();
            connections[2].send(2, &plain_token("alice")).unwrap();
            connections.iter_mut().for_each(assert_closed);
        }
        assert_eq!(end_offset(&mut broker.admin(), &topic, 0), Ok(0));
        broker.assert_logged(&["without SASL"]);
    });
}

#[test]
fn a_client_that_is_too_new_may_ask_for_versions_again() {
    on_secure_broker(|broker| {
        let mut connection = broker.open(Listener::Sasl);
        connection.send_body(18, 99, &[1, 1, 0]).unwrap();
        let reply = connection.receive::<ApiVersionsRequest>(0).unwrap();
        assert_eq!(reply.error_code, code::UNSUPPORTED_VERSION);
        let reply = connection.call(2, &ApiVersionsRequest::default()).unwrap();
        assert_eq!(reply.error_code, code::NONE);
        login(Mechanism::Plain, "alice")
            .log_in(&mut connection)
            .unwrap();
        assert_served(&mut connection);
    });
}

#[test]
fn after_the_handshake_anything_but_a_token_is_an_illegal_state() {
    on_secure_broker(|broker| {
        let mut connection = after_handshake(broker, 1, Mechanism::Plain);
        let reply = connection.call(1, &Mechanism::Plain.handshake()).unwrap();
        assert_eq!(reply.error_code, code::ILLEGAL_SASL_STATE);
        assert_closed(&mut connection);

        let mut connection = after_handshake(broker, 1, Mechanism::Plain);
        let reply = connection.call(2, &ApiVersionsRequest::default()).unwrap();
        assert_eq!(reply.error_code, code::ILLEGAL_SASL_STATE);
        assert_closed(&mut connection);

        let topic = broker.topic();
        let mut connection = after_handshake(broker, 1, Mechanism::Plain);
        let asked = MetadataRequestTopic::default().with_name(Some(topic_name(&topic)));
        let request = MetadataRequest::default().with_topics(Some(vec![asked]));
        let reply = connection.call(METADATA, &request).unwrap();
        assert_eq!(reply.topics[0].error_code, code::ILLEGAL_SASL_STATE);
        assert_eq!(reply.brokers, []);
        assert_closed(&mut connection);

        assert_no_produce_amid_a_login(broker, after_handshake(broker, 1, Mechanism::Plain));
    });
}

pub(crate) fn assert_no_produce_amid_a_login(broker: &SecureBroker, mut connection: Connection) {
    let topic = broker.topic();
    connection.send(PRODUCE, &record_request(&topic)).unwrap();
    // Highwater does not decode it.
    if !broker.broker.is_highwater() {
        let reply = connection.receive::<ProduceRequest>(PRODUCE).unwrap();
        assert_eq!(
            reply.responses[0].partition_responses[0].error_code,
            code::ILLEGAL_SASL_STATE
        );
    }
    assert_closed(&mut connection);
    assert_eq!(end_offset(&mut broker.admin(), &topic, 0), Ok(0));
}

#[test]
fn a_login_where_none_is_due_is_an_illegal_state_and_changes_nothing() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        let logged_in = broker.connect(Listener::Sasl, &sasl(login(Mechanism::Plain, "alice")));
        for mut connection in [logged_in, broker.admin()] {
            let reply = connection.call(1, &Mechanism::Plain.handshake()).unwrap();
            assert_eq!(reply.error_code, code::ILLEGAL_SASL_STATE);
            let reply = connection.call(2, &plain_token("bob")).unwrap();
            assert_eq!(reply.error_code, code::ILLEGAL_SASL_STATE);
            assert_eq!(produce(&mut connection, &topic), code::NONE);
        }
    });
}

#[test]
fn requests_in_the_packet_of_a_login_wait_for_its_end() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        for (user, is_known) in [("nobody", false), ("alice", true)] {
            let mut connection = broker.open(Listener::Sasl);
            let frames = [
                encode_frame(1, 1, &Mechanism::Plain.handshake()).unwrap(),
                encode_frame(2, 2, &plain_token(user)).unwrap(),
                encode_frame(PRODUCE, 3, &record_request(&topic)).unwrap(),
                encode_frame(METADATA, 4, &MetadataRequest::default()).unwrap(),
            ];
            connection.write(&frames.concat()).unwrap();
            let answers = std::iter::from_fn(|| connection.read_frame().unwrap());
            let ids: Vec<i32> = answers
                .take(4)
                .map(|frame| frame.correlation_id())
                .collect();
            // A close with unread bytes is a reset, which may overtake the refusal.
            assert!(
                if is_known {
                    ids == [1, 2, 3, 4]
                } else {
                    [1, 2].starts_with(&ids)
                },
                "{ids:?}"
            );
            assert_eq!(
                end_offset(&mut broker.admin(), &topic, 0),
                Ok(is_known.into())
            );
        }
    });
}

#[test]
fn a_large_frame_is_refused_by_its_length_until_the_login_is_done() {
    on_secure_broker(|broker| {
        for length in [LARGEST_FRAME + 1, i32::MAX, -1] {
            for mut connection in [
                broker.open(Listener::Sasl),
                after_handshake(broker, 0, Mechanism::Plain),
                after_handshake(broker, 1, Mechanism::Scram256),
            ] {
                connection.write(&length.to_be_bytes()).unwrap();
                assert_closed(&mut connection);
            }
        }
        let mut connection = after_handshake(broker, 1, Mechanism::Plain);
        let reply = connection.call(2, &token(&"x".repeat(500_000))).unwrap();
        assert_eq!(reply.error_code, code::SASL_AUTHENTICATION_FAILED);

        let mut connection =
            broker.connect(Listener::Sasl, &sasl(login(Mechanism::Plain, "alice")));
        let batch = Batch::of_size(900_000).encode();
        let request = produce_request(&broker.topic(), vec![(0, batch)]);
        let reply = connection.call(PRODUCE, &request).unwrap();
        assert_eq!(
            reply.responses[0].partition_responses[0].error_code,
            code::NONE
        );
    });
}

#[test]
fn a_login_may_come_a_byte_at_a_time() {
    on_secure_broker(|broker| {
        let mut connection = after_handshake(broker, 1, Mechanism::Plain);
        for byte in encode_frame(2, 2, &plain_token("alice")).unwrap() {
            connection.write(&[byte]).unwrap();
        }
        let reply = connection.receive::<SaslAuthenticateRequest>(2).unwrap();
        assert_eq!(reply.error_code, code::NONE);
        assert_served(&mut connection);
    });
}
