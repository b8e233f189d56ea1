//! When two schemas are the same, and so have one id.

use std::sync::Arc;

use md5::{Digest as _, Md5};

use crate::call::Request;
use crate::content::{Content, SchemaType};
use crate::error::{Error, Result};
use crate::outline::Outline;
use crate::parser::{Parsed, Parser};
use crate::sent::Printed;
use crate::state::{Link, Version};
use crate::topic::highest_id_record;

/// A property that repeats the version's number, so that an old text can become a new version.
pub(crate) const VERSION_KEY: &str = "confluent:version";
/// How many versions of other subjects are parsed to see whether they are the same schema.
const MAX_SIMILAR: usize = 100;

pub(crate) type Digest = [u8; 16];

pub(crate) fn digest(text: &str) -> Digest {
    Md5::digest(text).into()
}

impl<'a> Request<'a> {
    /// Tries each wanted content in turn; all have the text of `printed`. Returns the last version that has exactly
    /// that content, or else another spelling of it; only the latter needs parsing.
    pub(crate) fn find(
        &mut self,
        wanted: &[&Content],
        printed: &Printed,
        among: &[&'a Version],
    ) -> Result<Option<&'a Version>> {
        self.parser.budget.visit(among.len())?;
        for content in wanted {
            // Release 0.1.17 gave versions of their own to spellings that now have one normal form.
            if let Some(former) =
                self.find_spelling(printed.former.as_slice(), content, printed, among)?
            {
                return Ok(Some(former));
            }
            let guid = content.guid();
            let is_exact = |it: &&Version| it.guid == guid && *it.content == **content;
            if let Some(exact) = among.iter().copied().rfind(is_exact) {
                return Ok(Some(exact));
            }
            if let Some(other) = self.find_spelling(&printed.digests, content, printed, among)? {
                return Ok(Some(other));
            }
        }
        Ok(None)
    }

    fn find_spelling(
        &mut self,
        digests: &[Digest],
        content: &Content,
        printed: &Printed,
        among: &[&'a Version],
    ) -> Result<Option<&'a Version>> {
        for digest in digests {
            for version in among.iter().rev() {
                if self.may_be_spelling(version, content, printed)?
                    && spellings(&mut self.parser, version)?.contains(digest)
                {
                    return Ok(Some(version));
                }
            }
        }
        Ok(None)
    }

    /// Whether only parsing can tell `version` from the wanted schema.
    fn may_be_spelling(
        &mut self,
        version: &Version,
        wanted: &Content,
        printed: &Printed,
    ) -> Result<bool> {
        let stored = &version.content;
        let has_same_references = stored.references == wanted.references;
        if stored.schema_type != wanted.schema_type
            || stored.rule_set != wanted.rule_set
            || !(has_same_references || wanted.references.is_empty())
            || !has_metadata_of(version, wanted)
        {
            return Ok(false);
        }
        // The client may have written the referenced types out.
        if !has_same_references && stored.schema_type == SchemaType::Avro {
            return Ok(true);
        }
        if version.outline.get().is_none() {
            self.parser.budget.scan(4 * stored.schema.len())?;
        }
        let outline = version
            .outline
            .get_or_init(|| Outline::of(&stored.schema_type, &stored.schema));
        Ok(*outline == Outline::UNKNOWN || printed.outlines.contains(outline))
    }

    /// The id for `new`, which an import chooses, and the content to store. A schema that has an id
    /// already keeps the text of that id, even if another registry has spelled it differently.
    pub(crate) fn identify(
        &mut self,
        new: Content,
        printed: &Printed,
        chosen_id: Option<i32>,
    ) -> Result<(i32, Arc<Content>)> {
        let subjects = self.subjects;
        let ids = chosen_id.map_or_else(|| self.likely_ids(&new, printed), |id| vec![id]);
        let mut owners: Vec<_> = ids.iter().filter_map(|id| subjects.owner(*id)).collect();
        owners.retain(|it| it.content.references == new.references);
        owners.retain(|it| it.content.metadata == new.metadata);
        if let Some(known) = self.find(&[&new], printed, &owners)? {
            return Ok((known.id, known.content.clone()));
        }
        let id = chosen_id.map_or_else(|| self.next_id(), Ok)?;
        if subjects.owner(id).is_some() {
            return Err(Error::IdTaken(id));
        }
        Ok((id, new.into()))
    }

