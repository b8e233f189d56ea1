//! Takes the names and times out of a value's `Debug` text.
//!
//! That text has every field of the product's state machines, private and future ones too, so none can be forgotten. A
//! name that is not recognised here only keeps equivalent states apart.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::model::world::START_MS;

const TIME_DIGITS: usize = START_MS.ilog10() as usize + 1;
/// Bounds the memory of the texts that are kept only to save scanning them again.
const MAX_SCANNED: usize = 50_000;

/// A kind of number that is only ever compared for equality.
#[derive(Clone, Copy)]
pub(crate) enum Name {
    Connection,
    Proposal,
    Record,
}

impl Name {
    pub(crate) const KINDS: usize = 3;

    /// The kind of the number that follows `text`.
    fn after(text: &str) -> Option<Self> {
        if text.ends_with(" connection: ") {
            Some(Self::Connection)
        } else if text.ends_with("IsrProposalId(") || text.ends_with(" last_proposal: ") {
            Some(Self::Proposal)
        } else if text.ends_with(" value: ") {
            Some(Self::Record)
        } else {
            None
        }
    }
}

#[derive(Default)]
pub(crate) struct Shape {
    /// The same for two texts exactly if they differ only in their names and times.
    pub(crate) template: u32,
    pub(crate) names: Vec<(Name, i64)>,
    pub(crate) times_ms: Vec<i64>,
}

#[derive(Default)]
pub(crate) struct Shapes {
    templates: BTreeMap<String, u32>,
    scanned: BTreeMap<String, Rc<Shape>>,
}

impl Shapes {
    pub(crate) fn of(&mut self, text: String) -> Rc<Shape> {
        if let Some(shape) = self.scanned.get(&text) {
            return Rc::clone(shape);
        }
        if self.scanned.len() == MAX_SCANNED {
            self.scanned.clear();
        }
        let shape = Rc::new(self.scan(&text));
        self.scanned.insert(text, Rc::clone(&shape));
        shape
    }

    fn scan(&mut self, text: &str) -> Shape {
        let mut shape = Shape::default();
        let mut template = String::with_capacity(text.len());
        let mut rest = text;
        while let Some((before, digits, after)) = split_at_number(rest) {
            let number = || digits.parse().expect("a name or a time fits 64 bits");
            template += before;
            if digits.len() == TIME_DIGITS {
                shape.times_ms.push(number());
            } else if let Some(kind) = Name::after(before) {
                shape.names.push((kind, number()));
            } else {
                template += digits;
            }
            rest = after;
        }
        template += rest;
        let next = self.templates.len() as u32;
        shape.template = *self.templates.entry(template).or_insert(next);
        shape
    }
}

/// What precedes the first digits, those, and what follows. Unlike iterators, patterns are fast without optimisation.
fn split_at_number(text: &str) -> Option<(&str, &str, &str)> {
    let mut bytes = text.as_bytes();
    while let [..b'0' | b':'..=u8::MAX, rest @ ..] = bytes {
        bytes = rest;
    }
    let start = text.len() - bytes.len();
    while let [b'0'..=b'9', rest @ ..] = bytes {
        bytes = rest;
    }
    let end = text.len() - bytes.len();
    (start < end).then(|| (&text[..start], &text[start..end], &text[end..]))
}
