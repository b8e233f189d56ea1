//! What the console's calls open, and to whom. The suite `browser` has its pages.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use test_kit::http::HttpClient;

use crate::child::{RunToEnd as _, Running};
use crate::process::{highwater, reserve_port, stderr, tool};

const AUTHORIZER: &str =
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const READS: [&str; 15] = [
    "members",
    "settings",
    "log-dirs",
    "acls",
    "users",
    "quotas",
    "records",
    "record",
    "download",
    "subjects",
    "subject",
    "schema",
    "export",
    "topic-subjects",
    "example",
];
const WRITES: [&str; 8] = [
    "check-record",
    "alter-topic",
    "add-partitions",
    "produce",
    "create-topic",
    "delete-topic",
    "plan-offsets",
    "reset-offsets",
];

/// A word without a dash before it is a setting.
fn command(dir: &Path, words: &str) -> Command {
    let mut command = highwater(&[
        "--port",
        "0",
        "--topic",
        "t:2",
        "--data-dir",
        dir.to_str().unwrap(),
    ]);
    for word in words.split(' ') {
        command
            .args((!word.starts_with('-')).then_some("--override"))
            .arg(word);
    }
    command
}

struct Console {
    http: String,
    server: String,
    broker: Running,
    _dir: tempfile::TempDir,
}

impl Console {
    /// `PORT` in the words is the HTTP port.
    fn start(words: &str) -> Self {
        let (dir, (_reserved, http)) = (tempfile::tempdir().unwrap(), reserve_port());
        let broker = Running::start(command(
            dir.path(),
            &words.replace("PORT", &http.port().to_string()),
        ));
        Console {
            http: http.to_string(),
            server: broker.address("PLAINTEXT://"),
            broker,
            _dir: dir,
        }
    }

