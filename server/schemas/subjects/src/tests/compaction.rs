//! Random calls keep the API's invariants, and no compaction of their records changes an answer.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::state::Visibility;
use crate::topic::Entry;

const NAMES: [&str; 2] = ["a", "b"];

/// What another registry may have left in the topic.
fn inherit(it: &mut Registry, name: &str, kind: u8, id: i32) {
    let delete = topic::record(name, Entry::Delete, r#""version":3"#);
    let value = and(avro(json!({"type": "int", "n": id})), "id", id);
    let redpanda =
        |keytype, seq| json!({"keytype": keytype, "subject": name, "version": 2, "seq": seq});
    match kind {
        0 => it.append([delete]),
        1 | 2 => {
            it.store(name, 3, id, value);
            it.append([delete]);
            it.append((kind == 2).then(|| topic::record(name, Entry::Clear, "")));
        }
        3 => it.append([
            pair(redpanda("SCHEMA", 1), value.clone()),
            pair(redpanda("DELETE_SUBJECT", 2), json!({"version": 2})),
            pair(redpanda("SCHEMA", 3), value),
            pair(redpanda("CONFIG", 4), json!({"compatibilityLevel": "FULL"})),
            pair(redpanda("CONFIG", 5), json!({"compatibilityLevel": "NONE"})),
        ]),
        _ => {}
    }
}

fn step(it: &mut Registry, (kind, subject, number, other): (u8, usize, i32, i32)) {
    let (name, flag) = (NAMES[subject], other % 2 == 0);
    let scope = if other < 3 { "" } else { name };
    let mut body = avro(json!({"type": "int", "x": other}));
    if kind == 0 {
        body = referring(body, &[(NAMES[1 - subject], -1)]);
    }
    let is_import = it.subjects.mode(name) == Mode::Import;
    if is_import {
        body = imported(body, number, other + number);
    }
    let (line, body) = match kind {
        0..=4 => (format!("POST /subjects/{name}/versions"), body),
        5..=7 => (
            format!("DELETE /subjects/{name}?permanent={}", kind == 7),
            body,
        ),
        8..=10 => (
            format!("DELETE /subjects/{name}/versions/{number}?permanent={flag}"),
            body,
        ),
        11 => (
            format!("PUT /mode/{scope}?force={flag}"),
            json!({"mode": "IMPORT"}),
        ),
        12 => (format!("PUT /config/{scope}"), json!({"normalize": flag})),
        13 => (format!("DELETE /mode/{scope}"), body),
        _ => (format!("DELETE /config/{scope}"), body),
    };
    let before = it.subjects.clone();
    let answer = it.with(&line, &body);
    if let Some(id) = answer["id"].as_i64().map(|id| id as i32) {
        match before.owner(id) {
            Some(owner) => assert_eq!(answer["guid"], owner.guid.to_string()),
            None => assert!(is_import || id == before.highest_id + 1),
        }
        let length = it.log.len();
        assert_eq!((it.with(&line, &body), it.log.len()), (answer, length));
    }
    assert!(it.subjects.highest_id >= before.highest_id);
    for old in before.in_scope(&GLOBAL.into()).filter(|it| !it.is_deleted) {
        let new = it
            .subjects
            .find(&old.subject, Some(old.number), Visibility::All)
            .unwrap();
        assert_eq!((new.id, new.guid), (old.id, old.guid));
    }
    for version in it.subjects.in_scope(&GLOBAL.into()) {
        for to in &version.content.references {
            assert!(
                it.subjects
                    .find(&to.subject, Some(to.version), Visibility::All)
                    .is_ok_and(|target| version.is_deleted || !target.is_deleted)
            );
        }
    }
}

/// Cleans the records before `end` by the keys before `mapped`.
fn compact(log: &[Record], end: usize, mapped: usize, keeps_tombstones: bool) -> Registry {
    let mut it = Registry::default();
    for (offset, record) in log.iter().enumerate() {
        let is_last = || log[offset + 1..mapped].iter().all(|it| it.0 != record.0);
        if offset >= end || (is_last() && (keeps_tombstones || record.1.is_some())) {
            it.append([record.clone()]);
        }
    }
    it
}

fn answers(it: &mut Registry) -> Vec<Value> {
    let mut all = vec![
        it.subjects.highest_id.into(),
        it.subjects.bytes().into(),
        it.ask("GET /schemas?deleted=true"),
    ];
    for scope in ["", "a", "b"] {
        all.extend(["config", "mode"].map(|route| it.ask(&format!("GET /{route}/{scope}"))));
    }
    all.extend((1..8).map(|id| it.ask(&format!("GET /schemas/ids/{id}"))));
    all
}

#[test]
fn replacing_a_delete_record_brings_back_no_deleted_or_cleared_version() {
    for kind in [1, 2] {
        let mut it = Registry::default();
        inherit(&mut it, "a", kind, 9);
        it.set_mode("a?force=true", "IMPORT");
        it.add("a", &imported(plain(1), 1, 1)).unwrap();
        assert_eq!(it.ask("DELETE /subjects/a"), json!([1]));
        let end = it.log.len();
        assert_eq!(
            answers(&mut compact(&it.log, end, end, false)),
            answers(&mut it)
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]
    #[test]
    fn compaction_changes_no_answer(
        inherited in [0..5_u8, 0..5_u8],
        steps in prop::collection::vec((0..15_u8, 0..2_usize, 1..4, 1..7), 1..40),
        cleanings in any::<[(usize, usize, bool); 3]>(),
    ) {
        let mut it = Registry::default();
        inherit(&mut it, "a", inherited[0], 1);
        inherit(&mut it, "b", inherited[1], 2);
        for (index, next) in steps.into_iter().enumerate() {
            step(&mut it, next);
            if index % 13 == 12 {
                // Carry on as a broker that has restarted after a compaction.
                let (wanted, end) = (answers(&mut it), it.log.len());
                it = compact(&it.log, end, end, cleanings[0].2);
                prop_assert_eq!(answers(&mut it), wanted);
            }
        }
        it.append([(br#"{"keytype":"NOOP","magic":0}"#.into(), None)]);
        let (wanted, length) = (answers(&mut it), it.log.len());
        for (one, other, keeps) in cleanings.into_iter().chain([(length, length, false)]) {
            let (one, other) = (one % (length + 1), other % (length + 1));
            let mut cleaned = compact(&it.log, one.min(other), one.max(other), keeps);
            prop_assert_eq!(&answers(&mut cleaned), &wanted);
        }
    }
}
