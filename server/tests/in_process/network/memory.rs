//! What connections can make a server hold, in a process that may use 64 MiB.

use test_kit::wait::poll_at_least_every;

use super::*;

const MIB: usize = 1 << 20;

fn small() -> Served {
    Served::within(64 * MIB, &["PLAINTEXT"], NetworkConfig::default())
}

impl Served {
    fn closed_for(&self, reason: &str) -> u64 {
        let mut counts = self.metrics.refused_for_memory();
        counts.find(|(name, _)| *name == reason).unwrap().1
    }

    fn connect_nonblocking(&self) -> Client {
        let client = self.connect_accepted();
        client.stream.set_nonblocking(true).unwrap();
        client
    }

    /// Repeats `round` until it returns true, and moves the paused clock by `step` for each.
    fn in_rounds(&self, what: &str, step: Duration, mut round: impl FnMut() -> bool) {
        let done = poll_at_least_every(Duration::ZERO, PATIENCE, || {
            // The server's clock must not run ahead of the kernel's TCP timers.
            std::thread::sleep(step);
            self.runtime.advance(step);
            round().then_some(())
        });
        assert!(done.is_some(), "not within {PATIENCE:?}: {what}");
    }
}

/// The bytes that a read or write on a nonblocking socket has moved.
fn moved(result: std::io::Result<usize>) -> usize {
    match result {
        Ok(0) => panic!("the server has closed the connection"),
        Err(error) if error.kind() == ErrorKind::WouldBlock => 0,
        other => other.unwrap(),
    }
}

fn request(ask: Ask, id: usize, bytes: usize) -> Vec<u8> {
    let mut frame = [&[ask as u8][..], &(id as u32).to_be_bytes()].concat();
    frame.resize(bytes, 0);
    frame
}

fn framed(request: &[u8]) -> Vec<u8> {
    client::with_length(request)
}

/// 12 MiB are on their way at once, for longer than a client may be silent, and there is room for 1 MiB.
#[test]
fn slow_senders_wait_for_each_other_and_all_finish() {
    let served = Served::paused(NetworkConfig {
        queued_max_request_bytes: Some(MIB),
        ..NetworkConfig::default()
    });
    let mut senders = Vec::from_iter((0..12).map(|id| {
        let unsent = Bytes::from(framed(&request(Ask::Answer, id, MIB)));
        (served.connect_nonblocking(), unsent)
    }));
    served.in_rounds("all are handled", Duration::from_millis(100), || {
        for (client, unsent) in &mut senders {
            if let Some(piece) = unsent.chunks(16 * 1024).next() {
                let sent = moved(client.stream.write(piece));
                unsent.advance(sent);
            }
        }
        served.handled().len() == senders.len()
    });
    for (id, (mut client, _)) in (0..).zip(senders) {
        client.stream.set_nonblocking(false).unwrap();
        assert_eq!(client.receive(), id);
    }
    assert!(served.metrics.memory_waits.load(Relaxed) > 0);
    assert_eq!(served.closed_for("request_stalled"), 0);
}

#[test]
fn a_length_alone_takes_no_memory_from_others() {
    let served = small();
    let mut claims = Vec::from_iter((0..200).map(|_| served.connect()));
    for client in &mut claims {
        client.expect_service();
        client
            .stream
            .write_all(&(4 * MIB as u32).to_be_bytes())
            .unwrap();
    }
    let mut client = served.connect();
    client.write_frame(&request(Ask::Answer, 9, 4 * MIB));
    assert_eq!(client.receive(), 9);
}

