//! The verdicts and matches are those of RE2/J 1.8, except for the limits.

use super::*;

#[test]
fn faults_have_re2js_descriptions() {
    for (description, regexes) in [
        ("missing closing )", r"a.*( (?i:a (?P<n>a"),
        ("regexp/syntax: internal error", r"a) a|b)"),
        ("missing closing ]", r"[a [] [^] [a- [[:alpha:]"),
        (
            "invalid character class range",
            r"[z-a] [a--] [[:foo:]] [[:] \p \pX \p{L \p{Letter} \p{}",
        ),
        (
            "invalid escape sequence",
            r"\1 \8 \C \Z \e \E \u0041 \x4 \x{} \x{+41} \x{110000} [\b] [a-\d] [\Qa\E]",
        ),
        ("trailing backslash at end of expression", r"a\ [a\"),
        (
            "invalid or unsupported Perl syntax",
            r"a(?=b) (?!b) (?x)a (?u)a (?-)a (?i-:a) (?i-s-m) (?#c) (?",
        ),
        ("invalid named capture", r"(?<=a)b (?P<>a) (?P<a-b>a) (?<n"),
        ("duplicate capture group name", r"(?P<n>a)(?<n>b)"),
        (
            "invalid nested repetition operator",
            r"a** a*+ a{2}{3} a+?? a?{2} a{*",
        ),
        (
            "invalid repeat count",
            r"x{2,1} x{1001} x{1001,} x{0,1001} x{99999999999} {1001}",
        ),
        (
            "missing argument to repetition operator",
            r"* (+) a|? {2} (?i)*",
        ),
    ] {
        for regex in regexes.split(' ') {
            let error = check(regex).expect_err(regex);
            assert_eq!(error.to_string(), description, "{regex}");
            assert_eq!(Pattern::new(regex).err(), Some(error), "{regex}");
        }
    }
}

#[test]
fn whole_names_match_as_in_re2j() {
    for (regex, matching, others) in [
        (r"foo", "foo", "foo1 afoo Foo"),
        (r"a|ab|", "a ab", "b abc"),
        (r"^foo-[0-9]+$", "foo-12", "foo-"),
        (r"a.*?", "a a.b", "ba"),
        (r"\Qa.b\E+", "a.b a.bb", "axb a.ba.b"),
        (r"\Qa.*", "a.*", "ab"),
        (r"a\Q\E*", "a aa", "b"),
        (r"a+(?i)?b", "B aab", "Ab"),
        (r"\141\55\x62\x{063}", "a-bc", "abc"),
        (r"\d\D\w\W\S", "1a_-.", "11_-. 1a_a."),
        (r"a\b.\b.\B.", "a-bc", "aabc a-b-"),
        (r"\Aa\z", "a", "aa"),
        (r"\pL\p{Lu}\PL\p{^N}\P{^Pd}", "aB1x-", "ab1x- aB11-"),
        (r"\p{Greek}|\P{Han}a|é", "aa", "a e"),
        (r"(?i)a(?-i:b)[c-d]\p{Lu}", "AbCe abdE", "ABCe"),
        (r"((?i)a|b)c", "Ac Bc", "aC"),
        (r"(?i)[^k]\x{212a}ſ", "aKS aks", "Kks"),
        (r"(?i)[[:^lower:]]", "1", "a A"),
        (r"a{,2}b{c{01}", "a{,2}b{c{01}", "abc"),
        (r"a{2}b{1,}c{0,2}?d{0}", "aab aabbcc", "ab aabccc aabd"),
        (r"[]a][^]a]", "]b ab", "aa"),
        (r"[a[b]]", "a] []", "a b"),
        (r"[a&&b][a~~b][+--]", "aa- &~,", "ca-"),
        (r"[\d-z][a-]", "1a -- za", "aa"),
        (r"[[:alpha:][:digit:]_]+", "a1_", "a-"),
        (r"[[:a]", "a :", "b"),
        (r"\<a\>\_\-", "<a>_-", "a_-"),
        (r"(?P<n>a)(?<m>b)(?)(?msU:c)", "abc", "ab"),
        (r"(a*)*(|b)+", "aab b", "ba"),
    ] {
        let pattern = Pattern::new(regex).expect(regex);
        for (names, expected) in [(matching, true), (others, false)] {
            for name in names.split(' ') {
                assert_eq!(pattern.matches(name), expected, "{regex} and {name}");
            }
        }
    }
}

#[test]
fn size_and_depth_are_bounded() {
    let nested = |depth| format!("{}a{}", "(b|c".repeat(depth), ")*".repeat(depth));
    for (regex, error) in [
        ("(a{1000}){1000}".to_owned(), Re2Error::TooLarge),
        ("((){1000}){1000}".to_owned(), Re2Error::TooLarge),
        ("a".repeat(MAX_SIZE + 1), Re2Error::TooLarge),
        ("|".repeat(MAX_SIZE + 1), Re2Error::TooLarge),
        ("(".repeat(1_000_000), Re2Error::TooDeep),
        (format!("a{}", "*(?i)".repeat(1_000)), Re2Error::TooDeep),
        (nested(MAX_DEPTH / 2 + 1), Re2Error::TooDeep),
        ("[:".repeat(1_000_000), Re2Error::UnclosedClass),
    ] {
        assert_eq!(check(&regex), Err(error), "{:.20}", regex);
    }
    let names: Vec<_> = (0..2_000).map(|n| format!("some-topic-{n}")).collect();
    let deepest = format!("{}a{}", "(b|c".repeat(MAX_DEPTH), ")".repeat(MAX_DEPTH));
    for (regex, name) in [
        (names.join("|"), "some-topic-1999"),
        ("(.{0,1000}){16}".to_owned(), "a"),
        (nested(MAX_DEPTH / 2), "cb"),
        (deepest, "ccb"),
    ] {
        assert!(
            Pattern::new(&regex)
                .expect("within the limits")
                .matches(name)
        );
    }
}
