//! Threads that register new schemas while a test injects faults, and the comparison of their results with the topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use compat_tests::cluster::Cluster;
use compat_tests::process::eventually;
use compat_tests::raw::{batch_ranges, code};
use kafka_protocol::records::RecordBatchDecoder;
use serde::Deserialize;
use serde_json::Value;

use super::support::{BROKERS, LISTENERS, Registry, TOPIC, labelled, labelled_text, registration};
use crate::support::fetch;

/// What an answer and a record of the topic have in common.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(super) struct Version {
    id: usize,
    subject: String,
    version: usize,
    schema: String,
}

/// Registers schemas through one broker until it is finished or dropped.
pub(super) struct Writer {
    pub(super) broker: i32,
    progress: mpsc::Receiver<()>,
    is_stopped: Arc<AtomicBool>,
    thread: Option<JoinHandle<Vec<Version>>>,
}

impl Writer {
    /// Writers need different names. They share their subjects, so they compete for version numbers as well as ids.
    pub(super) fn start(cluster: &Cluster, broker: i32, name: usize, pause: Duration) -> Self {
        let registry = Registry::of(cluster, broker);
        let (report, progress) = mpsc::channel();
        let is_stopped = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&is_stopped);
        let thread = thread::spawn(move || {
            let mut acknowledged = Vec::new();
            for number in (0..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                let subject = format!("shared-{}", number / 50);
                if let Some(version) = try_register(registry, &subject, &format!("{name}-{number}"))
                {
                    acknowledged.push(version);
                    report.send(()).ok();
                }
                thread::sleep(pause);
            }
            acknowledged
        });
        Self {
            broker,
            progress,
            is_stopped,
            thread: Some(thread),
        }
    }

    /// Waits until three more schemas are acknowledged.
    #[track_caller]
    pub(super) fn wait_for_progress(&self) {
        self.progress.try_iter().for_each(drop);
        for _ in 0..3 {
            let outcome = self.progress.recv_timeout(Cluster::PATIENCE);
            assert_eq!(outcome, Ok(()), "a write through broker {}", self.broker);
        }
    }

    /// Returns the acknowledged versions.
    pub(super) fn finish(mut self) -> Vec<Version> {
        self.is_stopped.store(true, Ordering::Relaxed);
        self.thread.take().unwrap().join().unwrap()
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }
}

/// `None` if the outcome is unknown: the connection failed, or the registry reported a server error.
fn try_register(registry: Registry, subject: &str, label: &str) -> Option<Version> {
    let response = registry
        .try_connect()
        .ok()?
        .call(&registration(subject), &labelled(label));
    let response = response.ok().filter(|response| response.status != 500)?;
    let version = Version::deserialize(response.json().unwrap()).unwrap();
    assert_eq!(version.schema, labelled_text(label));
    Some(version)
}

/// The keys and values in one broker's replica of the topic, up to its high watermark. A tombstone's value is null.
pub(super) fn records(cluster: &Cluster, id: i32) -> Vec<[Value; 2]> {
    let mut connection = cluster.connect(id).unwrap();
    let (mut records, mut offset) = (Vec::new(), 0);
    loop {
        let data = fetch(&mut connection, TOPIC, offset);
        assert_eq!(data.error_code, code::NONE);
        if offset >= data.high_watermark {
            return records;
        }
        let mut bytes = data.records.unwrap();
        for (_, last_offset) in batch_ranges(&bytes) {
            let batch = RecordBatchDecoder::decode(&mut bytes).unwrap();
            records.extend(batch.records.into_iter().map(|record| {
                [record.key, record.value].map(|field| {
                    field.map_or(Value::Null, |it| serde_json::from_slice(&it).unwrap())
                })
            }));
            offset = last_offset + 1;
        }
    }
}

pub(super) fn served(registry: Registry) -> BTreeSet<Version> {
    serde_json::from_value(registry.get("/schemas?deleted=true")).unwrap()
}

/// Checks a topic that has seen neither deletes nor compaction. A write that lost a race would repeat an id or a version,
/// and a write that was retried blindly would repeat a schema.
pub(super) fn assert_consistent(cluster: &Cluster, acknowledged: &[Version]) {
    let mut stored = Vec::new();
    // A write whose outcome was unknown may still arrive.
    eventually(
        Cluster::PATIENCE,
        "every registry serves what the topic holds",
        || {
            let schemas = records(cluster, 1)
                .into_iter()
                .filter(|[key, _]| key["keytype"] == "SCHEMA");
            stored = schemas
                .map(|[_, value]| Version::deserialize(value).unwrap())
                .collect();
            assert_no_loser(&stored);
            let mut brokers = BROKERS
                .into_iter()
                .filter(|id| cluster.node(*id).unwrap().property(LISTENERS) != Some(""));
            brokers
                .all(|id| served(Registry::of(cluster, id)).iter().eq(&stored))
                .then_some(())
        },
    );
    for version in acknowledged {
        assert_eq!(stored.get(version.id - 1), Some(version));
    }
}

fn assert_no_loser(stored: &[Version]) {
    let (mut latest, mut texts) = (BTreeMap::new(), BTreeSet::new());
    for (id, entry) in (1..).zip(stored) {
        let previous = latest.insert(&entry.subject, entry.version).unwrap_or(0);
        assert_eq!((entry.id, entry.version), (id, previous + 1), "{entry:?}");
        assert!(texts.insert(&entry.schema), "stored twice: {entry:?}");
    }
}