    fn call_with(
        &self,
        headers: &[(&'static str, &str)],
        name: &str,
        body: &Value,
    ) -> (u16, Value) {
        let mut client = HttpClient::connect(&self.http)
            .unwrap()
            .with_header("Host", "localhost");
        for (name, value) in headers {
            client = client.with_header(name, value);
        }
        let response = client
            .call(&format!("POST /console/{name}"), &body.to_string())
            .unwrap();
        let answer = serde_json::from_str(&response.body).unwrap_or(response.body.into());
        (response.status, answer)
    }

    fn call(&self, name: &str, body: Value) -> (u16, Value) {
        self.call_with(&[], name, &body)
    }

    #[track_caller]
    fn ok(&self, name: &str, body: Value) -> Value {
        let (status, answer) = self.call(name, body);
        assert_eq!(status, 200, "{name}: {answer}");
        answer
    }

    #[track_caller]
    fn refuses(&self, name: &str, body: Value, status: u16, reason: &str) {
        let answer = self.call(name, body);
        assert!(
            answer.0 == status && answer.1.to_string().contains(reason),
            "{name}: {answer:?}"
        );
    }

    fn produce(&self, partition: i32, count: usize) {
        for _ in 0..count {
            self.ok(
                "produce",
                json!({"topic": "t", "partition": partition, "value": "dg=="}),
            );
        }
    }
}

#[test]
fn nothing_is_read_or_changed_until_a_setting_allows_it() {
    for (access, closed) in [
        ("", [&READS[..], &WRITES].concat()),
        (" http.console.access=read", WRITES.into()),
    ] {
        let console = Console::start(&format!("http.listeners=127.0.0.1:PORT{access}"));
        assert_eq!(console.ok("topic", json!({"name": "t"}))["partitions"], 2);
        for name in [&READS[..], &WRITES].concat() {
            let (status, answer) = console.call(name, json!({}));
            assert_eq!(
                status == 403,
                closed.contains(&name),
                "{name}{access}: {answer}"
            );
        }
        // Looking creates nothing, not even an internal topic.
        console.refuses("group", json!({"name": "g"}), 404, "no group g");
        console.refuses(
            "transaction",
            json!({"name": "x"}),
            404,
            "no transactional id x",
        );
        console.refuses("topic", json!({"name": "u"}), 404, "no topic u");
        assert_eq!(tool(&console.server, "topics --list").unwrap().trim(), "t");
    }
}

#[test]
fn a_start_that_would_be_more_open_than_it_says_is_refused() {
    let on = "--console=0";
    for (words, reason) in [
        (
            "--console http.listeners=0.0.0.0:0".to_owned(),
            "needs http.listeners to be on 127.0.0.1",
        ),
        (
            format!("{on} http.listeners=127.0.0.1:0"),
            "change the port there",
        ),
        (format!("{on} {AUTHORIZER}"), "needs http.console.principal"),
        (
            format!("{on} http.console.principal=User:a"),
            "restricts nothing without authorizer",
        ),
        (
            format!("{on} {AUTHORIZER} http.console.principal=a"),
            "User:NAME is expected",
        ),
        (
            format!("{on} http.console.access=all"),
            "http.console.access",
        ),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let output = command(dir.path(), &words).run_to_end();
        assert!(
            !output.status.success() && stderr(&output).contains(reason),
            "{words}: {}",
            stderr(&output)
        );
    }
}

#[test]
fn other_origins_and_foreign_host_names_are_refused() {
    let console = Console::start("--console=PORT");
    let topic = json!({"name": "u"});
    for headers in [
        &[("Host", "localhost:1"), ("Origin", "http://localhost:2")][..],
        &[("Sec-Fetch-Site", "cross-site")],
        &[
            ("Host", "rebound.test"),
            ("Origin", "http://rebound.test"),
            ("Sec-Fetch-Site", "same-origin"),
        ],
    ] {
        assert_eq!(
            console.call_with(headers, "create-topic", &topic).0,
            403,
            "{headers:?}"
        );
    }
    assert_eq!(tool(&console.server, "topics --list").unwrap().trim(), "t");
    console.ok("create-topic", topic);
}

#[test]
fn a_scrapers_token_reads_no_record_where_there_is_a_password() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "token").unwrap();
    let token = format!(
        "--console=PORT http.bearer.token.file={}",
        file.path().display()
    );
    let status = |console: &Console, login: &str| {
        let headers = [("Authorization", login)];
        console
            .call_with(
                &headers,
                "records",
                &json!({"topic": "t", "start": "newest"}),
            )
            .0
    };
    assert_eq!(status(&Console::start(&token), "Bearer token"), 200);
    let both = Console::start(&format!("{token} http.username=a http.password=b"));
    let logins = ["Bearer token", "Basic YTpi", "Basic YTpj"];
    assert_eq!(logins.map(|login| status(&both, login)), [403, 200, 401]);
}

