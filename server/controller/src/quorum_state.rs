//! The file `quorum-state`, which names the leader in Apache Kafka's format, for Kafka's tools. The vote that this node
//! relies on is in the quorum log. This file is read only when that log is created, as in a directory of Apache Kafka.

use std::path::Path;

use highwater_host::fs;
use highwater_storage::StorageError;
use serde_json::{Value, json};

use crate::metadata::MetadataError;
use crate::text_file::read_text;

const FILE_NAME: &str = "quorum-state";

/// The leader epoch in the `quorum-state` file of `dir`; `None` if there is no such file.
pub(super) fn read_leader_epoch(dir: &Path) -> Result<Option<i32>, MetadataError> {
    read_text(&dir.join(FILE_NAME), |text| {
        let state: Value = serde_json::from_str(text).map_err(|error| error.to_string())?;
        let epoch = state["leaderEpoch"]
            .as_i64()
            .and_then(|epoch| epoch.try_into().ok());
        epoch.ok_or_else(|| "leaderEpoch is missing or is not a number".to_owned())
    })
}

/// Writes that `leader` leads in `epoch`, with Kafka's own fields. Only a clean stop forces it to disk, with all of `dir`.
pub(super) fn write(
    dir: &Path,
    epoch: i32,
    leader: Option<i32>,
    voters: &[i32],
) -> Result<(), MetadataError> {
    let voters: Vec<Value> = voters.iter().map(|id| json!({ "voterId": id })).collect();
    let state = json!({
        "clusterId": "",
        "leaderId": leader.unwrap_or(-1),
        "leaderEpoch": epoch,
        "votedId": -1,
        "appliedOffset": 0,
        "currentVoters": voters,
        "data_version": 0,
    });
    let (path, temporary) = (dir.join(FILE_NAME), dir.join(format!("{FILE_NAME}.tmp")));
    fs::write(&temporary, state.to_string())
        .and_then(|()| fs::rename(&temporary, &path))
        .map_err(|error| StorageError::io("write", &path, error).into())
}
