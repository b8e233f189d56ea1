//! btrfs counts data as used only once it is written back.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::ioctl::{Opcode, Updater, ioctl, opcode};
use uuid::Uuid;

const SUPER_MAGIC: u32 = 0x9123_683E;
const BTRFS_IOC_FS_INFO: Opcode = opcode::read::<FsInfo>(0x94, 31);

/// The kernel's `struct btrfs_ioctl_fs_info_args`.
#[repr(C)]
struct FsInfo {
    devices: [u64; 2],
    fsid: [u8; 16],
    rest: [u8; 992],
}

/// The bytes that wait for their writeback on the file system of `dir`, if that is btrfs. 0 if the kernel does not say,
/// as in a container without `/sys`.
pub(crate) fn unwritten_on_btrfs(dir: &Path) -> io::Result<Option<u64>> {
    let is_btrfs = rustix::fs::statfs(dir)?.f_type as u32 == SUPER_MAGIC;
    Ok(is_btrfs.then(|| unwritten_bytes(dir).unwrap_or(0)))
}

#[expect(unsafe_code)]
fn unwritten_bytes(dir: &Path) -> Option<u64> {
    let dir = File::open(dir).ok()?;
    let mut info = FsInfo {
        devices: [0; 2],
        fsid: [0; 16],
        rest: [0; 992],
    };
    // SAFETY: `info` has the size and the layout that this call expects, and any bytes are valid in it.
    unsafe { ioctl(&dir, Updater::<BTRFS_IOC_FS_INFO, _>::new(&mut info)) }.ok()?;
    let fsid = Uuid::from_bytes(info.fsid);
    let path = format!("/sys/fs/btrfs/{fsid}/allocation/data/bytes_may_use");
    std::fs::read_to_string(path).ok()?.trim().parse().ok()
}
