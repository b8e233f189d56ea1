//! A group of threads that are paused and killed together, and share a wall clock.

use std::rc::Rc;

use crate::scheduler::{Event, ProcessId, crash, is_simulated, wait, with_world};

/// A simulated process. Threads belong to the process of the thread that starts them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Process(ProcessId);

impl Process {
    /// Starts a process, which ends with all its threads when `main` returns.
    pub fn spawn(name: &str, main: impl FnOnce() + Send + 'static) -> Self {
        let work = move || {
            main();
            crash()
        };
        with_world(|world| {
            let process = world.add_process(name);
            world.add_thread(process, Box::new(work));
            Self(process)
        })
    }

    /// That of the calling thread; `None` outside of a simulation.
    pub fn current() -> Option<Self> {
        is_simulated().then(|| Self(with_world(|world| world.running_process())))
    }

    /// The name that it was started with.
    pub fn name(self) -> Rc<str> {
        with_world(|world| Rc::clone(&world.processes[self.0].name))
    }

    /// Whether it has neither ended nor been killed.
    pub fn is_alive(self) -> bool {
        with_world(|world| world.processes[self.0].is_alive)
    }

    /// As SIGSTOP. Its clocks go on.
    pub fn pause(self) {
        with_world(|world| world.queue.pause(self.0));
    }

    /// As SIGCONT.
    pub fn resume(self) {
        with_world(|world| world.queue.resume(self.0));
    }

    /// As SIGKILL: no destructor runs. Its sockets and files stay open until their owners release them.
    pub fn kill(self) {
        if Self::current() == Some(self) {
            crash();
        }
        with_world(|world| world.kill(self.0));
    }

    /// Blocks until it has ended.
    pub fn wait(self) {
        if self.is_alive() {
            wait(Event::ProcessEnded(self.0), None);
        }
    }

    /// Sets how far its wall clock is ahead of the true time.
    pub fn set_wall_clock_offset(self, offset_ms: i64) {
        with_world(|world| world.processes[self.0].wall_clock_offset_ms = offset_ms);
    }

    /// Lets single threads stall for up to so long, as on an overloaded machine.
    pub fn set_max_stall(self, max_stall_ms: u64) {
        with_world(|world| world.processes[self.0].max_stall_ms = max_stall_ms);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::sync::{Arc, mpsc};
    use std::thread::{self, sleep};
    use std::time::{Duration, Instant, SystemTime};

    use super::*;
    use crate::scheduler::{Halt, run, try_run};

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn the_order_of_threads_and_of_hash_tables_follows_from_the_seed() {
        fn orders() -> (Vec<u8>, Vec<u8>) {
            let (sender, received) = mpsc::channel();
            for (number, sender) in (0..12).zip(std::iter::repeat(sender)) {
                thread::spawn(move || sender.send(number));
            }
            let hashed: HashSet<u8> = (0..12).collect();
            (received.iter().collect(), hashed.into_iter().collect())
        }
        let (first, other) = (run(1, orders), run(2, orders));
        assert_eq!(first, run(1, orders));
        assert!(first.0 != other.0 && first.1 != other.1);
    }

    #[test]
    fn a_runtime_with_workers_runs_on_the_calling_thread_in_simulated_time() {
        let real_thread = rustix::thread::gettid();
        run(0, move || {
            let mut builder = tokio::runtime::Builder::new_multi_thread();
            let runtime = builder.worker_threads(2).enable_time().build().unwrap();
            let began = Instant::now();
            let task = runtime.spawn(async {
                tokio::time::sleep(HOUR).await;
                tokio::task::spawn_blocking(|| sleep(HOUR)).await.unwrap();
                rustix::thread::gettid()
            });
            assert_eq!(runtime.block_on(task).unwrap(), real_thread);
            assert_eq!(began.elapsed(), 2 * HOUR);
        });
    }

    #[test]
    fn pausing_and_killing_reach_every_thread() {
        run(0, || {
            let ticks = Arc::new(AtomicU32::new(0));
            let counter = Arc::clone(&ticks);
            let tick = move || loop {
                counter.fetch_add(1, Ordering::Relaxed);
                sleep(HOUR);
            };
            let process = Process::spawn("ticker", || drop(thread::spawn(tick).join()));
            let ticks_after = |time| {
                sleep(time);
                ticks.load(Ordering::Relaxed)
            };
            assert_eq!(ticks_after(HOUR / 2), 1);
            process.pause();
            assert_eq!(ticks_after(9 * HOUR), 1);
            process.resume();
            assert_eq!(ticks_after(HOUR / 2), 2);
            process.kill();
            assert_eq!(ticks_after(9 * HOUR), 2);
            assert_eq!(Arc::strong_count(&ticks), 2, "no destructor ran");
        });
    }

    #[test]
    fn each_process_has_a_wall_clock_of_its_own() {
        run(0, || {
            let (sender, time) = mpsc::channel();
            Process::spawn("late", move || sender.send(SystemTime::now()).unwrap())
                .set_wall_clock_offset(-3_600_000);
            assert_eq!(time.recv().unwrap() + HOUR, SystemTime::now());
        });
    }

    #[test]
    fn a_simulation_that_gets_nowhere_is_halted() {
        assert_eq!(try_run(0, thread::park), Err(Halt::Deadlock));
        let spinning = try_run::<()>(0, || {
            loop {
                thread::yield_now();
            }
        });
        assert_eq!(spinning, Err(Halt::Livelock("simulation".into())));
    }
}
