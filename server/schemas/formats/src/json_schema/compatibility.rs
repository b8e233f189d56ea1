//! Whether a reader's schema only loosens a writer's, by Confluent's rules. They go keyword by keyword, and do not look
//! into `if`, `contains`, `propertyNames`, or changes of `patternProperties`.
//!
//! A pair of subschemas that is met again, or is too deep for the stack and put off, is assumed to be compatible.
//! Failures are final, and the comparison is repeated until a round finds no new one.

use std::collections::{HashMap, HashSet};

use super::graph::{Kind, Node, Outcome, Part, Reason, Stop, failure, require};
use super::{pairing::unpaired_row, patterns::Patterns, values};
use crate::Work;
type Result<T> = crate::Result<T, String>;

const MAX_DEPTH: usize = 100;
const MAX_PAIRS: usize = 100_000;
const DEPENDENCIES: [&str; 3] = ["dependencies", "dependentRequired", "dependentSchemas"];
/// The keywords for the listed members, and the two for the rest, of which the first wins.
type Keys = [&'static str; 3];
const OF_OBJECT: Keys = [
    "properties",
    "additionalProperties",
    "unevaluatedProperties",
];
const OF_ARRAY: Keys = ["prefixItems", "additionalItems", "unevaluatedItems"];
const STRICTER: &str = "is new, stricter or different in the reader";
const ADDED: &str = "is added by the reader, but the writer is open and allows any value there";
const REMOVED: &str = "is missing from the reader, which is closed";
const REQUIRED: &str = "is newly required by the reader, and has no default";
const UNPAIRED: &str = "has branches that cannot be paired between reader and writer";

type Pair = [(*const Node, Kind); 2];

#[derive(Default)]
struct Comparison<'a> {
    assumed: HashSet<Pair>,
    failed: HashMap<Pair, Reason<'a>>,
    put_off: Vec<(Pair, Part<'a>, Part<'a>)>,
    depth: usize,
    patterns: Patterns,
    work: Work,
}

/// Stops at the first reason.
pub(super) fn reasons(writer: Part<'_>, reader: Part<'_>, work: &mut Work) -> Result<Vec<String>> {
    let mut comparison = Comparison::default();
    std::mem::swap(work, &mut comparison.work);
    let reason = failure(comparison.rounds(writer, reader));
    *work = comparison.work;
    let message = reason?.map(|(node, name, fault)| format!("{}: {name:?} {fault}", node.path));
    Ok(Vec::from_iter(message))
}

impl<'a> Comparison<'a> {
    fn rounds(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        loop {
            let known_failures = self.failed.len();
            self.assumed.clear();
            self.visit(writer, reader)?;
            while let Some((pair, writer, reader)) = self.put_off.pop() {
                let reason = failure(self.compare(writer, reader))?;
                self.failed.extend(reason.map(|it| (pair, it)));
            }
            if self.failed.len() == known_failures {
                return Ok(());
            }
        }
    }

    /// Only a reference can lead to the same pair again, so other pairs are not remembered.
    fn visit(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        self.work.spend(1)?;
        let is_remembered = self.depth == MAX_DEPTH || [writer.kind, reader.kind].contains(&"$ref");
        let [writer, reader] = [writer, reader].map(target);
        let pair = [writer, reader].map(|it| (std::ptr::from_ref(it.node), it.kind));
        if let Some(reason) = self.failed.get(&pair) {
            return Err(Stop::Failed(*reason));
        } else if self.assumed.len().max(self.failed.len()) > MAX_PAIRS {
            return Err(format!("the schemas have over {MAX_PAIRS} pairs of subschemas").into());
        } else if is_remembered && !self.assumed.insert(pair) {
            return Ok(());
        } else if self.depth == MAX_DEPTH {
            self.put_off.push((pair, writer, reader));
            return Ok(());
        }
        self.depth += 1;
        let outcome = self.compare(writer, reader);
        self.depth -= 1;
        if is_remembered && let Err(Stop::Failed(reason)) = outcome {
            self.failed.insert(pair, reason);
        }
        outcome
    }