#[test]
fn with_an_authorizer_each_call_needs_the_principals_right() {
    let console = Console::start(&format!(
        "--console=PORT {AUTHORIZER} super.users=User:ANONYMOUS http.console.principal=User:c"
    ));
    let allow = |what: &str| {
        tool(
            &console.server,
            &format!("acls --add --allow-principal User:c --operation {what}"),
        )
        .unwrap()
    };
    tool(
        &console.server,
        "consumer-groups --reset-offsets --group g --topic t --to-earliest --execute",
    )
    .unwrap();
    let id = console.ok("topic", json!({"name": "t"}))["id"].clone();
    for (right, calls) in [
        (
            "Write --topic t",
            vec![(
                "produce",
                json!({"topic": "t", "partition": 0, "value": ""}),
            )],
        ),
        (
            "Read --topic t",
            vec![
                ("records", json!({"topic": "t", "start": "newest"})),
                (
                    "export",
                    json!({"wanted": {"topic": "t", "start": "newest"}}),
                ),
                ("record", json!({"topic": "t", "partition": 0, "offset": 0})),
                (
                    "download",
                    json!({"topic": "t", "partition": 0, "offset": 0}),
                ),
            ],
        ),
        (
            "Describe --group g",
            vec![("members", json!({"name": "g"}))],
        ),
        (
            "Read --group g",
            vec![
                (
                    "plan-offsets",
                    json!({"group": "g", "topic": "t", "to": "latest"}),
                ),
                (
                    "reset-offsets",
                    json!({"group": "g", "topic": "t", "offsets": {"0": 1}}),
                ),
            ],
        ),
        (
            "DescribeConfigs --topic t",
            vec![("settings", json!({"topic": "t"}))],
        ),
        (
            "Describe --cluster",
            vec![
                ("acls", json!({})),
                ("users", json!({})),
                ("log-dirs", json!({"name": "1"})),
            ],
        ),
        (
            "DescribeConfigs --cluster",
            vec![("quotas", json!({})), ("settings", json!({"broker": "1"}))],
        ),
        (
            "Create --topic u",
            vec![("create-topic", json!({"name": "u"}))],
        ),
        (
            "AlterConfigs --topic t",
            vec![(
                "alter-topic",
                json!({"topic": {"name": "t", "id": id}, "name": "retention.ms", "value": "9"}),
            )],
        ),
        (
            "Alter --topic t",
            vec![(
                "add-partitions",
                json!({"topic": {"name": "t", "id": id}, "count": 3}),
            )],
        ),
        (
            "Delete --topic t",
            vec![("delete-topic", json!({"name": "t", "id": id}))],
        ),
    ] {
        for (name, body) in &calls {
            // The console's own sentence: it has not left the decision to the broker that would get the request.
            console.refuses(name, body.clone(), 403, "The ACLs do not allow");
        }
        allow(right);
        for (name, body) in calls {
            console.ok(name, body);
        }
    }
}

#[test]
fn cursors_follow_retention_and_the_tail_never_falls_behind() {
    let console = Console::start("--console=PORT");
    let read = |start: Value, cursors: &Value| {
        let page = console.ok(
            "records",
            json!({"topic": "t", "partition": 0, "start": start, "cursors": cursors}),
        );
        let offsets = page["records"]
            .as_array()
            .unwrap()
            .iter()
            .map(|record| record["offset"].as_i64().unwrap());
        (
            Vec::from_iter(offsets),
            page["left"].as_i64().unwrap(),
            page["cursors"].clone(),
        )
    };
    console.produce(0, 3);
    let (nothing, _, at_three) = read(json!("tail"), &json!({}));
    assert_eq!((nothing, &at_three), (vec![], &json!({"0": 3})));
    console.produce(0, 60);
    assert_eq!(
        read(json!("tail"), &at_three),
        ((13..63).rev().collect(), 10, json!({"0": 63}))
    );
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("offsets.json");
    std::fs::write(
        &file,
        r#"{"partitions": [{"topic": "t", "partition": 0, "offset": 60}], "version": 1}"#,
    )
    .unwrap();
    tool(
        &console.server,
        &format!("delete-records --offset-json-file {}", file.display()),
    )
    .unwrap();
    assert_eq!(read(json!({"from": "earliest"}), &at_three).0, [60, 61, 62]);
    assert_eq!(
        read(json!("newest"), &json!({"0": i64::MAX})).0,
        [62, 61, 60]
    );
    assert_eq!(
        read(json!({"from": {"offset": i64::MIN}}), &json!({})).0,
        [60, 61, 62]
    );
    assert_eq!(
        read(json!({"from": {"time": u64::MAX}}), &json!({})).0,
        [0; 0]
    );
    console.refuses(
        "record",
        json!({"topic": "t", "partition": 0, "offset": 59}),
        404,
        "no record at offset 59",
    );
}

