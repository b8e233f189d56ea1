//! Ending a connection so that the client gets its last responses: closing with unread input would send a reset.

use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use highwater_host::clock;
use tokio::io::AsyncReadExt;
use tokio::time::Sleep;

use super::Connection;
use crate::channel::Channel;

/// How long the client's end is waited for.
const LINGER: Duration = Duration::from_secs(1);
/// How much input is thrown away meanwhile.
const LINGER_BYTES: usize = 1024 * 1024;
/// How long the end follows the refusal of a login. kafka-python drops a response that arrives together with the end.
const AFTER_FAILED_LOGIN: Duration = Duration::from_millis(300);

impl Connection {
    /// Sends a FIN, then throws away what the client still sends until it closes too, within bounds.
    pub(super) async fn linger(self) {
        let Connection {
            stream,
            idle_timer,
            frames,
            queue,
            running,
            holdings,
            working,
            mut open,
            has_failed_login,
            ..
        } = self;
        drop((frames, queue, running, holdings, working));
        open.report([0; 3]);
        let cut_off = poll_fn(|cx| {
            open.register(cx.waker());
            open.cut().map_or(Poll::Pending, Poll::Ready)
        });
        tokio::select! {
            biased;
            _ = cut_off => {}
            () = shut_down(stream, idle_timer, has_failed_login) => {}
        }
    }
}

async fn shut_down(mut stream: Channel, mut timer: Pin<Box<Sleep>>, has_failed_login: bool) {
    if has_failed_login {
        timer.as_mut().reset(clock::now() + AFTER_FAILED_LOGIN);
        discard(&mut stream, timer.as_mut()).await;
    }
    timer.as_mut().reset(clock::now() + LINGER);
    // TLS has a last message to send, which a client that does not read would hold up.
    let shutdown = tokio::select! {
        biased;
        shutdown = stream.shutdown() => shutdown,
        () = &mut timer => return,
    };
    match shutdown {
        Ok(()) => discard(&mut stream, timer.as_mut()).await,
        Err(error) => tracing::debug!(%error, "shutting down a socket failed"),
    }
}

/// Reads until the client closes, `timer` ends or too much has come.
async fn discard(stream: &mut Channel, mut timer: Pin<&mut Sleep>) {
    let mut left = LINGER_BYTES;
    poll_fn(|cx| {
        if timer.as_mut().poll(cx).is_ready() {
            return Poll::Ready(());
        }
        let mut scratch = [0_u8; 4096];
        while left > 0 {
            match pin!(stream.read(&mut scratch)).poll(cx) {
                Poll::Ready(Ok(0) | Err(_)) => return Poll::Ready(()),
                Poll::Ready(Ok(read)) => left = left.saturating_sub(read),
                Poll::Pending => return Poll::Pending,
            }
        }
        Poll::Ready(())
    })
    .await;
}
