//! What a schema of Kafka says about a message, and the constructors with which the generated tables are written.
//!
//! compat-tests includes this file and `apis.rs` by path, so they use nothing else of the crate.

/// Stands for a version that is never reached.
const NEVER: i16 = i16::MAX;

/// A record, or a request with its response.
#[derive(Debug)]
pub struct Message {
    /// The API's key, or the record's type; -1 for a message that has neither.
    pub api_key: i16,
    /// The name of the API, such as `ListOffsets`, or of the record.
    pub name: &'static str,
    /// The first and the last valid version.
    pub versions: (i16, i16),
    /// The first version with compact lengths and tagged fields; `i16::MAX` if there is none.
    pub flexible_from: i16,
    /// The fields of the record or the request, in the order in which they are encoded.
    pub fields: &'static [Field],
    /// The fields of the response; empty for a record.
    pub response: &'static [Field],
}

/// The version in which a message is encoded.
#[derive(Debug, Clone, Copy)]
pub struct Encoding {
    pub version: i16,
    /// Whether this version has compact lengths and tagged fields.
    pub is_flexible: bool,
}

/// A field of a message, or of a struct in it.
#[derive(Debug)]
pub struct Field {
    /// The name in the schema. In a record it begins in lower case, as in Kafka's JSON.
    pub name: &'static str,
    /// The type of the value, or of each element of an array.
    pub kind: Kind,
    pub is_array: bool,
    /// The fields of a [`Kind::Struct`].
    pub fields: &'static [Field],
    /// The first and the last version that has the field.
    pub versions: (i16, i16),
    /// The first version in which the field may be null; `i16::MAX` if there is none.
    pub nullable_from: i16,
    pub tag: Option<u32>,
    /// The default of an integer or a bool. An INT64 of an API for which the schema names none has -1: these are
    /// offsets and times, which Kafka sets so beside an error.
    pub default: i64,
    /// Whether a tagged field that is left out is null, and not empty.
    pub is_null_by_default: bool,
    pub role: Role,
}

/// The types of Kafka's schemas. Records count as bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Bool,
    Int8,
    Int16,
    Uint16,
    Int32,
    Int64,
    Float64,
    Uuid,
    String,
    Bytes,
    Struct,
}

/// What a field of a request or a response holds, whatever its API calls it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// A topic's name or id.
    Topic,
    /// A partition's index.
    Partition,
    GroupId,
    TransactionalId,
    /// A group id or a transactional id, in FindCoordinator.
    CoordinatorKey,
    ErrorCode,
    ErrorMessage,
    Other,
}

impl Kind {
    /// The size of a number or an id in bytes; `None` for the types whose size varies.
    #[inline]
    pub fn width(self) -> Option<usize> {
        match self {
            Self::Bool | Self::Int8 => Some(1),
            Self::Int16 | Self::Uint16 => Some(2),
            Self::Int32 => Some(4),
            Self::Int64 | Self::Float64 => Some(8),
            Self::Uuid => Some(16),
            Self::String | Self::Bytes | Self::Struct => None,
        }
    }
}

impl Message {
    /// The message with this key in a table, which is sorted by key.
    pub fn find(table: &'static [Self], api_key: i16) -> Option<&'static Self> {
        let index = table.binary_search_by_key(&api_key, |message| message.api_key);
        index.ok().map(|index| &table[index])
    }

    #[inline]
    pub fn encoding(&self, version: i16) -> Encoding {
        Encoding {
            version,
            is_flexible: version >= self.flexible_from,
        }
    }

    pub const fn flexible_since(self, flexible_from: i16) -> Self {
        Self {
            flexible_from,
            ..self
        }
    }

    pub const fn of(self, fields: &'static [Field]) -> Self {
        Self { fields, ..self }
    }

    pub const fn response(self, response: &'static [Field]) -> Self {
        Self { response, ..self }
    }
}

/// A message without fields that is flexible in no version.
pub const fn message(api_key: i16, name: &'static str, versions: (i16, i16)) -> Message {
    Message {
        api_key,
        name,
        versions,
        flexible_from: NEVER,
        fields: &[],
        response: &[],
    }
}

impl Field {
    #[inline]
    pub fn is_in(&self, version: i16) -> bool {
        self.versions.0 <= version && version <= self.versions.1
    }

    /// Whether every message of this version has the field, which a tagged field may lack.
    #[inline]
    pub fn is_mandatory_in(&self, version: i16) -> bool {
        self.tag.is_none() && self.is_in(version)
    }

    /// Whether a byte in front says if the value is null. Only a struct needs one: the other types that may be null
    /// have a length. Such a struct may be null in all its versions, which the generator asserts.
    #[inline]
    pub fn has_null_marker(&self) -> bool {
        self.kind == Kind::Struct && !self.is_array && self.nullable_from != NEVER
    }

    /// Whether this field, or one within it, has `role`. No tagged field has one.
    pub fn has(&self, role: Role) -> bool {
        self.role == role || self.fields.iter().any(|field| field.has(role))
    }

    pub const fn since(mut self, version: i16) -> Self {
        self.versions.0 = version;
        self
    }

    pub const fn until(mut self, version: i16) -> Self {
        self.versions.1 = version;
        self
    }

    pub const fn nullable_since(self, nullable_from: i16) -> Self {
        Self {
            nullable_from,
            ..self
        }
    }

    pub const fn nullable(self) -> Self {
        self.nullable_since(0)
    }

    pub const fn tagged(mut self, tag: u32) -> Self {
        self.tag = Some(tag);
        self
    }

    pub const fn default(self, default: i64) -> Self {
        Self { default, ..self }
    }

    pub const fn null_by_default(mut self) -> Self {
        self.is_null_by_default = true;
        self
    }

    pub const fn role(self, role: Role) -> Self {
        Self { role, ..self }
    }

    pub const fn of(self, fields: &'static [Field]) -> Self {
        Self { fields, ..self }
    }
}

/// A field of all versions that is neither tagged nor ever null.
pub const fn field(name: &'static str, kind: Kind) -> Field {
    Field {
        name,
        kind,
        is_array: false,
        fields: &[],
        versions: (0, NEVER),
        nullable_from: NEVER,
        tag: None,
        default: 0,
        is_null_by_default: false,
        role: Role::Other,
    }
}

/// Like [`field`], but an array of `element`.
pub const fn array(name: &'static str, element: Kind) -> Field {
    Field {
        is_array: true,
        ..field(name, element)
    }
}
