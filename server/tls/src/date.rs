//! The dates of certificates, as milliseconds since 1970.

use crate::der::{self, Element, Malformed};

pub(crate) const DAY_MS: i64 = 86_400_000;

/// The days from 1970 to the first of a month.
fn days_before(year: i64, month: i64) -> i64 {
    // Years that begin in March have the leap day last.
    let year = year - i64::from(month <= 2);
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leap_days + (153 * ((month + 9) % 12) + 2) / 5 - 719_468
}

/// Year, month, day, hour, minute and second in UTC.
fn fields(ms: i64) -> [i64; 6] {
    let (days, seconds) = (ms.div_euclid(DAY_MS), ms.rem_euclid(DAY_MS) / 1000);
    let mut year = 1971 + days.div_euclid(365);
    while days_before(year, 1) > days {
        year -= 1;
    }
    let month = (1..=12)
        .rfind(|&m| days_before(year, m) <= days)
        .unwrap_or(1);
    let day = days - days_before(year, month) + 1;
    [
        year,
        month,
        day,
        seconds / 3600,
        seconds / 60 % 60,
        seconds % 60,
    ]
}

pub(crate) fn parse(time: Element<'_>) -> Result<i64, Malformed> {
    let digits = time.content.strip_suffix(b"Z").ok_or(Malformed)?;
    if !digits.iter().all(u8::is_ascii_digit) {
        return Err(Malformed);
    }
    let pair = |at: usize| i64::from((digits[at] - b'0') * 10 + (digits[at + 1] - b'0'));
    let (year, at) = match (time.tag, digits.len()) {
        (der::UTC_TIME, 12) => (1950 + (pair(0) + 50) % 100, 2),
        (der::GENERALIZED_TIME, 14) => (pair(0) * 100 + pair(2), 4),
        _ => return Err(Malformed),
    };
    let days = days_before(year, pair(at)) + pair(at + 2) - 1;
    Ok(days * DAY_MS + (pair(at + 4) * 3600 + pair(at + 6) * 60 + pair(at + 8)) * 1000)
}

pub(crate) fn display(ms: i64) -> String {
    let [year, month, day, hour, minute, _] = fields(ms);
    format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02} UTC")
}

pub(crate) fn encode(ms: i64) -> Vec<u8> {
    let [year, month, day, hour, minute, second] = fields(ms);
    let text = format!("{year:04}{month:02}{day:02}{hour:02}{minute:02}{second:02}Z");
    match year {
        1950..2050 => der::encode(der::UTC_TIME, &[&text.as_bytes()[2..]]),
        _ => der::encode(der::GENERALIZED_TIME, &[text.as_bytes()]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_those_of_the_calendar() {
        assert_eq!(display(0), "1970-01-01 00:00 UTC");
        assert_eq!(display(951_827_696_000), "2000-02-29 12:34 UTC");
        assert_eq!(display(4_107_542_400_000), "2100-03-01 00:00 UTC");
        for ms in (-7000..50_000).map(|day| day * (DAY_MS + 1000)) {
            assert_eq!(parse(der::Reader(&encode(ms)).any().unwrap()), Ok(ms));
        }
    }
}
