//! The README's figures are those of the tables that it summarises.
//!
//! Each claim is built from the measured values, rounded as the README rounds them, and has to be in the README. Values
//! are found by heading, first cell and position, so the text around them can change.

use regex::Regex;

use crate::read;

const BENCHMARKS: &str = "docs/benchmarks.md";
const TEST_BROKERS: &str = "examples/other-brokers/README.md";

/// The columns of a table that compares the two brokers.
const HIGHWATER: usize = 2;
const KAFKA: usize = 3;
const RATIO: usize = 4;

/// The text below a second-level heading.
struct Section(String);

impl Section {
    fn of(page: &str, heading: &str) -> Self {
        let text = read(page);
        let mut sections = text.split("\n## ");
        let found = sections.find_map(|it| it.strip_prefix(heading)?.strip_prefix('\n'));
        let found = found.unwrap_or_else(|| panic!("{page} has no section {heading}"));
        Self(found.to_owned())
    }

    /// A cell of the row that is `below` rows under the first row whose first cell begins with `name`.
    fn cell(&self, name: &str, below: usize, column: usize) -> &str {
        let rows = self.0.lines().filter_map(|line| line.strip_prefix('|'));
        let mut rows = rows.skip_while(|row| !row.trim_start().starts_with(name));
        let cell = rows.nth(below).and_then(|row| row.split('|').nth(column));
        cell.unwrap_or_else(|| panic!("no column {column}, {below} rows below {name}"))
    }

    /// The first number of that cell, which is the median where a range follows.
    fn value(&self, name: &str, below: usize, column: usize) -> f64 {
        numbers(self.cell(name, below, column))[0]
    }
}

fn numbers(text: &str) -> Vec<f64> {
    let number = Regex::new(r"[0-9][0-9,]*(\.[0-9]+)?").unwrap();
    let found = number.find_iter(text);
    found
        .map(|it| it.as_str().replace(',', "").parse().unwrap())
        .collect()
}

fn assert_has(text: &str, claims: &[String]) {
    let missing: Vec<_> = claims.iter().filter(|it| !text.contains(*it)).collect();
    assert!(
        missing.is_empty(),
        "by the tables, README.md should say {missing:#?}"
    );
}

fn perf_tool() -> [String; 2] {
    let table = Section::of(BENCHMARKS, "Real clients");
    let ratios =
        |row| ["`perf-uncompressed`", "`perf-lz4`"].map(|name| table.value(name, row, RATIO));
    let ([plain, lz4], [plain_cpu, lz4_cpu]) = (ratios(0), ratios(2));
    [
        format!("{:.2} to {:.2} times", plain.min(lz4), plain.max(lz4)),
        format!("{:.0} % less CPU", 100.0 * (1.0 - plain_cpu.max(lz4_cpu))),
    ]
}

fn slowest_clients() -> String {
    let table = Section::of(BENCHMARKS, "Real clients");
    let names = [
        "`perf-uncompressed`",
        "`perf-lz4`",
        "`kcat-uncompressed`",
        "`kcat-lz4`",
    ];
    let [produced, consumed] = [0, 1].map(|row| {
        let ratios = names.map(|name| table.value(name, row, RATIO));
        ratios.into_iter().fold(f64::INFINITY, f64::min)
    });
    format!("produce at {produced:.2} times and consume at {consumed:.2} times")
}

fn release_build() -> String {
    const RELEASE: usize = 2;
    const TRAINED: usize = 4;
    let table = Section::of(BENCHMARKS, "Build");
    let names = [
        "`perf-uncompressed`",
        "`slow-producers`",
        "`cluster-produce-1k`",
    ];
    let ratios = names.map(|it| table.value(it, 0, RELEASE) / table.value(it, 0, TRAINED));
    let mut percents = ratios.map(|ratio| 100.0 * (ratio - 1.0));
    percents.sort_by(f64::total_cmp);
    let [least, _, most] = percents;
    format!("{least:.0} to {most:.0} % more CPU time")
}

