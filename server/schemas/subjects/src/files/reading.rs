//! The given files and all that they refer to, each with its subject.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

use highwater_schema_formats::{Format, Import, Names, Origin, Schema};
use serde_json::{Map, Value};

use crate::files::disk::{self, Source, below, folder_of, real};
use crate::files::error::{Cause, Result, at};
use crate::files::format::{Extension, may_be_avro};
use crate::files::json_file::{Export, Meaning};
use crate::files::outcome::some_of;
use crate::files::search::Search;

const MAX_DEPTH: usize = 200;

/// Valid schemas with different subjects, each after those that it refers to.
#[derive(Debug, Default)]
pub struct SchemaFiles {
    pub(crate) files: Vec<SchemaFile>,
    /// What was skipped, or is probably not meant as it was read.
    pub warnings: Vec<String>,
}

#[derive(Debug)]
pub struct SchemaFile {
    pub path: PathBuf,
    pub subject: String,
    pub(crate) format: Format,
    pub(crate) text: String,
    pub(crate) names: Names,
    /// Whether the user has said which subject the file is for, if only by its name.
    pub(crate) is_bound: bool,
    /// Whether the text comes from a registry, which may have looser rules than a compiler.
    pub(crate) is_export: bool,
    /// Only an export has any.
    pub(crate) metadata: Map<String, Value>,
    /// The name of each reference, and the index of its target.
    pub(crate) references: Vec<(String, usize)>,
}

/// A file that the user has named, by itself or by its folder.
struct Given<'a> {
    path: PathBuf,
    /// Counts unless the text shows another.
    format: Format,
    /// From `TOPIC=FILE` or `--subject`.
    subject: Option<String>,
    /// The folder to which subjects that are paths are relative.
    root: &'a Path,
    /// Whether the user has said that import paths begin in `root`.
    is_included: bool,
}

impl Given<'_> {
    /// The path below the root. If the root lies within the folders that spell the file's package, the path begins with
    /// those, so that a file has the same subject alone as with its whole tree.
    fn import_path(&self, names: &Names) -> String {
        let path = below(self.root, &self.path);
        let Some((package, name)) = names.package.as_ref().zip(self.path.file_name()) else {
            return path;
        };
        let by_package = format!("{}/{}", package.replace('.', "/"), name.display());
        let whole = below(Path::new("/"), &self.path);
        if !self.is_included
            && by_package.len() > path.len()
            && Path::new(&whole).ends_with(&by_package)
        {
            by_package
        } else {
            path
        }
    }
}

impl SchemaFiles {
    /// Reads files and folders. References are also looked for in the folders `include`.
    ///
    /// A file `TOPIC-key.*` or `TOPIC-value.*` gets that subject, and any other the name by which schemas refer to it:
    /// its full name for Avro, and otherwise its path. `subject` overrides this for a single file, and so
    /// does a path of the form `TOPIC=FILE`.
    ///
    /// # Errors
    /// For the first file that is missing or invalid, or whose subject is taken.
    pub fn read(paths: &[PathBuf], include: &[PathBuf], subject: Option<&str>) -> Result<Self> {
        Self::read_without(None, paths, include, subject).or_else(|error| {
            // Beside other schemas, `.avro` files are often Datagen's variants of one type, or samples.
            let Ok(mut rest) = Self::read_without(Some(Extension::Avro), paths, include, subject)
            else {
                return Err(error);
            };
            rest.warnings.push(format!(
                "Skipped the .avro files that are neither named nor referred to: {error}"
            ));
            Ok(rest)
        })
    }

