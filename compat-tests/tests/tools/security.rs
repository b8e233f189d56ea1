//! kafka-acls.sh, kafka-delegation-tokens.sh, and kafka-configs.sh for users, clients and addresses.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use compat_tests::broker::{Broker, BrokerOptions};
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::own_tools;
use compat_tests::process::{eventually, free_port};

use super::frame::{Both, both_plain, file_of, path};

const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn acls_quotas_users_and_tokens_are_managed_alike() {
    let [plain, users] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port().unwrap()));
    let options = BrokerOptions::new()
        .set("listeners", format!("PLAINTEXT://{plain},USERS://{users}"))
        .set(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
        )
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .set(
            "listener.name.users.scram-sha-256.sasl.jaas.config",
            format!("{SCRAM};"),
        )
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("super.users", "User:ANONYMOUS")
        .set("delegation.token.secret.key", "a secret");
    for_each_broker_with(&options, |broker| {
        acls(broker);
        quotas(broker);
        credentials(broker);
        tokens(broker, &users);
    });
}

/// Apache Kafka answers a change before its broker has it, and acts on it after its cache of topics has.
fn settle(broker: &Broker) {
    static TOPICS: AtomicUsize = AtomicUsize::new(0);
    for _ in 0..if broker.is_highwater() { 0 } else { 2 } {
        let name = format!("settled-{}", TOPICS.fetch_add(1, Ordering::Relaxed));
        let create = [
            "--bootstrap-server",
            &broker.bootstrap(),
            "--create",
            "--topic",
            &name,
        ];
        assert_eq!(own_tools::run("topics", &create, b"").unwrap().status, 0);
        broker.wait_until_served(&name, 1);
    }
}

/// Runs both tools with the words of `line`.
#[track_caller]
fn both(broker: &Broker, bootstrap: &str, tool: &str, line: &str) -> Both {
    settle(broker);
    let words = ["--bootstrap-server", bootstrap]
        .into_iter()
        .chain(line.split_whitespace());
    both_plain(tool, &Vec::from_iter(words), b"")
}

/// Sorts the lines; the first entry of a list has a blank in front.
fn unordered(text: &str) -> String {
    let mut lines: Vec<&str> = text.lines().map(str::trim_start).collect();
    lines.sort_unstable();
    lines.join("\n")
}

fn acls(broker: &Broker) {
    let acls = |line: &str| both(broker, &broker.bootstrap(), "acls", line);
    let one = "--add --topic t-@ --allow-principal User:@ --operation read --allow-host 10.0.0.0/8";
    assert!(acls(one).same().starts_with("Adding ACLs for resource"));
    assert!(acls(one).same().ends_with("already exists.\n"));
    assert!(acls("--list --topic t-@").same().contains("operation=READ"));
    for line in [
        "--add --producer --consumer --topic t-@ --group g-@ --transactional-id x-@ --idempotent --allow-principal User:@",
        "--add --topic t- --group g- --resource-pattern-type prefixed --deny-principal User:@ --deny-host 10.0.0.1",
        "--add --user-principal User:@ --operation CreateTokens --operation DescribeTokens --allow-principal User:@",
        "--add --delegation-token d-@ --cluster --allow-principal User:@ --allow-principal User:other-@",
        "--list",
        "--list --topic t-@ --resource-pattern-type match --principal User:@",
    ] {
        assert!(
            acls(line).same_after(unordered).contains("principal=User:"),
            "{line}"
        );
    }
    acls("--remove --force --consumer --topic t-@ --group g-@ --allow-principal User:@").same();
    acls("--remove --force --transactional-id x-@ --resource-pattern-type any").same();
    let left = acls("--list --principal User:@").same_after(unordered);
    assert!(
        left.contains("name=t-@") && !left.contains("name=g-@") && !left.contains("name=x-@"),
        "{left}"
    );
    for line in [
        "--topic t",
        "--list --allow-principal User:a",
        "--add --topic t",
        "--add --allow-principal User:a",
        "--add --topic t --allow-principal User:a --resource-pattern-type match",
        "--add --topic t --principal User:a",
        "--add --producer --group g",
        "--add --producer --topic t --operation Read",
        "--add --consumer --topic t",
        "--add --idempotent --topic t",
        "--add --topic t --allow-principal User:a --allow-host 10.0.0.0/33",
    ] {
        acls(line).refused();
    }
    acls("--add --topic t --allow-principal a")
        .refused_with("expected a string in format principalType:principalName");
    acls("--add --group g --allow-principal User:a --operation Write")
        .refused_with("GROUP only supports operations");

    // Apache Kafka's tool asks only on a terminal.
    let ours = |line: &str, input: &str| {
        let line = format!(
            "--bootstrap-server {} --topic t-viaours {line}",
            broker.bootstrap()
        );
        own_tools::run("acls", &Vec::from_iter(line.split(' ')), input.as_bytes()).unwrap()
    };
    for (answer, status, is_left) in [("", 1, true), ("n\n", 0, true), ("Y\r\n", 0, false)] {
        assert_eq!(ours("--remove", answer).status, status, "{answer:?}");
        eventually(LIMIT, "the answer is followed", || {
            (ours("--list", "").out.is_empty() != is_left).then_some(())
        });
    }
}

