//! Tells a disk that has failed as a whole from a bad block or a full disk: only then does every write to a new file fail.

use std::io::ErrorKind;

use super::LogDir;
use crate::errors::StorageError;

const TEST_FILE: &str = ".write-test";
const TEST_BYTES: u64 = 512;
/// Without a sign of trouble, one check in so many tests the disk. An idle node writes nothing else.
const CHECKS_BETWEEN_TESTS: u32 = 15;
/// The disk has failed once so many tests in a row have.
const MAX_FAILED_TESTS: u32 = 3;

/// Which of the periodic checks of a directory write to its disk, and what follows from that. No I/O.
#[derive(Debug, Default)]
pub(super) struct WriteTests {
    checks_since_test: u32,
    is_suspect: bool,
    failures: u32,
}

impl WriteTests {
    pub(super) fn on_log_failure(&mut self) {
        self.is_suspect = true;
    }

    /// Counts a check, and returns whether it has to test the disk.
    fn on_check(&mut self) -> bool {
        self.checks_since_test += 1;
        let is_due = std::mem::take(&mut self.is_suspect)
            || self.failures > 0
            || self.checks_since_test >= CHECKS_BETWEEN_TESTS;
        if is_due {
            self.checks_since_test = 0;
        }
        is_due
    }

    /// Records the outcome of a test, and returns whether the disk has failed.
    fn on_test(&mut self, has_failed: bool) -> bool {
        self.failures = if has_failed { self.failures + 1 } else { 0 };
        self.failures >= MAX_FAILED_TESTS
    }
}

impl LogDir {
    /// Has the next [check](Self::check_disk) test the disk.
    pub(crate) fn suspect_disk(&self) {
        self.write_tests.lock().on_log_failure();
    }

    /// The periodic check that the disk still takes writes. It may wait for the disk.
    ///
    /// # Errors
    /// The last error of a disk that has failed.
    pub(crate) fn check_disk(&self) -> Result<(), StorageError> {
        if !self.write_tests.lock().on_check() {
            return Ok(());
        }
        let error = (self.write_trial(TEST_FILE, TEST_BYTES).err()).filter(is_of_disk);
        let has_failed = self.write_tests.lock().on_test(error.is_some());
        error.filter(|_| has_failed).map_or(Ok(()), Err)
    }
}

/// Whether `error`, of a write to a new file, blames the disk. Without a permission for the directory, the logs' own
/// folders may still be writable.
fn is_of_disk(error: &StorageError) -> bool {
    let is_denied = matches!(error, StorageError::Io { source, .. } if source.kind() == ErrorKind::PermissionDenied);
    error.is_disk_failure() && !error.is_absence() && !is_denied
}
