//! A disk of a node's own that can be filled, and which only root may mount.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rustix::fs::FallocateFlags;

/// Takes the rest of the space.
const FILLER: &str = "filler";
/// Makes the disk smaller.
const BALLAST: &str = "ballast";

/// What a small disk is formatted with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileSystem {
    Tmpfs,
    Ext4,
    Xfs,
}

/// A mounted file system of limited size; it is unmounted when this is dropped.
#[derive(Debug)]
pub struct SmallDisk {
    mounted_at: PathBuf,
}

impl SmallDisk {
    /// Whether this process is root's.
    #[must_use]
    pub fn may_be_mounted() -> bool {
        fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0)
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
        };
        // The loop device keeps the image when its name has gone.
        let image = tempfile::NamedTempFile::new()?;
        if let Some(format) = format {
            image.as_file().set_len(u64::from(mebibytes) << 20)?;
            run(Command::new(format).arg("-q").arg(image.path()))?;
            mount.args(["-o", "loop"]).arg(image.path());
        } else {
            let size = format!("size={mebibytes}m");
            mount.args(["-t", "tmpfs", "-o", &size, "highwater-small-disk"]);
        }
        run(mount.arg(at)).context("cannot mount a small disk, which only root may")?;
        Ok(Self {
            mounted_at: at.to_owned(),
        })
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
