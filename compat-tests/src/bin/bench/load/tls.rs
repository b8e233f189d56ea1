//! TLS 1.3 for a load that shares its cores with the broker: rustls shakes hands, and the records are handled here, so that
//! they are read in large pieces and those that nobody looks at are not decrypted.

use std::io::{self, IoSlice, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::ops::Range;

use anyhow::{Result, anyhow, bail};
use compat_tests::raw::Connection;
use compat_tests::security::Tls;
use kafka_protocol::messages::ApiVersionsRequest;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use rustls::crypto::ring::cipher_suite::TLS13_AES_256_GCM_SHA384;
use rustls::{ClientConnection, ConnectionTrafficSecrets};

const HEADER_BYTES: usize = 5;
const TAG_BYTES: usize = 16;
const MOST_CONTENT_BYTES: usize = 16 << 10;
/// Of one read or write.
const PIECE_BYTES: usize = 256 << 10;
const APPLICATION_DATA: u8 = 23;

/// Connects with the cipher suite that the Java client and librdkafka prefer.
pub(super) fn connect(address: SocketAddr) -> Result<Connection> {
    let mut config = Tls::trusting("ca").config(&[TLS13_AES_256_GCM_SHA384])?;
    config.enable_secret_extraction = true;
    let mut connection = Connection::open(address)?.secured(config)?;
    // Session tickets come before the first reply, and are left to rustls.
    connection.call(0, &ApiVersionsRequest::default())?;
    Ok(connection)
}

/// Takes over from rustls, which must have no bytes pending.
pub(super) fn take_over(tls: ClientConnection) -> Result<(Outgoing, Incoming)> {
    let secrets = tls.dangerous_extract_secrets()?;
    let outgoing = Outgoing {
        cipher: Cipher::new(secrets.tx)?,
        buffer: Vec::new(),
    };
    let incoming = Incoming {
        cipher: Cipher::new(secrets.rx)?,
        buffer: vec![0; PIECE_BYTES],
        received: 0..0,
        content: 0..0,
        overhead_bytes: None,
    };
    Ok((outgoing, incoming))
}

struct Cipher {
    key: LessSafeKey,
    iv: [u8; 12],
    sequence: u64,
}

impl Cipher {
    fn new((sequence, secrets): (u64, ConnectionTrafficSecrets)) -> Result<Self> {
        let ConnectionTrafficSecrets::Aes256Gcm { key, iv } = secrets else {
            bail!("another cipher than was offered");
        };
        let key = UnboundKey::new(&AES_256_GCM, key.as_ref())
            .map_err(|_| anyhow!("no key of AES-256"))?;
        Ok(Self {
            key: LessSafeKey::new(key),
            iv: iv.as_ref().try_into()?,
            sequence,
        })
    }

    fn next_nonce(&mut self) -> Nonce {
        let mut nonce = self.iv;
        for (byte, mask) in nonce[4..].iter_mut().zip(self.sequence.to_be_bytes()) {
            *byte ^= mask;
        }
        self.sequence += 1;
        Nonce::assume_unique_for_key(nonce)
    }
}

pub(super) struct Outgoing {
    cipher: Cipher,
    buffer: Vec<u8>,
}

impl Outgoing {
    /// Sends all of `parts`. As with real clients, each begins a record.
    pub(super) fn write(
        &mut self,
        mut tcp: &TcpStream,
        parts: &[IoSlice<'_>],
    ) -> io::Result<usize> {
        self.buffer.clear();
        for content in parts
            .iter()
            .flat_map(|part| part.chunks(MOST_CONTENT_BYTES))
        {
            if self.buffer.len() >= PIECE_BYTES {
                tcp.write_all(&self.buffer)?;
                self.buffer.clear();
            }
            self.seal(content)?;
        }
        tcp.write_all(&self.buffer)?;
        Ok(parts.iter().map(|part| part.len()).sum())
    }

    fn seal(&mut self, content: &[u8]) -> io::Result<()> {
        let [high, low] = ((content.len() + 1 + TAG_BYTES) as u16).to_be_bytes();
        let header = [APPLICATION_DATA, 3, 3, high, low];
        self.buffer.extend(header);
        let start = self.buffer.len();
        self.buffer.extend_from_slice(content);
        self.buffer.push(APPLICATION_DATA);
        let (nonce, body) = (self.cipher.next_nonce(), &mut self.buffer[start..]);
        let tag = self
            .cipher
            .key
            .seal_in_place_separate_tag(nonce, Aad::from(header), body);
        let tag = tag.map_err(|_| io::Error::other("a record cannot be encrypted"))?;
        self.buffer.extend_from_slice(tag.as_ref());
        Ok(())
    }
}

pub(super) struct Incoming {
    cipher: Cipher,
    buffer: Vec<u8>,
    /// Records that were not looked at yet; the last may be a part.
    received: Range<usize>,
    /// What is left of the record that was decrypted last.
    content: Range<usize>,
    /// What that record had beside its content: Java pads each by the same amount, rustls none.
    overhead_bytes: Option<usize>,
}

impl Incoming {
    /// Waits for one record at most, and adds those that have come with it.
    pub(super) fn read(&mut self, tcp: &TcpStream, out: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < out.len() {
            if self.content.is_empty() {
                if filled > 0 && self.whole_record().is_none() {
                    break;
                }
                let record = self.next_record(tcp)?;
                self.open(record)?;
            }
            let taken = (&self.buffer[self.content.clone()]).read(&mut out[filled..])?;
            self.content.start += taken;
            filled += taken;
        }
        Ok(filled)
    }

    /// Decrypts only the record in which the skipped bytes end. Had a broker padded unevenly, the caller would find
    /// other bytes there than it expects.
    pub(super) fn skip(&mut self, tcp: &TcpStream, mut left: usize) -> io::Result<()> {
        while left > self.content.len() {
            left -= self.content.len();
            self.content = 0..0;
            let record = self.next_record(tcp)?;
            match self
                .overhead_bytes
                .and_then(|overhead| record.len().checked_sub(overhead))
            {
                Some(content_bytes) if content_bytes <= left => {
                    self.cipher.sequence += 1;
                    left -= content_bytes;
                }
                _ => self.open(record)?,
            }
        }
        self.content.start += left;
        Ok(())
    }

    fn whole_record(&self) -> Option<Range<usize>> {
        let [_, _, _, high, low] = *self.buffer[self.received.clone()].first_chunk()?;
        let end = self.received.start + HEADER_BYTES + usize::from(u16::from_be_bytes([high, low]));
        (end <= self.received.end).then_some(self.received.start..end)
    }

    fn next_record(&mut self, mut tcp: &TcpStream) -> io::Result<Range<usize>> {
        loop {
            if let Some(record) = self.whole_record() {
                self.received.start = record.end;
                return Ok(record);
            }
            self.buffer.copy_within(self.received.clone(), 0);
            let kept = self.received.len();
            match tcp.read(&mut self.buffer[kept..])? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                got => self.received = 0..kept + got,
            }
        }
    }

    fn open(&mut self, record: Range<usize>) -> io::Result<()> {
        let nonce = self.cipher.next_nonce();
        let (header, body) = self.buffer[record.clone()].split_at_mut(HEADER_BYTES);
        let padded = self
            .cipher
            .key
            .open_in_place(nonce, Aad::from(header), body);
        let padded = padded.map_err(|_| io::Error::other("a record cannot be decrypted"))?;
        let length = padded.iter().rposition(|&byte| byte != 0);
        let length = length.filter(|&at| padded[at] == APPLICATION_DATA);
        let length = length.ok_or_else(|| io::Error::other("an alert or new keys under load"))?;
        let start = record.start + HEADER_BYTES;
        self.content = start..start + length;
        self.overhead_bytes = Some(record.len() - length);
        Ok(())
    }
}
