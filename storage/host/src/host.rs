//! The calls that a test or a simulation can replace, and which implementation a thread uses.

use std::cell::RefCell;
use std::fs::{File, OpenOptions, ReadDir};
use std::io::{self, IoSlice, Read as _, Write as _};
use std::marker::PhantomData;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, SystemTime};

use uuid::Uuid;

use crate::read_errors::FileId;
#[cfg(feature = "tokio")]
use crate::socket::{self, BindOptions, BoundSocket, Connecting};
use crate::system;

/// The size of a file system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// The capacity, used or not.
    pub total_bytes: u64,
    /// What an ordinary user may still write.
    pub usable_bytes: u64,
}

/// The machine under a node. Every method defaults to the operating system; replace those that you need.
///
/// The monotonic clock and the scheduling of tasks belong to the node's tokio runtime, and are replaced with it.
pub trait Host: Send + Sync + 'static {
    /// The time of day.
    fn wall_time(&self) -> SystemTime {
        SystemTime::now()
    }

    /// A random UUID, from which all other random values are derived.
    fn random_uuid(&self) -> Uuid {
        Uuid::new_v4()
    }

    /// See [`crate::memory_limit`].
    fn memory_limit(&self) -> Option<u64> {
        system::memory_limit()
    }

    /// The bytes that the allocator has handed out, by which a node [admits state](crate::memory). `None` if that is not
    /// known, or says nothing about this node.
    fn allocated_bytes(&self) -> Option<usize> {
        crate::memory::ALLOCATOR.get()?()
    }

    /// See [`crate::node_name`].
    fn node_name(&self) -> Option<&str> {
        Some("")
    }

    /// Looks up the addresses of a host name. May block.
    fn resolve(&self, name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        Ok((name, port).to_socket_addrs()?.collect())
    }

    /// Gives a new runtime its timers and whatever this host's sockets need.
    #[cfg(feature = "tokio")]
    fn enable_drivers(&self, builder: &mut tokio::runtime::Builder) {
        builder.enable_all();
    }

    /// Opens a connection.
    #[cfg(feature = "tokio")]
    fn connect(&self, address: SocketAddr, receive_buffer_bytes: Option<usize>) -> Connecting {
        Box::pin(socket::connect(address, receive_buffer_bytes))
    }

    /// Binds an address without listening on it yet.
    #[cfg(feature = "tokio")]
    fn bind(&self, address: SocketAddr, options: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
        socket::bind(address, options)
    }

    /// Opens a file or a directory.
    fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        options.open(path)
    }

    /// Lists a directory, in any order.
    fn read_dir(&self, path: &Path) -> io::Result<ReadDir> {
        std::fs::read_dir(path)
    }

    /// Reads from the file's cursor to its end.
    fn read_to_end(&self, mut file: &File) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Reads UTF-8 from the file's cursor to its end.
    fn read_to_string(&self, file: &File) -> io::Result<String> {
        // Such files are small. `take` keeps the standard library from asking for size and position first.
        let mut text = String::with_capacity(256);
        file.take(u64::MAX).read_to_string(&mut text)?;
        Ok(text)
    }

    /// Fills `buffer` from `position` on.
    fn read_exact_at(&self, file: &File, buffer: &mut [u8], position: u64) -> io::Result<()> {
        file.read_exact_at(buffer, position)
    }

    /// Called when a file has been mapped into memory at these addresses, before the map is read.
    fn on_new_map(&self, _file: FileId, _addresses: Range<usize>) {}

    /// See [`crate::fs::read_direct`].
    fn read_direct(&self, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<()> {
        system::read_direct(path, buffer, position)
    }

    /// Writes at the file's cursor.
    fn write_all(&self, mut file: &File, bytes: &[u8]) -> io::Result<()> {
        file.write_all(bytes)
    }

    /// Writes at `position`.
    fn write_all_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
        file.write_all_at(bytes, position)
    }

    /// Writes some or all of `parts` at `position`, and returns the number of bytes.
    fn write_vectored_at(
        &self,
        file: &File,
        parts: &[IoSlice<'_>],
        position: u64,
    ) -> io::Result<usize> {
        Ok(rustix::io::pwritev(file, parts, position)?)
    }

    /// Copies up to `max_bytes` from cursor to cursor, and returns the number of bytes.
    fn copy(&self, from: &File, mut to: &File, max_bytes: u64) -> io::Result<u64> {
        io::copy(&mut from.take(max_bytes), &mut to)
    }

    /// Truncates a file, or extends it with zeros.
    fn set_len(&self, file: &File, len: u64) -> io::Result<()> {
        file.set_len(len)
    }

    /// See [`crate::fs::reserve`].
    fn reserve(&self, file: &File, len: u64) -> io::Result<()> {
        system::reserve(file, len)
    }

    /// See [`crate::fs::reserve_ahead`].
    fn reserve_ahead(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        system::reserve_ahead(file, range)
    }

    /// See [`crate::fs::reserved_bytes`].
    fn reserved_bytes(&self, path: &Path) -> io::Result<u64> {
        system::reserved_bytes(path)
    }

    /// See [`crate::fs::start_writeback`].
    fn start_writeback(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        system::start_writeback(file, range)
    }

    /// See [`crate::fs::finish_writeback`].
    fn finish_writeback(&self, file: &File) -> io::Result<()> {
        system::finish_writeback(file)
    }

    /// See [`crate::fs::check_writeback`].
    fn check_writeback(&self, file: &File) -> io::Result<()> {
        system::check_writeback(file)
    }

    /// See [`crate::fs::detach_page`].
    fn detach_page(&self, file: &File, path: &Path, position: u64) -> io::Result<()> {
        system::detach_page(file, path, position)
    }

    /// See [`crate::fs::drop_cache`].
    fn drop_cache(&self, file: &File, from: u64) -> io::Result<()> {
        system::drop_cache(file, from)
    }

    /// See [`crate::fs::cache_id`].
    fn cache_id(&self, file: &File) -> Option<String> {
        system::cache_id(file)
    }

    /// See [`crate::fs::birth`].
    fn birth(&self, path: &Path) -> io::Result<String> {
        let born = std::fs::metadata(path)?.created()?;
        let born = born.duration_since(SystemTime::UNIX_EPOCH).ok();
        let born = born.filter(|since| !since.is_zero());
        Ok(born
            .ok_or(io::ErrorKind::Unsupported)?
            .as_nanos()
            .to_string())
    }

    /// See [`crate::fs::change_id`].
    fn change_id(&self, path: &Path) -> io::Result<String> {
        let file = std::fs::metadata(path)?;
        let (inode, len) = (file.ino(), file.len());
        Ok(format!(
            "{inode} {len} {}.{}",
            file.ctime(),
            file.ctime_nsec()
        ))
    }

    /// The size of the file system that holds `path`.
    fn space(&self, path: &Path) -> io::Result<Space> {
        let space = rustix::fs::statvfs(path)?;
        Ok(Space {
            total_bytes: space.f_blocks.saturating_mul(space.f_frsize),
            usable_bytes: space.f_bavail.saturating_mul(space.f_frsize),
        })
    }

    /// See [`crate::fs::writable_space`].
    fn writable_space(&self, path: &Path) -> io::Result<Space> {
        self.space(path)
    }

    fn changed(&self, path: &Path) -> io::Result<SystemTime> {
        let file = std::fs::metadata(path)?;
        let since_1970 = Duration::new(file.ctime().max(0) as u64, file.ctime_nsec() as u32);
        Ok(SystemTime::UNIX_EPOCH + since_1970)
    }

    fn modified(&self, path: &Path) -> io::Result<SystemTime> {
        std::fs::metadata(path)?.modified()
    }

    fn set_modified(&self, file: &File, time: SystemTime) -> io::Result<()> {
        file.set_modified(time)
    }

    /// Forces the contents of a file to disk.
    fn sync_data(&self, file: &File) -> io::Result<()> {
        system::sync(file, File::sync_data)
    }

    /// Forces a file or a directory to disk, with its metadata.
    fn sync_all(&self, file: &File) -> io::Result<()> {
        system::sync(file, File::sync_all)
    }

    /// Renames a file or a directory.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    /// [`crate::fs::create_dir`], or with `recursive` [`crate::fs::create_dir_all`].
    fn create_dir(&self, path: &Path, recursive: bool) -> io::Result<()> {
        if recursive {
            std::fs::create_dir_all(path)
        } else {
            std::fs::DirBuilder::new().mode(0o770).create(path)
        }
    }

    /// Removes a directory with all that is in it.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_dir_all(path)
    }
}

