//! The state of one simulation that its threads share.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;

use fastrand::Rng;

use super::queue::{Event, ProcessId, RunQueue, ThreadId};

/// So many switches and looks at the clock within one millisecond count as a livelock.
const MAX_STEPS_PER_MS: u32 = 500_000;

pub(crate) type Work = Box<dyn FnOnce()>;

/// Why a simulation ended before its main function did.
#[derive(Debug, PartialEq, Eq)]
pub enum Halt {
    /// A thread called [`halt`](crate::halt).
    Requested,
    /// Every thread waits without a deadline.
    Deadlock,
    /// A process is busy while no time passes. Has its name.
    Livelock(String),
}

impl fmt::Display for Halt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Requested => write!(f, "the simulation was halted"),
            Self::Deadlock => write!(f, "all threads wait for ever"),
            Self::Livelock(process) => write!(f, "{process} is busy while no time passes"),
        }
    }
}

pub(crate) struct ProcessState {
    pub(crate) name: Rc<str>,
    pub(crate) is_alive: bool,
    pub(crate) wall_clock_offset_ms: i64,
    /// The longest that a preempted thread stays without a processor.
    pub(crate) max_stall_ms: u64,
}

pub(crate) struct World {
    pub(crate) queue: RunQueue,
    pub(crate) rng: Rng,
    pub(crate) processes: Vec<ProcessState>,
    /// The threads that have not ended.
    pub(crate) threads: BTreeSet<ThreadId>,
    /// What those that have not run yet are to do.
    pub(super) unstarted: BTreeMap<ThreadId, Work>,
    pub(super) running: ThreadId,
    pub(super) halt: Option<Halt>,
    /// A millisecond, and the steps that were taken in it.
    steps: (u64, u32),
    /// Of a hundred preemption points, how many switch threads.
    pub(super) preemption_percent: u8,
}

impl World {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed).fork();
        Self {
            queue: RunQueue::default(),
            preemption_percent: [2, 20, 80][rng.usize(..3)],
            rng,
            processes: Vec::new(),
            threads: BTreeSet::new(),
            unstarted: BTreeMap::new(),
            running: 0,
            halt: None,
            steps: (0, 0),
        }
    }

    pub(crate) fn add_process(&mut self, name: &str) -> ProcessId {
        self.processes.push(ProcessState {
            name: name.into(),
            is_alive: true,
            wall_clock_offset_ms: 0,
            max_stall_ms: 0,
        });
        self.processes.len() - 1
    }

    pub(crate) fn add_thread(&mut self, process: ProcessId, work: Work) -> ThreadId {
        let id = self.queue.add(process);
        self.threads.insert(id);
        self.unstarted.insert(id, work);
        id
    }

    pub(crate) fn running_process(&self) -> ProcessId {
        self.queue.process_of(self.running)
    }

    /// Counts a step of the running thread. Returns whether the simulation goes on.
    pub(super) fn step(&mut self) -> bool {
        let now_ms = self.queue.now_ms();
        let before = if self.steps.0 == now_ms {
            self.steps.1
        } else {
            0
        };
        self.steps = (now_ms, before + 1);
        if before == MAX_STEPS_PER_MS {
            let name = &self.processes[self.running_process()].name;
            self.halt = Some(Halt::Livelock(name.to_string()));
        }
        self.halt.is_none()
    }

    /// Its threads never run again.
    pub(crate) fn kill(&mut self, process: ProcessId) {
        self.processes[process].is_alive = false;
        self.threads.retain(|&id| {
            let survives = self.queue.process_of(id) != process;
            if !survives {
                self.queue.remove(id);
            }
            survives
        });
        self.queue.wake(Event::ProcessEnded(process), usize::MAX);
    }
}
