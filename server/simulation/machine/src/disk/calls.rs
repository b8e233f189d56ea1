//! The file calls of a node's process: where they wait, fail and crash.

use std::fs::{self, File, OpenOptions, ReadDir};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::{Duration, SystemTime};

use highwater_host::fs::Space;
use rustix::io::Errno;

use super::faults::{Fault, Operation};
use super::handle::Disk;
use super::model::{Entry, FileInode};
use super::state::{Descriptor, State};
use crate::scheduler::{crash, preempt};

/// What a disk without a size of its own reports. Half of it is free, whatever is written.
const TOTAL_BYTES: usize = 100 << 30;
const HANG_POLL: Duration = Duration::from_millis(200);

/// Files outside the root are the operating system's, without faults.
impl Disk {
    fn relative<'a>(&self, path: &'a Path) -> Option<&'a Path> {
        path.strip_prefix(self.root()).ok()
    }

    fn descriptor(&self, file: &File) -> Option<Descriptor> {
        self.state().descriptors.get(&file.as_raw_fd()).cloned()
    }

    /// Lets `delay_ms` pass, and then waits for as long as `path` hangs.
    fn wait(&self, path: &Path, delay_ms: u64) {
        match delay_ms {
            0 => preempt(),
            _ => std::thread::sleep(Duration::from_millis(delay_ms)),
        }
        while self.state().faults.hangs(path) {
            std::thread::sleep(HANG_POLL);
        }
    }

    /// The wait of a call that creates `path` unless it exists.
    fn wait_for_name(&self, path: &Path) {
        let call_ms = self.state().faults.call_ms();
        let is_slow = call_ms > 0 && self.state().model.find(path).is_none();
        self.wait(path, if is_slow { call_ms } else { 0 });
    }

    fn wait_for_bytes(&self, bytes: usize) {
        let transfer_ms = self.state().faults.take_transfer_ms(bytes);
        if transfer_ms > 0 {
            std::thread::sleep(Duration::from_millis(transfer_ms));
        }
    }

    /// Waits, then does `work`, which is told of the fault that hits the call.
    fn call<T>(
        &self,
        operation: Operation,
        path: &Path,
        work: impl FnOnce(&mut State, Option<Fault>) -> io::Result<T>,
    ) -> io::Result<T> {
        let delay_ms = {
            let state = &mut *self.state();
            state.faults.delay_ms(operation, &mut state.rng) + state.faults.take_stall_ms(path)
        };
        self.wait(path, delay_ms);
        if operation != Operation::Read {
            self.state().faults.on_change(path);
        }
        if operation == Operation::Sync {
            self.state().faults.on_sync(path);
        }
        let fault = self.state().faults.on_call(operation);
        let result = work(&mut self.state(), fault);
        if let Some(fault) = fault {
            tracing::info!("disk: {fault:?} at {operation:?} of {}", path.display());
            return if fault == Fault::IoError {
                Err(Errno::IO.into())
            } else {
                crash()
            };
        }
        result.inspect_err(|error| log_if_full(error, path))
    }

    /// A call that happens whole or not at all.
    fn atomic_call<T>(
        &self,
        operation: Operation,
        path: &Path,
        work: impl FnOnce(&mut State) -> io::Result<T>,
    ) -> io::Result<T> {
        self.call(operation, path, |state, fault| match fault {
            None | Some(Fault::CrashAfter) => work(state),
            Some(_) => Err(Errno::IO.into()),
        })
    }

    pub(crate) fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        let Some(path) = self.relative(path) else {
            let file = options.open(path)?;
            self.state().descriptors.remove(&file.as_raw_fd());
            return Ok(file);
        };
        self.wait_for_name(path);
        let now = SystemTime::now();
        let opened = self.state().open(path, options, now);
        opened.inspect_err(|error| log_if_full(error, path))
    }

    pub(crate) fn read_dir(&self, path: &Path) -> io::Result<ReadDir> {
        let Some(path) = self.relative(path) else {
            return fs::read_dir(path);
        };
        self.atomic_call(Operation::Read, path, |state| {
            fs::read_dir(state.real_path(path)?)
        })
    }

    /// `read` returns how many bytes it has read.
    fn read(&self, file: &File, read: impl FnOnce() -> io::Result<usize>) -> io::Result<()> {
        let Some(open) = self.descriptor(file) else {
            return read().map(drop);
        };
        let bytes = self.atomic_call(Operation::Read, &open.path, |_| read())?;
        self.wait_for_bytes(bytes);
        Ok(())
    }

    pub(crate) fn read_exact_at(
        &self,
        file: &File,
        buffer: &mut [u8],
        position: u64,
    ) -> io::Result<()> {
        self.read(file, || {
            file.read_exact_at(buffer, position).map(|()| buffer.len())
        })
    }

    pub(crate) fn read_up_to(&self, file: &File, max_bytes: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(4096);
        self.read(file, || file.take(max_bytes).read_to_end(&mut bytes))?;
        Ok(bytes)
    }

    pub(crate) fn write_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<usize> {
        let Some(open) = self.descriptor(file) else {
            return file.write_at(bytes, position);
        };
        self.wait_for_bytes(bytes.len());
        let now = SystemTime::now();
        self.call(Operation::Write, &open.path, |state, fault| {
            let len = match fault {
                None | Some(Fault::CrashAfter) => bytes.len(),
                Some(Fault::CrashBefore) => 0,
                Some(Fault::IoError) if state.rng.bool() => 0,
                // To a caller that writes in a loop, the error looks like one after a short write.
                Some(Fault::IoError | Fault::CrashDuring) => state.rng.usize(..bytes.len().max(1)),
            };
            state.write(file, open.id, &bytes[..len], position, now)
        })
    }

    pub(crate) fn write_all_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
        let mut done = 0;
        while done < bytes.len() {
            done += self.write_at(file, &bytes[done..], position + done as u64)?;
        }
        Ok(())
    }

    pub(crate) fn write_all(&self, mut file: &File, bytes: &[u8]) -> io::Result<()> {
        let end = file.seek(SeekFrom::Current(bytes.len() as i64))?;
        self.write_all_at(file, bytes, end - bytes.len() as u64)
    }

    pub(crate) fn set_len(&self, file: &File, len: u64) -> io::Result<()> {
        let Some(open) = self.descriptor(file) else {
            return file.set_len(len);
        };
        let now = SystemTime::now();
        self.atomic_call(Operation::Write, &open.path, |state| {
            file.set_len(len)?;
            state.on_set_len(open.id, len as usize, now);
            Ok(())
        })
    }

    pub(crate) fn reserve(&self, file: &File, len: u64) -> io::Result<()> {
        let open = self.descriptor(file).ok_or(ErrorKind::Unsupported)?;
        self.atomic_call(Operation::Write, &open.path, |state| {
            state.reserve(open.id, len as usize)
        })
    }

    pub(crate) fn reserved_bytes(&self, path: &Path) -> io::Result<u64> {
        let path = self.relative(path).ok_or(ErrorKind::Unsupported)?;
        let mut state = self.state();
        let inode = state.model.file_at(path).ok_or(Errno::NOENT)?;
        Ok(inode
            .allocated_bytes
            .saturating_sub(inode.contents.cached().len) as u64)
    }

    /// May wait or fail, and promises nothing: a power cut keeps any part of what was not synced anyway.
    pub(crate) fn start_writeback(&self, file: &File) -> io::Result<()> {
        let open = self.descriptor(file).ok_or(ErrorKind::Unsupported)?;
        self.atomic_call(Operation::Write, &open.path, |_| Ok(()))
    }

    /// Survives the end of a process, but neither a power cut nor a restore.
    pub(crate) fn cache_id(&self, file: &File) -> Option<String> {
        let open = self.descriptor(file)?;
        let root = self.root().display();
        Some(format!("{root}:{} {}", self.state().power_cuts, open.id))
    }

    pub(crate) fn sync(&self, file: &File) -> io::Result<()> {
        self.write_back(file, true)
    }

    pub(crate) fn finish_writeback(&self, file: &File) -> io::Result<()> {
        self.write_back(file, false)
    }

    pub(crate) fn check_writeback(&self, file: &File) -> io::Result<()> {
        preempt();
        self.state().take_error(file)
    }

    pub(crate) fn drop_cache(&self, file: &File) -> io::Result<()> {
        let Some(open) = self.descriptor(file) else {
            return Ok(());
        };
        if self.state().evict_pages(&open.path, open.id)? {
            tracing::info!("disk: {} shows what it has lost", open.path.display());
        }
        Ok(())
    }

    fn write_back(&self, file: &File, durable: bool) -> io::Result<()> {
        let Some(open) = self.descriptor(file) else {
            return file.sync_all();
        };
        let version = self.state().model.version(open.id);
        let has_work = |inode: &mut FileInode| inode.contents.awaits_writeback();
        if !durable && !self.state().model.file(open.id).is_some_and(has_work) {
            return self.check_writeback(file);
        }
        self.call(Operation::Sync, &open.path, |state, fault| match fault {
            // How far it came is for the power cut to say.
            Some(Fault::CrashBefore | Fault::CrashDuring) => Ok(()),
            _ => state.sync(
                file,
                open.id,
                version,
                durable,
                fault == Some(Fault::IoError),
            ),
        })
    }

    pub(crate) fn space(&self, path: &Path) -> io::Result<Space> {
        let path = self.relative(path).ok_or(ErrorKind::Unsupported)?;
        self.wait(path, 0);
        let state = self.state();
        fs::metadata(state.real_path(path)?)?;
        let total_bytes = (state.capacity).map_or(TOTAL_BYTES, |capacity| capacity.total_bytes);
        Ok(Space {
            total_bytes: total_bytes as u64,
            usable_bytes: state.free_bytes().unwrap_or(TOTAL_BYTES / 2) as u64,
        })
    }

    pub(crate) fn birth(&self, path: &Path) -> io::Result<String> {
        let path = self.relative(path).ok_or(Errno::NOENT)?;
        let state = self.state();
        state.real_path(path)?;
        let id = state.model.find(path).ok_or(Errno::NOENT)?;
        Ok(format!("{}/{id}", self.root().display()))
    }

    pub(crate) fn modified(&self, path: &Path) -> io::Result<SystemTime> {
        let Some(path) = self.relative(path) else {
            return fs::metadata(path)?.modified();
        };
        let mut state = self.state();
        state.real_path(path)?;
        let id = state.model.find(path).ok_or(Errno::NOENT)?;
        Ok(state.model.file(id).ok_or(Errno::ISDIR)?.modified)
    }

    pub(crate) fn set_modified(&self, file: &File, time: SystemTime) -> io::Result<()> {
        let Some(open) = self.descriptor(file) else {
            return file.set_modified(time);
        };
        preempt();
        if let Some(inode) = self.state().model.file(open.id) {
            inode.modified = time;
        }
        Ok(())
    }

    pub(crate) fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        match (self.relative(from), self.relative(to)) {
            (Some(from), Some(to)) => {
                self.state().faults.on_change(to);
                self.atomic_call(Operation::Rename, from, |state| state.rename(from, to))
            }
            (None, None) => fs::rename(from, to),
            _ => Err(Errno::XDEV.into()),
        }
    }

    pub(crate) fn create_dir(&self, path: &Path, recursive: bool) -> io::Result<()> {
        let Some(path) = self.relative(path) else {
            return fs::DirBuilder::new().recursive(recursive).create(path);
        };
        self.wait_for_name(path);
        let created = self.state().create_dir(path, recursive);
        created.inspect_err(|error| log_if_full(error, path))
    }

    pub(crate) fn remove_file(&self, path: &Path) -> io::Result<()> {
        let Some(path) = self.relative(path) else {
            return fs::remove_file(path);
        };
        self.atomic_call(Operation::Remove, path, |state| state.remove(path, false))
    }

    /// One call for each entry and in no particular order, so that a crash may leave any of them.
    pub(crate) fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        let Some(dir) = self.relative(path) else {
            return fs::remove_dir_all(path);
        };
        let mut entries = Vec::from_iter(self.state().model.list(dir).into_iter().skip(1));
        self.state().rng.shuffle(&mut entries);
        entries.sort_by_cached_key(|(path, _)| path.iter().count());
        for (path, entry) in entries.into_iter().rev() {
            match self.atomic_call(Operation::Remove, &path, |state| {
                state.remove(&path, entry == Entry::Directory)
            }) {
                Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        self.atomic_call(Operation::Remove, dir, |state| state.remove(dir, true))
    }
}

fn log_if_full(error: &io::Error, path: &Path) {
    if error.kind() == ErrorKind::StorageFull {
        tracing::info!("disk: no space for {}", path.display());
    }
}
