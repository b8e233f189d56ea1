//! What bounds connections before their login, clients above a quota, and the memory of requests.

use highwater_config::settings::ListenerLimits;
use highwater_network::{ListenerSasl, ListenerSecurity, OfferedMechanism};
use highwater_security::sasl::{Mechanism, NoCredentials, ServerMechanism};

use super::*;

const HOUR: Duration = Duration::from_secs(3600);

/// A paused server with PLAIN and frames of up to 100 bytes before the login.
fn with_sasl(config: NetworkConfig) -> Served {
    with_sasl_frames(config, 100)
}

fn with_sasl_frames(config: NetworkConfig, max_frame_bytes: usize) -> Served {
    let jaas = format!(
        r#"{} required user_a="1";"#,
        Mechanism::Plain.login_module()
    );
    let settings = [("sasl.jaas.config".to_owned(), jaas)].into();
    let sasl = ListenerSasl {
        mechanisms: vec![OfferedMechanism {
            server: ServerMechanism::new(Mechanism::Plain, &settings, None).unwrap(),
            max_lifetime_ms: None,
        }],
        credentials: Arc::new(NoCredentials),
        max_frame_bytes,
    };
    let security = ListenerSecurity {
        tls: None,
        sasl: Some(Arc::new(sasl)),
    };
    let served = Served::paused(config);
    let settings = served.server.as_ref().unwrap().settings();
    settings.set_security([("PLAINTEXT".to_owned(), security)].into());
    served
}

impl Client {
    pub(super) fn write_frame(&mut self, frame: &[u8]) {
        let length = u32::try_from(frame.len()).unwrap().to_be_bytes();
        self.stream.write_all(&[&length, frame].concat()).unwrap();
    }

    /// SaslHandshake of version 0, then a bare token.
    fn log_in(&mut self) {
        self.shake_hands();
        self.send_token();
    }

    fn shake_hands(&mut self) {
        self.write_frame(b"\0\x11\0\0\0\0\0\x07\xff\xff\0\x05PLAIN");
        assert_eq!(self.receive(), 7);
    }

    fn send_token(&mut self) {
        self.write_frame(b"\0a\x001");
        let mut empty_token = [1; 4];
        self.stream.read_exact(&mut empty_token).unwrap();
        assert_eq!(empty_token, [0; 4]);
    }

    pub(super) fn expect_service(&mut self) {
        let ids = self.send(&[Ask::Answer]);
        assert_eq!([self.receive()], ids[..]);
    }
}

/// A request of `bytes` that asks for an answer with the id 9.
fn padded(bytes: usize) -> Vec<u8> {
    let mut frame = vec![Ask::Answer as u8, 0, 0, 0, 9];
    frame.resize(bytes, 0);
    frame
}

#[test]
fn a_secure_listener_without_its_keys_serves_nobody() {
    let served = Served::with(NetworkConfig {
        secure_listeners: ["PLAINTEXT".to_owned()].into(),
        ..NetworkConfig::default()
    });
    served.connect().expect_end();
}

#[test]
fn only_a_login_opens_the_way_to_the_handler_and_to_large_frames() {
    let served = with_sasl(NetworkConfig::default());
    let mut stranger = served.connect();
    stranger.send(&[Ask::Answer]);
    stranger.expect_end();
    let mut stranger = served.connect();
    stranger.stream.write_all(&101_i32.to_be_bytes()).unwrap();
    stranger.expect_end();
    assert_eq!(served.handled(), [0; 0]);
    assert_eq!(served.metrics.refused(CloseReason::NotLoggedIn), 1);
    assert_eq!(served.metrics.refused(CloseReason::InvalidFrameLength), 1);

    let mut client = served.connect();
    client.log_in();
    client.write_frame(&padded(101));
    assert_eq!(client.receive(), 9);
}

#[test]
fn connections_that_do_not_log_in_are_few_and_leave_the_others_alone() {
    let served = with_sasl(NetworkConfig {
        max_connections_before_login: 2,
        connections_max_login: HOUR,
        ..NetworkConfig::default()
    });
    let mut client = served.connect();
    client.log_in();
    let [mut oldest, mut younger] = [served.connect_accepted(), served.connect_accepted()];
    served.runtime.advance(Duration::from_secs(1));
    served.connect().log_in();
    oldest.expect_end();
    assert_eq!(served.metrics.refused(CloseReason::TooManyLogins), 1);
    client.expect_service();
    younger.log_in();
}

