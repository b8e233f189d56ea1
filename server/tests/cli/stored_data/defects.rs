//! Logs that an earlier release has left with defects open, and become whole where a copy exists.

use test_kit::wait::until_ok;

use super::{Three, tool, unpack, wait_until_in_sync};
use crate::child::Running;

/// The files that broker 3 has to get rid of.
const STATE_FILES: [&str; 4] = [
    "headless-0/holes",
    "headless-0/00000000000000000000.lost",
    "short-0/incomplete",
    "copying-0/outdated-log",
];

#[test]
fn each_log_gets_back_what_a_replica_or_the_journal_has() {
    let dir = unpack("defects-54aac0b.tar.gz");
    let three = Three::new(&dir);
    let left = || {
        let is_there = |file: &&str| three.log_dirs[2].join(file).exists();
        Vec::from_iter(STATE_FILES.into_iter().filter(is_there))
    };
    assert_eq!(left(), STATE_FILES);
    let _running = Running::start_all([0, 1, 2].map(|node| three.command(node)));
    let broker = three.layout.broker(1);
    wait_until_in_sync(broker);
    until_ok("broker 3 has whole logs", || {
        let left = left();
        left.is_empty().then_some(()).ok_or(format!("{left:?}"))
    });
    tool(broker, "replicas --verify");
    for (topic, values) in [
        ("headless", "a b c"),
        ("short", "a b c"),
        ("journaled", "a b c"),
        ("holed", "first last"),
        ("restored", "first committed between last"),
    ] {
        let printed = tool(broker, &format!("consume -t {topic} -o beginning -e"));
        let printed = Vec::from_iter(printed.lines()).join(" ");
        assert_eq!(printed, values, "{topic}");
    }
}
