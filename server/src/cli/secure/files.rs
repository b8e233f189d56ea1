//! Writes the files that the flags make.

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
    let line = |(key, value): &(_, String)| {
        let key = escaped(AsRef::as_ref(key), b" #!=:");
        let blank = if value.starts_with(' ') { "\\" } else { "" };
        format!("{key}={blank}{}\n", escaped(value, b""))
    };
    entries.iter().map(line).collect()
}

fn escaped(text: &str, special: &[u8]) -> String {
    let escaped = text.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte) if byte == b'\\' || special.contains(&byte) => format!("\\{}", char::from(byte)),
        Ok(byte @ b' '..=b'~') => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    });
    escaped.collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn written_properties_are_read_back_unchanged() {
        let entries = [
            ("#a b=c", " ü\\\nd # e"),
            ("empty", ""),
            ("listeners", "A://:1"),
        ];
        let entries = entries.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let text = super::properties(&entries);
        assert_eq!(
            highwater_config::parse_properties(text.as_bytes()),
            Ok(entries.to_vec())
        );
    }
}
