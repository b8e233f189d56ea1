//! Picks single messages of Kafka's protocol out of the byte streams, so that they can be held back.

use std::net::IpAddr;

use super::fabric::EndId;

/// The size of a request, and its API key.
const HEAD_BYTES: usize = 6;
const API_KEY_BYTES: usize = 2;

/// Which message is to be held back.
#[derive(Debug, Clone)]
pub struct Trap {
    /// Of the request.
    pub api_key: i16,
    /// The port that the request goes to, if that matters.
    pub port: Option<u16>,
    /// Whether it is the answer that is held, and not the request.
    pub is_answer: bool,
    /// The machines that the message may come from.
    pub senders: Vec<IpAddr>,
    /// The machines that it may go to.
    pub receivers: Vec<IpAddr>,
}

/// A message that is held back.
#[derive(Debug, Clone, Copy)]
pub struct Held {
    /// The machine that sent it.
    pub from: IpAddr,
    /// The machine that it goes to.
    pub to: IpAddr,
    pub(super) end: EndId,
}

impl Trap {
    pub(super) fn fits(&self, api_key: i16, port: u16, is_answer: bool, message: Held) -> bool {
        (self.api_key, self.is_answer) == (api_key, is_answer)
            && self.port.is_none_or(|own| own == port)
            && self.senders.contains(&message.from)
            && self.receivers.contains(&message.to)
    }
}

/// Follows the requests of one connection, however they are split into writes.
#[derive(Default)]
pub(super) struct Frames {
    head: Vec<u8>,
    body_left: usize,
    last_api_key: Option<i16>,
}

impl Frames {
    /// The API key of the last request whose head these bytes complete.
    pub(super) fn on_written(&mut self, mut bytes: &[u8]) -> Option<i16> {
        let mut begun = None;
        loop {
            let skipped = self.body_left.min(bytes.len());
            self.body_left -= skipped;
            bytes = &bytes[skipped..];
            let (head, rest) = bytes.split_at(bytes.len().min(HEAD_BYTES - self.head.len()));
            self.head.extend_from_slice(head);
            bytes = rest;
            let [a, b, c, d, high, low] = self.head[..] else {
                return begun;
            };
            self.head.clear();
            self.body_left =
                (u32::from_be_bytes([a, b, c, d]) as usize).saturating_sub(API_KEY_BYTES);
            begun = Some(i16::from_be_bytes([high, low]));
            self.last_api_key = begun;
        }
    }

    pub(super) fn last_api_key(&self) -> Option<i16> {
        self.last_api_key
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_request_is_found_however_the_bytes_are_split() {
        let stream = [0, 0, 0, 4, 0, 1, 9, 9, 0, 0, 0, 2, 0, 56];
        for size in 1..=8 {
            let mut frames = Frames::default();
            let found = stream
                .chunks(size)
                .filter_map(|bytes| frames.on_written(bytes));
            assert_eq!(Vec::from_iter(found), [1, 56]);
        }
    }
}
