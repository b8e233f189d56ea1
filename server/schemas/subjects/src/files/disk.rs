//! Lists and reads the files of schemas.

use std::collections::HashSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use highwater_host::fs;
use highwater_host::text::decode_mostly_utf8;
use highwater_schema_formats::{Format, Names};

use crate::files::error::{Cause, Result, at};
use crate::files::format::{Extension, detect, is_meant_as_avro};
use crate::files::json_file::Export;

/// The most that a registry takes in one request.
pub(crate) const MAX_FILE_BYTES: u64 = 8 << 20;

/// How a data file of Avro begins.
const AVRO_MAGIC: &[u8] = b"Obj\x01";

/// The format that a file's extension suggests.
pub(crate) fn format_of(path: &Path) -> Option<Format> {
    Extension::of(path).map(Extension::format)
}

/// The schema in a file.
pub(crate) struct Source {
    pub(crate) format: Format,
    pub(crate) text: String,
    pub(crate) names: Names,
    /// What a registry has saved with the text.
    pub(crate) export: Option<Export>,
}

/// Reads a file in whichever encoding and with whichever line ends it was saved.
fn read_text(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    let mut file = fs::open(path).map_err(at(path))?.take(MAX_FILE_BYTES + 1);
    let mut start = file.by_ref().take(AVRO_MAGIC.len() as u64);
    start.read_to_end(&mut bytes).map_err(at(path))?;
    if bytes == AVRO_MAGIC {
        return Err(Cause::AvroData.at(path));
    }
    file.read_to_end(&mut bytes).map_err(at(path))?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(Cause::TooLarge(MAX_FILE_BYTES).at(path));
    }
    let text = decode_mostly_utf8(&bytes)
        .map_err(|(line, reason)| Cause::Encoding(line, reason).at(path))?;
    let text = text
        .trim_start_matches('\u{feff}')
        .trim_end_matches('\u{1a}');
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Reads a schema, which has the `presumed` format unless its text shows another.
pub(crate) fn read(path: &Path, presumed: Option<Format>) -> Result<Source> {
    let mut text = read_text(path)?;
    let mut export = Export::parse(&text).map_err(at(path))?;
    let format = if let Some(export) = &mut export {
        text = std::mem::take(&mut export.schema);
        let name = export.schema_type.as_deref().unwrap_or("AVRO");
        name.parse::<Format>().map_err(at(path))?
    } else {
        detect(&text, presumed).ok_or_else(|| Cause::UnknownFormat.at(path))?
    };
    let names = Names::of(format, &text).map_err(|error| match export {
        Some(_) => Cause::InvalidExport(error).at(path),
        None => Cause::Invalid(error).at(path),
    })?;
    Ok(Source {
        format,
        text,
        names,
        export,
    })
}

/// The schemas in and below `folder`, in order, and the errors of folders that cannot be listed. Hidden entries belong
/// to editors, to git or to Kubernetes.
pub(crate) fn list(folder: &Path) -> Vec<Result<PathBuf>> {
    let (mut found, mut visited) = (Vec::new(), HashSet::new());
    let mut waiting = vec![folder.to_owned()];
    while let Some(path) = waiting.pop() {
        if !or_current(&path).is_dir() {
            found.extend(may_have_schema(&path).then_some(Ok(path)));
        } else if visited.insert(real(&path)) {
            match visible_entries(&path) {
                Ok(entries) => waiting.extend(entries.into_iter().rev()),
                Err(error) => found.push(Err(error)),
            }
        }
    }
    found
}

fn may_have_schema(path: &Path) -> bool {
    match Extension::of(path) {
        Some(Extension::Avro) => read_text(path).is_ok_and(|text| is_meant_as_avro(&text)),
        other => other.is_some(),
    }
}

fn visible_entries(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(or_current(folder)).map_err(at(folder))? {
        let name = entry.map_err(at(folder))?.file_name();
        if !name.as_encoded_bytes().starts_with(b".") {
            paths.push(folder.join(name));
        }
    }
    paths.sort();
    Ok(paths)
}

/// Empty for a bare file name, so that the paths in messages stay as short as the user wrote them.
pub(crate) fn folder_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}

pub(crate) fn or_current(folder: &Path) -> &Path {
    if folder.as_os_str().is_empty() {
        Path::new(".")
    } else {
        folder
    }
}

/// The same for all paths to one file. If there is no such file, reading it reports that.
pub(crate) fn real(path: &Path) -> PathBuf {
    or_current(path)
        .canonicalize()
        .unwrap_or_else(|_| path.to_owned())
}

/// The part of `file` below the last folder that it has in common with `root`. Links are not followed, because a
/// subject must not depend on where they lead.
pub(crate) fn below(root: &Path, file: &Path) -> String {
    let [root, file] = [or_current(root), file].map(|path| {
        let mut steps = Vec::new();
        for step in &real(Path::new(".")).join(path) {
            if step == ".." {
                steps.pop();
            } else {
                steps.push(step.to_string_lossy().into_owned());
            }
        }
        steps
    });
    let common = root.iter().zip(&file).take_while(|(a, b)| a == b).count();
    file[common..].join("/")
}
