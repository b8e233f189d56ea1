//! The signals that a command answers by ending in order.

use std::future::poll_fn;
use std::io;
use std::mem::MaybeUninit;
use std::task::Poll;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// Signals that no longer end the process by themselves.
#[derive(Debug)]
pub struct Signals(Vec<(SignalKind, Signal)>);

impl Signals {
    /// Listens for those of `kinds` that the process does not ignore. Whoever started it ignoring one, as `nohup` does
    /// with SIGHUP, wants it to run on; a JVM leaves such a signal alone too.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub fn listen(kinds: &[SignalKind]) -> io::Result<Self> {
        let mut signals = Vec::new();
        for &kind in kinds {
            if !is_ignored(kind)? {
                signals.push((kind, signal(kind)?));
            }
        }
        Ok(Self(signals))
    }

    /// Waits for the next of the signals.
    pub async fn next(&mut self) -> SignalKind {
        poll_fn(|context| {
            let mut signals = self.0.iter_mut();
            let received =
                signals.find_map(|(kind, it)| it.poll_recv(context).is_ready().then_some(*kind));
            received.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

#[expect(unsafe_code)]
fn is_ignored(kind: SignalKind) -> io::Result<bool> {
    let mut action = MaybeUninit::<libc::sigaction>::zeroed();
    // SAFETY: without a new action the call only writes the present one to `action`, for which zeros are valid too.
    unsafe {
        match libc::sigaction(kind.as_raw_value(), std::ptr::null(), action.as_mut_ptr()) {
            0 => Ok(action.assume_init().sa_sigaction == libc::SIG_IGN),
            _ => Err(io::Error::last_os_error()),
        }
    }
}