    /// As [`read`](Self::read), but a folder does not stand for its files with the `ignored` extension.
    fn read_without(
        ignored: Option<Extension>,
        paths: &[PathBuf],
        include: &[PathBuf],
        subject: Option<&str>,
    ) -> Result<Self> {
        let (mut roots, mut given) = (include.to_vec(), Vec::new());
        let mut read = Self::default();
        for folder in include {
            highwater_host::fs::read_dir(folder)
                .map(drop)
                .map_err(at(folder))?;
        }
        for entry in paths {
            let (bound, path) = binding(entry);
            let (folder, files) = files_of(path, ignored, &mut read.warnings)?;
            if bound.is_some() && subject.is_some() {
                return Err(Cause::BoundTwice.at(path));
            } else if bound.is_some() && folder == path {
                return Err(Cause::SubjectOfMany.at(path));
            }
            let including = include.iter().find(|it| real(folder).starts_with(real(it)));
            let root = including.map_or(folder, PathBuf::as_path);
            given.extend(files.into_iter().map(|(path, format)| Given {
                path,
                format,
                subject: bound.clone().or(subject.map(str::to_owned)),
                root,
                is_included: including.is_some(),
            }));
            if !roots.iter().any(|it| it == folder) {
                roots.push(folder.to_owned());
            }
        }
        if let (Some(_), [_, second, ..]) = (subject, &given[..]) {
            return Err(Cause::SubjectOfMany.at(&second.path));
        }
        let mut reader = Reader {
            read,
            search: Search::new(roots),
            by_subject: HashMap::new(),
            open: Vec::new(),
        };
        // All references first, so that a file that is also imported or bound gets no subject by its type or path.
        for file in &given {
            reader.references(file, &disk::read(&file.path, Some(file.format))?)?;
        }
        let imported = reader.read.files.iter().map(|it| &it.path);
        let bound = given.iter().filter(|it| it.subject.is_some());
        let covered = imported.chain(bound.map(|it| &it.path));
        let covered = HashSet::<_>::from_iter(covered.map(|it| real(it)));
        for file in &given {
            let is_bound = file.subject.is_some() || topic_subject(&file.path).is_some();
            if is_bound || !covered.contains(&real(&file.path)) {
                let index = reader.add(file, file.subject.as_deref())?;
                reader.read.files[index].is_bound |= is_bound;
            }
        }
        Ok(reader.read)
    }

    /// Parses a schema with the files that it refers to.
    pub(crate) fn parse(&self, file: &SchemaFile) -> Result<Schema, Cause> {
        let imports = self.imports(file)?;
        Ok(Schema::parse(
            file.format,
            &file.text,
            &imports,
            Origin::New,
        )?)
    }

