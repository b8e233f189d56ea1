//! No value changes between binary data and JSON.

use prost_reflect::{DynamicMessage, Kind, MessageDescriptor};
use wire::WireType;

use super::*;

static VALUES: std::sync::LazyLock<Schema> = std::sync::LazyLock::new(|| {
    proto3(
        "package google.protobuf; message M { oneof o {
            DoubleValue wide = 1; FloatValue narrow = 2; Any any = 3; Value value = 4; Struct struct = 5;
            Timestamp at = 6; Duration time = 7; FieldMask mask = 8; Empty empty = 9; ListValue list = 10;
            UInt64Value big_one = 11; NullValue null = 12; Scalars scalars = 13; } }
        message Scalars { double d = 1; float f = 2; sint32 s = 3; repeated sint64 r = 4; bytes b = 5;
            fixed32 x = 6; sfixed64 y = 7; Syntax e = 8; repeated M m = 9; optional int32 i = 10; }",
    )
});

#[test]
fn awkward_values_are_copied() {
    for json in [
        r#"{"wide":"NaN"}"#,
        r#"{"wide":-0.0}"#,
        r#"{"narrow":"-Infinity"}"#,
        r#"{"narrow":0.1}"#,
        r#"{"narrow":{"value":1.0,"[unknown_fields]":"EAE="}}"#,
        r#"{"any":{"type_url":"types/shop.Order","value":"CAc="}}"#,
        r#"{"any":{"type_url":"","value":""}}"#,
        r#"{"any":{"type_url":"x/google.protobuf.M","value":"/w=="}}"#,
        r#"{"any":{"@type":"x/google.protobuf.DoubleValue","value":"NaN"}}"#,
        r#"{"any":{"@type":"x/google.protobuf.Empty","value":{}}}"#,
        r#"{"value":null}"#,
        r#"{"value":["NaN",-0.0,{"[fields]":{"number_value":"NaN"}},{"[fields]":{}}]}"#,
        r#"{"struct":{"[fields]":{"fields":{"[fields]":1.0}}}}"#,
        r#"{"at":{"seconds":1700000000000,"nanos":0}}"#,
        r#"{"at":{"seconds":1,"nanos":-1}}"#,
        r#"{"time":{"seconds":1,"nanos":-1}}"#,
        r#"{"time":"-0.500s"}"#,
        r#"{"mask":{"paths":["a,b"]}}"#,
        r#"{"mask":"aB,c"}"#,
        r#"{"empty":{"[unknown_fields]":"CAE="}}"#,
    ] {
        let data = VALUES.encode(json, None).expect(json);
        assert_eq!(VALUES.decode(&data, 999).unwrap(), json);
    }
    let zero = VALUES.encode(r#"{"d":0,"f":-0.0}"#, Some("Scalars"));
    assert_eq!(zero.unwrap(), [2, 2, 21, 0, 0, 0, 128]);
}

#[test]
fn equal_numbers_give_equal_bytes() {
    let large = "9007199254740993 9007199254740993.00 9.007199254740993e15 90071992547409930E-1";
    for (fields, numbers) in [("d f s x y e i", "100 100.0 1e2 1000e-1"), ("d f y", large)] {
        for field in fields.split(' ') {
            let encode = |it| VALUES.encode(&format!(r#"{{"{field}":{it}}}"#), Some("Scalars"));
            let all: HashSet<_> = numbers.split(' ').map(|it| encode(it).unwrap()).collect();
            assert_eq!(all.len(), 1, "{field}");
        }
    }
}

#[test]
fn a_value_that_would_be_lost_is_refused() {
    for (json, cause) in [
        (r#"{"scalars":{"i":1.00000000000000000001}}"#, "`scalars.i`"),
        (r#"{"scalars":{"i":1e999999999}}"#, "does not fit"),
        (r#"{"narrow":"1e39"}"#, "does not fit"),
        (r#"{"value":1e999}"#, "does not fit"),
        (r#"{"big_one":1,"bigOne":2}"#, "both of its names"),
        (r#"{"wide":0,"narrow":0}"#, "oneof"),
        (r#"{"any":{"@type":"x/Absent"}}"#, "no message x/Absent"),
        (r#"{"at":"today"}"#, "invalid Timestamp"),
        (r#"{"[unknown_fields]":"/w=="}"#, "malformed"),
    ] {
        let refusal = VALUES.encode(json, None).unwrap_err().to_string();
        assert!(refusal.contains(cause), "{json}: {refusal}");
    }
}

#[test]
fn numbers_are_encoded_exactly_or_refused() {
    let schema = proto3("import 'google/protobuf/wrappers.proto'; import 'google/protobuf/any.proto';
        import 'google/protobuf/struct.proto';
        message M { oneof o { double d = 1; float f = 2; int64 i = 3; string s = 4; N n = 5;
            google.protobuf.FloatValue w = 6; google.protobuf.Any a = 7; google.protobuf.Value v = 8; } }
        message N { map<string, float> m = 1; repeated double r = 2; }");
    let copy = |json: &str| schema.decode(&schema.encode(json, None)?, 999);
    for json in [
        r#"{"d":945.2706955539223}"#,
        r#"{"d":1.7976931348623157e308}"#,
        r#"{"f":3.4028235e38}"#,
        r#"{"v":[945.2706955539223]}"#,
        r#"{"n":{"m":{"key":3.4028235e38},"r":[3.4028235e38,-0.0]}}"#,
        r#"{"a":{"@type":"type.googleapis.com/M","f":3.4028235e38}}"#,
    ] {
        assert_eq!(copy(json).unwrap(), json);
    }
    assert_eq!(
        copy(r#"{"i":9007199254740993.0}"#).unwrap(),
        r#"{"i":9007199254740993}"#
    );
    for json in [
        r#"{"i":9007199254740993.5}"#,
        r#"{"i":-9223372036854775809}"#,
        r#"{"f":3.5e38}"#,
        r#"{"s":1e30}"#,
    ] {
        assert!(copy(json).is_err(), "{json}");
    }
    assert!(copy(r#"{"w":-3.4028235e38}"#).is_ok());
    assert!(
        copy(r#"{"i":true}"#)
            .unwrap_err()
            .to_string()
            .contains("field `i`")
    );
}

/// Writes one or two fields of `kind`, or an unknown one. A single entry keeps a map's order fixed.
fn payload(kind: &MessageDescriptor, dice: &mut impl Iterator<Item = u64>) -> Vec<u8> {
    const WORDS: [&str; 6] = ["", "a_b", "aB", "\"ä,\n", "[fields]", "@type"];
    const FLOATS: [f64; 6] = [0.0, -0.0, 0.1, f64::NAN, f64::INFINITY, f64::MIN];
    let mut data = Vec::new();
    let picks = dice
        .take(2)
        .map(|it| it as usize % (kind.fields().len() + 1));
    for index in std::collections::BTreeSet::from_iter(picks) {
        let (Some(field), Some(die)) = (kind.fields().nth(index), dice.next()) else {
            wire::bool::encode(99, &true, &mut data);
            break;
        };
        let (number, pick, out) = (field.number(), die as usize % 6, &mut data);
        match (field.kind(), field.kind().wire_type()) {
            (Kind::Message(inner), _) => out.extend(delimited(number, &payload(&inner, dice))),
            (Kind::Double, _) => wire::double::encode(number, &FLOATS[pick], out),
            (Kind::Float, _) => wire::float::encode(number, &(FLOATS[pick] as f32), out),
            (_, WireType::Varint) => wire::int64::encode(number, &(die as i64 >> (die % 64)), out),
            (_, WireType::ThirtyTwoBit) => wire::fixed32::encode(number, &(die as u32), out),
            (_, WireType::SixtyFourBit) => wire::fixed64::encode(number, &die, out),
            _ => out.extend(delimited(number, WORDS[pick].as_bytes())),
        }
    }
    data
}

proptest! {
    #![proptest_config(seeded(1000))]

    #[test]
    fn what_is_printed_is_accepted_and_keeps_its_value(dice: [u64; 32]) {
        static POOL: OnceLock<DescriptorPool> = OnceLock::new();
        let pool = POOL.get_or_init(|| {
            let mut file = descriptor(&VALUES);
            let mut pool = DescriptorPool::global();
            file.dependency = pool.files().map(|it| it.name().to_owned()).collect();
            pool.add_file_descriptor_proto(file).unwrap();
            pool
        });
        let kind = pool.get_message_by_name("google.protobuf.M").unwrap();
        let canonical = |data| DynamicMessage::decode(kind.clone(), data).unwrap().encode_to_vec();
        let original = [delimited(9, &[]), payload(&kind, &mut dice.into_iter())].concat();
        let json = decode(&VALUES, &original).unwrap();
        let copy = VALUES.encode(&json, None).expect(&json);
        prop_assert_eq!(canonical(&copy[1..]), canonical(&original[..]), "{}", json);
        prop_assert_eq!(decode(&VALUES, &copy[1..]).unwrap(), json);
    }
}

#[test]
fn a_refused_value_is_shown_with_its_json_type() {
    let schema = proto3("message M { string s = 1; bool b = 2; int32 i = 3; repeated M m = 4; }");
    for (json, part) in [
        (r#"{"s":3}"#, "a string is expected, not the number 3"),
        (r#"{"b":"true"}"#, r#"not the string "true""#),
        (r#"{"i":"x"}"#, r#"the string "x" does not fit"#),
        (r#"{"m":{}}"#, "an array is expected, not an object"),
    ] {
        let error = schema.encode(json, None).unwrap_err().to_string();
        assert!(error.contains(part), "{error}");
    }
}

#[test]
fn json_of_an_earlier_version_loses_only_the_removed_fields() {
    let inner = "message I { int32 a = 1; }";
    let schema = proto3(&format!(
        "message M {{ reserved 'r'; reserved 9; repeated I list = 1; map<string, I> map = 2; int32 new = 3; }} {inner}"
    ));
    let json =
        r#"{"r":1,"list":[{"a":1,"x":2}],"map":{"k":{"a":1,"y":3}},"[unknown_fields]":"IAE="}"#;
    let adapted = schema.adapt(json, None).unwrap().unwrap();
    assert_eq!(
        adapted.json,
        r#"{"list":[{"a":1}],"map":{"k":{"a":1}},"[unknown_fields]":"IAE="}"#
    );
    let paths = Vec::from_iter(adapted.losses.iter().filter_map(|it| it.split('`').nth(1)));
    assert_eq!(paths, ["list.x", "map.y", "r"]);

    for later in [
        "message Renamed { int32 id = 1; int32 cents = 2; }",
        "message Renamed { reserved 'total'; int32 id = 1; int32 cents = 2; }",
        "message Before { int32 id = 1; } message M { int32 id = 1; int32 total = 2; }",
    ] {
        let adapted = proto3(later).adapt(r#"{"id":1,"total":2}"#, None);
        assert!(adapted.unwrap().is_none(), "{later}");
    }
}
