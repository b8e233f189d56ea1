//! Topics that other registries wrote.

use super::*;

const RECORDS: &str =
    include_str!("../../../../../compat-tests/schema-registry/confluent-topic.tsv");
const SERVED: &str =
    include_str!("../../../../../compat-tests/schema-registry/confluent-serves.jsonl");

fn confluents_records() -> impl Iterator<Item = Record> {
    let pairs = RECORDS.lines().map(|it| it.split_once('\t').unwrap());
    pairs.map(|(key, value)| (key.into(), (value != "null").then(|| value.into())))
}

#[test]
fn confluents_topic_is_served_alike() {
    let mut it = Registry::default();
    it.append(confluents_records());
    let wanted = format!("[{}]", Vec::from_iter(SERVED.lines()).join(","));
    // The program that saved the answers escaped this letter.
    let wanted = wanted.replace("\\u00e4", "ä");
    assert_eq!(
        it.send("GET /schemas?deleted=true", &json!({})).unwrap(),
        wanted
    );
}

#[test]
fn the_same_calls_write_confluents_bytes() {
    let mut it = Registry::default();
    for record in confluents_records() {
        let key = crate::json::parse(&record.0).unwrap();
        let mut body = crate::json::parse(record.1.as_deref().unwrap_or(b"{}")).unwrap();
        let name = key["subject"].as_str().unwrap_or("").replace('/', "%2F");
        let line = match key["keytype"].as_str().filter(|_| record.1.is_some()) {
            Some("SCHEMA") if body["deleted"] == true => {
                format!("DELETE /subjects/{name}/versions/{}", key["version"])
            }
            Some("SCHEMA") => format!("POST /subjects/{name}/versions"),
            Some("DELETE_SUBJECT") => format!("DELETE /subjects/{name}"),
            Some("CONFIG") => format!("PUT /config/{name}"),
            Some("MODE") => format!("PUT /mode/{name}?force=true"),
            _ => {
                it.append([record]);
                continue;
            }
        };
        body["compatibility"] = body["compatibilityLevel"].take();
        if it.subjects.mode(&name) != Mode::Import {
            body = imported(body, 0, -1);
        }
        it.send(&line, &body).unwrap();
        assert!(it.log.last() == Some(&record), "{line} {body}");
    }
    it.set_level("ä😀", "NONE");
    let key = r#"{"keytype":"CONFIG","subject":"ä\uD83D\uDE00","magic":0}"#;
    assert_eq!(it.log.last().unwrap().0, key.as_bytes());
}

#[test]
fn another_spelling_is_found_and_keeps_its_id() {
    let mut it = Registry::default();
    let (theirs, ours) = (avro(json!({"type": "int"})), avro(json!("int")));
    it.store("a", 1, 5, theirs.clone());
    it.store("a", 2, 6, json!({"schema": "invalid"}));
    assert_eq!(it.post("a", &ours), Ok((1, 5)));
    assert_eq!(it.add("b", &theirs), Ok((1, 5)));
    it.ask("DELETE /subjects/a");
    assert_eq!(it.add("a", &ours), Ok((3, 5)));
    let second = it.subjects.versions("a").nth(1).unwrap();
    assert_eq!(second.content.schema, theirs["schema"]);
}

