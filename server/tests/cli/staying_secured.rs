//! A secured node stays secured: over a restart, and on its HTTP ports.

use std::path::Path;
use std::process::Command;

use test_kit::http::{self, HttpClient, Response};

use crate::child::{RunToEnd as _, Running};
use crate::process::{highwater, printed, reserve_port, reserve_ports, stderr};

const SASL: &str = "--sasl alice:a --sasl bob:b";
/// The two users of [`SASL`], and `alice:b`.
const ALICE: &str = "Basic YWxpY2U6YQ==";
const BOB: &str = "Basic Ym9iOmI=";
const WRONG: &str = "Basic YWxpY2U6Yg==";
const AUTHORIZER: &str =
    "--override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const DOWNGRADE: &str = "--override security.downgrade.enable=true";

fn command(line: &str) -> Command {
    highwater(&Vec::from_iter(line.split_whitespace()))
}

fn node(dir: &Path, options: &str) -> Command {
    command(&format!("--data-dir {} {options}", dir.display()))
}

/// Returns the log.
fn start_and_stop(dir: &Path, options: &str) -> String {
    let mut running = Running::start(node(dir, &format!("--port 0 {options}")));
    running.signal("TERM");
    running.wait().1
}

fn refusal(dir: &Path, options: &str) -> String {
    let output = node(dir, &format!("--port 0 {options}")).run_to_end();
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    stderr(&output)
}

#[test]
fn a_start_without_a_protection_of_the_last_one_is_refused_and_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    start_and_stop(dir, "");
    assert!(!dir.join("protections.json").exists());
    let all = format!("--tls {SASL} {AUTHORIZER}");
    start_and_stop(dir, &all);
    let client = std::fs::read(dir.join("client.properties")).unwrap();
    for (options, missing) in [
        (format!("--tls {AUTHORIZER}"), "a login on SASL_SSL, which"),
        (
            format!("{SASL} {AUTHORIZER}"),
            "with TLS on SASL_SSL, which",
        ),
        (format!("--tls {SASL}"), "with an authorizer"),
        (String::new(), "TLS on SASL_SSL, and with an authorizer"),
    ] {
        let said = refusal(dir, &options);
        assert!(
            said.contains(missing) && said.contains("security.downgrade.enable=true"),
            "{said}"
        );
    }
    assert_eq!(
        std::fs::read(dir.join("client.properties")).unwrap(),
        client
    );
    assert!(dir.join(".kafka_cleanshutdown").exists());
    start_and_stop(dir, &all);

    // One start clears only what it lacks.
    start_and_stop(dir, &format!("{SASL} {DOWNGRADE}"));
    start_and_stop(dir, SASL);
    assert!(refusal(dir, "").contains("a login"));
    let advice = "remove security.downgrade.enable";
    assert!(!start_and_stop(dir, DOWNGRADE).contains(advice));
    assert!(start_and_stop(dir, DOWNGRADE).contains(advice));
    start_and_stop(dir, "");
}

#[test]
fn settings_that_never_worked_can_be_taken_back_and_a_damaged_record_opens_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let without_keys = "--until-stdin-closes --override listeners=SSL://127.0.0.1:0";
    let failed = node(dir.path(), without_keys).run_to_end();
    assert!(stderr(&failed).contains("ssl.keystore.location"));
    start_and_stop(dir.path(), "");

    std::fs::write(dir.path().join("protections.json"), "").unwrap();
    assert!(refusal(dir.path(), "").contains("protections.json"));
    start_and_stop(dir.path(), DOWNGRADE);
    start_and_stop(dir.path(), "");
}

#[test]
fn a_local_cluster_keeps_its_login_too() {
    let dir = tempfile::tempdir().unwrap();
    let (_ports, address) = reserve_ports(3);
    let cluster = |options: &str| {
        let (port, dir) = (address.port(), dir.path().display());
        command(&format!(
            "cluster --brokers 2 --port {port} --data-dir {dir} {options}"
        ))
    };
    let start_and_stop = |options: &str| {
        let mut running = Running::spawn(&mut cluster(options));
        assert!(
            running
                .lines()
                .any(|line| line.contains("brokers is ready"))
        );
        running.stop();
    };
    start_and_stop(SASL);
    let settings = || std::fs::read(dir.path().join("broker-1.properties")).unwrap();
    let secured = settings();
    let mistyped = cluster("--override num.partitions=x").run_to_end();
    assert!(stderr(&mistyped).contains("num.partitions"), "{mistyped:?}");
    let refused = cluster("").run_to_end();
    assert_eq!(settings(), secured);
    let said = stderr(&refused) + &String::from_utf8_lossy(&refused.stdout);
    assert!(
        !refused.status.success() && said.contains("last ran with a login"),
        "{said}"
    );
    start_and_stop(DOWNGRADE);
    start_and_stop("");
}

