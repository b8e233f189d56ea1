//! The handler of SIGBUS, which an access to a map raises if its page cannot be read. [`highwater_host::read_errors`]
//! has the design.

use std::ffi::c_void;
use std::io;
use std::ops::Range;
use std::sync::OnceLock;

use highwater_host::read_errors::Fault;
use highwater_host::{salvage, system};
use rustix::mm::{Advice, MapFlags, ProtFlags, madvise, mmap, mmap_anonymous};

/// So far around a page that has failed, a map reads page by page.
const NEAR_BYTES: usize = 2 << 20;

/// What SIGBUS did before [`on_sigbus`] was installed, or why that could not be installed.
static PREVIOUS_ACTION: OnceLock<Result<libc::sigaction, io::ErrorKind>> = OnceLock::new();

/// Installs [`on_sigbus`] for the process, once, so that a mapped page that cannot be read becomes a read error and
/// does not end the process.
pub(super) fn install_handler() -> io::Result<()> {
    let installed = PREVIOUS_ACTION.get_or_init(|| {
        // SAFETY: all zeros is a valid `sigaction` with an empty mask, both pointers are to live values, and the
        // handler has the signature that SA_SIGINFO asks for.
        unsafe {
            let mut action: libc::sigaction = std::mem::zeroed();
            let mut previous = action;
            action.sa_sigaction = on_sigbus as *const () as libc::sighandler_t;
            action.sa_flags = libc::SA_SIGINFO;
            match libc::sigaction(libc::SIGBUS, &action, &mut previous) {
                0 => Ok(previous),
                _ => Err(io::Error::last_os_error().kind()),
            }
        }
    });
    installed.map(drop).map_err(io::Error::from)
}

/// Lets an access to a [`FileMap`](super::FileMap) succeed when it is repeated. Any other SIGBUS is not handled.
extern "C" fn on_sigbus(signal: libc::c_int, info: *mut libc::siginfo_t, _: *mut c_void) {
    // SAFETY: with SA_SIGINFO the kernel passes a valid, initialised `siginfo_t`.
    let (code, address) = unsafe { ((*info).si_code, (*info).si_addr()) };
    // Raised by an access of this thread, rather than sent by a process at an arbitrary moment.
    let is_access = system::is_access_fault(code);
    if is_access && let Some(fault) = Fault::at(address.addr()) {
        let is_mended = fault.isolate_page() && (read_again(&fault) || fill_page(&fault).is_ok());
        if is_mended || replace_by_zeros(&fault).is_ok() {
            return;
        }
    }
    // SAFETY: these calls are async-signal-safe, and the action is one that the kernel returned.
    unsafe {
        if is_access && let Some(Ok(previous)) = PREVIOUS_ACTION.get() {
            libc::sigaction(signal, previous, std::ptr::null_mut());
        } else {
            libc::signal(signal, libc::SIG_DFL);
            libc::raise(signal);
        }
    }
}

/// The start of `addresses`, for a system call.
fn start_of(addresses: &Range<usize>) -> *mut c_void {
    std::ptr::without_provenance_mut(addresses.start)
}

/// Whether the page can be read without its neighbours. False where the system cannot tell without another signal.
fn read_again(fault: &Fault) -> bool {
    let advise = |addresses: &Range<usize>, advice| {
        // SAFETY: the interrupted code borrows from the map, and advice about reading changes no byte.
        unsafe { madvise(start_of(addresses), addresses.len(), advice) }.is_ok()
    };
    // The kernel's read-ahead would join the page to the bad block again. The rest of a long walk still needs it.
    let (map, page) = (&fault.map, &fault.page);
    let near =
        map.start.max(page.start.saturating_sub(NEAR_BYTES))..map.end.min(page.end + NEAR_BYTES);
    for advice in [Some(Advice::Random), system::small_pages_advice()]
        .into_iter()
        .flatten()
    {
        advise(&near, advice);
    }
    system::populate_advice().is_some_and(|advice| advise(page, advice))
}

fn fill_page(fault: &Fault) -> io::Result<()> {
    let (page, flags) = (&fault.page, MapFlags::SHARED | MapFlags::FIXED);
    let filler = system::file_in_memory(&salvage::filler(0, page.len()))?;
    fault.withdraw_page();
    // SAFETY: the page is part of one of our maps. The interrupted code borrows from it, so it is not unmapped
    // meanwhile; it stays readable, and its owner unmaps it as before.
    unsafe {
        mmap(
            start_of(page),
            page.len(),
            ProtFlags::READ,
            flags,
            &filler,
            0,
        )
    }?;
    Ok(())
}

fn replace_by_zeros(fault: &Fault) -> io::Result<()> {
    let (map, flags) = (&fault.map, MapFlags::PRIVATE | MapFlags::FIXED);
    fault.withdraw_map();
    // SAFETY: as in `fill_page`, for the whole map.
    unsafe { mmap_anonymous(start_of(map), map.len(), ProtFlags::READ, flags) }?;
    Ok(())
}
