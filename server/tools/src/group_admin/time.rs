//! Points in time and durations as `--to-datetime` and `--by-duration` take them.

use chrono::DateTime;

/// Milliseconds since 1970 of `2026-01-31T12:00:00.000`, in UTC unless a zone follows (`Z`, `+01`, `+0100`, `+01:00`).
///
/// The text of an error is as Java's.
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

fn number(text: &str) -> Option<i64> {
    let is_number = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    is_number.then(|| text.parse().ok()).flatten()
}

/// Milliseconds of `P1DT2H3M4.5S`, with signs where they are wanted.
///
/// The text of an error is Java's.
pub(super) fn parse_duration(text: &str) -> Result<i64, String> {
    duration(text).ok_or_else(|| "Text cannot be parsed to a Duration".to_owned())
}

fn duration(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let (sign, body) = match text.strip_prefix('-') {
        Some(body) => (-1, body),
        None => (1, text.strip_prefix('+').unwrap_or(&text)),
    };
    let body = body.strip_prefix('P')?;
    let (days, time) = match body.split_once('T') {
        Some((_, "")) => return None,
        Some((days, time)) => (days, time),
        None => (body, ""),
    };
    let mut total = 0i64;
    if !days.is_empty() {
        total = amount(days.strip_suffix('D')?, false)?.checked_mul(86_400)?;
    } else if time.is_empty() {
        return None;
    }
    let mut rest = time;
    for (unit, millis, is_decimal) in [('H', 3_600, false), ('M', 60, false), ('S', 1, true)] {
        if let Some((text, after)) = rest.split_once(unit) {
            total = total.checked_add(amount(text, is_decimal)?.checked_mul(millis)?)?;
            rest = after;
        }
    }
    rest.is_empty().then_some(sign * total)
}

/// A number with an optional sign, times 1000.
fn amount(text: &str, is_decimal: bool) -> Option<i64> {
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => (-1, digits),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let (whole, fraction) = match digits.split_once('.') {
        Some((whole, fraction)) if is_decimal && fraction.len() <= 9 => (whole, fraction),
        Some(_) => return None,
        None => (digits, ""),
    };
    let millis = match fraction {
        "" => 0,
        fraction => number(format!("{fraction:0<3}").get(..3)?)?,
    };
    Some(sign * (number(whole)?.checked_mul(1000)? + millis))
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
