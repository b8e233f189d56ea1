//! A disk of a node's own that can be filled or lose power, and which only root may mount.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::fs::FallocateFlags;
use tempfile::NamedTempFile;

use crate::process::{PATIENCE, poll};

/// Takes the rest of the space.
const FILLER: &str = "filler";
/// Makes the disk smaller.
const BALLAST: &str = "ballast";
/// `EXT4_IOC_SHUTDOWN`, which is also `XFS_IOC_GOINGDOWN`.
const SHUT_DOWN: u32 = 0x8004_587d;
/// The flag with which that writes neither data nor the file system's own journal.
const NO_LOG_FLUSH: u32 = 2;

/// What a small disk is formatted with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileSystem {
    Tmpfs,
    Ext4,
    Xfs,
    Btrfs,
}

/// A mounted file system of limited size; it is unmounted when this is dropped.
#[derive(Debug)]
pub struct SmallDisk {
    mounted_at: PathBuf,
    /// The file behind the loop device. A tmpfs has none.
    image: Option<NamedTempFile>,
}

impl SmallDisk {
    /// Whether this process is root's.
    #[must_use]
    pub fn may_be_mounted() -> bool {
        fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0)
    }

    /// Gives this thread, and what it starts from now on, a mount namespace of their own. A disk that loses power needs
    /// that: the copy of its mount in any other program's new namespace would keep the stopped file system alive.
    ///
    /// # Errors
    /// When this user may not mount, or the system is not Linux.
    #[cfg_attr(target_os = "linux", expect(unsafe_code))]
    pub fn use_private_mounts() -> Result<()> {
        ensure!(cfg!(target_os = "linux"), "only Linux has mount namespaces");
        #[cfg(target_os = "linux")]
        {
            // SAFETY: the call takes no pointer, and the descriptors stay shared with the other threads.
            let result = unsafe { libc::unshare(libc::CLONE_NEWNS) };
            ensure!(result == 0, std::io::Error::last_os_error());
        }
        run(Command::new("mount").args(["--make-rprivate", "/"]))
    }

    /// Mounts a disk of so many MiB at an empty folder, which is made.
    ///
    /// # Errors
    /// When this user may not mount.
    pub fn mount(at: &Path, mebibytes: u32) -> Result<Self> {
        Self::mount_as(FileSystem::Tmpfs, at, mebibytes)
    }

    /// As [`Self::mount`], with any file system.
    ///
    /// # Errors
    /// When this user may not mount, or the program that formats is missing.
    pub fn mount_as(file_system: FileSystem, at: &Path, mebibytes: u32) -> Result<Self> {
        fs::create_dir_all(at)?;
        let mut mount = Command::new("mount");
        let format = match file_system {
            FileSystem::Tmpfs => None,
            FileSystem::Ext4 => Some("mkfs.ext4"),
            FileSystem::Xfs => Some("mkfs.xfs"),
            FileSystem::Btrfs => Some("mkfs.btrfs"),
        };
        let image = if let Some(format) = format {
            // There it is removed with the cluster's folder, also if the tests are killed.
            let image = NamedTempFile::new_in(at.parent().context("a folder has no parent")?)?;
            image.as_file().set_len(u64::from(mebibytes) << 20)?;
            run(Command::new(format).arg("-q").arg(image.path()))?;
            mount.args(["-o", "loop"]).arg(image.path());
            Some(image)
        } else {
            let size = format!("size={mebibytes}m");
            mount.args(["-t", "tmpfs", "-o", &size, "highwater-small-disk"]);
            None
        };
        run(mount.arg(at)).context("cannot mount a small disk, which only root may")?;
        Ok(Self {
            mounted_at: at.to_owned(),
            image,
        })
    }

    fn image(&self) -> Result<&Path> {
        Ok(self.image.as_ref().context("a tmpfs has no image")?.path())
    }

    /// Stops the file system as a power cut would: what has not reached the image never will.
    #[expect(unsafe_code)]
    pub(super) fn shut_down(&self) -> Result<()> {
        let folder = File::open(&self.mounted_at)?;
        // If the disk were not mounted, the call would stop the file system of the machine itself.
        let device = rustix::fs::fstat(&folder)?.st_dev;
        let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
        let backing =
            fs::read_to_string(format!("/sys/dev/block/{major}:{minor}/loop/backing_file"))
                .with_context(|| format!("{} is on no loop device", self.mounted_at.display()))?;
        ensure!(
            Path::new(backing.trim_end()) == self.image()?.canonicalize()?,
            "{} is on another image, {backing}",
            self.mounted_at.display()
        );
        let flags = NO_LOG_FLUSH;
        // SAFETY: the call only reads the four bytes of `flags`.
        let result = unsafe { libc::ioctl(folder.as_raw_fd(), SHUT_DOWN as _, &raw const flags) };
        ensure!(result == 0, std::io::Error::last_os_error());
        Ok(())
    }

    /// Unmounts the disk, which drops its page cache, and mounts what the image has.
    pub(super) fn mount_again(&self) -> Result<()> {
        let unmount = || run(Command::new("umount").arg(&self.mounted_at));
        // A child that another test is starting has this process's descriptors for a moment.
        poll(PATIENCE, || unmount().ok()).map_or_else(unmount, Ok)?;
        run(Command::new("mount")
            .args(["-o", "loop"])
            .args([self.image()?, &self.mounted_at]))
    }

    /// Takes all but so many MiB of the free space.
    ///
    /// # Errors
    /// I/O errors.
    pub fn leave_free(&self, mebibytes: u32) -> Result<()> {
        let ballast = File::create(self.mounted_at.join(BALLAST))?;
        let space = rustix::fs::statvfs(&self.mounted_at)?;
        let excess = (space.f_bfree * space.f_frsize).saturating_sub(u64::from(mebibytes) << 20);
        Ok(rustix::fs::fallocate(
            ballast,
            FallocateFlags::empty(),
            0,
            excess.max(1),
        )?)
    }

    /// Writes until there is no space left.
    ///
    /// # Errors
    /// I/O errors other than the one that is wanted.
    pub fn fill(&self) -> Result<()> {
        let mut filler = File::create(self.mounted_at.join(FILLER))?;
        // Smaller pieces at the end, so that not a page is left.
        for piece in [1 << 20, 4096, 1] {
            let piece = vec![0; piece];
            loop {
                match filler.write(&piece) {
                    Ok(written) if written > 0 => {}
                    Ok(_) => break,
                    Err(error) if error.kind() == ErrorKind::StorageFull => break,
                    Err(error) => return Err(error).context("cannot fill the disk"),
                }
            }
        }
        Ok(())
    }

    /// Gives back a part of what [`SmallDisk::fill`] took.
    ///
    /// # Errors
    /// I/O errors; also when nothing was filled.
    pub fn give_back(&self, mebibytes: u32) -> Result<()> {
        let filler = File::options()
            .write(true)
            .open(self.mounted_at.join(FILLER))?;
        let len = filler.metadata()?.len();
        Ok(filler.set_len(len.saturating_sub(u64::from(mebibytes) << 20))?)
    }

    /// Gives back what [`SmallDisk::fill`] took.
    ///
    /// # Errors
    /// I/O errors; also when nothing was filled.
    pub fn make_space(&self) -> Result<()> {
        fs::remove_file(self.mounted_at.join(FILLER)).context("cannot make space")
    }
}

fn run(command: &mut Command) -> Result<()> {
    let output = (command.output()).with_context(|| format!("cannot run {command:?}"))?;
    let error = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{command:?}: {}", error.trim());
    Ok(())
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // Lazily: a process that still ends may have files open.
        let unmounted = Command::new("umount")
            .arg("-l")
            .arg(&self.mounted_at)
            .status();
        if !unmounted.is_ok_and(|status| status.success()) {
            eprintln!("{} stays mounted", self.mounted_at.display());
        }
    }
}
