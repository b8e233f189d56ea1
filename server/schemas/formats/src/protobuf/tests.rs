use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

fn parse(text: &str) -> Schema {
    Schema::parse(text, &[], Origin::New).unwrap()
}

fn proto3(body: &str) -> Schema {
    parse(&format!("syntax = 'proto3'; {body}"))
}

fn refusal(text: &str) -> String {
    Schema::parse(text, &[], Origin::New).err().unwrap()
}

fn descriptor(schema: &Schema) -> File {
    File::decode(
        &BASE64_STANDARD
            .decode(schema.serialized(usize::MAX).unwrap())
            .unwrap()[..],
    )
    .unwrap()
}

fn base64(file: &File) -> String {
    BASE64_STANDARD.encode(file.encode_to_vec())
}

fn delimited(tag: u32, data: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    wire::bytes::encode(tag, &data.to_vec(), &mut out);
    out
}

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    reader
        .incompatibilities(writer, &mut Work::default())
        .unwrap()
}

/// Decodes a record of the first message.
fn decode(schema: &Schema, payload: &[u8]) -> Result<String> {
    schema.decode(&[&[0], payload].concat(), 8 << 20)
}

const EVERYTHING: &str = r#"syntax = "proto2";
package a.b;

import "google/protobuf/descriptor.proto";
import "./other.proto";
import public "google/type/date.proto";

option java_package = "ä\"\n";
option (undeclared).x = -inf;

message M {
  reserved "_id", "old";
  reserved 20, 15 to 17;
  reserved 30;

  option deprecated = true;

  required string s = 2 [
    (a.b.rule) = {
      numbers: [
        -1,
        2
      ],
      e: B
    },
    default = "x",
    json_name = "S"
  ];
  optional bytes b = 1 [default = "\377"];
  map<int32, E> m = 5;

  oneof o {
    option (x) = 1.5;
  
    google.type.Date date = 3;
  }

  repeated group G = 4 {
    optional E e = 1 [default = B];
  }

  extensions 99 [(x) = 1];
  extensions 100 to max [(x) = 2];

  extend M {
    optional int32 more = 100;
  }

  message Rule {
    repeated sint32 numbers = 1 [packed = true];
    optional E e = 2;
  }
}
enum E {
  reserved -3, 7 to max;
  option allow_alias = true;
  B = 1;
  A = 1 [deprecated = true];
  Z = 0;
}

extend google.protobuf.FieldOptions {
  optional M.Rule rule = 50000;
}

service S {
  rpc One (M) returns (stream M);
  rpc Two (stream M) returns (M) {
    option idempotency_level = IDEMPOTENT;
  };
}
"#;

#[test]
fn stored_text_prints_as_itself() {
    assert_eq!(
        parse(EVERYTHING).text(false, usize::MAX).unwrap(),
        EVERYTHING
    );
    for line_end in ["\r\n", " /* a/*.b */ ", " // ä \"\n"] {
        assert_eq!(
            parse(&EVERYTHING.replace('\n', line_end))
                .text(false, usize::MAX)
                .unwrap(),
            EVERYTHING
        );
    }
}

