//! The control API: serves a cluster's calls over HTTP, as `openapi.json` describes them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_host::task;
use highwater_web::host::requested_host;
use highwater_web::{Body, Handler, response};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::header::{HeaderMap, ORIGIN};
use hyper::{Method, Request, Response, StatusCode};
use serde::Deserialize as _;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::calls::Upkeep;
use crate::error::{CallError, Result};
use crate::requests::{Fate, Fault};
use crate::{Cluster, Coordinated, NewRecord, Peer, Records, Requests, When};

/// The path prefix of all calls.
pub const PREFIX: &str = "/api";
const DESCRIPTION: &str = include_str!("../openapi.json");
const JSON: &str = "application/json";
/// Enough for a record of 10 MiB in Base64.
const MAX_BODY_BYTES: usize = 16 << 20;
/// How much of a call's arguments is logged.
const MAX_LOGGED_CHARS: usize = 1000;

#[derive(Clone)]
pub struct ControlApi {
    pub cluster: Arc<Cluster>,
    /// The port on 127.0.0.1 on which the API is served.
    pub port: u16,
}

impl Handler for ControlApi {
    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        let api = self.clone();
        Box::pin(async move { api.answer(request).await })
    }
}

/// Rejects a request from a web page of another origin. The `Host` header is checked too, because a page could use DNS
/// rebinding to make its own host name resolve to 127.0.0.1.
///
/// # Errors
/// The reason for rejecting the request.
pub fn check_origin(headers: &HeaderMap, port: u16) -> std::result::Result<(), &'static str> {
    let hosts = ["127.0.0.1", "[::1]", "localhost"].map(|host| format!("{host}:{port}"));
    if !requested_host(headers).is_some_and(|host| hosts.iter().any(|own| host == *own)) {
        return Err("the Host header must be 127.0.0.1 or localhost with this server's port");
    }
    let is_own = |origin: &hyper::header::HeaderValue| {
        hosts.iter().any(|own| *origin == format!("http://{own}"))
    };
    if headers.get_all(ORIGIN).iter().all(is_own) {
        Ok(())
    } else {
        Err("cross-origin requests are not allowed")
    }
}

impl ControlApi {
    async fn answer(self, request: Request<Incoming>) -> Response<Body> {
        if let Err(reason) = check_origin(request.headers(), self.port) {
            return refusal(StatusCode::FORBIDDEN, reason, None);
        }
        let path = request.uri().path().strip_prefix(PREFIX);
        let name = path
            .and_then(|path| path.strip_prefix('/'))
            .unwrap_or_default()
            .to_owned();
        let is_query = ["state", "groups", "requests", "openapi.json"].contains(&&*name);
        if !is_query && !DESCRIPTION.contains(&format!("\"operationId\": \"{name}\"")) {
            let reason = format!("there is no such call; {PREFIX}/openapi.json lists all calls");
            return refusal(StatusCode::NOT_FOUND, &reason, None);
        }
        let method = if is_query { Method::GET } else { Method::POST };
        if request.method() != method {
            return refusal(
                StatusCode::METHOD_NOT_ALLOWED,
                &format!("this call requires the HTTP method {method}"),
                None,
            );
        }
        let outcome = match &*name {
            "openapi.json" => return response(StatusCode::OK, JSON, DESCRIPTION),
            "state" => {
                self.cluster
                    .between_resets(async { self.cluster.state().map(|state| json!(state)) })
                    .await
            }
            "groups" => {
                let groups = async { Ok(json!({ "groups": self.cluster.groups()? })) };
                self.cluster.between_resets(groups).await
            }
            "requests" => first_id(request.uri().query())
                .map(|id| json!({ "requests": self.cluster.faults.logged(id) })),
            _ => self.read_and_call(name, request.into_body()).await,
        };
        let error = match outcome {
            Ok(answer) => return response(StatusCode::OK, JSON, answer.to_string() + "\n"),
            Err(error) => error,
        };
        let (status, field) = match &error {
            CallError::Invalid { field, .. } => (StatusCode::BAD_REQUEST, Some(&**field)),
            CallError::Conflict(_) => (StatusCode::CONFLICT, None),
            CallError::TimedOut(_) => (StatusCode::GATEWAY_TIMEOUT, None),
        };
        refusal(status, &error.to_string(), field)
    }