    /// The direct and indirect references of a file, each after its own.
    pub(crate) fn imports<'a>(&'a self, file: &'a SchemaFile) -> Result<Vec<Import<'a>>, Cause> {
        let (mut targets, mut waiting) = (HashMap::new(), Vec::from_iter(&file.references));
        let mut reached = BTreeSet::new();
        while let Some((name, index)) = waiting.pop() {
            // A registry would take the first file for both.
            let first = *targets
                .entry(name.trim_start_matches("./"))
                .or_insert(*index);
            if first != *index {
                let [one, other] = [first, *index].map(|it| self.files[it].path.clone());
                return Err(Cause::Ambiguous(name.clone(), one, other));
            }
            if reached.insert((*index, name.as_str())) {
                waiting.extend(&self.files[*index].references);
            }
        }
        let import = |(index, name): (usize, &'a str)| (name, &*self.files[index].text);
        Ok(reached.into_iter().map(import).collect())
    }
}

impl SchemaFile {
    /// Whether serializers use this subject for a topic by default.
    pub fn is_of_topic(&self) -> bool {
        is_of_topic(&self.subject)
    }
}

fn is_of_topic(subject: &str) -> bool {
    subject.ends_with("-key") || subject.ends_with("-value")
}

fn topic_subject(path: &Path) -> Option<&str> {
    let stem = path.file_stem()?.to_str()?;
    Some(stem.strip_suffix(".schema").unwrap_or(stem)).filter(|it| is_of_topic(it))
}

/// Splits `TOPIC=FILE` into the subject of the topic's values, and the file. `TOPIC-key=FILE` is for its keys. A file
/// whose name has an equals sign is just that file.
fn binding(entry: &Path) -> (Option<String>, &Path) {
    let is_legal = |it: char| it.is_ascii_alphanumeric() || "._-".contains(it);
    let is_name = |topic: &str| !topic.is_empty() && topic.chars().all(is_legal);
    match entry.to_str().and_then(|it| it.split_once('=')) {
        Some((topic, path)) if is_name(topic.trim()) && !entry.exists() => {
            let suffix = if is_of_topic(topic.trim()) {
                ""
            } else {
                "-value"
            };
            (
                Some(topic.trim().to_owned() + suffix),
                Path::new(path.trim()),
            )
        }
        _ => (None, entry),
    }
}

/// The folder of an argument, and the files that it stands for. Examples and `package.json` often lie beside schemas.
fn files_of<'a>(
    path: &'a Path,
    ignored: Option<Extension>,
    warnings: &mut Vec<String>,
) -> Result<(&'a Path, Vec<(PathBuf, Format)>)> {
    let is_folder = path.metadata().map_err(at(path))?.is_dir();
    let found = if is_folder {
        let mut found = disk::list(path).into_iter().collect::<Result<Vec<_>>>()?;
        found.retain(|file| !Names::is_built_in(&below(path, file)));
        found.retain(|file| Extension::of(file) != ignored);
        without_copies(found, warnings)?
    } else if path.is_file() {
        vec![path.to_owned()]
    } else {
        return Err(Cause::NotRegular.at(path));
    };
    let (mut files, mut skipped) = (Vec::new(), Vec::new());
    for file in found {
        let mut source = disk::read(&file, disk::format_of(&file))?;
        match meaning(&source) {
            Meaning::Data if is_folder && topic_subject(&file).is_none() => {
                skipped.push(file.display().to_string());
                continue;
            }
            Meaning::Data | Meaning::Doubtful if may_be_avro(&source.text) => source.format = Format::Avro,
            Meaning::Data => return Err(Cause::Data.at(&file)),
            Meaning::Doubtful => warnings.push(format!(
                "{} is read as a JSON Schema, but it has no \"$schema\" or \"type\". If it is data, that schema may accept \
                 every value.",
                file.display()
            )),
            Meaning::Schema => {}
        }
        files.push((file, source.format));
    }
    if files.is_empty() {
        return Err(Cause::NoSchemas.at(path));
    }
    if !skipped.is_empty() {
        warnings.push(format!(
            "Skipped as data, for lack of a \"$schema\" or \"type\" of JSON Schema: {}.",
            some_of(skipped)
        ));
    }
    Ok((if is_folder { path } else { folder_of(path) }, files))
}

/// Leaves out each `.avro` file that would get the subject of an `.avsc` file. Projects keep such a copy for Datagen.
fn without_copies(mut files: Vec<PathBuf>, warnings: &mut Vec<String>) -> Result<Vec<PathBuf>> {
    let subjects = |extension| {
        let mut subjects = Vec::new();
        for file in files
            .iter()
            .filter(|file| Extension::of(file) == Some(extension))
        {
            let subject = match topic_subject(file) {
                Some(subject) => Some(subject.to_owned()),
                None => disk::read(file, Some(Format::Avro))?.names.own,
            };
            subjects.extend(subject.map(|subject| (subject, file.clone())));
        }
        Result::<_>::Ok(subjects)
    };
    let candidates = subjects(Extension::Avro)?;
    if candidates.is_empty() {
        return Ok(files);
    }
    let originals = HashMap::<_, _>::from_iter(subjects(Extension::Avsc)?);
    for (subject, copy) in candidates {
        if let Some(original) = originals.get(&subject) {
            warnings.push(format!(
                "Skipped {}, because {} has the same subject.",
                copy.display(),
                original.display()
            ));
            files.retain(|file| *file != copy);
        }
    }
    Ok(files)
}

fn meaning(source: &Source) -> Meaning {
    if source.format == Format::Json && source.export.is_none() {
        Meaning::of(&source.text)
    } else {
        Meaning::Schema
    }
}

type Target<'a> = (&'a str, PathBuf, Option<&'a str>);

struct Reader {
    read: SchemaFiles,
    search: Search,
    by_subject: HashMap<String, usize>,
    /// The chain of files whose references are being read.
    open: Vec<PathBuf>,
}

