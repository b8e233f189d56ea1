//! The least that a broker can do: read a request, checksum it, append it to a file, and answer.

use std::hint::black_box;
use std::io::{Read, Write};
use std::net::TcpListener;

use crate::wire::Exchange;

/// The same request and reply with a server that does only that. It ends with the connection.
pub(crate) fn imitate(real: &Exchange) -> Exchange {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (mut request, reply) = (real.request.clone(), real.reply.clone());
    std::thread::spawn(move || {
        let mut log = tempfile::tempfile().unwrap();
        let (mut stream, _) = listener.accept().unwrap();
        stream.set_nodelay(true).unwrap();
        while stream.read_exact(&mut request).is_ok() {
            black_box(crc32c::crc32c(&request));
            log.write_all(&request).unwrap();
            stream.write_all(&reply).unwrap();
        }
    });
    Exchange::open(&address, real.request.clone())
}