    fn compare(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        self.work.spend(writer.node.cost.max(reader.node.cost))?;
        // Kafka Connect writes a decimal as a string or as a number.
        let are_bytes = [writer, reader].map(|it| it.text("connect.type")) == [Some("bytes"); 2];
        let is_combined = combinator(writer).or(combinator(reader)).is_some();
        match (writer.kind, reader.kind) {
            ("$ref", _) | (_, "$ref") => self.visit(writer, reader),
            ("false", _) | (_, "any" | "true") => Ok(()),
            _ if is_combined => self.combined(writer, reader),
            ("integer", "integer" | "number") => self.keywords(writer, reader.only("number")),
            ("names", "names") => self.keywords(writer, reader.only("object")),
            (from, to) if from == to => self.keywords(writer, reader),
            _ => require(are_bytes, (reader.node, "type", STRICTER)),
        }
    }

    /// Compares two parts of the same kind. A keyword that only the writer has never hurts.
    fn keywords(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        for keyword in (reader.node.keywords.iter()).filter(|it| it.kind == reader.kind) {
            let (name, old) = (keyword.name, writer.get(keyword.name));
            let mut old_entries = old.iter().flat_map(|it| it.entries.keys());
            let holds = match (name, writer.text(name), keyword.text.as_deref()) {
                (_, _, Some(_)) if old.is_some_and(|it| it.text == keyword.text) => true,
                _ if reader.kind == "unusable" => false,
                ("pattern", ..) | ("uniqueItems", _, Some("true")) => false,
                // Confluent overlooks the flags `exclusiveMinimum` and `exclusiveMaximum` of draft 4.
                (_, _, Some("true" | "false")) => true,
                (_, None | Some("true" | "false"), Some(_)) => false,
                ("multipleOf", Some(old), Some(new)) => values::is_multiple(old, new)?,
                // Confluent compares bounds in floating point.
                (_, Some(old), Some(new)) if old.parse::<f64>() == new.parse() => true,
                (_, Some(old), Some(new)) => values::is_within(old, name, new),
                ("enum" | "const", ..) => old_entries.all(|it| keyword.entries.contains_key(it)),
                ("required", ..) if writer.kind == "names" => {
                    keyword.entries.keys().all(|it| writer.lists(name, it))
                }
                _ => self.subschemas(writer, reader, name).map(|()| true)?,
            };
            require(holds, (reader.node, name, STRICTER))?;
        }
        match reader.kind {
            "object" => self.members(writer, reader, OF_OBJECT),
            "array" => self.members(writer, reader, OF_ARRAY),
            _ => Ok(()),
        }
    }

    fn subschemas(&mut self, writer: Part<'a>, reader: Part<'a>, name: &'a str) -> Outcome<'a> {
        let stricter = (reader.node, name, STRICTER);
        for (property, new) in (reader.members(name)).take_while(|_| DEPENDENCIES.contains(&name)) {
            let old = |keyword| writer.member(keyword, property);
            let old = old(name).or_else(|| DEPENDENCIES.into_iter().find_map(old));
            self.visit(old.ok_or(Stop::Failed(stricter))?, new)?;
        }
        let is_for_members =
            name == "items" || OF_OBJECT.contains(&name) || OF_ARRAY.contains(&name);
        match (name, writer.schema(name), reader.schema(name)) {
            ("not", Some(old), Some(new)) => {
                require(failure(self.visit(new, old))?.is_none(), stricter)
            }
            (_, old, Some(new)) if is_for_members => match old {
                Some(old) if old.kind != "true" => self.visit(old, new),
                _ => require(new.kind == "true", stricter),
            },
            _ => Ok(()),
        }
    }

    /// Compares properties, or the items of tuples.
    fn members(&mut self, writer: Part<'a>, reader: Part<'a>, keywords: Keys) -> Outcome<'a> {
        for (name, new) in reader.members(keywords[0]) {
            let Some(old) = self.member(writer, keywords, name)? else {
                let is_any = matches!(target(new).kind, "any" | "true");
                require(is_any, (new.node, name, ADDED))?;
                continue;
            };
            self.visit(old, new)?;
            let is_demanded = reader.lists("required", name) && !writer.lists("required", name);
            let has_default = new.get("default").or(target(new).get("default")).is_some();
            require(!is_demanded || has_default, (new.node, name, REQUIRED))?;
        }
        let all = writer.members(keywords[0]);
        for (name, old) in all.filter(|(name, _)| !reader.lists(keywords[0], name)) {
            if let Some(new) = self.member(reader, keywords, name)? {
                let is_refused = new.kind == "false" && old.kind != "false";
                require(!is_refused, (old.node, name, REMOVED))?;
                self.visit(old, new)?;
            }
        }
        Ok(())
    }

