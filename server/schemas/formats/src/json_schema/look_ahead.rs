//! The regex crate has no look-ahead. Generators put it at the start, as zod does for an email address and Pydantic for
//! a decimal, and there it is a pattern of its own: `^(?!a)b` matches where `^(?:a)` does not and `^b` does.

pub(super) struct Condition {
    pub pattern: String,
    pub must_match: bool,
}

/// What a text has to meet to match `pattern`. `None` unless each match begins with `^` and a look-ahead.
pub(super) fn conditions(pattern: &str) -> Option<Vec<Condition>> {
    let mut rest = pattern.strip_prefix('^')?;
    let mut conditions = Vec::new();
    while let Some(group) = rest.strip_prefix("(?=").or(rest.strip_prefix("(?!")) {
        let (end, _) = outermost(group)?.into_iter().find(|(_, it)| *it == ')')?;
        conditions.push(Condition {
            pattern: format!("^(?:{})", &group[..end]),
            must_match: rest.starts_with("(?="),
        });
        rest = &group[end + 1..];
    }
    let is_repeated = rest.starts_with(['?', '*', '+', '{']);
    if conditions.is_empty() || is_repeated || !outermost(rest)?.is_empty() {
        return None;
    }
    conditions.push(Condition {
        pattern: format!("^{rest}"),
        must_match: true,
    });
    Some(conditions)
}

/// Each `|` outside groups and classes, up to and with the first such `)`. `None` where a flag, `\Q` or `\c` may have
/// changed what they mean.
fn outermost(pattern: &str) -> Option<Vec<(usize, char)>> {
    let mut found = Vec::new();
    let (mut groups, mut classes) = (0, 0);
    let mut chars = pattern.char_indices().peekable();
    while let Some((at, next)) = chars.next() {
        match next {
            '\\' => _ = chars.next().filter(|(_, it)| !matches!(it, 'Q' | 'c'))?,
            '[' => {
                classes += 1;
                // As the first member, `]` stands for itself.
                chars.next_if(|(_, it)| *it == '^');
                chars.next_if(|(_, it)| *it == ']');
            }
            ']' if classes > 0 => classes -= 1,
            _ if classes > 0 => {}
            '(' if sets_flags(&pattern[at..]) => return None,
            '(' => groups += 1,
            ')' if groups > 0 => groups -= 1,
            '|' if groups == 0 => found.push((at, next)),
            ')' => {
                found.push((at, next));
                break;
            }
            _ => {}
        }
    }
    Some(found)
}

fn sets_flags(group: &str) -> bool {
    group
        .strip_prefix("(?")
        .is_some_and(|it| it.starts_with(char::is_lowercase))
}
