//! The subjects, and one index of their versions. No answer depends on the order in which versions
//! arrived, because compaction changes that order.

use std::sync::{Arc, LazyLock, OnceLock};

use rpds::{HashTrieMapSync, RedBlackTreeMapSync as Map, RedBlackTreeSetSync as Set};

use crate::content::{Content, words};
use crate::error::{Error, Place, Result};
use crate::identity::Digest;
use crate::outline::Outline;
use crate::topic::Entry;

/// The name under which the global config and mode are kept.
pub(crate) const GLOBAL: &str = "";

/// Versions by their subjects and numbers.
type Linked = Map<(Arc<str>, i32), Arc<Version>>;

/// The state at one offset of the topic. A clone takes constant time.
#[derive(Clone, Default)]
pub struct Subjects {
    pub(crate) subjects: Map<Arc<str>, Subject>,
    index: HashTrieMapSync<Link, Linked>,
    pub(crate) highest_id: i32,
    /// The id in the topic's `NOOP` record.
    pub(crate) saved_id: i32,
    /// The number of rebuilds in that record, for which ids have been skipped.
    pub(crate) rebuilds: u32,
    pub(crate) bytes: usize,
}

#[derive(Clone, Default)]
pub(crate) struct Subject {
    pub versions: Map<i32, Arc<Version>>,
    /// The values of its `CONFIG` and `MODE` records, which are empty if there is none.
    pub settings: [Vec<u8>; 2],
    /// Every key that has a value in the topic, as its writer spelled it.
    pub keys: Set<(Entry, Vec<u8>)>,
}

#[derive(Clone)]
pub struct Version {
    pub subject: Arc<str>,
    pub number: i32,
    pub id: i32,
    pub(crate) guid: uuid::Uuid,
    /// See [`words`].
    words: u64,
    pub is_deleted: bool,
    pub content: Arc<Content>,
    /// JSON members of its record that only another registry knows.
    pub(crate) unknown: String,
    /// Digests of the texts by which it is found, once a look-up has needed them.
    pub(crate) spellings: OnceLock<Box<[Digest]>>,
    pub(crate) outline: OnceLock<Outline>,
}

/// What versions can be found by.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Link {
    Id(i32),
    Guid(uuid::Uuid),
    /// See [`words`].
    Words(u64),
    ReferenceTo(String, i32),
}

