//! The ways in which a reader can be stricter than a writer, and which of them each policy allows.

use crate::json_schema::keywords::Keyword;
use crate::{Number, Policy};

/// A message repeats only the beginning of a long name or value.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(super) enum Difference<'a> {
    #[error("\"type\" is new, stricter or different in the reader")]
    TypeChanged,
    #[error("\"{0}\" is new in the reader")]
    KeywordAdded(Keyword),
    #[error("\"{0}\" is stricter or different in the reader")]
    KeywordChanged(Keyword),
    #[error("\"{keyword}\" is {written:.100} in the writer, but {read:.100} in the reader")]
    NumberTightened {
        keyword: Keyword,
        written: &'a Number,
        read: &'a Number,
    },
    #[error("\"{0}\" of the reader lacks the writer's value {1:.100}")]
    ValueRemoved(Keyword, &'a str),
    #[error("\"{0:.100}\" is in a dependency that only the reader has")]
    DependencyAdded(&'a str),
    #[error("\"{0}\" has branches that cannot be paired between reader and writer")]
    BranchesUnpaired(Keyword),
    #[error("item {0} is added by the reader, but the writer is open and allows any value there")]
    ItemAddedToOpen(usize),
    #[error("item {0} is missing from the reader, which is closed")]
    ItemRemovedFromClosed(usize),
    #[error("\"{0:.100}\" is newly required by the reader, and has no default")]
    PropertyRequired(&'a str),
    #[error(
        "\"{0:.100}\" is added by the reader, but the writer is open and allows any value there"
    )]
    PropertyAddedToOpen(&'a str),
    #[error("\"{0:.100}\" is missing from the reader, which is closed")]
    PropertyRemovedFromClosed(&'a str),
    #[error("\"{0}\" is new or stricter in the reader")]
    OtherPropertiesRestricted(Keyword),
}

impl Difference<'_> {
    pub(super) fn breaks(self, policy: Policy) -> bool {
        match self {
            Self::PropertyAddedToOpen(_)
            | Self::PropertyRemovedFromClosed(_)
            | Self::OtherPropertiesRestricted(_) => policy == Policy::Strict,
            Self::TypeChanged
            | Self::KeywordAdded(_)
            | Self::KeywordChanged(_)
            | Self::NumberTightened { .. }
            | Self::ValueRemoved(..)
            | Self::DependencyAdded(_)
            | Self::BranchesUnpaired(_)
            | Self::ItemAddedToOpen(_)
            | Self::ItemRemovedFromClosed(_)
            | Self::PropertyRequired(_) => true,
        }
    }
}
