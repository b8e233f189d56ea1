//! The system's allocator, which counts what is in use.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicIsize, AtomicUsize};

#[global_allocator]
static ALLOCATOR: Counting = Counting;
static IN_USE: AtomicIsize = AtomicIsize::new(0);
static PEAK: AtomicIsize = AtomicIsize::new(0);
static CALLS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static IS_COUNTED: Cell<bool> = const { Cell::new(true) };
}

struct Counting;

fn count(bytes: isize) {
    if IS_COUNTED.get() {
        CALLS.fetch_add(1, Relaxed);
        PEAK.fetch_max(IN_USE.fetch_add(bytes, Relaxed) + bytes, Relaxed);
    }
}

#[expect(unsafe_code)]
// SAFETY: every call goes to the system's allocator unchanged, and counting allocates nothing.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        // SAFETY: the caller's promises are those that the system's allocator needs.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        // SAFETY: the memory came from this allocator.
        unsafe { System.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size.cast_signed() - layout.size().cast_signed());
        // SAFETY: as for both of the above.
        unsafe { System.realloc(pointer, layout, size) }
    }
}

/// The calls of the allocator so far: a measure of work that does not depend on the machine.
pub(crate) fn calls() -> usize {
    CALLS.load(Relaxed)
}

/// For the threads of clients.
pub(crate) fn leave_out_this_thread() {
    IS_COUNTED.set(false);
}

/// Bytes since the moment at which it was made.
#[derive(Clone, Copy)]
pub(crate) struct Meter(isize);

impl Meter {
    pub(crate) fn begin() -> Self {
        let base = IN_USE.load(Relaxed);
        PEAK.store(base, Relaxed);
        Meter(base)
    }

    pub(crate) fn in_use(self) -> usize {
        (IN_USE.load(Relaxed) - self.0).max(0).cast_unsigned()
    }

    pub(crate) fn peak(self) -> usize {
        (PEAK.load(Relaxed) - self.0).max(0).cast_unsigned()
    }
}
