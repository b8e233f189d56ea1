//! Large, deep and hostile input.

use super::*;

#[test]
fn the_deepest_schemas_and_records_fit_on_the_stack() {
    let arrays = |depth| "{'type':'array','items':".repeat(depth) + "'int'" + &"}".repeat(depth);
    let records = (0..133).fold("'int'".to_owned(), |inner, it| {
        record(&format!("R{it}"), &[("a", &inner)])
    });
    for text in [arrays(400), records] {
        assert_eq!(parse(&text).text(true, usize::MAX).unwrap(), q(&text));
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
    assert_eq!(new.resolved_text(false, usize::MAX).unwrap(), None);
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

#[test]
fn names_that_await_their_definition_are_limited() {
    for (count, words) in [
        (10_000, "`T0` is not defined"),
        (10_010, "over 10000 types"),
    ] {
        let names = Vec::from_iter((0..count).map(|it| format!("T{it}")));
        let parsed = Schema::parse(&format!("{names:?}"), &[], Origin::New);
        assert_has(&parsed.err().unwrap(), words);
    }
}

#[test]
fn a_tiny_record_cannot_become_huge_json() {
    let text = r#"{"type":"array","items":"null"}"#;
    let nulls = Schema::parse(text, &[], Origin::New).unwrap();
    assert!(nulls.decode(&[0xfe, 0x7f, 0], 1 << 30).is_ok());
    let huge = nulls.decode(&[0xfe, 0xff, 0xff, 0x7f, 0], 1 << 30);
    assert_eq!(huge.unwrap_err().limit(), Some(Limit::Output(2_102_152)));
}

#[test]
fn a_namespace_that_is_printed_at_each_use_ends_at_the_limit() {
    let uses = join((0..100).map(|it| format!("{{'name':'f{it}','type':'map'}}")));
    let last = "{'name':'a','type':{'type':'fixed','name':'map','size':1}}";
    let space = "n".repeat(1000);
    let schema = parse(&format!(
        "{{'type':'record','name':'{space}.R','fields':[{uses},{last}]}}"
    ));
    let length = schema.text(false, usize::MAX).unwrap().len();
    assert!(length > 100 * space.len());
    assert_eq!(schema.text(false, length).unwrap().capacity(), length);
    let limit = Some(Limit::Output(length - 1));
    assert_eq!(schema.text(true, length - 1).unwrap_err().limit(), limit);
    assert_eq!(
        schema.resolved_text(false, length - 1).unwrap_err().limit(),
        limit
    );
}

#[test]
fn the_deepest_record_is_copied_with_its_wrappers() {
    let list = parse(&one("['int','long','R']"));
    let data = [&[4; 399][..], &[0, 0]].concat();
    assert_eq!(
        list.encode(&list.decode(&data, 1 << 20).unwrap()).unwrap(),
        data
    );
}

#[test]
fn a_default_is_not_tried_exponentially_often() {
    let [a, b] = ["A", "B"].map(|name| record(name, &[("n", "['null','A','B']")]));
    let with = |last| {
        one(&format!(
            "[{a},{b}],'default':{}{last}{}",
            "{'n':".repeat(390),
            "}".repeat(390)
        ))
    };
    parse(&with("null"));
    assert_has(&refusal(&with("1")), "the union has A, B");
}

#[test]
fn a_decimal_is_not_padded_to_gigabytes() {
    let huge = parse(&MONEY.replace("'bytes'", "'fixed','name':'M','size':2000000000"));
    assert_eq!(huge.encode("1").unwrap_err().limit(), Some(Limit::Work));
}
