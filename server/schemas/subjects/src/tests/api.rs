//! The rules of the routes, by example.

use super::*;

#[test]
fn reads_and_deletes_follow_a_subjects_life() {
    let mut it = Registry::default();
    for (subject, doc) in [("a", 1), ("a", 2), ("b%2F+", 1)] {
        it.add(subject, &plain(doc)).unwrap();
    }
    it.set_level("a", "FULL");
    let script = r#"GET / -> {}
        GET /v1/metadata/id -> {"id":"","scope":{"clusters":{"kafka-cluster":"c","schema-registry-cluster":"schema-registry"},"path":[]}}
        GET /contexts?offset=1 -> []
        GET /contexts?contextPrefix=.x -> []
        GET /contexts/ -> ["."]
        GET /associations/resources/-/t -> []
        GET /subjects?subjectPrefix=:*:&limit=-1&offset= -> ["a","b/+"]
        GET /subjects?subjectPrefix=b%2F -> ["b/+"]
        GET /subjects?offset=1&limit=1 -> ["b/+"]
        GET /subjects?limit=x -> 400
        GET /nothing -> 404
        PUT /subjects -> 405
        GET /subjects/a -> 405
        GET /schemas/ids/x -> 404
        GET /schemas/guids/x -> 40403
        GET /subjects/a/versions/0 -> 42202
        GET /subjects/a/versions/2147483648 -> 42202
        POST /subjects/__GLOBAL/versions -> 42208
        DELETE /subjects/a?permanent=True -> 40405
        DELETE /subjects/a/versions/1?permanent=true -> 40407
        DELETE /subjects/a/versions/-1 -> 2
        DELETE /subjects/a/versions/2 -> 40406
        GET /subjects/a/versions/2 -> 40402
        GET /subjects/a/versions?deletedOnly=true -> [2]
        GET /subjects/a/versions?deletedAsNegative=true -> [1,-2]
        DELETE /subjects/a -> [1]
        DELETE /subjects/a -> 40404
        GET /subjects/a/versions -> 40401
        GET /subjects?deletedOnly=true -> ["a"]
        GET /schemas/ids/1/versions -> [{"subject":"b/+","version":1}]
        GET /schemas/ids/1/subjects?deleted=true -> ["a","b/+"]
        GET /config/a -> {"compatibilityLevel":"FULL"}
        DELETE /subjects/a?permanent=true -> [1,2]
        GET /schemas/ids/2 -> 40403
        GET /config/a -> 40408
        GET /mode/a -> 40409
        GET /mode/a?defaultToGlobal=true -> {"mode":"READWRITE"}
        DELETE /config/a -> 40401"#;
    for step in script.lines() {
        let (line, wanted) = step.trim().split_once(" -> ").unwrap();
        assert_eq!(it.ask(line).to_string(), wanted, "{line}");
    }
    assert_eq!(it.add("a", &plain(2)), Ok((1, 3)));
    assert_eq!(it.ask("DELETE /subjects/a/versions/1"), 1);
    assert_eq!(it.post("a?deleted=true", &plain(2)), Ok((1, 3)));
    assert_eq!(it.add("a", &plain(2)), Ok((2, 3)));
}

#[test]
fn what_is_left_out_is_refused_by_name() {
    let mut it = Registry::default();
    let rules = json!({"domainRules": [{"name": "r"}]});
    for (line, key, status, name) in [
        ("POST /subjects/a/versions", "ruleSet", 422, "ruleSet"),
        ("POST /subjects/:.x:a/versions", "", 422, "contexts"),
        ("PUT /config/a", "alias", 422, "alias"),
        ("PUT /config", "defaultRuleSet", 422, "defaultRuleSet"),
        ("GET /schemas?ruleType=x", "", 422, "ruleType"),
        ("GET /schemas?lifecycle=WEAK", "", 422, "lifecycle"),
        ("GET /schemas/ids/1?subject=:.x:a", "", 422, "contexts"),
        ("GET /exporters", "", 404, "exporters"),
        ("POST /associations", "", 404, "associations"),
    ] {
        let error = it
            .send(line, &and(plain(1), key, rules.clone()))
            .unwrap_err();
        assert!(
            error.code().status() == status && error.to_string().contains(name),
            "{error:?}"
        );
    }
    let blank = and(
        imported(plain(1), 0, -1),
        "ruleSet",
        json!({"domainRules": []}),
    );
    assert_eq!(it.add("a", &and(blank, "later", 1)), Ok((1, 1)));
    assert_eq!(it.add("b", &and(plain(1), "references", ())), Ok((1, 1)));
}

