//! Whether a reader's schema can read all data of a writer's: the section "Schema Resolution" of Avro's specification.
//!
//! The rules here look at one pair of types, and name the pairs inside it on which the answer depends. For example, an
//! array of long reads an array of int if long reads int. [`search`] follows those pairs. As in Confluent's registry,
//! logical types play no part.

mod search;

use super::{Fields, Id, Kind, Node, Primitive, Schema};
use crate::{Excerpt, Result, Work};

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Pair {
    reader: Id,
    writer: Id,
}

/// Why a reader's type cannot read a writer's.
#[derive(Clone, Copy)]
enum Difference<'a> {
    Type,
    NoMatchingBranch,
    Size { read: usize, written: usize },
    MissingSymbol(&'a str),
    MissingDefault,
    AmbiguousAliases,
}

/// What the rules say about one pair. Each entry has the name of the field that it concerns, if any.
#[derive(Default)]
struct Resolution<'a> {
    differences: Vec<(Option<&'a str>, Difference<'a>)>,
    parts: Vec<(Option<&'a str>, Pair)>,
    /// How many of the parts may fail.
    spare_parts: usize,
}

impl<'a> Resolution<'a> {
    fn readable() -> Self {
        Self::default()
    }

    fn unreadable(difference: Difference<'a>) -> Self {
        Self {
            differences: vec![(None, difference)],
            ..Self::default()
        }
    }

    fn if_all(pairs: impl IntoIterator<Item = Pair>) -> Self {
        Self {
            parts: pairs.into_iter().map(|pair| (None, pair)).collect(),
            ..Self::default()
        }
    }

    fn if_any(pairs: impl IntoIterator<Item = Pair>) -> Self {
        let all = Self::if_all(pairs);
        match all.parts.len().checked_sub(1) {
            Some(spare_parts) => Self { spare_parts, ..all },
            None => Self::unreadable(Difference::NoMatchingBranch),
        }
    }
}

impl Schema {
    pub(crate) fn incompatibilities(&self, writer: &Self, work: &mut Work) -> Result<Vec<String>> {
        let roots = Pair {
            reader: self.root,
            writer: writer.root,
        };
        Comparison {
            reader: &self.nodes,
            writer: &writer.nodes,
            work,
        }
        .messages(roots)
    }
}

struct Comparison<'a> {
    reader: &'a [Node],
    writer: &'a [Node],
    work: &'a mut Work,
}

impl<'a> Comparison<'a> {
    fn resolve(&mut self, pair: Pair) -> Result<Resolution<'a>> {
        let reader = &self.reader[pair.reader];
        let writer = &self.writer[pair.writer];
        let resolution = match (&reader.kind, &writer.kind) {
            // The writer may have used any of its branches.
            (_, Kind::Union(written)) => {
                Resolution::if_all(written.iter().map(|&writer| Pair { writer, ..pair }))
            }
            (Kind::Union(branches), _) => self.reading_union(branches, pair.writer)?,
            _ if !matches(reader, writer) => Resolution::unreadable(Difference::Type),
            (&Kind::Array(reader), &Kind::Array(writer))
            | (&Kind::Map(reader), &Kind::Map(writer)) => {
                Resolution::if_all([Pair { reader, writer }])
            }
            (&Kind::Fixed(read), &Kind::Fixed(written)) if read != written => {
                Resolution::unreadable(Difference::Size { read, written })
            }
            // An enum needs a default, or every symbol of the writer.
            (Kind::Enum(read), Kind::Enum(written)) if reader.default_symbol().is_none() => {
                self.work.spend_on_names(written)?;
                match written.difference(read).next() {
                    Some(symbol) => Resolution::unreadable(Difference::MissingSymbol(symbol)),
                    None => Resolution::readable(),
                }
            }
            (
                Kind::Record { fields: read, .. },
                Kind::Record {
                    fields: written, ..
                },
            ) => self.records(read, written)?,
            _ => Resolution::readable(),
        };
        let findings = resolution.parts.len().div_ceil(2) + resolution.differences.len();
        self.work.spend(findings + reader.aliases.len())?;
        Ok(resolution)
    }

    /// A reader's union needs one branch that matches the writer's type and can read it.
    fn reading_union(&mut self, branches: &[Id], writer: Id) -> Result<Resolution<'a>> {
        let names = branches.iter().map(|id| 1 + self.reader[*id].aliases.len());
        self.work.spend(names.sum::<usize>() / 4)?;
        let matching = branches
            .iter()
            .filter(|id| matches(&self.reader[**id], &self.writer[writer]));
        Ok(Resolution::if_any(
            matching.map(|&reader| Pair { reader, writer }),
        ))
    }

    /// A reader's field needs a writer's field, by name or alias, or a default. The writer's other fields are skipped.
    fn records(&mut self, read: &'a Fields, written: &Fields) -> Result<Resolution<'a>> {
        let mut resolution = Resolution::readable();
        for (name, field) in read {
            let names = field.aliases.iter().filter(|it| *it != name).chain([name]);
            self.work.spend_on_names(names.clone())?;
            let mut sources = names.filter_map(|it| written.get(it));
            let difference = match (sources.next(), sources.next()) {
                (Some(source), None) => {
                    let pair = Pair {
                        reader: field.id,
                        writer: source.id,
                    };
                    resolution.parts.push((Some(name), pair));
                    continue;
                }
                (None, _) if field.default.is_some() => continue,
                (None, _) => Difference::MissingDefault,
                (Some(_), Some(_)) => Difference::AmbiguousAliases,
            };
            resolution.differences.push((Some(name), difference));
        }
        Ok(resolution)
    }

    fn describe(&self, pair: Pair, difference: Difference<'_>) -> String {
        let reader = &self.reader[pair.reader];
        let writer = &self.writer[pair.writer];
        let types = format!("the reader's {reader} cannot read the writer's {writer}");
        match difference {
            Difference::Type => types,
            Difference::NoMatchingBranch => format!("{types}: no branch matches"),
            Difference::Size { read, written } => {
                format!("{types}: the sizes are {read} and {written}")
            }
            Difference::MissingSymbol(symbol) => format!(
                "{types}: it lacks `{}` and has no default",
                Excerpt::from(symbol)
            ),
            Difference::MissingDefault => {
                "the writer lacks this field, and the reader has no default for it".to_owned()
            }
            Difference::AmbiguousAliases => {
                "its name and aliases match several fields of the writer".to_owned()
            }
        }
    }
}

/// Compares only kinds and names, not what the types contain.
fn matches(reader: &Node, writer: &Node) -> bool {
    match (&reader.kind, &writer.kind) {
        (Kind::Primitive(read), Kind::Primitive(written)) => {
            read == written || is_promoted(*written, *read)
        }
        (Kind::Array(_), Kind::Array(_)) | (Kind::Map(_), Kind::Map(_)) => true,
        (Kind::Record { .. }, Kind::Record { .. })
        | (Kind::Enum(_), Kind::Enum(_))
        | (Kind::Fixed(_), Kind::Fixed(_)) => names_match(reader, writer),
        _ => false,
    }
}

fn is_promoted(written: Primitive, read: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    matches!(
        (written, read),
        (Int, Long | Float | Double)
            | (Long, Float | Double)
            | (Float, Double)
            | (String, Bytes)
            | (Bytes, String)
    )
}

/// The unqualified names are equal, or the reader has the writer's full name as an alias.
fn names_match(reader: &Node, writer: &Node) -> bool {
    match (&reader.name, &writer.name) {
        (Some(read), Some(written)) => {
            read.short == written.short || reader.aliases.contains(written)
        }
        _ => false,
    }
}
