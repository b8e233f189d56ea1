//! A long line between two nodes: every byte arrives late, and any number of bytes can be on their way.

use std::collections::VecDeque;
use std::io::{self, Read};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant};

/// The bytes of a stream, and its end, each a fixed time after they were sent.
pub(super) struct Delayed {
    /// Each piece with the time of its arrival. An empty one is the end of the stream.
    on_the_way: Receiver<(Instant, Vec<u8>)>,
    arrived: VecDeque<u8>,
}

impl Delayed {
    /// Starts a thread that reads `source` until it ends or fails.
    pub(super) fn new(mut source: impl Read + Send + 'static, delay: Duration) -> Self {
        let (line, on_the_way) = mpsc::channel();
        thread::spawn(move || {
            let mut buffer = vec![0; 64 << 10];
            loop {
                let read = source.read(&mut buffer).unwrap_or(0);
                let piece = (Instant::now() + delay, buffer[..read].to_vec());
                if line.send(piece).is_err() || read == 0 {
                    return;
                }
            }
        });
        Self {
            on_the_way,
            arrived: VecDeque::new(),
        }
    }
}

impl Read for Delayed {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.arrived.is_empty()
            && let Ok((arrival, piece)) = self.on_the_way.recv()
        {
            thread::sleep(arrival.saturating_duration_since(Instant::now()));
            self.arrived = piece.into();
        }
        self.arrived.read(out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_bytes_arrive_in_order_and_then_the_end() {
        let sent: Vec<u8> = (0..=250).cycle().take(200_000).collect();
        let mut line = Delayed::new(io::Cursor::new(sent.clone()), Duration::from_millis(1));
        let mut arrived = Vec::new();
        line.read_to_end(&mut arrived).unwrap();
        assert_eq!(arrived, sent);
    }
}
