//! Finds the file that a reference means. A URL is only a name here, and is never fetched.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use highwater_schema_formats::{Format, Names};
use percent_encoding::percent_decode_str;

use crate::Reference;
use crate::files::disk::{self, Source, folder_of, or_current, real};
use crate::files::error::{Cause, Result};
use crate::files::format::Extension;

pub(crate) struct Search {
    /// The folders to look in, besides that of the file that refers.
    roots: Vec<PathBuf>,
    /// What the files in and below a folder define. Read only when a reference needs it.
    catalogues: HashMap<(PathBuf, Extension), Catalogue>,
}

type Catalogue = Vec<Result<(PathBuf, Source)>>;

impl Search {
    pub(crate) fn new(roots: Vec<PathBuf>) -> Self {
        Self {
            roots,
            catalogues: HashMap::new(),
        }
    }

    /// The export of the version that `reference` names, in or below the folder of `from` or a root.
    pub(crate) fn find_export(&mut self, reference: &Reference, from: &Path) -> Option<PathBuf> {
        let is_wanted = |source: &Source| {
            source.export.as_ref().is_some_and(|it| {
                it.subject.as_ref() == Some(&reference.subject)
                    && it.version.is_none_or(|it| it == reference.version)
            })
        };
        let roots = self.roots.iter().map(PathBuf::as_path);
        [folder_of(from)]
            .into_iter()
            .chain(roots)
            .find_map(|folder| {
                let entry = self.catalogues.entry((folder.to_owned(), Extension::Json));
                let files = entry.or_insert_with(|| catalogue(folder, Extension::Json));
                let found = files.iter().flatten().find(|(_, it)| is_wanted(it));
                found.map(|(path, _)| path.clone())
            })
    }

    /// The file that `name` stands for in the file `from`.
    pub(crate) fn find(
        &mut self,
        format: Format,
        name: &str,
        from: &Path,
    ) -> Result<PathBuf, Cause> {
        let own = folder_of(from).to_owned();
        let mut folders = self.roots.clone();
        if format == Format::Protobuf {
            // As for protoc, the roots come first. An import's path often begins above the importing file.
            if !folders.contains(&own) {
                folders.push(own.clone());
            }
            let own = real(&own);
            let all = folders.iter().map(PathBuf::as_path).chain(own.ancestors());
            let found = all.map(|it| it.join(name)).find(|it| it.is_file());
            return found.ok_or_else(|| not_found(name, &folders));
        }
        folders.retain(|it| *it != own);
        folders.insert(0, own);
        let path = name.trim_start_matches("file://");
        if format == Format::Json && !path.starts_with('/') {
            let relative = percent_decode_str(path).decode_utf8_lossy();
            let mut paths = folders
                .iter()
                .map(|it| it.join(relative.trim_start_matches("./")));
            if let Some(path) = paths.find(|it| it.is_file()) {
                return Ok(path);
            }
        }
        self.by_definition(format, name, &folders)
    }

    fn by_definition(
        &mut self,
        format: Format,
        name: &str,
        folders: &[PathBuf],
    ) -> Result<PathBuf, Cause> {
        let mut unreadable = None;
        let attempts = Extension::all_for(format).iter().flat_map(|extension| {
            [Closeness::Own, Closeness::Nested, Closeness::Relative]
                .map(|closeness| (*extension, closeness))
        });
        for (extension, closeness) in attempts {
            for folder in folders {
                let entry = self.catalogues.entry((folder.clone(), extension));
                let files = &*entry.or_insert_with(|| catalogue(folder, extension));
                let fitting = files.iter().flatten().filter(|(_, it)| {
                    it.format == format && closeness.holds(format, name, &it.names)
                });
                let mut paths = Vec::from_iter(fitting.map(|(path, _)| path));
                // A build's output below the folder may have copies.
                let depth = paths.iter().map(|it| it.iter().count()).min();
                paths.retain(|it| Some(it.iter().count()) == depth);
                match paths[..] {
                    [] => {}
                    [only] => return Ok(only.clone()),
                    [one, other, ..] => {
                        return Err(Cause::Ambiguous(
                            name.to_owned(),
                            one.clone(),
                            other.clone(),
                        ));
                    }
                }
                unreadable = unreadable.or_else(|| {
                    files
                        .iter()
                        .find_map(|it| Some(it.as_ref().err()?.to_string()))
                });
            }
        }
        Err(match unreadable {
            Some(error) => Cause::MaybeUnreadable(name.to_owned(), error),
            None => not_found(name, folders),
        })
    }
}

/// How a file can define a name.
#[derive(Clone, Copy)]
enum Closeness {
    Own,
    Nested,
    /// An Avro type in the null namespace, or an `$id` that ends in a relative `$ref`.
    Relative,
}

impl Closeness {
    fn holds(self, format: Format, name: &str, names: &Names) -> bool {
        let mut defined = names.defined.iter();
        match (self, format) {
            (Self::Own, _) => names.own.as_deref() == Some(name),
            (Self::Nested, _) => defined.any(|it| it == name),
            (Self::Relative, Format::Avro) => defined.any(|it| name.rsplit('.').next() == Some(it)),
            (Self::Relative, _) => {
                let end = format!("/{}", name.trim_start_matches(['.', '/']));
                defined.any(|it| it.ends_with(&end))
            }
        }
    }
}

fn catalogue(folder: &Path, extension: Extension) -> Catalogue {
    let mut files = disk::list(folder);
    files.retain(|file| !matches!(file, Ok(path) if Extension::of(path) != Some(extension)));
    let with_source =
        |path: PathBuf| disk::read(&path, Some(extension.format())).map(|source| (path, source));
    files
        .into_iter()
        .map(|file| file.and_then(with_source))
        .collect()
}

fn not_found(name: &str, folders: &[PathBuf]) -> Cause {
    let places = Vec::from_iter(
        folders
            .iter()
            .map(|it| format!("'{}'", or_current(it).display())),
    );
    Cause::NotFound {
        name: name.to_owned(),
        places: format!("the folder {}", places.join(" or ")),
    }
}
