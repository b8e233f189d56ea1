//! The lines that say who has changed what.

use super::child::{RunToEnd as _, Running};
use super::process::{highwater, stderr};

#[test]
fn each_change_has_one_line_with_its_user_and_without_a_secret() {
    let dir = tempfile::tempdir().unwrap();
    let start = "--port 0 --data-dir . --sasl admin:admin-secret --override delegation.token.secret.key=key \
        --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let mut start = highwater(&Vec::from_iter(start.split(' ')));
    start.current_dir(&dir);
    let mut node = Running::start(start);
    let server = node.address("SASL_PLAINTEXT://");
    let changes = [
        (
            "topics --create --topic t --config retention.ms=5",
            vec![r#"created topic "t": retention.ms="5""#],
        ),
        (
            "topics --alter --topic t --partitions 3",
            vec![r#"added partitions to topic "t": 1, 2"#],
        ),
        (
            "configs --alter --broker-defaults --add-config log.retention.ms=9",
            vec![r#"changed the settings of all brokers: log.retention.ms="9""#],
        ),
        (
            "configs --alter --broker 1 --add-config listener.name.other.ssl.key.password=key-secret",
            vec![
                r#"changed the settings of broker 1: listener.name.other.ssl.key.password="[hidden]""#,
            ],
        ),
        (
            "configs --alter --user eve --add-config SCRAM-SHA-256=[password=first-secret]",
            vec![r#"set the SCRAM-SHA-256 password of user "eve""#],
        ),
        (
            "delegation-tokens --create --max-life-time-period -1 --owner-principal User:eve",
            vec!["created the delegation token"],
        ),
        (
            "configs --alter --user eve --add-config SCRAM-SHA-512=[password=second-secret]",
            vec![r#"set the SCRAM-SHA-512 password of user "eve""#],
        ),
        (
            "configs --alter --user eve --delete-config SCRAM-SHA-256",
            vec![r#"deleted the SCRAM-SHA-256 password of user "eve""#],
        ),
        (
            "configs --alter --user eve --delete-config SCRAM-SHA-512",
            vec![
                r#"deleted the SCRAM-SHA-512 password of user "eve""#,
                "removed the delegation token",
            ],
        ),
        (
            "acls --add --allow-principal User:é\nINFO --operation Read --topic t",
            vec![
                r#"created an ACL: ALLOW READ on TOPIC LITERAL "t" for "User:é\u000aINFO" from "*""#,
            ],
        ),
        (
            "consumer-groups --group g --reset-offsets --topic t:0 --to-earliest --execute",
            vec![r#"set offsets of group "g": t-0=0"#],
        ),
        (
            "consumer-groups --group g --delete",
            vec![r#"deleted group "g""#],
        ),
        ("topics --delete --topic t", vec![r#"deleted topic "t""#]),
    ];
    for (line, _) in &changes {
        let login = [
            "--bootstrap-server",
            &server,
            "--command-config",
            "client.properties",
        ];
        let mut command = highwater(&Vec::from_iter(line.split(' ').chain(login)));
        let output = command.current_dir(&dir).run_to_end();
        assert!(output.status.success(), "{line}: {}", stderr(&output));
    }
    node.signal("TERM");
    let log = node.wait().1;
    let of_admin = log
        .lines()
        .filter(|it| it.contains(r#" principal="User:admin" host=127.0.0.1 "#));
    let lines = Vec::from_iter(
        of_admin.filter_map(|it| Some(it.split_once(" INFO highwater_changes: ")?.1)),
    );
    let expected = Vec::from_iter(changes.into_iter().flat_map(|(_, lines)| lines));
    assert_eq!(lines.len(), expected.len(), "{log}");
    for (line, beginning) in lines.iter().zip(expected) {
        assert!(line.starts_with(beginning), "{line}");
    }
    assert!(!log.contains("-secret"), "{log}");
}
