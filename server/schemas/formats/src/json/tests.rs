use super::*;

#[test]
fn order_and_digits_are_kept() {
    let text = "/* licence */ { \"b\": [1.50, -12345678901234567890123e999/**/], // remark\r\n \"a\": \"\\u00e4\\n\" }";
    let printed = r#"{"b":[1.50,-12345678901234567890123e999],"a":"ä\n"}"#;
    assert_eq!(Json::parse(text).unwrap().to_string(), printed);
}

#[test]
fn only_escapes_are_upper_case() {
    assert_eq!(
        Quoted("\u{1f}a\\u001f\n").to_string(),
        r#""\u001Fa\\u001f\n""#
    );
}

#[test]
fn nesting_is_limited() {
    let nested = |depth| Json::parse(&format!("{}1{}", "[".repeat(depth), "]".repeat(depth)));
    assert!(nested(MAX_DEPTH).is_ok());
    assert_eq!(
        nested(1_000_000).unwrap_err().limit(),
        Some(Limit::Depth(MAX_DEPTH))
    );
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 2000,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..Default::default()
    })]
    #[test]
    fn strings_are_escaped_as_by_serde_json(text in "[\\x00-\\xff]{0,8}") {
        assert!(Quoted(&text).to_string().eq_ignore_ascii_case(&serde_json::to_string(&text).unwrap()));
    }

    #[test]
    fn it_accepts_what_serde_json_accepts(text in r#"(\[|\]|\{|\}|,|:|"a"|"|1|0|-|\.|null| |ä){0,7}"#) {
        let theirs = serde_json::from_str::<serde_json::Value>(&text).ok();
        let ours = Json::parse(&text).ok().map(|it| serde_json::from_str(&it.to_string()).unwrap());
        assert_eq!(ours, theirs);
    }
}
