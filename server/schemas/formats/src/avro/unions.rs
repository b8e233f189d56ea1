//! How JSON says which branch of a union a value has.
//!
//! Avro's own JSON always wraps the value in the name of its branch, as in `{"string": "x"}`. Here a wrapper is printed
//! only where the value alone could be read as another branch, and is always accepted. So printed JSON is encoded with
//! the branch that it came from.

use super::logical::Logical;
use super::{Error, Id, Kind, Node, Primitive};
use crate::Cause;
use crate::json::{Json, Shape};

/// The steps of work that pay for the memory of one remembered choice.
pub(super) const STEPS_TO_REMEMBER: usize = 50;
const MAX_BRANCHES_IN_MESSAGE: usize = 20;

/// Which values of a union are printed with a wrapper.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wrapping {
    None,
    /// NaN and the infinities, which are strings like the values of another branch.
    NonFinite,
    AllButNull,
}

pub(super) fn wrapping(nodes: &[Node], branches: &[Id]) -> Wrapping {
    let mut by_shape = [None; Shape::COUNT];
    for branch in branches.iter().map(|id| &nodes[*id]) {
        if by_shape[shape(branch) as usize].replace(branch).is_some() {
            return Wrapping::AllButNull;
        }
    }
    let branch = |shape: Shape| by_shape[shape as usize];
    let float = branch(Shape::Number).filter(|it| it.is_floating_point());
    let (Some(float), Some(_)) = (float, branch(Shape::String)) else {
        return Wrapping::None;
    };
    // `{"double": "NaN"}` must not be a value of the union itself.
    match branch(Shape::Object).map(|it| &it.kind) {
        Some(Kind::Map(_)) => Wrapping::AllButNull,
        Some(Kind::Record { fields, .. }) if fields.contains_key(float.kind.name()) => {
            Wrapping::AllButNull
        }
        _ => Wrapping::NonFinite,
    }
}

fn shape(branch: &Node) -> Shape {
    use Primitive::{Boolean, Bytes, Double, Float, Int, Long, Null, String};
    if let Some(Logical::Decimal { .. } | Logical::BigDecimal) = branch.logical {
        return Shape::Number;
    }
    match branch.kind {
        Kind::Primitive(Null) | Kind::Union(_) | Kind::Undefined => Shape::Null,
        Kind::Primitive(Boolean) => Shape::Boolean,
        Kind::Primitive(Int | Long | Float | Double) => Shape::Number,
        Kind::Primitive(Bytes | String) | Kind::Enum(_) | Kind::Fixed(_) => Shape::String,
        Kind::Array(_) => Shape::Array,
        Kind::Map(_) | Kind::Record { .. } => Shape::Object,
    }
}

/// One way to read JSON as a value of a union.
#[derive(Clone, Copy)]
pub(super) struct Reading<'a> {
    /// The position of the branch in the union.
    pub index: usize,
    /// The JSON without its wrapper.
    pub value: &'a Json,
}

/// From the likeliest reading to the least likely.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    PrintedWrapper,
    SameShape(Change),
    OptionalWrapper,
    QuotedNumber(Change),
    // The rest cannot succeed, and only decide which error is reported.
    UnknownFields(usize),
    OtherShape,
    Null,
}

/// What a branch may do to a value, from the least to the most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    None,
    /// A string or a number becomes bytes, or an object a map.
    Representation,
    AddsDefaults(usize),
    RoundsToDouble,
    RoundsToFloat,
    DropsSign,
}

/// The readings of a record's value, in the order in which they are tried.
pub(super) fn readings<'a>(nodes: &[Node], branches: &[Id], value: &'a Json) -> Vec<Reading<'a>> {
    let wrapper = value.as_object().filter(|it| it.len() == 1);
    let wrapper_rank = match wrapping(nodes, branches) {
        Wrapping::AllButNull => Rank::PrintedWrapper,
        Wrapping::NonFinite | Wrapping::None => Rank::OptionalWrapper,
    };
    let mut ranked = Vec::new();
    for (index, branch) in branches.iter().map(|id| &nodes[*id]).enumerate() {
        ranked.push((rank(branch, value), Reading { index, value }));
        if let Some(value) = wrapper.and_then(|it| it.get(&branch.to_string())) {
            ranked.push((wrapper_rank, Reading { index, value }));
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, reading)| reading).collect()
}

