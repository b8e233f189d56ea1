//! The permissions that the files of a log are created with.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use highwater_host::fs::PRIVATE_MODE;

use crate::types::CLUSTER_METADATA_TOPIC;

/// Options that create a file in `dir`, the folder of a log: as the umask allows, but private in that of the
/// metadata log, which holds credentials and passwords.
pub(crate) fn options_in(dir: &Path) -> OpenOptions {
    let name = dir.file_name().and_then(|name| name.to_str());
    let mut options = File::options();
    if name.and_then(|name| name.strip_suffix("-0")) == Some(CLUSTER_METADATA_TOPIC) {
        options.mode(PRIVATE_MODE);
    }
    options.write(true);
    options
}