#[test]
fn unknown_fields_survive_our_rewrites() {
    let (mut it, rules) = (Registry::default(), json!({"domainRules": [{"name": "r"}]}));
    it.store(
        "a",
        1,
        1,
        json!({"schemaType": "XML", "schema": "<a/>", "ruleSet": rules, "x": 1}),
    );
    it.append([pair(
        json!({"keytype": "CONFIG", "subject": null}),
        json!({"alias": "b"}),
    )]);
    it.set_level("", "NONE");
    assert_eq!(it.ask("GET /config")["alias"], "b");
    assert_eq!(
        it.with("POST /subjects/a/versions", &plain(1))["ruleSet"],
        rules
    );
    assert_eq!(it.ask("DELETE /subjects/a/versions/1"), 1);
    assert_eq!(it.subjects.owner(1).unwrap().unknown, r#""x":1,"#);
    let served = it.ask("GET /schemas/ids/1");
    assert!(served["schemaType"] == "XML" && served["ruleSet"] == rules);
}

#[test]
fn unreadable_records_change_nothing_and_an_empty_value_removes() {
    let mut it = Registry::default();
    it.add("a", &plain(1)).unwrap();
    let ((key, value), bytes) = (it.log[0].clone(), it.subjects.bytes());
    let in_context = br#"{"keytype":"SCHEMA","subject":":.c:a","version":1}"#;
    for key in [&b"x"[..], b"{}", in_context] {
        assert!(it.subjects.replay(key, value.as_deref()).is_err());
    }
    for value in ["x", "[]", r#"{"id":1}"#] {
        assert!(it.subjects.replay(&key, Some(value.as_bytes())).is_err());
    }
    assert_eq!(it.subjects.bytes(), bytes);
    it.append([(key, Some(Vec::new()))]);
    assert_eq!((it.subjects.bytes(), it.subjects.subjects.size()), (0, 0));
}

#[test]
fn another_order_of_keys_keeps_its_id_in_a_new_subject_but_another_order_of_branches_does_not() {
    let mut it = Registry::default();
    it.store(
        "a",
        1,
        5,
        json!({"schema": r#"{ "items": ["int", "null"], "type": "array" }"#}),
    );
    let array = |items| avro(json!({"type": "array", "items": items}));
    assert_eq!(it.add("b", &array(["int", "null"])), Ok((1, 5)));
    assert_eq!(it.add("c", &array(["null", "int"])), Ok((1, 6)));
}

#[test]
fn a_descriptor_finds_the_map_entries_that_confluent_stored() {
    let mut it = Registry::default();
    it.append(confluents_records());
    let body = it.ask("GET /schemas/ids/240?format=serialized");
    assert_eq!(
        it.post(body["subject"].as_str().unwrap(), &body),
        Ok((1, 240))
    );
    let written_out = it.ask("GET /schemas/ids/240");
    let added = it.add("b", &and(body, "version", 0)).unwrap();
    assert_eq!(it.post("b", &written_out), Ok(added));
}

#[test]
fn ids_are_skipped_once_for_each_rebuild_of_the_cluster() {
    let mut it = Registry::default();
    assert_eq!(it.add("a", &plain(1)), Ok((1, 1)));
    it.context.rebuilds = 1;
    assert_eq!(it.add("known", &plain(1)), Ok((1, 1)));
    assert_eq!(it.add("b", &plain(2)), Ok((1, 1_000_002)));
    assert_eq!(it.add("c", &plain(3)), Ok((1, 1_000_003)));
    // Saving the highest id keeps the count.
    it.ask("DELETE /subjects/c");
    it.ask("DELETE /subjects/c?permanent=true");
    assert_eq!(it.add("d", &plain(4)), Ok((1, 1_000_004)));
    it.context.rebuilds = 3;
    assert_eq!(it.add("e", &plain(5)), Ok((1, 3_000_005)));
    // The topic was copied to another cluster, which is then restored.
    it.context.rebuilds = 0;
    assert_eq!(it.add("f", &plain(6)), Ok((1, 3_000_006)));
    it.store("g", 1, i32::MAX - 11, plain(7));
    it.context.rebuilds = 1;
    assert_eq!(it.add("h", &plain(8)), Ok((1, (i32::MAX - 5).into())));
}

#[test]
fn two_restores_of_one_backup_skip_to_different_ids() {
    let ids = [7, u32::MAX].map(|random| {
        let mut it = Registry::default();
        it.context.random = random;
        assert_eq!(it.add("a", &plain(1)), Ok((1, 1)));
        it.context.rebuilds = 1;
        it.add("b", &plain(2))
    });
    assert_eq!(ids, [Ok((1, 1_000_009)), Ok((1, 5_967_297))]);
}
