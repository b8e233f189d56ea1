//! Reading the page of a node.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use compat_tests::cluster::Cluster;
use compat_tests::http;
use compat_tests::process::{eventually, poll};

/// The gauge of all that waits for records: fetches, and share partitions for as long as any of their tasks runs.
pub(crate) const WAITING: &str = "kafka_server_delayedoperationpurgatory_purgatorysize";

/// The body of the answer to a GET on a port of this machine.
pub(crate) fn get(port: u16, path: &str) -> Result<String> {
    let response = http::get(("127.0.0.1", port), path)?;
    ensure!(response.status == 200, "{response:?}");
    Ok(response.body)
}

/// The values of one scrape, by the name and labels as they are written.
#[derive(Debug)]
pub(crate) struct Page(BTreeMap<String, f64>);

impl Page {
    /// Scrapes a node. No family and no series may come twice.
    pub(crate) fn of(port: u16) -> Self {
        let text = eventually(Cluster::PATIENCE, "a scrape", || get(port, "/metrics").ok());
        let (mut families, mut values) = (BTreeSet::new(), BTreeMap::new());
        for line in text.lines() {
            let (series, value) = line.rsplit_once(' ').unwrap();
            if line.starts_with("# TYPE ") {
                assert!(families.insert(series), "twice: {line}");
            } else if !line.starts_with('#') {
                let before = values.insert(series.to_owned(), value.parse().unwrap());
                assert_eq!(before, None, "twice: {line}");
            }
        }
        Page(values)
    }

    /// The values of the series of this name that have all the labels, which are written `key="value"`.
    pub(super) fn all(&self, name: &str, labels: &[&str]) -> Vec<f64> {
        let is_meant = |series: &str| {
            series.split('{').next() == Some(name)
                && labels.iter().all(|label| series.contains(label))
        };
        let meant = self.0.iter().filter(|(series, _)| is_meant(series));
        meant.map(|(_, value)| *value).collect()
    }

    /// The value of the only such series.
    #[track_caller]
    pub(crate) fn one(&self, name: &str, labels: &[&str]) -> f64 {
        let all = self.all(name, labels);
        assert_eq!(all.len(), 1, "{name} {labels:?}: {all:?}");
        all[0]
    }

    /// The names and labels of all series.
    pub(super) fn series(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }
}

/// Waits until the nodes together have such series with just these values, in rising order.
#[track_caller]
pub(crate) fn expect(ports: &[u16], name: &str, labels: &[&str], expected: &[f64]) {
    let mut found = Vec::new();
    poll(Cluster::PATIENCE, || {
        found = Vec::from_iter(
            ports
                .iter()
                .flat_map(|port| Page::of(*port).all(name, labels)),
        );
        found.sort_by(f64::total_cmp);
        (found == expected).then_some(())
    });
    assert_eq!(found, expected, "{name} {labels:?}");
}
