//! Makes each change to both the real files and the model. Nothing here may let another thread run, as reading the
//! wall clock would.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::{AsRawFd as _, RawFd};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use fastrand::Rng;
use rustix::io::Errno;

use super::directory::InodeId;
use super::faults::Faults;
use super::model::{Entry, Listing, Model};
use super::space::Capacity;

/// For so long before its folder is renamed, a deleted log may be closed on a slow disk.
const DELETION_MS: u64 = 1000;

/// An open file or directory.
#[derive(Debug, Clone)]
pub(super) struct Descriptor {
    pub(super) id: InodeId,
    /// By which it was opened.
    pub(super) path: Arc<Path>,
    /// Linux reports a failed writeback once to every descriptor that was open.
    pub(super) has_sync_error: bool,
}

/// Paths are relative to the root.
#[derive(Debug)]
pub(super) struct State {
    pub(super) root: Arc<Path>,
    pub(super) model: Model,
    pub(super) faults: Faults,
    pub(super) capacity: Option<Capacity>,
    pub(super) rng: Rng,
    /// Closing goes unnoticed: an entry stays until its number is used again.
    pub(super) descriptors: BTreeMap<RawFd, Descriptor>,
    /// What the present process has opened.
    pub(super) opened: BTreeSet<InodeId>,
    /// What it has written to.
    pub(super) written: BTreeSet<InodeId>,
    /// See [`super::Disk::take_unwatched_writes`]. With the time at which each was first opened again.
    pub(super) unwatched: BTreeMap<PathBuf, u64>,
    pub(super) detached: BTreeSet<PathBuf>,
    pub(super) power_cuts: u64,
}

impl State {
    pub(super) fn new(root: Arc<Path>, rng: Rng) -> Self {
        Self {
            root,
            model: Model::new(),
            faults: Faults::default(),
            capacity: None,
            rng,
            descriptors: BTreeMap::new(),
            opened: BTreeSet::new(),
            written: BTreeSet::new(),
            unwatched: BTreeMap::new(),
            detached: BTreeSet::new(),
            power_cuts: 0,
        }
    }

    fn is_detached(&self, path: &Path) -> bool {
        self.detached.iter().any(|dir| path.starts_with(dir))
    }

    pub(super) fn real_path(&self, path: &Path) -> io::Result<PathBuf> {
        if self.is_detached(path) {
            return Err(Errno::IO.into());
        }
        Ok(self.root.join(path))
    }

    /// Options cannot be inspected, so creation and truncation are told by their effect.
    pub(super) fn open(
        &mut self,
        path: &Path,
        options: &OpenOptions,
        now: SystemTime,
    ) -> io::Result<File> {
        let real = self.real_path(path)?;
        if let Some((part, errno)) = &self.faults.refused_opens
            && path.to_string_lossy().contains(&**part)
        {
            return Err((*errno).into());
        }
        let was_unwatched = self.has_unwatched_write(path)?;
        let file = options.open(&real)?;
        if was_unwatched && file.metadata()?.len() > 0 {
            (self.unwatched.entry(path.to_owned())).or_insert_with(crate::now_ms);
        }
        let id = match self.model.find(path) {
            Some(id) => id,
            None if self.faults.is_failed => {
                fs::remove_file(real)?;
                return Err(Errno::IO.into());
            }
            None if self.refuses_names() => {
                fs::remove_file(real)?;
                return Err(Errno::NOSPC.into());
            }
            None => self.model.create(path, Entry::File(Arc::default(), now)),
        };
        if let Some(inode) = self.model.file(id) {
            let len = file.metadata()?.len();
            if len != inode.contents.cached().len as u64 {
                assert_eq!(len, 0, "{path:?} was not written through the host");
                self.on_set_len(id, 0, now);
            }
        }
        self.opened.insert(id);
        self.descriptors.insert(
            file.as_raw_fd(),
            Descriptor {
                id,
                path: path.into(),
                has_sync_error: self
                    .model
                    .file(id)
                    .is_some_and(|inode| inode.has_unseen_error),
            },
        );
        Ok(file)
    }

