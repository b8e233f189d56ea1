//! A blocking client that frames Kafka's requests by hand, so that a test can also send what no real client would.

#![allow(dead_code, reason = "each test program uses a part of it")]

use std::io::{ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};

use bytes::{Buf, Bytes};
use kafka_protocol::messages::{RequestHeader, ResponseHeader};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};
use test_kit::wait::PATIENCE;

/// For the timeout in a request.
pub(crate) const PATIENCE_MS: i32 = PATIENCE.as_millis() as i32;

pub(crate) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

pub(crate) struct Client {
    pub(crate) stream: TcpStream,
    /// The correlation ids of the last request and of the last response.
    sent: i32,
    received: i32,
}

impl Client {
    pub(crate) fn to(address: impl ToSocketAddrs) -> Self {
        let stream = TcpStream::connect(address).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.set_write_timeout(Some(PATIENCE)).unwrap();
        Client {
            stream,
            sent: 0,
            received: 0,
        }
    }

    /// The header of the next request, for a test that writes the body itself.
    pub(crate) fn header(&mut self, api_key: i16, version: i16, is_flexible: bool) -> Vec<u8> {
        self.sent += 1;
        header(api_key, version, is_flexible, self.sent)
    }

    /// Sends `frame` behind its length.
    pub(crate) fn send_frame(&mut self, frame: &[u8]) {
        self.stream.write_all(&with_length(frame)).unwrap();
    }

    pub(crate) fn send<R: Request>(&mut self, request: &R, version: i16) {
        self.sent += 1;
        self.send_frame(&encode(request, version, self.sent));
    }

    /// The next response without its length. It must answer the oldest request that has no response yet.
    pub(crate) fn receive_frame(&mut self) -> Bytes {
        let frame = read_frame(&mut self.stream);
        self.received += 1;
        assert_eq!(frame.clone().get_i32(), self.received, "correlation id");
        frame
    }

    pub(crate) fn receive<R: Request>(&mut self, version: i16) -> R::Response {
        decode::<R>(self.receive_frame(), version)
    }

    pub(crate) fn call<R: Request>(&mut self, request: &R, version: i16) -> R::Response {
        self.send(request, version);
        self.receive::<R>(version)
    }

    /// Whether the broker closes the connection without another response.
    pub(crate) fn is_closed(&mut self) -> bool {
        match self.stream.read(&mut [0; 1]) {
            Ok(bytes) => bytes == 0,
            Err(error) if error.kind() == ErrorKind::ConnectionReset => false,
            Err(error) => panic!("neither a response nor the end of the connection: {error}"),
        }
    }
}

/// A request header of version 1 or, with `is_flexible`, 2.
fn header(api_key: i16, version: i16, is_flexible: bool, correlation_id: i32) -> Vec<u8> {
    let header = RequestHeader::default()
        .with_request_api_key(api_key)
        .with_request_api_version(version)
        .with_correlation_id(correlation_id)
        .with_client_id(Some("client".into()));
    let mut bytes = Vec::new();
    header
        .encode(&mut bytes, 1 + i16::from(is_flexible))
        .unwrap();
    bytes
}

/// A request behind its header.
pub(crate) fn encode<R: Request>(request: &R, version: i16, correlation_id: i32) -> Vec<u8> {
    let mut frame = header(
        R::KEY,
        version,
        R::header_version(version) == 2,
        correlation_id,
    );
    request.encode(&mut frame, version).unwrap();
    frame
}

pub(crate) fn with_length(frame: &[u8]) -> Vec<u8> {
    [&(frame.len() as i32).to_be_bytes(), frame].concat()
}

/// The next frame without its length.
pub(crate) fn read_frame(stream: &mut TcpStream) -> Bytes {
    let mut length = [0; 4];
    stream.read_exact(&mut length).unwrap();
    let mut frame = vec![0; i32::from_be_bytes(length) as usize];
    stream.read_exact(&mut frame).unwrap();
    frame.into()
}

/// The response in `frame`, which may hold nothing else.
pub(crate) fn decode<R: Request>(mut frame: Bytes, version: i16) -> R::Response {
    let header = ResponseHeader::decode(&mut frame, R::Response::header_version(version)).unwrap();
    assert!(header.unknown_tagged_fields.is_empty());
    let response = R::Response::decode(&mut frame, version).unwrap();
    assert!(frame.is_empty(), "bytes behind the response");
    response
}
