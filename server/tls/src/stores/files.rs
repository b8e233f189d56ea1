//! The files that stores were read from.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use highwater_host::fs;
use ring::digest::{Digest, SHA256, digest};

const MAX_FILE_BYTES: u64 = 16 << 20;

/// Remembers contents, not times: a mounted secret is replaced by a link, and a copy may keep its time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Files(Vec<(PathBuf, Digest)>);

impl Files {
    pub(super) fn read(&mut self, path: &Path) -> io::Result<Vec<u8>> {
        let bytes = read(path)?;
        self.0.push((path.to_owned(), digest(&SHA256, &bytes)));
        Ok(bytes)
    }

    /// Whether one holds something else now, or can no longer be read.
    pub(crate) fn changed(&self) -> bool {
        self.0.iter().any(|(path, known)| {
            !read(path).is_ok_and(|bytes| digest(&SHA256, &bytes).as_ref() == known.as_ref())
        })
    }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    fs::open(path)?
        .take(MAX_FILE_BYTES + 1)
        .read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other("it is larger than 16 MiB"));
    }
    Ok(bytes)
}
