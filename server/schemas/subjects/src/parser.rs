//! Parses schemas with their references, within one request's limits on work and memory.

use highwater_schema_formats::{Import, Origin, Schema, Work};
use md5::{Digest as _, Md5};

use crate::content::Content;
use crate::error::*;
use crate::json::print;
use crate::routes::without_context;
use crate::state::{Subjects, Version};

/// How many times larger than its text an ordinary parsed schema can be.
const EXPANSION: usize = 60;
/// The memory of one value in a schema, with the copies that parsing and printing make.
const VALUE_BYTES: usize = 400;
const BYTES_PER_STEP: usize = 8;

pub(crate) struct Parser<'a> {
    subjects: &'a Subjects,
    pub work: Work,
    pub free_bytes: usize,
}

impl<'a> Parser<'a> {
    /// A subject with many versions gets more work, because a request may parse them all.
    pub(crate) fn new(subjects: &'a Subjects, name: &str, free_bytes: usize) -> Self {
        Self {
            subjects,
            work: Work::new(20_000_000 + 40_000 * subjects.get(name).versions.size().min(1000)),
            free_bytes,
        }
    }

    pub(crate) fn check_memory(&self, bytes: usize) -> Result<()> {
        if bytes > self.free_bytes {
            refuse!(STORE_FAILED, "Not enough memory: {bytes} bytes are needed");
        }
        Ok(())
    }

    /// The schema, and an estimate of its memory.
    pub(crate) fn parse(&mut self, content: &Content, origin: Origin) -> Result<(Schema, usize)> {
        let imports = imports(self.subjects, content, &mut self.work)?;
        let texts = imports.iter().map(|it| it.1).chain([&*content.schema]);
        let length: usize = texts.clone().map(str::len).sum();
        self.work.spend(length / BYTES_PER_STEP).map_err(invalid)?;
        let bytes = texts.map(parsed_bytes).sum();
        self.check_memory(bytes)?;
        let format = content.schema_type.parse().map_err(invalid)?;
        let schema = Schema::parse(format, &content.schema, &imports, origin);
        let schema = schema.map_err(invalid)?;
        // Reading each byte once is paid for already.
        let excess = schema.steps().saturating_sub(length);
        self.work.spend(excess).map_err(invalid)?;
        Ok((schema, bytes))
    }

    pub(crate) fn stored(&mut self, version: &Version) -> Result<(Schema, usize)> {
        let parsed = self.parse(&version.content, Origin::Stored);
        parsed.or_else(|it| refuse!(it.code, "{} (in {})", it.message, version.label()))
    }

    /// Digests of the spellings by which `version` is found; none if it is invalid. They are kept,
    /// so that only the first look-up parses it.
    pub(crate) fn reprints<'v>(&mut self, version: &'v Version) -> Result<&'v [[u8; 16]]> {
        if let Some(digests) = version.reprints.get() {
            return Ok(digests);
        }
        let content = &version.content;
        let texts = match self.spellings(version) {
            Ok(texts) => texts,
            // Neither a limit nor a missing reference lasts, so neither is remembered.
            Err(it) if it.code == STORE_FAILED || self.work.spend(1).is_err() => return Err(it),
            Err(_) if imports(self.subjects, content, &mut self.work).is_err() => return Ok(&[]),
            Err(_) => Vec::new(),
        };
        let digests = texts.iter().map(|text| Md5::digest(text).into()).collect();
        Ok(version.reprints.get_or_init(|| digests))
    }

    /// Its text as we print it, since another registry may have stored it, and as clients send it:
    /// Avro with its references written out, and Protobuf with map entries turned into `map<>`.
    fn spellings(&mut self, version: &Version) -> Result<Vec<String>> {
        let (schema, _) = self.stored(version)?;
        let mut texts = vec![schema.text(false, usize::MAX).map_err(invalid)?];
        if !version.content.references.is_empty() {
            texts.extend(schema.resolved_text(false, usize::MAX).map_err(invalid)?);
            texts.extend(schema.resolved_text(true, usize::MAX).map_err(invalid)?);
        }
        drop(schema);
        texts.extend(self.folded(&version.content)?);
        Ok(texts)
    }

    /// If a Protobuf text has its map entries written out, the text of its descriptor.
    pub(crate) fn folded(&mut self, content: &Content) -> Result<Option<String>> {
        if content.schema.contains("map_entry")
            && let Some(descriptor) = self
                .parse(content, Origin::Stored)?
                .0
                .serialized(usize::MAX)
                .map_err(invalid)?
        {
            let mut content = content.clone();
            content.schema = descriptor;
            return Ok(Some(
                self.parse(&content, Origin::Stored)?
                    .0
                    .text(false, usize::MAX)
                    .map_err(invalid)?,
            ));
        }
        Ok(None)
    }
}

/// An estimate of the memory that parsing takes. For a text of tiny values, their number decides.
fn parsed_bytes(text: &str) -> usize {
    let values = text.bytes().map(|byte| match byte {
        b'{' => 2 * VALUE_BYTES,
        b'[' | b',' => VALUE_BYTES,
        _ => 0,
    });
    usize::max(values.sum(), text.len() * EXPANSION)
}

pub(crate) fn invalid(cause: impl std::fmt::Display) -> ApiError {
    ApiError::new(BAD_SCHEMA, format_args!("Invalid schema: {cause}"))
}

/// The direct and indirect references, each after those that it needs. The first target of a name
/// wins, which also ends diamonds, and the cycles that another registry's topic can have.
fn imports<'a>(all: &'a Subjects, root: &'a Content, work: &mut Work) -> Result<Vec<Import<'a>>> {
    let mut imports = Vec::new();
    let mut seen = std::collections::HashSet::new();
    let mut stack = vec![(None, root.references.iter())];
    while let Some((import, references)) = stack.last_mut() {
        let Some(next) = references.next() else {
            imports.extend(*import);
            stack.pop();
            continue;
        };
        work.spend(4 + next.name.len() / 64).map_err(invalid)?;
        if seen.insert(&next.name) {
            let name = without_context(&next.subject)?;
            let Some(target) = all.get(name).versions.get(&next.version) else {
                refuse!(BAD_SCHEMA, "Reference {} not found", print(next));
            };
            let import = (next.name.as_str(), target.content.schema.as_str());
            stack.push((Some(import), target.content.references.iter()));
        }
    }
    Ok(imports)
}
