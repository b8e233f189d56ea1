//! Highwater's tools get in by every way, and word each refusal as Java's clients do.

use std::fs;

use compat_tests::own_tools;
use compat_tests::security::Mechanism;

use crate::admin;
use crate::clients::{PLAIN_REFUSAL, Refusal, SCRAM_REFUSAL, refusals, ways_in};
use crate::secure_broker::{
    Listener, SHORT_SESSION_MS, SecureBroker, assert_no_secret, login, on_secure_broker, sasl_tls,
};
use crate::support::end_offset;
use crate::trial::Trial;

/// What a tool prints when it gets in as `trial` says.
fn run(trial: &Trial, tool: &str, args: &[&str]) -> (String, String) {
    let folder = tempfile::tempdir().unwrap();
    let (file, token) = (
        folder.path().join("properties"),
        folder.path().join("token"),
    );
    let protocol = match (&trial.access.tls, &trial.access.login) {
        (Some(_), Some(_)) => "SASL_SSL",
        (Some(_), None) => "SSL",
        (None, _) => "SASL_PLAINTEXT",
    };
    let mut lines = vec![format!("security.protocol={protocol}")];
    if let Some(tls) = &trial.access.tls {
        let stores = [
            ("truststore", Some(&tls.trusted)),
            ("keystore", tls.identity.as_ref()),
        ];
        lines.extend(stores.iter().filter_map(|(store, path)| {
            Some(format!(
                "ssl.{store}.type=PEM\nssl.{store}.location={}",
                (*path)?
            ))
        }));
    }
    if let Some(login) = &trial.access.login {
        lines.push(format!("sasl.mechanism={}", login.mechanism.name()));
        lines.push(if login.mechanism == Mechanism::OAuthBearer {
            fs::write(&token, &login.secret).unwrap();
            format!(
                "sasl.oauthbearer.token.endpoint.url=file:{}",
                token.display()
            )
        } else {
            let (module, user, secret) =
                (login.mechanism.login_module(), &login.user, &login.secret);
            format!("sasl.jaas.config={module} required username=\"{user}\" password=\"{secret}\";")
        });
    }
    fs::write(&file, lines.join("\n")).unwrap();
    let common = [
        ["--bootstrap-server", &trial.bootstrap],
        ["--topic", &trial.topic],
        ["--command-config", file.to_str().unwrap()],
    ];
    let run = own_tools::run(tool, &[common.as_flattened(), args].concat(), b"hello\n").unwrap();
    assert_no_secret(&run.err);
    (run.out, run.err)
}

/// Writes a record and reads it in a group. The error is what the tool that failed has printed.
fn round_trip(broker: &SecureBroker, trial: &Trial) -> Result<(), String> {
    admin::create_topics(&mut broker.admin(), &[&trial.topic]);
    let (_, err) = run(trial, "console-producer", &["--sync"]);
    if err.contains("Exception") {
        return Err(err);
    }
    let args = [
        "--group",
        &trial.group,
        "--from-beginning",
        "--max-messages",
        "1",
    ];
    let (out, err) = run(trial, "console-consumer", &args);
    if out == "hello\n" { Ok(()) } else { Err(err) }
}

#[test]
fn every_way_in_works_and_every_refusal_is_named() {
    on_secure_broker(|broker| {
        for trial in ways_in(broker) {
            assert_eq!(round_trip(broker, &trial), Ok(()), "{trial:?}");
        }
        for (refusal, trial) in refusals(broker) {
            let sasl = |text| format!("SaslAuthenticationException: {text}");
            let expected = match refusal {
                Refusal::PlainPassword => sasl(PLAIN_REFUSAL),
                Refusal::ScramPassword => sasl(SCRAM_REFUSAL),
                Refusal::ForgedToken => sasl(r#"{"status":"invalid_token"}"#),
                Refusal::ExpiredBroker
                | Refusal::UnknownBroker
                | Refusal::OtherHost
                | Refusal::Certificate => {
                    "SslAuthenticationException: SSL handshake failed".to_owned()
                }
                Refusal::Topic => format!(
                    "TopicAuthorizationException: Not authorized to access topics: [{}]",
                    trial.topic
                ),
                Refusal::Group => format!(
                    "GroupAuthorizationException: Not authorized to access group: {}",
                    trial.group
                ),
            };
            let error = round_trip(broker, &trial).expect_err(&expected);
            eprintln!("{refusal:?}: {error}");
            assert!(error.contains(&expected), "{refusal:?}: {error}");
        }
    });
}

#[test]
fn a_producer_outlasts_its_session() {
    on_secure_broker(|broker| {
        let access = sasl_tls(login(Mechanism::Scram256, "alice"));
        let trial = Trial {
            topic: broker.topic(),
            ..Trial::new(broker, Listener::Brief, access)
        };
        // At 100 a second, for one and a half sessions.
        let records = SHORT_SESSION_MS * 3 / 20;
        let count = records.to_string();
        let args = [
            "--num-records",
            &count,
            "--record-size",
            "10",
            "--throughput",
            "100",
        ];
        let (_, err) = run(&trial, "producer-perf-test", &args);
        let stored = end_offset(&mut broker.admin(), &trial.topic, 0);
        assert_eq!(stored, Ok(records), "{err}");
    });
}
