//! A request finds what this release, release 0.1.17 or Confluent's registry stored for the same file.

use super::*;

/// A sorted file, apart from the options of its one field.
fn order(options: &str) -> String {
    format!(
        "syntax = 'proto3'; package shop; message Order {{ string item = 1 [{options}]; }}
        message Limits {{ double least = 1; int32 most = 2; repeated string among = 3;
            .shop.Limits each = 4; repeated .shop.Limits any = 5; }}
        extend .google.protobuf.FieldOptions {{ bool secret = 50001; .shop.Limits limits = 50002;
            repeated .shop.Limits rules = 50003; }}"
    )
}

fn finds(sent: &str, normalize: bool, stored: &str) -> bool {
    let (sent, stored) = (parse(sent), parse(stored));
    let mut wanted = sent.stored_as(normalize, usize::MAX).unwrap();
    wanted.push(sent.text(normalize, usize::MAX).unwrap());
    let mut known = stored.found_by(usize::MAX).unwrap();
    known.push(stored.written());
    wanted.iter().any(|text| known.contains(text))
}

/// Options as people write them and as a serializer does. 0.1.17 stored both as they are.
const SPELLINGS: [[&str; 2]; 8] = [
    ["(secret) = true", "(shop.secret) = true"],
    ["(.shop.secret) = true", "(shop.secret) = true"],
    [
        "(limits).least = 1.0, (shop.limits).most = 9",
        "(shop.limits) = {least: 1, most: 9}",
    ],
    [
        "(limits).among = 'b', (limits).among = 'a'",
        "(shop.limits) = {among: ['b', 'a']}",
    ],
    [
        "(limits).each.least = 1e-7, (limits).each.most = 2",
        "(shop.limits) = {each: {least: 0.0000001, most: 2}}",
    ],
    [
        "(limits) = {among: [], most: 1}",
        "(shop.limits) = {most: 1}",
    ],
    [
        "(rules) = {most: 2}, (rules) = {most: 1}",
        "(shop.rules) = {most: 2}, (shop.rules) = {most: 1}",
    ],
    [
        "(confluent.field_meta).tags = 'a'",
        "(confluent.field_meta) = {tags: 'a'}",
    ],
];

#[test]
fn normalising_gives_options_the_spelling_of_a_serializer() {
    for [by_hand, by_serializer] in SPELLINGS.map(|pair| pair.map(|it| parse(&order(it)))) {
        let expected = by_serializer.written();
        assert_eq!(by_hand.normalized(), expected);
        assert_eq!(by_serializer.normalized(), expected);
        assert_eq!(parse(&by_hand.in_base64()).normalized(), expected);
    }
}

#[test]
fn what_0_1_17_normalised_is_found_by_each_spelling() {
    for [stored, by_serializer] in SPELLINGS.map(|pair| pair.map(order)) {
        assert!(finds(&stored, false, &stored), "{stored}");
        for sent in [&stored, &by_serializer, &parse(&stored).in_base64()] {
            assert!(finds(sent, true, &stored), "{stored}");
        }
    }
}

#[test]
fn what_confluent_normalised_is_found() {
    for [sent, stored] in [
        [r"(limits).among = '\xe4'", "(shop.limits) = {among: 'ä'}"],
        ["(limits).(a.more) = 1", "(shop.limits) = {a.more: 1}"],
        ["(limits).least = 0.12345", "(shop.limits) = {least: 0.123}"],
        [
            "(limits).each.most = 2, (limits).each.least = 1",
            "(shop.limits) = {each: [{most: 2}, {least: 1}]}",
        ],
        [
            "(other).b = 1, (other).a = [2]",
            "(other).b = 1, (other).a = [2]",
        ],
    ] {
        assert!(finds(&order(sent), true, &order(stored)), "{sent}");
    }
}

#[test]
fn different_options_are_different_schemas() {
    for [sent, stored] in [
        ["(limits).least = 0.0001", "(limits).least = 0.0002"],
        [
            "(limits) = {any: [{least: 1}, {most: 2}]}",
            "(limits) = {any: {least: 1, most: 2}}",
        ],
        ["(secret) = true, deprecated = true", "deprecated = true"],
    ] {
        let stored = parse(&order(stored)).normalized();
        assert!(!finds(&order(sent), true, &stored), "{sent}");
    }
    let unsorted = "message M { optional bool b = 2; optional bool a = 1; }";
    assert!(!finds(unsorted, true, unsorted));
}

#[test]
fn a_descriptor_finds_what_confluent_kept_of_it() {
    let meta = |entry| order(&format!("(confluent.field_meta) = {{params: [{entry}]}}"));
    let file_options = "option java_multiple_files = true; option optimize_for = SPEED;";
    for [source, stored] in [
        [
            &*order("(secret) = true, lazy = false, deprecated = true"),
            &order("deprecated = true"),
        ],
        [
            &meta("{key: 'scale', value: '2'}"),
            &meta("{value: '2', key: 'scale'}"),
        ],
        [file_options, file_options],
        [
            "message M { optional group G = 1 {} }",
            "message M { optional .M.G g = 1; message G {} }",
        ],
        [
            "message M { map<bool, bool> m = 1 [(undeclared) = 1]; }",
            "message M { repeated .M.MEntry m = 1; message MEntry { option map_entry = true;
            optional bool key = 1 [json_name = 'key']; optional bool value = 2 [json_name = 'value']; } }",
        ],
    ] {
        let sent = parse(source).in_base64();
        assert!(finds(&sent, false, stored), "{source}");
        assert!(finds(&sent, true, &parse(stored).normalized()), "{source}");
    }
}

#[test]
fn a_file_is_found_without_its_weak_imports() {
    let stored = "import public 'google/protobuf/any.proto'; message M {}";
    let source = format!("import weak 'google/protobuf/empty.proto'; {stored}");
    for sent in [&source, &parse(&source).in_base64()] {
        for normalize in [false, true] {
            assert!(finds(sent, normalize, stored), "{sent}");
            assert!(finds(sent, normalize, &source), "{sent}");
        }
    }
}
