//! One connection's TLS without its socket, on rustls' unbuffered API: the buffered one reads 4 KiB at a time and keeps
//! its buffers.

use std::io::IoSlice;

use rustls::client::UnbufferedClientConnection;
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{
    ConnectionState, EncodeError, EncryptError, UnbufferedStatus, WriteTraffic,
};
use rustls::{CommonState, Error, InvalidMessage, ProtocolVersion};
use tokio::io::ReadBuf;

use super::buffer::{BUFFER_BYTES, Buffer};
use crate::tls::hello;

pub(super) const HANDSHAKE: u8 = 22;
const HEADER_BYTES: usize = 5;
/// The most plain text in a record.
const RECORD_BYTES: usize = 16 * 1024;
pub(super) const MAX_WIRE_RECORD_BYTES: usize = HEADER_BYTES + RECORD_BYTES + 2048;
/// The most that the records of one handshake message may take.
const MAX_HELD_BYTES: usize = 96 * 1024;
/// With the records' overhead it fits into one buffer.
const MAX_UNSENT_BYTES: usize = BUFFER_BYTES - RECORD_BYTES;

pub(crate) enum Side {
    Server(UnbufferedServerConnection),
    Client(UnbufferedClientConnection),
}

/// What to do once rustls has nothing more to say.
#[derive(Clone, Copy)]
enum Then<'a> {
    Return,
    Encrypt(&'a [u8]),
    Close,
}

/// What comes out of rustls.
#[derive(Default)]
pub(super) struct Output {
    pub(super) unsent: Buffer,
    /// The end of a record that the reader had no room for, from `taken` on.
    plain: Vec<u8>,
    taken: usize,
    pub(super) peer_has_closed: bool,
}

pub(crate) struct Session {
    side: Side,
    pub(super) received: Buffer,
    /// How much of `received` rustls has seen and still needs. It gets one record at a time, so that it decrypts nothing
    /// that nobody asked for.
    shown: usize,
    pub(super) output: Output,
    pub(super) failure: Option<Error>,
}

impl Session {
    pub(crate) fn new(side: Side) -> Box<Self> {
        Box::new(Self {
            side,
            received: Buffer::default(),
            shown: 0,
            output: Output::default(),
            failure: None,
        })
    }

    pub(crate) fn state(&self) -> &CommonState {
        match &self.side {
            Side::Server(connection) => connection,
            Side::Client(connection) => connection,
        }
    }

    /// The length of the next record, if it has arrived.
    fn next_record(&self) -> Result<Option<usize>, Error> {
        let unseen = &self.received.filled()[self.shown..];
        let Some(&[_, _, _, high, low]) = unseen.first_chunk::<HEADER_BYTES>() else {
            return Ok(None);
        };
        let length = HEADER_BYTES + usize::from(u16::from_be_bytes([high, low]));
        if length > MAX_WIRE_RECORD_BYTES || self.shown + length > MAX_HELD_BYTES {
            return Err(InvalidMessage::MessageTooLarge.into());
        }
        Ok((length <= unseen.len()).then_some(length))
    }

    /// Whether [`Self::decrypt`] has something to say without more bytes.
    pub(super) fn is_readable(&self) -> bool {
        !self.output.plain.is_empty()
            || self.output.peer_has_closed
            || self.failure.is_some()
            || !matches!(self.next_record(), Ok(None))
    }

    /// Goes as far in the handshake as what was received allows.
    pub(crate) fn advance_handshake(&mut self) -> Result<(), Error> {
        self.run(&mut ReadBuf::new(&mut []), Then::Return)?;
        while self.state().is_handshaking() {
            self.hide_server_name();
            if !self.take_record(&mut ReadBuf::new(&mut []))? {
                break;
            }
        }
        Ok(())
    }

    /// Looks at the next record if it may begin a client's hello. TLS 1.3 can have a second one.
    fn hide_server_name(&mut self) {
        if let (Side::Server(_), 0, Ok(Some(length))) = (&self.side, self.shown, self.next_record())
            && self.state().protocol_version() != Some(ProtocolVersion::TLSv1_2)
            && let [HANDSHAKE, _, _, _, _, message @ ..] = &mut self.received.filled_mut()[..length]
        {
            hello::hide_server_name(message);
        }
    }

    /// Lets `other` receive what this one has to send, and says how many bytes that were.
    pub(crate) fn hand_over(&mut self, other: &mut Session) -> usize {
        let bytes = self.output.unsent.filled();
        let count = bytes.len();
        other.received.room(count)[..count].copy_from_slice(bytes);
        other.received.commit(count);
        self.output.unsent.consume(count);
        count
    }

    /// Fills `to` from the records that have arrived.
    pub(super) fn decrypt(&mut self, to: &mut ReadBuf<'_>) -> Result<(), Error> {
        let output = &mut self.output;
        let left = &output.plain[output.taken..];
        let count = left.len().min(to.remaining());
        to.put_slice(&left[..count]);
        output.taken += count;
        if output.taken == output.plain.len() {
            (output.plain, output.taken) = (Vec::new(), 0);
        }
        while to.remaining() > 0 && self.take_record(to)? {}
        Ok(())
    }

    fn take_record(&mut self, to: &mut ReadBuf<'_>) -> Result<bool, Error> {
        self.check()?;
        if self.output.peer_has_closed {
            return Ok(false);
        }
        let next = self.next_record();
        let Some(length) = next.inspect_err(|error| self.failure = Some(error.clone()))? else {
            return Ok(false);
        };
        self.shown += length;
        self.run(to, Then::Return).map(|()| true)
    }

