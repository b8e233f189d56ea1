//! The dates of certificates, as milliseconds since 1970.

use x509_parser::time::ASN1Time;

pub(crate) const DAY_MS: i64 = 86_400_000;

/// `None` outside the years 0 to 9999, which a certificate can name.
pub(crate) fn from_ms(ms: i64) -> Option<ASN1Time> {
    let time = ASN1Time::from_timestamp(ms.div_euclid(1000)).ok();
    time.filter(|time| time.to_datetime().year() >= 0)
}

pub(crate) fn display(ms: i64) -> String {
    match from_ms(ms).map(|time| time.to_datetime()) {
        Some(at) => format!("{} {:02}:{:02} UTC", at.date(), at.hour(), at.minute()),
        None => format!("{ms} ms after 1970"),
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
    }
}
