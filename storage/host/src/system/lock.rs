//! An exclusive lock that belongs to the open file (`F_OFD_SETLK`).
//!
//! It conflicts with the record lock that Java takes, also over NFS. Unlike that one, it holds within a process too, and
//! does not end when another descriptor of the file is closed. Systems without it get `flock`, which on the BSDs has the
//! same properties.
//!
//! This one lock therefore keeps both Apache Kafka and a second broker in the same process out of a log directory.
//! Taking two kinds of lock instead would fail on macOS and NFS, where they conflict with each other.

use std::fs::File;
use std::io;

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

/// Locks a file that is open for writing. Returns false if somebody else has locked it.
pub fn try_lock(file: &File) -> io::Result<bool> {
    match apply(file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(true),
        Err(Errno::WOULDBLOCK | Errno::ACCESS) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Ends the lock, also for child processes that share the open file.
pub fn unlock(file: &File) -> io::Result<()> {
    Ok(apply(file, FlockOperation::Unlock)?)
}

/// Locks or unlocks `file` with `F_OFD_SETLK`, or with `flock` where that is not supported.
fn apply(file: &File, operation: FlockOperation) -> Result<(), Errno> {
    #[cfg(any(target_os = "linux", target_os = "macos"))]
    match set_open_file_lock(file, operation) {
        Err(Errno::INVAL | Errno::NOTSUP) => {}
        result => return result,
    }
    flock(file, operation)
}

#[cfg(any(target_os = "linux", target_os = "macos"))]
#[expect(unsafe_code)]
fn set_open_file_lock(file: &File, operation: FlockOperation) -> Result<(), Errno> {
    use std::os::fd::AsRawFd as _;

    // SAFETY: all zeros is a valid `flock` that covers the whole file, and it outlives the call.
    let result = unsafe {
        let mut lock: libc::flock = std::mem::zeroed();
        lock.l_type = match operation {
            FlockOperation::Unlock => libc::F_UNLCK,
            _ => libc::F_WRLCK,
        } as _;
        libc::fcntl(file.as_raw_fd(), libc::F_OFD_SETLK, &raw mut lock)
    };
    match result {
        -1 => Err(Errno::from_io_error(&io::Error::last_os_error()).unwrap_or(Errno::IO)),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use tempfile::NamedTempFile;

    use super::*;

    /// The lock of Apache Kafka and of earlier versions of Highwater.
    fn try_record_lock(file: &File) -> bool {
        rustix::fs::fcntl_lock(file, FlockOperation::NonBlockingLockExclusive).is_ok()
    }

    #[test]
    fn the_lock_holds_within_a_process_and_outlasts_failed_attempts() {
        let file = NamedTempFile::new().expect("a file");
        let open = || file.reopen().expect("opened");
        assert!(try_lock(file.as_file()).expect("asked"));
        for _ in 0..2 {
            assert!(!try_lock(&open()).expect("asked"));
            assert!(!try_record_lock(&open()));
        }
        unlock(file.as_file()).expect("unlocked");
        assert!(try_lock(&open()).expect("asked"));
    }

    #[test]
    fn a_record_lock_is_respected() {
        let file = NamedTempFile::new().expect("a file");
        assert!(try_record_lock(file.as_file()));
        assert!(!try_lock(&file.reopen().expect("opened")).expect("asked"));
    }
}