#[test]
fn unsigned_tokens_have_to_be_asked_for() {
    let dir = tempfile::tempdir().unwrap();
    let start = |options: &str| {
        let mut start = node(
            dir.path(),
            "--override listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0 \
             --override sasl.enabled.mechanisms=OAUTHBEARER --override",
        );
        start.arg(format!(
            "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=\
             org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required {options};"
        ));
        start
    };
    let refused = start("").arg("--until-stdin-closes").run_to_end();
    let said = stderr(&refused);
    assert!(
        !refused.status.success()
            && said.contains("sasl.oauthbearer.jwks.endpoint.url")
            && said.contains("unsecuredLoginStringClaim_sub"),
        "{said}"
    );
    Running::start(start("unsecuredLoginStringClaim_sub=admin")).stop();
}

/// A node with both HTTP ports on `host`.
struct Ports {
    running: Running,
    http: String,
    registry: String,
    dir: tempfile::TempDir,
}

impl Ports {
    fn start(host: &str, options: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut running = Running::start(node(
            dir.path(),
            &format!(
                "--port 0 --override http.listeners={host}:0 --override schema.registry.listeners={host}:0 {options}"
            ),
        ));
        let [http, registry] = [(); 2].map(|()| {
            let line = running.line();
            let port = line.rsplit(':').next().unwrap();
            format!("127.0.0.1:{}", port.trim_end().trim_end_matches("/metrics"))
        });
        Self {
            running,
            http,
            registry,
            dir,
        }
    }

    /// The answers of the console, `/metrics` and the registry.
    fn ask(&self, login: Option<&str>) -> [Response; 3] {
        let routes = [
            (&self.http, "GET /"),
            (&self.http, "GET /metrics"),
            (&self.registry, "GET /subjects"),
        ];
        routes.map(|(address, route)| {
            let mut client = HttpClient::connect(address).unwrap();
            if let Some(login) = login {
                client = client.with_header("Authorization", login);
            }
            client.call(route, "").unwrap()
        })
    }

    fn statuses(&self, login: Option<&str>) -> [u16; 3] {
        self.ask(login).map(|response| response.status)
    }

    fn has_registry_login(&self, file: &str) -> bool {
        let text = std::fs::read_to_string(self.dir.path().join(file)).unwrap();
        text.contains("basic.auth.user.info=alice:a\n")
    }
}

#[test]
fn the_users_guard_each_http_port_that_has_no_login() {
    for options in [SASL, &format!("--tls {SASL}")] {
        let ports = Ports::start("127.0.0.1", options);
        assert_eq!(ports.statuses(None), [401; 3]);
        assert_eq!(ports.statuses(Some(WRONG)), [401; 3]);
        assert_eq!(ports.statuses(Some(ALICE)), [200; 3]);
        assert_eq!(ports.statuses(Some(BOB)), [200; 3]);
        assert_eq!(http::get(&ports.http, "/ready").unwrap().status, 200);
        assert!(!ports.has_registry_login("librdkafka.properties"));
        let file = ports.dir.path().join("client.properties");
        let (registry, file) = (&ports.registry, file.display());
        printed(&format!("schemas list -r {registry} -F {file}")).unwrap();
        ports.running.stop();
    }
    for (own, statuses) in [
        ("http.password", [401; 3]),
        ("schema.registry.password", [200, 200, 401]),
    ] {
        let ports = Ports::start("127.0.0.1", &format!("{SASL} --override {own}=p"));
        assert_eq!(ports.statuses(Some(ALICE)), statuses, "{own}");
        assert!(!ports.has_registry_login("client.properties"));
        ports.running.stop();
    }
}

