//! The verdicts are those of `protoc` 35.

use super::*;

const IMPORTS: [Import<'static>; 4] = [
    ("c.proto", "message C {} enum Closed { ONE = 1; }"),
    ("b.proto", "import public 'c.proto';"),
    ("a.proto", "import public 'b.proto';"),
    ("private.proto", "import 'c.proto';"),
];

fn check(row: &str) -> Result<()> {
    let text = row.replace("P3", "syntax = 'proto3';").replace(
        "OPTION",
        "import 'google/protobuf/descriptor.proto'; message O { repeated O list = 1; } \
             extend google.protobuf.FileOptions { optional O o = 5000; optional float f = 5001; }",
    );
    // The API accepts every row.
    Schema::parse(&text, &IMPORTS, Origin::New).expect(row);
    crate::check_as_protoc(&text, &IMPORTS)
}

#[test]
fn what_protoc_refuses_is_refused() {
    for row in include_str!("refused.txt").lines() {
        let (text, cause) = row.split_once(" | ").unwrap();
        let error = check(text).expect_err(text).to_string();
        assert!(error.contains(cause), "{text}: {error}");
    }
    let error = check("P3 message M {\n int32 a = 1;\n int32 b = 1; }").unwrap_err();
    assert!(error.to_string().contains("line 3"), "{error}");
}

#[test]
fn what_protoc_accepts_is_accepted() {
    for row in include_str!("accepted.txt").lines() {
        check(row).expect(row);
    }
}

#[test]
fn the_files_that_serializers_know_can_be_imported() {
    let text = "P3 import 'google/type/datetime.proto'; import 'google/type/calendar_period.proto';
        import 'confluent/meta.proto'; import 'confluent/type/decimal.proto';
        message M { google.type.TimeZone a = 1; google.type.CalendarPeriod b = 2;
        confluent.type.Decimal c = 3 [(confluent.field_meta) = {params: [{key: 'scale', value: '2'}]}]; }";
    check(text).unwrap();
    check(&text.replace("datetime", "date")).unwrap_err();
}
