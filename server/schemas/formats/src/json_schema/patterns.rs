//! A short regular expression can compile to megabytes, so each is compiled only when needed, and charged by its size.

use crate::Work;
type Result<T> = crate::Result<T, String>;

/// The compiler recurses, on top of the stack that a deep schema has used.
const MAX_NESTING: u32 = 50;
const MAX_LENGTH: usize = 8192;
/// The limits on the compiled size that are tried in turn, since the regex crate does not tell the size.
const SIZES_KIB: [usize; 6] = [4, 16, 64, 256, 1024, 4096];
const MAX_TOTAL_KIB: usize = 16 * 1024;

#[derive(Default)]
pub(super) struct Patterns(std::collections::HashMap<String, (regex::Regex, usize)>);

impl Patterns {
    pub(super) fn is_match(&mut self, pattern: &str, text: &str, work: &mut Work) -> Result<bool> {
        if !self.0.contains_key(pattern) {
            if self.0.values().map(|(_, kib)| kib).sum::<usize>() > MAX_TOTAL_KIB {
                self.0.clear();
            }
            let unusable = |cause| format!("cannot check the pattern {pattern:?}: {cause}");
            let compiled = compile(pattern, work).map_err(unusable)?;
            self.0.insert(pattern.to_owned(), compiled);
        }
        let (regex, kib) = &self.0[pattern];
        work.spend((1 + text.len()) * kib + pattern.len() / 64)?;
        Ok(regex.is_match(text))
    }
}

/// Fails where Java does. A pattern that is only unsupported here, or too costly to examine, is valid.
pub(super) fn check_syntax(pattern: &str, work: &mut Work) -> Result<()> {
    let faults = ["unclosed", "unopened", "repetition", "class range"];
    // A quotation or a comment may run to the end, and so swallow the bracket that `translate` adds.
    let is_open_ended = pattern.contains(r"\Q") || pattern.contains("(?x");
    let cause = translate(pattern, work).err().filter(|_| !is_open_ended);
    let cause = cause.filter(|cause| faults.iter().any(|it| cause.contains(it)));
    cause.map_or(Ok(()), |it| Err(format!("{pattern:?} is invalid: {it}")))
}

fn compile(pattern: &str, work: &mut Work) -> Result<(regex::Regex, usize)> {
    for kib in SIZES_KIB {
        work.spend(64 * kib)?;
        let mut builder = regex::RegexBuilder::new(&translate(pattern, work)?);
        builder.nest_limit(MAX_NESTING);
        if let Ok(regex) = builder.size_limit(kib << 10).build() {
            return Ok((regex, kib));
        }
    }
    Err("it is too large or too deeply nested".to_owned())
}

/// From Java's syntax to that of the regex crate. Repeated zero times, the pattern is parsed but not compiled.
fn translate(pattern: &str, work: &mut Work) -> Result<String> {
    if pattern.len() > MAX_LENGTH {
        return Err(format!("it is longer than {MAX_LENGTH} bytes"));
    }
    // With the flag `u`, the other case of each letter in a range is looked up.
    let mut groups = pattern.split("(?").skip(1);
    let folds = groups.any(|it| it.split([':', ')', '<']).take(1).any(|it| it.contains('u')));
    work.spend(200 + pattern.len() * if folds { 5000 } else { 30 })?;
    let parsed = highwater_pattern::anywhere(&format!("(?:{pattern}){{0}}"));
    let parsed = parsed.map_err(|cause| cause.to_string())?;
    Ok(parsed.as_str().trim_end_matches("{0}").to_owned())
}