    /// Writes as much as there is space for.
    pub(super) fn write(
        &mut self,
        file: &File,
        id: InodeId,
        bytes: &[u8],
        position: u64,
        now: SystemTime,
    ) -> io::Result<usize> {
        let free_bytes = self.free_bytes().unwrap_or(usize::MAX);
        let Some(inode) = self.model.file(id).filter(|_| !bytes.is_empty()) else {
            return file.write_at(bytes, position);
        };
        let start = position as usize;
        let end = (inode.allocated_bytes.saturating_add(free_bytes)).min(start + bytes.len());
        if end <= start {
            return Err(Errno::NOSPC.into());
        }
        let bytes = &bytes[..end - start];
        if start >= inode.contents.cached().len && is_pages_of_zeros(bytes) {
            file.set_len(end as u64)?;
            inode.contents.set_len(end);
        } else {
            file.write_all_at(bytes, position)?;
            inode.contents.write(start, bytes);
        }
        if end > inode.allocated_bytes {
            self.faults.allocate(&mut inode.allocated_bytes, end);
        }
        inode.modified = now;
        self.written.insert(id);
        Ok(bytes.len())
    }

    pub(super) fn on_set_len(&mut self, id: InodeId, len: usize, now: SystemTime) {
        let Some(inode) = self.model.file(id) else {
            return;
        };
        // A truncation also frees what was reserved beyond the end.
        if len <= inode.contents.cached().len && len < inode.allocated_bytes {
            self.faults.allocate(&mut inode.allocated_bytes, len);
        }
        inode.contents.set_len(len);
        inode.modified = now;
    }

    /// Only in the model: on tmpfs it would take real memory.
    pub(super) fn reserve(&mut self, id: InodeId, len: usize) -> io::Result<()> {
        let free_bytes = self.free_bytes().unwrap_or(usize::MAX);
        if let Some(inode) = self.model.file(id)
            && len > inode.allocated_bytes
        {
            if len - inode.allocated_bytes > free_bytes {
                return Err(Errno::NOSPC.into());
            }
            self.faults.allocate(&mut inode.allocated_bytes, len);
        }
        Ok(())
    }

    pub(super) fn create_dir(&mut self, path: &Path, recursive: bool) -> io::Result<()> {
        let real = self.real_path(path)?;
        match (self.model.find(path), path.parent()) {
            (Some(id), _) if recursive && self.model.file(id).is_none() => return Ok(()),
            (None, _) if self.faults.is_failed => return Err(Errno::IO.into()),
            (None, _) if self.refuses_names() => return Err(Errno::NOSPC.into()),
            (None, Some(parent)) if recursive => self.create_dir(parent, true)?,
            _ => {}
        }
        fs::create_dir(real)?;
        self.model.create(path, Entry::Directory);
        Ok(())
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(self.real_path(from)?, self.real_path(to)?)?;
        if from != to {
            self.free_space_of(to);
            self.model.rename(from, to);
        }
        if to.to_string_lossy().ends_with("-delete") {
            let closed_ms = crate::now_ms().saturating_sub(DELETION_MS);
            (self.unwatched).retain(|path, ms| !path.starts_with(from) || *ms < closed_ms);
        }
        Ok(())
    }

    pub(super) fn remove(&mut self, path: &Path, is_dir: bool) -> io::Result<()> {
        remove_real(&self.real_path(path)?, is_dir)?;
        self.free_space_of(path);
        self.model.remove(path);
        Ok(())
    }

    fn free_space_of(&mut self, path: &Path) {
        if let Some(inode) = self.model.file_at(path) {
            self.faults.allocate(&mut inode.allocated_bytes, 0);
        }
    }

    pub(super) fn list_attached(&self) -> Listing {
        let mut listing = self.model.list(Path::new(""));
        listing.retain(|path, _| !self.is_detached(path));
        listing
    }

    /// Changes the model, then replaces the real files that differ from it.
    pub(super) fn rewrite(&mut self, change: impl FnOnce(&mut Self)) -> io::Result<()> {
        let before = self.list_attached();
        change(self);
        let after = self.list_attached();
        for (path, entry) in before.iter().rev() {
            if after.get(path) != Some(entry) {
                remove_real(&self.root.join(path), *entry == Entry::Directory)?;
            }
        }
        for (path, entry) in &after {
            match entry {
                _ if before.get(path) == Some(entry) => {}
                Entry::Directory => fs::create_dir(self.root.join(path))?,
                Entry::File(data, _) => {
                    let file = File::create_new(self.root.join(path))?;
                    file.write_all_at(&data.head, 0)?;
                    file.set_len(data.len as u64)?;
                }
            }
        }
        Ok(())
    }
}

fn remove_real(path: &Path, is_dir: bool) -> io::Result<()> {
    if is_dir {
        fs::remove_dir(path)
    } else {
        fs::remove_file(path)
    }
}

fn is_pages_of_zeros(bytes: &[u8]) -> bool {
    static PAGE: [u8; 4096] = [0; 4096];
    bytes.chunks(PAGE.len()).all(|page| page == PAGE)
}
