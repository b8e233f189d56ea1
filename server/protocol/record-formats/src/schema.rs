//! What a schema of Kafka says about a message: its fields, and in which versions each of them is where.

/// The first and the last version; empty when the first is above the last.
pub(crate) type Versions = (i16, i16);

/// A message that Kafka generates from a schema.
#[derive(Debug)]
pub struct Message {
    /// The schema's name.
    pub(crate) name: &'static str,
    /// Its number among the records of its kind; -1 without one.
    pub(crate) api_key: i16,
    /// The versions that can be read.
    pub(crate) versions: Versions,
    /// The first version with compact lengths and tagged fields; `i16::MAX` without one.
    pub(crate) flexible_from: i16,
    /// The fields, in their order on the wire and in JSON.
    pub(crate) fields: &'static [Field],
}

/// One field of a message or of a struct in it.
#[derive(Debug)]
pub(crate) struct Field {
    /// Its name in JSON.
    pub(crate) name: &'static str,
    /// The versions that have it.
    pub(crate) versions: Versions,
    /// Whether it may be null.
    pub(crate) is_nullable: bool,
    /// Its tag, if it is a tagged field.
    pub(crate) tag: Option<u32>,
    /// What it is when it is absent; only looked at for tagged fields, which JSON leaves out then.
    pub(crate) default: Default,
    /// How it is encoded.
    pub(crate) kind: Kind,
    /// What a struct, or each struct of an array, consists of.
    pub(crate) fields: &'static [Field],
}

/// The default of a tagged field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Default {
    /// Zero, false, empty, or a struct of defaults.
    Zero,
    Null,
    Number(i64),
}

/// The type of a field.
#[derive(Debug)]
pub(crate) enum Kind {
    /// One byte, zero for false.
    Bool,
    /// A signed number in one byte.
    Int8,
    /// A signed number in two bytes.
    Int16,
    /// A number without a sign in two bytes.
    Uint16,
    /// A signed number in four bytes.
    Int32,
    /// A signed number in eight bytes.
    Int64,
    /// A floating-point number in eight bytes.
    Float64,
    /// Sixteen bytes.
    Uuid,
    /// A string.
    Text,
    /// Bytes.
    Binary,
    /// A count, and the elements.
    Array(&'static Kind),
    /// The fields of the field.
    Struct,
}

/// A message that is flexible in all its versions, as yet without fields.
pub(crate) const fn message(api_key: i16, name: &'static str, versions: Versions) -> Message {
    Message {
        name,
        api_key,
        versions,
        flexible_from: 0,
        fields: &[],
    }
}

impl Message {
    /// The message with this api key.
    #[must_use]
    pub(crate) fn find(table: &'static [Message], api_key: i16) -> Option<&'static Message> {
        table.iter().find(|message| message.api_key == api_key)
    }

    pub(crate) const fn flexible_since(mut self, version: i16) -> Self {
        self.flexible_from = version;
        self
    }

    pub(crate) const fn never_flexible(self) -> Self {
        self.flexible_since(i16::MAX)
    }

    pub(crate) const fn of(self, fields: &'static [Field]) -> Self {
        Message { fields, ..self }
    }
}

/// A field of all versions that is never null and never tagged.
pub(crate) const fn field(name: &'static str, kind: Kind) -> Field {
    Field {
        name,
        versions: (0, i16::MAX),
        is_nullable: false,
        tag: None,
        default: Default::Zero,
        kind,
        fields: &[],
    }
}

impl Field {
    pub(crate) const fn since(mut self, version: i16) -> Self {
        self.versions.0 = version;
        self
    }

    pub(crate) const fn until(mut self, version: i16) -> Self {
        self.versions.1 = version;
        self
    }

    pub(crate) const fn nullable(mut self) -> Self {
        self.is_nullable = true;
        self
    }

    pub(crate) const fn tagged(mut self, tag: u32) -> Self {
        self.tag = Some(tag);
        self
    }

    pub(crate) const fn default(self, default: Default) -> Self {
        Field { default, ..self }
    }

    pub(crate) const fn of(self, fields: &'static [Field]) -> Self {
        Field { fields, ..self }
    }
}

/// Whether `version` is one of `versions`.
#[must_use]
pub(crate) fn has(versions: Versions, version: i16) -> bool {
    versions.0 <= version && version <= versions.1
}
