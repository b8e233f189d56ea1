//! The rules for the properties of objects and the items of tuples.
//!
//! A member that only one side lists is compared with what the other side allows in its place. So a closed object may
//! gain a property, and an open one may lose it.

use super::{Comparison, Difference, Outcome};
use crate::Result;
use crate::json_schema::graph::Part;
use crate::json_schema::keywords::{Keyword, Kind};

/// What a schema allows for one member.
#[derive(Clone, Copy)]
enum Content<'a> {
    /// The member is not listed, and may have any value.
    Open,
    /// The member is not listed, and must be absent.
    Closed,
    Schema(Part<'a>),
}

impl<'a> Content<'a> {
    /// What a keyword such as `additionalProperties` allows; `None` if `part` lacks it.
    fn by(part: Part<'a>, keyword: Keyword) -> Option<Self> {
        let schema = part.schema(keyword)?;
        Some(match (schema.kind, keyword) {
            (Kind::True, _) | (Kind::Any, Keyword::UnevaluatedProperties) => Self::Open,
            (Kind::False, _) => Self::Closed,
            _ => Self::Schema(schema),
        })
    }

    fn unlisted(part: Part<'a>, additional: Keyword, unevaluated: Keyword) -> Self {
        Self::by(part, additional)
            .or_else(|| Self::by(part, unevaluated))
            .unwrap_or(Self::Open)
    }
}

impl<'a> Comparison<'a> {
    pub(super) fn properties(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        for (name, read) in reader.members(Keyword::Properties) {
            let was_required = match self.property(writer, name)? {
                Content::Open if read.target().allows_anything() => continue,
                Content::Open => {
                    self.report(read, Difference::PropertyAddedToOpen(name))?;
                    false
                }
                Content::Closed => writer.requires(name),
                Content::Schema(written) => {
                    self.visit(written, read)?;
                    writer.requires(name)
                }
            };
            let has_default = read.has(Keyword::Default) || read.target().has(Keyword::Default);
            if reader.requires(name) && !was_required && !has_default {
                self.report(read, Difference::PropertyRequired(name))?;
            }
        }
        self.removed_properties(writer, reader)
    }

    fn removed_properties(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        for (name, written) in writer.members(Keyword::Properties) {
            if reader.member(Keyword::Properties, name).is_some() {
                continue;
            }
            match self.property(reader, name)? {
                Content::Open => {}
                Content::Closed if written.kind == Kind::False => {}
                Content::Closed => {
                    self.report(written, Difference::PropertyRemovedFromClosed(name))?
                }
                Content::Schema(read) => self.visit(written, read)?,
            }
        }
        Ok(())
    }

    fn property(&mut self, object: Part<'a>, name: &str) -> Result<Content<'a>> {
        if let Some(listed) = object.member(Keyword::Properties, name) {
            return Ok(Content::Schema(listed));
        }
        let mut has_patterns = false;
        for (pattern, schema) in object.members(Keyword::PatternProperties) {
            if self.patterns.is_match(pattern, name, self.work)? {
                return Ok(Content::Schema(schema));
            }
            has_patterns = true;
        }
        match Content::unlisted(
            object,
            Keyword::AdditionalProperties,
            Keyword::UnevaluatedProperties,
        ) {
            // For Confluent, an object with patterns is never open.
            Content::Open if has_patterns => Ok(Content::Closed),
            content => Ok(content),
        }
    }

    /// An object may open. `read` is the reader's `additionalProperties` or `unevaluatedProperties`.
    pub(super) fn other_properties(
        &mut self,
        writer: Part<'a>,
        reader: Part<'a>,
        keyword: Keyword,
        read: Part<'a>,
    ) -> Outcome<'a> {
        let is_restricted = match (writer.schema(keyword), Content::by(writer, keyword)) {
            (_, Some(Content::Schema(written))) if read.kind != Kind::False => {
                return self.visit(written, read);
            }
            (Some(written), _) if written.kind != Kind::True => {
                !self.is_compatible(written, read)?
            }
            _ => read.kind != Kind::True,
        };
        if is_restricted {
            self.report(reader, Difference::OtherPropertiesRestricted(keyword))?;
        }
        Ok(())
    }

    pub(super) fn tuples(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        let [written, read] = [writer, reader].map(|it| it.list(Keyword::PrefixItems).len());
        for position in 0..written.max(read) {
            match (item(writer, position), item(reader, position)) {
                (Content::Schema(written), Content::Schema(read)) => self.visit(written, read)?,
                (Content::Open, Content::Schema(read)) if !read.target().allows_anything() => {
                    self.report(read, Difference::ItemAddedToOpen(position))?;
                }
                (Content::Schema(written), Content::Closed) if written.kind != Kind::False => {
                    self.report(written, Difference::ItemRemovedFromClosed(position))?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// An array may open. `read` is the reader's `items`, `additionalItems` or `unevaluatedItems`.
    pub(super) fn other_items(
        &mut self,
        writer: Part<'a>,
        reader: Part<'a>,
        keyword: Keyword,
        read: Part<'a>,
    ) -> Outcome<'a> {
        match (Content::by(writer, keyword), read.kind) {
            (Some(Content::Closed), _) | (_, Kind::True) => Ok(()),
            (None | Some(Content::Open), _) => {
                self.report(reader, Difference::KeywordAdded(keyword))
            }
            (Some(Content::Schema(written)), _) => self.visit(written, read),
        }
    }
}

fn item(array: Part<'_>, position: usize) -> Content<'_> {
    match array.list(Keyword::PrefixItems).get(position) {
        Some(listed) => Content::Schema(array.at(*listed)),
        None => Content::unlisted(array, Keyword::AdditionalItems, Keyword::UnevaluatedItems),
    }
}
