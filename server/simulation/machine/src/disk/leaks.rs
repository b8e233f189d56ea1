//! The descriptors that a killed process leaves open.
#![allow(unsafe_code)]

use std::path::Path;
use std::{fs, io};

/// Asks the kernel which are below `root`: a number that the process once had may belong to another by now.
pub(super) fn close_descriptors(root: &Path) -> io::Result<()> {
    let root = root.canonicalize()?;
    for entry in fs::read_dir("/proc/self/fd")? {
        let entry = entry?;
        if fs::read_link(entry.path()).is_ok_and(|target| target.starts_with(&root))
            && let Ok(descriptor) = entry.file_name().to_string_lossy().parse()
        {
            // SAFETY: it is open, and its owner belongs to a killed process, which uses and drops nothing any more.
            unsafe { rustix::io::close(descriptor) };
        }
    }
    Ok(())
}
