use super::*;

#[test]
fn references_take_part_in_compatibility_and_records() {
    let schema = |leaf: &str| {
        let file = |it: usize| {
            let kind = if it == 0 {
                leaf.to_owned()
            } else {
                format!("M{}", it - 1)
            };
            let text = format!("import public '0'; message M{it} {{ optional {kind} a = 1; }}");
            (it.to_string(), text)
        };
        let files = Vec::from_iter((0..200).map(file));
        let imports = Vec::from_iter(files.iter().map(|it| (&*it.0, &*it.1)));
        Schema::parse(&file(200).1, &imports, Origin::New).unwrap()
    };
    let old = schema("int32");
    assert!(reasons(&schema("int64"), &old).is_empty());
    let expected = "the field M0.a (1) changes from optional int32 to optional string";
    assert_eq!(reasons(&schema("string"), &old), [expected]);
    assert_eq!(decode(&old, &[10, 0]).unwrap(), r#"{"a":{}}"#);
    assert!(
        old.encode("{}", Some("M0"))
            .unwrap_err()
            .to_string()
            .contains("another file")
    );
}

#[test]
fn the_nested_messages_of_a_used_reference_are_compared() {
    let schema = |nested: &str| {
        let import = format!("message D {{ {nested} }}");
        let text = "import 'd'; message M { optional D d = 1; }";
        Schema::parse(text, &[("d", &import)], Origin::New).unwrap()
    };
    let old = schema("message I { optional int32 a = 1; }");
    let changed = reasons(&schema("message I { optional string a = 1; }"), &old);
    assert!(changed[0].contains("D.I.a (1) changes"), "{changed:?}");
    assert_eq!(reasons(&schema(""), &old), ["the message D.I is removed"]);
    assert!(reasons(&old, &schema("")).is_empty());
}

#[test]
fn compatibility_rules() {
    // The old and the new body of a message, and whether the change is backward or forward safe.
    for case in [
        "int32 a = 1; | bool b = 1; string c = 2; | BF",
        "int32 a = 1; | E a = 1; enum E { A = 0; } | BF",
        "int32 a = 1; | repeated int32 a = 1; | BF",
        "optional int32 a = 1; | repeated int32 a = 1; | ",
        "optional bytes a = 1; | repeated string a = 1; | BF",
        "optional M a = 1; | repeated M a = 1; | BF",
        "optional int32 a = 1; | required int32 a = 1; | ",
        " | required int32 a = 1; | ",
        "oneof o { int32 a = 1; } | required int32 a = 1; | F",
        " | message In {} | B",
        "M a = 1; | bytes a = 1; | ",
        "M a = 1; | google.type.Date a = 1; | ",
        "map<string, int32> a = 1; | map<string, int64> b = 1; | BF",
        "map<string, int32> a = 1; | map<int32, int32> a = 1; | ",
        "map<string, M> a = 1; | repeated M a = 1; | ",
        "map<string, M> a = 1; |  | BF",
        "oneof o { M a = 1; } | oneof o { M a = 1; M b = 2; } | B",
        "oneof o { M a = 1; M b = 2; } | oneof p { M a = 1; M b = 2; } | BF",
        "M a = 1; | oneof o { M a = 1; } | BF",
        "M a = 1; M b = 2; | oneof o { M a = 1; M b = 2; } | F",
        "M a = 1; oneof o { M b = 2; } | oneof o { M a = 1; M b = 2; } | ",
    ] {
        let parts = Vec::from_iter(case.split(" | "));
        let parse = if case.contains("required") {
            parse
        } else {
            proto3
        };
        let [old, new] = [0, 1].map(|it| parse(&format!("message M {{ {} }}", parts[it])));
        let found = [reasons(&new, &old), reasons(&old, &new)].map(|it| it.is_empty());
        assert_eq!(found, ['B', 'F'].map(|it| parts[2].contains(it)), "{case}");
    }
    assert!(reasons(&proto3("package a;"), &proto3("package b;"))[0].contains("package"));
}

const GROUPS: [&str; 7] = [
    "int32 int64 uint32 uint64 bool",
    "sint32 sint64",
    "fixed32 sfixed32",
    "fixed64 sfixed64",
    "string bytes",
    "float",
    "double",
];

fn scalar() -> impl Strategy<Value = (usize, &'static str)> {
    let group = |index: usize| GROUPS[index].split(' ').map(move |it| (index, it));
    prop::sample::select(Vec::from_iter((0..GROUPS.len()).flat_map(group)))
}

proptest! {
    #![proptest_config(seeded(48))]

    #[test]
    fn each_type_that_leaves_its_group_is_reported(types in prop::array::uniform9([scalar(), scalar()])) {
        let [old, new] = [0, 1].map(|side| {
            let fields = (1..).zip(types).map(|(n, it)| format!("{} f{n} = {n};", it[side].1));
            proto3(&format!("message M {{ {} }}", String::from_iter(fields)))
        });
        let changed = types.iter().filter(|[old, new]| old.0 != new.0).count();
        prop_assert_eq!(reasons(&new, &old).len(), changed);
    }
}
