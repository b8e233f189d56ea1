//! The vocabulary of JSON Schema: drafts, types and keywords.

use std::cmp::Ordering;
use std::fmt::{self, Display, Formatter};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    V4,
    V6,
    V7,
    V2019,
    V2020,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Type {
    Array,
    Boolean,
    Integer,
    Null,
    Number,
    Object,
    String,
}

impl Type {
    pub(super) fn named(name: &str) -> Option<Self> {
        match name {
            "array" => Some(Self::Array),
            "boolean" => Some(Self::Boolean),
            "integer" => Some(Self::Integer),
            "null" => Some(Self::Null),
            "number" => Some(Self::Number),
            "object" => Some(Self::Object),
            "string" => Some(Self::String),
            _ => None,
        }
    }
}

/// How many branches of `allOf`, `anyOf` or `oneOf` a value has to fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Combinator {
    All,
    Any,
    One,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Min,
    Max,
}

impl Side {
    /// How a value compares with a bound on this side if it is inside: `Greater` for a minimum.
    pub(super) fn inside(self) -> Ordering {
        match self {
            Self::Min => Ordering::Greater,
            Self::Max => Ordering::Less,
        }
    }

    /// Whether `value` is inside `bound` or equals it.
    pub(super) fn admits<T: Ord>(self, value: &T, bound: &T) -> bool {
        value.cmp(bound) != self.inside().reverse()
    }
}

/// What a bound limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Measure {
    Number,
    Length,
    Items,
    Contains,
    Properties,
}

/// What a keyword or a subschema constrains. Confluent compares only subschemas of the same kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    True,
    False,
    /// Nothing, like `{}` or an annotation.
    Any,
    Type(Type),
    /// A list in `type`.
    Types,
    Reference,
    Enum,
    Const,
    Combined(Combinator),
    Not,
    Conditional,
    /// A list of property names in `dependencies` or `dependentRequired`.
    Names,
    /// What is not known, such as a `$ref` that another registry has fetched.
    Unusable,
    /// Several of these, like `{"type": "string", "enum": ["a"]}`.
    Mixed,
}

/// It prints as its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keyword {
    Title,
    Description,
    Format,
    Default,
    ConnectType,
    Ref,
    DynamicRef,
    RecursiveRef,
    Type,
    Enum,
    Const,
    Combined(Combinator),
    Not,
    If,
    Then,
    Else,
    Bound(Side, Measure),
    ExclusiveBound(Side),
    MultipleOf,
    Pattern,
    UniqueItems,
    /// The schema of all items.
    Items,
    /// A tuple, whatever the draft calls it.
    PrefixItems,
    /// The schema of what follows a tuple, whatever the draft calls it.
    AdditionalItems,
    Contains,
    UnevaluatedItems,
    Required,
    Properties,
    PatternProperties,
    AdditionalProperties,
    PropertyNames,
    Dependencies,
    DependentRequired,
    DependentSchemas,
    UnevaluatedProperties,
}

/// What the value of a keyword has to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Anything,
    Boolean,
    Integer,
    Number,
    String,
    Strings,
    Types,
    Constant,
    Constants,
    Reference,
    Schema,
    SchemaList,
    SchemaMap,
}

const NAMES: &[(&str, Keyword)] = {
    use Keyword::*;
    use Side::{Max, Min};
    &[
        ("type", Type),
        ("title", Title),
        ("description", Description),
        ("format", Format),
        ("default", Default),
        ("connect.type", ConnectType),
        ("$ref", Ref),
        ("$dynamicRef", DynamicRef),
        ("$recursiveRef", RecursiveRef),
        ("enum", Enum),
        ("const", Const),
        ("allOf", Combined(Combinator::All)),
        ("anyOf", Combined(Combinator::Any)),
        ("oneOf", Combined(Combinator::One)),
        ("not", Not),
        ("if", If),
        ("then", Then),
        ("else", Else),
        ("minimum", Bound(Min, Measure::Number)),
        ("maximum", Bound(Max, Measure::Number)),
        ("minLength", Bound(Min, Measure::Length)),
        ("maxLength", Bound(Max, Measure::Length)),
        ("minItems", Bound(Min, Measure::Items)),
        ("maxItems", Bound(Max, Measure::Items)),
        ("minContains", Bound(Min, Measure::Contains)),
        ("maxContains", Bound(Max, Measure::Contains)),
        ("minProperties", Bound(Min, Measure::Properties)),
        ("maxProperties", Bound(Max, Measure::Properties)),
        ("exclusiveMinimum", ExclusiveBound(Min)),
        ("exclusiveMaximum", ExclusiveBound(Max)),
        ("multipleOf", MultipleOf),
        ("pattern", Pattern),
        ("uniqueItems", UniqueItems),
        ("items", Items),
        ("prefixItems", PrefixItems),
        ("additionalItems", AdditionalItems),
        ("contains", Contains),
        ("unevaluatedItems", UnevaluatedItems),
        ("required", Required),
        ("properties", Properties),
        ("patternProperties", PatternProperties),
        ("additionalProperties", AdditionalProperties),
        ("propertyNames", PropertyNames),
        ("dependencies", Dependencies),
        ("dependentRequired", DependentRequired),
        ("dependentSchemas", DependentSchemas),
        ("unevaluatedProperties", UnevaluatedProperties),
    ]
};

