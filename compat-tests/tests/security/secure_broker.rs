//! The broker that the tests share: a listener for each way in, and an authorizer.
//!
//! `alice` may do everything with topics and groups that begin with `open`, and write to topics that begin with `inbox`.
//! `bob` may only write to the latter. Whoever has not logged in is a super user, as Apache Kafka's plain controller
//! listener needs it.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::sync::LazyLock;

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::each_broker::on_each_reporting;
use compat_tests::process::{eventually, free_port};
use compat_tests::raw::{Connection, code, group_id, s};
use compat_tests::security::stores::{KEY_PASSWORD, STORE_PASSWORD, path};
use compat_tests::security::{Access, Login, Mechanism, Tls, tokens};
use kafka_protocol::messages::{FindCoordinatorRequest, HeartbeatRequest};

use crate::admin::{self, AUTHORIZER, Operation, Resource, allow};
use crate::support::{LIMIT, unique, with_tokens};

/// Part of every password, right or wrong.
pub(crate) const SECRET: &str = "s3cret";
/// Turns `CN=Alice,OU=People,O=Tests` into `alice`; the first rule fits nobody.
pub(crate) const MAPPING_RULES: &str =
    "RULE:^CN=(.*),OU=Robots.*$/robot-$1/,RULE:^CN=([^,]*),OU=(People|Nodes),O=Tests$/$1/L,DEFAULT";
pub(crate) const SHORT_SESSION_MS: i64 = 3000;
pub(crate) const LONG_SESSION_MS: i64 = 3_600_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Listener {
    Plaintext,
    /// With a JKS store.
    Tls,
    /// Needs a client's certificate; PKCS#12 stores.
    Mutual,
    /// Its certificate has expired; PEM in the properties.
    Expired,
    /// Its certificate is for another host.
    Elsewhere,
    /// Without TLS, and with sessions that do not end.
    Sasl,
    /// With an encrypted PEM file, and long sessions.
    SaslTls,
    /// With TLS and short sessions.
    Brief,
}

impl Listener {
    const PROTOCOLS: [(Self, &str); 8] = [
        (Self::Plaintext, "PLAINTEXT"),
        (Self::Tls, "SSL"),
        (Self::Mutual, "SSL"),
        (Self::Expired, "SSL"),
        (Self::Elsewhere, "SSL"),
        (Self::Sasl, "SASL_PLAINTEXT"),
        (Self::SaslTls, "SASL_SSL"),
        (Self::Brief, "SASL_SSL"),
    ];

    pub(crate) fn name(self) -> String {
        format!("{self:?}").to_uppercase()
    }

    fn key(self, key: &str) -> String {
        format!("listener.name.{}.{key}", self.name()).to_lowercase()
    }
}

/// The right password of a user, or a token that is good for ten hours.
pub(crate) fn login(mechanism: Mechanism, user: &str) -> Login {
    let secret = match mechanism {
        Mechanism::OAuthBearer => tokens::signed("issuer", &tokens::claims(user, 36_000)).unwrap(),
        _ => format!("{user}-{SECRET}"),
    };
    Login::new(mechanism, user, &secret)
}

pub(crate) fn sasl(login: Login) -> Access {
    Access {
        tls: None,
        login: Some(login),
    }
}

pub(crate) fn sasl_tls(login: Login) -> Access {
    Access {
        tls: Some(Tls::trusting("ca")),
        login: Some(login),
    }
}

pub(crate) fn tls(tls: Tls) -> Access {
    Access {
        tls: Some(tls),
        login: None,
    }
}

/// A broker's JAAS entry for PLAIN with these users.
pub(crate) fn plain_users(users: &[&str]) -> String {
    let options = users
        .iter()
        .map(|user| format!(" user_{user}=\"{user}-{SECRET}\""));
    let module = Mechanism::Plain.login_module();
    format!("{module} required{};", options.collect::<String>())
}

pub(crate) struct SecureBroker {
    pub(crate) broker: Broker,
    ports: BTreeMap<Listener, u16>,
}