fn saturated_broker() -> [String; 4] {
    let table = Section::of(BENCHMARKS, "One broker");
    let [small, small_p999] = [0, 1].map(|row| table.value("`produce-1k`", row, RATIO));
    let [large, large_p999] = [0, 1].map(|row| table.value("`produce-64k-sustained`", row, RATIO));
    let cluster_p999 =
        Section::of(BENCHMARKS, "Three brokers").value("`cluster-produce-64k`", 1, RATIO);
    let worst_p999 = small_p999.max(large_p999).max(cluster_p999);
    let [from_disk_rate, from_disk_cpu] =
        [0, 3].map(|row| table.value("`fetch-6-disk`", row, RATIO));
    [
        format!("{small:.0} times as many small produce requests"),
        format!("produce requests is up to {worst_p999:.1} times"),
        format!("{large:.1} times the sustained throughput"),
        format!(
            "from disk reaches {from_disk_rate:.2} times Kafka's rate, and takes {from_disk_cpu:.1} times"
        ),
    ]
}

fn failover() -> String {
    let table = Section::of(BENCHMARKS, "Failover");
    let seconds = |row, column| table.value("`client-fail-over`", row, column) / 1000.0;
    let (ours, kafka) = (seconds(3, HIGHWATER), seconds(3, KAFKA));
    let controller = seconds(5, HIGHWATER);
    format!(
        "consumer {ours:.1} s late, and with Kafka {kafka:.0} s. If that node was also the active controller, \
         Highwater needs {controller:.1} s"
    )
}

fn commit_latency() -> String {
    let ratio = Section::of(BENCHMARKS, "TLS and transactions").value("`transactions-", 1, RATIO);
    format!("#tls-and-transactions) is {ratio:.1} times")
}

fn delete_records() -> String {
    let table = Section::of(BENCHMARKS, "Startup and size");
    let [ours, kafka] = [HIGHWATER, KAFKA].map(|column| table.value("`delete-records-", 0, column));
    format!("DeleteRecords writes {:.0} times", ours / kafka)
}

#[test]
fn the_readme_has_only_performance_figures_that_were_measured() {
    let mut claims = vec![failover(), commit_latency(), delete_records()];
    claims.extend([slowest_clients(), release_build()]);
    claims.extend(perf_tool());
    claims.extend(saturated_broker());
    let Section(mut text) = Section::of("README.md", "Performance");
    assert_has(&text, &claims);

    let names = ["Kafka 4.4.0", "kill -9", "p99 ", "p999 "];
    for checked in claims.iter().map(String::as_str).chain(names) {
        text = text.replace(checked, "");
    }
    let unchecked = numbers(&text);
    assert!(unchecked.is_empty(), "no table is named for {unchecked:?}");
}

#[test]
fn the_readme_has_the_measured_startup_times() {
    const UNTIL_IT_SERVES: usize = 2;
    let broker = Section::of(BENCHMARKS, "Startup and size");
    let ours = broker.value("`ready-empty`", 1, HIGHWATER);
    let kafka = broker.value("`ready-empty`", 1, KAFKA) / 1000.0;
    let test_brokers = Section::of(TEST_BROKERS, "Start times");
    let three = test_brokers.value("Highwater", 1, UNTIL_IT_SERVES);
    let fake = test_brokers.value("kfake", 0, UNTIL_IT_SERVES);
    let claims = [
        format!("starts in {ours:.0} ms"),
        format!("Three brokers start in {three:.0} ms"),
        format!("| {ours:.0} ms | {kafka:.1} s | not measured | {fake:.1} ms"),
    ];
    assert_has(&read("README.md"), &claims);
}

#[test]
fn the_readme_has_the_measured_build_times() {
    let table = Section::of(BENCHMARKS, "Build");
    let commands = ["`cargo run`", "`cargo test`"];
    let [run, test] = commands.map(|command| table.value(command, 0, 1));
    let claims = [
        format!("the first build takes {run} minutes"),
        format!("takes another {test} minutes"),
    ];
    assert_has(&read("README.md"), &claims);
}

#[test]
fn the_readme_has_the_measured_resident_memory() {
    const RESIDENT: usize = 1;
    let table = Section::of(TEST_BROKERS, "Idle memory");
    let [ours, kafka] = ["Highwater", "Apache Kafka"].map(|name| table.value(name, 0, RESIDENT));
    let claims = [format!("| {ours:.0} MiB | {kafka:.0} MiB |")];
    assert_has(&read("README.md"), &claims);
}