    async fn read_and_call(self, name: String, body: Incoming) -> Result<Value> {
        let body = Limited::new(body, MAX_BODY_BYTES).collect().await;
        let body = body
            .map_err(|error| CallError::invalid("body", error))?
            .to_bytes();
        let text = body
            .strip_prefix("\u{feff}".as_bytes())
            .unwrap_or(&body)
            .trim_ascii();
        let fields = match text {
            [] => Map::new(),
            text => serde_json::from_slice(text).map_err(|error| {
                CallError::invalid("body", format!("a JSON object is expected: {error}"))
            })?,
        };
        tracing::info!(arguments = %format_args!("{:.MAX_LOGGED_CHARS$}", json!(fields).to_string()), "{name}");
        // The call runs in a separate task, so that it is not left half done if the HTTP client disconnects.
        let called = task::spawn(async move {
            let (cluster, fields) = (&self.cluster, Fields(fields));
            if name == "reset" {
                fields.end()?;
                return cluster.reset().await.map(done);
            }
            cluster.between_resets(call(cluster, &name, fields)).await
        });
        called.await.map_err(CallError::conflict)?
    }
}

/// Builds the error response for a rejected call.
pub fn refusal(status: StatusCode, error: &str, field: Option<&str>) -> Response<Body> {
    response(
        status,
        JSON,
        json!({ "error": error, "field": field }).to_string() + "\n",
    )
}

/// The response body of a successful call that returns no value.
fn done(warning: Option<String>) -> Value {
    warning.map_or(json!({}), |warning| json!({ "warning": warning }))
}

/// The arguments of a call that have not been parsed yet.
struct Fields(Map<String, Value>);

impl Fields {
    /// Removes and parses the field `name`, which may be absent if `T` is an `Option`.
    fn take<T: DeserializeOwned>(&mut self, name: &str) -> Result<T> {
        let value = self.0.remove(name).unwrap_or_default();
        T::deserialize(&value).map_err(|error| match value {
            Value::Null => CallError::invalid(name, "this field is missing"),
            _ => CallError::invalid(name, error),
        })
    }

    /// Like `take`, for a call's last argument. Rejects any remaining field, so that a misspelt one is noticed before
    /// the call has any effect.
    fn last<T: DeserializeOwned>(mut self, name: &str) -> Result<T> {
        let value = self.take(name)?;
        self.end().map(|()| value)
    }

    fn end(self) -> Result {
        let unknown = |name: &String| Err(CallError::invalid(name, "this call has no such field"));
        self.0.keys().next().map_or(Ok(()), unknown)
    }

    fn peer(&mut self) -> Result<Peer> {
        let peer: Value = self.take("peer")?;
        match (peer.as_str(), i32::deserialize(&peer)) {
            (Some("clients"), _) => Ok(Peer::Clients),
            (Some("brokers"), _) => Ok(Peer::Brokers),
            (Some("controller"), _) => Ok(Peer::Controller),
            (_, Ok(id)) => Ok(Peer::Broker(id)),
            _ => Err(CallError::invalid(
                "peer",
                "must be 'clients', 'brokers', 'controller' or a broker id",
            )),
        }
    }

    fn request_fault(mut self, name: &str) -> Result<(Requests, Fault)> {
        let requests = Requests {
            api: self.take("api")?,
            topic: self.take("topic")?,
            partition: self.take("partition")?,
            group: self.take("group")?,
            transactional_id: self.take("transactional_id")?,
            client_id: self.take("client_id")?,
            broker: self.take("broker")?,
            count: self.take::<Option<_>>("count")?.unwrap_or(1),
            skip: self.take::<Option<_>>("skip")?.unwrap_or(0),
            is_optional: self.take::<Option<_>>("optional")?.unwrap_or(false),
        };
        let fault = match name {
            "fail_requests" => Fault::fail(&error_text(self.take("error")?), self.when()?)?,
            "delay_requests" => Fault::Delay(Duration::from_millis(self.take("ms")?), self.when()?),
            "hold_requests" => Fault::Hold(self.when()?),
            _ => Fault::Disconnect(self.when()?),
        };
        self.end().map(|()| (requests, fault))
    }