fn quotas(broker: &Broker) {
    let configs = |line: &str| both(broker, &broker.bootstrap(), "configs", line);
    for line in [
        "--user u-@ --add-config producer_byte_rate=1024,consumer_byte_rate=20000000,request_percentage=12.5",
        "--user u-@ --client c --add-config controller_mutation_rate=3",
        "--entity-type clients --entity-type users --entity-name c-@ --entity-default --add-config producer_byte_rate=1",
        "--client-defaults --add-config producer_byte_rate=1e9",
        "--entity-type ips --entity-name 10.0.0.1 --add-config connection_creation_rate=5",
        "--ip-defaults --add-config connection_creation_rate=100000",
    ] {
        configs(&format!("--alter {line}")).same();
    }
    for line in [
        "--user u-@",
        "--entity-type users",
        "--entity-type users --entity-type clients",
        "--entity-type users --entity-default --entity-type clients",
        "--entity-type clients --entity-default",
        "--entity-type ips",
    ] {
        assert!(
            configs(&format!("--describe {line}"))
                .same()
                .starts_with("Quota configs for"),
            "{line}"
        );
    }
    configs("--alter --user u-@ --delete-config producer_byte_rate").same();
    assert!(
        !configs("--describe --user u-@")
            .same()
            .contains("producer_byte_rate")
    );
    assert_eq!(configs("--describe --user nobody").same(), "");
    for line in [
        "--user u --delete-config producer_byte_rate",
        "--user u --add-config producer_byte_rate=much",
        "--user u --add-config retention.ms=1",
        "--client c --add-config SCRAM-SHA-256=[password=a]",
        "--ip 10.0.0.1 --add-config producer_byte_rate=1",
        "--entity-type users --add-config producer_byte_rate=1",
        "--entity-type users --entity-type clients --entity-name u --add-config producer_byte_rate=1",
        "--user u --ip 10.0.0.1 --add-config producer_byte_rate=1",
    ] {
        configs(&format!("--alter {line}")).refused();
    }
    configs("--alter --user u --add-config producer_byte_rate=0")
        .refused_with("must be greater than 0");
}

fn credentials(broker: &Broker) {
    let configs = |line: &str| both(broker, &broker.bootstrap(), "configs", line);
    configs("--alter --user s-@ --add-config SCRAM-SHA-256=[password=a,b=é]").same();
    configs("--alter --user s-@ --add-config SCRAM-SHA-512=[iterations=8192,password=other]")
        .same();
    assert!(
        configs("--describe --user s-@")
            .same()
            .contains("SCRAM-SHA-512=iterations=8192")
    );
    configs("--alter --user s-@ --delete-config SCRAM-SHA-512").same();
    assert!(
        !configs("--describe --entity-type users")
            .same()
            .contains("SCRAM-SHA-512")
    );
    for line in [
        "--user u --add-config SCRAM-SHA-256=[iterations=1,password=a]",
        "--user u --add-config SCRAM-SHA-256=[password=a],producer_byte_rate=1",
        "--user-defaults --add-config SCRAM-SHA-256=[password=a]",
    ] {
        configs(&format!("--alter {line}")).refused();
    }
    configs("--alter --user u --delete-config SCRAM-SHA-256")
        .refused_with("credential that does not exist");
}

/// The properties of a client that logs in by SCRAM with these JAAS options.
fn login(options: &str) -> tempfile::NamedTempFile {
    file_of(&format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={SCRAM} {options};\n"
    ))
}

/// Java prints local times.
fn without_dates(text: &str) -> String {
    let date = regex::Regex::new("[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:]{5}").unwrap();
    date.replace_all(text, "DATE").into_owned()
}

/// Masks what differs from token to token: ids, HMACs and digits.
fn masked(text: &str) -> String {
    let secret =
        regex::Regex::new(r"[A-Za-z0-9+/]{86}==|\[hidden\]|[A-Za-z0-9_-]{22}|[0-9]+").unwrap();
    secret.replace_all(text.trim_end(), "#").into_owned()
}

fn tokens(broker: &Broker, users: &str) {
    // Both tools log in with the password that Highwater's has salted.
    let file = login(r#"username="s-viaours" password="a,b=\u00e9""#);
    let tokens = |line: &str| {
        both(
            broker,
            users,
            "delegation-tokens",
            &format!("--command-config {} {line}", path(&file)),
        )
    };
    tokens(
        "--create --max-life-time-period -1 --renewer-principal User:a --renewer-principal User:b",
    )
    .same_after(masked);
    let described = tokens("--describe --owner-principal User:a").same_after(without_dates);
    let row: Vec<&str> = described
        .lines()
        .last()
        .unwrap()
        .split_whitespace()
        .collect();
    let (id, hmac) = (row[0], row[1]);
    tokens(&format!("--renew --hmac {hmac} --renew-time-period -1")).same_after(masked);
    tokens(&format!(
        "--expire --hmac {hmac} --expiry-time-period 3600000"
    ))
    .same_after(masked);
    tokens("--renew --hmac AAAA --renew-time-period -1")
        .refused_with("Delegation Token is not found on server.");
    tokens("--create --max-life-time-period -1 --owner-principal User:a")
        .refused_with("authorization failed");
    for line in [
        "",
        "--create",
        "--renew --hmac AAAA",
        "--describe --hmac AAAA",
    ] {
        tokens(line).refused();
    }

    // A token logs in, but is no right to ask for tokens.
    let by_token = login(&format!(
        r#"username="{id}" password="{hmac}" tokenauth="true""#
    ));
    let line = format!(
        "--command-config {} --create --max-life-time-period -1",
        path(&by_token)
    );
    both(broker, users, "delegation-tokens", &line).refused_with("requests are not allowed");
}
