//! The tools with groups of the consumer protocol (KIP-848): kafka-consumer-groups.sh, kafka-groups.sh, the settings of
//! groups, and Highwater's consumers as members.

use std::collections::BTreeSet;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use compat_tests::cluster::{Cluster, for_each_shared_cluster};
use compat_tests::own_tools;
use compat_tests::process::{poll, wait_for_exit};
use tempfile::NamedTempFile;

use super::frame::{Both, both, ours};
use super::groups::produce;

pub(crate) const PATIENCE: Duration = Duration::from_secs(120);
const NEW: &str = "--command-property group.protocol=consumer";

pub(crate) fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

#[track_caller]
pub(crate) fn call(cluster: &Cluster, tool: &str, args: &str) -> Both {
    both(cluster, tool, &words(args))
}

/// The lines about the groups whose names begin so, with single spaces: other tests have groups too.
pub(crate) fn lines_of(prefix: &str) -> impl Fn(&str) -> String {
    move |text| {
        let lines = text.lines().filter(|line| line.starts_with(prefix));
        let lines: BTreeSet<_> = lines.map(|line| words(line).join(" ")).collect();
        Vec::from_iter(lines).join("\n")
    }
}

/// A console consumer of the topic and in the group of one name.
struct Member {
    child: Child,
    output: NamedTempFile,
}

impl Member {
    fn join(cluster: &Cluster, name: &str, options: &str) -> Self {
        let output = NamedTempFile::new().unwrap();
        let bootstrap = cluster.bootstrap();
        let args =
            format!("--bootstrap-server {bootstrap} --group {name} --from-beginning {options}");
        let mut command = own_tools::command("console-consumer").unwrap();
        command
            .args(words(&args))
            .stdin(Stdio::null())
            .stdout(output.reopen().unwrap());
        let child = command.stderr(Stdio::null()).spawn().unwrap();
        Member { child, output }
    }

    fn printed(&self) -> Vec<String> {
        let text = std::fs::read_to_string(self.output.path()).unwrap();
        text.lines().map(str::to_owned).collect()
    }

