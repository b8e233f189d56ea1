//! From Java's syntax to that of the regex crate. Every character becomes a class and every flag is applied here, so
//! that nothing depends on what the regex crate would make of the same text.

use crate::classes::{self, Folding};

/// How deep classes may be nested.
const MAX_DEPTH: usize = 50;
const UNCLOSED_CLASS: &str = "unclosed character class";

type Translated<T = String> = Result<T, String>;

/// What a character or an escape stands for.
enum Item {
    Char(char),
    Class(String),
}

struct Translator<'a> {
    rest: &'a str,
    /// The letters of the flags that are on.
    flags: String,
    /// The flags outside each open group.
    outer_flags: Vec<String>,
}

pub(crate) fn translate(pattern: &str) -> Translated {
    let mut translator = Translator {
        rest: &without_quotes(pattern),
        flags: String::new(),
        outer_flags: Vec::new(),
    };
    let (mut result, mut previous) = (String::new(), String::new());
    while let Some(c) = translator.next() {
        previous = translator.token(c, &previous)?;
        result.push_str(&previous);
    }
    match translator.outer_flags.len() {
        0 => Ok(result),
        _ => Err("unclosed group".to_owned()),
    }
}

/// Replaces what stands between `\Q` and `\E` by escapes.
fn without_quotes(pattern: &str) -> String {
    let (mut result, mut rest) = (String::new(), pattern);
    while let Some((before, after)) = rest.split_once('\\') {
        result.push_str(before);
        if let Some(quoted) = after.strip_prefix('Q') {
            let (quoted, behind) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            result.extend(quoted.chars().map(classes::literal));
            rest = behind;
        } else {
            let mut chars = after.chars();
            result.push('\\');
            result.extend(chars.next());
            rest = chars.as_str();
        }
    }
    result + rest
}

fn unsupported<T>(what: &str) -> Translated<T> {
    Err(format!("{what} not supported"))
}

impl<'a> Translator<'a> {
    fn has(&self, flag: char) -> bool {
        self.flags.contains(flag)
    }

    fn folding(&self) -> Folding {
        match (self.has('i'), self.has('u')) {
            (false, _) => Folding::None,
            (true, false) => Folding::Ascii,
            (true, true) => Folding::Unicode,
        }
    }

    /// The next character that is no comment.
    fn next(&mut self) -> Option<char> {
        loop {
            match self.next_raw()? {
                ' ' | '\t'..='\r' if self.has('x') => {}
                '#' if self.has('x') => {
                    self.rest = self.rest.split_once('\n').unwrap_or_default().1
                }
                c => return Some(c),
            }
        }
    }

    fn next_raw(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.rest = &self.rest[c.len_utf8()..];
        Some(c)
    }

    fn take(&mut self, text: &str) -> bool {
        let rest = self.rest.strip_prefix(text);
        rest.inspect(|rest| self.rest = rest).is_some()
    }

