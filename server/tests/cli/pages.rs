//! Reading a node's HTTP port, under a host name that the node does not know, as a probe or a scraper does.

use std::net::ToSocketAddrs;

use test_kit::http::{HttpClient, Response};

fn connect(address: impl ToSocketAddrs) -> HttpClient {
    let client = HttpClient::connect(address).expect("connected");
    client.with_header("Host", "test")
}

pub(crate) fn get(address: impl ToSocketAddrs, path: &str) -> Response {
    connect(address)
        .call(&format!("GET {path}"), "")
        .expect("answered")
}

/// The stream at `/events`.
pub(crate) struct Events {
    client: HttpClient,
    unread: Vec<u8>,
}

impl Events {
    pub(crate) fn watch(address: impl ToSocketAddrs) -> Self {
        let mut client = connect(address);
        client.begin("GET /events", Some(0)).expect("sent");
        assert_eq!(client.receive_head().expect("answered").status, 200);
        Events {
            client,
            unread: Vec::new(),
        }
    }

    /// Reads on, and returns an event's data if that is what the next line has.
    pub(crate) fn poll(&mut self) -> Option<String> {
        if !self.unread.contains(&b'\n') {
            let chunk = self.client.receive_chunk().expect("read");
            self.unread.extend(chunk.expect("the stream has no end"));
        }
        let end = self.unread.iter().position(|byte| *byte == b'\n')?;
        let line = String::from_utf8(self.unread.drain(..=end).collect()).expect("text");
        line.strip_prefix("data: ").map(str::to_owned)
    }
}
