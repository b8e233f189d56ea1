//! Dates, times and timestamps as text in ISO 8601.

use std::fmt::{self, Display, Formatter};

use chrono::{FixedOffset, NaiveDate, NaiveTime, TimeDelta};

use super::Node;
use super::logical::Logical;

const NANOS_PER_SECOND: i128 = 1_000_000_000;

/// A logical type that counts days, or parts of a second.
#[derive(Clone, Copy)]
pub(super) struct Time<'a> {
    name: &'a str,
    form: Form,
    /// How many decimal places of a second it keeps.
    places: u32,
}

#[derive(Clone, Copy)]
enum Form {
    Date,
    TimeOfDay,
    /// An instant, whose text needs an offset from UTC.
    Timestamp,
    LocalTimestamp,
}

impl<'a> Time<'a> {
    pub(super) fn of(node: &'a Node) -> Option<Self> {
        let Logical::Plain = node.logical? else {
            return None;
        };
        let name = node.properties.get("logicalType")?.as_str()?;
        let (form, unit) = name.rsplit_once('-').unwrap_or((name, ""));
        let form = match form {
            "date" => Form::Date,
            "time" => Form::TimeOfDay,
            "timestamp" => Form::Timestamp,
            "local-timestamp" => Form::LocalTimestamp,
            _ => return None,
        };
        let places = match unit {
            "millis" => 3,
            "micros" => 6,
            "nanos" => 9,
            _ => 0,
        };
        Some(Self { name, form, places })
    }

    /// The number that `text` stands for. `None` if it has another form, or would have to be rounded.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        let nanos = match self.form {
            Form::Date => return Some(since_epoch(text)?.num_days()),
            Form::TimeOfDay => nanos_of_day(text)?,
            Form::LocalTimestamp => local_nanos(text)?,
            Form::Timestamp => {
                let (local, offset) = text.split_at(text.rfind(['Z', 'z', '+', '-'])?);
                local_nanos(local.trim_end())? - offset_seconds(offset)? * NANOS_PER_SECOND
            }
        };
        let unit = NANOS_PER_SECOND / 10_i128.pow(self.places);
        (nanos / unit).try_into().ok().filter(|_| nanos % unit == 0)
    }
}

/// Says which values fit.
impl Display for Time<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let time = format!("14:30:00.{}", "0".repeat(self.places as usize));
        let (name, places) = (self.name, self.places);
        let (offset, example) = match self.form {
            Form::Date => {
                return write!(
                    f,
                    "date, which takes an integer, or text such as \"2025-01-31\""
                );
            }
            Form::TimeOfDay => ("no", time),
            Form::Timestamp => ("an", format!("2025-01-31T{time}Z")),
            Form::LocalTimestamp => ("no", format!("2025-01-31T{time}")),
        };
        write!(
            f,
            "{name}, which takes an integer, or text with {offset} offset and at most {places} decimal places, such \
             as \"{example}\""
        )
    }
}

fn since_epoch(date: &str) -> Option<TimeDelta> {
    // chrono would read `25-01-31` as the year 25.
    let date = Some(date).filter(|it| it.find('-') == Some(4))?;
    Some(date.parse::<NaiveDate>().ok()? - NaiveDate::from_ymd_opt(1970, 1, 1)?)
}

fn nanos_of_day(time: &str) -> Option<i128> {
    // chrono ignores what is finer than a nanosecond, and Avro has no leap seconds.
    let (whole, fraction) = time.split_once('.').unwrap_or((time, ""));
    if fraction.trim_end_matches('0').len() > 9 || whole.ends_with(":60") {
        return None;
    }
    let elapsed = time.parse::<NaiveTime>().ok()? - NaiveTime::MIN;
    elapsed.num_nanoseconds().map(i128::from)
}

fn local_nanos(text: &str) -> Option<i128> {
    let (date, time) = text.split_once(['T', 't', ' '])?;
    Some(i128::from(since_epoch(date)?.num_seconds()) * NANOS_PER_SECOND + nanos_of_day(time)?)
}

/// Of `Z`, `+01`, `+0100` or `+01:00`.
fn offset_seconds(text: &str) -> Option<i128> {
    let offset: FixedOffset = match text.replace(':', "").len() {
        1 if text.eq_ignore_ascii_case("z") => return Some(0),
        3 => format!("{text}:00").parse().ok()?,
        5 => text.parse().ok()?,
        _ => return None,
    };
    Some(offset.local_minus_utc().into())
}
