//! The loop that resumes one coroutine after the other.

use std::cell::{Cell, RefCell};
use std::mem::ManuallyDrop;
use std::panic::{self, AssertUnwindSafe};
use std::rc::Rc;

use corosensei::Coroutine;
use corosensei::stack::DefaultStack;

use super::current::run_thread;
use super::queue::{Event, ThreadId};
use super::thread_locals::ThreadLocals;
use super::world::{Halt, World};

const STACK_BYTES: usize = 1536 * 1024;

struct Thread {
    coroutine: Coroutine<(), (), ()>,
    locals: ThreadLocals,
}

struct Executor {
    world: Rc<RefCell<World>>,
    /// By id.
    threads: Vec<Option<Thread>>,
    spare_stacks: Vec<DefaultStack>,
}

impl Executor {
    fn next(&self) -> Result<ThreadId, Halt> {
        let world = &mut *self.world.borrow_mut();
        if let Some(halt) = world.halt.take() {
            return Err(halt);
        }
        world.running = world.queue.next(&mut world.rng).ok_or(Halt::Deadlock)?;
        Ok(world.running)
    }

    fn start(&mut self, id: ThreadId) -> Thread {
        let world = Rc::clone(&self.world);
        let work = world.borrow_mut().unstarted.remove(&id);
        let work = work.expect("a thread without a coroutine has not run");
        let new_stack = || DefaultStack::new(STACK_BYTES).expect("memory for a stack");
        let stack = self.spare_stacks.pop().unwrap_or_else(new_stack);
        Thread {
            coroutine: Coroutine::with_stack(stack, move |yielder, ()| {
                run_thread(&world, yielder, work);
            }),
            locals: ThreadLocals::new(),
        }
    }

    /// Runs a thread until it blocks or ends.
    fn resume(&mut self, id: ThreadId) {
        if self.threads.len() <= id {
            self.threads.resize_with(id + 1, || None);
        }
        let mut thread = self.threads[id].take().unwrap_or_else(|| self.start(id));
        thread.locals.enter(&mut || {
            thread.coroutine.resume(());
        });
        if !thread.coroutine.done() {
            self.threads[id] = Some(thread);
            return;
        }
        self.spare_stacks.push(thread.coroutine.into_stack());
        let mut world = self.world.borrow_mut();
        world.threads.remove(&id);
        world.queue.wake(Event::ThreadEnded(id), usize::MAX);
    }
}

/// Runs `main` as the first process of a simulation, until it returns.
///
/// The memory of killed threads, and of those left at the end, is never freed: others may point into their stacks.
///
/// # Errors
/// When the simulation ends before `main` does.
pub fn try_run<T: 'static>(seed: u64, main: impl FnOnce() -> T + 'static) -> Result<T, Halt> {
    let outcome = Rc::new(Cell::new(None));
    let mut world = World::new(seed);
    let process = world.add_process("simulation");
    let sender = Rc::clone(&outcome);
    let work = move || sender.set(Some(panic::catch_unwind(AssertUnwindSafe(main))));
    world.add_thread(process, Box::new(work));
    let mut executor = ManuallyDrop::new(Executor {
        world: Rc::new(RefCell::new(world)),
        threads: Vec::new(),
        spare_stacks: Vec::new(),
    });
    loop {
        let id = executor.next()?;
        executor.resume(id);
        if let Some(outcome) = outcome.take() {
            return Ok(outcome.unwrap_or_else(|payload| panic::resume_unwind(payload)));
        }
    }
}

/// As [`try_run`], for tests.
///
/// # Panics
/// When the simulation ends before `main` does.
pub fn run<T: 'static>(seed: u64, main: impl FnOnce() -> T + 'static) -> T {
    try_run(seed, main).unwrap_or_else(|halt| panic!("{halt}"))
}
