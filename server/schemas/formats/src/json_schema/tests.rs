use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use serde_json::{Map, Value, json};

use super::compatibility::pairing;
use super::keywords::Side;
use super::*;

/// Quotes the bare words of `short`, and writes out S, I, N and Z (null) as types, and D4, D19 and D20 as drafts.
fn expand(short: &str) -> String {
    static WORD: std::sync::LazyLock<regex::Regex> =
        std::sync::LazyLock::new(|| regex::Regex::new(r"'[^']*'|[$A-Za-z0-9]+").unwrap());
    let draft = |path| format!(r#""$schema":"https://json-schema.org/{path}/schema#""#);
    let word = |found: &regex::Captures<'_>| match &found[0] {
        "S" => r#"{"type":"string"}"#.to_owned(),
        "I" => r#"{"type":"integer"}"#.to_owned(),
        "N" => r#"{"type":"number"}"#.to_owned(),
        "Z" => r#"{"type":"null"}"#.to_owned(),
        "D4" => draft("draft-04"),
        "D19" => draft("draft/2019-09"),
        "D20" => draft("draft/2020-12"),
        word @ ("true" | "false" | "null") => word.to_owned(),
        word if word.starts_with(char::is_numeric) => word.to_owned(),
        word => json!(word.trim_matches('\'')).to_string(),
    };
    WORD.replace_all(short, word).into_owned()
}

fn parse(text: impl ToString) -> Result<Schema> {
    Schema::parse(&text.to_string(), &[], Origin::New)
}

fn schema(short: &str) -> Schema {
    parse(expand(short)).unwrap_or_else(|cause| panic!("{short}: {cause}"))
}

fn rows(table: &str) -> impl Iterator<Item = Vec<&str>> {
    table
        .trim()
        .lines()
        .map(|it| it.trim().split(" | ").collect())
}

fn reasons(reader: &Schema, writer: &Schema) -> Result<Vec<String>> {
    reader.incompatibilities(writer, Policy::Strict, &mut Work::default())
}

/// Whether the change is backward and forward compatible.
fn verdict(old: &Schema, new: &Schema) -> &'static str {
    verdict_by(Policy::Strict, old, new)
}

fn verdict_by(policy: Policy, old: &Schema, new: &Schema) -> &'static str {
    let reasons =
        |reader: &Schema, writer| reader.incompatibilities(writer, policy, &mut Work::default());
    match [reasons(new, old), reasons(old, new)].map(|it| it.unwrap().is_empty()) {
        [true, true] => "BF",
        [true, false] => "B",
        [false, true] => "F",
        [false, false] => "-",
    }
}

#[track_caller]
fn assert_refused<T>(result: Result<T>, words: &str) {
    let message = result.err().expect(words).to_string();
    assert!(message.contains(words), "{words:?} is not in {message:?}");
}

#[test]
fn changes_get_their_verdicts() {
    for row in rows(include_str!("tests/changes.txt")) {
        assert_eq!(verdict(&schema(row[1]), &schema(row[2])), row[0], "{row:?}");
    }
}

#[test]
fn the_lenient_policy_allows_more_changes_of_properties() {
    // The strict verdict, the lenient one, and the two schemas.
    for row in rows(include_str!("tests/lenient.txt")) {
        let verdicts = [Policy::Strict, Policy::Lenient]
            .map(|it| verdict_by(it, &schema(row[2]), &schema(row[3])));
        assert_eq!(verdicts, row[..2], "{row:?}");
    }
}

