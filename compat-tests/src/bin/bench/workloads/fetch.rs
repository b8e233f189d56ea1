//! Fetching from the page cache and from disk. What the broker really read from disk shows which it was.

use anyhow::Result;

use super::produce::{self, BYSTANDER_RATE};
use crate::broker::Bench;
use crate::load::fetch::{self, Passes};
use crate::load::produce::{ProduceLoad, STORED_BATCH_BYTES, fill};
use crate::load::{Length, Measured, Topic, paced, run_window};
use crate::page_cache;
use crate::process::{MIB, maps_segment_of};
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

const COLD_PARTITIONS: usize = 6;

fn stored_bytes(partitions: usize) -> usize {
    // Read once from disk, it has to last for a second or two.
    if partitions == COLD_PARTITIONS {
        3 << 30
    } else {
        512 << 20
    }
}

/// A filled topic, kept from round to round.
fn stored(bench: &mut Bench, settings: &Settings, partitions: usize) -> Result<Topic> {
    if let Some(topic) = bench
        .kept
        .as_ref()
        .filter(|topic| topic.partitions == partitions)
    {
        return Ok(topic.clone());
    }
    bench.delete_kept()?;
    let topic = bench.create_topic(partitions, &[])?;
    fill(
        &topic,
        STORED_BATCH_BYTES,
        settings.scaled(stored_bytes(partitions)),
    )?;
    page_cache::settle()?;
    Ok(bench.kept.insert(topic).clone())
}

fn warmed(bench: &mut Bench, settings: &Settings, partitions: usize) -> Result<Topic> {
    let topic = stored(bench, settings, partitions)?;
    let name = format!("fetches of {partitions} partitions");
    warm_up(bench, &name, settings.warm_up, |bench, length| {
        run_window(
            length,
            fetch::threads(&topic, Passes::Many)?,
            &bench.pids()?,
        )
    })?;
    Ok(topic)
}

pub(crate) fn from_cache(
    bench: &mut Bench,
    settings: &Settings,
    partitions: usize,
) -> Result<Vec<Figure>> {
    let topic = warmed(bench, settings, partitions)?;
    // The machine may have taken idle pages out of the cache since the last round.
    for thread in fetch::threads(&topic, Passes::One)? {
        run_window(Length::UNTIL_DONE, vec![thread], &[])?;
    }
    page_cache::settle()?;
    let threads = fetch::threads(&topic, Passes::Many)?;
    let mut measured = run_window(settings.length(), threads, &bench.pids()?)?;
    if disk_share(&measured) > 0.001 {
        let read = measured.used.disk_read_bytes / MIB;
        bench
            .doubts
            .push(format!("not warm: {read:.1} MiB came from disk"));
    }
    Ok(figures(&mut measured))
}

pub(crate) fn from_disk(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let topic = evicted(bench, settings)?;
    let threads = fetch::threads(&topic, Passes::One)?;
    let mut measured = run_window(Length::UNTIL_DONE, threads, &bench.pids()?)?;
    check_cold(bench, disk_share(&measured));
    Ok(figures(&mut measured))
}

/// 1 KB batches, one each millisecond, timed alone and again while old data is read.
pub(crate) fn beside_producer(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    produce::warm(bench, settings, ProduceLoad::new(1 << 10, 1, 1))?;
    let live = bench.create_topic(1, &[])?;
    let old = evicted(bench, settings)?;
    let producer = || paced::threads(&live, 1 << 10, BYSTANDER_RATE);
    let alone = run_window(settings.length(), producer()?, &[])?;
    let mut threads = producer()?;
    threads.extend(fetch::threads(&old, Passes::One)?);
    let mut measured = run_window(Length::UNTIL_DONE, threads, &bench.pids()?)?;
    bench.delete_topics(&[live])?;
    check_cold(bench, disk_share(&measured));
    let mut figures = figures(&mut measured);
    figures.extend(alone.samples.all_paced().figures("produce alone "));
    figures.extend(measured.samples.all_paced().figures("produce beside it "));
    Ok(figures)
}

fn evicted(bench: &mut Bench, settings: &Settings) -> Result<Topic> {
    let mut topic = warmed(bench, settings, COLD_PARTITIONS)?;
    // Mapped pages cannot be evicted, and a broker maps only what was fetched.
    if maps_segment_of(&bench.pids()?, &topic.name)? {
        bench.delete_kept()?;
        topic = stored(bench, settings, COLD_PARTITIONS)?;
    }
    page_cache::settle()?;
    for partition in 0..topic.partitions {
        page_cache::evict(&bench.partition_dir(&topic, partition)?)?;
    }
    Ok(topic)
}

fn disk_share(measured: &Measured) -> f64 {
    measured.used.disk_read_bytes / measured.samples.bytes as f64
}

pub(super) fn check_cold(bench: &mut Bench, disk_share: f64) {
    if disk_share < 0.95 {
        bench.doubts.push(format!(
            "only {:.0} % of the data came from disk",
            disk_share * 100.0
        ));
    }
}

fn figures(measured: &mut Measured) -> Vec<Figure> {
    let mut figures = measured.figures();
    figures.push(figure("read from disk", "share", disk_share(measured)));
    figures
}
