//! A blocking HTTP/1.1 client that keeps its connection alive, and never reconnects or retries by itself.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::wait::PATIENCE;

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

/// Sends one request without a body on a connection of its own.
pub fn get(address: impl ToSocketAddrs, path: &str) -> Result<Response> {
    HttpClient::connect(address)?.call(&format!("GET {path}"), "")
}

/// One connection, plain or with TLS. Its methods fail when the server closes it or a timeout expires.
pub struct HttpClient {
    stream: BufReader<Box<dyn Stream>>,
    headers: Vec<(&'static str, String)>,
}

impl HttpClient {
    pub fn connect(address: impl ToSocketAddrs) -> Result<Self> {
        let socket = TcpStream::connect(address)?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        socket.set_write_timeout(Some(PATIENCE))?;
        Ok(Self::over(socket.peer_addr()?.to_string(), socket))
    }

    /// Takes over a connection to `host`, with its timeouts.
    pub fn over(host: String, stream: impl Read + Write + Send + 'static) -> Self {
        Self {
            stream: BufReader::new(Box::new(stream)),
            headers: vec![("Host", host), ("Content-Type", "application/json".into())],
        }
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

    /// Reads a whole response.
    pub fn receive(&mut self) -> Result<Response> {
        let mut response = self.receive_head()?;
        let mut body = Vec::new();
        if let Some(length) = response.header("Content-Length") {
            body.resize(length.parse()?, 0);
            self.stream.read_exact(&mut body)?;
        } else if response.header("Transfer-Encoding") == Some("chunked") {
            while let Some(chunk) = self.receive_chunk()? {
                body.extend(chunk);
            }
        } else if !matches!(response.status, 100..200 | 204 | 304) {
            self.stream.read_to_end(&mut body)?;
        }
        response.body = String::from_utf8(body)?;
        Ok(response)
    }

    /// Reads a response up to its body, which stays empty. This is for endless responses, such as a stream of events.
    pub fn receive_head(&mut self) -> Result<Response> {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            let read = self.stream.read_line(&mut head)?;
            ensure!(read > 0, "the server closed the connection after {head:?}");
        }
        let status = head.split(' ').nth(1).and_then(|it| it.parse().ok());
        Ok(Response {
            status: status.with_context(|| format!("no status in {head:?}"))?,
            body: String::new(),
            head,
        })
    }

    /// Reads the next piece of a body in the chunked encoding, or `None` at its end.
    pub fn receive_chunk(&mut self) -> Result<Option<Vec<u8>>> {
        let mut line = String::new();
        self.stream.read_line(&mut line)?;
        let length = usize::from_str_radix(line.trim(), 16)
            .with_context(|| format!("{line:?} is not the length of a chunk"))?;
        let mut chunk = vec![0; length + "\r\n".len()];
        self.stream.read_exact(&mut chunk)?;
        chunk.truncate(length);
        Ok((length > 0).then_some(chunk))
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
