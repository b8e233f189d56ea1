//! What a simulation can do to a disk.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use fastrand::Rng;

use super::faults::{Fault, Faults, Full, Operation, Speed};
use super::model::{Entry, Listing};
use super::space::Capacity;
use super::state::State;
use super::{leaks, maps};

/// The disk of one node. It outlives the node's processes.
///
/// Paths are relative to the root, and `""` is the whole disk. The methods panic if the real file system fails.
#[derive(Debug, Clone)]
pub struct Disk {
    root: Arc<Path>,
    state: Arc<Mutex<State>>,
}

/// All files of a disk as a reader saw them at one moment.
#[derive(Debug, Clone)]
pub struct Backup(Listing);

impl Disk {
    /// Creates an empty disk at `root`, which is best on tmpfs. Only the node's host may write below it.
    pub fn new(root: PathBuf, rng: Rng) -> Self {
        std::fs::create_dir_all(&root).expect("the root of a disk can be created");
        let root = Arc::from(root);
        Self {
            state: Arc::new(Mutex::new(State::new(Arc::clone(&root), rng))),
            root,
        }
    }

    /// Where the real files are.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Must not be held where a thread can lose control: its process may be killed there.
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no disk call has panicked")
    }

    /// Makes every fsync, and now and then another call, take up to `max_ms`.
    pub fn set_sync_delay(&self, max_ms: u64) {
        self.state().faults.max_delay_ms = max_ms;
    }

    /// Makes every fsync that begins from now on take `ms` longer, and no other call.
    pub fn set_sync_time(&self, ms: u64) {
        self.state().faults.sync_ms = ms;
    }

    /// Gives the disk a size, of which its files take their share. That is no fault, so nothing ends it.
    pub fn set_capacity(&self, total_bytes: usize) {
        let state = &mut *self.state();
        state.capacity = Some(Capacity {
            total_bytes,
            foreign_bytes: 0,
            refuses_names: state.rng.bool(),
        });
    }

    /// What can still be written; `None` if there is no limit.
    pub fn free_bytes(&self) -> Option<usize> {
        self.state().free_bytes()
    }

    /// Another program takes all that is free now, for good. The disk must have a [size](Self::set_capacity).
    pub fn take_free_space(&self) {
        let mut state = self.state();
        let free_bytes = state.free_bytes().unwrap_or(0);
        let capacity = state.capacity.as_mut().expect("the disk has a size");
        capacity.foreign_bytes += free_bytes;
    }

    /// A full disk has a few bytes left, besides what files have reserved and what is freed later.
    pub fn set_full(&self, is_full: bool) {
        let state = &mut *self.state();
        state.faults.full = is_full.then(|| Full {
            free_bytes: state.rng.usize(..256),
            refuses_names: state.rng.bool(),
        });
    }

    /// Leaves so many bytes, besides what files have reserved and what is freed later, until [`Self::set_full`].
    pub fn set_nearly_full(&self, free_bytes: usize) {
        self.state().faults.full = Some(Full {
            free_bytes,
            refuses_names: false,
        });
    }

    /// With `None`, calls take no time.
    pub fn set_speed(&self, speed: Option<Speed>) {
        self.state().faults.speed = speed;
    }

    /// On a failed disk nothing can be written, created, renamed or removed. What it has stays, and can be synced.
    pub fn set_failed(&self, is_failed: bool) {
        self.state().faults.is_failed = is_failed;
    }

    /// Makes the next read, write, sync, rename or removal of a path that contains `part` take `ms`.
    pub fn stall_next_access(&self, part: &str, ms: u64) {
        self.state().faults.stalls.push((part.to_owned(), ms));
    }

    /// Makes calls on paths that contain `part` wait, until this is called with `None`. With `""` the whole disk hangs.
    pub fn set_hung(&self, part: Option<String>) {
        self.state().faults.hung = part;
    }

    /// Makes the opening of paths that contain the text fail with the error, until this is called with `None`.
    pub fn refuse_opens(&self, refusal: Option<(String, rustix::io::Errno)>) {
        self.state().faults.refused_opens = refusal;
    }

    /// Lets `skip` such calls pass and fails the next with EIO.
    pub fn fail_next(&self, operation: Operation, skip: u32) {
        self.state().faults.arm(operation, skip, Fault::IoError);
    }

    /// Fails the next fsync of a path that contains `part` with EIO.
    pub fn fail_next_sync_of(&self, part: &str) {
        self.state().faults.failing_sync = Some(part.to_owned());
    }

    /// Lets `skip` such calls pass and kills the calling process before, during or after the next.
    pub fn crash_after(&self, operation: Operation, skip: u32) {
        let mut state = self.state();
        let fault = Fault::any_crash(&mut state.rng);
        state.faults.arm(operation, skip, fault);
    }

    /// As [`Self::crash_after`], but counts all calls except reads, beginning with the next on a path that contains `part`.
    pub fn crash_after_change_of(&self, part: &str, skip: u32) {
        let mut state = self.state();
        let fault = Fault::any_crash(&mut state.rng);
        state.faults.arm_on_change(part, skip, fault);
    }

    /// Makes the present maps of one file unreadable for good; later maps work. `false` if no file is mapped.
    pub fn fail_mapped_reads(&self) -> bool {
        let failed = maps::fail_one(&self.root, |mut paths| {
            let state = &mut *self.state();
            // The maps of killed processes are still there.
            paths.retain(|path| {
                state
                    .model
                    .find(path)
                    .is_some_and(|id| state.opened.contains(&id))
            });
            state.rng.choice(paths)
        });
        let Some(path) = failed.expect("a map can be replaced") else {
            return false;
        };
        tracing::info!("disk: the map of {} cannot be read", path.display());
        true
    }

    /// Ends delays and lack of space, and cancels errors and crashes to come. What is detached stays so.
    pub fn clear_faults(&self) {
        self.state().faults = Faults::default();
    }

    /// The kernel's writeback: makes everything durable, except what a failed fsync dropped.
    pub fn sync_everything(&self) {
        self.state().model.sync_everything();
    }

    /// The kernel's writeback fails for the files that it `hits`, which is told their paths and whether they are open.
    /// No call fails until one asks for the outcome. Returns the files that have lost a write.
    pub fn fail_writeback(&self, hits: impl FnMut(&Path, bool) -> bool) -> Vec<PathBuf> {
        let failed = self.state().fail_writeback(hits);
        let failed = failed.expect("the real files are as in the model");
        for path in &failed {
            tracing::info!("disk: the writeback of ./{} fails", path.display());
        }
        failed
    }

    /// Memory is short: the files that nobody has open leave the cache, with their errors and the pages that the disk
    /// failed to take.
    pub fn evict_closed_files(&self) {
        let changed = self.state().evict_closed_files();
        for path in changed.expect("the real files are as in the model") {
            tracing::info!("disk: ./{} shows what it has lost", path.display());
        }
    }

    /// The files that a process has written to, closed before the writeback, and opened again. Had the writeback failed
    /// in between, the kernel could have forgotten it. The last second of a deleted log is left out.
    pub fn take_unwatched_writes(&self) -> Vec<PathBuf> {
        Vec::from_iter(std::mem::take(&mut self.state().unwatched).into_keys())
    }

    /// Whether the file has `bytes` at `position` after a power cut that loses all that is not synced.
    pub fn has_synced(&self, path: &Path, position: usize, bytes: &[u8]) -> bool {
        let state = self.state();
        let synced = state.model.synced(path);
        synced.is_some_and(|data| data.head.get(position..position + bytes.len()) == Some(bytes))
    }

    /// What a power cut would leave of a file at least, without the zeros at its end.
    pub fn synced_bytes(&self, path: &Path) -> Option<Vec<u8>> {
        Some(self.state().model.synced(path)?.head.clone())
    }

    /// The paths of all files.
    pub fn files(&self) -> Vec<PathBuf> {
        let mut listing = self.state().model.list(Path::new(""));
        listing.retain(|_, entry| *entry != Entry::Directory);
        listing.into_keys().collect()
    }

    /// Takes a copy, also of what is detached.
    pub fn backup(&self) -> Backup {
        Backup(self.state().model.list(Path::new("")))
    }
}

