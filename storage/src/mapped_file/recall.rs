//! Getting back the space of deleted files that readers still hold.
//!
//! A file keeps its blocks for as long as it is mapped, and a response keeps its map for as long as its client does not
//! read. So on a full disk such maps are [recalled](read_errors::recall), which closes the connections that hold them.
#![deny(unsafe_code)]

use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Weak;

use highwater_host::read_errors;

use super::shorten::{MAPPINGS, Mapping};

/// Recalls the maps of all files below `dir` that have been deleted or replaced. Looks up the path of each map.
pub(crate) fn recall_deleted(dir: &Path) {
    // Dropping a mapping takes the lock.
    let mappings = Vec::from_iter(MAPPINGS.lock().values().filter_map(Weak::upgrade));
    for mapping in mappings.iter().filter(|map| map.path.starts_with(dir)) {
        match is_in_place(mapping) {
            Ok(true) => {}
            Ok(false) => read_errors::recall(&mapping.map),
            Err(error) => {
                tracing::warn!(file = %mapping.path.display(), %error, "cannot tell whether a memory-mapped file is deleted");
            }
        }
    }
}

/// Whether the path from which a file was mapped still leads to that file.
fn is_in_place(mapping: &Mapping) -> io::Result<bool> {
    let (device, inode, _) = mapping.key;
    match std::fs::metadata(&mapping.path) {
        Ok(found) => Ok((found.dev(), found.ino()) == (device, inode)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}
