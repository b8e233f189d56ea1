use prost_reflect::prost_types as types;

use super::*;

#[test]
fn maps_do_not_change_the_path_of_a_message() {
    let schema = proto3("message M { map<bool, bool> m = 1; message In { optional bool b = 1; } }");
    let mut file = descriptor(&schema);
    assert_eq!(parse(&base64(&file)).written(), schema.written());
    assert_eq!(schema.encode("{}", Some("M.In")).unwrap(), [4, 0, 0]);
    for index in [0, 2] {
        assert_eq!(
            schema.decode(&[4, 0, index, 8, 1], 99).unwrap(),
            r#"{"b":true}"#
        );
    }
    file.message_type[0].nested_type.reverse();
    let entry_first = parse(&base64(&file));
    assert_eq!(entry_first.encode("{}", Some("M.In")).unwrap(), [4, 0, 2]);
    assert_eq!(entry_first.normalized(), schema.normalized());
}

#[test]
fn records_convert_to_json_and_back() {
    let schema = proto3(
        "package p; message First {} message M { uint64 big_one = 1; string s = 2;
        map<int32, bytes> m = 3; repeated float f = 4; repeated google.protobuf.Any any = 5;
        optional bool absent = 6; google.protobuf.Int64Value w = 7; google.type.Month e = 8; }",
    );
    let json = concat!(
        r#"{"big_one":18446744073709551615,"s":"","m":{"2":"AA==","10":""},"f":[0.1,"-Infinity"],"#,
        r#""any":[{"@type":"type.googleapis.com/p.First"},"#,
        r#"{"@type":"type.googleapis.com/google.protobuf.Struct","value":{"a":null}}],"#,
        r#""w":9007199254740993,"e":"MAY"}"#
    );
    let data = schema.encode(json, Some("p.M")).unwrap();
    assert_eq!(data[..2], [2, 2]);
    assert_eq!(schema.decode(&data, json.len()).unwrap(), json);
    assert!(
        schema
            .decode(&data, json.len() - 1)
            .unwrap_err()
            .to_string()
            .contains("longer")
    );
    assert_eq!(schema.encode("{}", None).unwrap(), [0]);
    assert!(
        schema
            .encode(json, None)
            .unwrap_err()
            .to_string()
            .contains("big_one")
    );
    assert!(
        schema
            .decode(&[2, 4], 99)
            .unwrap_err()
            .to_string()
            .contains("path")
    );

    let (schema, json) = (
        parse(EVERYTHING),
        r#"{"s":"","g":[{"e":"Z"}],"m":{},"[a.b.M.more]":1}"#,
    );
    assert_eq!(
        schema
            .decode(&schema.encode(json, None).unwrap(), 99)
            .unwrap(),
        json
    );
    assert!(
        schema
            .encode("{}", None)
            .unwrap_err()
            .to_string()
            .contains("a.b.M.s")
    );
}

#[test]
fn unknown_data_is_not_hidden() {
    let schema = proto3("message M { google.protobuf.Any a = 1; }");
    assert!(
        decode(&schema, &[16, 1])
            .unwrap_err()
            .to_string()
            .contains("no field of M")
    );
    let json = r#"{"a":{"type_url":"x","value":""},"[unknown_fields]":"EAE="}"#;
    assert_eq!(decode(&schema, &[10, 3, 10, 1, b'x', 16, 1]).unwrap(), json);
}

#[test]
fn records_are_bounded() {
    let schema = proto3("message M { repeated M m = 1; google.protobuf.Any a = 2; }");
    let plain: fn(&[u8]) -> Vec<u8> = |it| delimited(1, it);
    let any = |it: &[u8]| delimited(2, &[delimited(1, b"/M"), delimited(2, it)].concat());
    for (wrap, allowed) in [(plain, 100), (any, 50)] {
        let nested = |depth| decode(&schema, &(0..depth).fold(Vec::new(), |it, _| wrap(&it)));
        assert!(nested(allowed).is_ok());
        assert!(
            nested(2000)
                .unwrap_err()
                .to_string()
                .contains("levels deep")
        );
    }
    assert!(decode(&schema, &[10, 0].repeat(20_000)).is_ok());
    assert!(
        decode(&schema, &[10, 0].repeat(55_000))
            .unwrap_err()
            .to_string()
            .contains("memory")
    );
    let json =
        r#"{"a":"#.repeat(120) + "null" + &r#","@type":"type.googleapis.com/M"}"#.repeat(119);
    assert!(
        schema
            .encode(&(json + "}"), None)
            .unwrap_err()
            .to_string()
            .contains("levels deep")
    );
}

