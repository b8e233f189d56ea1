//! The [`Host`] of a simulated process.

use std::fs::{File, OpenOptions, ReadDir};
use std::io::{self, ErrorKind, IoSlice};
use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::time::SystemTime;

use highwater_host::Host;
use highwater_host::fs::Space;
use highwater_host::net::{BindOptions, BoundSocket, Connecting};
use uuid::Uuid;

use crate::disk::{Disk, check_readable};
use crate::network::Interface;
use crate::scheduler;

/// A disk and a network interface. The clocks are libc's, which are simulated.
pub struct Machine {
    /// Has the files.
    pub disk: Disk,
    /// Has the sockets.
    pub network: Interface,
}

impl Host for Machine {
    fn random_uuid(&self) -> Uuid {
        uuid::Builder::from_random_bytes(scheduler::rng().u128(..).to_be_bytes()).into_uuid()
    }

    fn memory_limit(&self) -> Option<u64> {
        None
    }

    fn allocated_bytes(&self) -> Option<usize> {
        None
    }

    fn resolve(&self, name: &str, _: u16) -> io::Result<Vec<SocketAddr>> {
        Err(io::Error::new(
            ErrorKind::NotFound,
            format!("no simulated host is named {name}"),
        ))
    }

    fn enable_drivers(&self, builder: &mut tokio::runtime::Builder) {
        builder.enable_time();
    }

    fn connect(&self, address: SocketAddr, _: Option<usize>) -> Connecting {
        self.network.connect(address)
    }

    fn bind(&self, address: SocketAddr, _: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
        self.network.bind(address)
    }

    fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        self.disk.open(path, options)
    }

    fn read_dir(&self, path: &Path) -> io::Result<ReadDir> {
        self.disk.read_dir(path)
    }

    fn read_to_end(&self, file: &File) -> io::Result<Vec<u8>> {
        self.disk.read_up_to(file, u64::MAX)
    }

    fn read_to_string(&self, file: &File) -> io::Result<String> {
        io::read_to_string(self.read_to_end(file)?.as_slice())
    }

    fn read_exact_at(&self, file: &File, buffer: &mut [u8], position: u64) -> io::Result<()> {
        self.disk.read_exact_at(file, buffer, position)
    }

    /// The real file system's device knows nothing of the simulated disk.
    fn read_direct(&self, _: &Path, _: &mut [u8], _: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn write_all(&self, file: &File, bytes: &[u8]) -> io::Result<()> {
        self.disk.write_all(file, bytes)
    }

    fn write_all_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
        self.disk.write_all_at(file, bytes, position)
    }

    fn write_vectored_at(
        &self,
        file: &File,
        parts: &[IoSlice<'_>],
        position: u64,
    ) -> io::Result<usize> {
        check_readable(parts)?;
        let parts: Vec<&[u8]> = parts.iter().map(|part| &**part).collect();
        self.disk.write_at(file, &parts.concat(), position)
    }

    fn copy(&self, from: &File, to: &File, max_bytes: u64) -> io::Result<u64> {
        let bytes = self.disk.read_up_to(from, max_bytes)?;
        self.disk.write_all(to, &bytes)?;
        Ok(bytes.len() as u64)
    }

    fn set_len(&self, file: &File, len: u64) -> io::Result<()> {
        self.disk.set_len(file, len)
    }

    fn reserve(&self, file: &File, len: u64) -> io::Result<()> {
        self.disk.reserve(file, len)
    }

    fn reserve_ahead(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        self.disk.reserve(file, range.end)
    }

    fn reserved_bytes(&self, path: &Path) -> io::Result<u64> {
        self.disk.reserved_bytes(path)
    }

    fn start_writeback(&self, file: &File, _: Range<u64>) -> io::Result<()> {
        self.disk.start_writeback(file)
    }

    fn finish_writeback(&self, file: &File) -> io::Result<()> {
        self.disk.finish_writeback(file)
    }

    fn check_writeback(&self, file: &File) -> io::Result<()> {
        self.disk.check_writeback(file)
    }

    /// Simulated sockets hold copies. What the system does here depends on the real file system, and a seed must not.
    fn detach_page(&self, _: &File, _: &Path, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn drop_cache(&self, file: &File, _: u64) -> io::Result<()> {
        self.disk.drop_cache(file)
    }

    fn cache_id(&self, file: &File) -> Option<String> {
        self.disk.cache_id(file)
    }

    fn birth(&self, path: &Path) -> io::Result<String> {
        self.disk.birth(path)
    }

    fn change_id(&self, path: &Path) -> io::Result<String> {
        let (birth, modified) = (self.disk.birth(path)?, self.disk.modified(path)?);
        Ok(format!("{birth} {modified:?}"))
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.disk.space(path)
    }

    fn changed(&self, path: &Path) -> io::Result<SystemTime> {
        self.disk.modified(path)
    }

    fn modified(&self, path: &Path) -> io::Result<SystemTime> {
        self.disk.modified(path)
    }

    fn set_modified(&self, file: &File, time: SystemTime) -> io::Result<()> {
        self.disk.set_modified(file, time)
    }

    fn sync_data(&self, file: &File) -> io::Result<()> {
        self.disk.sync(file)
    }

    fn sync_all(&self, file: &File) -> io::Result<()> {
        self.disk.sync(file)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn create_dir(&self, path: &Path, recursive: bool) -> io::Result<()> {
        self.disk.create_dir(path, recursive)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_dir_all(path)
    }
}
