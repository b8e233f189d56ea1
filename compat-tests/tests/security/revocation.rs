//! A change at run time holds for open connections too, or is refused. Apache Kafka leaves them open, so there only new
//! logins are looked at.

use std::fs;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::process::eventually;
use compat_tests::raw::{Connection, code, fetch_partition, fetch_request};
use compat_tests::security::stores::path;
use compat_tests::security::{Login, Mechanism, Tls, tokens};
use kafka_protocol::messages::{
    CreateDelegationTokenRequest, ExpireDelegationTokenRequest, FetchRequest,
    SaslAuthenticateRequest,
};
use serde_json::{Value, json};

use crate::admin::{self, Operation, Resource, allow};
use crate::secure_broker::{Listener, SECRET, SecureBroker, login, on_secure_broker, sasl};
use crate::support::{
    FETCH, LIMIT, assert_closed, assert_served, free_address, produce, try_login, unique,
    until_login, with_tokens,
};

/// Sends a fetch that waits for the first record of `topic`, and returns when it most likely does.
fn park_fetch(broker: &SecureBroker, connection: &mut Connection, topic: &str) {
    let request = fetch_request(topic, vec![fetch_partition(0, 0)]).with_min_bytes(1);
    connection
        .send(FETCH, &request.with_max_wait_ms(100_000))
        .unwrap();
    assert_served(&mut broker.admin());
}

/// A new user who may read a new topic.
fn reader(broker: &SecureBroker) -> (Login, String) {
    let (user, topic) = (login(Mechanism::Scram256, &unique("user")), unique("own"));
    let admin = &mut broker.admin();
    admin::set_password(admin, &user);
    let acl = allow(&user.user, Operation::Read, Resource::Topic, &topic);
    admin::create_acls(admin, vec![acl]);
    admin::create_topics(admin, &[&topic]);
    (user, topic)
}

#[test]
fn a_new_password_and_a_deletion_end_the_logins_with_the_old_one_and_no_others() {
    on_secure_broker(|broker| {
        let address = broker.address(Listener::Sasl);
        let (first, topic) = reader(broker);
        let second = Login::new(first.mechanism, &first.user, SECRET);
        let connect = |login: &Login| broker.connect(Listener::Sasl, &sasl(login.clone()));
        let [mut idle, mut waiting] = [(); 2].map(|()| connect(&first));
        let mut other = connect(&login(Mechanism::Scram256, "alice"));
        park_fetch(broker, &mut waiting, &topic);

        admin::set_password(&mut broker.admin(), &second);
        until_login(address, &first, false);
        let mut new = connect(&second);
        assert_eq!(produce(&mut broker.admin(), &topic), code::NONE);
        assert_served(&mut new);
        admin::delete_password(&mut broker.admin(), &second);
        until_login(address, &second, false);

        assert_served(&mut other);
        if broker.broker.is_highwater() {
            for connection in [&mut idle, &mut waiting, &mut new] {
                // A reset, if the fetch had not been read.
                assert!(!matches!(connection.read_frame(), Ok(Some(_))));
            }
            broker.assert_logged(&["login revoked", &first.user, "deleted"]);
        } else {
            assert_served(&mut idle);
        }
    });
}

#[test]
fn a_password_that_changes_amid_a_login_fails_it() {
    on_secure_broker(|broker| {
        let (user, _) = reader(broker);
        let mut connection = broker.open(Listener::Sasl);
        connection.call(1, &user.mechanism.handshake()).unwrap();
        let mut rounds = 0;
        let accepted = user.exchange(|token| {
            rounds += 1;
            if rounds == 2 {
                admin::delete_password(&mut broker.admin(), &user);
            }
            let request = SaslAuthenticateRequest::default().with_auth_bytes(token);
            let reply = connection.call(2, &request)?;
            Ok((reply.error_code == code::NONE).then_some(reply.auth_bytes))
        });
        assert_eq!(accepted.unwrap(), !broker.broker.is_highwater());
    });
}

#[test]
fn a_delegation_token_that_is_expired_early_ends_its_logins() {
    on_secure_broker(|broker| {
        let mut alice = broker.connect(Listener::Sasl, &sasl(login(Mechanism::Plain, "alice")));
        for period_ms in [-1, 0] {
            let request = CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1);
            let token = alice.call(3, &request).unwrap();
            let password = STANDARD.encode(&token.hmac);
            let holder = Login::new(Mechanism::Scram256, &token.token_id, &password);
            let log_in = || {
                let mut connection = broker.open(Listener::Sasl);
                let is_in = holder.log_in_by_token(&mut connection).unwrap();
                is_in.then_some(connection)
            };
            let mut open = eventually(LIMIT, "the token is known", log_in);
            let request = ExpireDelegationTokenRequest::default()
                .with_hmac(token.hmac.clone())
                .with_expiry_time_period_ms(period_ms);
            assert_eq!(alice.call(2, &request).unwrap().error_code, code::NONE);
            if broker.broker.is_highwater() {
                assert_closed(&mut open);
                assert!(log_in().is_none());
            }
        }
    });
}

