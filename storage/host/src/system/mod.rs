//! What differs between operating systems. Each use of something that only Linux has comes with a fallback for other Unix
//! systems. `HIGHWATER_PORTABLE=1` selects the fallbacks on Linux too, so that tests reach them without another build.

#[cfg(target_os = "linux")]
mod btrfs;
mod cgroup;
mod direct;
mod files;
mod flavor;
mod limits;
mod lock;
mod memory;
mod page_cache;
mod process;
mod process_stats;
mod sendfile;

#[cfg(target_os = "linux")]
pub(crate) use btrfs::unwritten_on_btrfs;
pub(crate) use direct::read_direct;
pub(crate) use files::{reserve, sync};
pub(crate) use limits::memory_limit;
pub use limits::{
    GIVEN_MEMORY, STACK_BYTES, Threads, check_data_limit, descriptor_limit, mapped_files_limit,
};
pub use lock::{try_lock, unlock};
pub use memory::file_in_memory;
pub use memory::{
    ALLOCATOR_OPTIONS, is_access_fault, large_pages_advice, page_size, populate_advice,
    small_pages_advice,
};
pub use page_cache::disable_read_ahead;
pub(crate) use page_cache::{
    cache_id, check_writeback, drop_cache, finish_writeback, isolate_page, reserve_ahead,
    reserved_bytes, start_writeback,
};
pub use process::{continue_when_parent_ends, raise_open_file_limit};
#[cfg(feature = "tokio")]
pub(crate) use process::{send_queue_bytes, set_socket_buffer};
pub use process_stats::ProcessStats;
pub use process_stats::ProcessWork;
pub use sendfile::{MIN_SENDFILE_BYTES, SENDFILE_MARGIN_BYTES, detach_page, load_pages};
#[cfg(feature = "tokio")]
pub(crate) use sendfile::{prepare_sendfile, send_before_more, sendfile};
