//! Converting records to and from JSON.

use super::*;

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
        (&one(MONEY), "{'a':1.28}", &[4, 0, 128]),
        (&one(MONEY), "{'a':-1.28}", &[2, 128]),
        (&fixed_money, "-0.01", &[255; 3]),
    ];
    for (schema, json, data) in cases {
        assert_eq!(parse(schema).encode(&q(json)).unwrap(), *data, "{json}");
        assert_eq!(parse(schema).decode(data, q(json).len()).unwrap(), q(json));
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
        (&one(MONEY), "{'a':-999.99}", "06fe7961"),
        (
            "{'type':'map','values':['null',{'type':'array','items':'float'}]}",
            "{'a':null,'b':[],'c':[1.5]}",
            "0602610002620200026302020000c03f0000",
        ),
    ] {
        let data = parse(schema).encode(&q(json)).unwrap();
        let written: String = data.iter().map(|it| format!("{it:02x}")).collect();
        assert_eq!(written, hex);
        assert_eq!(parse(schema).decode(&data, 99).unwrap(), q(json));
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
        (
            "{'a':{'I':{'b':0.001}}}",
            "`a.b`: the number 0.001 does not fit",
        ),
        ("{'a':{'b':1000}}", "`a.b`: the number 1000 does not fit"),
        (
            "{'a':{'b':'1,5'}}",
            "`a.b`: the string \"1,5\" does not fit",
        ),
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
        assert_eq!(schema.decode(data, 99).unwrap(), q(json));
        assert_eq!(schema.encode(&q(json)).unwrap(), data);
    }
    assert_has(
        &schema.encode("1").unwrap_err(),
        "null, map, Created, Deleted",
    );
}

fn decimal(precision: u32, scale: u32) -> String {
    format!("{{'type':'bytes','logicalType':'decimal','precision':{precision},'scale':{scale}}}")
}

#[test]
fn only_a_schema_that_is_just_bytes_has_no_length() {
    let cases: &[(&str, &str, &[u8])] = &[
        ("'bytes'", "'hello'", b"hello"),
        ("{'type':'bytes','a':1}", "''", b""),
        (MONEY, "5.17", &[2, 5]),
        ("['bytes']", "'ab'", b"\0\x04ab"),
        ("'string'", "'ab'", b"\x04ab"),
    ];
    for (schema, json, data) in cases {
        assert_eq!(parse(schema).encode(&q(json)).unwrap(), *data);
        assert_eq!(parse(schema).decode(data, 99).unwrap(), q(json));
    }
}

#[test]
fn decimals_of_any_width_are_numbers() {
    let widest = "9".repeat(10_000);
    for (schema, sent, printed) in [
        (decimal(76, 38), "12.5", &*format!("12.5{}", "0".repeat(37))),
        (decimal(20, 10), "-1e-10", "-0.0000000001"),
        (decimal(2, 2), "0e999999999", "0.00"),
        (decimal(131_089, 0), &widest, &widest),
        (
            decimal(i32::MAX as u32, 2_000_000_000),
            "1e-2000000000",
            "1E-2000000000",
        ),
    ] {
        assert_eq!(
            round_trip(&parse(&one(&schema)), &format!("{{'a':{sent}}}")),
            q(&format!("{{'a':{printed}}}"))
        );
    }
    assert_has(
        &parse(MONEY).decode(&[1; 5000], 1 << 20).unwrap_err(),
        "10000 digits",
    );
    let big = parse(&one(BIG_DECIMAL));
    assert_eq!(big.encode(&q("{'a':5.17}")).unwrap(), [8, 4, 2, 5, 4]);
    assert_eq!(round_trip(&big, "{'a':5.170}"), q("{'a':5.170}"));
}

#[test]
fn a_decimal_with_a_malformed_scale_is_bytes_and_not_another_number() {
    for scale in ["'2'", "-2", "6"] {
        assert_eq!(
            parse(&MONEY.replace('2', scale)).decode(b"a", 99).unwrap(),
            q("'a'")
        );
    }
}

