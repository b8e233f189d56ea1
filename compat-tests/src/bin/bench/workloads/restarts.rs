//! What takes a restart to see: many partitions, a crash, recovery from a cold disk.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::fetch::check_cold;
use crate::broker::Bench;
use crate::load::Topic;
use crate::load::produce::{STORED_BATCH_BYTES, fill};
use crate::page_cache::{self, files_in};
use crate::report::{Figure, figure};
use crate::settings::Settings;

pub(crate) fn partitions(
    bench: &mut Bench,
    settings: &Settings,
    count: usize,
) -> Result<Vec<Figure>> {
    let count = settings.scaled(count);
    let memory_at_rest = |bench: &Bench| {
        std::thread::sleep(Duration::from_secs(1));
        bench.used().map(|used| used.memory_mib)
    };
    let memory_before = memory_at_rest(bench)?;
    let began = Instant::now();
    let topics = bench.create_topics(count, 1000)?;
    let created = began.elapsed();
    let memory = memory_at_rest(bench)?;
    let stopped = bench.stop()?;
    let ready = bench.start_again(&topics)?;
    Ok(vec![
        figure("create", "s", created.as_secs_f64()),
        figure("memory, all", "MiB", memory),
        figure(
            "memory a partition",
            "KiB",
            (memory - memory_before) * 1024.0 / count as f64,
        ),
        figure("clean stop", "s", stopped.as_secs_f64()),
        figure(
            "ready after a clean stop",
            "ms",
            ready.as_secs_f64() * 1000.0,
        ),
        figure("memory after the restart", "MiB", memory_at_rest(bench)?),
    ])
}

/// Most of the data lies in rolled segments, and the recovery point has had time to follow them.
pub(crate) fn ready_after_kill(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    kill_twice(
        bench,
        settings,
        &[("segment.bytes", "67108864")],
        Duration::from_secs(2),
    )
}

/// Segments of the default size, and the kill follows the last acknowledgement.
pub(crate) fn ready_after_kill_at_once(
    bench: &mut Bench,
    settings: &Settings,
) -> Result<Vec<Figure>> {
    kill_twice(bench, settings, &[], Duration::ZERO)
}

fn kill_twice(
    bench: &mut Bench,
    settings: &Settings,
    config: &[(&str, &str)],
    pause: Duration,
) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (name, mib) in [("ready, 0.5 GiB", 512), ("ready, 4.5 GiB", 4608)] {
        let topic = bench.create_topic(4, config)?;
        page_cache::settle()?;
        let records = fill(&topic, STORED_BATCH_BYTES, settings.scaled(mib << 20))?;
        std::thread::sleep(pause);
        bench.broker()?.kill()?;
        figures.push(figure(name, "ms", recover_ms(bench, topic, records)?));
    }
    Ok(figures)
}

/// Starts the broker; it is ready when it has all records that it acknowledged.
fn recover_ms(bench: &mut Bench, topic: Topic, records: i64) -> Result<f64> {
    let topics = [topic];
    let ready = bench.start_again(&topics)?;
    let found = bench.count_records(&topics)?;
    ensure!(
        found == records,
        "{found} of {records} records are there after the start"
    );
    Ok(ready.as_secs_f64() * 1000.0)
}

/// Recovery of a whole log that is not in the page cache, against reading its files as `cat` does.
pub(crate) fn cold_scan(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let bytes = settings.scaled(1 << 30);
    let topic = bench.create_topic(1, &[])?;
    let records = fill(&topic, STORED_BATCH_BYTES, bytes)?;
    let dir = bench.partition_dir(&topic, 0)?;
    bench.broker()?.kill()?;
    // All that could tell how far the log was checked.
    remove_files_except(
        bench.broker()?.log_dir(),
        &["meta.properties", "bootstrap.checkpoint"],
    )?;
    remove_files_except(
        &dir,
        &[
            ".log",
            "index",
            "partition.metadata",
            "leader-epoch-checkpoint",
        ],
    )?;
    page_cache::settle()?;
    // Under a virtual disk lies the host's cache: neither side is to be the first that reads.
    read_cold_ms(&dir)?;
    let plain = read_cold_ms(&dir)?;
    page_cache::evict(&dir)?;
    let recovery = recover_ms(bench, topic, records)?;
    let disk_share = bench.used()?.disk_read_bytes / bytes as f64;
    check_cold(bench, disk_share);
    Ok(vec![
        figure("plain reading", "ms", plain),
        figure("start with recovery", "ms", recovery),
        figure("read from disk", "share", disk_share),
    ])
}

fn remove_files_except(dir: &Path, endings: &[&str]) -> Result<()> {
    for path in files_in(dir)? {
        if !endings
            .iter()
            .any(|ending| path.to_string_lossy().ends_with(ending))
        {
            fs::remove_file(path)?;
        }
    }
    Ok(())
}

fn read_cold_ms(dir: &Path) -> Result<f64> {
    page_cache::evict(dir)?;
    let mut buffer = vec![0; 128 << 10];
    let began = Instant::now();
    for path in files_in(dir)? {
        if path.extension().is_some_and(|extension| extension == "log") {
            let mut file = File::open(path)?;
            while file.read(&mut buffer)? > 0 {}
        }
    }
    Ok(began.elapsed().as_secs_f64() * 1000.0)
}