impl Keyword {
    pub(super) const DEPENDENCIES: [Self; 3] = [
        Self::Dependencies,
        Self::DependentRequired,
        Self::DependentSchemas,
    ];

    /// `None` if `draft` has no such keyword.
    pub(super) fn named(name: &str, draft: Draft) -> Option<Self> {
        let (_, keyword) = NAMES.iter().find(|(known, _)| *known == name)?;
        keyword.is_in(draft).then_some(*keyword)
    }

    fn is_in(self, draft: Draft) -> bool {
        use Keyword::*;
        match self {
            Const | Contains | PropertyNames => draft >= Draft::V6,
            If | Then | Else => draft >= Draft::V7,
            DynamicRef
            | RecursiveRef
            | PrefixItems
            | Bound(_, Measure::Contains)
            | DependentRequired
            | DependentSchemas
            | UnevaluatedItems
            | UnevaluatedProperties => draft >= Draft::V2019,
            Dependencies => draft <= Draft::V7,
            AdditionalItems => draft <= Draft::V2019,
            _ => true,
        }
    }

    pub(super) fn kind(self) -> Kind {
        use self::Type as Of;
        use Keyword::*;
        match self {
            Title | Description | Format | Default | ConnectType | DynamicRef | RecursiveRef => {
                Kind::Any
            }
            Ref => Kind::Reference,
            Type => Kind::Types,
            Enum => Kind::Enum,
            Const => Kind::Const,
            Combined(combinator) => Kind::Combined(combinator),
            Not => Kind::Not,
            If | Then | Else => Kind::Conditional,
            Bound(_, Measure::Number) | ExclusiveBound(_) | MultipleOf => Kind::Type(Of::Number),
            Bound(_, Measure::Length) | Pattern => Kind::Type(Of::String),
            Bound(_, Measure::Items | Measure::Contains)
            | UniqueItems
            | Items
            | PrefixItems
            | AdditionalItems
            | Contains
            | UnevaluatedItems => Kind::Type(Of::Array),
            Bound(_, Measure::Properties)
            | Required
            | Properties
            | PatternProperties
            | AdditionalProperties
            | PropertyNames
            | Dependencies
            | DependentRequired
            | DependentSchemas
            | UnevaluatedProperties => Kind::Type(Of::Object),
        }
    }

    pub(super) fn form(self, draft: Draft) -> Form {
        use Keyword::*;
        match self {
            Default | ConnectType => Form::Anything,
            Title | Description | Format | DynamicRef | RecursiveRef | Pattern => Form::String,
            Ref => Form::Reference,
            Type => Form::Types,
            Enum => Form::Constants,
            Const => Form::Constant,
            Required => Form::Strings,
            UniqueItems => Form::Boolean,
            // In draft 4, it is a flag for the bound beside it.
            ExclusiveBound(_) if draft == Draft::V4 => Form::Boolean,
            ExclusiveBound(_) | Bound(_, Measure::Number) | MultipleOf => Form::Number,
            Bound(..) => Form::Integer,
            Not
            | If
            | Then
            | Else
            | Items
            | AdditionalItems
            | Contains
            | UnevaluatedItems
            | AdditionalProperties
            | PropertyNames
            | UnevaluatedProperties => Form::Schema,
            Combined(_) | PrefixItems => Form::SchemaList,
            Properties | PatternProperties | Dependencies | DependentRequired
            | DependentSchemas => Form::SchemaMap,
        }
    }
}

impl Display for Keyword {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let entry = NAMES.iter().find(|(_, keyword)| keyword == self);
        f.write_str(entry.expect("every keyword has a name").0)
    }
}

impl Display for Form {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Anything | Self::Constant => "any",
            Self::Boolean => "boolean",
            Self::Integer => "integer",
            Self::Number => "number",
            Self::String | Self::Reference => "string",
            Self::Strings | Self::Types => "array of strings",
            Self::Constants => "array",
            Self::Schema => "schema",
            Self::SchemaList => "array of schemas",
            Self::SchemaMap => "object",
        })
    }
}
