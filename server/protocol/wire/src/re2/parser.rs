//! Reads RE2's syntax in one pass, without recursion.

use std::collections::BTreeSet;
use std::mem;

use regex_syntax::hir::{Hir, Look, Repetition};

use super::classes::{self, Ascii};
use super::{MAX_DEPTH, MAX_SIZE, Re2Error};

/// The highest count of a repetition.
const MAX_COUNT: u32 = 1_000;

/// What a repetition can follow.
struct Piece {
    hir: Hir,
    size: usize,
    depth: usize,
}

/// A group that is open, or the whole expression.
#[derive(Default)]
struct Group {
    /// The alternatives before the last `|`.
    alternatives: Vec<Hir>,
    /// The pieces of the current alternative.
    /// The pieces since the last `|`.
    pieces: Vec<Piece>,
    size: usize,
    depth: usize,
    ignores_case: bool,
}

impl Group {
    fn end_alternative(&mut self) {
        let pieces = self.pieces.drain(..).map(|piece| piece.hir);
        self.alternatives.push(Hir::concat(pieces.collect()));
    }

    fn close(mut self) -> Piece {
        self.end_alternative();
        Piece {
            hir: Hir::alternation(self.alternatives),
            size: self.size.max(1),
            depth: self.depth + 1,
        }
    }
}

struct Parser<'a> {
    rest: &'a str,
    group: Group,
    outer: Vec<Group>,
    /// The sum of the sizes in `outer`.
    outer_size: usize,
    names: BTreeSet<&'a str>,
    /// Whether a search for `:]` can still succeed.
    may_close_name: bool,
}

pub(super) fn parse(regex: &str) -> Result<Hir, Re2Error> {
    let mut parser = Parser {
        rest: regex,
        group: Group::default(),
        outer: Vec::new(),
        outer_size: 0,
        names: BTreeSet::new(),
        may_close_name: true,
    };
    let mut follows_repetition = false;
    while !parser.rest.is_empty() {
        let is_brace = parser.rest.starts_with('{');
        let counts = parser.counts()?;
        match counts {
            Some(_) if follows_repetition => return Err(Re2Error::NestedRepetition),
            Some((min, max)) => parser.repeat(min, max)?,
            None => parser.element()?,
        }
        // RE2/J also refuses a repetition after a brace that is a literal.
        follows_repetition = counts.is_some() || is_brace;
    }
    if parser.outer.is_empty() {
        Ok(parser.group.close().hir)
    } else {
        Err(Re2Error::UnclosedGroup)
    }
}

impl<'a> Parser<'a> {
    fn eat(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    /// Consumes the text up to and including `end`, and returns what came before `end`.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let (text, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(text)
    }

    fn grow(&mut self, size: usize) -> Result<(), Re2Error> {
        self.group.size += size;
        if self.outer_size + self.group.size > MAX_SIZE {
            Err(Re2Error::TooLarge)
        } else {
            Ok(())
        }
    }

    fn push(&mut self, piece: Piece) -> Result<(), Re2Error> {
        if piece.depth > MAX_DEPTH {
            return Err(Re2Error::TooDeep);
        }
        self.grow(piece.size)?;
        self.group.depth = self.group.depth.max(piece.depth);
        self.group.pieces.push(piece);
        Ok(())
    }

    fn push_one(&mut self, hir: Hir) -> Result<(), Re2Error> {
        self.push(Piece {
            hir,
            size: 1,
            depth: 0,
        })
    }

    fn push_literal(&mut self, code: u32) -> Result<(), Re2Error> {
        let class = classes::range(code, code, self.group.ignores_case);
        self.push_one(classes::to_hir(class))
    }

    /// The least and most times of the repetition that stands here, if one does.
    fn counts(&mut self) -> Result<Option<(u32, Option<u32>)>, Re2Error> {
        let before = self.rest;
        let counts = match self.next() {
            Some('*') => Some((0, None)),
            Some('+') => Some((1, None)),
            Some('?') => Some((0, Some(1))),
            Some('{') => self.counts_in_braces(),
            _ => None,
        };
        let Some((min, max)) = counts else {
            self.rest = before;
            return Ok(None);
        };
        if !(min..=MAX_COUNT).contains(&max.unwrap_or(min)) {
            return Err(Re2Error::InvalidCount);
        }
        // Whether the repetition is greedy makes no difference to a match of the whole name.
        self.eat("?");
        Ok(counts)
    }

    /// A brace that begins no count stands for itself.
    fn counts_in_braces(&mut self) -> Option<(u32, Option<u32>)> {
        let min = self.number()?;
        if self.eat(",}") {
            return Some((min, None));
        }
        let max = if self.eat(",") { self.number()? } else { min };
        self.eat("}").then_some((min, Some(max)))
    }