impl SecureBroker {
    fn start(kind: BrokerKind) -> Self {
        let ports = Listener::PROTOCOLS.map(|(listener, _)| (listener, free_port().unwrap()));
        let listeners =
            ports.map(|(listener, port)| format!("{}://127.0.0.1:{port}", listener.name()));
        let map = Listener::PROTOCOLS
            .map(|(listener, protocol)| format!("{}:{protocol}", listener.name()));
        let options = BrokerOptions::new()
            .set("listeners", listeners.join(","))
            .set("listener.security.protocol.map", map.join(","))
            .set("authorizer.class.name", AUTHORIZER)
            .set("super.users", "User:ANONYMOUS")
            .set(
                "delegation.token.secret.key",
                format!("delegation-{SECRET}"),
            )
            // Highwater's own key. On a busy machine, a new JVM takes longer than the default.
            .set("connections.max.login.ms", LIMIT.as_millis())
            .set("quota.window.num", 3)
            .set("num.network.threads", 1)
            .set("offsets.topic.num.partitions", 1)
            .set("transaction.state.log.num.partitions", 1);
        let broker = Broker::start(kind, with_sasl(with_tls(options)));
        let started = Self {
            broker: broker.unwrap_or_else(|error| panic!("{error:#}")),
            ports: ports.into(),
        };
        started.add_users();
        started.wait_for_coordinator();
        started
    }

    fn add_users(&self) {
        let admin = &mut self.admin();
        for mechanism in [Mechanism::Scram256, Mechanism::Scram512] {
            admin::set_password(admin, &login(mechanism, "alice"));
            admin::set_password(admin, &login(mechanism, "bob"));
        }
        let acls = vec![
            allow("alice", Operation::All, Resource::Topic, "open"),
            allow("alice", Operation::All, Resource::Group, "open"),
            allow("alice", Operation::Write, Resource::Topic, "inbox"),
            allow("bob", Operation::Write, Resource::Topic, "inbox"),
        ];
        admin::create_acls(admin, acls);
        self.topic();
    }

    /// Clients that are told not to try again would not wait for it.
    fn wait_for_coordinator(&self) {
        let admin = &mut self.admin();
        let find = FindCoordinatorRequest::default().with_coordinator_keys(vec![s("any")]);
        let heartbeat = HeartbeatRequest::default()
            .with_group_id(group_id("any"))
            .with_member_id(s("nobody"));
        eventually(LIMIT, "groups are served", || {
            let found = admin.call(4, &find).unwrap().coordinators[0].error_code;
            let answered = admin.call(3, &heartbeat).unwrap().error_code;
            ((found, answered) == (code::NONE, code::UNKNOWN_MEMBER_ID)).then_some(())
        });
    }

    pub(crate) fn address(&self, listener: Listener) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], self.ports[&listener]))
    }

    /// A connection on which nothing was sent.
    pub(crate) fn open(&self, listener: Listener) -> Connection {
        Connection::open(self.address(listener)).unwrap()
    }

    #[track_caller]
    pub(crate) fn connect(&self, listener: Listener, access: &Access) -> Connection {
        access.connect(self.address(listener)).unwrap()
    }

    pub(crate) fn admin(&self) -> Connection {
        self.open(Listener::Plaintext)
    }

    /// A new topic of `alice`.
    pub(crate) fn topic(&self) -> String {
        let name = unique("open");
        admin::create_topics(&mut self.admin(), &[&name]);
        name
    }

    /// Waits for a line with all these words in Highwater's log.
    #[track_caller]
    pub(crate) fn assert_logged(&self, words: &[&str]) {
        let is_it = |line: &str| words.iter().all(|word| line.contains(word));
        if self.broker.is_highwater() {
            eventually(LIMIT, &format!("a line with {words:?}"), || {
                self.broker.log().lines().any(is_it).then_some(())
            });
        }
    }
}