    fn when(&mut self) -> Result<When> {
        match self.take::<Option<String>>("when")?.as_deref() {
            None | Some("before") => Ok(When::Before),
            Some("after") => Ok(When::After),
            Some(_) => Err(CallError::invalid("when", "must be 'before' or 'after'")),
        }
    }
}

/// An error's name, or its code as text.
fn error_text(error: Value) -> String {
    match error {
        Value::String(name) => name,
        code => code.to_string(),
    }
}

/// The id in the query `from=ID`, or 0 without a query.
fn first_id(query: Option<&str>) -> Result<u64> {
    let Some(query) = query.filter(|query| !query.is_empty()) else {
        return Ok(0);
    };
    let id = query.strip_prefix("from=").and_then(|id| id.parse().ok());
    id.ok_or_else(|| CallError::invalid("from", "the query must be from=ID, with a request's id"))
}

fn coordinated<'a>(
    group: &'a Option<String>,
    transactional_id: &'a Option<String>,
) -> Result<Coordinated<'a>> {
    match (group, transactional_id) {
        (Some(id), None) => Ok(Coordinated::Group(id)),
        (None, Some(id)) => Ok(Coordinated::TransactionalId(id)),
        _ => Err(CallError::invalid(
            "group",
            "set exactly one of the fields group and transactional_id",
        )),
    }
}

