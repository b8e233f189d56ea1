//! Six clients get in by every way, and each refusal reaches them as their own specific error.

use compat_tests::clients::Client;
use compat_tests::security::{Login, Mechanism, Tls, tokens};

use crate::secure_broker::{
    Listener, SECRET, SecureBroker, login, on_secure_broker, sasl, sasl_tls, tls,
};
use crate::support::{end_offset, unique};
use crate::trial::{Outcome, Trial, run_on};

/// Why a client is not served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    PlainPassword,
    ScramPassword,
    ForgedToken,
    ExpiredBroker,
    UnknownBroker,
    OtherHost,
    /// The client's is missing, expired or unknown. Java and rustls name these by different alerts; see `transport.rs`.
    Certificate,
    Topic,
    Group,
}

use Refusal::{
    Certificate, ExpiredBroker, ForgedToken, Group, OtherHost, PlainPassword, ScramPassword, Topic,
    UnknownBroker,
};

pub(crate) const PLAIN_REFUSAL: &str = "Authentication failed: Invalid username or password";
pub(crate) const SCRAM_REFUSAL: &str = "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-";

pub(crate) fn ways_in(broker: &SecureBroker) -> Vec<Trial> {
    let trusting = Tls::trusting("ca");
    let mut ways = vec![
        (Listener::Tls, tls(trusting.clone())),
        (Listener::Mutual, tls(trusting.showing("alice"))),
        (Listener::Sasl, sasl(login(Mechanism::Plain, "alice"))),
    ];
    ways.extend(
        Mechanism::ALL.map(|mechanism| (Listener::SaslTls, sasl_tls(login(mechanism, "alice")))),
    );
    let trials = ways
        .into_iter()
        .map(|(listener, access)| Trial::new(broker, listener, access));
    trials.collect()
}

pub(crate) fn refusals(broker: &SecureBroker) -> Vec<(Refusal, Trial)> {
    let by_tls = |listener, with| Trial::new(broker, listener, tls(with));
    let showing = |name| by_tls(Listener::Mutual, Tls::trusting("ca").showing(name));
    let by_login = |login| Trial::new(broker, Listener::SaslTls, sasl_tls(login));
    let guessing =
        |mechanism, user| by_login(Login::new(mechanism, user, &format!("wrong-{SECRET}")));
    let forged = tokens::signed("forger", &tokens::claims("alice", 3600)).unwrap();
    let alice = || by_login(login(Mechanism::Scram512, "alice"));
    vec![
        (PlainPassword, guessing(Mechanism::Plain, "alice")),
        (PlainPassword, guessing(Mechanism::Plain, "nobody")),
        (ScramPassword, guessing(Mechanism::Scram256, "alice")),
        (ScramPassword, guessing(Mechanism::Scram512, "nobody")),
        (
            ForgedToken,
            by_login(Login::new(Mechanism::OAuthBearer, "alice", &forged)),
        ),
        (
            ExpiredBroker,
            by_tls(Listener::Expired, Tls::trusting("ca")),
        ),
        (
            UnknownBroker,
            by_tls(Listener::Tls, Tls::trusting("next-ca")),
        ),
        (OtherHost, by_tls(Listener::Elsewhere, Tls::trusting("ca"))),
        (Certificate, by_tls(Listener::Mutual, Tls::trusting("ca"))),
        (Certificate, showing("alice-expired")),
        (Certificate, showing("alice-next")),
        (Topic, showing("bob")),
        (Topic, by_login(login(Mechanism::OAuthBearer, "bob"))),
        (
            Topic,
            Trial {
                topic: unique("inbox"),
                ..alice()
            },
        ),
        (
            Group,
            Trial {
                group: unique("closed"),
                ..alice()
            },
        ),
    ]
}

/// The error of each refusal has all of its `words`; alternatives are apart by `|`.
fn check(client: Client, words: fn(Refusal) -> &'static [&'static str]) {
    on_secure_broker(|broker| {
        let admitted = ways_in(broker).into_iter().map(|trial| (None, trial));
        let refused = refusals(broker)
            .into_iter()
            .map(|(why, trial)| (Some(why), trial));
        let (refusals, trials): (Vec<_>, Vec<_>) = admitted.chain(refused).unzip();
        let outcomes = run_on(broker, client, &trials);
        let mut wrong = String::new();
        for (number, (refusal, outcome)) in refusals.into_iter().zip(outcomes).enumerate() {
            let has = |words: &&str| words.split('|').any(|one| outcome.is_error_with(one));
            let line = format!(
                "{client:?} on {}, trial {number}, {refusal:?}: {outcome:?}\n",
                broker.broker.kind()
            );
            eprint!("{line}");
            if !refusal.map_or(outcome == Outcome::ONE_ROUND, |why| {
                words(why).iter().all(has)
            }) {
                wrong += &line;
            }
        }
        assert!(wrong.is_empty(), "{wrong}");
    });
}

