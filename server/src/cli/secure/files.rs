//! Writes the files that the flags make.

use std::fmt::Write as _;
use std::fs::Permissions;
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::Context as _;

/// Who may read a file.
#[derive(Clone, Copy)]
pub(in crate::cli) enum Mode {
    Owner = 0o600,
    Everybody = 0o644,
}

/// Replaces the file in one step, so that a running node never reads half of it.
pub(in crate::cli) fn write(
    path: &Path,
    bytes: impl AsRef<[u8]>,
    mode: Mode,
) -> anyhow::Result<()> {
    let write = || {
        let mut file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(Path::new(".")))?;
        file.as_file()
            .set_permissions(Permissions::from_mode(mode as u32))?;
        file.write_all(bytes.as_ref())?;
        file.as_file().sync_all()?;
        file.persist(path).map_err(|error| error.error)
    };
    write()
        .map(drop)
        .with_context(|| format!("cannot write {}", path.display()))
}

/// As [`write`], unless the file holds that already.
pub(super) fn update(path: &Path, bytes: impl AsRef<[u8]>, mode: Mode) -> anyhow::Result<()> {
    if std::fs::read(path).is_ok_and(|old| old == bytes.as_ref()) {
        Ok(())
    } else {
        write(path, bytes, mode)
    }
}

/// `None` if there is no such file.
pub(in crate::cli) fn read(path: &Path) -> anyhow::Result<Option<String>> {
    match std::fs::read(path) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

/// Lines of a properties file, in ASCII: Java reads one as Latin-1.
pub(in crate::cli) fn properties(entries: &[(impl AsRef<str>, String)]) -> String {
    let mut text = String::new();
    for (key, value) in entries {
        text.extend([key.as_ref(), "="]);
        for unit in value.replace('\\', "\\\\").encode_utf16() {
            let _ = match u8::try_from(unit) {
                Ok(byte @ b' '..=b'~') => write!(text, "{}", char::from(byte)),
                _ => write!(text, "\\u{unit:04x}"),
            };
        }
        text.push('\n');
    }
    text
}
