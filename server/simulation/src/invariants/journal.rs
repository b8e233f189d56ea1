//! Reads and judges the journal of a log directory, by its documented format and without the product's code.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf as _, Bytes};

use super::sample::{Batch, Contents};
use crate::verdict::{Verdict, ensure};

const ONLY_CURRENT: &str = "the journal has only what the logs have";

/// A batch that the journal has for a log, and where it belongs.
pub(super) struct Copied {
    pub(super) topic_id: u128,
    pub(super) segment_base_offset: i64,
    pub(super) position: usize,
    pub(super) batch: Arc<Batch>,
}

/// What the journal says of one log.
#[derive(Default)]
struct Entries {
    copied: Vec<Copied>,
    /// The topic id and the offset of the last entry that says how far the log is synced.
    synced: Option<(u128, i64)>,
}

/// Judges the journal of the log in `dir`, which a truncation or a compaction has left with `contents`: a replay
/// would find nothing that the log has given up.
pub(super) fn check(dir: &Path, topic_id: u128, contents: &Contents) -> Verdict {
    let read = |path: &Path| std::fs::read(path).ok();
    let Entries { copied, synced } = entries_of(dir, read);
    ensure!(
        synced.is_none_or(|(id, offset)| id != topic_id || offset <= contents.end_offset),
        ONLY_CURRENT,
        "the journal has {synced:?} as synced, beyond the end of {}",
        dir.display()
    );
    for Copied { batch, .. } in copied.iter().filter(|copy| copy.topic_id == topic_id) {
        ensure!(
            contents.covers(batch, true),
            ONLY_CURRENT,
            "the journal still has {batch:?}, which has left {}",
            dir.display()
        );
    }
    for (id, path) in dir.parent().into_iter().flat_map(files) {
        let bytes = Bytes::from(read(&path).unwrap_or_default());
        let starts = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&id.to_be_bytes()));
        let whole = starts.filter(|at| rounds(id, bytes.slice(at..)).next().is_some());
        ensure!(
            whole.count() == rounds(id, bytes.clone()).count(),
            ONLY_CURRENT,
            "rounds of an earlier use of {} pass for new ones",
            path.display()
        );
    }
    Ok(())
}

/// The batches that no cut has removed for the log in `dir`, oldest first. `read` gives the bytes of a file.
pub(super) fn batches_of(dir: &Path, read: impl Fn(&Path) -> Option<Vec<u8>>) -> Vec<Copied> {
    entries_of(dir, read).copied
}

fn entries_of(dir: &Path, read: impl Fn(&Path) -> Option<Vec<u8>>) -> Entries {
    let (Some(log_dir), Some(name)) = (dir.parent(), dir.file_name()) else {
        return Entries::default();
    };
    let files = files(log_dir).filter_map(|(id, path)| Some((id, read(&path)?)));
    let mut rounds = Vec::from_iter(files.flat_map(|(id, bytes)| rounds(id, bytes.into())));
    rounds.sort_by_key(|(number, _)| *number);
    let (mut copied, mut synced) = (Vec::<Copied>::new(), None::<(u128, i64)>);
    for (_, mut entries) in rounds {
        while entries.has_remaining() {
            let topic_len = entries.get_u16().into();
            let (topic, index) = (entries.split_to(topic_len), entries.get_i32());
            let is_own = *name == *format!("{}-{index}", String::from_utf8_lossy(&topic));
            let (offset, len) = (entries.get_i64(), entries.get_u32() as usize);
            if len == 0 {
                copied.retain(|it| !is_own || it.batch.last_offset() < offset);
                if is_own {
                    synced = synced.map(|(id, end)| (id, end.min(offset)));
                }
                continue;
            }
            let topic_id = entries.get_u128();
            if len == u32::MAX as usize {
                if is_own {
                    synced = Some((topic_id, offset));
                }
                continue;
            }
            let segment_base_offset = entries.get_i64();
            let mut position = entries.get_u32() as usize;
            entries.advance(12);
            let bytes = entries.split_to(len);
            for batch in is_own
                .then(|| Batch::parse_all(&bytes).0)
                .into_iter()
                .flatten()
            {
                let next = position + batch.bytes.len();
                copied.push(Copied {
                    topic_id,
                    segment_base_offset,
                    position,
                    batch,
                });
                position = next;
            }
        }
    }
    Entries { copied, synced }
}

fn files(log_dir: &Path) -> impl Iterator<Item = (u64, PathBuf)> {
    let entries = std::fs::read_dir(log_dir).into_iter().flatten().flatten();
    entries.filter_map(|entry| {
        let name = entry.file_name().into_string().ok()?;
        let id = u64::from_str_radix(name.strip_prefix("journal-")?, 16).ok()?;
        Some((id, entry.path()))
    })
}

/// The number and the entries of each round of the file `id`, up to the first that is not whole.
fn rounds(id: u64, mut bytes: Bytes) -> impl Iterator<Item = (u64, Bytes)> {
    std::iter::from_fn(move || {
        bytes.try_get_u64().ok().filter(|found| *found == id)?;
        let (crc, len) = (
            bytes.try_get_u32().ok()?,
            bytes.try_get_u32().ok()? as usize,
        );
        let mut body = (16..=bytes.len())
            .contains(&len)
            .then(|| bytes.split_to(len))?;
        (crc32c::crc32c(&body) == crc).then(|| (body.get_u64(), body.split_off(8)))
    })
}