#[test]
fn a_malformed_map_entry_is_a_message() {
    let entry = "message MEntry { option map_entry = true; float key = 1; bool value = 2; }";
    let schema = proto3(&format!("message M {{ repeated MEntry m = 1; {entry} }}"));
    assert_eq!(
        decode(&schema, &[10, 0]).unwrap(),
        r#"{"m":[{"key":0.0,"value":false}]}"#
    );
}

#[test]
fn a_well_known_type_without_a_json_form_shows_its_fields() {
    let schema = proto3("message M { google.protobuf.Timestamp at = 1; }");
    let at = types::Timestamp {
        seconds: 1_700_000_000_000,
        nanos: 0,
    };
    let json = decode(&schema, &delimited(1, &at.encode_to_vec())).unwrap();
    assert_eq!(json, r#"{"at":{"seconds":1700000000000,"nanos":0}}"#);
}

#[test]
fn a_path_that_counts_maps_finds_the_message_that_fits() {
    let schema = proto3(
        "message Event { map<string, string> a = 1; map<string, string> b = 2;
        message Paid { int64 paid = 1; string currency = 2; message Fee { fixed32 fee = 1; } }
        message Refunded { int64 refunded = 1; } message Noted { string note = 1; } }",
    );
    let paid = (&b"\x08\x05\x12\x01E"[..], r#"{"paid":5,"currency":"E"}"#);
    for (path, (payload, json)) in [
        (&[4, 0, 0][..], paid),
        (&[4, 0, 2], paid),
        (&[4, 0, 4], paid),
        (&[4, 0, 2], (&[8, 5], r#"{"refunded":5}"#)),
        (
            &[4, 0, 2],
            (
                &[8, 5, 24, 1],
                r#"{"refunded":5,"[unknown_fields]":"GAE="}"#,
            ),
        ),
        (&[4, 0, 6], (&[10, 1, b'x'], r#"{"note":"x"}"#)),
        (&[6, 0, 4, 0], (&[13, 1, 0, 0, 0], r#"{"fee":1}"#)),
    ] {
        assert_eq!(schema.decode(&[path, payload].concat(), 99).unwrap(), json);
    }
    assert!(schema.decode(&[4, 0, 10], 99).is_err());
}

#[test]
fn records_follow_the_features_of_an_edition() {
    let schema = parse(
        "option features = {field_presence: IMPLICIT, message_encoding: DELIMITED};
        message M { optional int32 a = 1; optional int32 b = 2 [features = {field_presence: EXPLICIT}];
        optional N n = 3; map<bool, N> m = 4; }
        message N { optional bool r = 1 [features = {field_presence: LEGACY_REQUIRED}]; }",
    );
    let json = r#"{"a":0,"n":{"r":false},"m":{"true":{"r":true}}}"#;
    let data = schema.encode(json, None).unwrap();
    assert_eq!(data, [0, 27, 8, 0, 28, 34, 6, 8, 1, 18, 2, 8, 1]);
    assert_eq!(schema.decode(&data, 99).unwrap(), json);
    assert!(schema.encode("{}", Some("N")).is_err());
}

#[test]
fn fields_with_similar_names_stay_apart() {
    let schema = proto3("message M { int32 a_b = 1; int32 aB = 2; int32 ab = 3; }");
    let json = r#"{"a_b":1,"aB":2,"ab":0}"#;
    assert_eq!(schema.encode(json, None).unwrap(), [0, 8, 1, 16, 2]);
    assert_eq!(decode(&schema, &[8, 1, 16, 2]).unwrap(), json);
}
