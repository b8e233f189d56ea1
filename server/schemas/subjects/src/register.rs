//! The routes that look a schema up and register it.

use serde_json::Value;

use crate::call::Request;
use crate::content::Content;
use crate::error::{Error, Result};
use crate::identity::VERSION_KEY;
use crate::json::field;
use crate::sent::LATEST;
use crate::settings::Mode;
use crate::state::{Subject, Version};
use crate::topic::Record;

/// Kafka's default limit on a batch, less room for the records that may accompany this one.
const MAX_RECORD_BYTES: usize = (1 << 20) - 256;

/// The id and the version that a registration asks for.
#[derive(Clone, Copy)]
struct Wanted {
    /// Only an import chooses it.
    id: Option<i32>,
    version: WantedVersion,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum WantedVersion {
    Any,
    /// The schema becomes the latest version, even if an older one has it.
    Latest,
    Number(i32),
}

impl Wanted {
    fn read(body: &Value) -> Result<Self> {
        Ok(Self {
            id: field(body, "id")?.filter(|id| *id >= 0),
            version: match field(body, "version")? {
                Some(LATEST) => WantedVersion::Latest,
                Some(number @ 1..) => WantedVersion::Number(number),
                _ => WantedVersion::Any,
            },
        })
    }

    /// The versions that are the answer if they have the schema already.
    fn candidates(self, subject: &Subject) -> Vec<&Version> {
        let mut versions = match self.version {
            WantedVersion::Any => Vec::from_iter(subject.live()),
            WantedVersion::Latest => Vec::from_iter(subject.latest()),
            WantedVersion::Number(number) => {
                Vec::from_iter(subject.live().find(|it| it.number == number))
            }
        };
        versions.retain(|it| self.id.is_none_or(|id| id == it.id));
        versions
    }

    /// The number of the new version. An import may choose any, but replaces no other schema.
    fn number(self, subject: &Subject) -> Result<i32> {
        let last = subject.all().next_back().map_or(0, |it| it.number);
        let next = last.checked_add(1);
        let WantedVersion::Number(number) = self.version else {
            return next.ok_or(Error::NoVersionsLeft);
        };
        match (self.id, subject.versions.get(&number)) {
            (None, _) if Some(number) != next => Err(Error::VersionNotNext(number)),
            (Some(id), Some(existing)) if existing.id != id => Err(Error::VersionTaken(number)),
            _ => Ok(number),
        }
    }
}

pub(crate) fn look_up(request: &mut Request<'_>) -> Result<String> {
    let (sent, printed) = request.stored_form()?;
    let subject = request.subjects.get(&request.target()?.subject);
    let versions = Vec::from_iter(subject.visible(request.call.query.visibility()));
    let content = with_inherited(&sent, subject.latest());
    let found = request.find(&[&sent, &content], &printed, &versions)?;
    request.answer(found.ok_or(Error::NoSchema)?)
}

pub(crate) fn register(request: &mut Request<'_>) -> Result<String> {
    let name = &request.call.subject;
    let subject = request.subjects.get(name);
    let mode = request.subjects.mode(name);
    let wanted = Wanted::read(&request.body)?;
    let (sent, printed) = request.stored_form()?;
    let mut content = with_inherited(&sent, subject.latest().filter(|_| mode != Mode::Import));
    let candidates = wanted.candidates(subject);
    if let Some(existing) = request.find(&[&sent, &content], &printed, &candidates)? {
        return request.answer(existing);
    }

    request.check_new(&content, mode, wanted)?;
    let number = wanted.number(subject)?;
    let is_numbered =
        wanted.version != WantedVersion::Any || content.property(VERSION_KEY).is_some();
    if is_numbered && mode != Mode::Import {
        let properties = &mut content.metadata.get_or_insert_default().properties;
        properties.insert(VERSION_KEY.into(), number.to_string());
    }
    let (id, content) = request.identify(content, &printed, wanted.id)?;
    let version = Version::new(name, number, id, content);
    request.store(&version)?;
    request.answer(&version)
}

/// `content` with what it inherits: metadata, and a rule set that another registry has stored.
fn with_inherited(content: &Content, previous: Option<&Version>) -> Content {
    let mut heir = content.clone();
    if let Some(previous) = previous {
        heir.metadata = heir.metadata.or_else(|| previous.content.metadata.clone());
        heir.rule_set = previous.content.rule_set.clone();
    }
    heir
}

impl Request<'_> {
    fn check_new(&mut self, content: &Content, mode: Mode, wanted: Wanted) -> Result<()> {
        match (mode, wanted.id) {
            (Mode::ReadOnly | Mode::ReadOnlyOverride, _) => Err(Error::ReadOnly(mode)),
            (Mode::Import, Some(_)) => self.check_references(content),
            (Mode::Import, None) => Err(Error::ImportWithoutId),
            (Mode::ReadWrite, Some(_)) => Err(Error::IdWithoutImport),
            (Mode::ReadWrite, None) => match self.conflicts(None)? {
                conflicts if conflicts.is_empty() => Ok(()),
                conflicts => Err(Error::Incompatible(conflicts)),
            },
        }
    }

    fn store(&mut self, version: &Version) -> Result<()> {
        self.records.push(version.record());
        self.remove_superseded(version);
        let length = |(key, value): &Record| key.len() + value.as_ref().map_or(0, Vec::len);
        if self.records.iter().map(length).sum::<usize>() > MAX_RECORD_BYTES {
            return Err(Error::RecordTooLarge);
        }
        // A stored text that does not parse would block all later versions.
        let key = self.parser.fingerprint(&version.content, version.guid)?;
        let verdicts = &self.context.cache.verdicts;
        verdicts.get_or_compute(key, &mut self.parser, |parser| {
            parser.stored(version).map(|_| Vec::new())
        })?;
        Ok(())
    }
}
