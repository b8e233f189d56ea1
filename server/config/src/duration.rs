//! Durations in the form of ISO 8601.

/// The milliseconds of a duration such as `P1DT2H3M4.5S`, as Java's `Duration.parse` reads ISO 8601. `None` for any other
/// text, and for a duration that is too long.
pub fn iso_duration_ms(text: &str) -> Option<i64> {
    let text = text.to_ascii_uppercase();
    let (sign, body) = split_sign(&text);
    let body = body.strip_prefix('P')?;
    let (days, mut time) = match body.split_once('T') {
        Some((_, "")) => return None,
        Some(parts) => parts,
        None if body.is_empty() => return None,
        None => (body, ""),
    };
    let mut total_ms = match days {
        "" => 0,
        days => thousandths(days.strip_suffix('D')?, 0)?.checked_mul(86_400)?,
    };
    for (unit, seconds, max_decimals) in [('H', 3_600, 0), ('M', 60, 0), ('S', 1, 9)] {
        if let Some((amount, rest)) = time.split_once(unit) {
            let ms = thousandths(amount, max_decimals)?.checked_mul(seconds)?;
            total_ms = total_ms.checked_add(ms)?;
            time = rest;
        }
    }
    total_ms.checked_mul(sign).filter(|_| time.is_empty())
}

fn split_sign(text: &str) -> (i64, &str) {
    match text.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    }
}

/// A decimal number times 1000, cut off after three decimals.
fn thousandths(text: &str, max_decimals: usize) -> Option<i64> {
    let (sign, digits) = split_sign(text);
    let point = digits.split_once(['.', ',']).filter(|_| max_decimals > 0);
    let (whole, decimals) = point.unwrap_or((digits, ""));
    let is_number = !whole.is_empty()
        && decimals.len() <= max_decimals
        && (whole.bytes().chain(decimals.bytes())).all(|byte| byte.is_ascii_digit());
    let number: i64 = format!("{whole}{decimals:0<3.3}").parse().ok()?;
    is_number.then(|| sign * number)
}