#[test]
fn metadata_is_part_of_the_identity_and_is_inherited() {
    let mut it = Registry::default();
    let metadata = json!({"tags": {"p": ["y", "x"]}, "properties": {"k": 2}, "sensitive": ["s"]});
    assert_eq!(it.add("a", &avro(json!("int"))), Ok((1, 1)));
    assert_eq!(it.add("a", &json!({"metadata": metadata})), Err(42201));
    let annotated = and(avro(json!("int")), "metadata", metadata);
    assert_eq!(it.add("a", &annotated), Ok((2, 2)));
    let guid =
        uuid::Uuid::from_bytes(<md5::Md5 as md5::Digest>::digest("\"int\"\u{1}pxyk2s").into());
    assert_eq!(it.ask(&format!("GET /schemas/guids/{guid}"))["version"], 2);
    assert_eq!(
        it.ask(&format!("GET /schemas/guids/{guid}/ids"))[0]["id"],
        2
    );
    let long = avro(json!("long"));
    assert_eq!(it.add("a", &long), Ok((3, 3)));
    assert_eq!(it.post("a", &long), Ok((3, 3)));
    assert_eq!(it.add("a", &and(long, "metadata", json!({}))), Ok((4, 4)));
    assert_eq!(
        it.ask("GET /subjects/a/metadata?key=k&value=2")["version"],
        3
    );
    assert_eq!(it.ask("GET /subjects/a/metadata?key=k&value=3"), 40403);
}

#[test]
fn a_chosen_version_must_be_the_next() {
    let mut it = Registry::default();
    assert_eq!(it.add("a", &and(plain(1), "version", 2)), Err(42201));
    assert_eq!(it.add("a", &and(plain(1), "version", 1)), Ok((1, 1)));
    assert_eq!(it.add("a", &plain(2)), Ok((2, 2)));
    assert_eq!(it.add("a", &plain(1)), Ok((1, 1)));
    assert_eq!(it.add("a", &and(plain(1), "version", 3)), Ok((3, 3)));
    for _ in 0..2 {
        assert_eq!(it.add("a", &and(plain(2), "version", -1)), Ok((4, 4)));
    }
}

#[test]
fn a_subjects_references_to_itself_do_not_block_its_delete() {
    let mut it = Registry::default();
    it.set_level("B", "NONE");
    it.add("B", &avro(wrapper("B", json!("int")))).unwrap();
    let second = referring(avro(wrapper("C", json!("B"))), &[("B", 1)]);
    it.add("B", &second).unwrap();
    let mut nameless = second;
    nameless["references"][0]["name"].take();
    assert_eq!(it.add("other", &nameless), Err(42201));
    assert_eq!(it.ask("DELETE /subjects/B/versions/1"), 42206);
    assert_eq!(it.ask("DELETE /subjects/B"), json!([1, 2]));
    assert_eq!(it.ask("DELETE /subjects/B?permanent=true"), json!([1, 2]));
}

#[test]
fn a_subjects_config_outranks_the_global_one_key_by_key() {
    let mut it = Registry::default();
    it.with(
        "PUT /config",
        &json!({"normalize": true, "compatibility": "NONE"}),
    );
    it.set_level("a", "FULL");
    it.with("PUT /config/b", &json!({"normalize": false}));
    assert_eq!(
        it.ask("GET /config/a"),
        json!({"compatibilityLevel": "FULL", "normalize": true})
    );
    assert_eq!(it.subjects.compatibility("b", Level::Forward), Level::None);
    assert_eq!(it.subjects.compatibility("c", Level::Forward), Level::None);
}