#[test]
fn java() {
    check(Client::Java, |refusal| match refusal {
        PlainPassword => &["SaslAuthenticationException", PLAIN_REFUSAL],
        ScramPassword => &["SaslAuthenticationException", SCRAM_REFUSAL],
        ForgedToken => &["SaslAuthenticationException", "invalid_token"],
        ExpiredBroker => &["SslAuthenticationException", "CertificateExpiredException"],
        UnknownBroker => &[
            "SslAuthenticationException",
            "unable to find valid certification path",
        ],
        OtherHost => &[
            "SslAuthenticationException",
            "No subject alternative names matching",
        ],
        Certificate => &["SslAuthenticationException", "Received fatal alert"],
        Topic => &["TopicAuthorizationException"],
        Group => &["GroupAuthorizationException"],
    });
}

#[test]
fn librdkafka() {
    check(Client::ConfluentKafka, |refusal| match refusal {
        PlainPassword => &["code=_AUTHENTICATION", PLAIN_REFUSAL],
        ScramPassword => &["code=_AUTHENTICATION", SCRAM_REFUSAL],
        ForgedToken => &["code=_AUTHENTICATION", "invalid_token"],
        // The code depends on how soon the broker answers; see its FINDINGS.md.
        ExpiredBroker | UnknownBroker | OtherHost => {
            &["code=_SSL|code=_TRANSPORT", "certificate verify failed"]
        }
        Certificate => &["SSL alert number"],
        Topic => &["TOPIC_AUTHORIZATION_FAILED"],
        Group => &["GROUP_AUTHORIZATION_FAILED"],
    });
}

fn words_of_go(refusal: Refusal) -> &'static [&'static str] {
    match refusal {
        PlainPassword => &[PLAIN_REFUSAL],
        ScramPassword => &[SCRAM_REFUSAL],
        ForgedToken => &[
            "SASL Authentication failed",
            "invalid_token|mechanism OAUTHBEARER",
        ],
        ExpiredBroker => &["x509: certificate has expired"],
        UnknownBroker => &["x509: certificate signed by unknown authority"],
        OtherHost => &["x509: cannot validate certificate for 127.0.0.1"],
        Certificate => &["remote error: tls:"],
        Topic => &["TOPIC_AUTHORIZATION_FAILED|not authorized to access this topic"],
        Group => &["GROUP_AUTHORIZATION_FAILED|not authorized to access this group"],
    }
}

#[test]
fn franz_go() {
    check(Client::FranzGo, words_of_go);
}

#[test]
fn sarama() {
    check(Client::Sarama, words_of_go);
}

#[test]
fn kafkajs() {
    check(Client::KafkaJs, |refusal| match refusal {
        PlainPassword => &["KafkaJSSASLAuthenticationError", PLAIN_REFUSAL],
        ScramPassword => &["KafkaJSSASLAuthenticationError", SCRAM_REFUSAL],
        // These two are in its FINDINGS.md.
        ForgedToken => &["not valid given the current SASL state"],
        Group => &["KafkaJSGroupCoordinatorNotFound"],
        ExpiredBroker => &["certificate has expired"],
        UnknownBroker => &["unable to verify the first certificate|self-signed certificate"],
        OtherHost => &["does not match certificate's altnames"],
        Certificate => &["SSL alert number"],
        Topic => &["Not authorized to access topics"],
    });
}

#[test]
fn kafka_python() {
    check(Client::KafkaPython, |refusal| match refusal {
        // It may miss the answer; see its FINDINGS.md.
        PlainPassword => &["Invalid username or password|socket disconnected"],
        ScramPassword => &["invalid credentials with SASL mechanism|socket disconnected"],
        ForgedToken => &["invalid_token|socket disconnected"],
        ExpiredBroker => &["certificate has expired"],
        UnknownBroker => &["unable to get local issuer certificate|self-signed certificate"],
        OtherHost => &["IP address mismatch"],
        Certificate => &["alert"],
        Topic => &["TopicAuthorizationFailedError"],
        Group => &["GroupAuthorizationFailedError"],
    });
}

fn logs_in_again_under_load(client: Client, mechanism: Mechanism) {
    on_secure_broker(|broker| {
        let trial = Trial {
            reauthentications: 2,
            ..Trial::new(broker, Listener::Brief, sasl_tls(login(mechanism, "alice")))
        };
        let outcome = run_on(broker, client, std::slice::from_ref(&trial)).remove(0);
        let stored = end_offset(&mut broker.admin(), &trial.topic, 0);
        assert_eq!(outcome, Outcome::Records(stored.unwrap()));
    });
}

#[test]
fn java_logs_in_again_under_load() {
    logs_in_again_under_load(Client::Java, Mechanism::Scram512);
}

#[test]
fn librdkafka_logs_in_again_under_load() {
    logs_in_again_under_load(Client::ConfluentKafka, Mechanism::OAuthBearer);
}

#[test]
fn franz_go_logs_in_again_under_load() {
    logs_in_again_under_load(Client::FranzGo, Mechanism::Plain);
}
