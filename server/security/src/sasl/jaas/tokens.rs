//! The words, strings and signs of a JAAS text, as Java's `StreamTokenizer` finds them.

use std::iter::Peekable;
use std::str::Chars;

#[derive(PartialEq, Eq)]
pub(super) enum Token {
    /// A bare word or a quoted string.
    Text(String),
    Sign(char),
    End,
}

/// A mistake. It gives the place and never the text, of which any part may be a password.
#[derive(Debug)]
pub(super) struct Mistake {
    pub(super) line: usize,
    pub(super) column: usize,
    pub(super) reason: &'static str,
}

pub(super) struct Tokens<'a> {
    rest: Peekable<Chars<'a>>,
    /// Line and column of the next character.
    next: (usize, usize),
    /// Line and column at which the latest token begins.
    start: (usize, usize),
}

impl<'a> Tokens<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self {
            rest: text.trim_start_matches('\u{feff}').chars().peekable(),
            next: (1, 1),
            start: (1, 1),
        }
    }

    /// A mistake at the latest token.
    pub(super) fn mistake(&self, reason: &'static str) -> Mistake {
        let (line, column) = self.start;
        Mistake {
            line,
            column,
            reason,
        }
    }

    pub(super) fn next(&mut self) -> Result<Token, Mistake> {
        loop {
            self.start = self.next;
            let Some(first) = self.take() else {
                return Ok(Token::End);
            };
            match first {
                // Files that were joined keep their byte-order marks.
                blank if blank.is_whitespace() || matches!(blank, '\u{feff}' | '\u{200b}') => {}
                // A continued line of a properties file, pasted into a variable.
                '\\' if self.take_if(char::is_whitespace).is_some() => {}
                '/' if self.take_if(|next| next == '/').is_some() => {
                    while self.take_if(|next| !matches!(next, '\n' | '\r')).is_some() {}
                }
                '/' if self.take_if(|next| next == '*').is_some() => self.skip_comment()?,
                '"' | '\'' => return self.quoted(first).map(Token::Text),
                '“' | '”' | '‘' | '’' => {
                    return Err(self.mistake("a typographic quote is used in place of \""));
                }
                '#' => {
                    return Err(
                        self.mistake("a comment begins with //, and a value with # needs quotes")
                    );
                }
                _ if is_in_word(first) => {
                    let rest = std::iter::from_fn(|| self.take_if(is_in_word));
                    return Ok(Token::Text(std::iter::once(first).chain(rest).collect()));
                }
                sign => return Ok(Token::Sign(sign)),
            }
        }
    }

    fn take(&mut self) -> Option<char> {
        self.take_if(|_| true)
    }

    fn take_if(&mut self, fits: impl Fn(char) -> bool) -> Option<char> {
        let taken = self.rest.next_if(|next| fits(*next))?;
        self.next = match taken {
            '\n' => (self.next.0 + 1, 1),
            _ => (self.next.0, self.next.1 + 1),
        };
        Some(taken)
    }

    fn skip_comment(&mut self) -> Result<(), Mistake> {
        while let Some(character) = self.take() {
            if character == '*' && self.take_if(|next| next == '/').is_some() {
                return Ok(());
            }
        }
        Err(self.mistake("the comment is not closed"))
    }

    fn quoted(&mut self, quote: char) -> Result<String, Mistake> {
        let mut text = String::new();
        loop {
            match self.take() {
                None | Some('\n' | '\r') => return Err(self.mistake("the quote is not closed")),
                Some('\\') => text.extend(self.escaped()),
                Some(character) if character == quote => return Ok(text),
                Some(character) => text.push(character),
            }
        }
    }

    fn escaped(&mut self) -> Option<char> {
        Some(match self.take()? {
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            first @ '0'..='7' => {
                let more = if first <= '3' { 2 } else { 1 };
                let rest = std::iter::from_fn(|| self.take_if(|next| next.is_digit(8))).take(more);
                let digits = std::iter::once(first).chain(rest);
                char::from(digits.fold(0, |code, digit| code * 8 + (digit as u8 - b'0')))
            }
            other => other,
        })
    }
}

fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '.' | '-' | '_' | '$' | '*')
}