#[test]
fn references_form_diamonds_and_block_deletes() {
    let mut it = Registry::default();
    let base = wrapper("B", json!("int"));
    it.add("B", &avro(base.clone())).unwrap();
    let side = |name| referring(avro(wrapper(name, json!("B"))), &[("B", -1)]);
    it.add("R", &side("R")).unwrap();
    it.add("L", &side("L")).unwrap();
    let top = referring(avro(json!(["L", "R"])), &[("L", 1), ("R", 1)]);
    it.add("T", &top).unwrap();
    assert_eq!(
        it.ask("GET /subjects/L/versions/1")["references"],
        json!([{"name": "B", "subject": "B", "version": 1}])
    );
    assert_eq!(it.post("L", &avro(wrapper("L", base))), Ok((1, 3)));
    assert_eq!(
        it.ask("GET /subjects/B/versions/1/referencedby"),
        json!([2, 3])
    );
    assert_eq!(it.ask("DELETE /subjects/L"), 42206);
    assert_eq!(it.ask("DELETE /subjects/T"), json!([1]));
    assert_eq!(it.ask("DELETE /subjects/L"), json!([1]));
    assert_eq!(it.ask("DELETE /subjects/L?permanent=true"), 42206);
    assert_eq!(it.add("T", &top), Err(42201));
}

#[test]
fn each_level_compares_its_versions_in_its_directions() {
    let unions = [
        json!(["int", "string"]),
        json!(["string"]),
        json!(["string", "null"]),
        json!(["int"]),
        json!(["int", "string", "null"]),
    ]
    .map(avro);
    for (level, wanted) in [
        ("NONE", "1111"),
        ("BACKWARD", "1010"),
        ("BACKWARD_TRANSITIVE", "0010"),
        ("FORWARD", "0001"),
        ("FORWARD_TRANSITIVE", "0000"),
        ("FULL", "0000"),
        ("full_transitive", "0000"),
    ] {
        let verdicts = [(0, 2), (0, 3), (1, 4), (1, 3)].map(|(first, new)| {
            let mut it = Registry::default();
            it.store("a", 1, 1, unions[first].clone());
            it.store("a", 2, 2, unions[1 - first].clone());
            it.set_level("", level);
            let verdict = it.with("POST /compatibility/subjects/a/versions", &unions[new]);
            let passes = it.add("a", &unions[new]) != Err(40901);
            assert_eq!(verdict, json!({"is_compatible": passes}));
            if passes { "1" } else { "0" }
        });
        assert_eq!(verdicts.concat(), wanted, "{level}");
    }
    let (mut it, line) = (
        Registry::default(),
        "POST /compatibility/subjects/a/versions",
    );
    assert_eq!(
        it.with(&format!("{line}/latest"), &plain(1))["is_compatible"],
        true
    );
    assert_eq!(it.with(&format!("{line}/1"), &plain(1)), 40402);
}

