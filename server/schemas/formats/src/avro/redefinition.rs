//! Java accepts a second definition of a name if it repeats the first.

use std::iter::zip;

use super::{Field, Id, Kind, Node, is_double};
use crate::json::{Json, Object};

/// Whether two definitions differ at most in docs, aliases and an enum's default.
pub(super) fn is_repetition(nodes: &[Node], first: &Node, second: &Node) -> bool {
    let has_same_parts = match (&first.kind, &second.kind) {
        (Kind::Primitive(a), Kind::Primitive(b)) => a == b,
        (Kind::Fixed(a), Kind::Fixed(b)) => a == b,
        (Kind::Enum(a), Kind::Enum(b)) => a.iter().eq(b),
        (Kind::Array(a), Kind::Array(b)) | (Kind::Map(a), Kind::Map(b)) => {
            is_same_type(nodes, *a, *b)
        }
        (Kind::Union(a), Kind::Union(b)) => {
            a.len() == b.len() && zip(a, b).all(|(a, b)| is_same_type(nodes, *a, *b))
        }
        (
            Kind::Record {
                fields: a,
                is_error: was_error,
            },
            Kind::Record {
                fields: b,
                is_error,
            },
        ) => {
            was_error == is_error
                && a.keys().eq(b.keys())
                && zip(a.values(), b.values()).all(|(a, b)| is_same_field(nodes, a, b))
        }
        _ => false,
    };
    has_same_parts && are_same_properties(&first.properties, &second.properties)
}

/// A named type equals only itself, so the comparison goes no deeper than the text.
fn is_same_type(nodes: &[Node], a: Id, b: Id) -> bool {
    let are_unnamed = nodes[a].name.is_none() && nodes[b].name.is_none();
    a == b || are_unnamed && is_repetition(nodes, &nodes[a], &nodes[b])
}

fn is_same_field(nodes: &[Node], a: &Field, b: &Field) -> bool {
    is_same_type(nodes, a.id, b.id)
        && a.order == b.order
        && is_same_value(a.default.as_ref(), b.default.as_ref())
        && are_same_properties(&a.properties, &b.properties)
}

fn are_same_properties(a: &Object, b: &Object) -> bool {
    let mut keys = a.keys().chain(b.keys());
    keys.all(|key| key == "default" || is_same_value(a.get(key), b.get(key)))
}

/// Doubles are compared by value, because normalising turns the default `0` of a double into `0.0`.
fn is_same_value(a: Option<&Json>, b: Option<&Json>) -> bool {
    match (a, b) {
        (Some(Json::Number(a)), Some(Json::Number(b))) if is_double(a) || is_double(b) => {
            a.parse::<f64>() == b.parse()
        }
        _ => a == b,
    }
}
