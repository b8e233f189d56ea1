use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::{PRIMITIVES, Schema};
use crate::{Origin, Work};

/// JSON that is written with single quotes.
fn q(text: &str) -> String {
    text.replace('\'', "\"")
}

fn parse(text: &str) -> Schema {
    Schema::parse(&q(text), &[], Origin::New).unwrap()
}

fn refusal(text: &str) -> String {
    Schema::parse(&q(text), &[], Origin::New).err().expect(text)
}

/// Each field is its name and its type, which further keys may follow.
fn record(name: &str, fields: &[(&str, &str)]) -> String {
    let fields = join(
        fields
            .iter()
            .map(|(name, rest)| format!("{{'name':'{name}','type':{rest}}}")),
    );
    format!("{{'type':'record','name':'{name}','fields':[{fields}]}}")
}

fn one(kind: &str) -> String {
    record("R", &[("a", kind)])
}

fn join(items: impl Iterator<Item = String>) -> String {
    items.collect::<Vec<_>>().join(",")
}

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    reader
        .incompatibilities(writer, &mut Work::default())
        .unwrap()
}

fn round_trip(schema: &Schema, json: &str) -> String {
    schema
        .decode(&schema.encode(&q(json)).unwrap(), 1 << 24)
        .unwrap()
}

#[track_caller]
fn assert_has(message: &str, part: &str) {
    assert!(message.contains(part), "{part} is not in: {message}");
}

const ENUM: &str = "{'type':'enum','name':'E','symbols':['A','B']}";
const FIXED: &str = "{'type':'fixed','name':'F','size':2}";
const MONEY: &str = "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}";

#[test]
fn the_stored_text_is_that_of_java() {
    for (sent, stored) in [
        ("{'type':'string','doc':'d','name':'n'}", "'string'"),
        (
            "{'z':[1.50,1e7,1e-4,12345678901234567890],'type':'int'}",
            "{'type':'int','z':[1.5,1.0E7,1.0E-4,12345678901234567890]}",
        ),
        (
            "{'aliases':['x.O','O','y.P'],'z':1,'default':'A','symbols':['A'],'doc':'ä','name':'x.E','type':'enum'}",
            "{'type':'enum','name':'E','namespace':'x','doc':'ä','symbols':['A'],'default':'A','z':1,'aliases':['O','y.P']}",
        ),
        (
            "{'type':'error','name':'R','namespace':null,'doc':null,'aliases':[],'size':1,'fields':[]}",
            "{'type':'error','name':'R','fields':[]}",
        ),
        (
            &one("'float','z':1,'aliases':['b'],'order':'IGNORE','default':'1','doc':''"),
            &one("'float','doc':'','default':1.0,'order':'ignore','aliases':['b'],'z':1"),
        ),
        (
            &one("'double','order':'ascending','default':'NaN'"),
            &one("'double','default':'NaN'"),
        ),
        (
            &one("['null','int'],'default':1"),
            &one("['null','int'],'default':1"),
        ),
        (
            &record("R", &[("a", "'F'"), ("b", FIXED), ("c", FIXED)]),
            &record("R", &[("a", FIXED), ("b", "'F'"), ("c", "'F'")]),
        ),
        (
            &record(
                "x.R",
                &[
                    ("a", &record(".N", &[("r", "'x.R'")])),
                    ("b", "['N','x.R']"),
                ],
            ),
            &record(
                "R','namespace':'x",
                &[
                    ("a", &record("N','namespace':'", &[("r", "'x.R'")])),
                    ("b", "['N','R']"),
                ],
            ),
        ),
        (
            &record("x.int", &[("a", "['int','x.int']")]),
            &record("int','namespace':'x", &[("a", "['int','x.int']")]),
        ),
    ] {
        assert_eq!(parse(sent).text(false), q(stored));
        assert_eq!(parse(stored).text(false), q(stored));
    }
}