    /// Ends it as Ctrl-C does, so that it commits and leaves.
    fn leave(&mut self) {
        let id = self.child.id().to_string();
        let status = Command::new("kill").args(["-s", "INT", &id]).status();
        assert!(status.unwrap().success());
        wait_for_exit(&mut self.child, "the consumer");
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Waits until the group is stable and its members have so many partitions, the fewest first.
#[track_caller]
fn wait_for_shares(cluster: &Cluster, group: &str, shares: &[&str]) {
    let describe = |form: &str| {
        let args = ["--describe", "--group", group, form];
        lines_of(group)(&ours(cluster, "consumer-groups", &args))
    };
    let is_settled = || {
        let members = describe("--members");
        let mut found: Vec<_> = members
            .lines()
            .filter_map(|row| row.rsplit(' ').next())
            .collect();
        found.sort_unstable();
        (found == shares && describe("--state").contains("Stable")).then_some(())
    };
    assert!(
        poll(PATIENCE, is_settled).is_some(),
        "{}",
        describe("--members")
    );
}

#[test]
fn groups_of_both_kinds_are_shown_and_changed_alike() {
    for_each_shared_cluster(|cluster| {
        cluster.create_topic("cp-new", &[&[1, 2], &[2, 3], &[3, 1]], &[]);
        produce(cluster, "cp-new", &["a", "b", "c", "d", "e", "f"]);
        let groups = |args: &str| call(cluster, "consumer-groups", args);
        let read = "--topic cp-new --from-beginning --max-messages 6 --timeout-ms 120000";
        for member in [
            "--group cp-new-old".to_owned(),
            format!("--group cp-new {NEW}"),
        ] {
            let printed = ours(
                cluster,
                "console-consumer",
                &words(&format!("{read} {member}")),
            );
            assert_eq!(printed.lines().count(), 6, "{printed}");
        }
        let options =
            format!("--topic cp-new {NEW} --command-property group.remote.assignor=range");
        let mut new = Member::join(cluster, "cp-new", &options);
        wait_for_shares(cluster, "cp-new", &["3"]);
        let options = "--topic cp-new --command-property heartbeat.interval.ms=200";
        let mut classic = Member::join(cluster, "cp-new", options);
        wait_for_shares(cluster, "cp-new", &["1", "2"]);

        let own = || lines_of("cp-new");
        for (filter, listed) in [
            (
                "--type --state",
                "cp-new Consumer Stable\ncp-new-old Classic Empty",
            ),
            ("--type consumer", "cp-new Consumer"),
            ("--state assigning,reconciling,empty", "cp-new-old Empty"),
        ] {
            assert_eq!(
                groups(&format!("--list {filter}")).same_after(own()),
                listed
            );
        }
        let all = "cp-new Consumer consumer\ncp-new-old Classic consumer";
        for (filter, listed) in [
            ("", all),
            ("--consumer", all),
            (
                "--group-type CLASSIC --protocol consumer",
                "cp-new-old Classic consumer",
            ),
            ("--protocol connect", ""),
        ] {
            let both = call(cluster, "groups", &format!("--list {filter}"));
            assert_eq!(both.same_after(own()), listed);
        }
        let shared = call(cluster, "groups", "--list --share");
        assert_eq!(shared.same_after(own()), "");
        call(cluster, "groups", "--list --group-type other")
            .refused_with("must be a valid group type");
        call(cluster, "groups", "--consumer").refused_with("exactly one action: --list");

        let describe = |form: &str| groups(&format!("--describe --group cp-new {form}"));
        let members = describe("--members --verbose").same_lines().join("\n");
        assert!(members.contains("UPGRADED"), "{members}");
        let state = describe("--state --verbose").same();
        assert!(state.contains(" range "), "{state}");
        describe("--verbose").same();
        let reset = "--reset-offsets --group cp-new --all-topics --to-earliest --execute";
        assert!(
            groups(reset)
                .only_ours_fails()
                .same()
                .contains("is inactive")
        );
        assert!(
            groups("--delete --group cp-new")
                .only_ours_fails()
                .same()
                .contains("GroupNotEmptyException")
        );
        groups("--delete-offsets --group cp-new --topic cp-new")
            .only_ours_fails()
            .same();

        classic.leave();
        new.leave();
        assert_eq!([classic.printed(), new.printed()].concat(), [""; 0]);
        assert!(describe("--state --verbose").same().contains("Empty"));
        assert_eq!(groups(reset).same_lines().len(), 5);
        let args = format!("--topic cp-new --group cp-new --num-records 6 --timeout 120000 {NEW}");
        let report = ours(cluster, "consumer-perf-test", &words(&args));
        let row = report.lines().last().unwrap();
        assert_eq!(row.split(", ").nth(4), Some("6"), "{report}");
        let deleted = ours(
            cluster,
            "consumer-groups",
            &words("--delete --group cp-new"),
        );
        assert!(deleted.contains("was successful"), "{deleted}");
    });
}

#[test]
fn console_consumers_hand_partitions_over_without_a_record_twice() {
    for_each_shared_cluster(|cluster| {
        cluster.create_topic("cp-turns", &[&[1], &[2], &[3], &[1]], &[]);
        // Only giving a partition up and leaving commit.
        let options =
            format!("--include cp-turn. {NEW} --command-property auto.commit.interval.ms=3600000");
        let mut expected = Vec::new();
        let mut round = |name: &str, members: &[&Member]| {
            let keys: Vec<_> = (0..40).map(|index| format!("{name}{index}")).collect();
            produce(
                cluster,
                "cp-turns",
                &Vec::from_iter(keys.iter().map(String::as_str)),
            );
            expected.extend(keys.iter().map(|key| format!("value {key}")));
            expected.sort();
            let printed = poll(PATIENCE, || {
                let mut printed: Vec<_> =
                    members.iter().flat_map(|member| member.printed()).collect();
                printed.sort();
                (printed.len() >= expected.len()).then_some(printed)
            });
            assert_eq!(printed.as_ref(), Some(&expected));
        };
        let mut first = Member::join(cluster, "cp-turns", &options);
        round("a", &[&first]);
        let second = Member::join(cluster, "cp-turns", &options);
        wait_for_shares(cluster, "cp-turns", &["2", "2"]);
        round("b", &[&first, &second]);
        assert!(!second.printed().is_empty());
        first.leave();
        round("c", &[&first, &second]);
    });
}

#[test]
fn settings_of_groups_are_changed_and_shown_alike() {
    for_each_shared_cluster(|cluster| {
        let configs =
            |args: &str| call(cluster, "configs", &format!("--entity-type groups {args}"));
        let alter = |args: &str| configs(&format!("--entity-name cp-set-@ --alter {args}"));
        let wait_for = |count: usize| {
            for (broker, who) in (1..=3).flat_map(|broker| [(broker, "java"), (broker, "ours")]) {
                let bootstrap = cluster.bootstrap_of(&[broker]);
                let args =
                    format!("--bootstrap-server {bootstrap} --describe --group cp-set-via{who}");
                let is_there = || {
                    let shown = own_tools::run("configs", &words(&args), b"").unwrap().out;
                    (shown.matches("sensitive=").count() == count).then_some(())
                };
                poll(PATIENCE, is_there).expect("the broker has the change");
            }
        };
        alter("--add-config consumer.session.timeout.ms=050000,consumer.assignment.interval.ms=0")
            .same();
        wait_for(2);
        let shown = configs("--entity-name cp-set-@ --describe").same();
        assert!(
            shown.contains("DYNAMIC_GROUP_CONFIG:consumer.session.timeout.ms=50000"),
            "{shown}"
        );
        // Apache Kafka also lists the keys of share and Streams groups.
        let all =
            configs("--entity-name cp-set-@ --describe --all").same_after(lines_of("  consumer."));
        assert_eq!(all.lines().count(), 3, "{all}");
        let listed = ours(
            cluster,
            "configs",
            &words("--entity-type groups --describe"),
        );
        assert!(
            listed.contains("Dynamic configs for group cp-set-viaours are:"),
            "{listed}"
        );
        for (wrong, text) in [
            (
                "session.timeout.ms=60001",
                "consumer.session.timeout.ms must be in the range 45000 to 60000 inclusive.",
            ),
            (
                "heartbeat.interval.ms=0",
                "Invalid value 0 for configuration consumer.heartbeat.interval.ms: Value must be at least 1",
            ),
            (
                "assignment.interval.ms=soon",
                "Invalid value soon for configuration consumer.assignment.interval.ms: Not a number of type INT",
            ),
            ("nothing=1", "Unknown group config name: consumer.nothing"),
        ] {
            alter(&format!("--add-config consumer.{wrong}"))
                .refused_with(&format!("InvalidConfigurationException: {text}"));
        }
        alter("--delete-config consumer.session.timeout.ms,consumer.assignment.interval.ms").same();
        wait_for(0);
    });
}
