//! Java's named classes of characters, each as what stands between the brackets of a class.

/// Which letters also match in their other case.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Folding {
    None,
    Ascii,
    Unicode,
}

/// The class of `\d` and its like, by the letter in lower case.
pub(crate) fn by_letter(letter: char) -> Option<&'static str> {
    Some(match letter {
        'd' => "0-9",
        'w' => "0-9A-Za-z_",
        's' => "[:space:]",
        'h' => r" \t\xA0\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}",
        'v' => r"\n-\r\x85\x{2028}\x{2029}",
        _ => return None,
    })
}

/// The class of `\p{name}`: those of POSIX, which are ASCII in Java, and Unicode's general categories.
pub(crate) fn by_name(name: &str, folding: Folding) -> Option<String> {
    let prefixes = ["Is", "gc=", "general_category="];
    let category = prefixes.iter().find_map(|it| name.strip_prefix(it));
    let folds = folding != Folding::None;
    let category = match (name, category.unwrap_or(name)) {
        ("Lower" | "Upper", _) if folds => return Some("[:alpha:]".to_owned()),
        (
            "Lower" | "Upper" | "ASCII" | "Alpha" | "Digit" | "Alnum" | "Punct" | "Graph" | "Print"
            | "Blank" | "Cntrl" | "XDigit" | "Space",
            _,
        ) => return Some(format!("[:{}:]", name.to_ascii_lowercase())),
        ("javaLetterOrDigit" | "LD", _) => return Some(r"\p{L}\p{Nd}".to_owned()),
        ("javaLetter" | "IsLetter", _) => "L",
        ("javaDigit" | "IsDigit", _) => "Nd",
        ("IsPunctuation", _) => "P",
        (_, "Lu" | "Ll" | "Lt") if folds => "LC",
        (_, category) if category.len() <= 2 => category,
        _ => return None,
    };
    Some(format!(r"\p{{{category}}}"))
}

/// The characters from `first` to `last`, and those that differ from one of them only in case.
pub(crate) fn range(first: char, last: char, folding: Folding) -> String {
    let last_with_case = match folding {
        Folding::None => '\0',
        Folding::Ascii => 'z',
        Folding::Unicode => '\u{1E943}',
    };
    let mut class = format!("{}-{}", literal(first), literal(last));
    for letter in first..=last.min(last_with_case) {
        let others = [only(letter.to_lowercase()), only(letter.to_uppercase())];
        let others = others.into_iter().flatten();
        class.extend(others.filter(|it| !(first..=last).contains(it)));
    }
    class
}

fn only(mut chars: impl ExactSizeIterator<Item = char>) -> Option<char> {
    chars.next().filter(|_| chars.len() == 0)
}

/// An escape that means this character in both syntaxes, inside a class and outside.
pub(crate) fn literal(c: char) -> String {
    format!(r"\x{{{:X}}}", u32::from(c))
}