#[test]
fn beside_tls_no_port_on_the_network_asks_for_their_passwords_in_the_clear() {
    let ports = Ports::start("0.0.0.0", &format!("--tls {SASL}"));
    for login in [None, Some(ALICE), Some(WRONG)] {
        for response in ports.ask(login) {
            assert_eq!(response.status, 403);
            assert_eq!(response.header("www-authenticate"), None);
            assert!(response.body.contains("https://") && response.body.contains("http.password"));
        }
    }
    assert_eq!(http::get(&ports.http, "/ready").unwrap().status, 200);
    assert!(!ports.has_registry_login("client.properties"));
    ports.running.stop();

    let own = format!("--tls {SASL} --override http.username=bob --override http.password=b");
    for options in [SASL, &own] {
        let ports = Ports::start("0.0.0.0", options);
        assert_eq!(ports.statuses(None), [401; 3]);
        assert_eq!(ports.statuses(Some(BOB)), [200; 3]);
        ports.running.stop();
    }
}

#[test]
fn on_loopback_a_foreign_host_name_gets_the_metrics_only_with_a_login() {
    for (options, status) in [("", 403), (SASL, 200)] {
        let ports = Ports::start("127.0.0.1", options);
        let ask = |route: &str| {
            let stream = std::net::TcpStream::connect(&ports.http).unwrap();
            let client = HttpClient::over("page.example.org".to_owned(), stream);
            let mut client = client.with_header("Authorization", ALICE);
            client.call(route, "").unwrap().status
        };
        assert_eq!(
            ["GET /metrics", "GET /", "GET /ready"].map(ask),
            [status, 403, 200]
        );
        ports.running.stop();
    }
}

#[test]
fn a_test_cluster_keeps_its_http_ports_open() {
    let (_port, registry) = reserve_port();
    let line = format!(
        "test-cluster {SASL} --ignore-stdin --schema-registry={}",
        registry.port()
    );
    let mut running = Running::spawn(&mut command(&line));
    let ready = running.line();
    assert!(ready.contains("client_settings") && !ready.contains("basic.auth"));
    assert_eq!(http::get(registry, "/subjects").unwrap().status, 200);
    running.stop();
}

#[test]
fn a_port_that_was_off_comes_back_only_with_its_login() {
    let dir = tempfile::tempdir().unwrap();
    let port = "--override http.listeners=127.0.0.1:0";
    start_and_stop(dir.path(), &format!("{port} --override http.password=p"));
    start_and_stop(dir.path(), "");
    start_and_stop(dir.path(), "");
    assert!(refusal(dir.path(), port).contains("a login on http.listeners"));
    start_and_stop(dir.path(), &format!("{port} {DOWNGRADE}"));
    start_and_stop(dir.path(), port);
}

#[test]
fn a_forgotten_downgrade_gives_up_nothing_more() {
    let dir = tempfile::tempdir().unwrap();
    start_and_stop(dir.path(), &format!("{SASL} {AUTHORIZER}"));
    for _ in 0..2 {
        start_and_stop(dir.path(), &format!("{SASL} {DOWNGRADE}"));
    }
    assert!(refusal(dir.path(), DOWNGRADE).contains("counts once"));
    start_and_stop(dir.path(), SASL);
    start_and_stop(dir.path(), DOWNGRADE);
}

#[test]
fn a_protection_that_cannot_be_recorded_stops_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let with_authorizer = format!("{SASL} {AUTHORIZER}");
    start_and_stop(dir.path(), SASL);
    std::fs::create_dir(dir.path().join("protections.json.tmp")).unwrap();
    assert!(refusal(dir.path(), &with_authorizer).contains("cannot write protections.json"));
    start_and_stop(dir.path(), SASL);
}

#[test]
fn beside_a_login_for_clients_a_port_without_one_serves_what_is_opened_on_purpose() {
    let certificates = "--tls --override ssl.client.auth=required";
    for (opened, statuses) in [
        ("", [403, 403, 403]),
        ("metrics", [403, 200, 403]),
        ("console", [200, 200, 403]),
        ("registry", [403, 403, 200]),
    ] {
        let ports = Ports::start(
            "127.0.0.1",
            &format!("{certificates} --override http.anonymous.access={opened}"),
        );
        assert_eq!(ports.statuses(None), statuses, "{opened}");
        for refused in ports.ask(None).iter().filter(|it| it.status == 403) {
            assert!(
                refused.body.contains("http.anonymous.access="),
                "{}",
                refused.body
            );
        }
        assert_eq!(http::get(&ports.http, "/ready").unwrap().status, 200);
        ports.running.stop();
    }
    let ports = Ports::start("127.0.0.1", "--tls");
    assert_eq!(ports.statuses(None), [200; 3]);
    ports.running.stop();
}
