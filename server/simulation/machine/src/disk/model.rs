//! The tree of a disk's files and directories. Pure; paths are relative to the root.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use fastrand::Rng;

use super::contents::{Contents, Data, Outcome};
use super::directory::{Change, Directory, InodeId};

const ROOT: InodeId = 0;
/// Unreachable inodes are dropped after this many creations.
const SWEEP_INTERVAL: u64 = 512;

/// What a reader sees at a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Entry {
    Directory,
    File(Arc<Data>, SystemTime),
}

/// A directory comes before what is in it.
pub(super) type Listing = BTreeMap<PathBuf, Entry>;

#[derive(Debug)]
pub(super) struct FileInode {
    pub(super) contents: Contents,
    pub(super) modified: SystemTime,
    /// Written or reserved.
    pub(super) allocated_bytes: usize,
    /// A writeback has failed and no descriptor has reported it, so the next one that is opened will.
    pub(super) has_unseen_error: bool,
}

#[derive(Debug)]
pub(super) struct Model {
    files: BTreeMap<InodeId, FileInode>,
    dirs: BTreeMap<InodeId, Directory>,
    last_id: InodeId,
}

impl Model {
    pub(super) fn new() -> Self {
        Self {
            files: BTreeMap::new(),
            dirs: [(ROOT, Directory::default())].into(),
            last_id: ROOT,
        }
    }

    pub(super) fn find(&self, path: &Path) -> Option<InodeId> {
        path.iter().try_fold(ROOT, |id, name| {
            self.dirs.get(&id)?.entries().get(name).copied()
        })
    }

    /// The file at `path` after a power cut that loses all that is not synced.
    pub(super) fn synced(&self, path: &Path) -> Option<&Data> {
        let id = path.iter().try_fold(ROOT, |id, name| {
            self.dirs.get(&id)?.synced_entries().get(name).copied()
        })?;
        Some(self.files.get(&id)?.contents.synced())
    }

    /// None for a directory, and for a file that no power cut can bring back.
    pub(super) fn file(&mut self, id: InodeId) -> Option<&mut FileInode> {
        self.files.get_mut(&id)
    }

    pub(super) fn file_at(&mut self, path: &Path) -> Option<&mut FileInode> {
        self.file(self.find(path)?)
    }

    fn change(&mut self, path: &Path, change: impl FnOnce(OsString) -> Change) {
        let parent = path.parent().and_then(|parent| self.find(parent));
        match (
            parent.and_then(|id| self.dirs.get_mut(&id)),
            path.file_name(),
        ) {
            (Some(dir), Some(name)) => dir.change(change(name.to_owned())),
            _ => panic!("the directory of {path:?} was not created through the host"),
        }
    }

    pub(super) fn create(&mut self, path: &Path, entry: Entry) -> InodeId {
        self.last_id += 1;
        let id = self.last_id;
        if let Entry::File(data, modified) = entry {
            let file = FileInode {
                allocated_bytes: data.len,
                contents: Contents::durable(data),
                modified,
                has_unseen_error: false,
            };
            self.files.insert(id, file);
        } else {
            self.dirs.insert(id, Directory::default());
        }
        self.change(path, |name| Change::Create(name, id));
        if id.is_multiple_of(SWEEP_INTERVAL) {
            self.drop_unreachable();
        }
        id
    }

    fn drop_unreachable(&mut self) {
        let (mut reached, mut next) = (BTreeSet::new(), vec![ROOT]);
        while let Some(id) = next.pop() {
            if reached.insert(id)
                && let Some(dir) = self.dirs.get(&id)
            {
                next.extend(dir.referenced());
            }
        }
        self.files.retain(|id, _| reached.contains(id));
        self.dirs.retain(|id, _| reached.contains(id));
    }

    pub(super) fn remove(&mut self, path: &Path) {
        self.change(path, Change::Remove);
    }

    pub(super) fn rename(&mut self, from: &Path, to: &Path) {
        let (Some(id), Some(name)) = (self.find(from), from.file_name()) else {
            panic!("{from:?} was not created through the host");
        };
        if from.parent() == to.parent() {
            return self.change(to, |to| Change::Rename(name.to_owned(), to));
        }
        // Directories lose their changes independently, so this is atomic only if it is durable at once.
        self.remove(from);
        self.change(to, |name| Change::Create(name, id));
        self.sync_ancestors(from);
        self.sync_ancestors(to);
    }

    /// What an fsync that begins now covers.
    pub(super) fn version(&self, id: InodeId) -> usize {
        match self.files.get(&id) {
            Some(file) => file.contents.version(),
            None => self.dirs.get(&id).map_or(0, Directory::version),
        }
    }

    pub(super) fn sync(&mut self, id: InodeId, version: usize) {
        if let Some(file) = self.files.get_mut(&id) {
            file.contents.sync(version);
        } else if let Some(dir) = self.dirs.get_mut(&id) {
            dir.sync(version);
        }
    }

    fn sync_ancestors(&mut self, path: &Path) {
        for dir in path.ancestors().skip(1) {
            if let Some(id) = self.find(dir) {
                self.sync(id, self.version(id));
            }
        }
    }

    pub(super) fn sync_everything(&mut self) {
        for file in self.files.values_mut() {
            file.contents.sync(file.contents.version());
        }
        for dir in self.dirs.values_mut() {
            dir.sync(dir.version());
        }
    }