#[test]
fn config_merges_and_normalizes() {
    let (mut it, on) = (Registry::default(), json!({"normalize": true}));
    assert_eq!(it.with("PUT /config", &on), on);
    it.set_level("", "NONE");
    let body = json!({"schemaType": "JSON", "schema": r#"{"b":1,"a":2}"#});
    it.add("a", &body).unwrap();
    let first = it.subjects.versions("a").next().unwrap();
    assert_eq!(first.content.schema, r#"{"a":2,"b":1}"#);
    assert_eq!(
        it.ask("DELETE /config"),
        and(on, "compatibilityLevel", "NONE")
    );
    assert_eq!(it.post("a", &body), Err(40403));
    assert_eq!(it.post("a?normalize=true", &body), Ok((1, 1)));
}

#[test]
fn modes_restrict_changes() {
    let mut it = Registry::default();
    it.add("a", &plain(1)).unwrap();
    it.set_mode("", "READONLY");
    assert_eq!(it.add("a", &plain(1)), Ok((1, 1)));
    for line in [
        "POST /subjects/a/versions",
        "DELETE /subjects/a",
        "PUT /config/a",
        "PUT /mode",
    ] {
        assert_eq!(it.with(line, &and(plain(2), "mode", "IMPORT")), 42205);
    }
    it.set_mode("a", "READWRITE");
    assert_eq!(it.add("a", &imported(plain(2), 2, 9)), Err(42205));
    it.ask("DELETE /subjects/a");
    it.set_mode("a", "IMPORT");
    assert_eq!(it.ask("GET /schemas/ids/1"), 40403);
    assert_eq!(it.add("a", &imported(plain(2), 7, 9)), Ok((7, 9)));
    for body in [
        plain(3),
        imported(plain(3), 8, 9),
        imported(plain(3), 7, 10),
    ] {
        assert_eq!(it.add("a", &body), Err(42205));
    }
    it.set_mode("", "READONLY_OVERRIDE");
    assert_eq!(it.ask("DELETE /subjects/a"), 42205);
}

#[test]
fn only_what_cannot_change_is_answered_from_memory() {
    let mut it = Registry::default();
    it.add("a", &plain(1)).unwrap();
    for (end, is_known, is_cheap) in [
        ("1?subject=b&format=", true, true),
        ("1/schema", true, true),
        ("1?format=resolved", true, false),
        ("1?fetchMaxId=False", true, true),
        ("1/versions", false, false),
        ("2", false, false),
    ] {
        let line = format!("GET /schemas/ids/{end}");
        let (call, answer) = (call(&line, &json!({})).unwrap(), it.send(&line, &json!({})));
        assert_eq!(
            call.freshness(&it.subjects) == Freshness::Timeless,
            is_known
        );
        assert_eq!(
            call.answer_at_once(&it.subjects, &it.context),
            answer.ok().filter(|_| is_cheap)
        );
    }
}

#[test]
fn spellings_that_0_1_17_kept_apart_keep_their_versions() {
    let mut it = Registry::default();
    let options = [".doc = 'a'", " = {doc: 'a'}"];
    let bodies = options.map(|option| {
        let text = format!("message M {{ option (confluent.message_meta){option}; }}");
        json!({"schemaType": "PROTOBUF", "schema": text})
    });
    for (number, body) in (1..).zip(&bodies) {
        it.store("a", number, number, body.clone());
    }
    for (number, body) in (1..).zip(&bodies) {
        for path in ["a?normalize=true", "a/versions?normalize=true"] {
            assert_eq!(it.post(path, body), Ok((number, number)));
        }
    }
}

#[test]
fn records_round_trip_with_a_prefix_or_a_header() {
    let mut it = Registry::default();
    let text = "syntax = \"proto3\"; message M {} message N { int32 a = 1; }";
    it.add("a", &json!({"schemaType": "PROTOBUF", "schema": text}))
        .unwrap();
    let encoder = Encoder::new(&it.subjects, "a", None, Some("N")).unwrap();
    let data = encoder.encode(r#"{"a":7}"#).unwrap();
    assert_eq!(data, [0, 0, 0, 0, 1, 2, 2, 8, 7]);
    let header = [
        &[1][..],
        it.subjects.owner(1).unwrap().guid.as_bytes(),
        &[2, 2],
    ]
    .concat();
    let mut decoder = Decoder::new(it.subjects);
    for (data, header) in [(&data[..], None), (&data[7..], Some(&header[..]))] {
        assert_eq!(
            decoder.decode(data, header, 1000).unwrap().unwrap().json,
            r#"{"a":7}"#
        );
    }
    for (data, is_unknown) in [(&data[..8], false), (&[0; 5][..], true)] {
        assert_eq!(
            decoder
                .decode(data, None, 1000)
                .unwrap()
                .unwrap_err()
                .is_unknown_schema,
            is_unknown
        );
    }
    assert!(!Decoder::is_framed(&[0; 4], Some(&[1])));
}

#[test]
fn registering_again_removes_the_soft_deleted_version_unless_it_is_referenced() {
    let mut it = Registry::default();
    (1..=3).for_each(|number| it.store("a", number, number, plain(number)));
    it.add("b", &referring(avro(json!("int")), &[("a", 2)]))
        .unwrap();
    assert_eq!(it.ask("DELETE /subjects/b"), json!([1]));
    assert_eq!(it.ask("DELETE /subjects/a"), json!([1, 2, 3]));
    assert_eq!(it.add("a", &plain(1)), Ok((4, 1)));
    assert_eq!(it.add("a", &plain(2)), Ok((5, 2)));
    assert_eq!(
        it.ask("GET /subjects/a/versions?deleted=true"),
        json!([2, 3, 4, 5])
    );
}

#[test]
fn a_references_version_may_be_quoted_but_not_missing() {
    let mut it = Registry::default();
    it.add("a", &plain(1)).unwrap();
    for (version, wanted) in [
        (json!("1"), Ok((1, 2))),
        (json!(null), Err(42201)),
        (json!("x"), Err(400)),
    ] {
        let references = json!([{"name": "R", "subject": "a", "version": version}]);
        assert_eq!(
            it.add("b", &and(avro(json!(["R"])), "references", references)),
            wanted
        );
    }
}

#[test]
fn the_default_level_applies_until_one_is_set_and_after_null_clears_that() {
    let mut it = Registry::default();
    it.context.default_level = Level::Full;
    it.add("a", &avro(json!("int"))).unwrap();
    let check = "POST /compatibility/subjects/a/versions";
    for (config, passes) in [
        (json!({}), false),
        (json!({"compatibility": "backward"}), true),
        (json!({"normalize": null}), true),
        (json!({"compatibility": null}), false),
    ] {
        it.send("PUT /config/a", &config).unwrap();
        assert_eq!(
            it.with(check, &avro(json!("long")))["is_compatible"],
            passes,
            "{config}"
        );
    }
    assert_eq!(it.ask("GET /config")["compatibilityLevel"], "FULL");
}

#[test]
fn the_lenient_policy_lets_an_open_object_gain_a_property() {
    let mut it = Registry::default();
    let object = |properties| {
        let schema = json!({"type": "object", "properties": properties});
        and(avro(schema), "schemaType", "JSON")
    };
    it.add("a", &object(json!({}))).unwrap();
    for (policy, outcome) in [("STRICT", Err(40901)), ("lenient", Ok((2, 2)))] {
        let config = json!({"compatibilityPolicy": policy});
        assert_eq!(it.with("PUT /config", &config), config);
        assert_eq!(
            it.add("a", &object(json!({"x": {"type": "string"}}))),
            outcome
        );
    }
    assert_eq!(
        it.with("PUT /config", &json!({"compatibilityPolicy": "x"})),
        42203
    );
}

#[test]
fn modes_are_removed_by_null_and_recursively() {
    let mut it = Registry::default();
    it.set_mode("a", "READONLY");
    it.set_mode("b", "READONLY");
    it.send("PUT /mode/a", &json!({"mode": null})).unwrap();
    it.ask("DELETE /mode");
    assert_eq!(
        ["a", "b"].map(|name| it.subjects.mode(name)),
        [Mode::ReadWrite, Mode::ReadOnly]
    );
    it.ask("DELETE /mode?recursive=true");
    assert_eq!(it.ask("GET /mode/b"), 40409);
}

#[test]
fn a_read_by_id_names_the_wanted_subject_and_the_highest_id() {
    let mut it = Registry::default();
    for (subject, doc) in [("a", 1), ("b", 2), ("b", 1)] {
        it.add(subject, &plain(doc)).unwrap();
    }
    let answer = it.ask("GET /schemas/ids/1?subject=b&fetchMaxId=true");
    assert!(answer["subject"] == "b" && answer["version"] == 2 && answer["maxId"] == 2);
    assert_eq!(it.ask("GET /schemas/ids/1?subject=c")["subject"], "a");
}

#[test]
fn a_subject_inherits_each_key_that_it_does_not_set() {
    let mut it = Registry::default();
    it.send("PUT /config", &json!({"compatibility": "FULL"}))
        .unwrap();
    it.add("a", &avro(json!("int"))).unwrap();
    it.send("PUT /config/a", &json!({"normalize": true}))
        .unwrap();
    let check = it.with(
        "POST /compatibility/subjects/a/versions",
        &avro(json!("long")),
    );
    assert_eq!(check["is_compatible"], false);
    assert_eq!(
        it.ask("GET /config/a"),
        json!({"normalize": true, "compatibilityLevel": "FULL"})
    );
}
