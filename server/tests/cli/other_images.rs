//! Commands that were written for Redpanda's image.

use super::child::RunToEnd as _;
use super::process::{highwater, stderr};

fn refusal(command: &[&str]) -> String {
    let mut entrypoint = highwater(&["entrypoint"]);
    // This machine may have Redpanda.
    let output = entrypoint
        .args(command)
        .env("PATH", "/nowhere")
        .run_to_end();
    assert_eq!(output.status.code(), Some(2), "{command:?}");
    stderr(&output)
}

#[test]
fn redpandas_command_is_named_however_it_is_written() {
    for command in [
        &["redpanda", "start", "--kafka-addr", "a:1"][..],
        &["redpanda start", "--kafka-addr in://a:1"],
        &["/nowhere/rpk", "redpanda", "start", "--kafka-addr=a:1"],
        &["start", "--schema-registry-addr=a:2", "--kafka-addr=a:1"],
        &["--kafka-addr=a:1"],
    ] {
        let said = refusal(command);
        assert!(said.contains("Redpanda's image"), "{said}");
        assert!(said.contains("--kafka-addr: set KAFKA_LISTENERS"), "{said}");
        assert!(!said.contains("--seeds"), "{said}");
    }
    assert!(refusal(&["rpk", "topic", "list"]).contains("In place of rpk"));
    for ours in [["start", "--prot"], ["cluster", "--smp"]] {
        assert!(!refusal(&ours).contains("Redpanda"), "{ours:?}");
    }
}

#[test]
fn each_flag_of_the_manuals_table_gets_its_advice() {
    let manual = include_str!("../../../docs/docker.md");
    let (_, section) = manual
        .split_once("## Replace Redpanda's image")
        .expect("the section");
    let rows = Vec::from_iter(section.lines().filter(|line| line.starts_with("| `--")));
    assert!(!rows.is_empty());
    for row in rows {
        let flags = Vec::from_iter(row.split('`').filter(|word| word.starts_with("--")));
        let said = refusal(&[&["start"], flags.as_slice()].concat());
        assert!(
            said.contains(&format!("  {}: ", flags.join(", "))),
            "{said}"
        );
    }
}
