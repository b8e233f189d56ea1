use std::sync::LazyLock;

use super::link::BUILT_IN;
use super::tokens::{quote, unquote};
use super::*;
use crate::Limit;

#[test]
fn stored_text_prints_as_itself() {
    assert_eq!(parse(EVERYTHING).written(), EVERYTHING);
    for line_end in ["\r\n", " /* a/*.b */ ", " // ä \"\n"] {
        assert_eq!(
            parse(&EVERYTHING.replace('\n', line_end)).written(),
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
    let text = schema.normalized();
    assert_eq!(one_line(&text), expected);
    assert_eq!(decode(&parse(&text), &[]).unwrap(), r#"{"a":{},"b":"Z"}"#);
}

#[test]
fn a_descriptor_loses_nothing() {
    let schema = parse(&EVERYTHING.replace("  A = 1", "  A = 2"));
    assert_eq!(parse(&schema.in_base64()).normalized(), schema.normalized());
    let options = descriptor(&schema).message_type[0].field[0].options.clone();
    assert_eq!(options.unwrap().uninterpreted_option, []);
}

#[test]
fn confluents_options_are_binary_in_a_descriptor() {
    let meta = "{params: [{key: 'b', value: '1'}, {key: 'a', value: '2'}], tags: ['PII']}";
    let schema = proto3(&format!(
        "message M {{ int32 a = 1 [(confluent.field_meta) = {meta}]; }}"
    ));
    let data = BASE64_STANDARD.decode(schema.in_base64()).unwrap();
    assert!(data.windows(5).any(|it| it == delimited(3, b"PII")));
    assert_eq!(parse(&schema.in_base64()).written(), schema.written());
}

#[test]
fn an_undeclared_binary_option_is_kept() {
    let data = [
        delimited(1, b"default"),
        delimited(8, &delimited(50_000, b"x")),
    ];
    let sent = BASE64_STANDARD.encode(data.concat());
    assert_eq!(parse(&parse(&sent).written()).in_base64(), sent);
}

#[test]
fn a_refusal_names_the_cause() {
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
    assert!(text.len() > 1_000_000 && parse(&text).written() == text);

    let (word, spaces) = ("ä".repeat(20_000) + &"a".repeat(50_000), " ".repeat(50_000));
    let nested = "message M {".repeat(31) + &"}".repeat(31);
    let schema = proto3(&format!(
        "option (a) = '{word}';{spaces}// {word}\n{nested}"
    ));
    assert!(parse(&schema.in_base64()).written().contains(&word));
}

#[test]
fn built_in_files_can_be_references() {
    let texts = Vec::from_iter(BUILT_IN.iter().map(|it| parse(&base64(it)).written()));
    let imports = Vec::from_iter(texts.iter().map(|it| ("any name", it.as_str())));
    let text = "message M { optional google.type.Interval a = 1; }";
    let schema = Schema::parse(text, &imports, Origin::New).unwrap();
    let json = r#"{"a":{"start_time":"1970-01-01T00:00:00Z"}}"#;
    assert_eq!(decode(&schema, &[10, 2, 10, 0]).unwrap(), json);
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
    assert_eq!(parse(&list.written()).written(), list.written());
    assert_eq!(parse(&list.in_base64()).written(), braces.written());
}

#[test]
fn indentation_cannot_inflate_a_descriptor() {
    let lines = delimited(1, &[b'\n'; 50_000]);
    let nested = (0..95).fold(delimited(2, &lines), |it, _| delimited(3, &it));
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
fn each_text_fits_its_limit_or_is_refused() {
    let schema = parse(EVERYTHING);
    let printers: [&dyn Fn(usize) -> Result<String>; 4] = [
        &|max| schema.text(false, max),
        &|max| schema.text(true, max),
        &|max| schema.serialized(max),
        &|max| schema.text_without_extensions(max),
    ];
    for print in printers {
        let length = print(usize::MAX).unwrap().len();
        assert!(print(length).is_ok());
        for max in [10, length - 1] {
            assert_eq!(print(max).unwrap_err().limit(), Some(Limit::Output(max)));
        }
    }
    let long_name = format!("message M {{ optional {}a a = 1; }}", "a.".repeat(9999));
    assert!(refusal(&long_name).len() < 300);
}

#[test]
fn extensions_can_be_left_out() {
    let schema = parse(
        "option (a) = 1; extend M { optional M m = 9; }
        message M { extensions 9; optional M a = 1 [(b) = 1, (confluent.field_meta).doc = 'x']; }",
    );
    let expected = r#"message M { optional M a = 1 [(confluent.field_meta).doc = "x"]; }"#;
    assert_eq!(
        one_line(&schema.text_without_extensions(999).unwrap()),
        expected
    );
}

#[test]
fn a_large_default_can_be_read_again() {
    let text = parse("message M { optional double a = 1 [default = -1e30]; }").written();
    assert_eq!(parse(&text).written(), text);
}

#[test]
fn the_descriptor_of_an_edition_is_stored_as_confluent_does() {
    let mut file = descriptor(&parse("message M { optional string a = 1; }"));
    file.syntax = Some("editions".to_owned());
    let mut data = file.encode_to_vec();
    data.extend(delimited(8, &delimited(50, &[8, 2])));
    wire::int32::encode(14, &1000, &mut data);
    let stored = parse(&BASE64_STANDARD.encode(data)).written();
    let expected =
        "option features = { field_presence: IMPLICIT }; message M { optional string a = 1; }";
    assert_eq!(one_line(&stored), expected);
    assert_eq!(descriptor(&parse(&stored)).syntax(), "editions");
}

proptest! {
    #![proptest_config(seeded(48))]

    #[test]
    fn strings_keep_their_bytes(bytes: Vec<u8>, text: String) {
        for bytes in [bytes, text.into_bytes()] {
            prop_assert_eq!(unquote(&quote(&bytes)), Some(bytes));
        }
    }

    #[test]
    fn a_damaged_schema_is_refused_or_prints_stably(at: prop::sample::Index, byte in 0..128_u8) {
        static DESCRIPTOR: LazyLock<String> = LazyLock::new(|| parse(EVERYTHING).in_base64());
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
