//! Each limit, from both sides.

use super::*;

#[test]
fn a_thousand_versions_are_checked_looked_up_and_deleted() {
    let mut it = Registry::default();
    let large = |number| plain(format!("{number:2000}"));
    (1..=1000).for_each(|number| it.store("a", number, number, large(number)));
    it.set_level("a", "FULL_TRANSITIVE");
    assert_eq!(it.add("a", &plain(0)), Ok((1001, 1001)));
    // This is too little memory to parse a large version, so the miss cannot have parsed one.
    let decide = |line| it.decide(line, &plain(1001), 10_000);
    assert_eq!(
        decide("POST /subjects/a").err().unwrap().code(),
        Code::NoSchema
    );
    assert!(decide("GET /schemas?limit=10").is_ok());
    for line in ["GET /schemas", "POST /subjects/a/versions"] {
        let error = decide(line).err().unwrap();
        assert!(error.code() == Code::StoreFailed && error.to_string().contains("memory"));
    }
    for line in ["DELETE /subjects/a", "DELETE /subjects/a?permanent=true"] {
        let records = it.decide(line, &json!({}), 0).unwrap().records;
        let sizes = records
            .iter()
            .map(|it| it.0.len() + it.1.as_ref().map_or(0, Vec::len));
        assert!(sizes.sum::<usize>() < 100_000);
        it.append(records);
    }
    assert_eq!(it.subjects.bytes(), 0);
}

#[test]
fn a_schema_must_fit_a_record_and_is_kept_once() {
    let mut it = Registry::default();
    assert_eq!(it.add("a", &plain(",".repeat(1 << 20))), Err(42209));
    for subject in ["a", "b"] {
        assert_eq!(it.add(subject, &plain(",".repeat(1_000_000))), Ok((1, 1)));
    }
    assert!((1_000_000..1_010_000).contains(&it.subjects.bytes()));
    assert_eq!(it.add("a", &and(plain(1), "x", vec![0; 30_000])), Err(400));
    let deep = Call::parse("PUT", "/config", "", vec![b'['; 10_000]);
    let allowance = Allowance::new(Effort::Full, 1 << 30);
    let decided = deep.and_then(|call| call.decide(&it.subjects, &it.context, allowance));
    assert_eq!(decided.err().unwrap().code(), Code::BadRequest);
}

#[test]
fn many_references_into_a_long_cycle_resolve() {
    let mut it = Registry::default();
    let names = Vec::from_iter((0..5000).map(|it| format!("s{it}")));
    let any = json!({"schemaType": "JSON", "schema": "{}"});
    for (id, name) in names.iter().enumerate() {
        it.store(
            name,
            1,
            id as i32,
            referring(any.clone(), &[(&names[(id + 1) % 5000], 1)]),
        );
    }
    let targets = Vec::from_iter(names[..200].iter().map(|it| (it.as_str(), 1)));
    assert_eq!(it.add("a", &referring(any, &targets)), Ok((1, 5000)));
}

#[test]
fn ids_and_versions_do_not_wrap() {
    let (mut it, max) = (Registry::default(), i32::MAX.into());
    it.store("a", i32::MAX - 1, i32::MAX - 1, plain(1));
    assert_eq!(it.add("a", &plain(2)), Ok((max, max)));
    assert_eq!(it.add("a", &plain(3)), Err(42202));
    assert_eq!(it.add("b", &plain(3)), Err(50001));
    assert_eq!(it.ask("DELETE /subjects/a"), json!([max - 1, max]));
}

#[test]
fn a_text_of_tiny_values_needs_more_memory_than_an_ordinary_one() {
    let field = |at| json!({"name": format!("f{at}"), "type": ["null", "int"], "default": null});
    let fields = Vec::from_iter((0..100).map(field));
    for (schema, code) in [
        (
            json!({"type": "record", "name": "R", "fields": fields}),
            None,
        ),
        (
            json!({"type": "int", "x": vec![json!({}); 100]}),
            Some(50001),
        ),
    ] {
        let free = 60 * schema.to_string().len();
        let decided = Registry::default().decide("POST /subjects/a/versions", &avro(schema), free);
        assert_eq!(decided.err().map(|it| it.code() as u16), code);
    }
}

#[test]
fn a_record_of_too_many_values_is_skipped() {
    for (count, is_read) in [(45_000, true), (55_000, false)] {
        let (key, value) = pair(json!({"keytype": "CONFIG"}), json!({"x": vec![0; count]}));
        assert_eq!(
            Subjects::default().replay(&key, value.as_deref()).is_ok(),
            is_read
        );
    }
}

#[test]
fn a_decoder_keeps_to_its_memory_and_makes_room() {
    let mut it = Registry::default();
    for id in [1, 2] {
        it.store(
            "a",
            id,
            id,
            avro(json!({"type": "int", "x": id.to_string().repeat(900_000)})),
        );
    }
    for (mebibytes, fits) in [(64, true), (32, false)] {
        let mut decoder = Decoder::new(it.subjects.clone());
        decoder.max_memory = Some(mebibytes << 20);
        for id in [1, 2, 1] {
            match decoder.decode(&[0, 0, 0, 0, id, 2], None, 9).unwrap() {
                Ok(decoded) => assert!(fits && decoded.json == "1"),
                Err(error) => assert!(!fits && error.reason.to_string().contains("memory")),
            }
        }
    }
}

#[test]
fn constants_cost_extra_work_only_if_they_are_read_repeatedly() {
    let parse = |schema: Value| {
        let body = json!({"schemaType": "JSON", "schema": schema.to_string()});
        let subjects = Subjects::default();
        let mut parser = parser::Parser {
            subjects: &subjects,
            cache: &Cache::new(0),
            budget: budget::Budget::new(Allowance::new(Effort::Full, 1 << 30), 0),
        };
        parser.budget.work = highwater_schema_formats::Work::new(5000);
        let origin = highwater_schema_formats::Origin::Stored;
        parser.parse(&Content::read(&body).unwrap(), origin).is_ok()
    };
    let codes = json!({"enum": Vec::from_iter((0..1000).map(|it| format!("urn:code:{it}")))});
    assert!(parse(codes.clone()));
    let inner = |it| json!({"$ref": format!("#/x{}", "/enum/0".repeat(it))});
    let overlapping = json!({"anyOf": ([0, 1, 2].map(inner)), "x": {"enum": [{"enum": [codes]}]}});
    assert!(!parse(overlapping));
}