#[test]
fn normalising_sorts_properties_and_aliases() {
    for (sent, normal) in [
        (
            "'double','z':{'b':1,'a':2},'y':0,'aliases':['c','b'],'default':1",
            "'double','default':1.0,'aliases':['b','c'],'y':0,'z':{'a':2,'b':1}",
        ),
        (
            "['double','null'],'default':0",
            "['double','null'],'default':0.0",
        ),
        (
            "['float','string'],'default':'007'",
            "['float','string'],'default':'007'",
        ),
        (&FIXED.replace('}', ",'doc':''}"), FIXED),
        (
            "{'type':'int','a':1,'logicalType':'date'}",
            "{'type':'int','logicalType':'date','a':1}",
        ),
        (
            "{'type':'long','logicalType':'date','a':1}",
            "{'type':'long','a':1,'logicalType':'date'}",
        ),
    ] {
        assert_eq!(parse(&one(sent)).text(true), q(&one(normal)));
    }
}

#[test]
fn invalid_schemas_are_refused_with_cause_and_place() {
    for (text, part) in [
        ("'Unknown'", "`Unknown` is not defined"),
        ("['int',{'type':'int','a':1}]", "another `int`"),
        ("['int',['null']]", "another `union`"),
        ("{'type':['int']}", "must be a string"),
        (&one("{'type':'array'}"), "field `a`: `items` is missing"),
        (&one(&one("'int'")), "`R` is already defined"),
        (&one("'int','aliases':[1]"), "array of strings"),
        (&record("int", &[]), "already defined"),
        (&record("R", &[("a", "'int'"), ("a", "'int'")]), "twice"),
        (&record(&"n".repeat(1001), &[]), "longer than"),
        (&ENUM.replace('B', "A"), "twice"),
        (&FIXED.replace('2', "-1"), "size"),
    ] {
        assert_has(&refusal(text), part);
    }
    parse(&record(&"n".repeat(1000), &[]));
}

#[test]
fn only_new_schemas_need_valid_names_and_defaults() {
    for (text, part) in [
        (record("1st", &[]), "`1st`"),
        (record("a-b.R", &[]), "`a-b`"),
        (one("'int','order':'up'"), "`order`"),
        (
            one("'int','default':2147483648"),
            "field `a`: invalid default",
        ),
        (one("'string','default':null"), "invalid default"),
        (one("['null','double'],'default':'1'"), "invalid default"),
        (one(&format!("{MONEY},'default':1")), "invalid default"),
        (
            one(&(record("I", &[("b", "'int'")]) + ",'default':{}")),
            "`b`",
        ),
        (ENUM.replace(']', "],'default':'C'"), "one of its symbols"),
    ] {
        assert_has(&refusal(&text), part);
        assert!(Schema::parse(&q(&text), &[], Origin::Stored).is_ok());
    }
}

#[test]
fn referenced_types_are_written_out_only_in_the_resolved_text() {
    let [left, right] = ["L", "R"].map(|it| q(&record(it, &[("f", "'F'")])));
    let imports = [("F", &*q(FIXED)), ("L", &*left), ("R", &*right)];
    let schema = Schema::parse(&q("['L','R']"), &imports, Origin::New).unwrap();
    assert_eq!(schema.text(false), q("['L','R']"));
    let resolved = format!("[{},{right}]", record("L", &[("f", FIXED)]));
    assert_eq!(schema.resolved_text(false), Some(q(&resolved)));
}

#[test]
fn a_definition_may_be_repeated_but_not_changed() {
    let inner = |kind: &str| {
        record(
            "I",
            &[
                ("e", kind),
                ("list", "['null',{'type':'array','items':'I'}]"),
            ],
        )
    };
    let outer = |second: &str| record("R", &[("a", &inner(ENUM)), ("b", second)]);
    for same in [
        inner(ENUM),
        inner("'E','doc':'other'"),
        inner(&ENUM.replace(']', "],'default':'A'")),
    ] {
        assert_eq!(parse(&outer(&same)).text(false), q(&outer("'I'")));
    }
    for other in [
        inner("'int'"),
        inner("'E','default':'A'"),
        inner(&ENUM.replace('B', "C")),
        inner("'E'").replace("array','items", "map','values"),
        inner("'E'").replace("'null',", ""),
        inner("'E'").replace("'list'", "'next'"),
        FIXED.replace("'F'", "'I'"),
    ] {
        assert_has(&refusal(&outer(&other)), "is already defined");
    }
    let long = |default: u64| record("I", &[("n", &format!("'long','default':{default}"))]);
    let longs = record("R", &[("a", &long(1 << 53)), ("b", &long((1 << 53) + 1))]);
    assert_has(&refusal(&longs), "`I` is already defined");
    let double = |default: &str| record("I", &[("n", &format!("'double','default':{default}"))]);
    let doubles = record("R", &[("a", &double("1e3")), ("b", &double("1000"))]);
    assert_has(&parse(&doubles).text(false), &q("'type':'I'"));
    let sizes = record("R", &[("a", FIXED), ("b", &FIXED.replace('2', "3"))]);
    assert_has(&refusal(&sizes), "`F` is already defined");
}

