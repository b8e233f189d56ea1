//! Seeded properties.

use super::*;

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

/// A type, and the binary encoding of a value that is easily taken for one of another type.
fn confusable() -> impl Strategy<Value = (String, Vec<u8>)> {
    let text = || prop::sample::select(&["NaN", "-Infinity", "12", "A", ""]);
    let sized = |bytes: &[u8]| [&[2 * bytes.len() as u8], bytes].concat();
    let float = || {
        prop_oneof![
            any::<f64>(),
            Just(f64::NAN),
            Just(f64::NEG_INFINITY),
            Just(12.0)
        ]
    };
    let named = |schema: &str, data: &[u8]| Just((schema.to_owned(), data.to_vec()));
    prop_oneof![
        named("'null'", &[]),
        named("'int'", &[24]),
        named("'long'", &[24]),
        named(ENUM, &[0]),
        named(FIXED, b"12"),
        named(UUID, b"1234567890123456"),
        named(MONEY, &[4, 4, 176]),
        named(BIG_DECIMAL, &[6, 2, 12, 3]),
        named(
            "{'type':'map','values':'string'}",
            b"\x02\x0cdouble\x06NaN\0"
        ),
        named(&record("A", &[("float", "'string'")]), b"\x06NaN"),
        named(&record("B", &[("int", "'int'")]), &[24]),
        text().prop_map(move |it| ("'string'".to_owned(), sized(it.as_bytes()))),
        text().prop_map(move |it| ("'bytes'".to_owned(), sized(it.as_bytes()))),
        float().prop_map(|it| ("'double'".to_owned(), it.to_le_bytes().to_vec())),
        float().prop_map(|it| ("'float'".to_owned(), (it as f32).to_le_bytes().to_vec())),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, rng_seed: RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn the_stored_text_is_stable_and_reads_the_same_data((sent, value) in example(), sort: bool) {
        let sent = Schema::parse(&sent.to_string(), &[], Origin::New).unwrap();
        let stored = Schema::parse(&sent.text(sort, usize::MAX).unwrap(), &[], Origin::New).unwrap();
        assert_eq!(stored.text(sort, usize::MAX).unwrap(), sent.text(sort, usize::MAX).unwrap());
        assert!(reasons(&stored, &sent).is_empty());
        let data = sent.encode(&value.to_string()).unwrap();
        let json = stored.decode(&data, 1 << 20).unwrap();
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), value);
        assert!(stored.is_bare_bytes() || stored.decode(&data[..data.len() - 1], 1 << 20).is_err());
    }

    #[test]
    fn printed_json_is_encoded_to_the_same_bytes(branches in prop::collection::vec(confusable(), 1..5)) {
        let union = format!("[{}]", join(branches.iter().map(|(schema, _)| schema.clone())));
        let schema = Schema::parse(&q(&union), &[], Origin::New);
        // A union cannot have a kind twice.
        prop_assume!(schema.is_ok());
        let schema = schema.unwrap();
        for (index, (_, value)) in branches.iter().enumerate() {
            let data = [&[2 * index as u8], &value[..]].concat();
            let json = schema.decode(&data, 999).unwrap();
            assert_eq!(schema.encode(&json).unwrap(), data, "{json}");
        }
    }

    #[test]
    fn a_union_reads_what_one_of_its_branches_reads(
        reader in prop::sample::subsequence(Primitive::ALL.map(Primitive::name).to_vec(), 0..8),
        writer in prop::sample::subsequence(Primitive::ALL.map(Primitive::name).to_vec(), 0..4),
    ) {
        let schema = |json: Value| parse(&json.to_string());
        let reads = |reader, writer| reasons(&schema(reader), &schema(writer)).is_empty();
        let is_read = |written| reader.iter().any(|it| reads(json!(it), json!(written)));
        assert_eq!(reads(json!(reader), json!(writer)), writer.iter().all(is_read));
    }

    #[test]
    fn decimals_keep_every_digit(text in "-?[1-9][0-9]{0,95}\\.[0-9]{2}") {
        assert_eq!(round_trip(&parse(&MONEY.replace('5', "98")), &text), text);
    }
}
