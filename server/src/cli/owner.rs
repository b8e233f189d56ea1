//! Leaves a data directory to its owner after another user has written into it.
//!
//! An operator runs commands as root, and the service's own user could not open the files that they make. Changing to that
//! user is no way out: root may have read settings and keys, or restored files, that the owner cannot open.

use std::ffi::CStr;
use std::fmt;
use std::io::{self, Write as _};
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Dir, FileType, Gid, Mode, OFlags, Stat, Uid};
use rustix::fs::{fchown, fstat, open, openat, statat};
use rustix::io::Errno;
use rustix::process::geteuid;

use super::secure::quoted;

const IDENTITY: &str = "meta.properties";
/// The deepest files are those of `metadata-backup.N/__cluster_metadata-0`.
const MAX_DEPTH: usize = 3;
const READ: OFlags = OFlags::RDONLY
    .union(OFlags::NONBLOCK)
    .union(OFlags::CLOEXEC);

/// A data directory that belongs to another user than this process's.
pub(super) struct ForeignDir {
    dir: PathBuf,
    /// The directory itself, or else the nearest one above it that exists.
    nearest: OwnedFd,
    /// The way from there to the directory.
    missing: PathBuf,
    user: Uid,
    group: Gid,
}

/// Runs `work`, and then gives all files of this user in `dirs` to their directory's owner, even if `work` has failed.
/// `work` is passed the directories that belong to another user.
pub(super) fn leaving_to_owners<T>(dirs: &[PathBuf], work: impl FnOnce(&[ForeignDir]) -> T) -> T {
    let foreign = ForeignDir::among(dirs);
    let result = work(&foreign);
    for dir in foreign {
        if let Err(error) = dir.hand_over() {
            // Nothing is left to tell it to when stderr is gone.
            let _ = writeln!(
                io::stderr(),
                "highwater: cannot give the files in {dir} to that user: {error}. Before that user starts the \
                 node, run as root: {}",
                dir.chown_command()
            );
        }
    }
    result
}

impl ForeignDir {
    /// The owner is that of `meta.properties`. For root it may also be that of the directory or of the nearest one above
    /// that exists, or for a new directory that of another of `dirs`. Any other user who may write there is taken to be
    /// meant to.
    fn among(dirs: &[PathBuf]) -> Vec<Self> {
        let sibling = match dirs.iter().find(|dir| dir.join(IDENTITY).exists()) {
            Some(formatted) => Self::find(formatted, None),
            None => dirs.iter().find_map(|dir| Self::find(dir, None)),
        };
        let fallback = sibling.map(|it| (it.user, it.group));
        Vec::from_iter(dirs.iter().filter_map(|dir| Self::find(dir, fallback)))
    }

    fn find(dir: &Path, fallback: Option<(Uid, Gid)>) -> Option<Self> {
        let dir = std::path::absolute(dir).ok()?;
        let (found, nearest) = dir
            .ancestors()
            .find_map(|it| Some((it, open(it, READ | OFlags::DIRECTORY, Mode::empty()).ok()?)))?;
        let missing = dir.strip_prefix(found).ok()?.to_owned();
        // That way would lead to folders that are not new.
        if missing.iter().any(|name| name == "..") {
            return None;
        }
        let me = geteuid();
        let owner = |it: Stat| (Uid::from_raw(it.st_uid), Gid::from_raw(it.st_gid));
        let identity = statat(&nearest, missing.join(IDENTITY), AtFlags::SYMLINK_NOFOLLOW);
        let fallback = fallback.filter(|_| identity.is_err());
        let for_root = fstat(&nearest).map(owner).into_iter().chain(fallback);
        let mut candidates =
            (identity.map(owner).into_iter()).chain(for_root.filter(|_| me.is_root()));
        let (user, group) = candidates.find(|(user, _)| !user.is_root() && *user != me)?;
        Some(ForeignDir {
            dir,
            nearest,
            missing,
            user,
            group,
        })
    }

    /// What root can run in place of [`leaving_to_owners`]. It follows no link inside the directory.
    pub(super) fn chown_command(&self) -> String {
        let top = (self.dir.ancestors()).nth(self.missing.iter().count().saturating_sub(1));
        // The slash makes chown enter a directory that is a link.
        let top = quoted(top.unwrap_or(&self.dir).join(""));
        format!(
            "chown -R {}:{} {top}",
            self.user.as_raw(),
            self.group.as_raw()
        )
    }

    /// The owner may change the directory meanwhile. So all is done through descriptors, and no link leads to a file that
    /// is not in a directory of the owner.
    fn hand_over(&self) -> io::Result<()> {
        let mut dir = self.nearest.try_clone()?;
        for name in &self.missing {
            let flags = READ | OFlags::DIRECTORY | OFlags::NOFOLLOW;
            dir = match openat(&dir, name, flags, Mode::empty()) {
                Err(Errno::NOENT | Errno::NOTDIR) => return Ok(()),
                opened => opened?,
            };
            self.give(dir.as_fd(), MAX_DEPTH)?;
        }
        // A mistyped path may name any folder. One that the command has not even locked stays as it is.
        let has = |name: &str| statat(&dir, name, AtFlags::SYMLINK_NOFOLLOW).is_ok();
        if has(IDENTITY) || has(".lock") {
            self.give(dir.as_fd(), 0)?;
        }
        Ok(())
    }

    /// Gives away `file` if it is this user's, and what is in it down to [`MAX_DEPTH`].
    fn give(&self, file: BorrowedFd<'_>, depth: usize) -> io::Result<()> {
        let found = fstat(file)?;
        let is_dir = FileType::from_raw_mode(found.st_mode).is_dir();
        if is_dir && depth < MAX_DEPTH {
            for entry in Dir::read_from(file)? {
                self.give_entry(file, entry?.file_name(), depth + 1)?;
            }
        }
        // A second hard link may be the file's real place.
        if found.st_uid == geteuid().as_raw() && (is_dir || found.st_nlink == 1) {
            fchown(file, Some(self.user), Some(self.group))?;
        }
        Ok(())
    }

    fn give_entry(&self, dir: BorrowedFd<'_>, name: &CStr, depth: usize) -> io::Result<()> {
        if [c".", c"..", c"lost+found"].contains(&name) {
            return Ok(());
        }
        let found = statat(dir, name, AtFlags::SYMLINK_NOFOLLOW)?;
        let kind = FileType::from_raw_mode(found.st_mode);
        let flags = match kind {
            FileType::Directory => OFlags::NOFOLLOW,
            FileType::RegularFile if found.st_uid == geteuid().as_raw() => OFlags::NOFOLLOW,
            // A partition's folder may be a link.
            FileType::Symlink if depth == 1 => OFlags::DIRECTORY,
            _ => return Ok(()),
        };
        let file = match openat(dir, name, READ | flags, Mode::empty()) {
            Err(Errno::NOENT | Errno::NOTDIR) => return Ok(()),
            opened => opened?,
        };
        if kind.is_symlink() && fstat(&file)?.st_uid != self.user.as_raw() {
            return Ok(());
        }
        self.give(file.as_fd(), depth)
    }
}

impl fmt::Display for ForeignDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of user {}", self.dir.display(), self.user.as_raw())
    }
}
