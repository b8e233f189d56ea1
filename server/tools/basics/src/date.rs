//! Times in the form of Java's SimpleDateFormat, in UTC.

use chrono::{DateTime, Datelike, Timelike};

/// A date pattern: letters for the fields of the time, with literal text between them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DateFormat(Vec<Part>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    /// A pattern letter and how often it is repeated.
    Field(char, usize),
    Text(String),
}

impl DateFormat {
    /// Parses a pattern, or returns an error message for the user.
    pub fn parse(pattern: &str) -> Result<Self, String> {
        let mut parts: Vec<Part> = Vec::new();
        let mut characters = pattern.chars().peekable();
        while let Some(character) = characters.next() {
            if character == '\'' {
                let text: String = characters
                    .by_ref()
                    .take_while(|next| *next != '\'')
                    .collect();
                parts.push(Part::Text(if text.is_empty() {
                    "'".to_owned()
                } else {
                    text
                }));
            } else if character.is_ascii_alphabetic() {
                if !"yMdHkhmsSa".contains(character) {
                    return Err(format!(
                        "The letter {character} in --date-format is not supported; use only y, M, d, H, k, h, m, s, S \
                         and a."
                    ));
                }
                let mut width = 1;
                while characters.next_if_eq(&character).is_some() {
                    width += 1;
                }
                if character == 'M' && width > 2 {
                    return Err("Names of months in --date-format are not supported.".to_owned());
                }
                parts.push(Part::Field(character, width));
            } else {
                parts.push(Part::Text(character.to_string()));
            }
        }
        Ok(DateFormat(parts))
    }

    /// Formats milliseconds since 1970. Beyond the year 262,000, returns the number itself.
    pub fn format(&self, millis: i64) -> String {
        let Some(at) = DateTime::from_timestamp_millis(millis) else {
            return millis.to_string();
        };
        let (year, hour) = (at.year().unsigned_abs(), at.hour());
        let mut text = String::new();
        for part in &self.0 {
            let (letter, width) = match part {
                Part::Text(part) => {
                    text.push_str(part);
                    continue;
                }
                Part::Field(letter, width) => (*letter, *width),
            };
            let value = match letter {
                'y' if width == 2 => year % 100,
                'y' => year,
                'M' => at.month(),
                'd' => at.day(),
                'H' => hour,
                'k' => (hour + 23) % 24 + 1,
                'h' => (hour + 11) % 12 + 1,
                'm' => at.minute(),
                's' => at.second(),
                'S' => at.timestamp_subsec_millis(),
                _ => {
                    text.push_str(if hour < 12 { "AM" } else { "PM" });
                    continue;
                }
            };
            text.push_str(&format!("{value:0width$}"));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn format(pattern: &str, millis: i64) -> String {
        DateFormat::parse(pattern).expect("sound").format(millis)
    }

    #[test]
    fn times_in_javas_forms() {
        let kafkas = "yyyy-MM-dd HH:mm:ss:SSS";
        assert_eq!(format(kafkas, 0), "1970-01-01 00:00:00:000");
        assert_eq!(format(kafkas, 951_827_401_250), "2000-02-29 12:30:01:250");
        assert_eq!(
            format("yy/M/d h 'Uhr' a", 951_827_401_250),
            "00/2/29 12 Uhr PM"
        );
        assert!(DateFormat::parse("zzz").is_err());
        assert!(DateFormat::parse("MMM").is_err());
    }
}
