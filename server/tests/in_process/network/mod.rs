//! Connections over real loopback sockets, with a handler that does what the first byte of each request asks for.

mod descriptors;
mod limits;
mod memory;
mod serving;

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::{Buf, Bytes};
use highwater_broker::api::table::Dispatched;
use highwater_broker::api::{CloseReason, Reply, RequestContext, ResponseBody};
use highwater_host::held_port::HeldPort;
use highwater_host::net::Loopback;
use highwater_network::{
    ListenerConfig, ListenerKind, NetworkConfig, NetworkMetrics, RequestHandler, SocketServer,
};
use kafka_protocol::messages::ApiVersionsResponse;
use parking_lot::Mutex;
use test_kit::wait::{PATIENCE, until};
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::client;
use crate::runtime::TestRuntime;

/// What a request asks for.
#[derive(Clone, Copy)]
#[repr(u8)]
enum Ask {
    /// Eight megabytes that are no records. With a small id, its first two bytes are the key of an API.
    Describe,
    Answer,
    /// Parked until the gate opens.
    Park,
    /// An asynchronous handler that ends when the gate opens.
    RunAsync,
    Nothing,
    Close,
    Panic,
    PanicWhenParked,
    /// A megabyte.
    Large,
    /// A response that cannot be encoded.
    Unencodable,
    /// An answer to a client above its quota.
    MuteBriefly,
    MuteForLong,
    /// As `Heavy`, but may be answered early, like a fetch.
    LongPoll,
    /// As `Park`, and weighs as many KiB as its id says.
    Heavy,
    /// As `Answer`, but not beside a parked request.
    Read,
    /// As `Heavy`, but occupies its thread until the gate opens.
    Grind,
    /// Parked until the client closes its side.
    AwaitClose,
    /// As `LongPoll`, without weight and from a follower.
    FollowerPoll,
}

const LARGE_BYTES: usize = 1 << 20;
static LARGE: [u8; LARGE_BYTES] = [7; LARGE_BYTES];

struct Script {
    gate: watch::Sender<bool>,
    handled: Mutex<Vec<i32>>,
    /// The requests for `Describe` and `Grind` whose response has ended with its connection.
    unsent: Mutex<Vec<i32>>,
}

struct Unsent(Arc<Script>, RequestContext);

impl Drop for Unsent {
    fn drop(&mut self) {
        if self.1.session.closed().is_set() {
            self.0.unsent.lock().push(self.1.correlation_id);
        }
    }
}

fn answer(ctx: &RequestContext) -> ResponseBody {
    ctx.response_writer::<ApiVersionsResponse>().finish()
}

impl RequestHandler for Script {
    fn handle(self: &Arc<Self>, ctx: &mut RequestContext, mut frame: Bytes) -> Dispatched {
        let asked = frame.get_u8();
        ctx.api_key = i16::from_be_bytes([asked, frame[0]]);
        ctx.correlation_id = frame.get_i32();
        self.handled.lock().push(ctx.correlation_id);
        let mut gate = self.gate.subscribe();
        let own = ctx.clone();
        let gated = async move {
            gate.wait_for(|open| *open).await.expect("the script lives");
            answer(&own)
        };
        let is = |ask: Ask| asked == ask as u8;
        if is(Ask::MuteBriefly) || is(Ask::MuteForLong) {
            ctx.session
                .mute(if is(Ask::MuteBriefly) { 5 } else { u32::MAX });
        }
        if is(Ask::Grind) {
            until("the gate opens", || *self.gate.borrow());
        }
        if is(Ask::RunAsync) {
            return Dispatched::Running(Box::pin(async { gated.await.into() }));
        }
        if is(Ask::Panic) {
            // What dispatch makes of a panic of a synchronous handler.
            return Dispatched::Done(Reply::Close(CloseReason::Internal));
        }
        Dispatched::Done(if is(Ask::Park) || is(Ask::Heavy) {
            Reply::Parked(Box::pin(gated))
        } else if is(Ask::LongPoll) || is(Ask::FollowerPoll) {
            ctx.session.fetches_as_follower(is(Ask::FollowerPoll));
            let ctx = ctx.clone();
            Reply::Parked(Box::pin(async move {
                ctx.session.long_poll(gated).await;
                answer(&ctx)
            }))
        } else if is(Ask::AwaitClose) {
            let ctx = ctx.clone();
            Reply::Parked(Box::pin(async move {
                ctx.session.closed().until_set(gated).await;
                answer(&ctx)
            }))
        } else if is(Ask::PanicWhenParked) {
            Reply::Parked(Box::pin(async { panic!("a handler's bug") }))
        } else if is(Ask::Nothing) {
            Reply::Nothing
        } else if is(Ask::Close) {
            Reply::Close(CloseReason::FailedWithoutResponse)
        } else if is(Ask::Large) {
            let mut writer = ctx.response_writer::<ApiVersionsResponse>();
            writer.splice(Bytes::from_static(&LARGE));
            writer.finish().into()
        } else if is(Ask::Describe) || is(Ask::Grind) {
            let mut writer = ctx.response_writer::<ApiVersionsResponse>();
            let bytes = if is(Ask::Describe) { 8 << 20 } else { 0 };
            writer.buffer().extend_from_slice(&vec![0; bytes]);
            let mut body = writer.finish();
            body.keep_until_sent(Unsent(Arc::clone(self), ctx.clone()));
            body.into()
        } else if is(Ask::Unencodable) {
            ctx.encode(&ApiVersionsResponse::default().with_throttle_time_ms(1))
                .into()
        } else {
            answer(ctx).into()
        })
    }

