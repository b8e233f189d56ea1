//! The functions of libc through which threads, time and randomness would enter a simulation.
//!
//! The linker prefers a definition in the executable to that of a shared library, so the standard library, tokio,
//! parking_lot and openraft all call these. On a real thread each passes the call on to libc.
#![allow(unsafe_code)]

use std::ffi::{c_int, c_long, c_uint, c_void};
use std::sync::atomic::{AtomicPtr, Ordering};
use std::{mem, ptr, slice};

use libc::{clockid_t, pthread_attr_t, pthread_t, timespec};

use crate::scheduler::{Event, check_progress, is_simulated, now_ms, preempt, wait, with_world};

/// The wall clock at the start: 2026-01-01.
const WALL_START_MS: i64 = 1_767_225_600_000;
/// The monotonic clock at the start; not 0, since code subtracts durations from it.
const MONOTONIC_START_MS: i64 = 1_000_000_000;

/// Defines functions that run their body on a simulated thread, if the condition holds, and libc's namesake otherwise.
macro_rules! overrides {
    ($(fn $name:ident($($argument:ident: $type:ty),* $(,)?) -> $result:ty $(where ($condition:expr))? $body:block)*) => {$(
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $type),*) -> $result {
            type Function = unsafe extern "C" fn($($type),*) -> $result;
            static ORIGINAL: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
            // SAFETY: the caller keeps the contract of libc's function, which has this signature. The bodies use the
            // pointers as that function does.
            unsafe {
                if is_simulated() $(&& $condition)? {
                    return $body;
                }
                let mut original = ORIGINAL.load(Ordering::Relaxed);
                if original.is_null() {
                    original = libc::dlsym(libc::RTLD_NEXT, concat!(stringify!($name), "\0").as_ptr().cast());
                    ORIGINAL.store(original, Ordering::Relaxed);
                }
                mem::transmute::<*mut c_void, Function>(original)($($argument),*)
            }
        }
    )*};
}

overrides! {
    fn pthread_create(
        handle: *mut pthread_t,
        attributes: *const pthread_attr_t,
        start: extern "C" fn(*mut c_void) -> *mut c_void,
        argument: *mut c_void,
    ) -> c_int {
        let work = Box::new(move || {
            start(argument);
        });
        *handle = with_world(|world| world.add_thread(world.running_process(), work)) as pthread_t;
        0
    }

    fn pthread_join(handle: pthread_t, result: *mut *mut c_void) -> c_int {
        assert!(result.is_null(), "results of threads are not simulated");
        let id = handle as usize;
        if with_world(|world| world.threads.contains(&id)) {
            wait(Event::ThreadEnded(id), None);
        }
        0
    }

    // The scheduler frees every thread that ends.
    fn pthread_detach(handle: pthread_t) -> c_int {
        0
    }

    fn sched_yield() -> c_int {
        wait(Event::Never, Some(0));
        0
    }

    fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
        wait(Event::Never, Some(deadline_ms(&*time, false)));
        0
    }

    fn clock_nanosleep(clock: clockid_t, flags: c_int, time: *const timespec, left: *mut timespec) -> c_int {
        wait(Event::Never, Some(deadline_ms(&*time, flags == libc::TIMER_ABSTIME)));
        0
    }

    fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
        let ms = read_clock(clock);
        *time = timespec { tv_sec: ms / 1000, tv_nsec: ms % 1000 * 1_000_000 };
        0
    }

    fn getrandom(buffer: *mut c_void, len: usize, flags: c_uint) -> isize {
        // Callers probe for the function with an empty buffer, which may be null.
        if len > 0 {
            buffer.write_bytes(0, len);
            with_world(|world| world.rng.fill(slice::from_raw_parts_mut(buffer.cast(), len)));
        }
        len as isize
    }

    // Variadic in C; on x86-64 its integers are passed as fixed arguments are.
    fn syscall(number: c_long, a: *mut c_void, b: usize, c: usize, d: *const timespec, e: usize, f: usize) -> c_long
    where ((number == libc::SYS_futex && !is_shared_with_other_tests(a)) || number == libc::SYS_getrandom)
    {
        if number == libc::SYS_getrandom {
            return getrandom(a, b, 0) as c_long;
        }
        futex(a.cast(), b as c_int, c as u32, d).unwrap_or_else(|errno| {
            *libc::__errno_location() = errno;
            -1
        })
    }
}

/// Whether `word` is a static in this crate's unit tests. They run side by side on real threads, which take static
/// locks of the standard library when they start and end. A simulated wait for such a lock would never be woken, so it
/// goes to the kernel. With a product inside, that could hang: a simulated thread may hold a static lock while it waits.
fn is_shared_with_other_tests(word: *const c_void) -> bool {
    // The linker defines them at both ends of the program's image.
    unsafe extern "C" {
        static __executable_start: c_void;
        static _end: c_void;
    }
    cfg!(test) && (&raw const __executable_start..&raw const _end).contains(&word)
}

fn read_clock(clock: clockid_t) -> i64 {
    check_progress();
    if !matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE) {
        // No preemption here: tokio and parking_lot read it under locks that all processes need.
        return MONOTONIC_START_MS + now_ms() as i64;
    }
    preempt();
    let offset = with_world(|world| world.processes[world.running_process()].wall_clock_offset_ms);
    WALL_START_MS + now_ms() as i64 + offset
}

/// The end of a wait for `time`, or until `time` of the monotonic clock, rounded up.
fn deadline_ms(time: &timespec, is_absolute: bool) -> u64 {
    let origin = if is_absolute {
        -MONOTONIC_START_MS
    } else {
        now_ms() as i64
    };
    let fraction = (time.tv_nsec + 999_999) / 1_000_000;
    let whole = time.tv_sec.saturating_mul(1000);
    whole.saturating_add(origin + fraction).max(0) as u64
}

/// # Safety
/// As for the system call: a wait needs a valid `word`, and a `timeout` that is valid or null.
unsafe fn futex(
    word: *const u32,
    operation: c_int,
    value: u32,
    timeout: *const timespec,
) -> Result<c_long, c_int> {
    let event = Event::Futex(word.addr());
    let is_absolute = match operation & !libc::FUTEX_PRIVATE_FLAG {
        libc::FUTEX_WAKE => {
            return Ok(with_world(|world| world.queue.wake(event, value as usize)) as c_long);
        }
        libc::FUTEX_WAIT => false,
        libc::FUTEX_WAIT_BITSET => true,
        other => panic!("futex operation {other} is not simulated"),
    };
    // SAFETY: see above.
    let (current, timeout) = unsafe { (word.read_volatile(), timeout.as_ref()) };
    if current != value {
        return Err(libc::EAGAIN);
    }
    if wait(event, timeout.map(|time| deadline_ms(time, is_absolute))) {
        Ok(0)
    } else {
        Err(libc::ETIMEDOUT)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Mutex, mpsc};
    use std::time::Duration;

    #[test]
    fn a_simulation_waits_for_a_static_lock_that_a_real_thread_holds() {
        static SHARED: Mutex<u32> = Mutex::new(0);
        let (on_locked, locked) = mpsc::channel();
        std::thread::spawn(move || {
            let mut value = SHARED.lock().expect("not poisoned");
            on_locked.send(()).expect("the test waits");
            std::thread::sleep(Duration::from_millis(200));
            *value = 7;
        });
        locked.recv().expect("the thread runs");
        assert_eq!(crate::run(0, || *SHARED.lock().expect("not poisoned")), 7);
    }
}