#[test]
fn a_waiting_fetch_brings_nothing_that_is_written_after_its_right_has_gone() {
    on_secure_broker(|broker| {
        let (user, topic) = reader(broker);
        let mut connection = broker.connect(Listener::Sasl, &sasl(user.clone()));
        park_fetch(broker, &mut connection, &topic);
        let acl = allow(&user.user, Operation::Read, Resource::Topic, &topic);
        admin::delete_acl(&mut broker.admin(), acl);
        assert_eq!(produce(&mut broker.admin(), &topic), code::NONE);
        let reply = connection.receive::<FetchRequest>(FETCH).unwrap();
        let partition = &reply.responses[0].partitions[0];
        if broker.broker.is_highwater() {
            assert_eq!(partition.error_code, code::TOPIC_AUTHORIZATION_FAILED);
            assert!(partition.records.as_ref().is_none_or(|it| it.is_empty()));
        }
    });
}

#[test]
fn a_withdrawn_authority_and_a_removed_listener_end_their_connections_and_a_protocol_stays() {
    let [plain, mutual, spare] = [(); 3].map(|()| free_address());
    let lasting = format!("PLAINTEXT://{plain},MUTUAL://{mutual}");
    let map = |spare| format!("PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,MUTUAL:SSL,SPARE:{spare}");
    let trust_store = "listener.name.mutual.ssl.truststore.location";
    let options = BrokerOptions::new()
        .set("listeners", format!("{lasting},SPARE://{spare}"))
        .set("advertised.listeners", &lasting)
        .set("listener.security.protocol.map", map("PLAINTEXT"))
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.location", path("broker.pem"))
        .set("ssl.truststore.type", "PEM")
        .set("ssl.client.auth", "required")
        .set(trust_store, path("both-cas.crt"));
    for_each_broker_with(&options, |broker| {
        let admin = &mut Connection::open(plain).unwrap();
        let mut alter = |key, value: &str| admin::alter_broker(admin, 1, &[(key, value)]);
        let connect = |name| Tls::trusting("ca").showing(name).connect(mutual).unwrap();
        let [mut staying, mut leaving] = ["alice", "alice-next"].map(connect);
        assert_served(&mut staying);
        assert_served(&mut leaving);
        assert_eq!(alter(trust_store, &path("ca.crt")), code::NONE);
        assert_eq!(
            alter("listener.security.protocol.map", &map("SSL")),
            code::INVALID_REQUEST
        );
        if broker.is_highwater() {
            assert_closed(&mut leaving);
            let mut removed = Connection::open(spare).unwrap();
            removed
                .call(0, &kafka_protocol::messages::ApiVersionsRequest::default())
                .unwrap();
            assert_eq!(alter("listeners", &lasting), code::NONE);
            assert_closed(&mut removed);
        }
        assert_served(&mut staying);
    });
}

#[test]
fn a_key_that_is_withdrawn_or_not_for_signatures_vouches_for_no_token() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("keys.json");
    let url = tokens::key_set_url().unwrap();
    let listed: Value =
        serde_json::from_slice(&fs::read(&url["file://".len()..]).unwrap()).unwrap();
    let mut for_encryption = listed.clone();
    for_encryption["keys"][0]["key_ops"] = json!(["encrypt"]);
    let publish = |keys: &Value| {
        fs::write(folder.path().join("unfinished"), keys.to_string()).unwrap();
        fs::rename(folder.path().join("unfinished"), &file).unwrap();
    };
    let [plain, address] = [(); 2].map(|()| free_address());
    let options = BrokerOptions::new()
        .set(
            "listeners",
            format!("PLAINTEXT://{plain},TOKENS://{address}"),
        )
        .set(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,TOKENS:SASL_PLAINTEXT",
        )
        .set("sasl.enabled.mechanisms", "OAUTHBEARER")
        .set("sasl.oauthbearer.jwks.endpoint.refresh.ms", 100);
    let options = with_tokens(options, "TOKENS", &format!("file://{}", file.display()));
    let alice = login(Mechanism::OAuthBearer, "alice");
    let withdraw = |broker: &Broker, keys: &Value| {
        until_login(address, &alice, true);
        let mut open = sasl(alice.clone()).connect(address).unwrap();
        publish(keys);
        until_login(address, &alice, false);
        if broker.is_highwater() {
            assert_closed(&mut open);
        }
        publish(&listed);
    };
    publish(&listed);
    for_each_broker_with(&options, |broker| {
        withdraw(broker, &json!({"keys": []}));
        withdraw(broker, &for_encryption);
    });
}

#[test]
fn a_subject_loses_only_the_blanks_that_java_trims() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        for (subject, is_alice) in [
            (" alice\t", true),
            ("alice\u{a0}", false),
            ("\u{2003}alice", false),
            ("alice\u{85}", false),
            ("Alice", false),
        ] {
            let bearer = login(Mechanism::OAuthBearer, subject);
            let mut connection = try_login(broker.address(Listener::Sasl), &bearer).unwrap();
            let is_allowed = produce(&mut connection, &topic) == code::NONE;
            assert_eq!(is_allowed, is_alice, "{subject:?}");
        }
    });
}
