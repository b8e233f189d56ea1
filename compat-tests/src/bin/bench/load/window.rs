//! The time in which a load is measured.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{ScopedJoinHandle, Thread};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

use super::samples::Samples;
use crate::process::{Used, most_memory_mib};
use crate::report::{Figure, figure};
use crate::touched_memory::TouchedMemory;

const GIB: f64 = (1 << 30) as f64;
/// How often the brokers' memory is looked at during a window, and touched memory is freed.
const MEMORY_INTERVAL: Duration = Duration::from_millis(25);

/// How long a load runs.
#[derive(Clone, Copy)]
pub(crate) struct Length {
    /// Not measured.
    pub(crate) lead_in: Duration,
    pub(crate) measured: Duration,
    /// The window ends early when this many bytes were produced, so that the disk does not fill up.
    pub(crate) max_bytes: usize,
}

impl Length {
    /// For a load that ends by itself.
    pub(crate) const UNTIL_DONE: Self = Self::of(Duration::from_secs(3600));

    pub(crate) const fn of(measured: Duration) -> Self {
        Self {
            lead_in: Duration::ZERO,
            measured,
            max_bytes: usize::MAX,
        }
    }
}

/// Shared by the threads of one load and the thread that measures.
pub(crate) struct Window {
    /// When the lead-in began.
    pub(super) started: Instant,
    pub(super) begins: Instant,
    ends: Instant,
    ended_early: OnceLock<Instant>,
    produced_bytes: AtomicUsize,
    max_bytes: usize,
    measurer: Thread,
}

impl Window {
    fn end(&self) -> Instant {
        self.ended_early
            .get()
            .map_or(self.ends, |early| self.ends.min(*early))
    }

    pub(crate) fn contains(&self, time: Instant) -> bool {
        (self.begins..self.end()).contains(&time)
    }

    pub(crate) fn is_over_at(&self, time: Instant) -> bool {
        time >= self.end()
    }

    /// For a thread whose work is done, since its return would end the window.
    pub(crate) fn sleep_until_over(&self) {
        self.wait_until(self.ends);
    }

    pub(super) fn add_produced(&self, bytes: usize) {
        if self.produced_bytes.fetch_add(bytes, Ordering::Relaxed) >= self.max_bytes {
            self.close();
        }
    }

    pub(super) fn close(&self) {
        self.ended_early.get_or_init(Instant::now);
        self.measurer.unpark();
    }

    fn wait_until(&self, time: Instant) {
        while let Some(left) = time.min(self.end()).checked_duration_since(Instant::now()) {
            std::thread::park_timeout(left);
        }
    }
}

/// The body of one connection's thread. The first that returns ends the window.
pub(crate) type LoadThread<'a> = Box<dyn FnOnce(&Window) -> Result<Samples> + Send + 'a>;

/// What clients saw and brokers used in a window.
pub(crate) struct Measured {
    pub(crate) samples: Samples,
    pub(crate) seconds: f64,
    pub(crate) used: Used,
    /// Of this process.
    pub(crate) load_cpu_seconds: f64,
}

impl Measured {
    /// Of the closed loops.
    pub(crate) fn requests_per_second(&self) -> f64 {
        self.samples.latencies.count() as f64 / self.seconds
    }

    pub(crate) fn cpu_share(&self, name: &str) -> Figure {
        figure(
            name,
            "% of a core",
            self.used.cpu_seconds / self.seconds * 100.0,
        )
    }

    /// The brokers' CPU time for each request of the closed loops.
    pub(crate) fn cpu_of_request(&self, name: &str) -> Figure {
        let requests = self.samples.latencies.count() as f64;
        figure(name, "µs", self.used.cpu_seconds / requests * 1e6)
    }

    /// The most that one broker had during the window.
    pub(crate) fn memory(&self) -> Figure {
        figure("memory", "MiB", self.used.most_memory_mib)
    }

    /// Shows whether the window was long enough for writeback.
    pub(crate) fn written_back(&self) -> Figure {
        figure(
            "written to disk meanwhile",
            "MB",
            self.used.disk_written_bytes / 1e6,
        )
    }

    /// Figures that every closed loop has.
    pub(crate) fn figures(&mut self) -> Vec<Figure> {
        let bytes = self.samples.bytes as f64;
        let mut figures = vec![figure("throughput", "MB/s", bytes / 1e6 / self.seconds)];
        figures.extend(self.samples.latencies.figures(""));
        figures.push(figure(
            "broker CPU",
            "s per GiB",
            self.used.cpu_seconds / (bytes / GIB),
        ));
        figures.push(figure(
            "load CPU",
            "s per GiB",
            self.load_cpu_seconds / (bytes / GIB),
        ));
        figures.push(self.memory());
        figures
    }
}

/// Runs `threads`, and looks at the processes `pids` at the edges of the window.
pub(crate) fn run_window(
    length: Length,
    threads: Vec<LoadThread<'_>>,
    pids: &[u32],
) -> Result<Measured> {
    run_window_with(TouchedMemory::fill()?, length, threads, pids)
}

/// [`run_window`], for a load that may go without touched memory.
pub(super) fn run_window_with(
    touched: Option<TouchedMemory>,
    length: Length,
    threads: Vec<LoadThread<'_>>,
    pids: &[u32],
) -> Result<Measured> {
    let look = || anyhow::Ok((Used::by(pids)?, Used::by(&[std::process::id()])?));
    let mut before = look();
    let started = Instant::now();
    let window = &Window {
        started,
        begins: started + length.lead_in,
        ends: started + length.lead_in + length.measured,
        ended_early: OnceLock::new(),
        produced_bytes: AtomicUsize::new(0),
        max_bytes: length.max_bytes,
        measurer: std::thread::current(),
    };
    std::thread::scope(|scope| {
        let mut running = Vec::new();
        for body in threads {
            running.push(scope.spawn(move || {
                let result = body(window);
                window.close();
                result
            }));
        }
        let wait_a_step = |latest: Instant| {
            window.wait_until(latest.min(Instant::now() + MEMORY_INTERVAL));
            let freed = touched.as_ref().map_or(Ok(()), TouchedMemory::free_ahead);
            freed.inspect_err(|_| window.close())
        };
        if !length.lead_in.is_zero() {
            while Instant::now() < window.begins.min(window.end()) {
                wait_a_step(window.begins)?;
            }
            before = look();
        }
        let mut peak_mib: f64 = 0.0;
        while !window.is_over_at(Instant::now()) {
            wait_a_step(window.ends)?;
            // A broker that has died fails the look at the end.
            peak_mib = peak_mib.max(most_memory_mib(pids).unwrap_or(0.0));
        }
        let after = look();
        let mut samples = Samples::default();
        for thread in running {
            samples.merge(join(thread)?);
        }
        let seconds = (window.end() - window.begins).as_secs_f64();
        let (before, after) = (before?, after?);
        Ok(Measured {
            samples,
            seconds,
            used: Used {
                most_memory_mib: peak_mib.max(after.0.most_memory_mib),
                ..after.0.since(before.0)
            },
            load_cpu_seconds: after.1.since(before.1).cpu_seconds,
        })
    })
}

pub(crate) fn join<T>(thread: ScopedJoinHandle<'_, Result<T>>) -> Result<T> {
    thread
        .join()
        .map_err(|_| anyhow!("a load thread panicked"))?
}
