//! What a decision costs, and what the cache saves.

use super::*;

const REGISTER: &str = "POST /subjects/a/versions";

fn wide(fields: i32, of_type: &str) -> Value {
    let field = |at| json!({"name": format!("f{at}"), "type": ["null", of_type], "default": null});
    let fields = Vec::from_iter((0..fields).map(field));
    avro(json!({"type": "record", "name": "R", "fields": fields}))
}

/// As after a restart: nothing has been parsed.
fn with_history() -> Registry {
    let mut it = Registry::default();
    (1..=50).for_each(|number| it.store("a", number, number, wide(100 + number, "int")));
    it
}

fn suffices(it: &Registry, line: &str, body: &Value, allowance: Allowance) -> bool {
    let decided = call(line, body)
        .unwrap()
        .decide(&it.subjects, &it.context, allowance);
    !matches!(decided, Err(Error::NeedsMoreEffort))
}

fn is_light(it: &Registry, body: &Value) -> bool {
    suffices(it, REGISTER, body, Allowance::new(Effort::Light, 2 << 20))
}

#[test]
fn the_first_change_does_not_parse_the_history() {
    for body in [wide(151, "int"), wide(90, "int"), wide(150, "long")] {
        assert!(is_light(&with_history(), &body));
    }
}

#[test]
fn a_slow_check_is_made_once_whatever_its_verdict() {
    for is_compatible in [true, false] {
        let mut it = with_history();
        it.store(
            "a",
            1,
            1,
            wide(1, if is_compatible { "int" } else { "string" }),
        );
        it.set_level("a", "FULL_TRANSITIVE");
        let body = wide(151, "int");
        assert!(!is_light(&it, &body));
        assert_eq!(it.decide(REGISTER, &body, 1 << 30).is_ok(), is_compatible);
        it.context.cache.shrink();
        it.add("other", &plain(1)).unwrap();
        assert!(is_light(&it, &body));
    }
}

#[test]
fn the_largest_registration_is_repeated_without_parsing() {
    let mut it = Registry::default();
    it.context.cache = Cache::new(0);
    let (line, body) = (
        format!("{REGISTER}?format=resolved"),
        plain("x".repeat(1_000_000)),
    );
    assert!(!suffices(&it, &line, &body, Allowance::for_repeat(0)));
    it.decide(&line, &body, 1 << 30).unwrap();
    assert!(suffices(&it, &line, &body, Allowance::for_repeat(0)));
}

#[test]
fn a_verdict_does_not_outlive_an_indirect_reference_or_a_version() {
    let mut it = Registry::default();
    let written_out = |leaf| avro(wrapper("A", wrapper("B", wrapper("C", json!(leaf)))));
    it.store(
        "B",
        1,
        2,
        referring(avro(wrapper("B", json!("C"))), &[("C", 1)]),
    );
    let body = referring(avro(wrapper("A", json!("B"))), &[("B", 1)]);
    for (stored, referenced) in [("int", "int"), ("int", "string"), ("string", "string")] {
        it.store("a", 1, 1, written_out(stored));
        it.store("C", 1, 3, avro(wrapper("C", json!(referenced))));
        let verdict = it.with("POST /compatibility/subjects/a/versions", &body);
        assert_eq!(verdict["is_compatible"], stored == referenced);
    }
}

#[test]
fn a_text_that_grows_when_it_is_printed_is_bounded() {
    // A type with the name of a keyword is printed with its namespace at each use.
    let mut fields =
        vec![json!({"name": "f", "type": {"type": "fixed", "name": "map", "size": 1}})];
    fields.extend((0..9000).map(|at| json!({"name": format!("f{at}"), "type": "map"})));
    let namespace = "n".repeat(1000);
    let body =
        avro(json!({"type": "record", "name": "R", "namespace": namespace, "fields": fields}));
    let it = Registry::default();
    for (max_bytes, code) in [(20 << 20, Code::StoreFailed), (1 << 30, Code::TooLarge)] {
        let decided = it.decide("POST /subjects/a", &body, max_bytes);
        assert_eq!(decided.err().unwrap().code(), code);
    }
}
