//! Parses the values of `--to-datetime` and `--by-duration`.

use chrono::DateTime;
use highwater_config::iso_duration_ms;

/// Milliseconds since 1970 of `2026-01-31T12:00:00.000`, in UTC unless a zone follows (`Z`, `+01`, `+0100`, `+01:00`).
///
/// Error messages are the same as Java's.
pub(super) fn parse_datetime(text: &str) -> Result<i64, String> {
    let Some((_, time)) = text.split_once('T') else {
        return Err(
            "java.text.ParseException: Error parsing timestamp. It does not contain a 'T' according to ISO8601 format"
                .to_owned(),
        );
    };
    let zone = if time.contains(['Z', '+', '-']) {
        ""
    } else {
        "Z"
    };
    // Java reads the digits after the dot as a count of milliseconds, so ".5" is 5 ms. "%f" reads them as a count too.
    DateTime::parse_from_str(&format!("{text}{zone}"), "%Y-%m-%dT%H:%M:%S.%f%#z")
        .ok()
        .filter(|at| at.timestamp_subsec_nanos() < 1000)
        .map(|at| at.timestamp() * 1000 + i64::from(at.timestamp_subsec_nanos()))
        .ok_or_else(|| format!("java.text.ParseException: Unparseable date: \"{text}\""))
}

/// Converts a duration such as `P1DT2H3M4.5S`, with optional signs, to milliseconds.
///
/// Error messages are the same as Java's.
pub(super) fn parse_duration(text: &str) -> Result<i64, String> {
    iso_duration_ms(text).ok_or_else(|| "Text cannot be parsed to a Duration".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn points_in_time() {
        for (text, millis) in [
            ("1970-01-01T00:00:00.000", 0),
            ("2000-02-29T12:30:01.250", 951_827_401_250),
            ("2026-11-30T06:00:00.000Z", 1_796_018_400_000),
            ("2026-11-30T07:00:00.000+01:00", 1_796_018_400_000),
            ("2026-11-30T04:30:00.000-0130", 1_796_018_400_000),
            ("2026-11-30T07:00:00.000+01", 1_796_018_400_000),
            ("1970-1-1T0:0:1.5", 1_005),
            ("1969-12-31T23:59:59.999", -1),
        ] {
            assert_eq!(parse_datetime(text), Ok(millis), "{text}");
        }
        for wrong in [
            "2001-02-29T00:00:00.000",
            "2001-01-01T24:00:00.000",
            "2001-01-01T00:00:00",
            "2001-01-01T00:00:60.000",
            "2001-01-01T00:00:00.1000",
            "2001-01-01T00:00:00.000+24",
            "x",
        ] {
            assert!(parse_datetime(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn durations() {
        for (text, millis) in [
            ("PT1H", 3_600_000),
            ("P1DT2H3M4.5S", 93_784_500),
            ("p2d", 172_800_000),
            ("-PT1S", -1_000),
            ("PT-0.25S", -250),
        ] {
            assert_eq!(parse_duration(text), Ok(millis), "{text}");
        }
        for wrong in ["", "P", "PT", "1H", "PT1X", "PT1.5H", "P1H"] {
            assert!(parse_duration(wrong).is_err(), "{wrong}");
        }
    }
}