#[test]
fn a_client_that_only_trickles_loses_its_memory_to_one_that_waits() {
    let served = Served::with(NetworkConfig {
        queued_max_request_bytes: Some(MIB),
        ..NetworkConfig::default()
    });
    let mut trickling = served.connect();
    let begun = framed(&request(Ask::Answer, 1, 4 * MIB));
    trickling.stream.write_all(&begun[..2 * MIB]).unwrap();
    until("it is read", || {
        served.metrics.bytes_in.load(Relaxed) == 2 * MIB as u64
    });
    std::thread::scope(|scope| {
        scope.spawn(|| {
            until("the trickling client is closed", || {
                std::thread::sleep(Duration::from_millis(100));
                trickling.stream.write_all(&[0; 512]).is_err()
            });
        });
        let mut client = served.connect();
        client.write_frame(&request(Ask::Answer, 9, 4 * MIB));
        assert_eq!(client.receive(), 9);
    });
    assert_eq!(served.closed_for("request_stalled"), 1);
}

/// 8 MiB have room for 640 plain connections. From the 129th on, they report less than 8 KiB.
#[test]
fn among_many_connections_small_frames_count_too() {
    let served = Served::within(8 * MIB, &["PLAINTEXT"], NetworkConfig::default());
    let connect = |_| {
        let mut client = served.connect();
        client.expect_service();
        client
    };
    let mut silent = Vec::from_iter((0..256).map(connect));
    let before = served.metrics.bytes_in.load(Relaxed);
    for client in &mut silent {
        let begun = framed(&request(Ask::Answer, 1, 8000));
        client.stream.write_all(&begun[..7000]).unwrap();
    }
    until("their account is full", || {
        served.metrics.bytes_in.load(Relaxed) >= before + MIB as u64
    });
    let mut beyond = Vec::from_iter((0..20).map(connect));
    // They are closed once somebody needs their memory.
    until("the silent ones give way", || {
        beyond[0].write_frame(&request(Ask::Answer, 9, 100_000));
        assert_eq!(beyond[0].receive(), 9);
        served.closed_for("request_stalled") > 0
    });
    beyond.iter_mut().for_each(|client| client.expect_service());
}

#[test]
fn responses_that_nobody_reads_are_bounded_over_all_connections() {
    let served = small();
    let mut deaf: Vec<_> = (0..4).map(|_| served.connect()).collect();
    for client in &mut deaf {
        // More than the kernel's buffers take.
        client.send(&[Ask::Describe; 8]);
    }
    until("one is left", || {
        served.closed_for("unread_responses") >= 3 && served.connections() <= 1
    });
    served.connect().expect_service();
}

/// Their responses have six times the budget.
#[test]
fn slow_readers_of_large_responses_wait_for_each_other_and_all_finish() {
    let config = NetworkConfig::default();
    let served = Served::new(TestRuntime::paused(), 128 * MIB, &["PLAINTEXT"], config);
    let mut readers = Vec::from_iter((0..12).map(|_| (served.connect_nonblocking(), 0)));
    for (client, _) in &mut readers {
        client.send(&[Ask::Describe]);
    }
    let mut piece = vec![0; MIB / 4];
    served.in_rounds("all is read", Duration::from_millis(10), || {
        for (client, read) in &mut readers {
            *read += moved(client.stream.read(&mut piece));
        }
        readers.retain(|(_, read)| *read < 8 * MIB);
        readers.is_empty()
    });
    assert_eq!(served.closed_for("unread_responses"), 0);
}

#[test]
fn a_handler_learns_which_responses_have_ended_with_their_connection() {
    let served = Served::start();
    let mut client = served.connect();
    client.send(&[Ask::Describe]);
    assert_eq!(client.receive(), 1);
    // A new connection, because the kernel may grow the buffer of one that has read until it holds a whole response.
    let mut unread = served.connect();
    unread.write_frame(&request(Ask::Describe, 2, 5));
    until("it is answered", || served.handled().len() == 2);
    drop((client, unread));
    until("it is gone", || served.connections() == 0);
    assert_eq!(*served.script.unsent.lock(), [2]);
}