#[test]
fn at_max_connections_one_that_has_never_sent_a_request_makes_room() {
    let served = Served::with(NetworkConfig {
        max_connections: 2,
        ..NetworkConfig::default()
    });
    let mut client = served.connect();
    client.expect_service();
    let mut silent = served.connect();
    served.connect().expect_service();
    silent.expect_end();
    client.expect_service();
    assert_eq!(served.metrics.refused(CloseReason::MadeRoom), 1);
}

#[test]
#[cfg(target_os = "linux")]
fn at_max_connections_the_address_that_has_most_makes_room_for_another() {
    let served = Served::with(NetworkConfig {
        max_connections: 2,
        ..NetworkConfig::default()
    });
    let (mut quiet, mut busy) = (served.connect(), served.connect());
    quiet.expect_service();
    busy.expect_service();
    let _waiting = served.connect();
    let socket = socket2::Socket::new(socket2::Domain::IPV4, socket2::Type::STREAM, None).unwrap();
    socket
        .bind(&SocketAddr::from(([127, 0, 0, 2], 0)).into())
        .unwrap();
    socket.connect(&served.address.into()).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let mut other = Client {
        stream: socket.into(),
        next_id: 1,
    };
    other.expect_service();
    quiet.expect_end();
    busy.expect_service();
}

#[test]
fn a_request_that_may_not_overlap_a_parked_one_waits_for_its_answer() {
    let served = Served::paused(NetworkConfig::default());
    let mut client = served.connect();
    let ids = client.send(&[Ask::Park, Ask::Park, Ask::Read, Ask::Answer]);
    until("two are parked", || served.handled().len() >= 2);
    served.connect().expect_service();
    assert_eq!(served.handled(), [1, 2, 1]);
    served.open_gate();
    assert_eq!(client.receive_many(4), ids);
}

#[test]
fn a_login_that_is_not_finished_in_time_is_ended() {
    let served = with_sasl(NetworkConfig {
        connections_max_login: Duration::from_millis(20),
        ..NetworkConfig::default()
    });
    let mut client = served.connect_accepted();
    served.runtime.advance(Duration::from_millis(20));
    client.expect_end();
    assert_eq!(served.metrics.refused(CloseReason::LoginTimedOut), 1);
}

#[test]
fn a_muted_connection_is_answered_at_once_and_then_not_read() {
    let served = Served::paused(NetworkConfig::default());
    let mut client = served.connect();
    let ids = client.send(&[Ask::MuteBriefly, Ask::Answer, Ask::MuteForLong, Ask::Answer]);
    assert_eq!(client.receive(), ids[0]);
    served.runtime.advance(Duration::from_millis(5));
    assert_eq!(client.receive_many(2), ids[1..3]);
    served.connect().expect_service();
    assert_eq!(served.handled(), [1, 2, 3, 1]);
}

#[test]
fn a_muted_connection_ends_with_its_client() {
    let served = Served::start();
    let mut client = served.connect();
    client.send(&[Ask::MuteForLong]);
    client.receive();
    drop(client);
    until("it is gone", || served.connections() == 0);
}

#[test]
fn a_large_request_waits_for_memory_and_small_ones_do_not() {
    const BYTES: usize = 100_000;
    let served = Served::with(NetworkConfig {
        queued_max_request_bytes: Some(BYTES),
        ..NetworkConfig::default()
    });
    let request = client::with_length(&padded(BYTES));
    let (begin, rest) = request.split_at(BYTES - 10);
    let mut clients = [(); 4].map(|()| served.connect());
    std::thread::scope(|scope| {
        let go_on = served.script.gate.subscribe();
        for client in &mut clients {
            let go_on = go_on.clone();
            scope.spawn(move || {
                client.stream.write_all(begin).unwrap();
                until("the gate opens", || *go_on.borrow());
                client.stream.write_all(rest).unwrap();
                assert_eq!(client.receive(), 9);
            });
        }
        until("one waits", || {
            served.metrics.memory_waits.load(Relaxed) > 0
        });
        served.connect().expect_service();
        served.open_gate();
    });
}

#[test]
fn a_fleet_that_returns_at_once_logs_in_in_turn() {
    let served = with_sasl(NetworkConfig {
        max_connections_before_login: 8,
        socket_listen_backlog_size: 128,
        ..NetworkConfig::default()
    });
    let mut fleet = [(); 100].map(|()| served.connect());
    std::thread::scope(|scope| {
        for client in &mut fleet {
            scope.spawn(|| {
                client.shake_hands();
                // All logins together take less than the second after which a client counts as silent.
                served.runtime.advance(Duration::from_millis(9));
                client.send_token();
                client.expect_service();
            });
        }
    });
    assert_eq!(served.metrics.refused(CloseReason::TooManyLogins), 0);
}

