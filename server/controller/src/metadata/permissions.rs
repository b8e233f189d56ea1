//! Who may read the metadata on disk.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use highwater_host::fs;
use highwater_storage::log_manager::QUORUM_LOG;

/// Takes the rights of others from the files with records in `dir`. Earlier releases and Apache Kafka leave them, and the
/// next record may be a credential.
pub(crate) fn make_private(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let has_records =
            name.ends_with(".log") || name.ends_with(".checkpoint") || name == QUORUM_LOG;
        if !has_records {
            continue;
        }
        let mode = entry.metadata()?.permissions().mode();
        if mode & 0o077 != 0 {
            fs::open(entry.path())?
                .set_permissions(Permissions::from_mode(mode & fs::PRIVATE_MODE))?;
        }
    }
    Ok(())
}
