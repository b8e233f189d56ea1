//! The `highwater` binary.

use std::process::ExitCode;

/// Reserves address space without memory behind it until it is used, so that a length claimed by a client costs
/// nothing, and gives unused memory back.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// jemalloc reads this C string before `main`: few arenas, and a thread that gives memory back a second after its last
/// use, also while the broker is idle.
// SAFETY: jemalloc defines the symbol as a weak `const char *`, for programs to replace.
#[expect(unsafe_code)]
#[unsafe(export_name = "_rjem_malloc_conf")]
static ALLOCATOR_OPTIONS: &[u8; 70] =
    b"background_thread:true,narenas:4,dirty_decay_ms:1000,muzzy_decay_ms:0\0";

fn main() -> ExitCode {
    highwater::cli::run(std::env::args_os())
}
