//! Parses schemas with their references, within one decision's budget.

use std::collections::HashSet;
use std::sync::Arc;

use highwater_schema_formats::{Format, Origin, Schema};
use uuid::Uuid;

use crate::budget::Budget;
use crate::cache::{Cache, Key};
use crate::content::Content;
use crate::error::{Error, Result};
use crate::routes::without_context;
use crate::state::{Subjects, Version};

/// How many times larger than its text an ordinary parsed schema can be.
const EXPANSION: usize = 60;
/// The memory of one value in a schema, with the copies that parsing and printing make.
const VALUE_BYTES: usize = 400;

pub(crate) struct Parsed {
    pub schema: Schema,
    /// An estimate of its memory.
    pub bytes: usize,
}

pub(crate) struct Parser<'a> {
    pub subjects: &'a Subjects,
    pub cache: &'a Cache,
    pub budget: Budget,
}

impl<'a> Parser<'a> {
    /// Stands for a schema with all that it references. `guid` is that of `content`.
    pub(crate) fn fingerprint(&mut self, content: &Content, guid: Uuid) -> Result<Key> {
        let imports = self.imports(content)?;
        // A guid does not show where the text ends and the references begin.
        let of_import = |(name, it): (_, &Version)| (name, it.guid, it.content.schema.len());
        let imports = Vec::from_iter(imports.into_iter().map(of_import));
        Ok(self
            .cache
            .key((&content.schema_type, guid, content.schema.len(), imports)))
    }

    pub(crate) fn parse(&mut self, content: &Content, origin: Origin) -> Result<Parsed> {
        let format = content.schema_type.format()?;
        let imports = self.imports(content)?.into_iter();
        let imports = Vec::from_iter(imports.map(|(name, it)| (name, &*it.content.schema)));
        let texts = imports
            .iter()
            .map(|(_, text)| *text)
            .chain([&*content.schema]);
        let length = texts.clone().map(str::len).sum();
        self.budget.parse(length)?;
        let bytes = texts.map(|text| parsed_bytes(format, text)).sum();
        self.budget.check_memory(bytes)?;
        // Parsing has its own limits, which no greater effort would raise.
        let schema = Schema::parse(format, &content.schema, &imports, origin);
        let schema = schema.map_err(Error::InvalidSchema)?;
        // Reading each byte once is paid for already.
        self.budget.spend(schema.steps().saturating_sub(length))?;
        Ok(Parsed { schema, bytes })
    }

    pub(crate) fn stored(&mut self, version: &Version) -> Result<Arc<Parsed>> {
        let key = self.fingerprint(&version.content, version.guid)?;
        if let Some(parsed) = self.cache.parsed.get(key) {
            // The cache may drop it while it is in use.
            self.budget.check_memory(parsed.bytes)?;
            return Ok(parsed);
        }
        let parsed = match self.parse(&version.content, Origin::Stored) {
            Err(Error::InvalidSchema(cause)) => {
                Err(Error::InvalidStoredSchema(version.place(), cause))
            }
            other => other.map(Arc::new),
        }?;
        self.cache
            .parsed
            .insert(key, Arc::clone(&parsed), parsed.bytes);
        Ok(parsed)
    }

    /// The direct and indirect references by their names, each after those that it needs. The first target of a name
    /// wins, which also ends diamonds, and the cycles that another registry's topic can have.
    fn imports<'c>(&mut self, root: &'c Content) -> Result<Vec<(&'c str, &'c Version)>>
    where
        'a: 'c,
    {
        let mut imports = Vec::new();
        let mut seen = HashSet::new();
        let mut stack = vec![(None, root.references.iter())];
        while let Some((import, references)) = stack.last_mut() {
            let Some(next) = references.next() else {
                imports.extend(*import);
                stack.pop();
                continue;
            };
            self.budget.follow_reference(&next.name)?;
            if seen.insert(&next.name) {
                let versions = &self.subjects.get(without_context(&next.subject)?).versions;
                let target = versions.get(&next.version).ok_or_else(|| next.missing())?;
                let import = (next.name.as_str(), &**target);
                stack.push((Some(import), target.content.references.iter()));
            }
        }
        Ok(imports)
    }
}

/// An estimate of the memory that parsing takes. For a text of tiny values, their number decides.
fn parsed_bytes(format: Format, text: &str) -> usize {
    let values = text.bytes().map(|byte| match (byte, format) {
        (b';' | b'{', Format::Protobuf) => 5,
        (b'{', _) => 2,
        (b'[' | b',', _) => 1,
        _ => 0,
    });
    usize::max(values.sum::<usize>() * VALUE_BYTES, text.len() * EXPANSION)
}