#[test]
fn a_reason_has_both_values() {
    let found = reasons(&schema("{maxLength:5}"), &schema("{maxLength:9}")).unwrap();
    assert_eq!(
        found,
        [r#"#: "maxLength" is 9 in the writer, but 5 in the reader"#]
    );
}

#[test]
fn texts_and_messages_are_bounded() {
    let long = "a".repeat(9000);
    let large = parse(json!({"properties": {&long: false}})).unwrap();
    for normalize in [false, true] {
        assert!(large.text(normalize, large.text.len()).is_ok());
        assert_refused(large.text(normalize, large.text.len() - 1), "longer than");
    }
    assert!(reasons(&large, &schema("{type:object}")).unwrap()[0].len() < 1000);
    for key in ["type", "$ref"] {
        assert!(parse(json!({key: long})).err().unwrap().to_string().len() < 1000);
    }
    let bound = |digits| parse(format!(r#"{{"minimum":{}}}"#, "7".repeat(digits)));
    assert!(bound(10_000).is_ok());
    assert_refused(bound(10_001), "10000 digits");
}

#[test]
fn records_are_validated() {
    for row in rows(include_str!("tests/records.txt")) {
        let (schema, good) = (schema(row[0]), expand(row[1]));
        assert_eq!(
            schema.encode(&good).expect(row[0]),
            good.as_bytes(),
            "{row:?}"
        );
        assert_refused(schema.encode(&expand(row[2])), row[3]);
    }
}

#[test]
fn look_aheads_at_the_start_are_checked() {
    let encode = |pattern: &str, text: &str| {
        parse(json!({"pattern": pattern}))
            .unwrap()
            .encode(&json!(text).to_string())
    };
    for (pattern, good, bad) in [
        (
            r"^(?!\.)(?!.*\.\.)[a-z.]+@[a-z]+$",
            "a.b@c",
            &[".a@c", "a..b@c", "a"][..],
        ),
        (
            r"^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$",
            "-1.50",
            &["", "-.", "1x"],
        ),
        (r"^(?=a|(b))(.1|.2)", "b2", &["c1b", "a3"]),
        (r"^(?![])]|\()[^]|]", "a", &["]", ")", "(", "|"]),
    ] {
        encode(pattern, good).expect(pattern);
        for text in bad {
            assert_refused(encode(pattern, text), "violates");
        }
    }
    for pattern in [
        "^(?!a)b|a",
        "^(?!a)?a",
        "(?!a)",
        r"^(?!a)\Q(\E|a",
        "^(?!a)(?x)#(\n|a",
    ] {
        assert_refused(encode(pattern, "a"), "look-around");
    }
}

#[test]
fn invalid_schemas_are_refused_with_the_place() {
    for row in rows(
        r"
        { | invalid JSON
        {/**/} | invalid JSON
        [] | must be an object or a boolean
        {properties:{'a/b':{type:text}}} | #/properties/a~1b: `type`
        {type:[string,1]} | 1 is unknown
        {properties:{a:string}} | #/properties/a: a schema must
        {properties:[]} | `properties` must
        {required:a} | `required` must
        {required:[1]} | `required` must
        {enum:a} | `enum` must
        {oneOf:S} | `oneOf` must
        {title:1} | `title` must
        {minLength:1.5} | `minLength` must
        {minimum:'1'} | `minimum` must
        {multipleOf:0.0} | must not be 0
        {exclusiveMinimum:true} | type number
        {D4,exclusiveMinimum:1} | type boolean
        {D20,items:[S]} | #/items: a schema must
        {pattern:'['} | unclosed
        {pattern:'*a'} | repetition
        {pattern:'a{2,1}'} | repetition
        {pattern:'a)'} | unopened
        {pattern:'[b-a]'} | class range
        {patternProperties:{'(':S}} | unclosed
        {$ref:1} | `$ref` must
        {$ref:'#/definitions/absent'} | not in the schema
        {$ref:'other.json'} | not in the schema",
    ) {
        assert_refused(parse(expand(row[0])), row[1]);
    }
}

#[test]
fn odd_schemas_are_valid_and_read_themselves() {
    for row in rows(
        r"
        {pattern:'^(?!a)(b)\1'}
        {pattern:'[\uD800-\uDBFF]\p{IsLatin}'}
        {pattern:'\Q('}
        {pattern:'((a{999}){999}){999}'}
        {patternProperties:{'(?=a)':S},properties:{a:S}}
        {$schema:own,own:{type:1},definitions:{unused:{type:text}}}
        {$ref:'#'}
        {allOf:[{$ref:'#'}],not:{$ref:'#'}}
        {$ref:'http://json-schema.org/draft-07/schema#'}
        {type:[],enum:[],oneOf:[],minLength:-1}
        {properties:{$id:S,$ref:S}}",
    ) {
        assert_eq!(verdict(&schema(row[0]), &schema(row[0])), "BF", "{row:?}");
    }
}

#[test]
fn text_keeps_order_and_digits() {
    let schema = schema(
        "\u{feff}{b: {d:1, c:2},\r\n a:[1.50,100,-0,0.00,1e-05,1e3,-0.00000012,12345678901234567890]}",
    );
    let a = r#""a":[1.50,100,0,0.00,0.00001,1E+3,-1.2E-7,12345678901234567890]"#;
    assert_eq!(
        schema.text(false, usize::MAX).unwrap(),
        format!(r#"{{"b":{{"d":1,"c":2}},{a}}}"#)
    );
    assert_eq!(
        schema.text(true, usize::MAX).unwrap(),
        format!(r#"{{{a},"b":{{"c":2,"d":1}}}}"#)
    );
}

#[test]
fn references_lead_to_their_targets() {
    // The schema, and then the name and text of each import.
    for row in rows(
        "
        {$ref:'#/x/a~1b~0%20/1',x:{'a/b~ ':[S,I]}}
        {$ref:'#a',x:{$id:'#a',type:integer}}
        {D4,$ref:'#a',x:{id:'#a',type:integer}}
        {D20,$ref:'#a',$defs:{x:{$anchor:a,type:integer}}}
        {$id:'urn:a',$ref:'urn:a#/x',x:I}
        {$ref:inner,x:S,y:{$id:inner,$ref:'#/x',x:I}}
        {$ref:inner,x:I,y:{$id:inner,$ref:'#/x'}}
        {$ref:'./t.json'} | t.json | I
        {$ref:'../t.json#/y',x:S} | ../t.json | {y:{$ref:'#/x'},x:I}
        {$id:'app://h/a/b',$ref:'../t'} | app://h/t | I
        {$id:'app://h/a/b',$ref:'/t'} | app://h/t | I
        {$id:'app://h/a/b',$ref:'//g/t'} | app://g/t | I
        {$id:'app://h/a/b',$ref:'app://h/a/t#'} | t | I
        {$ref:'urn:t'} | t | {$id:'urn:t',type:integer}
        {$ref:'a/t'} | u | I | a/t | {$ref:u}
        {$ref:'a/t'} | a/u | I | u | S | a/t | {$ref:u}",
    ) {
        let texts: Vec<_> = row[1..]
            .chunks(2)
            .map(|it| (it[0], expand(it[1])))
            .collect();
        let imports: Vec<_> = texts.iter().map(|it| (it.0, it.1.as_str())).collect();
        let parsed = Schema::parse(&expand(row[0]), &imports, Origin::New).unwrap();
        assert_eq!(verdict(&parsed, &schema("N")), "B", "{row:?}");
    }
}

#[test]
fn what_another_registry_has_accepted_stays_usable() {
    let stored = |uri| {
        Schema::parse(
            &json!({"title": 1, "items": {"$ref": uri}}).to_string(),
            &[],
            Origin::Stored,
        )
        .unwrap()
    };
    assert_eq!(verdict(&stored("a"), &stored("a")), "BF");
    assert_eq!(verdict(&stored("a"), &stored("b")), "-");
    assert_refused(stored("a").encode("[1]"), "cannot check #/items: `$ref`");
}

#[test]
fn a_reason_names_the_place_inside_a_union() {
    let with = |values| {
        schema(&format!(
            "{{properties:{{a:{{oneOf:[Z,{{type:string,enum:{values}}}]}}}}}}"
        ))
    };
    let found = reasons(&with("[x]"), &with("[x,y]")).unwrap();
    assert!(found[0].starts_with(r#"#/properties/a/oneOf/1: "enum""#));
}

#[test]
fn decoding_makes_one_line() {
    let line = r#"{"b \" \\":[1.50,1e999],"a":" "}"#;
    let data = format!("\u{feff} {}\r\n", line.replace(':', " :\n"));
    assert_eq!(decode(data.as_bytes(), line.len()).unwrap(), line);
    assert_refused(decode(data.as_bytes(), line.len() - 1), "longer than");
    for bad in [&b""[..], b"1 2", b"\"\xff\"", &[b'['; 100_000]] {
        assert_refused(decode(bad, usize::MAX), "invalid JSON");
    }
}

#[test]
fn chains_and_nesting_fit_the_stack() {
    let chain = |last: &str| {
        let link = |at| json!({"properties": {"a": {"$ref": format!("#/x/{at}")}}});
        let links: Vec<_> = (1..2000).map(link).chain([json!({"type": last})]).collect();
        parse(json!({"$ref": "#/x/0", "x": links})).unwrap()
    };
    let nested = |open: &str, inner: &str, close: &str, depth| {
        open.repeat(depth) + inner + &close.repeat(depth)
    };
    let checks = move || {
        assert_eq!(verdict(&chain("integer"), &chain("number")), "B");
        for (open, close, depth) in [("{items:", "}", 399), ("{anyOf:[Z,", "]}", 199)] {
            let [old, new] = ["I", "N"].map(|it| schema(&nested(open, it, close, depth)));
            assert_eq!(verdict(&old, &new), "B");
            assert_eq!(
                old.text(true, usize::MAX).unwrap(),
                old.text(false, usize::MAX).unwrap()
            );
        }
        for (depth, words) in [(20, "levels deep"), (120, "deeply nested")] {
            let pattern = nested("(", "a", ")+", depth);
            let last = format!("{{pattern:'{pattern}',anyOf:[{{$ref:'#'}}]}}");
            let deep = schema(&nested("{anyOf:[", &last, "]}", 195));
            assert_refused(deep.encode("\"a\""), words);
        }
        let lists = schema("{items:{$ref:'#'}}");
        assert!(lists.encode(&nested("[", "", "]", 95)).is_ok());
        assert_refused(lists.encode(&nested("[", "", "]", 400)), "levels deep");
        assert_refused(schema("{anyOf:[{$ref:'#'}]}").encode("1"), "levels deep");
    };
    std::thread::Builder::new()
        .stack_size(1792 << 10)
        .spawn(checks)
        .unwrap()
        .join()
        .unwrap();
}

#[test]
fn large_schemas_take_linear_work() {
    let field = |at| {
        (
            format!("f{at}"),
            json!({"type": "string", "description": "d".repeat(170)}),
        )
    };
    let wide = parse(json!({"properties": (0..5000).map(field).collect::<Map<_, _>>()})).unwrap();
    assert_eq!(
        wide.incompatibilities(&wide, Policy::Strict, &mut Work::new(50_000))
            .unwrap(),
        [""; 0]
    );
    assert_refused(
        wide.incompatibilities(&wide, Policy::Strict, &mut Work::new(5000)),
        "limit on work",
    );
    let union = |from| {
        parse(json!({"oneOf": Vec::from_iter((from..2000).map(|it| json!({"const": it})))}))
            .unwrap()
    };
    assert_eq!(
        union(0)
            .incompatibilities(&union(1), Policy::Strict, &mut Work::new(10_000))
            .unwrap(),
        [""; 0]
    );
}

#[test]
fn nested_unions_cost_no_work_and_overlapping_constants_do() {
    let nested = |key: &str| {
        (0..100).fold(
            json!({"x": vec![0; 100]}),
            |inner, _| json!({key: [inner, true]}),
        )
    };
    assert_eq!(parse(nested("anyOf")).unwrap().steps, 0);
    let each = (0..100).map(|depth| json!({"$ref": format!("#/x{}", "/enum/0".repeat(depth))}));
    let overlapping = parse(json!({"anyOf": Vec::from_iter(each), "x": nested("enum")}));
    assert!(overlapping.unwrap().steps > 100 * 200);
}

#[test]
fn unions_that_refer_to_each_other_are_compared() {
    let products = |last: &str| {
        let all = Vec::from_iter((0..40).map(|at| json!({"$ref": format!("#/x/{at}")})));
        let product = |at| json!({"properties": {"id": {"const": at}, "next": {"oneOf": all}, "z": {"type": if at == 7 { last } else { "null" }}}});
        parse(json!({"oneOf": all, "x": Vec::from_iter((0..40).map(product))})).unwrap()
    };
    assert_eq!(verdict(&products("integer"), &products("number")), "B");
}

#[test]
fn sizes_are_limited() {
    let members = Vec::from_iter((0..100_000).map(|it| format!("\"{it}\":true"))).join(",");
    assert_refused(
        parse(format!(r#"{{"properties":{{{members}}}}}"#)),
        "100000 subschemas",
    );
    let union = |order: Vec<i32>| {
        let all = Vec::from_iter(order.iter().map(|at| json!({"$ref": format!("#/x/{at}")})));
        parse(json!({"oneOf": all, "x": Vec::from_iter((0..500).map(|it| json!({"const": it})))}))
            .unwrap()
    };
    let reversed = |count| {
        reasons(
            &union((0..count).collect()),
            &union((0..count).rev().collect()),
        )
    };
    assert_eq!(reversed(200).unwrap(), [""; 0]);
    assert_refused(reversed(500), "pairs of subschemas");
    let matched = |pattern: &str| parse(json!({"pattern": pattern})).unwrap().encode("\"a\"");
    assert!(matched("^.{1,255}$").is_ok());
    assert_refused(matched("(a{999}){999}"), "too large");
    assert_refused(matched(&"a".repeat(9000)), "longer than");
}

/// Schemas of the keywords for which Confluent's rules are sound.
fn schemas() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(Value::from),
        (0..3).prop_map(|it| json!({"type": "integer", "minimum": it})),
        (0..3).prop_map(|it| json!({"type": ["number", "null"], "minimum": it})),
        (0..3).prop_map(|it| json!({"enum": [it, 1]})),
        (0..3).prop_map(|it| json!({"type": "integer", "enum": [it, 1]})),
    ];
    leaf.prop_recursive(3, 8, 2, |inner| {
        (0..5, inner.clone(), inner).prop_map(|(form, a, b)| match form {
            0 => json!({"type": "array", "items": [a], "additionalItems": b}),
            1 => json!({"type": "object", "properties": {"a": a}, "additionalProperties": b}),
            2 => json!({"anyOf": [a, b]}),
            3 => json!({"allOf": [a, b]}),
            _ => json!({"not": a}),
        })
    })
}

fn can_pair(rows: &[u8], taken: u8) -> bool {
    rows.split_first().is_none_or(|(row, rest)| {
        (0..5).any(|at| row & !taken & (1 << at) != 0 && can_pair(rest, taken | (1 << at)))
    })
}

proptest! {
    #![proptest_config(Config { cases: 500, rng_seed: RngSeed::Fixed(1), ..Config::default() })]

    #[test]
    fn a_compatible_reader_accepts_the_writers_records(writer in schemas(), reader in schemas(), draft in "D19|title:t") {
        let [writer, reader] = [writer, reader]
            .map(|it| parse(format!(r#"{{{},"x":{it}}}"#, expand(&format!("{draft},$ref:'#/x'")))).unwrap());
        prop_assert_eq!(verdict(&writer, &parse(writer.text(true, usize::MAX).unwrap()).unwrap()), "BF");
        if reasons(&reader, &writer).unwrap().is_empty() {
            for record in ["0", "1", "2", "1.5", "null", "[0]", "[1,2]", "{a:1}", "{b:0}"].map(expand) {
                prop_assert!(writer.encode(&record).is_err() || reader.encode(&record).is_ok());
            }
        }
    }

    #[test]
    fn a_pairing_is_found_if_there_is_one(rows in prop::collection::vec(0..32u8, 3..=5)) {
        let unpaired = pairing::unpaired_row(rows.len(), 5, &mut |row, at| Ok(rows[row] & (1 << at) != 0));
        prop_assert_eq!(unpaired.unwrap().is_none(), can_pair(&rows, 0));
    }

    #[test]
    fn decimals_agree_with_integers(a in -200..200i32, b in 1..30i32, scale in -9..9i32) {
        let (left, right) = (format!("{a}.0e{scale}"), format!("{b}0e{}", scale - 1));
        let [left, right, negated] = [&left, &right, &format!("-{right}")].map(|it| it.parse::<Number>().unwrap());
        prop_assert_eq!(left.is_multiple_of(&right), a % b == 0);
        prop_assert_eq!(Side::Min.admits(&left, &right), a >= b);
        prop_assert_eq!(Side::Max.admits(&left, &negated), a <= -b);
    }
}

#[test]
fn a_long_name_is_not_copied_into_each_subschema() {
    let long = parse(json!({"properties": {"ä".repeat(9000): {"properties": {"b": {}}}}})).unwrap();
    assert!(long.nodes.iter().all(|it| it.path.len() < 500));
    assert!(long.nodes[2].path.ends_with("ää/properties/b"));
}
