//! Names as Kafka writes them.

use kafka_protocol::ResponseError;

/// Turns a name like `ListOffsets` into `LIST_OFFSETS`.
pub fn constant_name(name: &str) -> String {
    let mut constant = String::new();
    for character in name.chars() {
        if character.is_ascii_uppercase() && !constant.is_empty() {
            constant.push('_');
        }
        constant.push(character.to_ascii_uppercase());
    }
    constant
}

/// Kafka's name of an error code, such as `UNKNOWN_TOPIC_OR_PARTITION` for 3; `None` for 0 and for an unknown code.
pub fn error_name(code: i16) -> Option<String> {
    match ResponseError::try_from_code(code)? {
        ResponseError::Unknown(_) => None,
        error => Some(constant_name(&format!("{error:?}"))),
    }
}

/// Any error code as a page shows it: `NOT_LEADER_OR_FOLLOWER` for 6, `NONE` for 0, and `error -99` for an unknown one.
pub fn error_label(code: i16) -> String {
    match code {
        0 => "NONE".to_owned(),
        code => error_name(code).unwrap_or_else(|| format!("error {code}")),
    }
}

/// An error code for a message: kafka-protocol's name for it, or else the number.
pub fn error_text(code: i16) -> String {
    ResponseError::try_from_code(code).map_or_else(|| code.to_string(), |error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_code_has_a_label() {
        assert_eq!(error_label(6), "NOT_LEADER_OR_FOLLOWER");
        assert_eq!(error_label(19), "NOT_ENOUGH_REPLICAS");
        assert_eq!(error_label(0), "NONE");
        assert_eq!(error_label(-99), "error -99");
    }

    #[test]
    fn errors_have_kafkas_names() {
        assert_eq!(error_name(6).as_deref(), Some("NOT_LEADER_OR_FOLLOWER"));
        assert_eq!(error_name(-1).as_deref(), Some("UNKNOWN_SERVER_ERROR"));
        assert_eq!(
            error_name(136).as_deref(),
            Some("CONTROLLER_ID_NOT_REGISTERED")
        );
        assert_eq!(error_name(0), None);
        assert_eq!(error_name(12_345), None);
    }
}
