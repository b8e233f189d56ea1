//! A request as the interceptor decodes it, and the response that makes it fail.

use bytes::{Buf as _, Bytes};
use highwater_broker::api::api;
use highwater_network::{ListenerKind, RequestContext};
use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;
use highwater_wire::primitives::Reader;
use highwater_wire::request_shape::take_client_id;
use highwater_wire::schema::{Encoding, Field, Kind, Role};
use highwater_wire::{Api, ResponseBody, ResponseWriter};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::StrBytes;

use super::message::{Struct, Value};
use super::refusal::{Refusal, Target, has_errors_by_topic, overwrite};

const MAX_LOGGED_TEXT_BYTES: usize = 255;
const MAX_LOGGED_TOPICS: usize = 16;

/// The API, encoding and correlation id that a request and its response share.
#[derive(Clone, Copy)]
pub(super) struct Exchange {
    api: Api,
    pub(super) name: &'static str,
    encoding: Encoding,
    correlation_id: i32,
}

pub(super) struct Request {
    pub(super) exchange: Exchange,
    header: Bytes,
    pub(super) client_id: Option<StrBytes>,
    pub(super) body: Struct,
}

/// A request split into the part that a fault fails and the part that is served normally.
pub(super) struct Failure {
    /// The response that refuses the part of the request that fails, or all of it.
    pub(super) refused: Struct,
    /// The part of the request that the broker still has to process.
    pub(super) rest: Option<Struct>,
}

impl Exchange {
    pub(super) fn encode(self, response: &Struct) -> ResponseBody {
        let header_version = self.api.response_header_version(self.encoding.version);
        let mut writer = ResponseWriter::new(self.correlation_id, header_version, 0);
        response.encode(self.encoding, writer.buffer());
        writer.finish()
    }

    pub(super) fn decode(self, response: &ResponseBody) -> Option<Struct> {
        let frame = Bytes::from(response.to_vec());
        // Skip the length and the correlation id.
        let mut reader = Reader::new(frame.get(8..)?);
        if self.api.response_header_version(self.encoding.version) > 0 {
            reader.skip_tagged_fields().ok()?;
        }
        let body = frame.slice_ref(reader.remaining());
        Struct::decode(self.api.response(), self.encoding, &body).ok()
    }

    /// Gives the error `code` to what the response says about `target`, if anything.
    pub(super) fn fail_in(self, response: Struct, target: &Target<'_>, code: i16) -> Struct {
        let Some(part) = target.part_of(&response) else {
            return response;
        };
        overwrite(response, Some(target), self.refuse(&part, code, false))
    }

    /// The response that gives the error `code` to the entries of `part`.
    fn refuse(self, part: &Struct, code: i16, is_of_whole: bool) -> Struct {
        let refusal = Refusal {
            encoding: self.encoding,
            code,
            is_of_whole,
        };
        refusal.answer(self.api.response(), part)
    }
}

impl Request {
    /// Decodes a request. Returns `None` if its API or version is unsupported or it is malformed; the broker then
    /// rejects it.
    pub(super) fn read(frame: &Bytes) -> Option<Self> {
        let mut rest = frame.clone();
        let (key, version) = (rest.try_get_i16().ok()?, rest.try_get_i16().ok()?);
        let correlation_id = rest.try_get_i32().ok()?;
        let served = api(ListenerKind::Broker, key)
            .filter(|it| (it.min_version..=it.max_version).contains(&version))?;
        let api = Api::of(key)?;
        let encoding = api.encoding(version);
        let client_id = take_client_id(&mut rest, encoding.is_flexible).ok()?;
        // The broker's own decoder runs first, because it limits how much memory a request may use.
        (served.decode)(version, rest.clone()).ok()?;
        let body = Struct::decode(api.request(), encoding, &rest).ok()?;
        let exchange = Exchange {
            api,
            name: served.name,
            encoding,
            correlation_id,
        };
        Some(Request {
            exchange,
            header: frame.slice(..frame.len() - rest.len()),
            // Copied, because a slice would keep the whole frame in memory.
            client_id: client_id.map(|id| id.to_string().into()),
            body,
        })
    }

    /// Copies the header into the connection's context. The broker's handler would do that, but a failed request may not
    /// reach it.
    pub(super) fn leave_header_in(&self, ctx: &mut RequestContext) {
        ctx.api_key = self.exchange.api.key();
        ctx.api_version = self.exchange.encoding.version;
        ctx.correlation_id = self.exchange.correlation_id;
        ctx.client_id.clone_from(&self.client_id);
    }

