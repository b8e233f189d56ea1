//! What is shown with the Java client and Apache Kafka's tools alone.

use std::io::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use compat_tests::apache_kafka::escape_non_ascii;
use compat_tests::clients::Client;
use compat_tests::raw::code;
use compat_tests::security::stores::{STORE_PASSWORD, path};
use compat_tests::security::{Login, Mechanism};
use kafka_protocol::messages::CreateDelegationTokenRequest;
use tempfile::NamedTempFile;

use crate::admin::{self, Operation, Resource, allow};
use crate::secure_broker::{
    Listener, SECRET, assert_no_secret, login, on_secure_broker, sasl, sasl_tls,
};
use crate::support::{java_tool, unique};
use crate::trial::{Outcome, Trial, run_on};

#[test]
fn a_delegation_token_has_the_rights_of_its_owner() {
    on_secure_broker(|broker| {
        let token_of = |user| {
            let mut owner = broker.connect(Listener::Sasl, &sasl(login(Mechanism::Plain, user)));
            let request = CreateDelegationTokenRequest::default().with_max_lifetime_ms(-1);
            let token = owner.call(2, &request).unwrap();
            assert_eq!(token.error_code, code::NONE, "{token:?}");
            Login::new(
                Mechanism::Scram256,
                &token.token_id,
                &STANDARD.encode(token.hmac),
            )
        };
        let good = token_of("alice");
        let guessed = Login::new(Mechanism::Scram256, &good.user, SECRET);
        let trials = [
            (good.clone(), true),
            (token_of("bob"), true),
            (guessed, true),
            (good.clone(), false),
        ];
        let trials = trials.map(|(login, by_delegation_token)| Trial {
            by_delegation_token,
            ..Trial::new(broker, Listener::SaslTls, sasl_tls(login))
        });
        let outcomes = run_on(broker, Client::Java, &trials);
        assert_eq!(outcomes[0], Outcome::ONE_ROUND);
        assert!(
            outcomes[1].is_error_with("TopicAuthorizationException"),
            "{outcomes:?}"
        );
        for refused in &outcomes[2..] {
            assert!(
                refused.is_error_with("SaslAuthenticationException"),
                "{outcomes:?}"
            );
        }
        assert!(!broker.broker.log().contains(&good.secret));
    });
}

#[test]
fn a_transaction_needs_four_rights_and_no_more() {
    const NEEDED: [(Operation, Resource); 4] = [
        (Operation::Write, Resource::TransactionalId),
        (Operation::Write, Resource::Topic),
        (Operation::Read, Resource::Topic),
        (Operation::Read, Resource::Group),
    ];
    on_secure_broker(|broker| {
        let without = |missing: usize| {
            let name = unique("transaction");
            let given = NEEDED.iter().enumerate().filter(|(i, _)| *i != missing);
            let acls =
                given.map(|(_, &(operation, resource))| allow("bob", operation, resource, &name));
            admin::create_acls(&mut broker.admin(), acls.collect());
            Trial {
                topic: name.clone(),
                group: name.clone(),
                transactional_id: Some(name),
                ..Trial::new(broker, Listener::Sasl, sasl(login(Mechanism::Plain, "bob")))
            }
        };
        let outcomes = run_on(broker, Client::Java, &[0, 1, 2, 3, usize::MAX].map(without));
        for ((_, resource), outcome) in NEEDED.iter().zip(&outcomes) {
            let exception = format!("{resource:?}AuthorizationException");
            assert!(outcome.is_error_with(&exception), "{outcomes:#?}");
        }
        assert_eq!(outcomes[4], Outcome::ONE_ROUND);
    });
}

#[test]
fn producer_and_consumer_report_that_their_quotas_throttle_them() {
    on_secure_broker(|broker| {
        let trials = [
            ("produce", "producer_byte_rate"),
            ("fetch", "consumer_byte_rate"),
        ]
        .map(|(request, key)| {
            let trial = Trial {
                until_throttled: Some(request),
                ..Trial::new(
                    broker,
                    Listener::Sasl,
                    sasl(login(Mechanism::Plain, "alice")),
                )
            };
            let entity = [("user", Some("alice")), ("client-id", Some(&*trial.topic))];
            admin::set_quota(&mut broker.admin(), &entity, key, Some(65e3));
            trial
        });
        let outcomes = run_on(broker, Client::Java, &trials);
        assert!(
            matches!(outcomes[..], [Outcome::Records(_), Outcome::Records(_)]),
            "{outcomes:?}"
        );
    });
}

fn client_settings(user: &str, password: &str) -> NamedTempFile {
    let mut file = NamedTempFile::new().unwrap();
    let module = Mechanism::Scram512.login_module();
    let trusted = escape_non_ascii(&path("ca.p12"));
    write!(
        file,
        "security.protocol=SASL_SSL\nssl.truststore.location={trusted}\nssl.truststore.password={STORE_PASSWORD}\n\
         sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config={module} required username=\"{user}\" password=\"{password}\";\n"
    )
    .unwrap();
    file
}

#[test]
fn the_tools_work_with_a_file_of_settings_and_name_a_refusal() {
    on_secure_broker(|broker| {
        let topic = broker.topic();
        let bootstrap = broker.address(Listener::SaslTls).to_string();
        let tool = |settings: &NamedTempFile, name, args: &[&str]| {
            let file = settings.path().to_str().unwrap();
            let common = [
                "--bootstrap-server",
                &bootstrap,
                "--command-config",
                file,
                "--topic",
                &topic,
            ];
            let run = java_tool(name, &[&common, args].concat(), b"one\ntwo\n");
            (run.status, run.out + &run.err)
        };
        let alice = client_settings("alice", &format!("alice-{SECRET}"));
        assert_eq!(tool(&alice, "console-producer", &[]), (0, String::new()));
        let all = ["--from-beginning", "--max-messages", "2", "--group", &topic];
        let (status, text) = tool(&alice, "console-consumer", &all);
        assert!(status == 0 && text.contains("one\ntwo\n"), "{text}");
        let (status, text) = tool(&alice, "topics", &["--describe"]);
        assert!(status == 0 && text.contains("PartitionCount: 1"), "{text}");

        let (status, text) = tool(&client_settings("alice", SECRET), "topics", &["--describe"]);
        assert!(
            status == 1 && text.contains("invalid credentials"),
            "{text}"
        );
        let bob = client_settings("bob", &format!("bob-{SECRET}"));
        let (status, text) = tool(&bob, "topics", &["--alter", "--partitions", "2"]);
        assert!(status == 1 && text.contains("does not exist"), "{text}");
    });
}

#[test]
fn the_description_of_a_broker_has_no_secret() {
    on_secure_broker(|broker| {
        let bootstrap = broker.broker.bootstrap();
        let args = [
            "--bootstrap-server",
            &bootstrap,
            "--describe",
            "--all",
            "--broker",
            "1",
        ];
        let run = java_tool("configs", &args, b"");
        assert_no_secret(&run.out);
        for key in [
            "delegation.token.secret.key",
            "listener.name.tls.ssl.keystore.password",
            "listener.name.expired.ssl.keystore.key",
            "listener.name.sasl.plain.sasl.jaas.config",
        ] {
            assert!(
                run.out.contains(&format!(" {key}=null sensitive=true")),
                "{key}: {run:?}"
            );
        }
    });
}
