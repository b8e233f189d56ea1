//! Classes of characters, as far as they are ASCII.

use regex_syntax::hir::{Class, ClassBytes, ClassBytesRange, Hir};

/// Bit n is set if the character with code n is in the class.
pub(super) type Ascii = u128;

const DIGIT: Ascii = ascii(b'0', b'9');
const UPPER: Ascii = ascii(b'A', b'Z');
const LOWER: Ascii = ascii(b'a', b'z');
const LETTER: Ascii = UPPER | LOWER;
const WORD: Ascii = LETTER | DIGIT | of("_");
const CONTROL: Ascii = ascii(0, 0x1f) | of("\x7f");
const GRAPHIC: Ascii = ascii(b'!', b'~');
const SYMBOL: Ascii = of("+<=>|~$^`");

/// The Unicode categories and scripts that RE2/J knows and that have no ASCII character.
const BEYOND_ASCII: &str = "Arabic Armenian Avestan Balinese Bamum Batak Bengali Bopomofo Brahmi Braille Buginese Buhid \
    Canadian_Aboriginal Carian Cf Cham Cherokee Co Coptic Cs Cuneiform Cypriot Cyrillic Deseret Devanagari \
    Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi Han Hangul Hanunoo Hebrew \
    Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi Inscriptional_Parthian Javanese Kaithi Kannada \
    Katakana Kayah_Li Kharoshthi Khmer Lao Lepcha Limbu Linear_B Lisu Lm Lo Lt Lycian Lydian M Malayalam Mandaic \
    Mc Me Meetei_Mayek Mn Mongolian Myanmar New_Tai_Lue Nko Nl No Ogham Ol_Chiki Old_Italic Old_Persian \
    Old_South_Arabian Old_Turkic Oriya Osmanya Pf Phags_Pa Phoenician Pi Rejang Runic Samaritan Saurashtra Shavian \
    Sinhala So Sundanese Syloti_Nagri Syriac Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu Thaana Thai \
    Tibetan Tifinagh Ugaritic Unknown Vai Yi Zl Zp";

const fn ascii(first: u8, last: u8) -> Ascii {
    (Ascii::MAX << first) & (Ascii::MAX >> (127 - last))
}

const fn of(characters: &str) -> Ascii {
    let (mut class, mut rest) = (0, characters.as_bytes());
    while let [first, others @ ..] = rest {
        class |= 1 << *first;
        rest = others;
    }
    class
}

/// The characters from code point `first` to `last`.
pub(super) fn range(first: u32, last: u32, ignores_case: bool) -> Ascii {
    let mut class = match first {
        0..=127 => ascii(first as u8, last.min(127) as u8),
        _ => 0,
    };
    // The Kelvin sign and the long s are other cases of ASCII letters.
    for (code, letter) in [(0x212a, "k"), (0x17f, "s")] {
        if ignores_case && (first..=last).contains(&code) {
            class |= of(letter);
        }
    }
    finish(class, ignores_case, false)
}

/// Adds the other case of each letter, and only then negates.
pub(super) fn finish(mut class: Ascii, ignores_case: bool, is_negated: bool) -> Ascii {
    if ignores_case {
        class |= (class & UPPER) << 32 | (class & LOWER) >> 32;
    }
    if is_negated { !class } else { class }
}

/// `\d`, `\s` and `\w`, by their letter in either case.
pub(super) fn perl(letter: char) -> Option<Ascii> {
    match letter.to_ascii_lowercase() {
        'd' => Some(DIGIT),
        's' => Some(of("\t\n\x0c\r ")),
        'w' => Some(WORD),
        _ => None,
    }
}

/// `[:name:]`
pub(super) fn posix(name: &str) -> Option<Ascii> {
    Some(match name {
        "alnum" => LETTER | DIGIT,
        "alpha" => LETTER,
        "ascii" => Ascii::MAX,
        "blank" => of("\t "),
        "cntrl" => CONTROL,
        "digit" => DIGIT,
        "graph" => GRAPHIC,
        "lower" => LOWER,
        "print" => GRAPHIC | of(" "),
        "punct" => GRAPHIC & !(LETTER | DIGIT),
        "space" => of("\t\n\x0b\x0c\r "),
        "upper" => UPPER,
        "word" => WORD,
        "xdigit" => DIGIT | of("abcdefABCDEF"),
        _ => return None,
    })
}

/// `\p{name}`
pub(super) fn unicode(name: &str) -> Option<Ascii> {
    Some(match name {
        "Any" => Ascii::MAX,
        "Common" => !LETTER,
        "L" | "Latin" => LETTER,
        "Lu" => UPPER,
        "Ll" => LOWER,
        "N" | "Nd" => DIGIT,
        "Z" | "Zs" => of(" "),
        "C" | "Cc" => CONTROL,
        "P" => GRAPHIC & !(LETTER | DIGIT | SYMBOL),
        "Pc" => of("_"),
        "Pd" => of("-"),
        "Ps" => of("([{"),
        "Pe" => of(")]}"),
        "Po" => of("!\"#%&'*,./:;?@\\"),
        "S" => SYMBOL,
        "Sc" => of("$"),
        "Sk" => of("^`"),
        "Sm" => of("+<=>|~"),
        _ if BEYOND_ASCII.split(' ').any(|known| known == name) => 0,
        _ => return None,
    })
}

/// What matches one character of the class.
pub(super) fn to_hir(mut class: Ascii) -> Hir {
    let mut ranges = Vec::new();
    while class != 0 {
        let first = class.trailing_zeros();
        let last = first + (class >> first).trailing_ones() - 1;
        ranges.push(ClassBytesRange::new(first as u8, last as u8));
        class &= !ascii(first as u8, last as u8);
    }
    Hir::class(Class::Bytes(ClassBytes::new(ranges)))
}
