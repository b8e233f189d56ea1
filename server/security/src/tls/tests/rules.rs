use super::assert_says;
use crate::tls::principal::MappingRules;

#[test]
fn the_first_rule_that_matches_the_whole_subject_makes_the_name() {
    let several =
        "RULE:^CN=(.*?),OU=Service.*$/$1/L, RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/U,\n DEFAULT";
    for (rules, subject, expected) in [
        (several, "CN=Jörg,OU=ServiceUsers,O=a", Some("jörg")),
        (several, "CN=al,OU=dev,O=a", Some("AL@DEV")),
        (several, "CN=al", Some("CN=al")),
        ("RULE:CN=([^,]*)/$1/", "CN=al,O=a", None),
        (r"RULE:(?i)cn=(\w+),.*/$1/", "CN=al,O=ü", Some("al")),
        (r"RULE:CN=(a{1,2})\/(b)/$2\/$1/", "CN=aa/b", Some("b/aa")),
        ("RULE:CN=(.*)/$1-$9-$12/", "CN=al", Some("al-$9-al2")),
        ("RULE:CN=(?<user>.*)/${user}/", "CN=al", Some("al")),
        (r"RULE:^CN=([\w-.]+),.*$/$1/", "CN=a-b.c,O=ü", Some("a-b.c")),
        (r"RULE:CN=\w(.).*/$1/", "CN=Jörg", Some("ö")),
        (r"RULE:CN=\s*(.*?)\s*$/$1/", "CN=al\u{a0}", Some("al\u{a0}")),
        // Java replaces every match, the empty one at the end too.
        ("RULE:.*/x/", "CN=al", Some("xx")),
        ("RULE:CN=(.*?)/$1/", "CN=al", Some("al")),
    ] {
        let name = MappingRules::parse(rules).unwrap().apply(subject);
        assert_eq!(name.as_deref(), expected, "{rules}");
    }
}

#[test]
fn rules_that_cannot_be_applied_are_refused() {
    assert_says(MappingRules::parse("RULE:a/b"), "expected DEFAULT or RULE:");
    assert_says(MappingRules::parse("default"), "expected DEFAULT or RULE:");
    assert_says(MappingRules::parse("RULE:(?=a)b/c/"), "look-around");
    assert_says(MappingRules::parse(r"RULE:(a)\1/c/"), "backreferences");
}
