//! A set of thread-local variables for each coroutine.
//!
//! tokio and the standard library keep the identity of a thread in thread-locals, and only libc can set up and destroy
//! a block of them. So each coroutine borrows the block of a real thread that does nothing but wait for its release.
#![allow(unsafe_code)]

use std::arch::asm;
use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::ptr;
use std::sync::atomic::{AtomicU32, Ordering};

use rustix::thread::futex;

/// For the thread-locals themselves and their destructors.
const LENDER_STACK_BYTES: usize = 256 * 1024;
/// In `AT_HWCAP2`: user space may write the thread pointer.
const HWCAP2_FSGSBASE: u64 = 2;
const ARCH_SET_FS: usize = 0x1002;

/// Must be created and dropped outside of simulated threads.
pub(super) struct ThreadLocals {
    /// In glibc on x86-64, a thread's handle is also its thread pointer.
    lender: libc::pthread_t,
    released: Box<AtomicU32>,
}

impl ThreadLocals {
    pub(super) fn new() -> Self {
        let released = Box::new(AtomicU32::new(0));
        let argument = ptr::from_ref(&*released).cast_mut().cast();
        let mut lender = 0;
        let mut attributes = MaybeUninit::uninit();
        let attributes = attributes.as_mut_ptr();
        // SAFETY: the attributes are initialised before use, and `released` is freed only after the thread was joined.
        let error = unsafe {
            libc::pthread_attr_init(attributes);
            libc::pthread_attr_setstacksize(attributes, LENDER_STACK_BYTES);
            let error = libc::pthread_create(&mut lender, attributes, wait_for_release, argument);
            libc::pthread_attr_destroy(attributes);
            error
        };
        assert_eq!(error, 0, "the operating system has no thread left");
        Self { lender, released }
    }

    /// Runs `work` with these thread-locals. Neither this nor `work` is inlined, as the compiler takes the address of a
    /// thread-local for constant within a function. `extern "C"` turns unwinding with the wrong block into an abort.
    #[inline(never)]
    pub(super) extern "C" fn enter<F: FnMut()>(&self, work: &mut F) {
        let work: &mut dyn FnMut() = std::hint::black_box(work);
        // SAFETY: the lender is alive and touches no thread-local until it is released. Our own block is put back.
        unsafe {
            let own = libc::pthread_self();
            set_thread_pointer(self.lender);
            work();
            set_thread_pointer(own);
        }
    }
}

impl Drop for ThreadLocals {
    /// Waits for the destructors, so that nothing runs beside the simulation.
    fn drop(&mut self) {
        self.released.store(1, Ordering::Release);
        futex::wake(&self.released, futex::Flags::PRIVATE, 1).expect("the address is valid");
        // SAFETY: the lender is joinable, and joined only here.
        unsafe { libc::pthread_join(self.lender, ptr::null_mut()) };
    }
}

extern "C" fn wait_for_release(released: *mut c_void) -> *mut c_void {
    // SAFETY: see `ThreadLocals::new`.
    let released = unsafe { &*released.cast::<AtomicU32>() };
    while released.load(Ordering::Acquire) == 0 {
        // rustix goes past libc, and so past `errno` and our override. An error is an early wake-up.
        let _ = futex::wait(released, futex::Flags::PRIVATE, 0, None);
    }
    ptr::null_mut()
}

/// # Safety
/// `thread` must be alive, and nobody else may use its thread-locals.
unsafe fn set_thread_pointer(thread: libc::pthread_t) {
    // SAFETY: both forms change the FS base and nothing else; the kernel says whether the first is allowed.
    unsafe {
        if libc::getauxval(libc::AT_HWCAP2) & HWCAP2_FSGSBASE != 0 {
            asm!("wrfsbase {}", in(reg) thread, options(nostack));
        } else {
            asm!(
                "syscall",
                inout("rax") libc::SYS_arch_prctl => _,
                in("rdi") ARCH_SET_FS,
                in("rsi") thread,
                out("rcx") _,
                out("r11") _,
                options(nostack),
            );
        }
    }
}