#[test]
fn normalising_sorts_and_qualifies() {
    let schema = proto3(
        "package p; import 'b'; import 'a'; enum E { Z = 0; N = -1; }
        message M { E b = 2 [(z) = {b: [1] a: 2}, (y) = 1]; map<bool, M> a = 1; reserved 9, 8; }",
    );
    let expected = "syntax = \"proto3\"; package p; import \"a\"; import \"b\"; message M { \
        reserved 8; reserved 9; map<bool, .p.M> a = 1; .p.E b = 2 [ (y) = 1, (z) = { a: 2, b: 1 } \
        ]; } enum E { N = -1; Z = 0; }";
    let text = schema.text(true, usize::MAX).unwrap();
    assert_eq!(Vec::from_iter(text.split_whitespace()).join(" "), expected);
    assert_eq!(decode(&parse(&text), &[]).unwrap(), r#"{"a":{},"b":"Z"}"#);
}

#[test]
fn a_descriptor_loses_nothing() {
    let schema = parse(&EVERYTHING.replace("  A = 1", "  A = 2"));
    assert_eq!(
        parse(&schema.serialized(usize::MAX).unwrap())
            .text(true, usize::MAX)
            .unwrap(),
        schema.text(true, usize::MAX).unwrap()
    );
    let options = descriptor(&schema).message_type[0].field[0].options.clone();
    assert_eq!(options.unwrap().uninterpreted_option, []);
}

#[test]
fn confluents_options_are_binary_in_a_descriptor() {
    let meta = "{params: [{key: 'b', value: '1'}, {key: 'a', value: '2'}], tags: ['PII']}";
    let schema = proto3(&format!(
        "message M {{ int32 a = 1 [(confluent.field_meta) = {meta}]; }}"
    ));
    let data = BASE64_STANDARD
        .decode(schema.serialized(usize::MAX).unwrap())
        .unwrap();
    assert!(data.windows(5).any(|it| it == delimited(3, b"PII")));
    assert_eq!(
        parse(&schema.serialized(usize::MAX).unwrap())
            .text(false, usize::MAX)
            .unwrap(),
        schema.text(false, usize::MAX).unwrap()
    );
}

#[test]
fn an_undeclared_binary_option_is_kept() {
    let data = [
        delimited(1, b"default"),
        delimited(8, &delimited(50_000, b"x")),
    ];
    let sent = BASE64_STANDARD.encode(data.concat());
    assert_eq!(
        parse(&parse(&sent).text(false, usize::MAX).unwrap())
            .serialized(usize::MAX)
            .unwrap(),
        sent
    );
}

#[test]
fn maps_do_not_change_the_path_of_a_message() {
    let schema = proto3("message M { map<bool, bool> m = 1; message In { optional bool b = 1; } }");
    let mut file = descriptor(&schema);
    assert_eq!(
        parse(&base64(&file)).text(false, usize::MAX).unwrap(),
        schema.text(false, usize::MAX).unwrap()
    );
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
    assert_eq!(
        entry_first.text(true, usize::MAX).unwrap(),
        schema.text(true, usize::MAX).unwrap()
    );
}

#[test]
fn a_refusal_names_the_cause() {
    let editions = BASE64_STANDARD.encode(delimited(12, b"editions"));
    let ranges = format!(
        "message M {{ extensions {}1 to 2 [{}a=1]; }}",
        "1,".repeat(999),
        "a=1,".repeat(999)
    );
    for (text, cause) in [
        ("/* \n */ message {", "line 2"),
        ("message M {} /* ", "invalid token"),
        ("// nothing", "empty"),
        ("message M {} message M {}", "M is defined twice"),
        ("message M {} enum M { A = 0; }", "M is defined twice"),
        ("message M { optional N a = 1; }", "unknown type N"),
        ("service S { rpc A (B) returns (B); }", "unknown type B"),
        ("edition = \"2023\";", "editions"),
        (&editions, "editions"),
        ("abcd", "descriptor"),
        ("option (a) = { b: : };", "option (a)"),
        (
            &format!("option a = {{ {} }};", "a <".repeat(9999)),
            "deeply",
        ),
        (&format!("option {}a = 1;", "a.".repeat(9999)), "deeply"),
        (
            &format!("option a = {{ {} }};", "1e308 ".repeat(40_000)),
            "too large",
        ),
        (&"message M {".repeat(40), "nested"),
        (&"message M {".repeat(99_999), "nested"),
        (&format!("package {}a;", "a.".repeat(999)), "too long"),
        (&ranges, "too large"),
        (&"M a=1;".repeat(30_000), "too large"),
        (&BASE64_STANDARD.encode([0x22, 0].repeat(50_000)), "memory"),
        ("option (a) = { b: c.D };", "option (a)"),
        ("option (a) = [ }; message M {}", "invalid token"),
        ("option (a) = { = [1] };", "invalid token"),
        (&BASE64_STANDARD.encode([0x22, 0].repeat(150_000)), "memory"),
    ] {
        let refusal = refusal(text);
        assert!(refusal.contains(cause), "{text:.50}: {refusal:.200}");
    }
    assert!(Schema::parse("message M { optional N a = 1; }", &[], Origin::Stored).is_ok());
}

#[test]
fn large_schemas_are_accepted() {
    let fields = (20_000..55_000).map(|it| format!("  string field_{it} = {it};\n"));
    let text = format!(
        "syntax = \"proto3\";\n\nmessage M {{\n{}}}\n",
        String::from_iter(fields)
    );
    assert!(text.len() > 1_000_000 && parse(&text).text(false, usize::MAX).unwrap() == text);

    let (word, spaces) = ("ä".repeat(20_000) + &"a".repeat(50_000), " ".repeat(50_000));
    let nested = "message M {".repeat(31) + &"}".repeat(31);
    let schema = proto3(&format!(
        "option (a) = '{word}';{spaces}// {word}\n{nested}"
    ));
    assert!(
        parse(&schema.serialized(usize::MAX).unwrap())
            .text(false, usize::MAX)
            .unwrap()
            .contains(&word)
    );
}

#[test]
fn references_take_part_in_compatibility_and_records() {
    let schema = |leaf: &str| {
        let file = |it: usize| {
            let kind = if it == 0 {
                leaf.to_owned()
            } else {
                format!("M{}", it - 1)
            };
            let text = format!("import public '0'; message M{it} {{ optional {kind} a = 1; }}");
            (it.to_string(), text)
        };
        let files = Vec::from_iter((0..200).map(file));
        let imports = Vec::from_iter(files.iter().map(|it| (&*it.0, &*it.1)));
        Schema::parse(&file(200).1, &imports, Origin::New).unwrap()
    };
    let old = schema("int32");
    assert!(reasons(&schema("int64"), &old).is_empty());
    let expected = "the field M0.a (1) changes from optional int32 to optional string";
    assert_eq!(reasons(&schema("string"), &old), [expected]);
    assert_eq!(decode(&old, &[10, 0]).unwrap(), r#"{"a":{}}"#);
    assert!(
        old.encode("{}", Some("M0"))
            .unwrap_err()
            .contains("another file")
    );
}

#[test]
fn the_nested_messages_of_a_used_reference_are_compared() {
    let schema = |nested: &str| {
        let import = format!("message D {{ {nested} }}");
        let text = "import 'd'; message M { optional D d = 1; }";
        Schema::parse(text, &[("d", &import)], Origin::New).unwrap()
    };
    let old = schema("message I { optional int32 a = 1; }");
    let changed = reasons(&schema("message I { optional string a = 1; }"), &old);
    assert!(changed[0].contains("D.I.a (1) changes"), "{changed:?}");
    assert_eq!(reasons(&schema(""), &old), ["the message D.I is removed"]);
    assert!(reasons(&old, &schema("")).is_empty());
}

#[test]
fn built_in_files_can_be_references() {
    let texts = Vec::from_iter(
        BUILT_IN
            .iter()
            .map(|it| parse(&base64(it)).text(false, usize::MAX).unwrap()),
    );
    let imports = Vec::from_iter(texts.iter().map(|it| ("any name", it.as_str())));
    let text = "message M { optional google.type.Interval a = 1; }";
    let schema = Schema::parse(text, &imports, Origin::New).unwrap();
    let json = r#"{"a":{"start_time":"1970-01-01T00:00:00Z"}}"#;
    assert_eq!(decode(&schema, &[10, 2, 10, 0]).unwrap(), json);
}

#[test]
fn compatibility_rules() {
    // The old and the new body of a message, and whether the change is backward or forward safe.
    for case in [
        "int32 a = 1; | bool b = 1; string c = 2; | BF",
        "int32 a = 1; | E a = 1; enum E { A = 0; } | BF",
        "int32 a = 1; | repeated int32 a = 1; | BF",
        "optional int32 a = 1; | repeated int32 a = 1; | ",
        "optional bytes a = 1; | repeated string a = 1; | BF",
        "optional M a = 1; | repeated M a = 1; | BF",
        "optional int32 a = 1; | required int32 a = 1; | ",
        " | required int32 a = 1; | ",
        "oneof o { int32 a = 1; } | required int32 a = 1; | F",
        " | message In {} | B",
        "M a = 1; | bytes a = 1; | ",
        "M a = 1; | google.type.Date a = 1; | ",
        "map<string, int32> a = 1; | map<string, int64> b = 1; | BF",
        "map<string, int32> a = 1; | map<int32, int32> a = 1; | ",
        "map<string, M> a = 1; | repeated M a = 1; | ",
        "map<string, M> a = 1; |  | BF",
        "oneof o { M a = 1; } | oneof o { M a = 1; M b = 2; } | B",
        "oneof o { M a = 1; M b = 2; } | oneof p { M a = 1; M b = 2; } | BF",
        "M a = 1; | oneof o { M a = 1; } | BF",
        "M a = 1; M b = 2; | oneof o { M a = 1; M b = 2; } | F",
        "M a = 1; oneof o { M b = 2; } | oneof o { M a = 1; M b = 2; } | ",
    ] {
        let parts = Vec::from_iter(case.split(" | "));
        let parse = if case.contains("required") {
            parse
        } else {
            proto3
        };
        let [old, new] = [0, 1].map(|it| parse(&format!("message M {{ {} }}", parts[it])));
        let found = [reasons(&new, &old), reasons(&old, &new)].map(|it| it.is_empty());
        assert_eq!(found, ['B', 'F'].map(|it| parts[2].contains(it)), "{case}");
    }
    assert!(reasons(&proto3("package a;"), &proto3("package b;"))[0].contains("package"));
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
            .contains("longer")
    );
    assert_eq!(schema.encode("{}", None).unwrap(), [0]);
    assert!(schema.encode(json, None).unwrap_err().contains("big_one"));
    assert!(schema.decode(&[2, 4], 99).unwrap_err().contains("path"));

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
    assert!(schema.encode("{}", None).unwrap_err().contains("a.b.M.s"));
}

#[test]
fn unknown_data_is_not_hidden() {
    let schema = proto3("message M { google.protobuf.Any a = 1; }");
    assert!(
        decode(&schema, &[16, 1])
            .unwrap_err()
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
        assert!(nested(2000).unwrap_err().contains("deeply"));
    }
    assert!(decode(&schema, &[10, 0].repeat(20_000)).is_ok());
    assert!(
        decode(&schema, &[10, 0].repeat(55_000))
            .unwrap_err()
            .contains("memory")
    );
    let json =
        r#"{"a":"#.repeat(120) + "null" + &r#","@type":"type.googleapis.com/M"}"#.repeat(119);
    assert!(
        schema
            .encode(&(json + "}"), None)
            .unwrap_err()
            .contains("deeply")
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
fn a_list_can_be_the_value_of_an_option() {
    let schema = |option: &str| {
        proto3(&format!(
            "option (a) = [{{b: [1]}}, -2]; message M {{ bool a = 1 [{option}]; }}"
        ))
    };
    let list = schema("(confluent.field_meta).tags = ['A', 'B']");
    let braces = schema("(confluent.field_meta) = {tags: ['A', 'B']}");
    assert_eq!(
        parse(&list.text(false, usize::MAX).unwrap())
            .text(false, usize::MAX)
            .unwrap(),
        list.text(false, usize::MAX).unwrap()
    );
    assert_eq!(
        parse(&list.serialized(usize::MAX).unwrap())
            .text(false, usize::MAX)
            .unwrap(),
        braces.text(false, usize::MAX).unwrap()
    );
}

#[test]
fn indentation_cannot_inflate_a_descriptor() {
    let lines = delimited(1, &[b'\n'; 5000]);
    let nested = (0..95).fold(lines, |it, _| delimited(3, &it));
    assert!(refusal(&BASE64_STANDARD.encode(delimited(4, &nested))).contains("too large"));

    let declarations = parse(
        "message M { optional M m = 1; repeated bool b = 2; }
        extend google.protobuf.FileOptions { optional M m = 5000; }",
    );
    let nested = (0..90).fold(delimited(2, &[1; 30_000]), |it, _| delimited(1, &it));
    let mut data = descriptor(&declarations).encode_to_vec();
    data.extend(delimited(8, &delimited(5000, &nested)));
    assert!(refusal(&BASE64_STANDARD.encode(data)).contains("memory"));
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

const GROUPS: [&str; 7] = [
    "int32 int64 uint32 uint64 bool",
    "sint32 sint64",
    "fixed32 sfixed32",
    "fixed64 sfixed64",
    "string bytes",
    "float",
    "double",
];

fn scalar() -> impl Strategy<Value = (usize, &'static str)> {
    let group = |index: usize| GROUPS[index].split(' ').map(move |it| (index, it));
    prop::sample::select(Vec::from_iter((0..GROUPS.len()).flat_map(group)))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 48,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_type_that_leaves_its_group_is_reported(types in prop::array::uniform9([scalar(), scalar()])) {
        let [old, new] = [0, 1].map(|side| {
            let fields = (1..).zip(types).map(|(n, it)| format!("{} f{n} = {n};", it[side].1));
            proto3(&format!("message M {{ {} }}", String::from_iter(fields)))
        });
        let changed = types.iter().filter(|[old, new]| old.0 != new.0).count();
        prop_assert_eq!(reasons(&new, &old).len(), changed);
    }

    #[test]
    fn strings_keep_their_bytes(bytes: Vec<u8>, text: String) {
        for bytes in [bytes, text.into_bytes()] {
            prop_assert_eq!(unquote(&quote(&bytes)), Some(bytes));
        }
    }

    #[test]
    fn a_damaged_schema_is_refused_or_prints_stably(at: prop::sample::Index, byte in 0..128_u8) {
        static DESCRIPTOR: LazyLock<String> = LazyLock::new(|| parse(EVERYTHING).serialized(usize::MAX).unwrap());
        let damage = |mut data: Vec<u8>| {
            *at.get_mut(&mut data) = byte;
            data
        };
        let text = String::from_utf8_lossy(&damage(EVERYTHING.into())).into_owned();
        let binary = BASE64_STANDARD.encode(damage(BASE64_STANDARD.decode(&*DESCRIPTOR).unwrap()));
        for schema in [text, binary].iter().flat_map(|it| Schema::parse(it, &[], Origin::New)) {
            for normalize in [false, true] {
                let stored = parse(&schema.text(normalize, usize::MAX).unwrap());
                prop_assert_eq!(stored.text(normalize, usize::MAX).unwrap(), schema.text(normalize, usize::MAX).unwrap());
            }
        }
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
        assert_eq!(copy(json).as_deref(), Ok(json));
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
    assert!(copy(r#"{"i":true}"#).unwrap_err().contains("column 9"));
}
