//! The machine under the brokers of one case. Its time of day moves only when it is told to, and a sync is only noted.

use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, SystemTime};

use highwater_host::Host;
use highwater_host::read_errors::FileId;
use highwater_host::testing::BadBlocks;
use parking_lot::Mutex;
use uuid::Uuid;

/// The time at which each log is begun.
pub(crate) const START_MS: i64 = 1_700_000_000_000;

#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) bad_blocks: BadBlocks,
    name: String,
    passed_ms: AtomicU64,
    uuids: AtomicU64,
    /// The length of each file at its last sync, by inode.
    synced: Mutex<BTreeMap<u64, u64>>,
}

impl Machine {
    /// Runs `work` on a new machine with a paused clock. Its threads have `name` as their node's name.
    pub(crate) fn run<T>(name: &str, work: impl AsyncFnOnce(Arc<Self>) -> T) -> T {
        let machine = Arc::new(Self {
            name: name.to_owned(),
            ..Self::default()
        });
        let _entered = highwater_host::enter(machine.clone());
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build();
        runtime.expect("a runtime").block_on(work(machine))
    }

    pub(crate) fn pass(&self, time: Duration) {
        self.passed_ms.fetch_add(time.as_millis() as u64, Relaxed);
    }

    /// How much of the file at `path` is sure to survive a power cut.
    pub(crate) fn synced_len(&self, path: &Path) -> usize {
        let inode = path.metadata().expect("a file").ino();
        self.synced.lock().get(&inode).map_or(0, |it| *it as usize)
    }
}

impl Host for Machine {
    fn wall_time(&self) -> SystemTime {
        let since_1970 = START_MS.unsigned_abs() + self.passed_ms.load(Relaxed);
        SystemTime::UNIX_EPOCH + Duration::from_millis(since_1970)
    }

    fn random_uuid(&self) -> Uuid {
        let seed = self.uuids.fetch_add(1, Relaxed) + (self.passed_ms.load(Relaxed) << 20);
        Uuid::from_u128(fastrand::Rng::with_seed(seed).u128(..))
    }

    fn memory_limit(&self) -> Option<u64> {
        Some(4 << 30)
    }

    fn node_name(&self) -> Option<&str> {
        Some(&self.name)
    }

    fn sync_data(&self, file: &File) -> io::Result<()> {
        self.sync_all(file)
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        let file = file.metadata()?;
        self.synced.lock().insert(file.ino(), file.len());
        Ok(())
    }

    fn finish_writeback(&self, _: &File) -> io::Result<()> {
        Ok(())
    }

    fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        self.bad_blocks.open(path, options)
    }

    fn on_new_map(&self, file: FileId, addresses: Range<usize>) {
        self.bad_blocks.on_new_map(file, addresses);
    }

    fn read_to_end(&self, file: &File) -> io::Result<Vec<u8>> {
        self.bad_blocks.read_to_end(file)
    }

    fn read_to_string(&self, file: &File) -> io::Result<String> {
        self.bad_blocks.read_to_string(file)
    }

    fn read_exact_at(&self, file: &File, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.bad_blocks.read_exact_at(file, buffer, position)
    }

    fn copy(&self, from: &File, to: &File, max_bytes: u64) -> io::Result<u64> {
        self.bad_blocks.copy(from, to, max_bytes)
    }

    fn write_all_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
        self.bad_blocks.write_all_at(file, bytes, position)
    }

    fn write_vectored_at(
        &self,
        file: &File,
        parts: &[IoSlice<'_>],
        position: u64,
    ) -> io::Result<usize> {
        self.bad_blocks.write_vectored_at(file, parts, position)
    }

    fn set_len(&self, file: &File, len: u64) -> io::Result<()> {
        self.bad_blocks.set_len(file, len)
    }
}
