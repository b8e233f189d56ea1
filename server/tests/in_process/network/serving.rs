//! The order of responses, and how connections end.

use super::*;

#[test]
fn pipelined_responses_keep_the_order_of_their_requests() {
    let served = Served::start();
    let mut client = served.connect();
    let asks = [
        Ask::Park,
        Ask::Answer,
        Ask::RunAsync,
        Ask::Answer,
        Ask::Park,
        Ask::Answer,
    ];
    let ids = client.send(&asks);
    // The connection goes on past a parked request, up to the asynchronous one.
    until("the first three are handled", || {
        served.handled().len() == 3
    });
    served.open_gate();
    assert_eq!(client.receive_many(ids.len()), ids);
    assert_eq!(served.handled(), ids);
}

#[test]
fn an_asynchronous_handler_runs_without_any_other_traffic() {
    let served = Served::start();
    served.open_gate();
    let mut client = served.connect();
    for _ in 0..3 {
        let ids = client.send(&[Ask::RunAsync]);
        assert_eq!(client.receive_many(1), ids);
    }
}

#[test]
fn a_request_without_a_response_leaves_no_hole() {
    let served = Served::start();
    let mut client = served.connect();
    let ids = client.send(&[Ask::Answer, Ask::Nothing, Ask::Answer, Ask::Nothing]);
    assert_eq!(client.receive_many(2), [ids[0], ids[2]]);
    let ids = client.send(&[Ask::Answer]);
    assert_eq!(client.receive_many(1), ids);
}

#[test]
fn closing_sends_earlier_responses_and_then_a_fin_although_input_is_unread() {
    let served = Served::start();
    let mut client = served.connect();
    let ids = client.send(&[Ask::Park, Ask::Answer, Ask::Close, Ask::Answer, Ask::Large]);
    until("the request that closes is handled", || {
        served.handled().len() == 3
    });
    served.open_gate();
    assert_eq!(client.receive_many(2), ids[..2]);
    client.expect_end();
    assert_eq!(
        served.metrics.refused(CloseReason::FailedWithoutResponse),
        1
    );
}

#[test]
fn a_handler_that_fails_ends_its_connection_and_no_other() {
    for ask in [Ask::Panic, Ask::PanicWhenParked, Ask::Unencodable] {
        let served = Served::start();
        let mut other = served.connect();
        let mut client = served.connect();
        let ids = client.send(&[Ask::Answer, ask, Ask::Answer]);
        assert_eq!(client.receive_many(1), ids[..1]);
        client.expect_end();
        let ids = other.send(&[Ask::Answer]);
        assert_eq!(other.receive_many(1), ids);
        assert_eq!(served.metrics.refused(CloseReason::Internal), 1);
    }
}

#[test]
fn bad_lengths_and_foreign_protocols_end_the_connection() {
    let served = Served::start();
    let inputs: [&[u8]; 5] = [
        b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
        b"\x7f\xff\xff\xff",
        b"\xff\xff\xff\xff",
        b"\0\0\0\0",
    ];
    for (count, input) in inputs.into_iter().enumerate() {
        let mut client = served.connect();
        client.stream.write_all(input).unwrap();
        client.expect_end();
        let refused = served.metrics.refused(CloseReason::InvalidFrameLength);
        assert_eq!(refused, count as u64 + 1);
    }
}

#[test]
fn the_largest_request_is_served_and_one_byte_more_is_not() {
    let config = NetworkConfig {
        socket_request_max_bytes: 100_000,
        ..NetworkConfig::default()
    };
    let served = Served::with(config);
    let mut client = served.connect();
    let mut frame = 100_000_i32.to_be_bytes().to_vec();
    frame.push(Ask::Answer as u8);
    frame.extend_from_slice(&77_i32.to_be_bytes());
    frame.resize(4 + 100_000, 0);
    client.stream.write_all(&frame).unwrap();
    assert_eq!(client.receive(), 77);
    client.stream.write_all(&100_001_i32.to_be_bytes()).unwrap();
    client.expect_end();
}

#[test]
fn a_client_that_half_closes_gets_its_responses() {
    let served = Served::start();
    let mut client = served.connect();
    let ids = client.send(&[Ask::Park, Ask::Answer]);
    client.stream.shutdown(Shutdown::Write).unwrap();
    until("both are handled", || served.handled().len() == 2);
    served.open_gate();
    assert_eq!(client.receive_many(2), ids);
    client.expect_end();
    until("the connection is gone", || served.connections() == 0);
}

#[test]
fn a_parked_request_learns_that_its_client_has_closed_and_those_behind_it_are_handled() {
    let served = Served::start();
    for behind in [
        &[][..],
        &[Ask::Read],
        &[Ask::Read, Ask::MuteBriefly, Ask::Read],
    ] {
        let mut client = served.connect();
        let asks = [&[Ask::AwaitClose], behind].concat();
        let ids = client.send(&asks);
        client.stream.shutdown(Shutdown::Write).unwrap();
        assert_eq!(client.receive_many(asks.len()), ids);
        client.expect_end();
    }
}

