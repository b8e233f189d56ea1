//! Reads from the device, past the page cache. Other systems than Linux have no read that ignores a cached page.

use std::io;
use std::path::Path;

#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn read_direct(path: &Path, buffer: &mut [u8], position: u64) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        return linux::read_direct(path, buffer, position).map_err(|error| match error.kind() {
            // The file system has no direct I/O, or the device has blocks that are larger than a page.
            io::ErrorKind::InvalidInput => io::ErrorKind::Unsupported.into(),
            _ => error,
        });
    }
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::io;
    use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
    use std::path::Path;

    /// `O_DIRECT` wants the position, the length and the address aligned, so whole pages are read into a buffer of its own.
    pub(super) fn read_direct(path: &Path, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let mut options = File::options();
        let file = options.read(true).custom_flags(libc::O_DIRECT).open(path)?;
        let page = crate::system::page_size();
        let skipped = (position % page as u64) as usize;
        let (start, needed) = (position - skipped as u64, skipped + buffer.len());
        let len = needed.next_multiple_of(page);
        let mut memory = vec![0; len + page];
        let aligned = memory.as_ptr().addr().wrapping_neg() % page;
        let pages = &mut memory[aligned..][..len];
        let mut done = 0;
        while done < needed {
            match file.read_at(&mut pages[done..], start + done as u64) {
                // Only the end of the file ends a read inside a page.
                Ok(read) if done + read < needed && (read == 0 || read % page != 0) => {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        buffer.copy_from_slice(&pages[skipped..needed]);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_part_of_a_file_is_read_also_before_it_is_written_back() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let bytes = Vec::from_iter((0..10_000_u32).map(|number| (number % 251) as u8));
        std::fs::write(&file, &bytes).expect("written");
        let read = |start: usize, end: usize| {
            let mut buffer = vec![0; end - start];
            read_direct(file.path(), &mut buffer, start as u64).map(|()| buffer)
        };
        if read(0, 1).is_err_and(|error| error.kind() == io::ErrorKind::Unsupported) {
            return;
        }
        for (start, end) in [(0, 10_000), (1, 4096), (4095, 4097), (9999, 10_000)] {
            assert_eq!(read(start, end).expect("read"), bytes[start..end]);
        }
        for (start, end) in [(9000, 10_001), (20_000, 20_001)] {
            let error = read(start, end).expect_err("beyond the end");
            assert_eq!(error.kind(), io::ErrorKind::UnexpectedEof);
        }
    }
}
