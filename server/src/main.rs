//! The `highwater` binary.

use std::process::ExitCode;

/// Reserves address space without memory behind it until it is used, so that a length claimed by a client costs
/// nothing, and gives unused memory back.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The first byte of a C string that jemalloc reads before `main`.
// SAFETY: jemalloc defines the symbol as a weak `const char *`, for programs to replace.
#[expect(unsafe_code)]
#[unsafe(export_name = "_rjem_malloc_conf")]
static ALLOCATOR_OPTIONS: &u8 = &highwater_host::system::ALLOCATOR_OPTIONS.to_bytes_with_nul()[0];

fn main() -> ExitCode {
    highwater::cli::run(std::env::args_os())
}