/// The real operating system: the host with all default methods.
pub(crate) struct System;

/// Whether the process may use the blocks that are reserved for root. The root of a rootless container may not.
static IS_ROOT: LazyLock<bool> = LazyLock::new(|| {
    rustix::process::geteuid().is_root()
        && std::fs::read_to_string("/proc/self/uid_map").map_or(true, |map| maps_root_to_root(&map))
});

fn maps_root_to_root(uid_map: &str) -> bool {
    (uid_map.lines()).any(|line| line.split_whitespace().take(2).eq(["0", "0"]))
}

impl Host for System {
    fn writable_space(&self, path: &Path) -> io::Result<Space> {
        let space = rustix::fs::statvfs(path)?;
        let bytes = |blocks: u64| blocks.saturating_mul(space.f_frsize);
        let (total_bytes, mut usable_bytes) = (bytes(space.f_blocks), bytes(space.f_bavail));
        #[cfg(target_os = "linux")]
        if let Some(unwritten_bytes) = crate::system::unwritten_on_btrfs(path)? {
            // Its other free blocks are for no file, not even root's.
            return Ok(Space {
                total_bytes,
                usable_bytes: usable_bytes.saturating_sub(unwritten_bytes),
            });
        }
        if *IS_ROOT {
            // ext4 counts these as free, but keeps them from root too.
            let kept_bytes = (total_bytes / 50).min(16 << 20);
            usable_bytes = usable_bytes.max(bytes(space.f_bfree).saturating_sub(kept_bytes));
        }
        Ok(Space {
            total_bytes,
            usable_bytes,
        })
    }
}