#[test]
fn a_type_that_is_nested_in_a_reference_is_written_out() {
    let inner = record("I", &[("e", "'E'")]);
    let reference = q(&record("C", &[("e", ENUM), ("i", &inner)]));
    let stored = q(&record(
        "R",
        &[("c", "'C'"), ("i", &record("I", &[("e", ENUM)]))],
    ));
    for sent in [
        q(&record("R", &[("c", "'C'"), ("i", "'I'")])),
        stored.clone(),
    ] {
        let schema = Schema::parse(&sent, &[("C", &reference)], Origin::New).unwrap();
        assert_eq!(schema.text(false), stored);
    }
}

#[test]
fn the_normal_form_of_a_referenced_type_repeats_its_definition() {
    let reference = q(&record(
        "C",
        &[("i", &record("I", &[("d", "'double','default':0")]))],
    ));
    let parse = |text: &str| Schema::parse(text, &[("C", &reference)], Origin::New).unwrap();
    let normal = parse(&q(&one("'I'"))).text(true);
    assert_has(&normal, r#""default":0.0"#);
    assert_eq!(parse(&normal).text(true), normal);
}

#[test]
fn compatibility_follows_schema_resolution() {
    let list = |kind| record("R", &[("next", "['null','R']"), ("a", kind)]);
    for (old, new, backward, forward) in [
        ("'int'", "'float'", true, false),
        ("'string'", MONEY, true, true),
        ("'int'", "['null','long']", true, false),
        ("[]", "'int'", true, false),
        (
            "{'type':'map','values':'int'}",
            "{'type':'array','items':'int'}",
            false,
            false,
        ),
        (&record("R", &[]), &one("'int'"), false, true),
        (&record("x.R", &[]), &one("'int','default':0"), true, true),
        (
            &record("x.R", &[]),
            &record("x.Q','aliases':['R'],'doc':'", &[]),
            true,
            false,
        ),
        (
            &record("R", &[("b", "'int'")]),
            &one("'int','aliases':['b']"),
            true,
            false,
        ),
        (&list("'int'"), &list("'long'"), true, false),
        (
            ENUM,
            &ENUM.replace("'B']", "'C'],'default':'A'"),
            true,
            false,
        ),
        (FIXED, &FIXED.replace('2', "3"), false, false),
        (
            &one("'int'"),
            &format!("[{},{}]", one("'null'"), record("x.R", &[])),
            true,
            false,
        ),
    ] {
        let reads = |reader, writer| reasons(&parse(reader), &parse(writer)).is_empty();
        assert_eq!(
            (reads(new, old), reads(old, new)),
            (backward, forward),
            "{old} {new}"
        );
    }
}

#[test]
fn a_reason_names_the_path_of_its_field() {
    let [reader, writer] = ["'int'", "'long'"]
        .map(|it| parse(&one(&format!("['null',{}]", record("I", &[("b", it)])))));
    assert_eq!(
        reasons(&reader, &writer),
        ["field `a.b`: the reader's int cannot read the writer's long"]
    );
    assert!(
        reader
            .incompatibilities(&writer, &mut Work::new(2))
            .is_err()
    );
}

#[test]
fn values_have_the_bytes_of_the_specification() {
    let fixed_money = MONEY.replace("'bytes'", "'fixed','name':'M','size':3");
    let cases: &[(&str, &str, &[u8])] = &[
        (
            &record("R", &[("z", "'long'"), ("b", "'string'")]),
            "{'z':27,'b':'foo'}",
            b"\x36\x06foo",
        ),
        (
            "{'type':'array','items':'long'}",
            "[3,27]",
            &[4, 6, 0x36, 0],
        ),
        (
            "{'type':'map','values':'boolean'}",
            "{'k':true}",
            b"\x02\x02k\x01\0",
        ),
        ("['null','string']", "'a'", b"\x02\x02a"),
        ("'float'", "0.1", &0.1_f32.to_le_bytes()),
        ("'float'", "'-Infinity'", &[0, 0, 0x80, 0xff]),
        ("'double'", "'NaN'", &f64::NAN.to_le_bytes()),
        (ENUM, "'B'", &[2]),
        (FIXED, "'\\u0000ÿ'", &[0, 255]),
        (
            &FIXED.replace('2', "16,'logicalType':'uuid'"),
            "'0a0a0a0a-0a0a-0a0a-0a0a-0a0a0a0a0a0a'",
            &[10; 16],
        ),
        (MONEY, "1.28", &[4, 0, 128]),
        (MONEY, "-1.28", &[2, 128]),
        (&fixed_money, "-0.01", &[255; 3]),
        (MONEY, "'more than 128 bits'", b"\x24more than 128 bits"),
    ];
    for (schema, json, data) in cases {
        assert_eq!(parse(schema).encode(&q(json)).unwrap(), *data, "{json}");
        assert_eq!(parse(schema).decode(data, q(json).len()), Ok(q(json)));
        assert!(parse(schema).decode(data, q(json).len() - 1).is_err());
    }
    assert_eq!(
        parse(cases[1].0).decode(&[1, 2, 6, 2, 8, 0], 99).unwrap(),
        "[3,4]"
    );
}

#[test]
fn values_have_the_bytes_that_fastavro_writes() {
    for (schema, json, hex) in [
        ("'long'", "-9223372036854775808", "ffffffffffffffffff01"),
        ("'int'", "2147483647", "feffffff0f"),
        ("'double'", "-1.5e300", "355800662deb41fe"),
        ("'string'", "'ä😀'", "0cc3a4f09f9880"),
        (
            "{'type':'bytes','logicalType':'decimal','precision':5,'scale':2}",
            "-999.99",
            "06fe7961",
        ),
        (
            "{'type':'map','values':['null',{'type':'array','items':'float'}]}",
            "{'a':null,'b':[],'c':[1.5]}",
            "0602610002620200026302020000c03f0000",
        ),
    ] {
        let data = parse(schema).encode(&q(json)).unwrap();
        let written: String = data.iter().map(|it| format!("{it:02x}")).collect();
        assert_eq!(written, hex);
        assert_eq!(parse(schema).decode(&data, 99), Ok(q(json)));
    }
}

#[test]
fn encoding_fills_defaults_and_chooses_the_branch_that_loses_nothing() {
    let records = format!("[{},{}]", one("'int','default':1"), record("x.Q", &[]));
    for (schema, sent, read) in [
        ("['null','string']", "{'string':'x'}", "'x'"),
        (
            "['float','double']",
            "0.123456789012",
            "{'double':0.123456789012}",
        ),
        (
            "['double','long']",
            "9007199254740993",
            "{'long':9007199254740993}",
        ),
        ("['double','string']", "'1'", "'1'"),
        (
            "['int',{'type':'map','values':'int'}]",
            "{'int':1}",
            "{'int':1}",
        ),
        (&records, "{}", "{'x.Q':{}}"),
        (&records, "{'R':{}}", "{'R':{'a':1}}"),
        (MONEY, "'1.500'", "1.50"),
        (MONEY, "1e2", "100.00"),
        (&one(&format!("{MONEY},'default':'0'")), "{}", "{'a':0.48}"),
    ] {
        assert_eq!(round_trip(&parse(schema), sent), q(read));
    }
}

#[test]
fn errors_in_records_name_the_field() {
    let schema = parse(&one(&format!("['null',{}]", record("I", &[("b", MONEY)]))));
    for (json, part) in [
        ("{'a':{}}", "`a.b`: it is missing"),
        ("{'a':{'c':1}}", "`a.c`: the schema has no such field"),
        ("{'a':{'I':{'b':0.001}}}", "`a.b`: `0.001` does not fit"),
        ("{'a':{'b':1000}}", "`a.b`: `1000` does not fit"),
        ("{'a':{'b':'1,5'}}", "`a.b`: `1,5` does not fit"),
    ] {
        assert_has(&schema.encode(&q(json)).unwrap_err(), part);
    }
    for (data, part) in [
        ([2, 8], "`a.b`: the data is cut off"),
        ([4, 0], "branch 2"),
        ([0, 0], "left"),
    ] {
        assert_has(&schema.decode(&data, 99).unwrap_err(), part);
    }
}

#[test]
fn the_deepest_schemas_and_records_fit_on_the_stack() {
    let arrays = |depth| "{'type':'array','items':".repeat(depth) + "'int'" + &"}".repeat(depth);
    let records = (0..133).fold("'int'".to_owned(), |inner, it| {
        record(&format!("R{it}"), &[("a", &inner)])
    });
    for text in [arrays(400), records] {
        assert_eq!(parse(&text).text(true), q(&text));
    }
    assert_has(&refusal(&arrays(401)), "levels deep");
    let (list, json) = (
        parse(&one("['null','R']")),
        "{'a':".repeat(400) + "null" + &"}".repeat(400),
    );
    assert_eq!(round_trip(&list, &json), q(&json));
    assert_has(
        &list.decode(&[2; 9999], 1 << 20).unwrap_err(),
        "levels deep",
    );
    assert_has(
        &parse(&one("'R','default':{}")).encode("{}").unwrap_err(),
        "levels deep",
    );
}

#[test]
fn long_chains_of_types_are_compared_but_not_written_out() {
    let link = |it: usize, next: &str| q(&record(&format!("R{it}"), &[("a", next), ("b", next)]));
    let links: Vec<_> = (1..2000)
        .map(|it| link(it, &format!("'R{}'", it - 1)))
        .collect();
    let [old, new] = ["'int'", "'long'"].map(|kind| {
        let first = link(0, kind);
        let imports: Vec<_> = [&first]
            .into_iter()
            .chain(&links)
            .map(|it| ("R", it.as_str()))
            .collect();
        Schema::parse(&q("'R1999'"), &imports, Origin::New).unwrap()
    });
    assert_eq!(
        (reasons(&new, &old).len(), reasons(&old, &new).len()),
        (0, 1)
    );
    assert_eq!(new.resolved_text(false), None);
    let forward = format!("[{},{}]", join(links.into_iter().rev()), link(0, "'int'"));
    assert_has(&refusal(&forward), "levels deep");
}

#[test]
fn a_schema_of_a_megabyte_is_within_all_limits() {
    let fields = join(
        (0..20_000).map(|it| format!("{{'name':'f{it}','type':['null','int'],'default':null}}")),
    );
    let schema = parse(&format!(
        "{{'type':'record','name':'R','fields':[{fields}]}}"
    ));
    assert!(reasons(&schema, &schema).is_empty());
    assert_eq!(schema.encode("{}").unwrap(), [0; 20_000]);
}

#[test]
fn values_without_bytes_end_at_the_limit_on_the_json() {
    let count = parse("'long'").encode(&i64::MAX.to_string()).unwrap();
    let nulls = parse("{'type':'array','items':'null'}");
    assert_has(&nulls.decode(&count, 9999).unwrap_err(), "longer than 9999");
}

#[test]
fn similar_branches_are_not_tried_exponentially_often() {
    let [a, b] = [("A", "'int'"), ("B", "'string'")]
        .map(|(name, kind)| record(name, &[("n", "['null','A','B']"), ("v", kind)]));
    let schema = parse(&format!("[{a},{b}]"));
    let json = "{'n':".repeat(60) + "null" + &",'v':'x'}".repeat(60);
    let wrapped = json.replace('{', "{'B':{").replace('}', "}}");
    assert_eq!(round_trip(&schema, &json), q(&wrapped));
    assert_has(
        &schema.encode(&q(&json.replace("null", "1"))).unwrap_err(),
        "does not fit",
    );
}

/// A schema and one of its values.
fn example() -> impl Strategy<Value = (Value, Value)> {
    let leaf = prop_oneof![
        any::<i32>().prop_map(|it| (json!("int"), json!(it))),
        any::<i64>().prop_map(|it| (json!("long"), json!(it))),
        ".{0,5}".prop_map(|it| (json!("string"), json!(it))),
        "[\\x00-\\xff]{0,5}".prop_map(|it| (json!("bytes"), json!(it))),
    ];
    leaf.prop_recursive(5, 20, 2, |inner| {
        let name = "(x\\.|y\\.|\\.)?[A-Z]{12}";
        (inner.clone(), inner, name, 0..4).prop_map(|(a, b, name, shape)| match shape {
            0 => (json!({"type": "array", "items": a.0}), json!([a.1, a.1])),
            1 => (json!({"type": "map", "values": a.0}), json!({name: a.1})),
            2 if !a.0.is_array() => (json!(["null", a.0]), a.1),
            _ => {
                let fields =
                    json!([{"name": "a", "type": a.0, "default": a.1}, {"name": "b", "type": b.0}]);
                (
                    json!({"type": "record", "name": name, "fields": fields}),
                    json!({"a": a.1, "b": b.1}),
                )
            }
        })
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn the_stored_text_is_stable_and_reads_the_same_data((sent, value) in example(), sort: bool) {
        let sent = Schema::parse(&sent.to_string(), &[], Origin::New).unwrap();
        let stored = Schema::parse(&sent.text(sort), &[], Origin::New).unwrap();
        assert_eq!(stored.text(sort), sent.text(sort));
        assert!(reasons(&stored, &sent).is_empty());
        let data = sent.encode(&value.to_string()).unwrap();
        let json = stored.decode(&data, 1 << 20).unwrap();
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), value);
        assert!(stored.decode(&data[..data.len() - 1], 1 << 20).is_err());
    }

    #[test]
    fn a_union_reads_what_one_of_its_branches_reads(
        reader in prop::sample::subsequence(&PRIMITIVES, 0..8),
        writer in prop::sample::subsequence(&PRIMITIVES, 0..4),
    ) {
        let schema = |json: Value| parse(&json.to_string());
        let reads = |reader, writer| reasons(&schema(reader), &schema(writer)).is_empty();
        let is_read = |written| reader.iter().any(|it| reads(json!(it), json!(written)));
        assert_eq!(reads(json!(reader), json!(writer)), writer.iter().all(is_read));
    }

    #[test]
    fn decimals_keep_every_digit(text in "-?[1-9][0-9]{0,35}\\.[0-9]{2}") {
        assert_eq!(round_trip(&parse(&MONEY.replace('5', "38")), &text), text);
    }
}

#[test]
fn names_that_await_their_definition_are_limited() {
    for (count, words) in [
        (10_000, "`T0` is not defined"),
        (10_010, "over 10000 types"),
    ] {
        let names = Vec::from_iter((0..count).map(|it| format!("T{it}")));
        let parsed = super::Schema::parse(&format!("{names:?}"), &[], crate::Origin::New);
        assert!(parsed.err().unwrap().contains(words));
    }
}

#[test]
fn a_tiny_record_cannot_become_huge_json() {
    let text = r#"{"type":"array","items":"null"}"#;
    let nulls = super::Schema::parse(text, &[], crate::Origin::New).unwrap();
    assert!(nulls.decode(&[0xfe, 0x7f, 0], 1 << 30).is_ok());
    let huge = nulls.decode(&[0xfe, 0xff, 0xff, 0x7f, 0], 1 << 30);
    assert!(huge.unwrap_err().contains("longer than 2102152 bytes"));
}

#[test]
fn branches_that_look_alike_are_named_and_copied() {
    let [a, b] = ["Created", "Deleted"].map(|name| record(name, &[("id", "'int'")]));
    let schema = parse(&format!(
        "['null',{{'type':'map','values':{a}}},'Created',{b}]"
    ));
    for (json, data) in [
        ("null", &[0][..]),
        ("{'map':{}}", &[2, 0]),
        ("{'Created':{'id':1}}", &[4, 2]),
        ("{'Deleted':{'id':1}}", &[6, 2]),
    ] {
        assert_eq!(schema.decode(data, 99), Ok(q(json)));
        assert_eq!(schema.encode(&q(json)).unwrap(), data);
    }
    assert_has(
        &schema.encode("1").unwrap_err(),
        "null, map, Created, Deleted",
    );
}