#[test]
fn a_stranger_cannot_keep_its_place_with_a_byte_now_and_then() {
    let config = NetworkConfig {
        max_connections_before_login: 1,
        connections_max_login: HOUR,
        ..NetworkConfig::default()
    };
    let served = with_sasl_frames(config, 100_000);
    let mut trickling = served.connect_accepted().stream;
    trickling.write_all(&100_000_u32.to_be_bytes()).unwrap();
    let mut client = served.connect();
    served.runtime.advance_until("the stranger is closed", || {
        trickling.write_all(&[0]).is_err()
    });
    assert_eq!(served.metrics.refused(CloseReason::TooManyLogins), 1);
    client.log_in();
    client.expect_service();
}

#[test]
fn each_step_of_a_login_has_its_own_time() {
    let served = with_sasl(NetworkConfig {
        connections_max_login: Duration::from_secs(5),
        ..NetworkConfig::default()
    });
    let mut client = served.connect_accepted();
    served.runtime.advance(Duration::from_secs(3));
    client.shake_hands();
    served.runtime.advance(Duration::from_secs(3));
    client.send_token();
    client.expect_service();
}

#[test]
fn the_time_that_the_broker_takes_does_not_count_against_a_login() {
    let served = with_sasl(NetworkConfig {
        connections_max_login: Duration::from_secs(3),
        failed_authentication_delay: Duration::from_secs(4),
        ..NetworkConfig::default()
    });
    let mut client = served.connect();
    client.shake_hands();
    client.write_frame(b"\0a\0wrong");
    until("the login has failed", || {
        served.metrics.logins_failed.load(Relaxed) == 1
    });
    served
        .runtime
        .advance_until("the connection is gone", || served.connections() == 0);
    client.expect_end();
    assert_eq!(served.metrics.refused(CloseReason::LoginTimedOut), 0);
}

#[test]
fn strangers_whose_bytes_find_no_memory_are_ended_too() {
    let config = NetworkConfig {
        connections_max_login: Duration::from_secs(1),
        queued_max_request_bytes: Some(1 << 20),
        ..NetworkConfig::default()
    };
    let served = with_sasl_frames(config, 500_000);
    let start = [&500_000_u32.to_be_bytes()[..], &[0; 60_000]].concat();
    let strangers = [(); 20].map(|()| {
        let mut stranger = served.connect_accepted();
        stranger.stream.write_all(&start).unwrap();
        stranger
    });
    served
        .runtime
        .advance_until("all are gone", || served.connections() == 0);
    for mut stranger in strangers {
        let ended = stranger.stream.read(&mut [0]).map_err(|error| error.kind());
        let is_ended = matches!(ended, Ok(0) | Err(std::io::ErrorKind::ConnectionReset));
        assert!(is_ended, "{ended:?}");
    }
}

#[test]
fn a_listener_at_its_own_limit_accepts_again_when_a_connection_ends() {
    let limits = ListenerLimits {
        max_connections: Some(1),
        ..ListenerLimits::default()
    };
    let served = Served::paused(NetworkConfig {
        listener_limits: [("PLAINTEXT".to_owned(), limits)].into(),
        ..NetworkConfig::default()
    });
    let mut first = served.connect();
    first.expect_service();
    let mut second = served.connect();
    second.send(&[Ask::Answer]);
    served.runtime.advance(Duration::from_secs(1));
    first.expect_service();
    assert_eq!(served.metrics.connections_accepted.load(Relaxed), 1);
    drop(first);
    assert_eq!(second.receive(), 1);
}

#[test]
fn a_broker_gets_in_at_the_limit_in_place_of_the_client_that_was_quiet_longest() {
    let config = NetworkConfig {
        max_connections: 2,
        protected_listener: Some("BROKERS".to_owned()),
        ..NetworkConfig::default()
    };
    let mut served = Served::on(&["PLAINTEXT", "BROKERS"], config);
    let (mut quiet, mut busy) = (served.connect(), served.connect());
    quiet.expect_service();
    busy.expect_service();
    served.address = served.server.as_ref().unwrap().listeners()[1].local_address;
    let mut broker = served.connect();
    broker.expect_service();
    quiet.expect_end();
    busy.expect_service();
    assert_eq!(served.metrics.refused(CloseReason::MadeRoom), 1);
}
