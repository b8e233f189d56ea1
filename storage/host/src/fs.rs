//! Opening, syncing, renaming and removing files. The functions fail as their namesakes in `std::fs` do.

use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use crate::host;

/// Opens a file with these options.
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

/// Creates a file that must not exist yet, and opens it for reading and writing.
pub fn create_new(path: impl AsRef<Path>) -> io::Result<File> {
    open_with(
        path,
        File::options().read(true).write(true).create_new(true),
    )
}

/// Reads a whole file.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads a whole file of UTF-8.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    // Such files are small. `take` keeps the standard library from asking for size and position first.
    let mut text = String::with_capacity(256);
    open(path)?.take(u64::MAX).read_to_string(&mut text)?;
    Ok(text)
}

/// Replaces the contents of a file.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    create(path)?.write_all(contents.as_ref())
}

/// Forces the contents of a file to disk.
pub fn sync_data(file: &File) -> io::Result<()> {
    host::with(|host| host.sync_data(file))
}

/// Forces a file or a directory to disk, with its metadata.
pub fn sync_all(file: &File) -> io::Result<()> {
    host::with(|host| host.sync_all(file))
}

/// Renames a file or a directory.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.rename(from.as_ref(), to.as_ref()))
}

/// Removes a file.
pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.remove_file(path.as_ref()))
}

/// Creates a directory.
pub fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.create_dir(path.as_ref(), false))
}

/// Creates a directory and those above it.
pub fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.create_dir(path.as_ref(), true))
}

/// Removes a directory with all that is in it.
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    host::with(|host| host.remove_dir_all(path.as_ref()))
}