    fn take_until(&mut self, end: char) -> Translated<&'a str> {
        let (taken, rest) = (self.rest.split_once(end)).ok_or_else(|| format!("missing {end}"))?;
        self.rest = rest;
        Ok(taken)
    }

    fn token(&mut self, c: char, previous: &str) -> Translated {
        let text = match c {
            '(' => return self.group(),
            ')' => {
                self.flags = self.outer_flags.pop().ok_or("unopened group")?;
                ")"
            }
            '[' => return self.class(0),
            '*' | '+' | '?' | '{' => return self.quantifier(c, previous),
            '|' => "|",
            '.' if self.has('s') => r"[\x00-\x{10FFFF}]",
            '.' if self.has('d') => r"[^\n]",
            '.' => r"[^\n\r\x85\x{2028}\x{2029}]",
            '^' if self.has('m') => "(?mR:^)",
            '$' if self.has('m') => "(?mR:$)",
            '^' => r"\A",
            '$' => r"\z",
            '\\' if self.take("A") => r"\A",
            '\\' if self.take("z") || self.take("Z") => r"\z",
            '\\' if self.take("b") => r"(?-u:\b)",
            '\\' if self.take("B") => r"(?-u:\B)",
            '\\' if self.take("R") => r"(?:\r\n|[\n-\r\x85\x{2028}\x{2029}])",
            _ => {
                return Ok(match self.item(c)? {
                    Item::Char(c) => format!("[{}]", classes::range(c, c, self.folding())),
                    Item::Class(class) => class,
                });
            }
        };
        Ok(text.to_owned())
    }

    fn group(&mut self) -> Translated {
        let outer = self.flags.clone();
        let opening = if ["?=", "?!", "?<=", "?<!"].iter().any(|it| self.take(it)) {
            return unsupported("look-around is");
        } else if self.take("?>") {
            return unsupported("atomic groups are");
        } else if self.take("?<") || self.take("?P<") {
            let name = self.take_until('>')?;
            format!("(?<{name}>")
        } else if self.take("?") {
            if self.read_flags()? == ')' {
                return Ok(String::new());
            }
            "(?:".to_owned()
        } else {
            "(".to_owned()
        };
        self.outer_flags.push(outer);
        Ok(opening)
    }

    /// Returns the character that ends the flags.
    fn read_flags(&mut self) -> Translated<char> {
        let mut is_on = true;
        loop {
            match self.next_raw().ok_or("unclosed group")? {
                end @ (')' | ':') => return Ok(end),
                '-' => is_on = false,
                flag if !"idmsux".contains(flag) => {
                    return unsupported(&format!("the flag {flag} is"));
                }
                flag if is_on => self.flags.push(flag),
                flag => self.flags.retain(|it| it != flag),
            }
        }
    }

    fn quantifier(&mut self, c: char, repeated: &str) -> Translated {
        if repeated.is_empty() || repeated.starts_with('(') && !repeated.ends_with(')') {
            return Err("repetition operator missing expression".to_owned());
        }
        let mut quantifier = c.to_string();
        if c == '{' {
            let counts = self.take_until('}')?;
            if !counts.chars().all(|c| c.is_ascii_digit() || c == ',') {
                return Err("invalid repetition count".to_owned());
            }
            quantifier = format!("{{{counts}}}");
        }
        if self.take("?") {
            quantifier.push('?');
        } else if self.take("+") && !self.never_gives_back(repeated) {
            return unsupported("a possessive quantifier before text that it could match is");
        }
        Ok(quantifier)
    }

    /// Whether a greedy repetition of a class acts like a possessive one here. It does if the end follows, or a
    /// character that is not in the class.
    fn never_gives_back(&self, repeated: &str) -> bool {
        let mut following = self.rest.trim_start_matches(')').chars();
        let excludes =
            |text: &str| regex::Regex::new(repeated).is_ok_and(|class| !class.is_match(text));
        let is_distinct = match following.next() {
            None | Some('$') => !self.has('m'),
            Some('\\') => following
                .next()
                .is_some_and(|c| c.is_ascii_punctuation() && excludes(&c.to_string())),
            Some(c) => {
                let cases = String::from_iter(c.to_lowercase().chain(c.to_uppercase()));
                (c.is_alphanumeric() || ",=@/:;_-".contains(c)) && excludes(&cases)
            }
        };
        let is_optional = following.next().is_some_and(|c| "?*{".contains(c));
        repeated.starts_with('[') && is_distinct && !is_optional && !self.has('x')
    }

    /// Translates a character class whose opening bracket has been read.
    fn class(&mut self, depth: usize) -> Translated {
        if depth > MAX_DEPTH {
            return Err("character classes nest too deeply".to_owned());
        }
        let negation = if self.take("^") { "^" } else { "" };
        let mut members = String::new();
        loop {
            match self.next().ok_or(UNCLOSED_CLASS)? {
                ']' if !members.is_empty() => {
                    return Ok(format!("[{negation}{}]", members.trim_matches('&')));
                }
                '[' => members += &self.class(depth + 1)?,
                '&' if self.take("&") => members += "&&",
                c => {
                    members += &match self.item(c)? {
                        Item::Char(first) => self.range_from(first)?,
                        Item::Class(class) => class,
                    }
                }
            }
        }
    }

    /// A hyphen makes a range only between two single characters. Elsewhere, as in `[\w-.]`, it stands for itself.
    fn range_from(&mut self, first: char) -> Translated {
        let mut last = first;
        if !self.rest.starts_with("-]") && !self.rest.starts_with("-[") && self.take("-") {
            let c = self.next().ok_or(UNCLOSED_CLASS)?;
            last = match self.item(c)? {
                Item::Char(last) if first <= last => last,
                _ => return Err("invalid character class range".to_owned()),
            };
        }
        Ok(classes::range(first, last, self.folding()))
    }

    fn item(&mut self, c: char) -> Translated<Item> {
        if c != '\\' {
            return Ok(Item::Char(c));
        }
        let c = self.next_raw().ok_or("incomplete escape sequence")?;
        let class = |members: &str| {
            let negation = if c.is_ascii_uppercase() { "^" } else { "" };
            Ok(Item::Class(format!("[{negation}{members}]")))
        };
        if let Some(members) = classes::by_letter(c.to_ascii_lowercase()) {
            return class(members);
        }
        let code = match c {
            'p' | 'P' => return class(&self.property()?),
            '1'..='9' | 'k' => return unsupported("backreferences are"),
            'a' => Some(7),
            't' => Some(9),
            'n' => Some(10),
            'f' => Some(12),
            'r' => Some(13),
            'e' => Some(27),
            'c' => self.next_raw().map(|c| u32::from(c) ^ 64),
            '0' => [3, 2, 1].into_iter().find_map(|it| self.number(it, 8)),
            'x' if self.take("{") => u32::from_str_radix(self.take_until('}')?, 16).ok(),
            'x' => self.number(2, 16),
            'u' => self.number(4, 16),
            _ if c.is_ascii_alphabetic() => return unsupported(&format!(r"the escape \{c} is")),
            _ => Some(c.into()),
        };
        let c = code.and_then(char::from_u32).map(Item::Char);
        c.ok_or_else(|| "invalid escape sequence".to_owned())
    }

    /// Takes a number of exactly that many digits. An octal one is at most a byte.
    fn number(&mut self, digits: usize, radix: u32) -> Option<u32> {
        let (text, rest) = self.rest.split_at_checked(digits)?;
        let number = (text.chars()).try_fold(0, |sum, c| Some(sum * radix + c.to_digit(radix)?));
        let number = number.filter(|&it| radix != 8 || it <= 0xff)?;
        self.rest = rest;
        Some(number)
    }

    fn property(&mut self) -> Translated {
        let name = if self.take("{") {
            self.take_until('}')?.to_owned()
        } else {
            String::from_iter(self.next_raw())
        };
        classes::by_name(&name, self.folding())
            .map_or_else(|| unsupported(&format!(r"the class \p{{{name}}} is")), Ok)
    }
}
