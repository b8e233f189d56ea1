//! Producers in an open loop: requests leave at a fixed rate whether or not answers came, and latency counts from
//! when a request was due.

use std::io::{Read, Write};
use std::num::NonZeroU64;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::produce::Producer;
use super::samples::{Latencies, Samples};
use super::topic::Topic;
use super::window::{LoadThread, Window, join};

/// `rate` requests a second, evenly spaced, over one connection a partition.
pub(crate) fn threads(
    topic: &Topic,
    batch_bytes: usize,
    rate: u32,
) -> Result<Vec<LoadThread<'static>>> {
    let gap = Duration::from_secs(1) / rate;
    let mut threads: Vec<LoadThread<'_>> = Vec::new();
    for partition in 0..topic.partitions {
        let paced = Paced {
            producer: Producer::open(topic, &[partition], batch_bytes)?,
            phase: gap * partition as u32,
            interval: gap * topic.partitions as u32,
            last: OnceLock::new(),
        };
        threads.push(Box::new(move |window| paced.run(window)));
    }
    Ok(threads)
}

struct Paced {
    producer: Producer,
    phase: Duration,
    interval: Duration,
    /// Number of the last request, set before that leaves.
    last: OnceLock<u32>,
}

impl Paced {
    fn due(&self, window: &Window, request: u32) -> Instant {
        window.started + self.phase + self.interval * request
    }

    fn run(&self, window: &Window) -> Result<Samples> {
        std::thread::scope(|scope| {
            let sender = scope.spawn(|| self.send(window));
            let mut samples = self.receive(window).inspect_err(|_| {
                // Ends the sender. If this fails the socket is broken, which ends it too.
                self.producer.stream.shut_down().ok();
            })?;
            samples.send_delays = join(sender)?;
            Ok(samples)
        })
    }

    /// Sends all that is due in the window, however late.
    fn send(&self, window: &Window) -> Result<Latencies> {
        // By default the kernel may end a sleep 50 µs late.
        rustix::thread::set_current_timer_slack(Some(NonZeroU64::MIN))?;
        let mut delays = Latencies::default();
        for request in (0..u32::MAX).take_while(|_| self.last.get().is_none()) {
            let due = self.due(window, request);
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            if window.is_over_at(due) {
                self.last.get_or_init(|| request);
            } else if window.contains(due) {
                delays.push(due.elapsed());
            }
            (&self.producer.stream).write_all(&self.producer.frames[0])?;
        }
        Ok(delays)
    }

    fn receive(&self, window: &Window) -> Result<Samples> {
        let mut samples = Samples::default();
        let mut reply = vec![0; self.producer.reply_bytes];
        for request in (0..u32::MAX).take_while(|i| self.last.get().is_none_or(|last| i <= last)) {
            (&self.producer.stream).read_exact(&mut reply)?;
            let due = self.due(window, request);
            if window.contains(due) {
                samples
                    .paced_in((due - window.begins).as_secs() as usize)
                    .push(due.elapsed());
            }
            self.producer.check(request as usize, &reply)?;
        }
        Ok(samples)
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use compat_tests::raw::Connection;

    use super::super::socket::Socket;
    use super::super::window::{Length, run_window};
    use super::*;

    #[test]
    fn requests_leave_during_a_stall_and_all_of_them_count() -> Result<()> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let stream = Socket::of(Connection::open(listener.local_addr()?)?)?;
        let (mut peer, _) = listener.accept()?;
        // Answers nothing before it has the 50 requests of the window and the one that ends it.
        let stalled = std::thread::spawn(move || {
            peer.read_exact(&mut [0; 51])?;
            peer.write_all(&[0; 51 * 10])
        });
        let paced = Paced {
            producer: Producer {
                stream,
                frames: vec![vec![0].into()],
                reply_bytes: 10,
                error_at: 8,
            },
            phase: Duration::ZERO,
            interval: Duration::from_millis(1),
            last: OnceLock::new(),
        };
        let length = Length::of(Duration::from_millis(50));
        let measured = run_window(length, vec![Box::new(|window| paced.run(window))], &[])?;
        stalled.join().expect("no panic")?;
        let mut latencies = measured.samples.all_paced();
        assert_eq!(latencies.count(), 50);
        // Follows from the order of events, whatever the machine's speed.
        assert!(latencies.percentile_us(0.5) >= 25_000.0);
        Ok(())
    }
}
