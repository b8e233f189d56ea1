use std::future::poll_fn;
use std::io::IoSlice;
use std::task::{Context, Waker};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::*;

async fn pair(words: &str, pipe_bytes: usize) -> (TlsStream, TlsStream) {
    let (server, client) = (
        server(&pem("ec.key", "ec.pem")),
        client(&format!("{TRUST} {words}")),
    );
    let (accepted, connected) = shake(&server, &client, "localhost", pipe_bytes).await;
    (accepted.unwrap().0, connected.unwrap())
}

fn size(random: &mut fastrand::Rng) -> usize {
    [
        random.usize(1..20),
        random.usize(1..40_000),
        16_384,
        300_000,
    ][random.usize(..4)]
}

async fn write_in_pieces(to: &mut (impl AsyncWrite + Unpin), mut bytes: &[u8], seed: u64) {
    let mut random = fastrand::Rng::with_seed(seed);
    while !bytes.is_empty() {
        let mut rest = bytes;
        let pieces = (0..random.usize(1..5))
            .map(|_| rest.split_off(..size(&mut random).min(rest.len())).unwrap());
        let pieces: Vec<_> = pieces.map(IoSlice::new).collect();
        bytes = &bytes[to.write_vectored(&pieces).await.unwrap()..];
    }
}

async fn read_in_pieces(from: &mut (impl AsyncRead + Unpin), count: usize, seed: u64) -> Vec<u8> {
    let (mut random, mut bytes, mut at) = (fastrand::Rng::with_seed(seed), vec![0; count], 0);
    while at < count {
        let end = count.min(at + size(&mut random));
        let read = from.read(&mut bytes[at..end]).await.unwrap();
        assert_ne!(read, 0);
        at += read;
    }
    bytes
}

#[tokio::test]
async fn bytes_arrive_whole_however_they_are_cut_and_no_buffer_stays() {
    let bytes: Vec<u8> = (0..700_000_u32).map(|n| (n % 251) as u8).collect();
    for (seed, pipe_bytes) in (0..6).zip([97, 20_000, 1 << 20].into_iter().cycle()) {
        let (mut server, client) =
            pair(["", "protocol=TLSv1.2"][seed as usize % 2], pipe_bytes).await;
        let (mut reading, mut writing) = tokio::io::split(client.into_stream());
        let serving = async {
            let (mut reading, mut writing) = tokio::io::split(&mut server);
            let sending = async {
                write_in_pieces(&mut writing, &bytes, seed).await;
                writing.flush().await.unwrap();
            };
            tokio::join!(
                read_in_pieces(&mut reading, bytes.len(), seed + 10),
                sending
            )
            .0
        };
        let (at_server, at_client, ()) = tokio::join!(
            serving,
            read_in_pieces(&mut reading, bytes.len(), seed + 20),
            // Without a flush.
            write_in_pieces(&mut writing, &bytes, seed + 30),
        );
        assert!(at_server == bytes && at_client == bytes);
        assert_eq!(server.session().buffered_bytes(), 0);
        writing.shutdown().await.unwrap();
        assert_eq!(server.read(&mut [0]).await.unwrap(), 0);
        server.write_all(b"late").await.unwrap();
        server.shutdown().await.unwrap();
        assert_eq!(read_in_pieces(&mut reading, 4, 0).await, b"late");
    }
}

#[tokio::test]
async fn encryption_takes_a_bounded_amount_and_what_has_arrived_counts_as_ready() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let connecting = tokio::net::TcpStream::connect(listener.local_addr().unwrap())
        .await
        .unwrap();
    let accepting = listener.accept().await.unwrap().0;
    let (server, client) = (server(&pem("ec.key", "ec.pem")), client(TRUST));
    let (accepted, connected) = tokio::join!(
        server.accept(accepting.into()),
        client.connect("localhost", connecting.into())
    );
    let (mut server, mut client) = (accepted.unwrap().0, connected.unwrap());

    client.write_all(b"ab").await.unwrap();
    assert_eq!(server.read_u8().await.unwrap(), b'a');
    assert!(
        server
            .poll_read_ready(&mut Context::from_waker(Waker::noop()))
            .is_ready()
    );
    assert_eq!(server.read_u8().await.unwrap(), b'b');

    let bytes = vec![7; 1 << 20];
    let taken = server.encrypt(&[IoSlice::new(&bytes)]).unwrap();
    assert_eq!(
        (taken, server.encrypt(&[IoSlice::new(&bytes)]).unwrap()),
        (240 << 10, 0)
    );
    assert!(server.has_unsent());
    let (sent, read) = tokio::join!(
        poll_fn(|cx| server.poll_send(cx)),
        read_in_pieces(&mut client, taken, 0)
    );
    assert!(sent.is_ok() && !server.has_unsent() && read == bytes[..taken]);
}

#[tokio::test]
async fn a_forged_record_is_an_error_behind_the_good_ones() {
    let (mut server, mut client) = pair("", 1 << 16).await;
    client.write_all(b"a").await.unwrap();
    let mut socket = client.into_socket();
    socket
        .write_all(&[&[23, 3, 3, 0, 20][..], &[0; 20]].concat())
        .await
        .unwrap();
    assert_eq!(server.read(&mut [0; 10]).await.unwrap(), 1);
    assert_says(server.read_u8().await, "decrypt");
    assert_says(server.write_u8(0).await, "decrypt");
}
