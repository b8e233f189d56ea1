use std::net::Ipv4Addr;
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::read_errors::{recall, register, unregister};
use highwater_host::{Host as _, task};
use highwater_wire::{Dispatched, Reply, ResponseBody};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;
use crate::in_memory_tests::{MemoryHost, PORT, serve};
use crate::{RequestContext, RequestHandler};

const MAP_BYTES: usize = 1000;
/// The last byte of a request whose response never comes.
const PARKED: u8 = 2;

/// Answers with the map that the last byte of the request names.
struct Handler([Bytes; 2]);

impl RequestHandler for Handler {
    fn handle(self: &Arc<Self>, _: &mut RequestContext, frame: Bytes) -> Dispatched {
        Dispatched::Done(match self.0.get(usize::from(frame[frame.len() - 1])) {
            Some(map) => Reply::Ready(ResponseBody::from_frame(map.clone())),
            None => Reply::Parked(Box::pin(std::future::pending())),
        })
    }
}

/// Sends `requests` and reads nothing, while the first of two maps is recalled. Returns whether a whole response can be
/// read after that.
fn is_answered_after_recall(requests: &[u8]) -> bool {
    let host = Arc::new(MemoryHost::default());
    let _entered = highwater_host::enter(host.clone());
    let maps = [1, 2].map(|byte| Bytes::from(vec![byte; MAP_BYTES]));
    maps.iter().for_each(|map| register(map, &Arc::default()));
    let is_answered = task::build_timer_runtime().unwrap().block_on(async {
        tokio::time::pause();
        let _server = serve(Handler(maps.clone()));
        let connecting = host.connect((Ipv4Addr::LOCALHOST, PORT).into(), None);
        let mut client = connecting.await.unwrap();
        for &request in requests {
            let frame = [0, 0, 0, 8, 0, 1, 0, 0, 0, 0, 0, request];
            client.write_all(&frame).await.unwrap();
        }
        sleep(10 * LOOK_INTERVAL).await;
        recall(&maps[0]);
        sleep(2 * LOOK_INTERVAL).await;
        let mut response = [0; 4 + MAP_BYTES];
        let read = tokio::time::timeout(LOOK_INTERVAL, client.read_exact(&mut response)).await;
        read.expect("a response, or the end").is_ok()
    });
    maps.iter().for_each(|map| unregister(map));
    is_answered
}

#[test]
fn a_client_that_has_not_read_recalled_records_is_disconnected() {
    assert!(!is_answered_after_recall(&[0]));
}

#[test]
fn recalled_records_count_behind_another_response_too() {
    assert!(!is_answered_after_recall(&[1, 0]));
    assert!(!is_answered_after_recall(&[PARKED, 0]));
}

#[test]
fn a_client_may_take_its_time_with_other_records() {
    assert!(is_answered_after_recall(&[1]));
}