    fn number(&mut self) -> Option<u32> {
        let length = self.rest.bytes().take_while(u8::is_ascii_digit).count();
        let (digits, rest) = self.rest.split_at(length);
        self.rest = rest;
        let is_number = length == 1 || (length > 1 && !digits.starts_with('0'));
        is_number.then(|| digits.parse().unwrap_or(u32::MAX))
    }

    fn repeat(&mut self, min: u32, max: Option<u32>) -> Result<(), Re2Error> {
        let piece = self.group.pieces.pop().ok_or(Re2Error::NothingToRepeat)?;
        self.group.size -= piece.size;
        let optional = max.map_or(1, |max| max - min) as usize;
        self.push(Piece {
            size: piece.size * max.unwrap_or(min).max(1) as usize + optional,
            depth: piece.depth + 1,
            hir: Hir::repetition(Repetition {
                min,
                max,
                greedy: true,
                sub: Box::new(piece.hir),
            }),
        })
    }

    fn element(&mut self) -> Result<(), Re2Error> {
        if let Some(class) = self.escaped_class()? {
            return self.push_one(classes::to_hir(class));
        }
        match self.next() {
            Some('(') => self.open(),
            Some(')') => {
                let outer = self.outer.pop().ok_or(Re2Error::UnopenedGroup)?;
                self.outer_size -= outer.size;
                let inner = mem::replace(&mut self.group, outer);
                self.push(inner.close())
            }
            Some('|') => {
                self.group.end_alternative();
                self.grow(1)
            }
            Some('^') => self.push_one(Hir::look(Look::Start)),
            Some('$') => self.push_one(Hir::look(Look::End)),
            Some('.') => self.push_one(classes::to_hir(Ascii::MAX)),
            Some('[') => {
                let class = self.class()?;
                self.push_one(classes::to_hir(class))
            }
            Some('\\') => self.after_backslash(),
            Some(literal) => self.push_literal(literal.into()),
            None => Ok(()),
        }
    }

    /// After `(`: a group, or flags for the rest of the one that is open.
    fn open(&mut self) -> Result<(), Re2Error> {
        let mut ignores_case = self.group.ignores_case;
        if self.eat("?P<") || self.eat("?<") {
            let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
            let name = self
                .until(">")
                .filter(|name| !name.is_empty() && name.bytes().all(is_word));
            if !self.names.insert(name.ok_or(Re2Error::InvalidName)?) {
                return Err(Re2Error::DuplicateName);
            }
        } else if self.eat("?") {
            ignores_case = self.flags()?;
            if self.eat(")") {
                self.group.ignores_case = ignores_case;
                return Ok(());
            }
            if !self.eat(":") {
                return Err(Re2Error::InvalidPerlSyntax);
            }
        }
        if self.outer.len() == MAX_DEPTH {
            return Err(Re2Error::TooDeep);
        }
        let inner = Group {
            ignores_case,
            ..Group::default()
        };
        self.outer_size += self.group.size;
        self.outer.push(mem::replace(&mut self.group, inner));
        Ok(())
    }

    /// Whether case is ignored after these flags. The others are about line breaks and greed.
    fn flags(&mut self) -> Result<bool, Re2Error> {
        let set = self.flag_letters();
        let mut ignores_case = self.group.ignores_case || set.contains('i');
        if self.eat("-") {
            let cleared = self.flag_letters();
            if cleared.is_empty() {
                return Err(Re2Error::InvalidPerlSyntax);
            }
            ignores_case &= !cleared.contains('i');
        }
        Ok(ignores_case)
    }

