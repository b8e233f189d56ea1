//! Files and directories. The functions fail as their namesakes in `std::fs` do.

use std::fs::{DirEntry, File, OpenOptions};
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::SystemTime;

use crate::host;
pub use crate::host::Space;

/// Read and write for the owner only.
pub const PRIVATE_MODE: u32 = 0o600;

pub fn open_with(path: impl AsRef<Path>, options: &OpenOptions) -> io::Result<File> {
    host::with(|host| host.open(path.as_ref(), options))
}

/// Opens a file or a directory for reading.
pub fn open(path: impl AsRef<Path>) -> io::Result<File> {
    open_with(path, File::options().read(true))
}

/// Creates or empties a file, and opens it for writing.
pub fn create(path: impl AsRef<Path>) -> io::Result<File> {
    open_with(
        path,
        File::options().write(true).create(true).truncate(true),
    )
}

/// As [`create`], for secrets: a new file gets [`PRIVATE_MODE`].
pub fn create_private(path: impl AsRef<Path>) -> io::Result<File> {
    let mut options = File::options();
    options.write(true).create(true).truncate(true);
    open_with(path, options.mode(PRIVATE_MODE))
}

/// Creates a file that must not exist yet, and opens it for reading and writing.
pub fn create_new(path: impl AsRef<Path>) -> io::Result<File> {
    open_with(
        path,
        File::options().read(true).write(true).create_new(true),
    )
}

/// Reads a whole file.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    host::with(|host| host.read_to_end(&open(path)?))
}

/// Reads a whole file of UTF-8.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    host::with(|host| host.read_to_string(&open(path)?))
}

/// Replaces the contents of a file.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    write_all(&create(path)?, contents.as_ref())
}

/// Lists a directory in the order of the names, so that nothing depends on the file system's order. Errors come first.
pub fn read_dir(path: impl AsRef<Path>) -> io::Result<std::vec::IntoIter<io::Result<DirEntry>>> {
    let mut entries: Vec<_> = host::with(|host| host.read_dir(path.as_ref()))?.collect();
    entries.sort_by_cached_key(|entry| entry.as_ref().ok().map(DirEntry::file_name));
    Ok(entries.into_iter())
}

/// Fills `buffer` from `position` on.
pub fn read_exact_at(file: &File, buffer: &mut [u8], position: u64) -> io::Result<()> {
    host::with(|host| host.read_exact_at(file, buffer, position))
}

/// Fills `buffer` with what the device has of a file from `position` on. It first writes back changed pages there, and
/// otherwise leaves the page cache alone. Fails with `Unsupported` where the system or the file system cannot.
pub fn read_direct(path: &Path, buffer: &mut [u8], position: u64) -> io::Result<()> {
    host::with(|host| host.read_direct(path, buffer, position))
}

/// Writes at the file's cursor.
pub fn write_all(file: &File, bytes: &[u8]) -> io::Result<()> {
    host::with(|host| host.write_all(file, bytes))
}

/// Writes at `position`.
pub fn write_all_at(file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
    host::with(|host| host.write_all_at(file, bytes, position))
}

