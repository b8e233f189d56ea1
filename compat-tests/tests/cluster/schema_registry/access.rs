//! Who may use the registry: TLS, the login, ACLs, and requests that a foreign web page makes a browser send.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use compat_tests::cluster::{
    Cluster, ClusterOptions, for_highwater_cluster, for_stopped_highwater_cluster,
};
use compat_tests::http::client_on;
use compat_tests::raw::{Batch, Record, code, produce_request};
use compat_tests::security::{Tls, stores};
use serde_json::json;

use super::support::{
    LISTENERS, MEDIA_TYPE, Registry, TOPIC, assert_refused, free_address, labelled, one_broker,
    registration, three_brokers, tool,
};

const PRINCIPAL: &str = "schema.registry.principal";

#[test]
fn the_registry_has_the_tls_and_the_login_of_the_http_port() {
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&token, "t0ken\n").unwrap();
    let options = one_broker()
        .set(LISTENERS, format!("https://{}", free_address()))
        .set("http.ssl.keystore.location", stores::path("broker.pem"))
        .set("http.bearer.token.file", token.path().display());
    assert_login(&options, "Bearer t0ken", &["Bearer wrong"]);
    // Beside a password, the token is only for monitoring.
    let basic = |login| format!("Basic {}", BASE64_STANDARD.encode(login));
    let options = options.set("http.password", "s3cret");
    assert_login(
        &options,
        &basic("admin:s3cret"),
        &[&basic("admin:wrong"), "Bearer t0ken"],
    );
}

#[test]
fn the_applications_password_opens_only_the_registry() {
    let http = Registry(free_address());
    let options = one_broker()
        .set("http.listeners", http.0)
        .set("http.password", "operator")
        .set("schema.registry.password", "application");
    for_highwater_cluster(&options, |cluster| {
        let ports = [Registry::of(cluster, 1), http];
        for (login, statuses) in [
            ("registry:application", [200, 401]),
            ("admin:application", [401, 401]),
            ("admin:operator", [200, 200]),
        ] {
            let header = format!("Basic {}", BASE64_STANDARD.encode(login));
            let clients = ports.map(|it| it.connect().with_header("Authorization", &header));
            assert_eq!(
                clients.map(|mut it| it.call("GET /", "").unwrap().status),
                statuses,
                "{login}"
            );
        }
    });
}

/// `accepted` and `refused` are values of the header `Authorization`.
fn assert_login(options: &ClusterOptions, accepted: &str, refused: &[&str]) {
    for_highwater_cluster(options, |cluster| {
        let registry = Registry::of(cluster, 1);
        let connect = || client_on(Tls::trusting("ca").connect(registry.0).unwrap()).unwrap();
        assert!(registry.connect().call("GET /", "").is_err());
        for wrong in refused {
            let mut client = connect().with_header("Authorization", accepted);
            let response = client.call(&registration("a"), &labelled("a")).unwrap();
            assert_eq!(response.json().unwrap()["id"], 1);
            // A login holds for one request, since a proxy may share the connection among its users.
            let mut client = client.with_header("Authorization", wrong);
            assert_refused(&client.call("DELETE /subjects/a", "").unwrap(), 401, "");
        }
        let anonymous = connect().call("GET /schemas/ids/1", "").unwrap();
        assert_refused(&anonymous, 401, "");
        assert!(anonymous.header("WWW-Authenticate").is_some());
    });
}

fn with_authorizer(options: ClusterOptions) -> ClusterOptions {
    options
        .set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("super.users", "User:ANONYMOUS")
}

#[test]
fn with_an_authorizer_the_registry_does_not_start_without_a_principal() {
    for_stopped_highwater_cluster(&with_authorizer(one_broker()), |cluster| {
        let error = format!("{:#}", cluster.start_again(1).unwrap_err());
        assert!(error.contains(PRINCIPAL), "{error}");
    });
}

