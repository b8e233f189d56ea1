//! Limits and signals of the process.

use std::io;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Asked for where the hard limit of open files is "unlimited".
const MANY_FILES: u64 = 1 << 20;

/// Raises the number of open files as far as the system allows. macOS allows less than its hard limit says.
pub fn raise_open_file_limit() -> io::Result<()> {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(MANY_FILES);
    let Some(current) = current.filter(|current| *current < wanted) else {
        return Ok(());
    };
    halve_until_accepted(wanted, current, |limit| {
        let current = Some(limit);
        Ok(setrlimit(Resource::Nofile, Rlimit { current, maximum })?)
    })
}

/// Sets the size of a socket's buffer. Linux lowers one that is too large; macOS and the BSDs may refuse it.
#[cfg(feature = "tokio")]
pub(crate) fn set_socket_buffer(
    bytes: usize,
    set: impl Fn(usize) -> io::Result<()>,
) -> io::Result<()> {
    halve_until_accepted(bytes as u64, 0, |bytes| set(bytes as usize))
}

/// Calls `set` with `value`, and with half of it after each error. Gives up with the last error when the value would be
/// `lower_bound` or less.
fn halve_until_accepted(
    mut value: u64,
    lower_bound: u64,
    mut set: impl FnMut(u64) -> io::Result<()>,
) -> io::Result<()> {
    loop {
        match set(value) {
            Err(_) if value / 2 > lower_bound => value /= 2,
            result => return result,
        }
    }
}

/// Has this process sent SIGCONT when its parent ends. Other systems do that only for a process group that has stopped by
/// then, and miss one that takes its SIGSTOP a moment later.
pub fn continue_when_parent_ends() -> io::Result<()> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::CONT))?;
    }
    Ok(())
}

/// The bytes in a socket's send queue, where the system tells.
#[cfg(feature = "tokio")]
#[cfg_attr(not(target_os = "linux"), allow(unused_variables))]
pub(crate) fn send_queue_bytes(socket: std::os::fd::BorrowedFd<'_>) -> Option<usize> {
    #[cfg(target_os = "linux")]
    if super::flavor::use_linux() {
        use std::os::fd::AsRawFd as _;
        let mut bytes: libc::c_int = 0;
        // SAFETY: the call writes one int, and `bytes` outlives it.
        #[expect(unsafe_code)]
        let result = unsafe { libc::ioctl(socket.as_raw_fd(), libc::TIOCOUTQ, &raw mut bytes) };
        return usize::try_from(bytes).ok().filter(|_| result == 0);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_limit_is_halved_but_never_lowered() {
        let reached = |allowed| {
            let mut last = 0;
            let result = halve_until_accepted(MANY_FILES, 256, |limit| {
                last = limit;
                (limit <= allowed)
                    .then_some(())
                    .ok_or(io::ErrorKind::InvalidInput.into())
            });
            result.ok().map(|()| last)
        };
        assert_eq!(reached(u64::MAX), Some(MANY_FILES));
        assert_eq!(reached(10_240), Some(8192));
        assert_eq!(reached(300), None);
    }
}
