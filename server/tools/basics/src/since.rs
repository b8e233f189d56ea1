//! Parses the value of `consume --since` and `groups reset --to-datetime`.

use chrono::{DateTime, NaiveDate, NaiveDateTime};

const UNITS_MS: [(char, i64); 4] = [
    ('s', 1000),
    ('m', 60_000),
    ('h', 3_600_000),
    ('d', 86_400_000),
];

/// Converts an age, a date, a time or a number of milliseconds to milliseconds since 1970. The default time zone is
/// UTC.
pub fn parse(text: &str, now_ms: i64) -> Result<i64, String> {
    let age = UNITS_MS.into_iter().find_map(|(unit, ms)| {
        let count: u32 = text.strip_suffix(unit)?.parse().ok()?;
        Some(now_ms - i64::from(count) * ms)
    });
    // A shorter number is more likely a year or a count of seconds.
    let number = text
        .parse()
        .ok()
        .filter(|ms: &i64| *ms == 0 || *ms >= 100_000_000_000);
    let time = text.replacen(' ', "T", 1);
    let at = ["%FT%T%.f", "%FT%R"].into_iter().find_map(|format| {
        let zoned =
            DateTime::parse_from_str(&time, &format!("{format}%#z")).map(|it| it.naive_utc());
        zoned
            .or_else(|_| NaiveDateTime::parse_from_str(&time, format))
            .ok()
    });
    let at = at.or_else(|| {
        NaiveDate::parse_from_str(text, "%F")
            .ok()?
            .and_hms_opt(0, 0, 0)
    });
    let found = age
        .or(number)
        .or(at.map(|it| it.and_utc().timestamp_millis()));
    // ListOffsets gives negative timestamps other meanings.
    found.map(|ms| ms.max(0)).ok_or_else(|| {
        "expected an age (30s, 10m, 2h, 7d), a time (2026-01-31, 2026-01-31T12:00, 2026-01-31T12:00:00+01:00) or \
         milliseconds since 1970"
            .to_owned()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_dates_and_times_are_read_and_ambiguous_numbers_are_not() {
        const NOON: i64 = 1_769_860_800_000;
        for (text, before_noon_ms) in [
            ("90s", 90_000),
            ("2h", 7_200_000),
            ("4000000000d", NOON),
            ("2026-01-31", 43_200_000),
            ("2026-01-31T12:00", 0),
            ("2026-01-31 11:59:59.5", 500),
            ("2026-01-31T12:00:00Z", 0),
            ("2026-01-31T13:00+01:00", 0),
            ("1969-12-31T23:59:59.999", NOON),
            ("1769860800000", 0),
        ] {
            assert_eq!(parse(text, NOON), Ok(NOON - before_noon_ms), "{text}");
        }
        for text in [
            "",
            "10",
            "2026",
            "1769860800",
            "-5m",
            "yesterday",
            "2026-02-30",
        ] {
            assert!(parse(text, NOON).is_err(), "{text}");
        }
    }
}
