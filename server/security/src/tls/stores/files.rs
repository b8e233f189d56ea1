//! The files that stores were read from.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use highwater_host::fs;
use ring::digest::{Context, Digest, SHA256, digest};
use rustls::pki_types::CertificateDer;

use super::system;

const MAX_FILE_BYTES: u64 = 16 << 20;

/// Remembers contents, not times: a mounted secret is replaced by a link, and a copy may keep its time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Files {
    digests: Vec<(PathBuf, Digest)>,
    /// Of the system's trust store, if that was read.
    system: Option<Digest>,
}

impl Files {
    pub(super) fn read(&mut self, path: &Path) -> io::Result<Vec<u8>> {
        let bytes = read(path)?;
        self.digests
            .push((path.to_owned(), digest(&SHA256, &bytes)));
        Ok(bytes)
    }

    pub(super) fn note_system_store(&mut self, certificates: &[CertificateDer<'_>]) {
        self.system = Some(digest_of_all(certificates));
    }

    /// Whether one holds something else now, or can no longer be read.
    pub(crate) fn changed(&self) -> bool {
        let is_stale =
            |known: Digest| digest_of_all(&system::certificates()).as_ref() != known.as_ref();
        self.digests.iter().any(|(path, known)| {
            !read(path).is_ok_and(|bytes| digest(&SHA256, &bytes).as_ref() == known.as_ref())
        }) || self.system.is_some_and(is_stale)
    }
}

fn digest_of_all(certificates: &[CertificateDer<'_>]) -> Digest {
    let mut all = Context::new(&SHA256);
    certificates.iter().for_each(|it| all.update(it));
    all.finish()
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
