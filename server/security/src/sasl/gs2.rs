//! The header that SCRAM and OAUTHBEARER share (RFC 5801), and its way to write names.

/// Splits `n,[a=name],rest` into the authorization id, if there is one, and the rest. Channel binding is not taken.
pub(crate) fn split_header(message: &str) -> Option<(Option<String>, &str)> {
    match message.strip_prefix("n,")?.split_once(',')? {
        ("", rest) => Some((None, rest)),
        (identity, rest) => Some((Some(unescape(identity.strip_prefix("a=")?)?), rest)),
    }
}

pub(crate) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

/// `None` for an empty name, a NUL, and an equals sign that begins no escape.
pub(crate) fn unescape(text: &str) -> Option<String> {
    let mut parts = text.split('=');
    let mut name = parts.next()?.to_owned();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        name.push(match code {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        name.push_str(rest);
    }
    (!name.is_empty() && !name.contains('\0')).then_some(name)
}