    pub(super) fn with_body(&self, body: &Struct) -> Bytes {
        let mut frame = self.header.to_vec();
        body.encode(self.exchange.encoding, &mut frame);
        frame.into()
    }

    /// Prepares failing the request, or only its entries for `target`, with error `code`. Returns `None` if the request
    /// is not about `target`, or its response has no field for the error.
    pub(super) fn fail(&self, target: Option<&Target<'_>>, code: i16) -> Option<Failure> {
        let Exchange { api, encoding, .. } = self.exchange;
        let key = ApiKey::try_from(api.key());
        let part = target.map_or_else(
            || Some(self.body.clone()),
            |target| target.part_of(&self.body),
        )?;
        let target = target.filter(|_| has_errors_by_topic(api.response()));
        // In Fetch and Metadata responses, the top-level error code is used only for fetch session and rebootstrap
        // errors.
        let is_of_top = [
            ResponseError::FetchSessionIdNotFound,
            ResponseError::InvalidFetchSessionEpoch,
            ResponseError::RebootstrapRequired,
        ];
        let is_of_top = is_of_top.iter().any(|error| error.code() == code);
        let is_of_whole =
            target.is_none() && (is_of_top || !matches!(key, Ok(ApiKey::Fetch | ApiKey::Metadata)));
        let part = if target.is_some() { &part } else { &self.body };
        let refused = self.exchange.refuse(part, code, is_of_whole);
        refused.first_error()?;
        let mut rest = target.and_then(|target| target.rest_of(&self.body));
        // Clients ignore a Metadata response without brokers, so the broker still gets a request with an empty topic
        // list. That is not possible in version 0, where an empty list means all topics.
        if key == Ok(ApiKey::Metadata) && !is_of_whole && encoding.version > 0 && rest.is_none() {
            rest.insert(self.body.clone())
                .set("Topics", Value::Array(Vec::new()));
        }
        if let Some(rest) = rest.as_mut().filter(|_| key == Ok(ApiKey::Fetch)) {
            // A fetch with an error is answered at once.
            rest.set("MaxWaitMs", Value::number(0, 4));
        }
        Some(Failure { refused, rest })
    }

    /// Whether the request names this group or transactional id.
    pub(super) fn names(&self, role: Role, id: &str) -> bool {
        let mut is_named = false;
        for role in [role, Role::CoordinatorKey] {
            self.body
                .for_each(role, &mut |_, bytes| is_named |= bytes == id.as_bytes());
        }
        is_named
    }

    /// The first group or transactional id in the request, shortened for the log.
    pub(super) fn first_id(&self, role: Role) -> Option<String> {
        // FindCoordinator has the key type 0 for a group, which is all that its version 0 knows, and 1 for a transaction.
        let key_type = self.body.get("KeyType").and_then(Value::as_number);
        let is_key = matches!(
            (role, key_type),
            (Role::GroupId, None | Some(0)) | (Role::TransactionalId, Some(1))
        );
        let mut first = None;
        for role in [role]
            .into_iter()
            .chain(is_key.then_some(Role::CoordinatorKey))
        {
            self.body.for_each(role, &mut |_, bytes| {
                first.get_or_insert_with(|| shortened(bytes));
            });
        }
        first
    }

    pub(super) fn has_response(&self) -> bool {
        self.exchange.api.key() != ApiKey::Produce as i16
            || !self.body.get("Acks").is_some_and(|acks| acks.is(&[0, 0]))
    }

    pub(super) fn topics(&self, image: &ClusterImage) -> Vec<String> {
        let mut topics = Vec::new();
        self.body.for_each(Role::Topic, &mut |field, bytes| {
            if topics.len() < MAX_LOGGED_TOPICS {
                topics
                    .extend(topic_name(field, bytes, image).filter(|name| !topics.contains(name)));
            }
        });
        topics
    }
}

/// The topic that a field names by its name or id; `None` for an empty name and an unknown id.
pub(super) fn topic_name(field: &Field, bytes: &[u8], image: &ClusterImage) -> Option<String> {
    match (field.kind, uuid::Uuid::from_slice(bytes)) {
        (Kind::Uuid, Ok(id)) => Some(image.topic_by_id(TopicId(id))?.name.to_string()),
        _ => (!bytes.is_empty()).then(|| shortened(bytes)),
    }
}

pub(super) fn shortened(text: &[u8]) -> String {
    String::from_utf8_lossy(&text[..text.len().min(MAX_LOGGED_TEXT_BYTES)]).into_owned()
}
