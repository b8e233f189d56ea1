//! What a handler knows about the request besides its body.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use highwater_diagnosis::About;
use highwater_security::quotas::{Allowance, QuotaKind, Stopwatch};
use highwater_wire::reply::{ResponseBody, ResponseWriter, response_header_version};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::{Encodable, HeaderVersion, StrBytes};

use crate::{Listener, NetworkMetrics, Proof, Session};

/// Who asks, over which listener, in which version.
#[derive(Clone, Debug)]
pub struct RequestContext {
    pub api_key: i16,
    /// The version of the request and of its response.
    pub api_version: i16,
    /// The client's number for the request, repeated in the response header.
    pub correlation_id: i32,
    /// What the client calls itself, from the request header.
    pub client_id: Option<StrBytes>,
    /// The listener the connection came in on; its advertised address is what this client is sent.
    pub listener: Arc<Listener>,
    pub peer: SocketAddr,
    /// Who the client is.
    pub session: Arc<Session>,
    /// The quotas that this request counts against; `None` when nobody has any, or the request is exempt.
    pub allowance: Option<Arc<Allowance>>,
    /// A number of the connection, unique in this process.
    pub connection_id: u64,
    pub metrics: Arc<NetworkMetrics>,
    /// Set when the request is answered with NOT_CONTROLLER, so that the code that forwarded it can try another
    /// controller.
    pub not_controller: Option<Arc<AtomicBool>>,
}

impl RequestContext {
    /// The capacity that a response buffer starts with.
    const RESPONSE_CAPACITY: usize = 128;

    /// Encodes `response` at the request's version, behind its header. A field that the version does not have must be
    /// at its default; otherwise the error is logged and the connection is closed. A client above its request
    /// quota is told so in the response, and muted.
    pub fn encode<Response: Encodable + HeaderVersion>(&self, response: &Response) -> ResponseBody {
        let mut writer = self.response_writer::<Response>();
        writer.put(response, self.api_version);
        let mut body = writer.finish();
        if self.allowance.is_some() {
            self.throttle_response(&mut body);
        }
        body
    }

    /// Puts the wait for the request quota into an encoded response, unless that has a longer one, and mutes the
    /// connection for the time that the response then has.
    pub fn throttle_response(&self, body: &mut ResponseBody) {
        // The handlers of these APIs set the throttle time themselves.
        let own = [ApiKey::Produce, ApiKey::Fetch, ApiKey::ApiVersions];
        if own.iter().any(|key| *key as i16 == self.api_key) {
            return;
        }
        let own_ms = match (&self.allowance, self.session.proof()) {
            // The broker that forwards it has counted its time.
            (None, _) | (_, Proof::Forwarded { .. }) => 0,
            (Some(allowance), _) => self.throttle_ms(allowance, &[QuotaKind::Request]),
        };
        let throttle_ms = body.raise_throttle_time(self.api_key, self.api_version, own_ms);
        self.session.mute(throttle_ms);
    }

    /// Mutes the connection for the longest wait that one of `kinds` asks for, and returns it for the response.
    #[inline]
    pub fn throttle(&self, kinds: &[QuotaKind]) -> i32 {
        let allowance = self.allowance.as_ref();
        let throttle_ms = allowance.map_or(0, |allowance| self.throttle_ms(allowance, kinds));
        self.session.mute(throttle_ms);
        highwater_wire::throttle::on_the_wire(throttle_ms)
    }

    /// Counts the time until it is dropped against the client's request quota, if there is one.
    #[inline]
    pub fn stopwatch(&self) -> Option<Stopwatch<'_>> {
        self.allowance.as_deref()?.stopwatch()
    }

    /// A writer behind the header of a `Response`, for a response whose record bytes are spliced in.
    pub fn response_writer<Response: HeaderVersion>(&self) -> ResponseWriter {
        let header_version = response_header_version::<Response>(self.api_version);
        ResponseWriter::new(self.correlation_id, header_version, Self::RESPONSE_CAPACITY)
    }

    /// Counts an error that this request is answered with, once for each entry of the response that carries it.
    /// An error that no retry cures is also logged, at a limited rate.
    pub fn count_error(&self, error: ResponseError) {
        self.refuse(error, About::default(), "");
    }

    /// Only counts an error: for one that a node gets, and handles or passes on.
    pub fn count_quietly(&self, error: ResponseError) {
        self.metrics.count_error(self.api_key, error.code());
        if error == ResponseError::NotController
            && let Some(flag) = &self.not_controller
        {
            flag.store(true, Ordering::Release);
        }
    }

    /// The client's address as Kafka shows it in group descriptions: a slash and the IP.
    pub fn client_host(&self) -> String {
        format!("/{}", self.peer.ip().to_canonical())
    }
}