#[test]
fn eight_bytes_are_decoded_only_in_a_topic_with_a_subject() {
    let (_reserved, registry) = reserve_port();
    let console = Console::start(&format!(
        "--console=PORT --schema-registry={}",
        registry.port()
    ));
    let register = |subject: &str| {
        let route = format!("POST /subjects/{subject}/versions");
        let mut client = HttpClient::connect(registry.to_string()).unwrap();
        let response = client.call(&route, r#"{"schema": "\"int\""}"#).unwrap();
        assert_eq!(response.status, 200, "{}", response.body);
    };
    register("ages-value");
    // The Long 25198593, and also the int 8192 by schema 1.
    let long = "AAAAAAGAgAE=";
    console.ok("produce", json!({"topic": "t", "key": long, "value": long}));
    let wanted = json!({"topic": "t", "start": "newest"});
    let decoded = || {
        let row = &console.ok("records", wanted.clone())["records"][0];
        let export = console.ok("export", json!({"wanted": wanted}));
        ["key", "value"].map(|name| {
            let is_exported = export
                .as_str()
                .unwrap()
                .contains(&format!("\"{name}\":8192"));
            assert_eq!(
                row[name]["decoded"].is_object(),
                is_exported,
                "{row} {export}"
            );
            is_exported
        })
    };
    assert_eq!(decoded(), [false, false]);
    register("t-value");
    assert_eq!(decoded(), [false, true]);
}

#[test]
fn cursors_of_an_earlier_topic_of_the_same_name_are_refused() {
    let console = Console::start("--console=PORT");
    let id = console.ok("records", json!({"topic": "t", "start": "tail"}))["topic_id"].clone();
    console.ok("delete-topic", json!({"name": "t", "id": id}));
    console.ok("create-topic", json!({"name": "t"}));
    console.refuses(
        "records",
        json!({"topic": "t", "start": "tail", "topic_id": id}),
        409,
        "created again",
    );
}

#[test]
fn a_wrong_change_is_refused_with_its_cause_and_a_right_one_is_logged() {
    let mut console = Console::start("--console=PORT");
    tool(
        &console.server,
        "consumer-groups --reset-offsets --group g --topic t --to-earliest --execute",
    )
    .unwrap();
    let shown = json!({"name": "t", "id": console.ok("topic", json!({"name": "t"}))["id"]});
    for (name, body, status, reason) in [
        (
            "add-partitions",
            json!({"topic": shown, "count": i32::MIN}),
            409,
            "INVALID_PARTITIONS",
        ),
        (
            "add-partitions",
            json!({"topic": {"name": "__consumer_offsets", "id": ""}, "count": 99}),
            400,
            "no internal topic",
        ),
        (
            "alter-topic",
            json!({"topic": shown, "name": "retention.mss", "value": "1"}),
            409,
            "INVALID_CONFIG",
        ),
        (
            "alter-topic",
            json!({"topic": {"name": "t", "id": "earlier"}, "name": "retention.ms"}),
            409,
            "created again",
        ),
        (
            "produce",
            json!({"topic": "t", "partition": 2}),
            404,
            "no partition t-2",
        ),
        (
            "produce",
            json!({"topic": "t", "partition": 0, "value": "A".repeat(1_500_000)}),
            409,
            "MESSAGE_TOO_LARGE",
        ),
        (
            "produce",
            json!({"topic": "t", "valeu": ""}),
            400,
            "unknown field `valeu`",
        ),
        (
            "produce",
            json!({"topic": "__consumer_offsets", "key": ""}),
            400,
            "This topic is internal",
        ),
        (
            "create-topic",
            json!({"name": "u".repeat(70_000)}),
            400,
            "more than 32767 bytes",
        ),
        (
            "create-topic",
            json!({"name": "t"}),
            409,
            "TOPIC_ALREADY_EXISTS",
        ),
        (
            "create-topic",
            json!({"name": "u", "replicas": 3}),
            409,
            "INVALID_REPLICATION_FACTOR",
        ),
        (
            "delete-topic",
            json!({"name": "t", "id": "of an earlier one"}),
            409,
            "created again",
        ),
        (
            "delete-topic",
            json!({"name": "__consumer_offsets", "id": ""}),
            400,
            "no internal topic",
        ),
        (
            "reset-offsets",
            json!({"group": "g", "topic": "t", "offsets": {"0": -1}}),
            400,
            "no offset -1",
        ),
    ] {
        console.refuses(name, body, status, reason);
    }
    console.produce(1, 1);
    console.broker.signal("TERM");
    assert_eq!(
        console
            .broker
            .wait()
            .1
            .matches("to produce a record to t-1")
            .count(),
        1
    );
}
