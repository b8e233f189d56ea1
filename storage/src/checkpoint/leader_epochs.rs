//! `leader-epoch-checkpoint` in a partition's directory: where each epoch begins.

use std::fmt::Write as _;
use std::path::Path;

use highwater_host::fs;

use super::file::{Durability, counted_lines, read_text, write_atomically};
use super::seal::{check_seal, seal_entries};
use crate::errors::StorageError;

pub(crate) const LEADER_EPOCH_CHECKPOINT: &str = "leader-epoch-checkpoint";

/// The contents of the file.
#[derive(Debug, Default)]
pub(crate) struct LeaderEpochs {
    /// Epochs and their start offsets, in the order they are written.
    pub(crate) entries: Vec<(i32, i64)>,
    /// Whether they have a [checksum](super::seal).
    pub(crate) is_sealed: bool,
}

/// Reads the file. No file means no epochs.
pub(crate) fn read_leader_epochs(partition_dir: &Path) -> Result<LeaderEpochs, StorageError> {
    let path = partition_dir.join(LEADER_EPOCH_CHECKPOINT);
    let Some(text) = read_text(&path)? else {
        return Ok(LeaderEpochs::default());
    };
    // The file is often written without a sync, and an offset that a power cut has shortened is still a number.
    if !text.ends_with('\n') {
        return Err(StorageError::corrupt(&path, "the last line is cut off"));
    }
    let is_sealed = check_seal(&path, &text)?;
    let entries = counted_lines(&path, &text)?
        .into_iter()
        .map(|line| {
            line.split_once(' ')
                .and_then(|(epoch, start)| {
                    Some((epoch.trim().parse().ok()?, start.trim().parse().ok()?))
                })
                .ok_or_else(|| StorageError::corrupt(&path, format!("bad line {line:?}")))
        })
        .collect::<Result<_, _>>()?;
    Ok(LeaderEpochs { entries, is_sealed })
}

pub(crate) fn write_leader_epochs(
    partition_dir: &Path,
    epochs: &[(i32, i64)],
    durability: Durability,
) -> Result<(), StorageError> {
    let mut text = format!("0\n{}\n", epochs.len());
    for (epoch, start_offset) in epochs {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "{epoch} {start_offset}");
    }
    write_atomically(
        partition_dir,
        LEADER_EPOCH_CHECKPOINT,
        &seal_entries(text),
        durability,
    )
}

/// Forces the file that is there to disk.
pub(crate) fn sync_leader_epochs(partition_dir: &Path) -> Result<(), StorageError> {
    let path = partition_dir.join(LEADER_EPOCH_CHECKPOINT);
    fs::open(&path)
        .and_then(|file| fs::sync_data(&file))
        .and_then(|()| fs::sync_dir(partition_dir))
        .map_err(|error| StorageError::io("flush", &path, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn epochs_survive_a_round_trip_in_kafkas_format() {
        let dir = tempfile::tempdir().expect("a directory");
        assert_eq!(
            read_leader_epochs(dir.path()).expect("no file").entries,
            vec![]
        );
        write_leader_epochs(dir.path(), &[(0, 0), (3, 17)], Durability::Synced).expect("written");
        let path = dir.path().join(LEADER_EPOCH_CHECKPOINT);
        assert_eq!(
            std::fs::read_to_string(&path).expect("read").trim_end(),
            "0\n2\n0 0\n3 17"
        );
        assert_eq!(
            read_leader_epochs(dir.path()).expect("read").entries,
            vec![(0, 0), (3, 17)]
        );
        for text in ["", "0\n1\n", "0\n1\n3\n", "0\n1\n3 x\n", "0\n1\n3 1"] {
            std::fs::write(&path, text).expect("written");
            assert!(read_leader_epochs(dir.path()).is_err(), "{text:?}");
        }
    }
}
