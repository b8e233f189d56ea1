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

    /// The ratio of that row. It has to be worth quoting: the ranges of the two brokers are apart.
    fn ratio(&self, name: &str, below: usize) -> f64 {
        let range = |column| match numbers(self.cell(name, below, column))[..] {
            [_median, least, most] => least..=most,
            _ => panic!("no range {below} rows below {name}"),
        };
        let (ours, kafka) = (range(HIGHWATER), range(KAFKA));
        let are_apart = ours.end() < kafka.start() || kafka.end() < ours.start();
        assert!(are_apart, "{name}: {ours:?} overlaps {kafka:?}");
        self.value(name, below, RATIO)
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

const APPLICATIONS: [&str; 2] = ["`application-java`", "`application-librdkafka`"];

/// Less CPU time with both clients, and the higher rate with librdkafka.
fn application() -> String {
    let table = Section::of(BENCHMARKS, "An application");
    let needs_less = APPLICATIONS.iter().all(|name| table.ratio(name, 2) < 1.0);
    assert!(needs_less, "Apache Kafka needs less CPU time");
    let is_higher = table.ratio("`application-librdkafka`", 3) > 1.0;
    assert!(is_higher, "Apache Kafka holds a higher rate");
    "needs less CPU time, and with librdkafka holds a higher rate".to_owned()
}

fn failover() -> String {
    let table = Section::of(BENCHMARKS, "Failover");
    let seconds = |below| {
        [HIGHWATER, KAFKA].map(|column| table.value("`client-fail-over`", below, column) / 1000.0)
    };
    let ([ours, kafka], [ours_as_controller, kafka_as_controller]) = (seconds(3), seconds(5));
    format!(
        "consumer {ours:.1} s late, and with Kafka {kafka:.0} s; if that broker was also the active controller, \
         {ours_as_controller:.1} s and {kafka_as_controller:.0} s"
    )
}

#[test]
fn the_readme_has_only_performance_figures_that_were_measured() {
    let claims = [application(), failover()];
    let Section(mut text) = Section::of("README.md", "Performance");
    assert_has(&text, &claims);

    let names = ["Kafka 4.4.0", "kill -9"];
    for checked in claims.iter().map(String::as_str).chain(names) {
        text = text.replace(checked, "");
    }
    let unchecked = numbers(&text);
    assert!(unchecked.is_empty(), "no table is named for {unchecked:?}");
}

#[test]
fn the_readme_has_the_measured_startup_times() {
    let broker = Section::of(BENCHMARKS, "Startup and size");
    let ours = broker.value("`ready-empty`", 1, HIGHWATER);
    let kafka = broker.value("`ready-empty`", 1, KAFKA) / 1000.0;
    let claims = [
        format!("starts in {ours:.0} ms"),
        format!("Apache Kafka takes {kafka:.1} s"),
    ];
    assert_has(&read("README.md"), &claims);
}

#[test]
fn the_readme_has_the_measured_resident_memory() {
    const RESIDENT: usize = 1;
    let table = Section::of(TEST_BROKERS, "Idle memory");
    let [ours, kafka] = ["Highwater", "Apache Kafka"].map(|name| table.value(name, 0, RESIDENT));
    let claims = [
        format!("idles in {ours:.0} MiB"),
        format!(" s and {kafka:.0} MiB"),
    ];
    assert_has(&read("README.md"), &claims);
}