fn with_tls(options: BrokerOptions) -> BrokerOptions {
    use Listener::{Brief, Elsewhere, Expired, Mutual, SaslTls, Tls};
    let one_line = |name: &str| fs::read_to_string(path(name)).unwrap().replace('\n', " ");
    let mut options = options.set("ssl.keystore.type", "PEM");
    let keys = [
        (Tls, "keystore.type", "JKS"),
        (Tls, "keystore.location", &path("broker.jks")),
        (Tls, "keystore.password", STORE_PASSWORD),
        (Tls, "key.password", KEY_PASSWORD),
        (Mutual, "client.auth", "required"),
        (Mutual, "principal.mapping.rules", MAPPING_RULES),
        (Mutual, "keystore.type", "PKCS12"),
        (Mutual, "keystore.location", &path("broker.p12")),
        (Mutual, "keystore.password", STORE_PASSWORD),
        (Mutual, "truststore.type", "PKCS12"),
        (Mutual, "truststore.location", &path("ca.p12")),
        (Mutual, "truststore.password", STORE_PASSWORD),
        (Expired, "keystore.key", &one_line("broker-expired.key")),
        (
            Expired,
            "keystore.certificate.chain",
            &one_line("broker-expired.crt"),
        ),
        (
            Elsewhere,
            "keystore.location",
            &path("broker-elsewhere.pem"),
        ),
        (SaslTls, "keystore.location", &path("broker-encrypted.pem")),
        (SaslTls, "key.password", KEY_PASSWORD),
        (Brief, "keystore.location", &path("broker-renewed.pem")),
    ];
    for (listener, key, value) in keys {
        options = options.set(&listener.key(&format!("ssl.{key}")), value);
    }
    options
}

fn with_sasl(options: BrokerOptions) -> BrokerOptions {
    let mechanisms = Mechanism::ALL.map(Mechanism::name).join(",");
    let lifetime = "connections.max.reauth.ms";
    let mut options = options
        .set("sasl.enabled.mechanisms", mechanisms)
        .set(&Listener::SaslTls.key(lifetime), LONG_SESSION_MS)
        .set(&Listener::Brief.key(lifetime), SHORT_SESSION_MS);
    for listener in [Listener::Sasl, Listener::SaslTls, Listener::Brief] {
        options = with_tokens(options, &listener.name(), &tokens::key_set_url().unwrap());
        for mechanism in Mechanism::ALL {
            let entry = match mechanism {
                Mechanism::Plain => plain_users(&["alice", "bob"]),
                _ => format!("{} required;", mechanism.login_module()),
            };
            let key = format!("{}.sasl.jaas.config", mechanism.name());
            options = options.set(&listener.key(&key), entry);
        }
    }
    options
}

/// No password, token or private key is in this text.
#[track_caller]
pub(crate) fn assert_no_secret(text: &str) {
    let key = fs::read_to_string(path("broker-expired.key")).unwrap();
    // The first line of a key is much the same in all keys; every token begins with `{"`.
    for secret in [SECRET, key.lines().nth(2).unwrap(), "eyJ"] {
        let line = text.lines().find(|line| line.contains(secret));
        assert_eq!(line, None, "a secret is shown");
    }
}

/// Runs `test` on the secure broker of each selected kind, and then looks for secrets in Highwater's log.
pub(crate) fn on_secure_broker(test: impl Fn(&SecureBroker)) {
    static HIGHWATER: LazyLock<SecureBroker> =
        LazyLock::new(|| SecureBroker::start(BrokerKind::Highwater));
    static APACHE_KAFKA: LazyLock<SecureBroker> =
        LazyLock::new(|| SecureBroker::start(BrokerKind::ApacheKafka));
    let shared = |kind| match kind {
        BrokerKind::Highwater => &*HIGHWATER,
        BrokerKind::ApacheKafka => &*APACHE_KAFKA,
    };
    on_each_reporting(
        |kind| shared(kind).broker.log(),
        |kind| {
            test(shared(kind));
            if kind == BrokerKind::Highwater {
                assert_no_secret(&HIGHWATER.broker.log());
            }
        },
    );
}
