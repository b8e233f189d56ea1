//! Parsing, printing and comparing schemas.

use super::*;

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
        assert_eq!(parse(sent).text(false, usize::MAX).unwrap(), q(stored));
        assert_eq!(parse(stored).text(false, usize::MAX).unwrap(), q(stored));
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
        assert_eq!(
            parse(&one(sent)).text(true, usize::MAX).unwrap(),
            q(&one(normal))
        );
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
    assert_eq!(schema.text(false, usize::MAX).unwrap(), q("['L','R']"));
    let resolved = format!("[{},{right}]", record("L", &[("f", FIXED)]));
    assert_eq!(
        schema.resolved_text(false, usize::MAX).unwrap(),
        Some(q(&resolved))
    );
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
        assert_eq!(
            parse(&outer(&same)).text(false, usize::MAX).unwrap(),
            q(&outer("'I'"))
        );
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
    assert_has(
        &parse(&doubles).text(false, usize::MAX).unwrap(),
        &q("'type':'I'"),
    );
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
        assert_eq!(schema.text(false, usize::MAX).unwrap(), stored);
    }
}

#[test]
fn the_normal_form_of_a_referenced_type_repeats_its_definition() {
    let reference = q(&record(
        "C",
        &[("i", &record("I", &[("d", "'double','default':0")]))],
    ));
    let parse = |text: &str| Schema::parse(text, &[("C", &reference)], Origin::New).unwrap();
    let normal = parse(&q(&one("'I'"))).text(true, usize::MAX).unwrap();
    assert_has(&normal, r#""default":0.0"#);
    assert_eq!(parse(&normal).text(true, usize::MAX).unwrap(), normal);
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
