//! What the formats share when they make up a record for a schema, for a user to edit.
//!
//! An example has every field that it can have. A type that contains itself ends where the schema allows: at a null, an
//! empty list or a field that is left out. Each maker returns `None` for a value that it cannot make, and its caller
//! then takes such a way out if there is one.

use crate::json::Json;

/// Beyond about this size, an example gets only what its schema requires.
const FULL_BYTES: usize = 8 << 10;
/// Types that are used several times can make the smallest example exponentially large.
const MAX_BYTES: usize = 256 << 10;
const MAX_DEPTH: usize = 32;
/// What a value counts for, besides its name and its text.
const VALUE_BYTES: usize = 8;

pub(crate) const TEXT: &str = "text";
pub(crate) const KEY: &str = "key";
pub(crate) const UUID: &str = "123e4567-e89b-42d3-a456-426614174000";
pub(crate) const TIME: &str = "2025-01-01T12:00:00Z";
/// [`TIME`] in seconds since 1970.
pub(crate) const SECONDS: i64 = 1_735_732_800;

/// Limits the size of an example and the time for it. `T` identifies a type of the schema.
pub(crate) struct ExampleBudget<T> {
    used: usize,
    /// Lower within an optional value, so that giving up on one leaves room for what is required.
    limit: usize,
    enclosing: Vec<T>,
}

impl<T: PartialEq> ExampleBudget<T> {
    pub(crate) fn new() -> Self {
        Self {
            used: 0,
            limit: MAX_BYTES,
            enclosing: Vec::new(),
        }
    }

    /// Counts a value or a name with so many bytes of text. What a failed attempt has made stays counted.
    pub(crate) fn take(&mut self, bytes: usize) -> Option<()> {
        let used = self.used.saturating_add(bytes).saturating_add(VALUE_BYTES);
        (used <= self.limit).then(|| self.used = used)
    }

    /// Makes a value of the type `kind`, unless it would lie inside another of that type.
    pub(crate) fn within(
        &mut self,
        kind: T,
        make: impl FnOnce(&mut Self) -> Option<Json>,
    ) -> Option<Json> {
        self.take(0)?;
        if self.enclosing.len() == MAX_DEPTH || self.enclosing.contains(&kind) {
            return None;
        }
        self.enclosing.push(kind);
        let value = make(self);
        self.enclosing.pop();
        value
    }

    /// Makes a value that the schema does not require, while the example is small.
    pub(crate) fn optional(
        &mut self,
        make: impl FnOnce(&mut Self) -> Option<Json>,
    ) -> Option<Json> {
        if self.used >= FULL_BYTES {
            return None;
        }
        let limit = std::mem::replace(&mut self.limit, MAX_BYTES / 2);
        let value = make(self);
        self.limit = limit;
        value
    }

    pub(crate) fn string(&mut self, text: &str) -> Option<Json> {
        self.take(text.len())?;
        Some(Json::String(text.to_owned()))
    }
}

pub(crate) fn number(value: impl ToString) -> Json {
    Json::Number(value.to_string())
}

pub(crate) fn object(members: impl IntoIterator<Item = (String, Json)>) -> Json {
    Json::Object(Box::new(members.into_iter().collect()))
}

#[cfg(test)]
mod tests {
    use crate::{Format, Origin, Schema};

    /// The example, which must fit its schema.
    #[track_caller]
    fn example(format: Format, text: &str, message: Option<&str>) -> Option<String> {
        let schema = Schema::parse(format, text, &[], Origin::New).unwrap();
        let example = schema.example(message).unwrap()?;
        let misfit = schema
            .encode_spelt(&example, message, crate::Spelling::Own)
            .unwrap()
            .misfit;
        assert!(misfit.is_none(), "{misfit:?}");
        Some(example)
    }