    /// Encrypts from the front of `slices` into full records, and says how much it took.
    pub(super) fn encrypt(&mut self, slices: &[IoSlice<'_>]) -> Result<usize, Error> {
        let offered: usize = slices.iter().map(|slice| slice.len()).sum();
        let count = offered.min(MAX_UNSENT_BYTES.saturating_sub(self.output.unsent.filled().len()));
        let (mut left, mut gathered) = (count, Vec::new());
        for slice in slices {
            let mut slice = &slice[..slice.len().min(left)];
            while !slice.is_empty() {
                let length = if gathered.is_empty()
                    && (slice.len() >= RECORD_BYTES || slice.len() == left)
                {
                    let length = slice.len().min(RECORD_BYTES);
                    self.send(Then::Encrypt(&slice[..length]))?;
                    length
                } else {
                    let room = RECORD_BYTES - gathered.len();
                    let length = slice.len().min(room);
                    gathered.reserve_exact(left.min(room));
                    gathered.extend_from_slice(&slice[..length]);
                    if length == room || length == left {
                        self.send(Then::Encrypt(&gathered))?;
                        gathered.clear();
                    }
                    length
                };
                (slice, left) = (&slice[length..], left - length);
            }
        }
        Ok(count)
    }

    /// Adds close_notify to what is unsent.
    pub(super) fn close(&mut self) -> Result<(), Error> {
        self.send(Then::Close)
    }

    fn send(&mut self, then: Then<'_>) -> Result<(), Error> {
        self.run(&mut ReadBuf::new(&mut []), then)
    }

    fn check(&self) -> Result<(), Error> {
        self.failure.clone().map_or(Ok(()), Err)
    }

    fn run(&mut self, to: &mut ReadBuf<'_>, then: Then<'_>) -> Result<(), Error> {
        self.check()?;
        loop {
            match self.step(to, then) {
                Ok(true) => return Ok(()),
                Ok(false) => {}
                Err(error) => {
                    // The alert that tells the peer why.
                    while self.state().wants_write() && self.step(to, Then::Return).is_ok() {}
                    self.failure = Some(error.clone());
                    return Err(error);
                }
            }
        }
    }

    /// Whether rustls has come to rest.
    fn step(&mut self, to: &mut ReadBuf<'_>, then: Then<'_>) -> Result<bool, Error> {
        let shown = &mut self.received.filled_mut()[..self.shown];
        let (used, result) = match &mut self.side {
            Side::Server(side) => self.output.take(side.process_tls_records(shown), to, then),
            Side::Client(side) => self.output.take(side.process_tls_records(shown), to, then),
        };
        self.received.consume(used);
        self.shown -= used;
        result
    }

    /// The bytes of memory that its buffers hold.
    #[cfg(test)]
    pub(crate) fn buffered_bytes(&self) -> usize {
        self.received.capacity() + self.output.unsent.capacity() + self.output.plain.capacity()
    }
}

impl Output {
    fn take<Data>(
        &mut self,
        UnbufferedStatus { mut discard, state }: UnbufferedStatus<'_, '_, Data>,
        to: &mut ReadBuf<'_>,
        then: Then<'_>,
    ) -> (usize, Result<bool, Error>) {
        let result = state.and_then(|state| {
            match state {
                ConnectionState::ReadTraffic(mut traffic) => {
                    while let Some(record) = traffic.next_record().transpose()? {
                        discard += record.discard;
                        let (now, later) = record
                            .payload
                            .split_at(record.payload.len().min(to.remaining()));
                        to.put_slice(now);
                        self.plain.extend_from_slice(later);
                    }
                }
                ConnectionState::EncodeTlsData(mut data) => {
                    let written = match data.encode(self.unsent.room(1)) {
                        Err(EncodeError::InsufficientSize(size)) => {
                            data.encode(self.unsent.room(size.required_size))
                        }
                        other => other,
                    };
                    self.unsent
                        .commit(written.map_err(|_| Error::EncryptError)?);
                }
                // It leaves in order with all else that is unsent.
                ConnectionState::TransmitTlsData(data) => data.done(),
                ConnectionState::PeerClosed => self.peer_has_closed = true,
                ConnectionState::WriteTraffic(traffic) => {
                    return self.write(traffic, then).map(|()| true);
                }
                _ if matches!(then, Then::Encrypt(_)) => {
                    return Err(Error::General("the connection is closed".into()));
                }
                _ => return Ok(true),
            }
            Ok(false)
        });
        (discard, result)
    }

    fn write<Data>(
        &mut self,
        mut traffic: WriteTraffic<'_, Data>,
        then: Then<'_>,
    ) -> Result<(), Error> {
        // Besides the record's own overhead there may be a key update or two.
        const OVERHEAD_BYTES: usize = 256;
        let written = match then {
            Then::Return => return Ok(()),
            Then::Encrypt(bytes) => {
                traffic.encrypt(bytes, self.unsent.room(bytes.len() + OVERHEAD_BYTES))
            }
            Then::Close => traffic.queue_close_notify(self.unsent.room(OVERHEAD_BYTES)),
        };
        self.unsent
            .commit(written.map_err(|error: EncryptError| Error::General(error.to_string()))?);
        Ok(())
    }
}
