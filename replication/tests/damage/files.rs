//! A copy of a log directory in memory, and where its batches lie.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use highwater_storage::record_batch::Batches;

/// The contents of each file, by its path within the log directory.
#[derive(Debug, Clone, Default)]
pub(crate) struct Files(pub(crate) BTreeMap<PathBuf, Bytes>);

/// The place of a batch.
#[derive(Debug, Clone)]
pub(crate) struct Stored {
    pub(crate) file: PathBuf,
    pub(crate) positions: Range<usize>,
    pub(crate) offsets: Range<i64>,
}

impl Files {
    pub(crate) fn read(log_dir: &Path) -> Self {
        Self::read_where(log_dir, |_| true)
    }

    /// Reads only the segments in a partition's folder.
    pub(crate) fn read_segments(folder: &Path) -> Self {
        Self::read_where(folder, is_segment)
    }

    fn read_where(log_dir: &Path, is_wanted: fn(&Path) -> bool) -> Self {
        let (mut files, mut folders) = (BTreeMap::new(), vec![log_dir.to_owned()]);
        while let Some(folder) = folders.pop() {
            for entry in folder.read_dir().expect("a folder") {
                let entry = entry.expect("an entry");
                let path = entry.path();
                if entry.file_type().expect("a type").is_dir() {
                    folders.push(path);
                } else if is_wanted(&path) {
                    let name = path.strip_prefix(log_dir).expect("within").to_owned();
                    files.insert(name, std::fs::read(&path).expect("read").into());
                }
            }
        }
        Self(files)
    }

    pub(crate) fn write(&self, log_dir: &Path) {
        let mut folders = BTreeSet::from_iter(self.0.keys().filter_map(|name| name.parent()));
        folders.insert(Path::new(""));
        for folder in folders {
            std::fs::create_dir_all(log_dir.join(folder)).expect("created");
        }
        for (name, bytes) in &self.0 {
            std::fs::write(log_dir.join(name), bytes).expect("written");
        }
    }

    /// The segments, in the order of their offsets.
    pub(crate) fn segments(&self) -> impl Iterator<Item = (&PathBuf, &Bytes)> {
        self.0.iter().filter(|(name, _)| is_segment(name))
    }

    /// The bytes of all segments in a row.
    pub(crate) fn log(&self) -> Bytes {
        let segments = Vec::from_iter(self.segments().map(|(_, bytes)| &bytes[..]));
        segments.concat().into()
    }

    /// The batches of a log without damage.
    pub(crate) fn batches(&self) -> Vec<Stored> {
        let mut all = Vec::new();
        for (file, bytes) in self.segments() {
            let mut position = 0;
            for batch in Batches::new(bytes) {
                let (header, batch) = batch.expect("a sound batch");
                all.push(Stored {
                    file: file.clone(),
                    positions: position..position + batch.len(),
                    offsets: header.base_offset..header.next_offset(),
                });
                position += batch.len();
            }
        }
        all
    }
}

pub(crate) fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "log")
}

/// A folder that is removed when it is dropped. It is in memory where the system offers that, which is much faster.
pub(crate) fn scratch() -> tempfile::TempDir {
    let in_memory = tempfile::tempdir_in("/dev/shm");
    in_memory.unwrap_or_else(|_| tempfile::tempdir().expect("a folder"))
}