/// For a disk whose process has died.
impl Disk {
    /// Closes every descriptor below the root, which frees the lock files. Their owners must never be used or dropped.
    pub fn release(&self) {
        self.state().descriptors.clear();
        self.state().opened.clear();
        self.state().written.clear();
        leaks::close_descriptors(&self.root).expect("the open descriptors can be listed");
    }

    /// Loses some or all of what was not synced.
    pub fn cut_power(&self) {
        let mut losses = Vec::new();
        self.rewrite(|state| {
            state.power_cuts += 1;
            losses = state
                .model
                .cut_power(state.rng.u8(..3) == 0, &mut state.rng)
        });
        for (path, loss) in losses {
            tracing::info!("disk: power cut: ./{}: {loss}", path.display());
        }
    }

    /// Removes all that is in a directory, or a file.
    pub fn empty(&self, path: impl AsRef<Path>) {
        let path = path.as_ref();
        tracing::info!("disk: ./{} is emptied", path.display());
        self.rewrite(|state| {
            let mut kept = state.model.list(path);
            kept.retain(|other, entry| other == path && *entry == Entry::Directory);
            state.model.replace(path, &kept);
        });
    }

    /// Removes a file or a directory.
    pub fn erase(&self, path: &Path) {
        tracing::info!("disk: ./{} is removed", path.display());
        self.rewrite(|state| state.model.replace(path, &Listing::default()));
    }