#[test]
fn only_a_broker_may_append_with_a_condition() {
    let options = with_authorizer(one_broker())
        .unset("super.users")
        .set("allow.everyone.if.no.acl.found", true)
        .set(PRINCIPAL, "User:registry");
    for_highwater_cluster(&options, |cluster| {
        let registry = Registry::of(cluster, 1);
        registry.register("a");
        tool(
            cluster,
            "acls --add --allow-principal User:ANONYMOUS --operation Alter --cluster",
        );
        // Offset, leader epoch and writer are 0, and the turn that it asks for would block the registry for 65 s.
        let condition = [&[0; 16][..], &[0xff; 2]].concat();
        let batch = Batch::of(vec![Record::new("{}", "{}")]).encode();
        let request = produce_request(TOPIC, vec![(0, batch)])
            .with_acks(-2)
            .with_unknown_tagged_field(0x4857, condition.into());
        let reply = cluster.connect(1).unwrap().call(9, &request).unwrap();
        assert_eq!(
            reply.responses[0].partition_responses[0].error_code,
            code::CLUSTER_AUTHORIZATION_FAILED
        );
        assert_eq!(registry.register("b"), 2);
    });
}

/// Adds or removes an ACL, and waits until `probe` gets `status` from every broker.
fn change_acl(cluster: &Cluster, change: &str, probe: &str, status: u16) {
    tool(
        cluster,
        &format!("acls {change} --force --allow-principal User:registry --topic _schemas"),
    );
    for registry in Registry::of_each(cluster) {
        registry.wait_for_status(status, probe, "");
    }
}

#[test]
fn reads_and_look_ups_need_read_and_changes_need_write() {
    let schema = &*labelled("s1");
    let reads = [
        ("GET /subjects", ""),
        ("GET /schemas/ids/1", ""),
        ("GET /config", ""),
        ("POST /subjects/s1", schema),
        ("POST /compatibility/subjects/s1/versions", schema),
    ];
    let changes = [
        ("POST /subjects/other/versions", schema),
        ("PUT /config", r#"{"compatibility":"NONE"}"#),
        ("PUT /mode", r#"{"mode":"READONLY"}"#),
        ("DELETE /subjects/s1", ""),
    ];
    let options = with_authorizer(three_brokers()).set(PRINCIPAL, "User:registry");
    for_highwater_cluster(&options, |cluster| {
        let registries = Registry::of_each(cluster);
        let assert_need = |calls: &[(&str, &str)], operation| {
            for (route, body) in calls {
                for registry in registries {
                    assert_refused(&registry.call(route, body), 40301, operation);
                }
            }
        };
        assert_need(&reads, "Read");
        change_acl(cluster, "--add --operation Read", "GET /subjects", 200);
        assert_need(&changes, "Write");

        change_acl(
            cluster,
            "--add --operation Write",
            "DELETE /subjects/absent",
            404,
        );
        for (id, registry) in (1..).zip(registries) {
            assert_eq!(registry.register(&format!("s{id}")), id);
        }

        change_acl(
            cluster,
            "--remove --operation Write",
            "DELETE /subjects/absent",
            403,
        );
        assert_need(&changes, "Write");
        for (route, body) in reads {
            assert_eq!(
                registries.map(|it| it.call(route, body).status),
                [200; 3],
                "{route}"
            );
        }
        change_acl(cluster, "--remove --operation Read", "GET /subjects", 403);
        assert_need(&reads, "Read");
    });
}

#[test]
fn a_page_of_another_origin_changes_nothing() {
    for_highwater_cluster(&one_broker(), |cluster| {
        let registry = Registry::of(cluster, 1);
        let call = |name, value: &str, route: &str| {
            let mut client = registry.connect().with_header(name, value);
            client.call(route, &labelled("a")).unwrap()
        };
        for (name, value) in [
            ("Origin", &*registry.url()),
            ("Sec-Fetch-Site", "same-origin"),
            ("Host", "localhost"),
            ("Host", "host.docker.internal:8081"),
            ("Content-Type", MEDIA_TYPE),
        ] {
            assert_eq!(
                call(name, value, &registration("own")).status,
                200,
                "{name}"
            );
        }
        for (name, value) in [
            ("Origin", "http://other.invalid"),
            ("Origin", "null"),
            ("Sec-Fetch-Site", "cross-site"),
            ("Host", "other.invalid"),
        ] {
            assert_refused(&call(name, value, &registration("foreign")), 403, "");
            assert_refused(&call(name, value, "DELETE /subjects/own"), 403, "");
        }
        // A form can send these without asking the server first.
        for media_type in [
            "text/plain",
            "application/x-www-form-urlencoded",
            "multipart/form-data",
        ] {
            assert_refused(
                &call("Content-Type", media_type, &registration("foreign")),
                415,
                "",
            );
        }
        assert_eq!(registry.get("/subjects"), json!(["own"]));
    });
}