    /// The schema of a member; `None` if it is not listed and `of` is open. With patterns, it never counts as open.
    fn member(&mut self, of: Part<'a>, keys: Keys, name: &str) -> Result<Option<Part<'a>>> {
        let listed = of.member(keys[0], name);
        let rest = of.schema(keys[1]).or(of.schema(keys[2]));
        let mut rest = rest.filter(|it| it.kind != "true");
        let patterns = of.members("patternProperties");
        for (pattern, schema) in patterns.take_while(|_| listed.is_none() && of.kind == "object") {
            if self.patterns.is_match(pattern, name, &mut self.work)? {
                return Ok(Some(schema));
            }
            rest = rest.or(Some(schema.only("false")));
        }
        Ok(listed.or(rest))
    }

    /// A union may gain branches and an `allOf` lose them. Each branch of the shorter list needs a partner.
    fn combined(&mut self, writer: Part<'a>, reader: Part<'a>) -> Outcome<'a> {
        let [(from, old), (to, new)] = [writer, reader].map(|it| (combinator(it), branches(it)));
        let unpaired = (reader.node, to.or(from).unwrap_or_default(), UNPAIRED);
        let (rows, columns) = (old.len().min(new.len()), old.len().max(new.len()));
        let (gains, loses) = (old.len() < new.len(), old.len() > new.len());
        require(from == to || to == Some("anyOf") || rows == 1, unpaired)?;
        require(!gains || matches!(to, Some("anyOf" | "oneOf")), unpaired)?;
        require(!loses || from == Some("allOf"), unpaired)?;
        let mut reasons = vec![None; rows];
        let row = unpaired_row(rows, columns, &mut |row, column| {
            let (from, to) = if loses { (column, row) } else { (row, column) };
            let reason = failure(self.visit(old[from], new[to]))?;
            // The failure of a branch of the same kind is most likely what the user has changed.
            reasons[row] = reasons[row].or(reason.filter(|_| old[from].kind == new[to].kind));
            Ok(reason.is_none())
        })?;
        row.map_or(Ok(()), |it| require(false, reasons[it].unwrap_or(unpaired)))
    }
}

/// Follows one reference, if `part` is nothing else.
fn target(part: Part<'_>) -> Part<'_> {
    (part.schema("$ref").filter(|_| part.kind == "$ref")).unwrap_or(part)
}

fn combinator(part: Part<'_>) -> Option<&'static str> {
    match part.kind {
        "mixed" => Some("allOf"),
        "types" => Some("anyOf"),
        kind => ["allOf", "anyOf", "oneOf"].contains(&kind).then_some(kind),
    }
}

/// The distinct branches. A schema that combines nothing is its own only branch.
fn branches(part: Part<'_>) -> Vec<Part<'_>> {
    let (mut seen, listed) = (HashSet::new(), part.members(part.kind).map(|it| it.1));
    match part.kind {
        "mixed" => part.node.kinds.iter().map(|it| part.only(it)).collect(),
        "types" => part.node.types.iter().map(|it| part.only(it)).collect(),
        _ if combinator(part).is_none() => vec![part],
        _ => Vec::from_iter(listed.filter(|it| seen.insert(std::ptr::from_ref(it.node)))),
    }
}
