//! Reading SCRAM's messages. Each reader gives `None` for what is not its message.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use super::membership;
use crate::sasl::gs2;

/// Far above any real message. An exchange keeps two of them, for a stranger.
const MAX_BYTES: usize = 8192;

pub(super) struct ClientFirst<'a> {
    pub(super) identity: Option<String>,
    pub(super) user: String,
    pub(super) nonce: &'a str,
    /// Whether the user is the id of a delegation token.
    pub(super) by_token: bool,
    /// See [`membership`].
    pub(super) member_mark: Option<&'a str>,
    /// The part that is signed.
    pub(super) bare: &'a str,
}

impl<'a> ClientFirst<'a> {
    pub(super) fn read(token: &'a [u8]) -> Option<Self> {
        let (identity, bare) = gs2::split_header(text(token)?)?;
        let mut fields = bare.split(',');
        let user = gs2::unescape(fields.next()?.strip_prefix("n=")?)?;
        let nonce = nonce(fields.next()?)?;
        let (mut by_token, mut member_mark) = (false, None);
        for extension in fields {
            match extension.split_once('=')? {
                ("tokenauth", value) => by_token = value.eq_ignore_ascii_case("true"),
                (membership::EXTENSION, value) => member_mark = Some(value),
                _ => {}
            }
        }
        Some(Self {
            identity,
            user,
            nonce,
            by_token,
            member_mark,
            bare,
        })
    }
}

pub(super) struct ServerFirst<'a> {
    pub(super) nonce: &'a str,
    pub(super) salt: Vec<u8>,
    pub(super) iterations: i32,
    pub(super) text: &'a str,
}

impl<'a> ServerFirst<'a> {
    pub(super) fn read(token: &'a [u8]) -> Option<Self> {
        let text = text(token)?;
        let mut fields = text.split(',');
        Some(Self {
            nonce: nonce(fields.next()?)?,
            salt: bytes(fields.next()?, "s=")?,
            iterations: fields.next()?.strip_prefix("i=")?.parse().ok()?,
            text,
        })
    }
}

pub(super) struct ClientFinal<'a> {
    pub(super) nonce: &'a str,
    pub(super) proof: Vec<u8>,
    /// The part that is signed.
    pub(super) without_proof: &'a str,
}

impl<'a> ClientFinal<'a> {
    /// Like Kafka, this does not compare `c=` with the first message's header: clients send `biws` whatever that was.
    pub(super) fn read(token: &'a [u8]) -> Option<Self> {
        let (without_proof, proof) = text(token)?.rsplit_once(',')?;
        let mut fields = without_proof.split(',');
        bytes(fields.next()?, "c=")?;
        Some(Self {
            nonce: nonce(fields.next()?)?,
            proof: bytes(proof, "p=")?,
            without_proof,
        })
    }
}

/// The signature in the server's last message.
pub(super) fn server_signature(token: &[u8]) -> Option<Vec<u8>> {
    bytes(text(token)?.split(',').next()?, "v=")
}

fn text(token: &[u8]) -> Option<&str> {
    (token.len() <= MAX_BYTES).then(|| str::from_utf8(token).ok())?
}

fn nonce(field: &str) -> Option<&str> {
    (field.strip_prefix("r="))
        .filter(|nonce| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic()))
}

fn bytes(field: &str, prefix: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(field.strip_prefix(prefix)?).ok()
}
