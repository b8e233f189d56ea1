//! Gets a client's hello past rustls' check of the server name.
//!
//! A listener ignores the name that a client asks for (SNI), but rustls 0.23 ends the handshake if that is no DNS name
//! by its rules. `304158772916` is none, and one container in 280 has such a host name. So [`hide_server_name`] gives
//! the extension a type that rustls does not know. Both sides sign the hello as it was sent, so [`as_sent`] puts the
//! type back wherever the hello is hashed. rustls 0.24 has `InvalidSniPolicy`, which will replace this file.

use std::borrow::Cow;

use rustls::crypto::hash::{Context, Hash, HashAlgorithm, Output};
use rustls::pki_types::ServerName;

const CLIENT_HELLO: u8 = 1;
const SERVER_NAME: [u8; 2] = [0, 0];
/// From the range for private use.
const HIDDEN_NAME: [u8; 2] = [0xff, 0x77];

/// `message` is the content of a handshake record. Nothing but a hello with a name that rustls refuses is changed.
pub(crate) fn hide_server_name(message: &mut [u8]) {
    if let Some(at) = refused_name(message, SERVER_NAME) {
        message[at..at + 2].copy_from_slice(&HIDDEN_NAME);
    }
}

/// Undoes [`hide_server_name`] in messages that begin with a hello.
pub(crate) fn as_sent(messages: &[u8]) -> Cow<'_, [u8]> {
    let mut messages = Cow::Borrowed(messages);
    if let Some(at) = refused_name(&messages, HIDDEN_NAME) {
        messages.to_mut()[at..at + 2].copy_from_slice(&SERVER_NAME);
    }
    messages
}

/// Where a hello, or its beginning, has an extension of this type with a name that rustls refuses.
fn refused_name(hello: &[u8], kind: [u8; 2]) -> Option<usize> {
    // Behind the message's length, the version and the random bytes.
    let mut rest = hello.strip_prefix(&[CLIENT_HELLO])?.get(3 + 2 + 32..)?;
    // The session, the suites and the kinds of compression.
    for width in [1, 2, 1] {
        sized(&mut rest, width)?;
    }
    let end = number(&mut rest, 2)? + hello.len() - rest.len();
    loop {
        let at = Some(hello.len() - rest.len()).filter(|&at| at < end)?;
        let (found, content) = (rest.split_off(..2)?, sized(&mut rest, 2)?);
        if found == kind {
            // Behind the length of the list and the kind of its first name.
            let name = sized(&mut content.get(3..)?, 2)?;
            return ServerName::try_from(name).is_err().then_some(at);
        }
    }
}

fn number(rest: &mut &[u8], width: usize) -> Option<usize> {
    let bytes = rest.split_off(..width)?.iter();
    Some(bytes.fold(0, |sum, &byte| sum << 8 | usize::from(byte)))
}

/// Takes bytes behind their length, which is `width` bytes wide.
fn sized<'a>(rest: &mut &'a [u8], width: usize) -> Option<&'a [u8]> {
    let length = number(rest, width)?;
    rest.split_off(..length)
}

/// The hash of a handshake's messages as they were sent. rustls gives it whole messages.
pub(crate) struct Transcript(pub(crate) &'static dyn Hash);

struct Hashing(Box<dyn Context>);

impl Hash for Transcript {
    fn start(&self) -> Box<dyn Context> {
        Box::new(Hashing(self.0.start()))
    }

    fn hash(&self, data: &[u8]) -> Output {
        self.0.hash(data)
    }

    fn output_len(&self) -> usize {
        self.0.output_len()
    }

    fn algorithm(&self) -> HashAlgorithm {
        self.0.algorithm()
    }
}

impl Context for Hashing {
    fn fork_finish(&self) -> Output {
        self.0.fork_finish()
    }

    fn fork(&self) -> Box<dyn Context> {
        Box::new(Self(self.0.fork()))
    }

    fn finish(self: Box<Self>) -> Output {
        self.0.finish()
    }

    fn update(&mut self, data: &[u8]) {
        self.0.update(&as_sent(data));
    }
}