    /// The id for a new schema. The first one after a rebuild of the cluster skips ids, and adds a record of that: a
    /// restored topic lacks the latest schemas, whose ids clients and records elsewhere still use.
    fn next_id(&mut self) -> Result<i32> {
        const IDS_PER_REBUILD: i32 = 1_000_000;
        const MOST_RANDOM_IDS: u32 = 10_000_000;

        let (highest_id, rebuilds) = (self.subjects.highest_id, self.context.rebuilds);
        let next = highest_id.checked_add(1).ok_or(Error::NoIdsLeft)?;
        if rebuilds == self.subjects.rebuilds {
            return Ok(next);
        }
        let new_rebuilds = rebuilds.saturating_sub(self.subjects.rebuilds);
        let wanted = IDS_PER_REBUILD.saturating_mul(new_rebuilds.try_into().unwrap_or(i32::MAX));
        let random = (self.context.random % MOST_RANDOM_IDS).cast_signed();
        let wanted = wanted.saturating_add(random * new_rebuilds.min(1).cast_signed());
        // An import may have left few ids.
        let id = next + wanted.min((i32::MAX - next) / 2);
        self.records.push(highest_id_record(id, rebuilds));
        Ok(id)
    }

    /// The ids that `new` may have, the preferred ones last.
    fn likely_ids(&self, new: &Content, printed: &Printed) -> Vec<i32> {
        let similar = |words: &u64| self.subjects.linked(Link::Words(*words)).take(MAX_SIMILAR);
        let versions = (printed.words.iter().rev().flat_map(similar))
            .chain(self.subjects.with_content(new, new.guid()))
            .chain(self.subjects.get(&self.call.subject).all());
        versions.map(|version| version.id).collect()
    }
}

/// Digests of the texts by which `version` is found; none if it is invalid. Only the first look-up parses it.
fn spellings<'v>(parser: &mut Parser<'_>, version: &'v Version) -> Result<&'v [Digest]> {
    if let Some(digests) = version.spellings.get() {
        return Ok(digests);
    }
    let mut digests = Vec::new();
    match print_spellings(parser, version, |text| digests.push(digest(&text))) {
        Ok(())
        | Err(Error::InvalidStoredSchema(..) | Error::InvalidSchema(_) | Error::TextTooLarge(_)) => {
            Ok(version.spellings.get_or_init(|| digests.into()))
        }
        // The reference may still come, so this is not remembered.
        Err(Error::MissingReference { .. } | Error::UnsupportedContext(_)) => Ok(&[]),
        Err(limit) => Err(limit),
    }
}

/// Its text as we print it, since another registry may have stored it, and as clients send it: Avro with its
/// references written out, and Protobuf as a descriptor.
fn print_spellings(
    parser: &mut Parser<'_>,
    version: &Version,
    mut add: impl FnMut(String),
) -> Result<()> {
    let Parsed { schema, bytes } = &*parser.stored(version)?;
    let budget = &parser.budget;
    add(budget.print(*bytes, |max| schema.text(false, max))?);
    if !version.content.references.is_empty() {
        for normalize in [false, true] {
            let resolved = budget.print(*bytes, |max| schema.resolved_text(normalize, max))?;
            resolved.into_iter().for_each(&mut add);
        }
    }
    budget
        .print(*bytes, |max| schema.found_by(max))?
        .into_iter()
        .for_each(add);
    Ok(())
}

/// If one side has the property [`VERSION_KEY`], the other may leave it out.
fn has_metadata_of(version: &Version, wanted: &Content) -> bool {
    let stored = &version.content;
    let numbered = |content: &Content| {
        let mut metadata = content.metadata.clone().unwrap_or_default();
        let property = metadata.properties.entry(VERSION_KEY.into());
        property.or_insert(version.number.to_string());
        metadata
    };
    if wanted.property(VERSION_KEY).is_none() && stored.property(VERSION_KEY).is_none() {
        return wanted.metadata == stored.metadata;
    }
    numbered(wanted) == numbered(stored)
}
