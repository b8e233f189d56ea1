//! Writes a huge, valid log that takes little room: most of its records are zeros, which are holes in the files.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use anyhow::Result;
use compat_tests::raw::{Batch, Record};

const HOLLOW_BYTES: usize = 8 << 20;
/// All of a hollow batch that is not zero lies in so many bytes at its start.
const HOLLOW_HEAD_BYTES: usize = 128;
/// A segment, of nearly 1 GiB, has so many hollow batches and then so many small ones.
const HOLLOW_BATCHES: i64 = 127;
const SMALL_BATCHES: i64 = 1000;
const INDEX_INTERVAL_BYTES: u32 = 4096;

/// Fills the empty partition 0 of a stopped broker with at least `bytes`, as if it had written them itself. Gives the
/// offsets of the copies of `small`, whose timestamps are its own plus their offset.
pub(crate) fn write(log_dir: &Path, topic: &str, bytes: usize, small: &Batch) -> Result<Vec<i64>> {
    let dir = log_dir.join(format!("{topic}-0"));
    let mut offsets = Vec::new();
    let mut end_offset = 0;
    for _ in 0..bytes.div_ceil(HOLLOW_BATCHES as usize * HOLLOW_BYTES) {
        write_segment(&dir, end_offset, small)?;
        end_offset += HOLLOW_BATCHES + SMALL_BATCHES;
        offsets.extend(end_offset - SMALL_BATCHES..end_offset);
    }
    for extension in ["log", "index", "timeindex"] {
        File::create(path(&dir, end_offset, extension))?;
    }
    // Version, checksum, no producers.
    let snapshot = [&[0, 1][..], &crc32c::crc32c(&[0; 4]).to_be_bytes(), &[0; 4]].concat();
    fs::write(path(&dir, end_offset, "snapshot"), snapshot)?;
    fs::write(dir.join("leader-epoch-checkpoint"), "0\n1\n0 0\n")?;
    for name in [
        "recovery-point-offset-checkpoint",
        "replication-offset-checkpoint",
    ] {
        set_checkpoint(&log_dir.join(name), topic, end_offset)?;
    }
    Ok(offsets)
}

fn path(dir: &Path, base_offset: i64, extension: &str) -> PathBuf {
    dir.join(format!("{base_offset:020}.{extension}"))
}

fn write_segment(dir: &Path, base_offset: i64, small: &Batch) -> Result<()> {
    let first_time = small.base_timestamp + base_offset;
    let zeros = Record {
        value: Some(vec![0; HOLLOW_BYTES]),
        ..Record::default()
    };
    let hollow = Batch::of(vec![zeros]).at(first_time, &[]).encode();
    let log = File::create(path(dir, base_offset, "log"))?;
    let (mut index, mut time_index) = (Vec::new(), Vec::new());
    let mut add_time = |relative: i64| {
        time_index.extend((first_time + relative).to_be_bytes());
        time_index.extend((relative as u32).to_be_bytes());
    };
    // The hollow batches share a timestamp, and so their checksum.
    add_time(0);
    let (mut position, mut indexed) = (0_u32, 0);
    let last = HOLLOW_BATCHES + SMALL_BATCHES - 1;
    for relative in 0..=last {
        let is_hollow = relative < HOLLOW_BATCHES;
        let (size, mut written) = if is_hollow {
            (hollow.len(), hollow[..HOLLOW_HEAD_BYTES].to_vec())
        } else {
            let batch = small.clone().at(first_time + relative, &[]).encode();
            (batch.len(), batch.to_vec())
        };
        // Offset and leader epoch lie outside of the checksum.
        written[..8].copy_from_slice(&(base_offset + relative).to_be_bytes());
        written[12..16].fill(0);
        log.write_all_at(&written, position.into())?;
        let is_indexed = position - indexed > INDEX_INTERVAL_BYTES;
        if is_indexed {
            index.extend((relative as u32).to_be_bytes());
            index.extend(position.to_be_bytes());
            indexed = position;
        }
        if (is_indexed && !is_hollow) || relative == last {
            add_time(relative);
        }
        position += size as u32;
    }
    fs::write(path(dir, base_offset, "index"), index)?;
    Ok(fs::write(path(dir, base_offset, "timeindex"), time_index)?)
}

fn set_checkpoint(path: &Path, topic: &str, offset: i64) -> Result<()> {
    let old = match fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        other => other?,
    };
    let own = format!("{topic} 0 {offset}");
    let others = old
        .lines()
        .skip(2)
        .filter(|line| line.split(' ').next() != Some(topic));
    let lines: Vec<&str> = others.chain([own.as_str()]).collect();
    Ok(fs::write(
        path,
        format!("0\n{}\n{}\n", lines.len(), lines.join("\n")),
    )?)
}
