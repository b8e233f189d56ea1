//! The types that describe the layout of a request, and of its refusal.

/// The request of one API.
pub(super) struct RequestShape {
    pub(super) api_key: i16,
    pub(super) name: &'static str,
    /// The lowest and the highest.
    pub(super) versions: (i16, i16),
    /// The first version with compact lengths and tagged fields; `i16::MAX` without one.
    pub(super) flexible_from: i16,
    pub(super) fields: &'static [Field],
}

/// A field, in the versions that have it.
pub(super) struct Field {
    pub(super) versions: (i16, i16),
    /// The number of a tagged field. Tagged fields are present in flexible versions only.
    pub(super) tag: Option<u32>,
    pub(super) shape: Shape,
}

/// How a value is encoded.
pub(super) enum Shape {
    /// So many bytes.
    Fixed(usize),
    /// A string: its length in two bytes or as a varint, then the bytes. Null is a negative length.
    Text,
    /// Bytes or records: their length in four bytes or as a varint, then the bytes. Null is a negative length.
    Binary,
    /// A count in four bytes or as a varint, then the elements. Null is a negative count.
    Array(&'static Shape),
    /// Fields, then tagged fields.
    Struct(&'static [Field]),
    /// A byte that is negative for null, then a struct.
    Nullable(&'static [Field]),
}

/// The fields of a response, each behind the first and the last version that has it. Tagged fields are left out.
pub(super) type RefusalShape = &'static [(i16, i16, Blank)];

/// What a field has in a response that says nothing but its error.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Blank {
    ErrorCode,
    ErrorMessage,
    /// A number of so many bytes.
    Zeros(usize),
    NoText,
    /// An array, or bytes.
    NoElements,
    /// A struct.
    Null,
}

pub(super) const fn request(
    api_key: i16,
    name: &'static str,
    versions: (i16, i16),
    flexible_from: i16,
    fields: &'static [Field],
) -> RequestShape {
    RequestShape {
        api_key,
        name,
        versions,
        flexible_from,
        fields,
    }
}

pub(super) const fn always(shape: Shape) -> Field {
    from(0, shape)
}

pub(super) const fn from(version: i16, shape: Shape) -> Field {
    between(version, i16::MAX, shape)
}

pub(super) const fn between(first: i16, last: i16, shape: Shape) -> Field {
    Field {
        versions: (first, last),
        tag: None,
        shape,
    }
}

pub(super) const fn tagged(tag: u32, shape: Shape) -> Field {
    Field {
        versions: (0, i16::MAX),
        tag: Some(tag),
        shape,
    }
}
