//! When two schemas are the same, and so have one id.

use std::sync::Arc;

use md5::{Digest as _, Md5};

use crate::call::Request;
use crate::content::Content;
use crate::error::*;
use crate::state::{Link, Version};

/// A property that repeats the version's number, so that an old text can become a new version.
pub(crate) const VERSION_KEY: &str = "confluent:version";
/// How many versions of other subjects are parsed to see whether they are the same schema.
const MAX_SIMILAR: usize = 100;

impl<'a> Request<'a> {
    /// Tries each wanted content in turn. Returns the last version that has exactly that content,
    /// or else another spelling of it; only the latter needs parsing.
    pub(crate) fn find(
        &mut self,
        wanted: &[&Content],
        among: &[&'a Version],
    ) -> Result<Option<&'a Version>> {
        for new in wanted {
            let guid = new.guid();
            let is_exact = |it: &&Version| it.guid == guid && *it.content == **new;
            if let Some(exact) = among.iter().copied().rfind(is_exact) {
                return Ok(Some(exact));
            }
            let folded = self.parser.folded(new)?;
            let digest = Md5::digest(folded.as_ref().unwrap_or(&new.schema)).into();
            for version in among.iter().rev() {
                let old = &version.content;
                if (&old.schema_type, &old.rule_set) == (&new.schema_type, &new.rule_set)
                    && (new.references.is_empty() || old.references == new.references)
                    && self.parser.reprints(version)?.contains(&digest)
                    && has_metadata_of(version, new)
                {
                    return Ok(Some(version));
                }
            }
        }
        Ok(None)
    }

    /// The id for `new`, which an import chooses, and the content to store. A schema that has an id
    /// already keeps the text of that id, even if another registry has spelled it differently.
    pub(crate) fn identify(
        &mut self,
        new: Content,
        id: Option<i32>,
    ) -> Result<(i32, Arc<Content>)> {
        let subjects = self.subjects;
        let ids = id.map_or_else(|| self.likely_ids(&new), |id| Ok(vec![id]))?;
        let mut owners: Vec<_> = ids.iter().filter_map(|id| subjects.owner(*id)).collect();
        owners.retain(|it| it.content.references == new.references);
        owners.retain(|it| it.content.metadata == new.metadata);
        if let Some(known) = self.find(&[&new], &owners)? {
            return Ok((known.id, known.content.clone()));
        }
        match id.or(subjects.highest_id.checked_add(1)) {
            Some(id) if subjects.owner(id).is_none() => Ok((id, new.into())),
            Some(id) => refuse!(FORBIDDEN, "Id {id} belongs to another schema"),
            None => refuse!(STORE_FAILED, "There are no schema ids left"),
        }
    }

    /// The ids that `new` may have, the preferred ones last.
    fn likely_ids(&self, new: &Content) -> Result<Vec<i32>> {
        let similar = |words| self.subjects.linked(Link::Words(words)).take(MAX_SIMILAR);
        let versions = similar(self.content()?.words())
            .chain(similar(new.words()))
            .chain(self.subjects.with_content(new, new.guid()))
            .chain(self.subjects.get(&self.call.subject).visible(true));
        Ok(versions.map(|version| version.id).collect())
    }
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