#[test]
fn a_client_that_does_not_read_is_not_read_from() {
    let served = Served::start();
    let mut slow = served.connect();
    let requests = 500;
    let ids = slow.send(&vec![Ask::Large; requests]);
    until("the first is handled", || !served.handled().is_empty());
    let mut other = served.connect();
    // Whatever the kernel buffers, it is far below 500 MiB: only so many requests are taken up. Others are served.
    for _ in 0..100 {
        let ids = other.send(&[Ask::Answer]);
        assert_eq!(other.receive_many(1), ids);
    }
    assert!(
        served.handled().len() - 100 < 100,
        "handled {}",
        served.handled().len()
    );
    assert_eq!(slow.receive_many(requests), ids);
}

#[test]
fn requests_in_flight_are_bounded() {
    let served = Served::paused(NetworkConfig::default());
    let mut client = served.connect();
    let ids = client.send(&[Ask::Park; 1000]);
    until("some are handled", || served.handled().len() >= 512);
    let mut other = served.connect();
    other.send(&[Ask::Answer]);
    other.receive();
    assert_eq!(served.handled().len(), 513);
    served.open_gate();
    assert_eq!(client.receive_many(1000), ids);
}

#[test]
fn an_idle_connection_is_closed_also_when_a_request_is_parked_but_not_while_a_handler_runs() {
    let config = NetworkConfig {
        connections_max_idle: Some(Duration::from_secs(1)),
        ..NetworkConfig::default()
    };
    let served = Served::paused(config);
    let (mut parked, mut running) = (served.connect(), served.connect());
    parked.send(&[Ask::Park]);
    let ids = running.send(&[Ask::RunAsync]);
    until("the requests are handled", || served.handled().len() == 2);
    let mut silent = served.connect_accepted();
    served.runtime.advance(Duration::from_secs(1));
    silent.expect_end();
    parked.expect_end();
    assert_eq!(served.metrics.refused(CloseReason::Idle), 2);
    served.open_gate();
    assert_eq!(running.receive_many(1), ids);
    served.runtime.advance(Duration::from_secs(1));
    running.expect_end();
    assert_eq!(served.metrics.refused(CloseReason::Idle), 3);
}

#[test]
fn connections_from_one_address_are_limited_and_counted_again_when_one_ends() {
    let config = NetworkConfig {
        max_connections_per_ip: 2,
        ..NetworkConfig::default()
    };
    let served = Served::with(config);
    let (mut first, mut second) = (served.connect(), served.connect());
    for client in [&mut first, &mut second] {
        client.send(&[Ask::Answer]);
        client.receive();
    }
    served.connect().expect_end();
    assert_eq!(
        served
            .metrics
            .refused(CloseReason::TooManyConnectionsFromAddress),
        1
    );
    drop(first);
    until("the first is gone", || served.connections() == 1);
    let mut third = served.connect();
    third.send(&[Ask::Answer]);
    third.receive();
}

#[test]
fn an_override_lets_an_address_have_more_connections() {
    let overrides = [([127, 0, 0, 1].into(), 1)].into();
    let config = NetworkConfig {
        max_connections_per_ip: 0,
        max_connections_per_ip_overrides: overrides,
        ..NetworkConfig::default()
    };
    let served = Served::with(config);
    let mut client = served.connect();
    client.send(&[Ask::Answer]);
    client.receive();
    served.connect().expect_end();
}

#[test]
fn at_max_connections_a_client_waits_until_another_ends() {
    let config = NetworkConfig {
        max_connections: 1,
        ..NetworkConfig::default()
    };
    let served = Served::paused(config);
    let mut first = served.connect();
    first.send(&[Ask::Answer]);
    first.receive();
    let mut second = served.connect();
    second.send(&[Ask::Answer]);
    served.runtime.advance(Duration::from_secs(1));
    first.expect_service();
    assert_eq!(served.connections(), 1);
    second.stream.set_nonblocking(true).unwrap();
    let early = second.stream.read(&mut [0; 1]);
    assert_eq!(early.unwrap_err().kind(), ErrorKind::WouldBlock);
    second.stream.set_nonblocking(false).unwrap();
    drop(first);
    assert_eq!(second.receive(), 1);
}