/// Writes some or all of `parts` at `position`, and returns the number of bytes.
pub fn write_vectored_at(file: &File, parts: &[IoSlice<'_>], position: u64) -> io::Result<usize> {
    host::with(|host| host.write_vectored_at(file, parts, position))
}

/// Copies up to `max_bytes` from cursor to cursor, and returns the number of bytes.
pub fn copy(from: &File, to: &File, max_bytes: u64) -> io::Result<u64> {
    host::with(|host| host.copy(from, to, max_bytes))
}

/// Truncates a file, or extends it with zeros.
pub fn set_len(file: &File, len: u64) -> io::Result<()> {
    host::with(|host| host.set_len(file, len))
}

/// Reserves blocks so that a file can grow to `len` bytes, without changing its length. What the file has already needs
/// no free space. Fails with `Unsupported` where the system or the file system cannot reserve.
pub fn reserve(file: &File, len: u64) -> io::Result<()> {
    host::with(|host| host.reserve(file, len))
}

/// Reserves blocks so that appends need not wait for them, without changing the file's length. Fails with
/// `Unsupported` where that is impossible or of no use. Truncating the file frees them.
pub fn reserve_ahead(file: &File, range: Range<u64>) -> io::Result<()> {
    host::with(|host| host.reserve_ahead(file, range))
}

/// The space that a file has beyond its end.
pub fn reserved_bytes(path: &Path) -> io::Result<u64> {
    host::with(|host| host.reserved_bytes(path))
}

/// Starts to write a part of a file to disk, where the system can. Makes nothing durable.
pub fn start_writeback(file: &File, range: Range<u64>) -> io::Result<()> {
    host::with(|host| host.start_writeback(file, range))
}

/// Writes a file's changed pages to the disk and waits for them, so that they may leave the page cache. They need not
/// survive a power cut. Like an fsync, it reports a failed writeback once, and then no later call does.
pub fn finish_writeback(file: &File) -> io::Result<()> {
    host::with(|host| host.finish_writeback(file))
}

/// Reports a writeback that has failed, once, where the system can tell without writing or waiting.
pub fn check_writeback(file: &File) -> io::Result<()> {
    host::with(|host| host.check_writeback(file))
}

/// Keeps a cut of `file` at `position` from [changing bytes that a socket holds](crate::system::detach_page).
pub fn detach_page(file: &File, path: &Path, position: u64) -> io::Result<()> {
    host::with(|host| host.detach_page(file, path, position))
}

/// Takes a file's pages out of the page cache, at least those from the position `from` on, where the system can. Pages
/// that are mapped or wait to be written stay.
pub fn drop_cache(file: &File, from: u64) -> io::Result<()> {
    host::with(|host| host.drop_cache(file, from))
}

/// An id of the file that stays the same only while it can have lost no write that [`finish_writeback`] has confirmed:
/// a copy has another id, and so has the file after a reboot or a new mount. `None` if the system cannot tell.
pub fn cache_id(file: &File) -> Option<String> {
    host::with(|host| host.cache_id(file))
}

/// The creation time of a file, as a text that tells the file from its copies: it lasts through renames and reboots,
/// and only a copy of the whole device has the same. Fails with `Unsupported` on a file system without creation times.
/// An inode number would not do, since some file systems number their inodes anew at each mount.
pub fn birth(path: impl AsRef<Path>) -> io::Result<String> {
    host::with(|host| host.birth(path.as_ref()))
}

/// An id of a file's contents that lasts through a reboot. A copy has another, and so has the file after any write, or
/// after a change of its owner or mode.
pub fn change_id(path: impl AsRef<Path>) -> io::Result<String> {
    host::with(|host| host.change_id(path.as_ref()))
}

/// The size of the file system that holds `path`.
pub fn space(path: impl AsRef<Path>) -> io::Result<Space> {
    host::with(|host| host.space(path.as_ref()))
}

/// As [`space`], but for root the blocks that are kept from other users count as usable. On btrfs they
/// do not, and neither does the space for data that is not yet written back.
pub fn writable_space(path: impl AsRef<Path>) -> io::Result<Space> {
    host::with(|host| host.writable_space(path.as_ref()))
}

/// Writes `len` bytes that no file system can compress, and syncs them: some take the space only then.
pub fn occupy(file: &File, len: usize) -> io::Result<()> {
    let mut state = u64::from(crate::random::u32()) | 1 << 63;
    let mut bytes = Vec::with_capacity(len + 8);
    while bytes.len() < len {
        // Marsaglia's xorshift.
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        bytes.extend_from_slice(&state.to_ne_bytes());
    }
    write_all(file, &bytes[..len])?;
    sync_data(file)
}

/// When the file was last written, or came here. Unlike the time of [`modified`], no copy can keep it.
pub fn changed(path: impl AsRef<Path>) -> io::Result<SystemTime> {
    host::with(|host| host.changed(path.as_ref()))
}

pub fn modified(path: impl AsRef<Path>) -> io::Result<SystemTime> {
    host::with(|host| host.modified(path.as_ref()))
}

pub fn set_modified(file: &File, time: SystemTime) -> io::Result<()> {
    host::with(|host| host.set_modified(file, time))
}

/// Forces the contents of a file to disk.
pub fn sync_data(file: &File) -> io::Result<()> {
    host::with(|host| host.sync_data(file))
}

/// Forces a file or a directory to disk, with its metadata.
pub fn sync_all(file: &File) -> io::Result<()> {
    host::with(|host| host.sync_all(file))
}

/// Forces the names in a directory to disk.
pub fn sync_dir(dir: impl AsRef<Path>) -> io::Result<()> {
    sync_dir_or(dir, |error| error)
}

/// As [`sync_dir`], for callers that tell a `failed` sync, which may have lost data, from a directory that did not open.
pub fn sync_dir_or<E: From<io::Error>>(
    dir: impl AsRef<Path>,
    failed: fn(io::Error) -> E,
) -> Result<(), E> {
    sync_all(&open(dir)?).map_err(failed)
}

/// Renames a file or a directory.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.rename(from.as_ref(), to.as_ref()))
}

pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.remove_file(path.as_ref()))
}

/// Creates a folder inside a data directory. Other users get no access to it, and the group what the umask allows,
/// since some platforms run a node as any user of a group. The mode is set at creation: some mounts refuse `chmod`.
pub fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.create_dir(path.as_ref(), false))
}

/// As [`create_dir`], but leaves alone what is there already.
pub fn create_dir_if_missing(path: impl AsRef<Path>) -> io::Result<()> {
    match create_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

/// Creates a data directory and those above it, as the umask allows: other users' clients read `ca.pem` there.
pub fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.create_dir(path.as_ref(), true))
}

/// Removes a directory with all that is in it.
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.remove_dir_all(path.as_ref()))
}
