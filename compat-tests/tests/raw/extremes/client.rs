//! Sends a client's requests, some of them with odd values, and goes on whatever the answers are.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use compat_tests::raw::{Connection, Frame};
use fastrand::Rng;
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::Request;

use super::value::{Codec, Usual, Value};
use crate::rights::secured::log_in;

/// These may wait for as long as their own fields or other members say. Every other request has to be answered, or its
/// connection closed.
const MAY_WAIT: [ApiKey; 4] = [
    ApiKey::Fetch,
    ApiKey::ShareFetch,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
];
/// How long they are waited for. That decides only how far a life gets, never whether the test passes.
const MOMENT: Duration = Duration::from_millis(25);
const PATIENCE: Duration = Duration::from_secs(60);

/// The index of a plan whose odd value was sent.
const DONE: usize = usize::MAX;

/// Which requests of a life are odd.
pub(super) enum Plan {
    /// None, and each is waited for.
    Plain,
    /// The one at this index among all odd values of all its requests.
    One(usize),
    /// Any, with up to three odd values; and the life ends anywhere.
    Any(Rng),
}

pub(super) struct Client {
    address: SocketAddr,
    logs_in: bool,
    /// One for each member, made when it is needed.
    connections: [Option<Connection>; 2],
    plan: Plan,
    usual: Usual,
    has_ended: bool,
    /// What was sent, for the message of a failure.
    pub(super) odd_values: Vec<String>,
}

impl Client {
    pub(super) fn new(address: SocketAddr, usual: &Usual, plan: Plan) -> Self {
        Self {
            address,
            logs_in: false,
            connections: [None, None],
            plan,
            usual: usual.clone(),
            has_ended: false,
            odd_values: Vec::new(),
        }
    }

    pub(super) fn logged_in_at(self, address: SocketAddr) -> Self {
        Self {
            address,
            logs_in: true,
            ..self
        }
    }

    pub(super) fn topic_id(&self) -> uuid::Uuid {
        self.usual.id
    }

    /// From now on, requests that may wait are given only a moment.
    pub(super) fn stop_waiting(&mut self) {
        self.plan = Plan::One(DONE);
    }

    pub(super) fn call<R: Request<Response: Default>>(
        &mut self,
        member: usize,
        version: i16,
        request: &R,
    ) -> R::Response {
        self.send(member, version, request);
        self.receive::<R>(member, version)
    }

    /// For a request that is odd elsewhere, or whose odd values would show nothing new.
    pub(super) fn plain_call<R: Request<Response: Default>>(
        &mut self,
        member: usize,
        version: i16,
        request: &R,
    ) -> R::Response {
        self.send_body(member, R::KEY, version, &encoded(request, version));
        self.receive::<R>(member, version)
    }

    /// How often to ask for what follows from a request on another connection, which an odd one may never bring about.
    pub(super) fn polls(&self) -> usize {
        match self.plan {
            Plan::Plain => 100_000,
            Plan::One(_) | Plan::Any(_) => 20,
        }
    }

    pub(super) fn send<R: Request>(&mut self, member: usize, version: i16, request: &R) {
        if matches!(self.plan, Plan::Plain | Plan::One(DONE)) {
            return self.send_body(member, R::KEY, version, &encoded(request, version));
        }
        let codec = Codec::new(R::KEY, version, &self.usual);
        let mut request = codec.parse(encoded(request, version));
        let mut take = |(place, odd)| {
            self.odd_values.push(format!("key {}: {place}", R::KEY));
            odd
        };
        match &mut self.plan {
            Plan::Plain => {}
            Plan::One(index) => {
                let mut odd = codec.odd_requests(&request);
                if let Some(later) = index.checked_sub(odd.len()) {
                    *index = later;
                } else {
                    request = take(odd.swap_remove(std::mem::replace(index, DONE)));
                }
            }
            Plan::Any(random) => {
                self.has_ended |= random.u8(..12) == 0;
                let count = random.u8(..16).saturating_sub(12);
                request = take(codec.with_odd_values(&request, count, random));
            }
        }
        let body = codec.encode(&request);
        self.send_body(member, R::KEY, version, &body);
    }

    /// An empty response if there is none.
    pub(super) fn receive<R: Request<Response: Default>>(
        &mut self,
        member: usize,
        version: i16,
    ) -> R::Response {
        let frame = self.read(member, R::KEY);
        frame.map_or_else(Default::default, |frame| {
            let response = frame.decode::<R>(version);
            response.unwrap_or_else(|error| panic!("{error:#} after {:?}", self.odd_values))
        })
    }

    pub(super) fn send_body(&mut self, member: usize, key: i16, version: i16, body: &[u8]) {
        if self.has_ended {
            return;
        }
        let open = || {
            if self.logs_in {
                log_in(self.address, super::USER)
            } else {
                Connection::open(self.address).expect("the broker accepts connections")
            }
        };
        let connection = self.connections[member].get_or_insert_with(open);
        // The broker may close the connection at the first bytes of a request.
        if connection.send_body(key, version, body).is_err()
            || (key == ApiKey::Produce as i16 && has_no_acks(version, body))
        {
            self.connections[member] = None;
        }
    }

    pub(super) fn read(&mut self, member: usize, key: i16) -> Option<Frame> {
        let mut connection = self.connections[member].take()?;
        let may_wait = !matches!(self.plan, Plan::Plain)
            && (self.has_ended || MAY_WAIT.iter().any(|api| *api as i16 == key));
        let limit = if may_wait { MOMENT } else { PATIENCE };
        connection.stream().set_read_timeout(Some(limit)).unwrap();
        let read = connection.read_frame();
        let odd_values = &self.odd_values;
        assert!(
            may_wait || read.is_ok(),
            "key {key} is not answered after {odd_values:?}"
        );
        let frame = read.ok().flatten()?;
        self.connections[member] = Some(connection);
        Some(frame)
    }
}

fn encoded(request: &impl Request, version: i16) -> Bytes {
    let mut body = BytesMut::new();
    request.encode(&mut body, version).unwrap();
    body.freeze()
}

/// Such a Produce has no answer.
fn has_no_acks(version: i16, body: &[u8]) -> bool {
    let usual = Usual::default();
    let request = Codec::new(ApiKey::Produce as i16, version, &usual).parse(body.to_vec().into());
    matches!(request, Value::Struct(fields)
        if matches!(&fields[1], Some(Value::Bytes(acks)) if **acks == [0, 0]))
}