/// The socket would take the small response, and the connection's task has had no chance to read the end.
#[test]
fn a_response_to_a_client_that_has_just_gone_counts_as_unsent() {
    let served = Served::start();
    let mut client = served.connect();
    client.write_frame(&request(Ask::Grind, 2048, 5));
    until("it runs", || served.handled().len() == 1);
    // Dropping alone sends no FIN while a child that another test is starting has a copy of the socket.
    client.stream.shutdown(Shutdown::Both).unwrap();
    drop(client);
    served.open_gate();
    until("it is gone", || served.connections() == 0);
    assert_eq!(*served.script.unsent.lock(), [2048]);
}

#[test]
fn a_long_poll_does_not_keep_the_memory_of_the_responses_behind_it() {
    let served = small();
    let mut client = served.connect();
    let ids = client.send(&[Ask::LongPoll, Ask::Describe]);
    assert_eq!(client.receive_many(2), ids);
}

#[test]
fn records_that_nobody_reads_take_no_memory() {
    let served = Served::within(MIB, &["PLAINTEXT"], NetworkConfig::default());
    let mut slow: Vec<_> = (0..3).map(|_| served.connect()).collect();
    let ids: Vec<_> = slow
        .iter_mut()
        .map(|client| client.send(&[Ask::Large; 20]))
        .collect();
    for (client, ids) in slow.iter_mut().zip(ids) {
        assert_eq!(client.receive_many(20), ids);
    }
}

#[test]
fn above_the_budget_heavy_requests_wait_unhandled_and_light_ones_do_not() {
    let served = small();
    let mut heavy: Vec<_> = (0..6).map(|_| served.connect()).collect();
    for (index, client) in heavy.iter_mut().enumerate() {
        client.write_frame(&request(Ask::Heavy, 5 * 1024, 5));
        until("it is parked or waits", || {
            served.handled().len() + served.metrics.memory_waits.load(Relaxed) as usize > index
        });
        served.connect().expect_service();
        served.script.handled.lock().retain(|id| *id != 1);
    }
    assert!(served.handled().len() < 4);
    served.open_gate();
    for client in &mut heavy {
        assert_eq!(client.receive(), 5 * 1024);
    }
}

#[test]
fn above_the_budget_long_polls_are_answered_early_and_within_it_they_wait() {
    let served = small();
    let [mut light, mut old, mut new] = [(); 3].map(|()| served.connect());
    light.write_frame(&request(Ask::LongPoll, 4, 5));
    old.write_frame(&request(Ask::LongPoll, 5 * 1024, 5));
    until("both are parked", || served.handled().len() == 2);
    new.write_frame(&request(Ask::LongPoll, 5 * 1024, 5));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            until("the gate opens", || {
                new.receive();
                new.write_frame(&request(Ask::LongPoll, 5 * 1024, 5));
                // Once the other has made room, this one stays.
                new.stream.peek(&mut [0]).unwrap();
                *served.script.gate.borrow()
            });
        });
        assert_eq!(old.receive(), 5 * 1024);
        light.stream.set_nonblocking(true).unwrap();
        assert!(light.stream.peek(&mut [0]).is_err());
        served.open_gate();
        old.expect_service();
    });
}

#[test]
fn a_request_that_is_too_heavy_reaches_no_handler() {
    let served = small();
    let mut client = served.connect();
    client.write_frame(&request(Ask::Heavy, 8 * 1024 + 1, 5));
    client.expect_end();
    assert_eq!(served.closed_for("request_too_heavy"), 1);
    assert_eq!(served.handled(), [0; 0]);
}

#[test]
fn heavy_requests_occupy_no_worker() {
    let served = Served::start();
    let mut heavy: Vec<_> = (0..3).map(|_| served.connect()).collect();
    for client in &mut heavy {
        client.write_frame(&request(Ask::Grind, 2048, 5));
    }
    let answered = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        until("more run than there are workers", || {
            served.handled().len() == 3
        });
        served.connect().expect_service();
    }));
    // Also after a failure, or the runtime would never end.
    served.open_gate();
    assert!(answered.is_ok());
}