/// As [`readings`], followed by the wrappers of other programs: a name without its namespace, and a type with its logical
/// type, such as `bytes.decimal`.
pub(super) fn foreign_readings<'a>(
    nodes: &[Node],
    branches: &[Id],
    value: &'a Json,
) -> Vec<Reading<'a>> {
    let mut readings = readings(nodes, branches, value);
    let wrapper = value.as_object().filter(|object| object.len() == 1);
    let Some((name, value)) = wrapper.and_then(|object| object.iter().next()) else {
        return readings;
    };
    let is_named = |branch: &Node| match name.split_once('.') {
        Some((kind, logical)) => {
            kind == branch.kind.name()
                && branch.properties.get("logicalType").and_then(Json::as_str) == Some(logical)
        }
        None => branch.to_string().ends_with(&format!(".{name}")),
    };
    let mut named = (0..branches.len()).filter(|index| is_named(&nodes[branches[*index]]));
    if let (Some(index), None) = (named.next(), named.next()) {
        readings.push(Reading { index, value });
    }
    readings
}

/// A default has no wrapper and takes the first branch that fits, but a string is a float only as a last resort.
pub(super) fn default_readings<'a>(
    nodes: &[Node],
    branches: &[Id],
    value: &'a Json,
) -> Vec<Reading<'a>> {
    let mut readings: Vec<_> = (0..branches.len())
        .map(|index| Reading { index, value })
        .collect();
    if value.shape() == Shape::String {
        readings.sort_by_key(|it| nodes[branches[it.index]].is_floating_point());
    }
    readings
}

fn rank(branch: &Node, value: &Json) -> Rank {
    if let (Kind::Record { fields, .. }, Json::Object(object)) = (&branch.kind, value) {
        return match object.keys().filter(|it| !fields.contains_key(*it)).count() {
            0 if fields.len() == object.len() => Rank::SameShape(Change::None),
            0 => Rank::SameShape(Change::AddsDefaults(fields.len() - object.len())),
            unknown => Rank::UnknownFields(unknown),
        };
    }
    match (shape(branch), value.shape()) {
        (expected, found) if expected == found => Rank::SameShape(change(branch, value)),
        (Shape::Number, Shape::String) => Rank::QuotedNumber(change(branch, value)),
        (Shape::Null, _) => Rank::Null,
        _ => Rank::OtherShape,
    }
}

fn change(branch: &Node, value: &Json) -> Change {
    let is_negative_zero = |number: f64| number == 0.0 && number.is_sign_negative();
    match branch.kind {
        Kind::Primitive(Primitive::Double) => Change::RoundsToDouble,
        Kind::Primitive(Primitive::Float) => Change::RoundsToFloat,
        _ if value.parse_number().is_some_and(is_negative_zero) => Change::DropsSign,
        Kind::Primitive(Primitive::Bytes) | Kind::Fixed(_) | Kind::Map(_) => Change::Representation,
        _ => Change::None,
    }
}

/// Adds the names of the branches to an error, unless it has those of an inner union.
pub(super) fn with_branches(error: crate::Error, nodes: &[Node], branches: &[Id]) -> crate::Error {
    error.map_cause(|cause| match cause {
        Cause::Avro(likeliest) if !matches!(likeliest, Error::NoBranch { .. }) => {
            let listed = branches.iter().take(MAX_BRANCHES_IN_MESSAGE);
            let mut names: Vec<_> = listed.map(|id| nodes[*id].to_string()).collect();
            if names.len() < branches.len() {
                names.push("…".to_owned());
            }
            Cause::Avro(Error::NoBranch {
                likeliest: Box::new(likeliest),
                branches: names,
            })
        }
        other => other,
    })
}
