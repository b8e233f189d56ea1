//! The loaded form of a schema: a list of subschemas that refer to each other by index, so that cycles cost nothing.

/// What a keyword or a subschema constrains; Confluent compares only schemas of the same kind. It is a type, a keyword
/// such as `enum` or `$ref`, `true`, `false`, `any` (like `{}`), `types` (a list of types), `mixed` (several kinds),
/// `names` (a list in `dependencies`) or `unusable` (such as a `$ref` that another registry has fetched).
pub(super) type Kind = &'static str;

#[derive(Default)]
pub(super) struct Node {
    /// For messages, such as `#/properties/name`.
    pub path: String,
    pub kind: Kind,
    /// The kinds that a `mixed` node consists of.
    pub kinds: Vec<Kind>,
    pub types: Vec<Kind>,
    pub keywords: Vec<Keyword>,
    /// The steps of work that reading the keywords takes.
    pub cost: usize,
}

#[derive(Default)]
pub(super) struct Keyword {
    pub name: &'static str,
    pub kind: Kind,
    /// A string, number or boolean; or why the keyword is unusable.
    pub text: Option<String>,
    pub schema: Option<usize>,
    /// Subschemas by name or position. Property names and the canonical forms of constants have no subschema.
    pub entries: indexmap::IndexMap<String, Option<usize>>,
}

/// A subschema, or those of its keywords that are of one kind.
#[derive(Clone, Copy)]
pub(super) struct Part<'a> {
    nodes: &'a [Node],
    pub node: &'a Node,
    pub kind: Kind,
}

impl<'a> Part<'a> {
    pub(super) fn new(nodes: &'a [Node], id: usize) -> Self {
        let (node, kind) = (&nodes[id], nodes[id].kind);
        Self { nodes, node, kind }
    }

    pub(super) fn only(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }

    pub(super) fn get(self, keyword: &str) -> Option<&'a Keyword> {
        self.node.keywords.iter().find(|it| it.name == keyword)
    }

    pub(super) fn text(self, keyword: &str) -> Option<&'a str> {
        let usable = self.get(keyword).filter(|it| it.kind != "unusable");
        usable?.text.as_deref()
    }

    pub(super) fn schema(self, keyword: &str) -> Option<Self> {
        Some(Self::new(self.nodes, self.get(keyword)?.schema?))
    }

    pub(super) fn lists(self, keyword: &str, entry: &str) -> bool {
        (self.get(keyword)).is_some_and(|it| it.entries.contains_key(entry))
    }

    pub(super) fn member(self, keyword: &str, name: &str) -> Option<Self> {
        (self.get(keyword)?.entries.get(name)?).map(|id| Self::new(self.nodes, id))
    }

    pub(super) fn members(self, keyword: &str) -> impl Iterator<Item = (&'a str, Self)> {
        let entries = self.get(keyword).into_iter().flat_map(|it| &it.entries);
        entries.filter_map(move |(name, id)| Some((name.as_str(), Self::new(self.nodes, (*id)?))))
    }
}

/// The subschema, the keyword or property, and what is wrong with it.
pub(super) type Reason<'a> = (&'a Node, &'a str, &'static str);
pub(super) type Outcome<'a> = Result<(), Stop<'a>>;

pub(super) enum Stop<'a> {
    /// Another branch of a union may still pass.
    Failed(Reason<'a>),
    /// A limit or an unusable keyword leaves the whole question open.
    Undecided(String),
}

impl From<String> for Stop<'_> {
    fn from(cause: String) -> Self {
        Self::Undecided(cause)
    }
}

pub(super) fn require(holds: bool, reason: Reason<'_>) -> Outcome<'_> {
    holds.then_some(()).ok_or(Stop::Failed(reason))
}

/// Catches a failure, and passes on what is undecided.
pub(super) fn failure(outcome: Outcome<'_>) -> Result<Option<Reason<'_>>, String> {
    match outcome {
        Ok(()) => Ok(None),
        Err(Stop::Failed(reason)) => Ok(Some(reason)),
        Err(Stop::Undecided(cause)) => Err(cause),
    }
}

impl From<crate::Error> for Stop<'_> {
    fn from(cause: crate::Error) -> Self {
        Self::Undecided(cause.into())
    }
}