#[test]
fn connections_that_come_and_go_leave_nothing_behind() {
    if !crate::child::is_alone_in_its_process() {
        return;
    }
    let served = Served::start();
    let descriptors = || std::fs::read_dir("/dev/fd").unwrap().count();
    let mut warm = served.connect();
    warm.send(&[Ask::Answer]);
    warm.receive();
    let before = descriptors();
    for _ in 0..1000 {
        let mut client = served.connect();
        client.stream.write_all(&[0, 0, 1]).unwrap();
    }
    // This one is accepted behind the others.
    served.connect().expect_service();
    until("all are gone", || served.connections() == 1);
    until("their descriptors are closed", || descriptors() <= before);
}

#[test]
fn stopping_answers_what_is_parked_and_closes() {
    let mut served = Served::paused(NetworkConfig::default());
    let mut client = served.connect();
    let ids = client.send(&[Ask::Park, Ask::Answer]);
    until("both are handled", || served.handled().len() == 2);
    let mut idle = served.connect();
    until("both are open", || served.connections() == 2);
    let stopping = served.begin_stop(Duration::from_secs(30));
    idle.expect_end();
    served.open_gate();
    assert_eq!(client.receive_many(2), ids);
    client.expect_end();
    drop((client, idle));
    served.runtime.join("the server has stopped", stopping);
    assert_eq!(served.connections(), 0);
    assert!(TcpStream::connect(served.address).is_err());
}

#[test]
fn stopping_cuts_off_what_does_not_end() {
    let mut served = Served::paused(NetworkConfig::default());
    let mut client = served.connect();
    client.send(&[Ask::Park]);
    until("the request is handled", || served.handled().len() == 1);
    let stopping = served.begin_stop(Duration::from_millis(50));
    served
        .runtime
        .advance_until("the server has stopped", || stopping.is_finished());
    served.runtime.join("its outcome", stopping);
    assert_eq!(served.connections(), 0);
    assert!(!matches!(client.stream.read(&mut [0; 1]), Ok(1)));
}

#[test]
fn an_ipv6_listener_may_have_the_port_of_the_ipv4_wildcard() {
    let runtime = Runtime::new().unwrap();
    let _guard = runtime.enter();
    let on = |host: &str, port| ListenerConfig {
        host: host.to_owned(),
        port,
        ..listener(host)
    };
    let bind = |listeners: &[_]| {
        SocketServer::bind(
            Loopback::AsNamed,
            highwater_host::process_memory(),
            listeners,
            NetworkConfig::default(),
            Arc::default(),
        )
    };
    let has_ipv6 = std::net::TcpListener::bind("[::1]:0").is_ok();
    let alone = bind(&[on("0.0.0.0", 0)]).unwrap();
    let port = alone.listeners()[0].local_address.port();
    assert_eq!(TcpStream::connect(("::1", port)).is_ok(), has_ipv6);

    let held = HeldPort::take(0).unwrap();
    let port = held.address().port();
    let is_bound = bind(&[on("0.0.0.0", port), on("::1", port)]).is_ok();
    assert_eq!(is_bound, has_ipv6);
}

#[test]
fn listeners_know_their_real_port_and_may_advertise_another_host() {
    let runtime = Runtime::new().unwrap();
    let _guard = runtime.enter();
    let other = ListenerConfig {
        advertised_port: 9999,
        ..listener("EXTERNAL")
    };
    let listeners = [listener("INTERNAL"), other];
    let config = NetworkConfig::default();
    let server = SocketServer::bind(
        Loopback::AsNamed,
        highwater_host::process_memory(),
        &listeners,
        config,
        Arc::default(),
    )
    .unwrap();
    let [internal, external] = server.listeners() else {
        panic!("two listeners")
    };
    assert_ne!(internal.local_address.port(), 0);
    assert_eq!(
        internal.advertised_port,
        i32::from(internal.local_address.port())
    );
    assert_eq!(
        (&*external.advertised_host, external.advertised_port),
        ("broker.example", 9999)
    );
    let taken = ListenerConfig {
        port: internal.local_address.port(),
        ..listener("TAKEN")
    };
    let error = SocketServer::bind(
        Loopback::AsNamed,
        highwater_host::process_memory(),
        &[taken],
        NetworkConfig::default(),
        Arc::default(),
    );
    let text = error.err().expect("the port is taken").to_string();
    assert!(
        text.contains("TAKEN") && text.contains("127.0.0.1"),
        "{text}"
    );
}

#[test]
fn a_request_behind_a_followers_long_poll_ends_that_one_alone() {
    let served = Served::paused(NetworkConfig::default());
    let mut client = served.connect();
    for round in 0..2 {
        let mut ids = client.send(&[Ask::FollowerPoll]);
        until("it is parked", || served.handled().len() > 2 * round);
        served.runtime.advance(Duration::from_secs(1));
        client.stream.set_nonblocking(true).unwrap();
        assert!(client.stream.peek(&mut [0]).is_err());
        client.stream.set_nonblocking(false).unwrap();
        ids.extend(client.send(&[Ask::Read]));
        assert_eq!(client.receive_many(2), ids);
    }
}
