//! A blocking HTTP/1.1 client that keeps its connection alive, and never reconnects or retries by itself.

use std::io::{BufRead, BufReader, Read, Write};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::raw::Connection;

trait Stream: Read + Write + Send {}
impl<T: Read + Write + Send> Stream for T {}

#[derive(Debug)]
pub struct Response {
    pub status: u16,
    pub body: String,
    head: String,
}

impl Response {
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        header(&self.head, name)
    }

    /// # Errors
    /// When the status is not 200, or the body is not JSON.
    pub fn json(&self) -> Result<Value> {
        ensure!(self.status == 200, "status {}: {}", self.status, self.body);
        Ok(serde_json::from_str(&self.body)?)
    }
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut headers = head.lines().filter_map(|line| line.split_once(':'));
    let (_, value) = headers.find(|(key, _)| key.eq_ignore_ascii_case(name))?;
    Some(value.trim())
}

/// One connection, plain or with TLS. Its methods fail when the server closes it or a timeout expires.
pub struct HttpClient {
    stream: BufReader<Box<dyn Stream>>,
    headers: Vec<(&'static str, String)>,
}

impl HttpClient {
    /// Takes over the socket of `connection`, with its timeouts and its TLS session.
    pub fn new(connection: Connection) -> Result<Self> {
        let host = connection.stream().peer_addr()?.to_string();
        let stream: Box<dyn Stream> = match connection.into_parts() {
            (socket, Some(tls)) => Box::new(rustls::StreamOwned::new(tls, socket)),
            (socket, None) => Box::new(socket),
        };
        Ok(Self {
            stream: BufReader::new(stream),
            headers: vec![("Host", host), ("Content-Type", "application/json".into())],
        })
    }

    /// Adds or replaces a header for all further requests.
    #[must_use]
    pub fn with_header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.retain(|(other, _)| *other != name);
        self.headers.push((name, value.to_owned()));
        self
    }

    /// Sends a whole request, and only then reads the response. `route` is a method and a path, such as `GET /subjects`.
    pub fn call(&mut self, route: &str, body: &str) -> Result<Response> {
        self.write((self.head(route, Some(body.len())) + body).as_bytes())?;
        self.receive().with_context(|| route.to_owned())
    }

    /// Sends the head of a request. Without a length, the caller has to write the body in the chunked encoding.
    pub fn begin(&mut self, route: &str, length: Option<usize>) -> Result<()> {
        self.write(self.head(route, length).as_bytes())
    }

    pub fn write(&mut self, bytes: &[u8]) -> Result<()> {
        self.stream.get_mut().write_all(bytes)?;
        Ok(self.stream.get_mut().flush()?)
    }

    /// Reads a response, which must have a `Content-Length`.
    pub fn receive(&mut self) -> Result<Response> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            let read = self.stream.read_line(&mut head)?;
            ensure!(read > 0, "the server closed the connection after {head:?}");
        }
        let both = head.split(' ').nth(1).zip(header(&head, "Content-Length"));
        let (status, length) = both.with_context(|| format!("no status or length in {head:?}"))?;
        let mut body = vec![0; length.parse()?];
        self.stream.read_exact(&mut body)?;
        Ok(Response {
            status: status.parse()?,
            body: String::from_utf8(body)?,
            head,
        })
    }

    fn head(&self, route: &str, length: Option<usize>) -> String {
        let mut head = format!("{route} HTTP/1.1\r\n");
        for (name, value) in &self.headers {
            head.extend([*name, ": ", value, "\r\n"]);
        }
        match length {
            Some(length) => format!("{head}Content-Length: {length}\r\n\r\n"),
            None => head + "Transfer-Encoding: chunked\r\n\r\n",
        }
    }
}