    /// `path` and all below it, without the root.
    pub(super) fn list(&self, path: &Path) -> Listing {
        let mut listing = Listing::new();
        let mut next = Vec::from_iter(self.find(path).map(|id| (path.to_owned(), id)));
        while let Some((path, id)) = next.pop() {
            if let Some(file) = self.files.get(&id) {
                listing.insert(
                    path,
                    Entry::File(Arc::clone(file.contents.cached()), file.modified),
                );
            } else {
                next.extend(children(&path, &self.dirs[&id]));
                listing.extend((id != ROOT).then_some((path, Entry::Directory)));
            }
        }
        listing
    }

    /// The space of all files that have a name.
    pub(super) fn allocated_bytes(&self) -> usize {
        let (mut bytes, mut next) = (0, vec![ROOT]);
        while let Some(id) = next.pop() {
            match self.files.get(&id) {
                Some(file) => bytes += file.allocated_bytes,
                None => next.extend(self.dirs[&id].entries().values()),
            }
        }
        bytes
    }

    /// Durably replaces `path` and all below it by what `source` has there.
    pub(super) fn replace(&mut self, path: &Path, source: &Listing) {
        if path.as_os_str().is_empty() {
            self.dirs.insert(ROOT, Directory::default());
        } else if self.find(path).is_some() {
            self.remove(path);
        }
        self.sync_ancestors(path);
        for (other, entry) in source {
            if other.starts_with(path) || (path.starts_with(other) && self.find(other).is_none()) {
                self.create(other, entry.clone());
                self.sync_ancestors(other);
            }
        }
    }

    /// Durably puts the files that `source` has below `path` in place, and leaves all others.
    pub(super) fn overlay(&mut self, path: &Path, source: &Listing) {
        for (other, entry) in source {
            if other.starts_with(path) && *entry != Entry::Directory {
                self.replace(other, source);
            }
        }
    }

    /// Loses some or all of what is not durable, and describes each loss.
    pub(super) fn cut_power(&mut self, loses_all: bool, rng: &mut Rng) -> Vec<(PathBuf, String)> {
        let mut losses = Vec::new();
        let mut next = vec![(PathBuf::new(), ROOT)];
        while let Some((path, id)) = next.pop() {
            if let Some(dir) = self.dirs.get_mut(&id) {
                let all = dir.unsynced_count();
                let kept = match rng.u8(..4) {
                    _ if loses_all => 0,
                    0 => 0,
                    1 => rng.usize(..=all),
                    _ => all,
                };
                let lost: Vec<_> = dir.cut_power(kept).iter().map(Change::to_string).collect();
                next.extend(children(&path, dir));
                if !lost.is_empty() {
                    losses.push((path, format!("undone: {}", lost.join(", "))));
                }
            } else if let Some(file) = self.files.get_mut(&id) {
                file.has_unseen_error = false;
                if file.contents.is_durable() {
                    continue;
                }
                let outcome = rng
                    .choice(Outcome::ALL)
                    .filter(|_| !loses_all)
                    .unwrap_or(Outcome::Lost);
                let before = Arc::clone(file.contents.cached());
                file.contents.cut_power(outcome, rng);
                let after = file.contents.cached();
                if *after != before {
                    file.allocated_bytes = after.len;
                    losses.push((
                        path,
                        format!("{outcome:?}: had {} bytes, has {}", before.len, after.len),
                    ));
                }
            }
        }
        losses
    }
}

fn children(path: &Path, dir: &Directory) -> impl Iterator<Item = (PathBuf, InodeId)> {
    dir.entries()
        .iter()
        .map(|(name, id)| (path.join(name), *id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_cannot_come_back_is_forgotten() {
        let mut model = Model::new();
        let [a, b] = ["a", "b"].map(Path::new);
        let [gone, back] = [a, b]
            .map(|path| model.create(path, Entry::File(Arc::default(), SystemTime::UNIX_EPOCH)));
        model.remove(a);
        model.sync_everything();
        model.remove(b);
        model.drop_unreachable();
        model.cut_power(true, &mut Rng::with_seed(0));
        assert!(model.file(gone).is_none() && model.file(back).is_some());
        assert_eq!(model.find(b), Some(back));
    }

    #[test]
    fn a_file_is_synced_with_its_bytes_and_every_name_of_its_path() {
        let (mut model, path) = (Model::new(), Path::new("dir/file"));
        let dir = model.create(Path::new("dir"), Entry::Directory);
        let file = model.create(path, Entry::File(Arc::default(), SystemTime::UNIX_EPOCH));
        model.file(file).unwrap().contents.write(0, b"text");
        let lengths = [dir, ROOT, file].map(|id| {
            model.sync(id, model.version(id));
            model.synced(path).map(|data| data.len)
        });
        assert_eq!(lengths, [None, Some(0), Some(4)]);
    }

    #[test]
    fn what_moves_to_another_directory_has_one_name() {
        for seed in 0..50 {
            let mut model = Model::new();
            model.create(Path::new("a"), Entry::Directory);
            model.sync_everything();
            model.create(Path::new("b"), Entry::Directory);
            model.rename(Path::new("a"), Path::new("b/a"));
            model.cut_power(false, &mut Rng::with_seed(seed));
            assert_eq!(
                model
                    .list(Path::new(""))
                    .keys()
                    .filter(|path| path.ends_with("a"))
                    .count(),
                1
            );
        }
    }
}