impl Reader {
    /// Adds a file after its references, unless it is there, and returns its index.
    fn add(&mut self, given: &Given<'_>, subject: Option<&str>) -> Result<usize> {
        let (path, source) = (&given.path, disk::read(&given.path, Some(given.format))?);
        let (format, export) = (source.format, source.export.as_ref());
        let type_name = source
            .names
            .own
            .as_deref()
            .filter(|_| format == Format::Avro);
        let exported = export.and_then(|it| it.subject.as_deref());
        let subject = subject.or(topic_subject(path)).or(exported).or(type_name);
        let subject = subject.map_or_else(|| given.import_path(&source.names), str::to_owned);
        let known = self.by_subject.get(&subject);
        if let Some(index) = known.filter(|it| real(&self.read.files[**it].path) == real(path)) {
            return Ok(*index);
        }
        let references = self.references(given, &source)?;
        let index = self.read.files.len();
        if let Some(other) = self.by_subject.insert(subject.clone(), index) {
            return Err(Cause::SameSubject(subject, self.read.files[other].path.clone()).at(path));
        }
        if export.is_some_and(|it| it.rule_set.is_some()) {
            self.read.warnings.push(format!(
                "{}: the rule set of an export is left out.",
                path.display()
            ));
        }
        let file = SchemaFile {
            path: path.clone(),
            is_bound: is_of_topic(&subject) || exported.is_some(),
            is_export: export.is_some_and(Export::is_stored),
            metadata: export.map(Export::metadata).unwrap_or_default(),
            subject,
            format,
            text: source.text,
            names: source.names,
            references,
        };
        self.read.parse(&file).map_err(at(path))?;
        self.read.files.push(file);
        Ok(index)
    }

    fn references(&mut self, from: &Given<'_>, source: &Source) -> Result<Vec<(String, usize)>> {
        self.enter(&from.path).map_err(at(&from.path))?;
        let mut references = Vec::<(String, usize)>::new();
        let targets = self.targets(&from.path, source).map_err(at(&from.path))?;
        for (name, path, subject) in targets {
            let target = Given {
                format: disk::format_of(&path).unwrap_or(source.format),
                path,
                subject: None,
                ..*from
            };
            let index = self.add(&target, subject)?;
            // One Avro reference brings all types of its file.
            if source.format != Format::Avro || references.iter().all(|(_, it)| *it != index) {
                references.push((name.to_owned(), index));
            }
        }
        self.open.pop();
        Ok(references)
    }

    /// The name of each reference, its file, and the subject that it demands.
    fn targets<'a>(&mut self, from: &Path, source: &'a Source) -> Result<Vec<Target<'a>>, Cause> {
        let (format, mut targets) = (source.format, Vec::new());
        let Some(export) = &source.export else {
            for name in &source.names.needed {
                let subject = (format == Format::Protobuf).then_some(name.as_str());
                targets.push((
                    name.as_str(),
                    self.search.find(format, name, from)?,
                    subject,
                ));
            }
            return Ok(targets);
        };
        for reference in export.references.iter().flatten() {
            let (name, subject) = (&*reference.name, &*reference.subject);
            let path = match self.search.find_export(reference, from) {
                Some(path) => path,
                None if Names::is_built_in(name) => continue,
                None => (self.search.find(format, name, from))
                    .map_err(|_| Cause::MissingExport(subject.to_owned(), reference.version))?,
            };
            targets.push((name, path, Some(subject)));
        }
        Ok(targets)
    }

    fn enter(&mut self, path: &Path) -> Result<(), Cause> {
        let path = real(path);
        if let Some(first) = self.open.iter().position(|it| *it == path) {
            let chain = self.open[first..].iter().chain([&path]);
            let chain = Vec::from_iter(chain.map(|it| below(folder_of(&path), it)));
            return Err(Cause::Cycle(chain.join(" -> ")));
        }
        if self.open.len() == MAX_DEPTH {
            return Err(Cause::TooDeep(MAX_DEPTH));
        }
        self.open.push(path);
        Ok(())
    }
}