#[test]
fn a_value_that_would_change_is_refused() {
    let fixed_money = |size| MONEY.replace("'bytes'", &format!("'fixed','name':'M','size':{size}"));
    for (schema, value) in [
        (MONEY, "'price not available'"),
        (MONEY, "'1_0'"),
        (MONEY, "'NaN'"),
        (MONEY, "''"),
        (MONEY, "1e999999999"),
        (MONEY, "1e-999999999"),
        (&fixed_money(19), "'price not available'"),
        (&fixed_money(1), "1.28"),
        (BIG_DECIMAL, "'n/a'"),
        (UUID, "'not a valid uuid'"),
        (UUID, "'-----------------------------------1'"),
        ("'int'", "1.000000000000000000001"),
        ("'int'", "2147483648.0"),
        ("'long'", "1e19"),
        ("'float'", "1e39"),
        ("'float'", "'1e39'"),
        ("'double'", "'1e999'"),
    ] {
        assert_has(
            &parse(schema).encode(&q(value)).expect_err(value),
            "does not fit",
        );
    }
}

#[test]
fn a_long_may_be_in_quotes_where_no_other_type_takes_them() {
    let time = "{'type':'long','logicalType':'timestamp-nanos'}";
    for schema in ["'long'", "['null','long']", time].map(parse) {
        assert_eq!(
            round_trip(&schema, "'9007199254740993'"),
            "9007199254740993"
        );
    }
    assert!(parse(time).encode("\"20250131\"").is_err());
    let union = parse("['long','double']");
    assert_eq!(union.encode("\"5\"").unwrap()[0], 2, "the second branch");
    let both = parse(
        "{'type':'record','name':'R','fields':[{'name':'id','type':'long'},{'name':'a','type':['long','double']}]}",
    );
    assert_eq!(
        both.encode(r#"{"id":"1","a":"5"}"#).unwrap(),
        both.encode(r#"{"id":1,"a":"5"}"#).unwrap()
    );
}

#[test]
fn equal_numbers_are_encoded_alike() {
    for schema in ["'int'", "'long'", "'float'", "['double','int']", MONEY].map(parse) {
        for spelling in [
            "100.0",
            "1e2",
            "1E+2",
            "1000e-1",
            &format!("100.{}", "0".repeat(60)),
        ] {
            assert_eq!(
                schema.encode(spelling).unwrap(),
                schema.encode("100").unwrap()
            );
        }
    }
    assert_eq!(
        round_trip(&parse("'long'"), "9007199254740993.0"),
        "9007199254740993"
    );
    assert_eq!(
        round_trip(&parse("['int','double']"), "-0.0"),
        q("{'double':-0.0}")
    );
}

#[test]
fn a_string_and_a_number_that_look_alike_keep_their_branches() {
    let with_map = "['double','string',{'type':'map','values':'string'}]";
    for (schema, json, branch) in [
        ("['double','string']", "1.5", 0),
        ("['double','string']", "{'double':'NaN'}", 0),
        ("['double','string']", "'NaN'", 1),
        ("['null','double']", "'NaN'", 1),
        (with_map, "{'double':'NaN'}", 0),
        (with_map, "{'map':{'double':'NaN'}}", 2),
        (&format!("[{MONEY},{FIXED}]"), "'12'", 1),
    ] {
        assert_eq!(parse(schema).encode(&q(json)).unwrap()[0], 2 * branch);
        assert_eq!(round_trip(&parse(schema), json), q(json));
    }
}

#[test]
fn big_decimals_and_uuids_are_also_read_from_avros_own_json() {
    let (decimal, uuid) = (parse(BIG_DECIMAL), parse(UUID));
    assert_eq!(round_trip(&decimal, r"'\u0002\u000f\u0002'"), "1.5");
    assert_eq!(
        round_trip(&uuid, r"'DDDDDDDD\u00aaDDDDDDD'"),
        q("'44444444-4444-4444-aa44-444444444444'")
    );
    // The first is cut off, and the second is text that begins with its own length.
    for text in [r"'\u0002\u000f'", "' no price is known'"] {
        assert_has(&decimal.encode(&q(text)).unwrap_err(), "does not fit");
    }
}

#[test]
fn a_refused_value_is_shown_with_its_json_type() {
    for (json, found) in [
        ("'3'", "the string \"3\""),
        ("3.5", "the number 3.5"),
        ("true", "the boolean true"),
        ("null", "null"),
        ("[3]", "an array"),
    ] {
        let error = parse("'int'").encode(&q(json)).unwrap_err();
        assert_eq!(
            error.to_string(),
            format!("{found} does not fit the type int")
        );
    }
}

#[test]
fn times_are_also_read_from_text_and_never_rounded() {
    for (logical, text, number) in [
        ("date", "1969-12-31", Some(-1_i64)),
        ("date", "2024-02-29", Some(19782)),
        ("date", "2023-02-29", None),
        ("date", "24-02-29", None),
        ("date", "2024-02-29T00:00:00Z", None),
        ("time-millis", "00:01", Some(60_000)),
        ("time-micros", "00:00:01.000002", Some(1_000_002)),
        ("time-millis", "23:59:60", None),
        (
            "timestamp-millis",
            "2024-02-29T12:00:00.5Z",
            Some(1_709_208_000_500),
        ),
        ("timestamp-millis", "1970-01-01 01:00:00+01", Some(0)),
        ("timestamp-millis", "1970-01-01T00:00-0030", Some(1_800_000)),
        (
            "timestamp-micros",
            "1969-12-31T23:59:59.999999+00:00",
            Some(-1),
        ),
        ("timestamp-millis", "1970-01-01T00:00:00.0001Z", None),
        ("timestamp-millis", "1970-01-01T00:00:00", None),
        ("timestamp-millis", "1970-01-01", None),
        ("timestamp-millis", "3", None),
        ("timestamp-nanos", "1970-01-01T00:00:00.0000000001Z", None),
        ("timestamp-nanos", "2263-01-01T00:00:00Z", None),
        (
            "local-timestamp-nanos",
            "1970-01-01T00:00:01",
            Some(1_000_000_000),
        ),
        ("local-timestamp-millis", "1970-01-01T00:00:01Z", None),
    ] {
        let kind = if matches!(logical, "date" | "time-millis") {
            "int"
        } else {
            "long"
        };
        let schema = parse(&format!(
            "['null',{{'type':'{kind}','logicalType':'{logical}'}}]"
        ));
        let encoded = schema.encode(&format!("{text:?}"));
        match number {
            Some(number) => assert_eq!(
                encoded.expect(text),
                schema.encode(&number.to_string()).unwrap(),
                "{text}"
            ),
            None => assert_has(&encoded.expect_err(text), "takes an integer, or text"),
        }
    }
    let either = parse("[{'type':'int','logicalType':'date'},'string']");
    assert_eq!(round_trip(&either, "'2024-02-29'"), q("'2024-02-29'"));
}

#[test]
fn json_of_an_earlier_version_is_resolved_as_its_data_would_be() {
    let inner = record("I", &[("new", "'int','aliases':['old']")]);
    let symbols = "{'type':'enum','name':'E','symbols':['A'],'default':'A'}";
    let list = format!("{{'type':'array','items':['null',{inner}]}}");
    let schema = parse(&record("R", &[("list", &list), ("e", symbols)]));
    let json = q("{'list':[{'old':1,'x':2},{'I':{'old':3}},null],'e':'B'}");
    let adapted = schema.adapt(&json).unwrap().unwrap();
    assert_eq!(
        adapted.json,
        q("{'list':[{'new':1},{'I':{'new':3}},null],'e':'A'}")
    );
    let losses = Vec::from_iter(adapted.losses).join("; ");
    assert_has(&losses, "`list.x` is left out");
    assert_has(&losses, &q("`e` gets 'A' in place of the string 'B'"));
    let other = parse(&record(
        "Login",
        &[("id", "'int'"), ("ip", "'null','default':null")],
    ));
    assert!(other.adapt(&q("{'id':1,'amount':2}")).unwrap().is_none());
    assert!(schema.adapt(&q("{'x':1}")).unwrap().is_none());
}