    fn may_overlap(&self, _parked_api_key: i16, api_key: i16) -> bool {
        api_key.to_be_bytes()[0] != Ask::Read as u8
    }

    fn weight(&self, mut frame: &[u8], _limit: usize) -> usize {
        match frame.try_get_u8() {
            Ok(asked)
                if [Ask::Heavy as u8, Ask::Grind as u8, Ask::LongPoll as u8].contains(&asked) =>
            {
                frame.get_u32() as usize * 1024
            }
            _ => 0,
        }
    }
}

/// A server with the script, and its runtime.
struct Served {
    runtime: TestRuntime,
    server: Option<SocketServer>,
    script: Arc<Script>,
    metrics: Arc<NetworkMetrics>,
    address: SocketAddr,
    /// Keeps other tests from taking the port when the server has stopped.
    _port: HeldPort,
}

impl Served {
    fn start() -> Self {
        Self::with(NetworkConfig::default())
    }

    fn with(config: NetworkConfig) -> Self {
        Self::on(&["PLAINTEXT"], config)
    }

    fn on(listeners: &[&str], config: NetworkConfig) -> Self {
        Self::within(1 << 30, listeners, config)
    }

    fn within(memory_bytes: usize, listeners: &[&str], config: NetworkConfig) -> Self {
        Self::new(TestRuntime::real(), memory_bytes, listeners, config)
    }

    /// A server on one thread, for which no time passes unless the test advances its clock.
    fn paused(config: NetworkConfig) -> Self {
        Self::new(TestRuntime::paused(), 1 << 30, &["PLAINTEXT"], config)
    }

    fn new(
        runtime: TestRuntime,
        memory_bytes: usize,
        listeners: &[&str],
        config: NetworkConfig,
    ) -> Self {
        // Side by side, these tests have more than the usual 1,024 descriptors.
        highwater_host::system::raise_open_file_limit().unwrap();
        let port = HeldPort::take(0).unwrap();
        let mut listeners: Vec<_> = listeners.iter().copied().map(listener).collect();
        listeners[0].port = port.address().port();
        let script = Arc::new(Script {
            gate: watch::Sender::new(false),
            handled: Mutex::default(),
            unsent: Mutex::default(),
        });
        let metrics = Arc::new(NetworkMetrics::default());
        let guard = runtime.handle.enter();
        let mut server = SocketServer::bind(
            Loopback::AsNamed,
            memory_bytes,
            &listeners,
            config,
            metrics.clone(),
        )
        .unwrap();
        server.start(&script);
        let address = server.listeners()[0].local_address;
        drop(guard);
        Served {
            runtime,
            server: Some(server),
            script,
            metrics,
            address,
            _port: port,
        }
    }

    fn connect(&self) -> Client {
        let stream = client::Client::to(self.address).stream;
        Client { stream, next_id: 1 }
    }

    fn open_gate(&self) {
        self.script.gate.send_replace(true);
    }

    fn handled(&self) -> Vec<i32> {
        self.script.handled.lock().clone()
    }

    /// Has a paused server begin to stop, and returns the task that does it.
    fn begin_stop(&mut self, grace: Duration) -> JoinHandle<()> {
        let server = self.server.take().unwrap();
        let stopping = self.runtime.handle.spawn(server.stop(grace));
        until("the port is closed", || {
            TcpStream::connect(self.address).is_err()
        });
        stopping
    }

    /// Connects, and waits until the server has accepted the connection and so started its timers.
    fn connect_accepted(&self) -> Client {
        let accepted = || self.metrics.connections_accepted.load(Relaxed);
        let before = accepted();
        let client = self.connect();
        until("the connection is accepted", || accepted() > before);
        client
    }

    fn connections(&self) -> i64 {
        self.metrics.connections.load(Relaxed)
    }
}

fn listener(name: &str) -> ListenerConfig {
    ListenerConfig {
        name: name.into(),
        kind: ListenerKind::Broker,
        host: "127.0.0.1".into(),
        port: 0,
        advertised_host: "broker.example".into(),
        advertised_port: 0,
    }
}

struct Client {
    stream: TcpStream,
    next_id: i32,
}

impl Client {
    fn frame(&mut self, ask: Ask) -> (i32, Vec<u8>) {
        let id = self.next_id;
        self.next_id += 1;
        let mut frame = 5_i32.to_be_bytes().to_vec();
        frame.push(ask as u8);
        frame.extend_from_slice(&id.to_be_bytes());
        (id, frame)
    }

    /// Sends all in one write and gives the correlation ids.
    fn send(&mut self, asks: &[Ask]) -> Vec<i32> {
        let mut bytes = Vec::new();
        let mut ids = Vec::new();
        for ask in asks {
            let (id, frame) = self.frame(*ask);
            ids.push(id);
            bytes.extend_from_slice(&frame);
        }
        self.stream.write_all(&bytes).unwrap();
        ids
    }

    /// The correlation id of the next response.
    fn receive(&mut self) -> i32 {
        client::read_frame(&mut self.stream).get_i32()
    }

    fn receive_many(&mut self, count: usize) -> Vec<i32> {
        (0..count).map(|_| self.receive()).collect()
    }

    /// Asserts that the broker ends the stream in order, with a FIN and not a reset.
    fn expect_end(&mut self) {
        let mut rest = Vec::new();
        self.stream
            .read_to_end(&mut rest)
            .expect("an orderly end, not a reset");
        assert_eq!(rest, [0; 0]);
    }
}
