//! Avro's schema resolution: whether a reader's schema can read all data of a writer's schema.
//!
//! Each pair of a reader's and a writer's type is examined once, and counts as readable until a
//! failure spreads to it from its parts. That is exact for recursive types, and needs no recursion.

use indexmap::{IndexMap, IndexSet};

use super::{Fields, Id, Kind, Node, Schema, within};
use crate::{Work, json::Json};
type Result<T> = crate::Result<T, String>;

/// Bounds the memory of a comparison. A schema of 1 MB needs about 100,000.
const MAX_PARTS: usize = 300_000;
const MAX_MESSAGES: usize = 20;

/// The result of examining one pair of types.
#[derive(Default)]
struct Step<'a> {
    faults: Vec<String>,
    /// The pairs on which this pair depends, each with its field, if any.
    parts: Vec<(Option<&'a str>, (Id, Id))>,
    /// How many parts may fail: all but one of the matching branches of a reader's union.
    spare: usize,
}

impl Schema {
    pub(crate) fn incompatibilities(&self, writer: &Self, work: &mut Work) -> Result<Vec<String>> {
        let mut failed = self.failed_pairs(writer, work)?;
        let (mut messages, mut path) = (Vec::new(), Vec::new());
        let mut pending = vec![(0, (None, (self.root, writer.root)))];
        while let Some((depth, (field, pair))) = pending.pop() {
            if failed.swap_remove(&pair) {
                path.truncate(depth);
                path.extend(field);
                let step = self.step(writer, pair, work)?;
                for fault in step.faults.into_iter().take(MAX_MESSAGES - messages.len()) {
                    messages.push(path.iter().copied().rfold(fault, within));
                }
                pending.extend(step.parts.into_iter().rev().map(|it| (path.len(), it)));
            }
        }
        Ok(messages)
    }

    fn failed_pairs(&self, writer: &Self, work: &mut Work) -> Result<IndexSet<(Id, Id)>> {
        // For each pair, the indexes of the pairs that have it as a part.
        let mut users = IndexMap::from([((self.root, writer.root), Vec::new())]);
        let (mut spare, mut failing) = (Vec::new(), Vec::new());
        let (mut room, mut failed) = (Work::new(MAX_PARTS), IndexSet::new());
        while let Some((&pair, _)) = users.get_index(spare.len()) {
            let step = self.step(writer, pair, work)?;
            room.spend(step.parts.len())?;
            for (_, part) in step.parts {
                users.entry(part).or_default().push(spare.len());
            }
            failing.extend(step.faults.first().map(|_| spare.len()));
            spare.push(step.spare);
        }
        while let Some(index) = failing.pop() {
            if spare[index] > 0 {
                spare[index] -= 1;
            } else if failed.insert(users.keys()[index]) {
                failing.append(&mut users[index]);
            }
        }
        Ok(failed)
    }

    fn step(&self, written: &Self, pair: (Id, Id), work: &mut Work) -> Result<Step<'_>> {
        let (reader, writer) = (&self.nodes[pair.0], &written.nodes[pair.1]);
        let mut step = Step::default();
        let parts = &mut step.parts;
        let mut fail = |cause: &str| {
            let (reader, writer) = (reader.label(), writer.label());
            let cause = format!("the reader's {reader} cannot read the writer's {writer}{cause}");
            step.faults.push(cause);
        };
        match (&reader.kind, &writer.kind) {
            (_, Kind::Union(ids)) => parts.extend(ids.iter().map(|id| (None, (pair.0, *id)))),
            (Kind::Union(ids), _) => {
                let names = ids.iter().map(|id| 1 + self.nodes[*id].aliases.len());
                work.spend(names.sum::<usize>() / 4)?;
                let ids = ids.iter().filter(|id| matches(&self.nodes[**id], writer));
                parts.extend(ids.map(|id| (None, (*id, pair.1))));
                match parts.len() {
                    0 => fail(": no branch matches"),
                    count => step.spare = count - 1,
                }
            }
            _ if !matches(reader, writer) => fail(""),
            (Kind::ArrayOrMap(id), Kind::ArrayOrMap(other)) => parts.push((None, (*id, *other))),
            (Kind::Fixed(ours), Kind::Fixed(theirs)) if ours != theirs => {
                fail(&format!(": the sizes are {ours} and {theirs}"));
            }
            (Kind::Enum(ours), Kind::Enum(theirs)) => {
                work.spend(theirs.iter().map(|it| 1 + it.len() / 32).sum())?;
                let has_default = matches!(reader.properties.get("default"), Some(Json::String(_)));
                if let Some(symbol) = theirs.difference(ours).next().filter(|_| !has_default) {
                    fail(&format!(": it lacks `{symbol:.100}` and has no default"));
                }
            }
            _ => step = fields(&reader.fields, &writer.fields, work)?,
        }
        work.spend(step.parts.len().div_ceil(2) + step.faults.len() + reader.aliases.len())?;
        Ok(step)
    }
}

fn fields<'a>(reader: &'a Fields, writer: &Fields, work: &mut Work) -> Result<Step<'a>> {
    let mut step = Step::default();
    for (name, field) in reader {
        let names = field.aliases.iter().filter(|it| *it != name).chain([name]);
        work.spend(names.clone().map(|it| 1 + it.len() / 32).sum())?;
        let mut found = names.filter_map(|it| writer.get(it));
        let mut fail = |cause| step.faults.push(within(String::from(cause), name));
        match (found.next(), found.next()) {
            (Some(found), None) => step.parts.push((Some(name), (field.id, found.id))),
            (Some(_), Some(_)) => fail("its name and aliases match several fields of the writer"),
            (None, _) if field.properties.contains_key("default") => {}
            (None, _) => fail("the writer lacks this field, and the reader has no default for it"),
        }
    }
    Ok(step)
}

/// Compares only kinds and names, not what the types contain.
fn matches(reader: &Node, writer: &Node) -> bool {
    let names = reader.name.as_ref().zip(writer.name.as_ref());
    names.is_none_or(|(ours, theirs)| ours.short == theirs.short || reader.aliases.contains(theirs))
        && match (writer.keyword.as_str(), reader.keyword.as_str()) {
            ("int", "long") | ("int" | "long", "float" | "double") | ("float", "double") => true,
            ("string", "bytes") | ("bytes", "string") => true,
            ("record", "error") | ("error", "record") => true,
            (written, read) => written == read,
        }
}
