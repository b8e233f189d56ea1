//! The `highwater` binary.
//!
//! The allocator is jemalloc, because it returns memory to the system after a burst, even while the broker is idle, and
//! maps address space without reserving memory for it. This file exports jemalloc's options, so that they apply however
//! the binary is installed.

use std::process::ExitCode;

use tikv_jemalloc_ctl::{epoch, stats};

/// Reserves address space without memory behind it until it is used, so that a length claimed by a client costs
/// nothing, and gives unused memory back.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The first byte of a C string that jemalloc reads before `main`.
// SAFETY: jemalloc defines the symbol as a weak `const char *`, for programs to replace.
#[expect(unsafe_code)]
#[unsafe(export_name = "_rjem_malloc_conf")]
static ALLOCATOR_OPTIONS: &u8 = &highwater_host::system::ALLOCATOR_OPTIONS.to_bytes_with_nul()[0];

/// The bytes that jemalloc has handed out. If frees have left its pages more than an eighth empty, the rest of that waste
/// counts too, since only allocations of the same sizes can use it.
fn allocated_bytes() -> Option<usize> {
    // Its figures are those of the last epoch.
    epoch::advance().ok()?;
    Some((stats::allocated::read().ok()?).max(stats::active::read().ok()? / 8 * 7))
}

fn main() -> ExitCode {
    highwater_host::memory::ALLOCATOR.get_or_init(|| allocated_bytes);
    highwater::cli::run(std::env::args_os())
}
