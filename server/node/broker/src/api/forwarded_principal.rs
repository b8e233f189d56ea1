//! The principal in an Envelope: a version, and Kafka's DefaultPrincipalData.

use bytes::{Buf, Bytes};
use highwater_network::{Proof, Session};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::DefaultPrincipalData;
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

const VERSION: i16 = 0;

pub(super) fn encode(session: &Session) -> Result<Bytes, ResponseError> {
    let (kind, name) = session.principal().split_once(':').unwrap_or_default();
    let mut bytes = VERSION.to_be_bytes().to_vec();
    let encoded = DefaultPrincipalData::default()
        .with_type(StrBytes::from_string(kind.to_owned()))
        .with_name(StrBytes::from_string(name.to_owned()))
        .with_token_authenticated(session.is_by_token())
        .encode(&mut bytes, VERSION);
    encoded.map_err(|_| ResponseError::UnknownServerError)?;
    Ok(bytes.into())
}

pub(super) fn decode(bytes: Option<Bytes>) -> Result<Session, ResponseError> {
    let unreadable = ResponseError::PrincipalDeserializationFailure;
    let mut bytes = bytes.ok_or(unreadable)?;
    if bytes.try_get_i16() != Ok(VERSION) {
        return Err(unreadable);
    }
    let data = DefaultPrincipalData::decode(&mut bytes, VERSION).map_err(|_| unreadable)?;
    let proof = Proof::Forwarded {
        by_token: data.token_authenticated,
    };
    Ok(Session::new(format!("{}:{}", data._type, data.name), proof))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_controller_learns_the_principal_and_of_a_token_but_never_takes_it_for_its_own_node() {
        for (proof, by_token) in [(Proof::OwnNode, false), (Proof::DelegationToken, true)] {
            let bytes = encode(&Session::new("User:CN=a:b", proof)).unwrap();
            let session = decode(Some(bytes.clone())).unwrap();
            assert_eq!(session.principal(), "User:CN=a:b");
            assert_eq!(session.proof(), Proof::Forwarded { by_token });
            for length in 0..bytes.len() {
                let error = decode(Some(bytes.slice(..length))).unwrap_err();
                assert_eq!(error.code(), 97, "{length} bytes");
            }
        }
        assert!(decode(None).is_err());
    }
}