impl Subjects {
    /// An estimate of its memory.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The live subjects, sorted.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let latest = self.subjects.values().filter_map(Subject::latest);
        latest.map(|version| &*version.subject)
    }

    /// Ascending, with the soft-deleted ones.
    pub fn versions(&self, subject: &str) -> impl DoubleEndedIterator<Item = &Version> {
        self.get(subject).all()
    }

    /// An unknown subject is empty.
    pub(crate) fn get(&self, name: &str) -> &Subject {
        static EMPTY: LazyLock<Subject> = LazyLock::new(Subject::default);
        self.subjects.get(name).unwrap_or(&EMPTY)
    }

    /// The versions of one subject, or of all for [`GLOBAL`].
    pub(crate) fn in_scope(&self, name: &Arc<str>) -> impl Iterator<Item = &Version> {
        let from = self.subjects.range(name.clone()..);
        from.take_while(move |(next, _)| &**name == GLOBAL || *next == name)
            .flat_map(|(_, subject)| subject.all())
    }

    /// The version with this number, or else the latest one.
    pub(crate) fn find(
        &self,
        name: &str,
        number: Option<i32>,
        among: Visibility,
    ) -> Result<&Version> {
        let subject = self.get(name);
        let Some(last) = subject.visible(among).next_back() else {
            return Err(Error::NoSubject(name.into()));
        };
        let Some(number) = number else {
            return Ok(subject.latest().unwrap_or(last));
        };
        match subject.versions.get(&number) {
            Some(version) if among.includes(version) => Ok(version),
            _ => Err(Error::NoVersion(Place {
                number,
                ..last.place()
            })),
        }
    }

    /// The last linked version of `subject`, or else the first of any subject.
    pub(crate) fn linked_in(&self, link: &Link, subject: &str) -> Option<&Version> {
        let linked = self.index.get(link)?;
        let (_, first) = linked.first()?;
        if subject.is_empty() || linked.size() == 1 {
            return Some(first);
        }
        let mut of_subject = linked.range((subject.into(), 0)..=(subject.into(), i32::MAX));
        Some(of_subject.next_back().map_or(first, |(_, version)| version))
    }

    /// Sorted by subject and version, with the soft-deleted ones.
    pub(crate) fn linked(&self, link: Link) -> impl Iterator<Item = &Version> {
        let linked = self.index.get(&link).into_iter().flatten();
        linked.map(|(_, version)| &**version)
    }

    /// The version whose content is served for `id`.
    pub(crate) fn owner(&self, id: i32) -> Option<&Version> {
        self.linked(Link::Id(id)).next()
    }

    pub(crate) fn referrers(&self, target: &Version) -> Vec<&Version> {
        Vec::from_iter(self.linked(Link::ReferenceTo(target.subject.to_string(), target.number)))
    }

    pub(crate) fn with_content(&self, wanted: &Content, guid: uuid::Uuid) -> Option<&Version> {
        self.linked(Link::Guid(guid))
            .find(|version| *version.content == *wanted)
    }

    pub(crate) fn edit(&mut self, name: &Arc<str>) -> &mut Subject {
        if !self.subjects.contains_key(name) {
            self.subjects.insert_mut(name.clone(), Subject::default());
        }
        self.subjects.get_mut(name).expect("it was just inserted")
    }

    /// Adds, replaces or removes a version. Equal contents are stored and counted once.
    pub(crate) fn put(&mut self, name: &Arc<str>, number: i32, new: Option<Version>) {
        let place = (name.clone(), number);
        if let Some(old) = self.get(name).versions.get(&number).cloned() {
            self.edit(name).versions.remove_mut(&number);
            for link in old.links() {
                match self.index.get(&link).map(|places| places.remove(&place)) {
                    Some(others) if !others.is_empty() => self.index.insert_mut(link, others),
                    _ => _ = self.index.remove_mut(&link),
                }
            }
            self.bytes -= old.bytes(self.with_content(&old.content, old.guid).is_some());
        }
        if let Some(mut new) = new {
            let twin = self.with_content(&new.content, new.guid);
            new.content = twin.map_or(new.content, |twin| twin.content.clone());
            self.bytes += new.bytes(twin.is_some());
            self.highest_id = self.highest_id.max(new.id);
            // Most links lead to one version, and share that map.
            let new = Arc::new(new);
            let join = |others: &Linked| others.insert(place.clone(), Arc::clone(&new));
            let alone = join(&Linked::default());
            for link in new.links() {
                let joined = self.index.get(&link).map(join);
                self.index.insert_mut(link, joined.unwrap_or(alone.clone()));
            }
            self.edit(name).versions.insert_mut(number, new);
        }
    }
}

/// Which versions count, by whether they are soft-deleted.
#[derive(Clone, Copy)]
pub(crate) enum Visibility {
    Live,
    Deleted,
    All,
}

impl Visibility {
    pub(crate) fn includes(self, version: &Version) -> bool {
        match self {
            Self::Live => !version.is_deleted,
            Self::Deleted => version.is_deleted,
            Self::All => true,
        }
    }
}

impl Subject {
    pub(crate) fn all(&self) -> impl DoubleEndedIterator<Item = &Version> {
        self.versions.values().map(Arc::as_ref)
    }

    pub(crate) fn visible(&self, among: Visibility) -> impl DoubleEndedIterator<Item = &Version> {
        self.all().filter(move |version| among.includes(version))
    }

    pub(crate) fn live(&self) -> impl DoubleEndedIterator<Item = &Version> {
        self.visible(Visibility::Live)
    }

    pub(crate) fn latest(&self) -> Option<&Version> {
        self.live().next_back()
    }
}

impl Version {
    pub(crate) fn new(subject: &Arc<str>, number: i32, id: i32, content: Arc<Content>) -> Self {
        Self {
            subject: subject.clone(),
            number,
            id,
            guid: content.guid(),
            words: words(&content.schema),
            is_deleted: false,
            content,
            unknown: String::new(),
            spellings: OnceLock::new(),
            outline: OnceLock::new(),
        }
    }

    pub(crate) fn place(&self) -> Place {
        Place {
            subject: self.subject.clone(),
            number: self.number,
        }
    }

    pub(crate) fn soft_deleted(&self) -> Self {
        Self {
            is_deleted: true,
            ..self.clone()
        }
    }

    fn links(&self) -> impl Iterator<Item = Link> {
        (self.content.references.iter())
            .map(|it| Link::ReferenceTo(it.subject.clone(), it.version))
            .chain([Link::Id(self.id), Link::Guid(self.guid)])
            .chain([Link::Words(self.words)])
    }

    fn bytes(&self, is_shared: bool) -> usize {
        let own = 900 + self.unknown.len() + 200 * self.content.references.len();
        own + if is_shared { 0 } else { self.content.bytes() }
    }
}
