//! An application's latency while all three brokers scrub the logs that it writes to, and stored ones.

use anyhow::{Result, ensure};
use compat_tests::own_tools;

use super::{ApplicationLoad, P99, RATE, try_rate, with_application};
use crate::broker::Bench;
use crate::load::produce::{STORED_BATCH_BYTES, fill};
use crate::process::MIB;
use crate::report::{Figure, figure};
use crate::settings::Settings;

pub(crate) const P99_WITHOUT: &str = "p99 without a scrub";

/// The pace of each broker's scrub, which is that of 2.5 TB in a week.
const BYTES_PER_SECOND: f64 = 4.0 * MIB;
const STORED_BYTES: usize = 16 << 20;

pub(crate) fn run(
    bench: &mut Bench,
    settings: &Settings,
    load: ApplicationLoad,
) -> Result<Vec<Figure>> {
    let stored = bench.create_topic(3, &[])?;
    fill(&stored, STORED_BATCH_BYTES, settings.scaled(STORED_BYTES))?;
    let figures = with_application(bench, settings, load, |bench, application, _| {
        let mut measure =
            |bench: &Bench| try_rate(bench, application, settings.rate, settings.measured);
        set_interval(bench, 0)?;
        let (before, _) = measure(bench)?;
        let interval_ms = log_bytes(bench)? as f64 / BYTES_PER_SECOND * 1000.0;
        set_interval(bench, interval_ms as u64 + 1)?;
        let (during, measured) = measure(bench)?;
        set_interval(bench, 0)?;
        let (after, _) = measure(bench)?;
        let read = measured.used.disk_read_bytes / 3.0 / settings.measured.as_secs_f64();
        if read < BYTES_PER_SECOND / 2.0 {
            bench
                .doubts
                .push("the scrub read too little in a round".to_owned());
        }
        Ok(vec![
            figure(RATE, "records/s", f64::from(during.rate)),
            figure(P99, "ms", during.p99_ms),
            figure(P99_WITHOUT, "ms", before.p99_ms.midpoint(after.p99_ms)),
            figure("read by each broker", "MiB/s", read / MIB),
        ])
    })?;
    bench.delete_topics(&[stored])?;
    Ok(figures)
}

/// The size of one broker's segments.
fn log_bytes(bench: &mut Bench) -> Result<u64> {
    let mut bytes = 0;
    for folder in std::fs::read_dir(bench.cluster()?.data(1)?)? {
        let folder = folder?.path();
        for file in folder
            .is_dir()
            .then(|| std::fs::read_dir(folder))
            .transpose()?
            .into_iter()
            .flatten()
        {
            let file = file?;
            if file.path().extension().is_some_and(|it| it == "log") {
                bytes += file.metadata()?.len();
            }
        }
    }
    Ok(bytes)
}

fn set_interval(bench: &Bench, ms: u64) -> Result<()> {
    let args = format!(
        "--bootstrap-server {} --alter --broker-defaults --add-config log.scrub.interval.ms={ms}",
        bench.addresses[0]
    );
    let run = own_tools::run("configs", &Vec::from_iter(args.split(' ')), b"")?;
    ensure!(run.status == 0, "cannot set the interval: {}", run.err);
    Ok(())
}
