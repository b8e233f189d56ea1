//! Pages, maps and the allocator.

use std::ffi::{CStr, c_int};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;

use rustix::mm::Advice;

/// For jemalloc: few arenas, and memory goes back a tenth of a second after its last use. A thread sees to that while the process is
/// idle, but on macOS jemalloc has none and fails to start when it is asked for one.
///
/// Transparent huge pages are off, because the kernel would fill up each partly used 2 MiB with memory that the allocator does
/// not count.
pub const ALLOCATOR_OPTIONS: &CStr = if cfg!(target_os = "linux") {
    c"background_thread:true,thp:never,narenas:4,dirty_decay_ms:100,muzzy_decay_ms:0"
} else {
    c"narenas:4,dirty_decay_ms:100,muzzy_decay_ms:0"
};

/// Bytes in a page of memory. Makes no system call.
#[expect(unsafe_code)]
pub fn page_size() -> usize {
    // SAFETY: the call has no preconditions, and cannot fail for this name.
    unsafe { libc::sysconf(libc::_SC_PAGESIZE) as usize }
}

/// The machine's memory.
#[expect(unsafe_code)]
pub(super) fn physical_bytes() -> Option<u64> {
    // SAFETY: the call has no preconditions, and gives -1 if it does not know.
    let pages = unsafe { libc::sysconf(libc::_SC_PHYS_PAGES) };
    u64::try_from(pages).ok()?.checked_mul(page_size() as u64)
}

/// The advice that reads in the pages of a map and waits for them, if the system has one.
pub fn populate_advice() -> Option<Advice> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return Some(Advice::LinuxPopulateRead);
    }
    None
}

/// The advice that makes a map read its file in large pieces, if the system has one.
pub fn large_pages_advice() -> Option<Advice> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return Some(Advice::LinuxHugepage);
    }
    None
}

/// The advice that undoes [`large_pages_advice`].
pub fn small_pages_advice() -> Option<Advice> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return Some(Advice::LinuxNoHugepage);
    }
    None
}

/// A file without a name that has `bytes`. Other systems than Linux keep it in the directory for temporary files.
pub fn file_in_memory(bytes: &[u8]) -> io::Result<File> {
    let fill = |mut file: File| file.write_all(bytes).map(|()| file);
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return fill(
            rustix::fs::memfd_create("highwater", rustix::fs::MemfdFlags::CLOEXEC)?.into(),
        );
    }
    let path = std::env::temp_dir().join(format!("highwater-{}", crate::random::uuid()));
    let mut options = File::options();
    options.read(true).write(true).create_new(true);
    let file = options.mode(crate::fs::PRIVATE_MODE).open(&path)?;
    std::fs::remove_file(path)?;
    fill(file)
}

/// Whether a SIGBUS with this `si_code` comes from an access to a page that cannot be read. Async-signal-safe.
pub fn is_access_fault(code: c_int) -> bool {
    // macOS on ARM reports every SIGBUS as a fault of alignment.
    matches!(code, libc::BUS_ADRERR | libc::BUS_OBJERR)
        || (cfg!(target_os = "macos") && code == libc::BUS_ADRALN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_size_is_the_systems() {
        let output = std::process::Command::new("getconf")
            .arg("PAGESIZE")
            .output();
        let printed = output.expect("it runs").stdout;
        assert_eq!(printed, format!("{}\n", page_size()).as_bytes());
    }
}
