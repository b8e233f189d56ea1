//! Finds a coordinator and waits until it has loaded.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use compat_tests::raw::{Connection, s};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::FindCoordinatorRequest;
use kafka_protocol::protocol::Request;

pub(super) const GROUP: i8 = 0;
pub(super) const TRANSACTION: i8 = 1;
const NOT_READY: [ResponseError; 4] = [
    ResponseError::ConcurrentTransactions,
    ResponseError::CoordinatorLoadInProgress,
    ResponseError::CoordinatorNotAvailable,
    ResponseError::NotCoordinator,
];

/// A connection to the coordinator of `key`.
pub(super) fn connect(via: SocketAddr, key_type: i8, key: &str) -> Result<Connection> {
    let request = FindCoordinatorRequest::default()
        .with_key_type(key_type)
        .with_key(s(key));
    let found = call_when_loaded(&mut Connection::open(via)?, 3, &request, |reply| {
        reply.error_code
    })?;
    ensure!(found.error_code == 0, "{found:?}");
    Connection::open(SocketAddr::new(via.ip(), u16::try_from(found.port)?))
}

/// Repeats a request while the coordinator is not ready.
pub(super) fn call_when_loaded<R: Request>(
    connection: &mut Connection,
    version: i16,
    request: &R,
    error_code: impl Fn(&R::Response) -> i16,
) -> Result<R::Response> {
    let began = Instant::now();
    loop {
        let reply = connection.call(version, request)?;
        if !NOT_READY
            .iter()
            .any(|error| error.code() == error_code(&reply))
        {
            return Ok(reply);
        }
        ensure!(
            began.elapsed() < Duration::from_secs(60),
            "the coordinator does not get ready"
        );
        std::thread::sleep(Duration::from_millis(20));
    }
}
