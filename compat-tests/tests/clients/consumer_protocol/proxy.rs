//! A proxy between the clients and a broker, which shows a test each answer to a heartbeat.

use std::io::Write as _;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::time::Instant;

use anyhow::Result;
use compat_tests::broker::BrokerOptions;
use compat_tests::groups::coordinator::HEARTBEAT_VERSION;
use compat_tests::process::free_port;
use compat_tests::raw::{Frame, read_frame};
use kafka_protocol::messages::{
    ApiKey, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, RequestHeader,
};
use kafka_protocol::protocol::Decodable as _;

pub(super) struct Heartbeat {
    pub(super) client_id: String,
    pub(super) arrived: Instant,
    pub(super) answer: ConsumerGroupHeartbeatResponse,
}

/// Starts the proxy, and gives the options of a broker that advertises it. Each connection has a clone of `passes`. An
/// answer that does not pass is lost, and so is all that follows on its connection.
pub(super) fn start(
    passes: impl FnMut(Heartbeat) -> bool + Clone + Send + 'static,
) -> BrokerOptions {
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let listener = SocketAddr::from(([127, 0, 0, 1], free_port().unwrap()));
    let advertised = proxy.local_addr().unwrap();
    std::thread::spawn(move || {
        for client in proxy.incoming().map_while(Result::ok) {
            let passes = passes.clone();
            // Either side may close its connection at any time.
            std::thread::spawn(move || relay(client, listener, passes).ok());
        }
    });
    BrokerOptions::new()
        .set("listeners", format!("PLAINTEXT://{listener}"))
        .set("advertised.listeners", format!("PLAINTEXT://{advertised}"))
}

/// Passes requests on one at a time, as a broker works on them.
fn relay(
    mut client: TcpStream,
    broker: SocketAddr,
    mut passes: impl FnMut(Heartbeat) -> bool,
) -> Result<()> {
    let mut broker = TcpStream::connect(broker)?;
    while let Some(request) = read_frame(&mut client)? {
        let arrived = Instant::now();
        write_frame(&mut broker, &request)?;
        let Some(answer) = read_frame(&mut broker)? else {
            break;
        };
        let header = RequestHeader::decode(&mut request.0.clone(), 1)?;
        if header.request_api_key == ApiKey::ConsumerGroupHeartbeat as i16
            && !passes(Heartbeat {
                client_id: header.client_id.unwrap_or_default().to_string(),
                arrived,
                answer: answer.decode::<ConsumerGroupHeartbeatRequest>(HEARTBEAT_VERSION)?,
            })
        {
            // A closed connection would tell the client more than a time-out does.
            std::io::copy(&mut client, &mut std::io::sink())?;
            break;
        }
        write_frame(&mut client, &answer)?;
    }
    Ok(())
}

fn write_frame(stream: &mut TcpStream, frame: &Frame) -> Result<()> {
    let length = u32::try_from(frame.0.len())?.to_be_bytes();
    Ok(stream.write_all(&[&length[..], &frame.0].concat())?)
}
