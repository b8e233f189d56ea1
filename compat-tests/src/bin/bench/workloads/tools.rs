//! What `highwater produce` and `highwater consume` cost beside kcat, with the same records and the same broker.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, BufWriter, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use compat_tests::highwater;

use super::real_clients::CODECS;
use crate::broker::Bench;
use crate::report::{Figure, figure};
use crate::settings::Settings;

const RECORDS: usize = 500_000;

/// The highest ratios to kcat among the codecs and `--json`, for producing and for consuming.
pub(crate) const CPU_RATIOS: [&str; 2] = ["produce CPU to kcat's", "consume CPU to kcat's"];
pub(crate) const MEMORY_RATIOS: [&str; 2] =
    ["produce memory to kcat's", "consume memory to kcat's"];

#[derive(Clone, Copy)]
struct Cost {
    cpu_seconds: f64,
    peak_mib: f64,
}

/// The costs of producing and of consuming, each for Highwater's command and for kcat.
type Costs = [[Cost; 2]; 2];

pub(crate) fn beside_kcat(
    bench: &mut Bench,
    settings: &Settings,
    partitions: usize,
) -> Result<Vec<Figure>> {
    let (folder, records) = (tempfile::tempdir()?, settings.scaled(RECORDS));
    write_orders(folder.path(), records)?;
    let (own, kcat) = (fs::canonicalize(highwater::binary()?)?, Path::new("kcat"));
    let mut cases: Vec<(&str, Costs)> = Vec::new();
    for case in CODECS.into_iter().chain(["json"]) {
        let (codec, input, [own_format, kcat_format]) = match case {
            "json" => ("none", "--json --key-field id -f values", ["--json", "-J"]),
            codec => (codec, "-K | -f keyed", ["", ""]),
        };
        let topics = [
            bench.create_topic(partitions, &[])?,
            bench.create_topic(partitions, &[])?,
        ];
        let [ours, theirs] = topics
            .each_ref()
            .map(|it| format!("-b {} -t {}", bench.addresses[0], it.name));
        let cost = |program: &Path, line: String, lines| cost(program, &line, folder.path(), lines);
        let producing = [
            cost(
                &own,
                format!("produce {ours} {input} -X compression.type={codec}"),
                0,
            )?,
            cost(kcat, format!("-P {theirs} -K | -l keyed -z {codec}"), 0)?,
        ];
        let stored = bench.count_records(&topics)?;
        ensure!(
            stored == 2 * records as i64,
            "{stored} of twice {records} are stored"
        );
        // Both read the same batches.
        let consuming = [
            cost(&own, format!("consume {theirs} -e {own_format}"), records)?,
            cost(kcat, format!("-C {theirs} -e -q {kcat_format}"), records)?,
        ];
        bench.delete_topics(&topics)?;
        cases.push((case, [producing, consuming]));
    }
    Ok([0, 1]
        .into_iter()
        .flat_map(|job| figures(&cases, job))
        .collect())
}

/// The figures of producing, which is `job` 0, or of consuming. The first case has no codec.
fn figures(cases: &[(&str, Costs)], job: usize) -> Vec<Figure> {
    let (name, plain) = (["produce", "consume"][job], cases[0].1[job]);
    let (mut figures, mut cpu_ratio, mut memory_ratio) = (Vec::new(), 0.0_f64, 0.0_f64);
    for (case, costs) in cases {
        let [ours, theirs] = costs[job];
        // The codec's own time is taken to be the smaller of what it adds to the two programs.
        let added = (ours.cpu_seconds - plain[0].cpu_seconds)
            .min(theirs.cpu_seconds - plain[1].cpu_seconds);
        let of_codec = if CODECS.contains(case) {
            added.max(0.0)
        } else {
            0.0
        };
        cpu_ratio = cpu_ratio.max((ours.cpu_seconds - of_codec) / (theirs.cpu_seconds - of_codec));
        memory_ratio = memory_ratio.max(ours.peak_mib / theirs.peak_mib);
        for (program, cost) in [(name, ours), (["kcat -P", "kcat -C"][job], theirs)] {
            figures.push(figure(
                format!("{program} CPU, {case}"),
                "ms",
                cost.cpu_seconds * 1e3,
            ));
            figures.push(figure(
                format!("{program} memory, {case}"),
                "MiB",
                cost.peak_mib,
            ));
        }
    }
    figures.push(figure(CPU_RATIOS[job], "×", cpu_ratio));
    figures.push(figure(MEMORY_RATIOS[job], "×", memory_ratio));
    figures
}

/// Writes the same JSON objects of about 170 bytes as the file `values`, and behind their keys as `keyed`.
fn write_orders(folder: &Path, count: usize) -> Result<()> {
    let create = |name| File::create(folder.join(name)).map(BufWriter::new);
    let (mut values, mut keyed) = (create("values")?, create("keyed")?);
    let mut random = fastrand::Rng::with_seed(1);
    for id in 0..count {
        let (customer, total, trace) = (random.u32(..100_000), random.u32(..1000), random.u64(..));
        let order = format!(
            r#"{{"id":{id},"customer":"customer-{customer}","status":"PAID","total":{total}.25,"trace":"{trace:016x}","items":[{{"sku":"tea","count":2}}],"note":"leave it at the door"}}"#
        );
        writeln!(values, "{order}")?;
        writeln!(keyed, "{id}|{order}")?;
    }
    values.flush()?;
    Ok(keyed.flush()?)
}

/// Runs a program that must print so many `lines`. GNU time starts it, because the peak memory of a child of this
/// process would be at least that of this process.
fn cost(program: &Path, arguments: &str, folder: &Path, lines: usize) -> Result<Cost> {
    let mut child = Command::new("time")
        .args(["-f", "%U %S %M", "-o", "cost"])
        .arg(program)
        .args(arguments.split_whitespace())
        .current_dir(folder)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(File::create(folder.join("errors"))?)
        .spawn()
        .context("cannot start GNU time")?;
    let mut output = BufReader::with_capacity(1 << 16, child.stdout.take().context("no output")?);
    let mut printed = 0;
    while output.skip_until(b'\n')? > 0 {
        printed += 1;
    }
    ensure!(
        child.wait()?.success() && printed == lines,
        "{} {arguments} printed {printed} of {lines} lines: {}",
        program.display(),
        fs::read_to_string(folder.join("errors"))?
    );
    let text = fs::read_to_string(folder.join("cost"))?;
    let mut numbers = text.split_whitespace();
    let mut next = || -> Result<f64> { Ok(numbers.next().context("too few figures")?.parse()?) };
    Ok(Cost {
        cpu_seconds: next()? + next()?,
        peak_mib: next()? / 1024.0,
    })
}