    #[test]
    fn an_avro_example_has_every_field_and_ends_a_recursion() {
        let schema = r#"{"type": "record", "name": "R", "fields": [
            {"name": "note", "type": ["null", "string"]},
            {"name": "either", "type": ["int", "long"]},
            {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
            {"name": "day", "type": {"type": "int", "logicalType": "date"}},
            {"name": "id", "type": {"type": "string", "logicalType": "uuid"}},
            {"name": "rate", "type": {"type": "bytes", "logicalType": "decimal", "precision": 2, "scale": 2}},
            {"name": "code", "type": {"type": "fixed", "name": "F", "size": 2}},
            {"name": "state", "type": {"type": "map", "values": {"type": "enum", "name": "E", "symbols": ["NEW"]}}},
            {"name": "next", "type": ["R", "null"]},
            {"name": "parts", "type": {"type": "array", "items": "R"}}]}"#;
        let expected = concat!(
            r#"{"note":"text","either":{"int":1},"at":1735732800000,"day":20089,"#,
            r#""id":"123e4567-e89b-42d3-a456-426614174000","rate":0,"code":"xx","state":{"key":"NEW"},"#,
            r#""next":null,"parts":[]}"#
        );
        assert_eq!(example(Format::Avro, schema, None).unwrap(), expected);
    }

    #[test]
    fn a_protobuf_example_has_one_field_of_a_oneof_and_the_forms_of_well_known_types() {
        let schema = r#"syntax = "proto3"; import "google/protobuf/timestamp.proto";
            import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
            message First { bytes data = 1; }
            message M {
                enum State { UNKNOWN = 0; NEW = 1; }
                oneof way { M inner = 1; string mail = 2; string phone = 3; }
                map<int32, State> states = 4; repeated double rates = 5; google.protobuf.Timestamp at = 6;
                google.protobuf.BoolValue flag = 7; google.protobuf.Struct extra = 8;
            }"#;
        let expected = r#"{"mail":"text","states":{"1":"NEW"},"rates":[1.5],"at":"2025-01-01T12:00:00Z","flag":true,"extra":{}}"#;
        let made = |message| example(Format::Protobuf, schema, message).unwrap();
        assert_eq!(made(Some("M")), expected);
        assert_eq!(made(None), r#"{"data":"dGV4dA=="}"#);
    }

    #[test]
    fn a_json_example_keeps_to_bounds_and_joins_subschemas() {
        let schema = r##"{"allOf": [{"$ref": "#/definitions/base"}], "required": ["any"], "properties": {
            "count": {"type": "integer", "exclusiveMinimum": 10, "multipleOf": 4},
            "rate": {"type": "number", "exclusiveMinimum": 0, "exclusiveMaximum": 1},
            "code": {"type": ["null", "string"], "minLength": 6},
            "at": {"type": "string", "format": "date-time"},
            "pair": {"type": "array", "minItems": 2, "items": {"enum": ["a", "b"]}},
            "way": {"oneOf": [{"type": "null"}, {"type": "boolean"}]},
            "next": {"$ref": "#"}, "never": false},
            "definitions": {"base": {"properties": {"kind": {"const": 7}}}}}"##;
        let expected = concat!(
            r#"{"count":12,"rate":0.5,"code":"textte","at":"2025-01-01T12:00:00Z","pair":["a","a"],"way":true,"#,
            r#""kind":7,"any":"text"}"#
        );
        assert_eq!(example(Format::Json, schema, None).unwrap(), expected);
    }

    #[test]
    fn a_json_example_fits_all_the_subschemas_of_a_value() {
        for (schema, expected) in [
            (
                r#"{"allOf": [{"enum": ["a", "b"]}, {"type": "string"}, {"enum": ["b"]}]}"#,
                r#""b""#,
            ),
            (
                r##"{"allOf": [{"$ref": "#/definitions/n"}], "minimum": 10, "definitions": {"n": {"type": "integer"}}}"##,
                "10",
            ),
            (
                r#"{"type": "number", "multipleOf": 0.1, "minimum": 2.3}"#,
                "2.3",
            ),
            (
                r#"{"type": "integer", "anyOf": [{"type": "string"}, {"maximum": -3}]}"#,
                "-3",
            ),
            (
                r#"{"minItems": 2, "uniqueItems": true, "items": {"type": "integer"}}"#,
                "[1,2]",
            ),
            (
                r#"{"minItems": 2, "uniqueItems": true, "items": {"required": ["a"]}}"#,
                r#"[{"a":"text"},{"a":"1text"}]"#,
            ),
            (
                r#"{"required": ["a"], "additionalProperties": {"type": "boolean"}}"#,
                r#"{"a":true}"#,
            ),
        ] {
            assert_eq!(example(Format::Json, schema, None).unwrap(), expected);
        }
    }

    #[test]
    fn an_optional_value_that_is_too_large_leaves_room_for_the_rest() {
        let schema = r#"{"type": "record", "name": "R", "fields": [
            {"name": "a", "type": ["null", {"type": "fixed", "name": "F", "size": 300000}]}, {"name": "b", "type": "int"}]}"#;
        assert_eq!(
            example(Format::Avro, schema, None).unwrap(),
            r#"{"a":null,"b":1}"#
        );
        let schema =
            r#"{"required": ["b"], "properties": {"a": {"minItems": 100000}, "b": {"const": 1}}}"#;
        assert_eq!(example(Format::Json, schema, None).unwrap(), r#"{"b":1}"#);
    }

    #[test]
    fn a_schema_that_doubles_at_each_level_has_a_small_example_or_none() {
        let doubling = |wrap: fn(&str) -> String| {
            (0..25).fold(r#""int""#.to_owned(), |inner, level| {
                let again = match level {
                    0 => inner.clone(),
                    _ => format!(r#""R{}""#, level - 1),
                };
                let (a, b) = (wrap(&inner), wrap(&again));
                format!(
                    r#"{{"type": "record", "name": "R{level}", "fields": [{{"name": "a", "type": {a}}}, {{"name": "b", "type": {b}}}]}}"#
                )
            })
        };
        assert_eq!(example(Format::Avro, &doubling(str::to_owned), None), None);
        let optional = doubling(|kind| format!(r#"["null", {kind}]"#));
        assert!(example(Format::Avro, &optional, None).unwrap().len() < 20_000);
        let huge = r#"{"type": "array", "minItems": 2000000000}"#;
        assert_eq!(example(Format::Json, huge, None), None);
    }
}