async fn call(cluster: &Cluster, name: &str, mut fields: Fields) -> Result<Value> {
    match name {
        "stop_broker" => cluster.stop_broker(fields.last("broker")?).await?,
        "kill_broker" => cluster.kill_broker(fields.last("broker")?).await?,
        "wait_for_failover" => fields.end().map(|()| cluster.wait_for_failover())?.await?,
        "start_broker" => cluster.start_broker(fields.last("broker")?).await?,
        "pause_broker" => cluster.set_paused(fields.last("broker")?, true)?,
        "resume_broker" => cluster.resume_broker(fields.last("broker")?).await?,
        "cut_link" => {
            let peer = fields.peer()?;
            cluster.cut_link(fields.last("broker")?, peer)?;
        }
        "delay_link" => {
            let (broker, peer) = (fields.take("broker")?, fields.peer()?);
            cluster.delay_link(broker, peer, Duration::from_millis(fields.last("ms")?))?;
        }
        "heal_links" => fields.end().map(|()| cluster.heal_links())?.await?,
        "move_leader" => {
            let (topic, partition): (String, _) =
                (fields.take("topic")?, fields.take("partition")?);
            let leader = cluster
                .move_leader(&topic, partition, fields.last("broker")?)
                .await?;
            return Ok(json!({ "broker": leader }));
        }
        "find_coordinator" => {
            let (group, id) = (fields.take("group")?, fields.last("transactional_id")?);
            return Ok(json!({ "broker": cluster.find_coordinator(coordinated(&group, &id)?)? }));
        }
        "move_coordinator" => {
            let (group, id, to) = (
                fields.take("group")?,
                fields.take("transactional_id")?,
                fields.last("broker")?,
            );
            return Ok(
                json!({ "broker": cluster.move_coordinator(coordinated(&group, &id)?, to).await? }),
            );
        }
        "hold_follower" | "release_follower" => {
            let (topic, partition): (String, _) =
                (fields.take("topic")?, fields.take("partition")?);
            match (name, fields.last("broker")?) {
                ("hold_follower", id) => cluster.hold_follower(&topic, partition, id).await?,
                (_, id) => cluster.release_follower(&topic, partition, id).await?,
            }
        }
        "fail_requests" | "delay_requests" | "disconnect_requests" | "hold_requests" => {
            let (requests, fault) = fields.request_fault(name)?;
            return cluster.add_request_fault(requests, fault).map(done);
        }
        "wait_for_held_requests" => {
            let count: Option<usize> = fields.last("count")?;
            cluster.wait_for_held_requests(count.unwrap_or(1)).await?;
        }
        "release_requests" => {
            let error = fields.last::<Option<Value>>("error")?.map(error_text);
            let (count, warning) = cluster.release_requests(error.as_deref())?;
            let mut answer = done(warning);
            answer["requests"] = count.into();
            return Ok(answer);
        }
        "drop_requests" => {
            fields.end()?;
            return Ok(json!({ "requests": cluster.end_holds(Fate::Drop)? }));
        }
        "check_request_faults" => {
            return fields
                .end()
                .and_then(|()| cluster.check_request_faults())
                .map(done);
        }
        "produce" => {
            let record = NewRecord {
                partition: fields.take("partition")?,
                timestamp: fields.take("timestamp")?,
                key: fields.take("key")?,
                value: fields.take("value")?,
                headers: fields.take::<Option<_>>("headers")?.unwrap_or_default(),
            };
            let (partition, offset) = cluster
                .produce(&fields.last::<String>("topic")?, record)
                .await?;
            return Ok(json!({ "partition": partition, "offset": offset }));
        }
        "records" => {
            let wanted = Records {
                topic: fields.take("topic")?,
                partition: fields.take("partition")?,
                is_decoded: fields.take::<Option<_>>("decode")?.unwrap_or(false),
                is_uncommitted: fields.last::<Option<_>>("uncommitted")?.unwrap_or(false),
            };
            return Ok(json!({ "records": cluster.records(&wanted).await? }));
        }
        "replicas" => {
            let topic: Option<String> = fields.last("topic")?;
            return Ok(json!({ "partitions": cluster.replicas(topic.as_deref())? }));
        }
        "wait_for_committed" => {
            let (group, topic): (String, Option<String>) =
                (fields.take("group")?, fields.take("topic")?);
            cluster
                .wait_for_committed(&group, topic.as_deref(), fields.last("partition")?)
                .await?;
        }
        "wait_for_request_faults" => {
            fields
                .end()
                .map(|()| cluster.wait_for_request_faults())?
                .await?
        }
        "clear_request_faults" => fields.end().map(|()| cluster.faults.clear_rules())?,
        "roll" | "compact" | "apply_retention" => {
            let upkeep = match name {
                "roll" => Upkeep::Roll,
                "compact" => Upkeep::Compact,
                _ => Upkeep::ApplyRetention,
            };
            let topic: String = fields.take("topic")?;
            cluster
                .run_upkeep(upkeep, &topic, fields.last("partition")?)
                .await?;
        }
        "expire_sessions" => {
            let members = cluster
                .expire_sessions(&fields.last::<String>("group")?)
                .await?;
            return Ok(json!({ "members": members }));
        }
        "evict_member" => {
            let group: String = fields.take("group")?;
            let (member_id, client_id): (Option<String>, Option<String>) =
                (fields.take("member_id")?, fields.last("client_id")?);
            let evicted = cluster.evict_member(&group, member_id.as_deref(), client_id.as_deref());
            return Ok(json!({ "member_id": evicted.await? }));
        }
        "rebalance_group" => {
            cluster
                .rebalance_group(&fields.last::<String>("group")?)
                .await?
        }
        "wait_for_stable_group" => {
            let group: String = fields.take("group")?;
            let stable = cluster.wait_for_stable_group(&group, fields.last("members")?);
            return Ok(json!(stable.await?));
        }
        "expire_transaction" => {
            cluster
                .expire_transaction(&fields.last::<String>("transactional_id")?)
                .await?
        }
        "create_topic" => {
            let (topic, partitions, replicas): (String, _, _) = (
                fields.take("topic")?,
                fields.take("partitions")?,
                fields.take("replicas")?,
            );
            let settings: Option<BTreeMap<String, String>> = fields.last("settings")?;
            cluster
                .create_topic(
                    &topic,
                    partitions,
                    replicas,
                    settings.into_iter().flatten().collect(),
                )
                .await?;
        }
        "clear_requests" => fields.end().map(|()| cluster.faults.clear_log())?,
        _ => return Err(CallError::invalid("path", "there is no such call")),
    }
    Ok(json!({}))
}
