//! Each client takes up the heartbeat interval of every answer. Highwater relies on that to settle a group sooner.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::ops::RangeInclusive;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

use anyhow::Result;
use compat_tests::broker::BrokerOptions;
use compat_tests::each_broker::for_each_broker_with;
use compat_tests::groups::Protocol::Consumer;
use compat_tests::groups::coordinator::{HEARTBEAT_VERSION, set_heartbeat_interval};
use compat_tests::process::{free_port, poll};
use compat_tests::raw::{Frame, read_frame};
use kafka_protocol::messages::{ApiKey, ConsumerGroupHeartbeatRequest, RequestHeader};
use kafka_protocol::protocol::Decodable as _;

use super::{CLIENTS, PARTITIONS, group_of};
use crate::support::{LIMIT, create_topic};

/// The time between two heartbeats of a client, and the interval that the answer to the first had.
#[derive(Debug)]
struct Pause {
    client_id: String,
    told_ms: i32,
    taken: Duration,
}

#[test]
fn clients_follow_an_interval_that_changes() {
    let proxy = TcpListener::bind("127.0.0.1:0").unwrap();
    let listener = SocketAddr::from(([127, 0, 0, 1], free_port().unwrap()));
    let advertised = proxy.local_addr().unwrap();
    let options = BrokerOptions::new()
        .set("listeners", format!("PLAINTEXT://{listener}"))
        .set("advertised.listeners", format!("PLAINTEXT://{advertised}"))
        .set("group.consumer.min.heartbeat.interval.ms", 200);
    let (sender, pauses) = channel();
    std::thread::spawn(move || {
        for client in proxy.incoming().map_while(Result::ok) {
            let sender = sender.clone();
            // Either side may close its connection at any time.
            std::thread::spawn(move || relay(client, listener, &sender).ok());
        }
    });

    for_each_broker_with(&options, |broker| {
        create_topic(broker, "paced", PARTITIONS, &[]);
        let mut group = group_of(broker, "paced", PARTITIONS);
        pauses.try_iter().for_each(drop);
        for client in CLIENTS {
            let program = group.start(client);
            group.join(program, client.name(), Consumer);
        }
        let epoch = group.settle();
        if broker.is_highwater() {
            all_follow(&pauses, 100..=1000);
        }
        all_follow(&pauses, 5000..=5000);
        for interval_ms in [200, 2000] {
            pauses.try_iter().for_each(drop);
            set_heartbeat_interval(broker.address(), "paced", interval_ms).unwrap();
            all_follow(&pauses, interval_ms..=interval_ms);
        }
        assert_eq!(group.settle(), epoch);
    });
}

/// Waits until each client has once paused for about an interval of this range, as it was told. A busy machine only
/// makes that take longer.
#[track_caller]
fn all_follow(pauses: &Receiver<Pause>, intervals_ms: RangeInclusive<i32>) {
    let mut missing = BTreeMap::from(CLIENTS.map(|client| (client.name(), None)));
    poll(LIMIT, || {
        for pause in pauses.try_iter() {
            let told = Duration::from_millis(pause.told_ms.unsigned_abs().into());
            let about = told / 2..told + Duration::from_millis(500);
            if intervals_ms.contains(&pause.told_ms) && about.contains(&pause.taken) {
                missing.remove(pause.client_id.as_str());
            } else if let Some(last) = missing.get_mut(pause.client_id.as_str()) {
                *last = Some(pause);
            }
        }
        missing.is_empty().then_some(())
    });
    assert!(missing.is_empty(), "not {intervals_ms:?} ms: {missing:?}");
}

/// Passes requests on one at a time, as a broker works on them.
fn relay(mut client: TcpStream, broker: SocketAddr, pauses: &Sender<Pause>) -> Result<()> {
    let mut broker = TcpStream::connect(broker)?;
    let mut last: Option<(Instant, i32)> = None;
    while let Some(request) = read_frame(&mut client)? {
        let arrived = Instant::now();
        write_frame(&mut broker, &request)?;
        let Some(answer) = read_frame(&mut broker)? else {
            break;
        };
        write_frame(&mut client, &answer)?;
        let header = RequestHeader::decode(&mut request.0.clone(), 1)?;
        if header.request_api_key == ApiKey::ConsumerGroupHeartbeat as i16 {
            let answer = answer.decode::<ConsumerGroupHeartbeatRequest>(HEARTBEAT_VERSION)?;
            if let Some((before, told_ms)) = last.replace((arrived, answer.heartbeat_interval_ms)) {
                pauses.send(Pause {
                    client_id: header.client_id.unwrap_or_default().to_string(),
                    told_ms,
                    taken: arrived - before,
                })?;
            }
        }
    }
    Ok(())
}

fn write_frame(stream: &mut TcpStream, frame: &Frame) -> Result<()> {
    let length = u32::try_from(frame.0.len())?.to_be_bytes();
    Ok(stream.write_all(&[&length[..], &frame.0].concat())?)
}