thread_local! {
    /// `None` is the operating system, so that production touches no shared counter.
    static CURRENT: RefCell<Option<Arc<dyn Host>>> = const { RefCell::new(None) };
}

/// The host that this thread has entered; `None` for the operating system.
pub(crate) fn current() -> Option<Arc<dyn Host>> {
    // A destructor of another thread-local may ask after this one is gone.
    CURRENT.try_with(|host| host.borrow().clone()).ok()?
}

/// Sets this thread's host, and returns the previous one.
pub(crate) fn replace(host: Option<Arc<dyn Host>>) -> Option<Arc<dyn Host>> {
    CURRENT.replace(host)
}

/// Calls the host of this thread.
pub(crate) fn with<R>(call: impl FnOnce(&dyn Host) -> R) -> R {
    call(current().as_deref().unwrap_or(&System))
}

/// The bytes of memory that the process may take: the least of its configured limit, its control group's limit, a third
/// of what the stacks leave of `RLIMIT_DATA`, and the machine's memory. Reads several files, so ask once.
pub fn memory_limit() -> Option<u64> {
    with(|host| host.memory_limit())
}

/// [`memory_limit`], or 4 GiB where the system does not tell.
pub fn process_memory() -> usize {
    usize::try_from(memory_limit().unwrap_or(4 << 30)).unwrap_or(usize::MAX)
}

/// The name under which this thread logs, where one process runs several nodes; elsewhere it is empty. `None` if its
/// node has been killed, so that its messages are dropped.
pub fn node_name() -> Option<String> {
    with(|host| host.node_name().map(str::to_owned))
}

/// Restores the previous host of the thread when dropped.
#[must_use = "the host is left when this is dropped"]
pub struct Entered {
    previous: Option<Arc<dyn Host>>,
    not_send: PhantomData<*const ()>,
}

impl Drop for Entered {
    fn drop(&mut self) {
        replace(self.previous.take());
    }
}

/// Makes `host` the host of this thread, and of all that it starts meanwhile.
pub fn enter(host: Arc<dyn Host>) -> Entered {
    Entered {
        previous: replace(Some(host)),
        not_send: PhantomData,
    }
}

/// Wraps `work` so that it has the host of this thread on whichever thread it runs.
pub fn inherit<R>(work: impl FnOnce() -> R) -> impl FnOnce() -> R {
    let host = current();
    move || {
        let _entered = host.map(enter);
        work()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_root_of_a_rootless_container_is_not_root() {
        assert!(maps_root_to_root("         0          0 4294967295\n"));
        assert!(!maps_root_to_root("0 1000 1\n1 100000 65536\n"));
    }
}
