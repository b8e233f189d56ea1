use super::*;

/// Each pattern with a text that Java 17's `matches` takes and one that it does not.
const MATCHES: &[(&str, &str, &str)] = &[
    (r"[\w-.]+", "a-b.c_1", "a,b"),
    (r"[\d-z]+", "1-z", "a"),
    (r"[a-]+[+--]", "a-,", "b+"),
    (r"[]a]+[^]]", "]ab", "a]"),
    (r"[a~~b]+", "a~b", "c"),
    (r"[a-z&&[^b]]+", "ac", "ab"),
    (r"[^a[b]]", "c", "b"),
    (r"[[:alpha:]]+", ":pal", "b"),
    (r"\w++\.x", "ab.x", "abx"),
    (r"\w+", "az", "ü"),
    (r"\d\s\S\W", "1 üü", "٣ üü"),
    (r"\w.", "aü", "a\u{85}"),
    (r"(?s)a.", "a\n", "a"),
    (r"\Qa.b[\E+\\Q", r"a.b[[\Q", r"axb[\Q"),
    (r"[\Qa-c\E]", "-", "b"),
    (r"\<a\>\ \=\/\ä}]", "<a> =/ä}]", "a"),
    (r"\p{Alpha}\P{Digit}\p{Punct}", "aü!", "üa!"),
    (r"\p{L}+\pN\p{IsLu}", "Jörg1Ä", "Jörg1ä"),
    (r"\h\0101\x42\u0043\x{44}\cI\e", "\u{a0}ABCD\t\x1b", "ABCD"),
    (r"(?i)cn=[a-c]ü", "CN=Bü", "CN=BÜ"),
    (r"(?iu)[à-ü]ö", "ÜÖ", "uo"),
    (r"(?i)[^a]\p{Lower}", "bB", "Ab"),
    (r"(a(?i)b)c(?i:d)e", "aBcDe", "aBCDe"),
    ("(?x) a \\  b # c\n [d e]", "a bd", "a b "),
    (r"^(?<user>[^,]++),.*+$", "a,b", "ab"),
    (r"\Aa{2,}?\b\R\Z", "aa\r\n", "a\n"),
    (r"a|b", "b", "ab"),
];

#[test]
fn patterns_match_what_they_match_in_java() {
    for (pattern, taken, other) in MATCHES {
        let regex = whole(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
        assert!(regex.is_match(taken), "{pattern} on {taken}");
        assert!(!regex.is_match(other), "{pattern} on {other}");
    }
}

#[test]
fn what_is_refused_is_named_in_one_line() {
    for (pattern, cause) in [
        ("(?<!a)b", "look-around is not supported"),
        (r"(a)\1", "backreferences are not supported"),
        ("(?>a)", "atomic groups are not supported"),
        ("a*+a", "a possessive quantifier"),
        ("a*+b?a", "a possessive quantifier"),
        (r"\p{IsGreek}", r"the class \p{IsGreek} is not supported"),
        (r"\y", r"the escape \y is not supported"),
        ("a)(b", "unopened group"),
        ("(a", "unclosed group"),
        ("[a", "unclosed character class"),
        (r"[a-\d]", "invalid character class range"),
        ("*a", "repetition operator missing expression"),
        ("a{2,1}", "invalid repetition count range"),
        (&"[".repeat(100_000), "character classes nest too deeply"),
    ] {
        let error = whole(pattern).unwrap_err().to_string();
        assert!(error.starts_with(cause), "{pattern}: {error}");
    }
}