    /// Lets `change` alter the bytes of a file, without the zeros that are reserved at its end.
    pub fn damage(&self, path: &Path, change: impl FnOnce(&mut [u8])) {
        let mut listing = self.state().model.list(path);
        if let Some(Entry::File(data, _)) = listing.get_mut(path) {
            change(&mut Arc::make_mut(data).head);
        }
        self.rewrite(|state| state.model.replace(path, &listing));
    }

    /// Makes `path` as it is in the backup, or removes it if it is not there.
    pub fn restore(&self, backup: &Backup, path: impl AsRef<Path>) {
        tracing::info!(
            "disk: ./{} is restored from a backup",
            path.as_ref().display()
        );
        self.rewrite(|state| state.model.replace(path.as_ref(), &backup.0));
    }

    /// Copies the backup's files below `path` over those that are there, of which none is removed.
    pub fn overlay(&self, backup: &Backup, path: impl AsRef<Path>) {
        let path = path.as_ref();
        tracing::info!("disk: a backup is laid over ./{}", path.display());
        self.rewrite(|state| state.model.overlay(path, &backup.0));
    }

    /// Takes a directory away like a dead mount: opening or creating anything there fails with EIO.
    pub fn detach(&self, name: impl AsRef<Path>) {
        tracing::info!("disk: {} is detached", name.as_ref().display());
        self.rewrite(|state| {
            state.detached.insert(name.as_ref().to_owned());
        });
    }

    /// Brings a directory back if it is detached. The process may be running.
    pub fn attach(&self, name: impl AsRef<Path>) {
        let name = name.as_ref();
        if self.state().detached.contains(name) {
            tracing::info!("disk: {} is attached", name.display());
            self.rewrite(|state| {
                state.detached.remove(name);
            });
        }
    }

    fn rewrite(&self, change: impl FnOnce(&mut State)) {
        self.state()
            .rewrite(change)
            .expect("the real files are as in the model");
    }
}