    fn flag_letters(&mut self) -> &'a str {
        let length = self
            .rest
            .bytes()
            .take_while(|byte| b"imsU".contains(byte))
            .count();
        let (letters, rest) = self.rest.split_at(length);
        self.rest = rest;
        letters
    }

    /// Parses the escape that follows a backslash outside a class.
    fn after_backslash(&mut self) -> Result<(), Re2Error> {
        for (letter, look) in [
            ("A", Look::Start),
            ("z", Look::End),
            ("b", Look::WordAscii),
            ("B", Look::WordAsciiNegate),
        ] {
            if self.eat(letter) {
                return self.push_one(Hir::look(look));
            }
        }
        if self.eat("Q") {
            let quoted = self
                .until("\\E")
                .unwrap_or_else(|| mem::take(&mut self.rest));
            return quoted
                .chars()
                .try_for_each(|literal| self.push_literal(literal.into()));
        }
        let code = self.escaped_character()?;
        self.push_literal(code)
    }

    /// After a backslash: the code point that it stands for.
    fn escaped_character(&mut self) -> Result<u32, Re2Error> {
        let code = match self.next().ok_or(Re2Error::TrailingBackslash)? {
            first @ '0'..='7' => self.octal(first),
            'x' => self.hexadecimal(),
            'a' => Some(0x07),
            'f' => Some(0x0c),
            'n' => Some(0x0a),
            'r' => Some(0x0d),
            't' => Some(0x09),
            'v' => Some(0x0b),
            other => (!other.is_ascii_alphanumeric()).then_some(other.into()),
        };
        code.ok_or(Re2Error::InvalidEscape)
    }

    fn octal(&mut self, first: char) -> Option<u32> {
        let is_octal = |byte: &u8| (b'0'..=b'7').contains(byte);
        let length = self.rest.bytes().take(2).take_while(is_octal).count();
        let (others, rest) = self.rest.split_at(length);
        self.rest = rest;
        // One digit alone would be a back-reference.
        if length == 0 && first != '0' {
            return None;
        }
        others.chars().try_fold(first.to_digit(8)?, |code, digit| {
            Some(code * 8 + digit.to_digit(8)?)
        })
    }

    fn hexadecimal(&mut self) -> Option<u32> {
        if !self.eat("{") {
            return Some(self.next()?.to_digit(16)? * 16 + self.next()?.to_digit(16)?);
        }
        let digits = self.until("}").filter(|digits| !digits.starts_with('+'))?;
        u32::from_str_radix(digits, 16)
            .ok()
            .filter(|code| *code <= char::MAX.into())
    }

    /// The class such as `\d` or `\p{Lu}` that stands here, if one does.
    fn escaped_class(&mut self) -> Result<Option<Ascii>, Re2Error> {
        let before = self.rest;
        let ignores_case = self.group.ignores_case;
        let (class, is_negated) = match (self.next(), self.next()) {
            (Some('\\'), Some(letter @ ('p' | 'P'))) => {
                let name = if self.eat("{") {
                    self.until("}")
                } else {
                    self.rest.split_at_checked(1).map(|(name, rest)| {
                        self.rest = rest;
                        name
                    })
                };
                let (name, has_caret) = without_caret(name.ok_or(Re2Error::InvalidRange)?);
                let class = classes::unicode(name).ok_or(Re2Error::InvalidRange)?;
                (class, has_caret != (letter == 'P'))
            }
            (first, letter) => {
                let escaped = letter.filter(|_| first == Some('\\'));
                let Some((class, letter)) = escaped.and_then(classes::perl).zip(escaped) else {
                    self.rest = before;
                    return Ok(None);
                };
                (class, letter.is_ascii_uppercase())
            }
        };
        Ok(Some(classes::finish(class, ignores_case, is_negated)))
    }

    /// The class such as `[:alpha:]` that stands here, if one does.
    fn posix_class(&mut self) -> Result<Option<Ascii>, Re2Error> {
        if !self.may_close_name || !self.rest.starts_with("[:") {
            return Ok(None);
        }
        let Some(text) = self.until(":]") else {
            self.may_close_name = false;
            return Ok(None);
        };
        let (name, is_negated) = without_caret(text.get(2..).unwrap_or_default());
        let class = classes::posix(name).ok_or(Re2Error::InvalidRange)?;
        Ok(Some(classes::finish(
            class,
            self.group.ignores_case,
            is_negated,
        )))
    }

    /// After `[`. A `]` at the start stands for itself.
    fn class(&mut self) -> Result<Ascii, Re2Error> {
        let is_negated = self.eat("^");
        let mut class = self.class_item()?;
        while !self.eat("]") {
            class |= self.class_item()?;
        }
        Ok(classes::finish(class, false, is_negated))
    }

    fn class_item(&mut self) -> Result<Ascii, Re2Error> {
        if let Some(class) = self.posix_class()? {
            return Ok(class);
        }
        if let Some(class) = self.escaped_class()? {
            return Ok(class);
        }
        let first = self.class_character()?;
        let is_range = !self.rest.starts_with("-]") && self.eat("-");
        let last = if is_range {
            self.class_character()?
        } else {
            first
        };
        if last < first {
            return Err(Re2Error::InvalidRange);
        }
        Ok(classes::range(first, last, self.group.ignores_case))
    }

    fn class_character(&mut self) -> Result<u32, Re2Error> {
        match self.next().ok_or(Re2Error::UnclosedClass)? {
            '\\' => self.escaped_character(),
            literal => Ok(literal.into()),
        }
    }
}

fn without_caret(name: &str) -> (&str, bool) {
    name.strip_prefix('^')
        .map_or((name, false), |name| (name, true))
}
