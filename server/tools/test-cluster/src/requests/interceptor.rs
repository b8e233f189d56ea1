//! A request handler in front of the broker's own, which logs requests and applies faults to them. It runs after TLS
//! decryption and SASL authentication, so it works with both.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use highwater_broker::broker::Broker;
use highwater_network::{RequestContext, RequestHandler, Session};
use highwater_replication::cluster::ClusterImage;
use highwater_wire::schema::Role;
use highwater_wire::{CloseReason, Dispatched, Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use tokio::time::timeout;

use super::refusal::{Target, merge};
use super::request::{Exchange, Failure, Request, shortened};
use super::{Fault, Faults, LoggedRequest, Requests, When};
use crate::plan::{FOR_BROKERS, FOR_CLIENTS, NODE_PRINCIPAL};

/// Closes a connection as the broker does when that is the only way to tell a client of a failure.
const DISCONNECT: Reply = Reply::Close(CloseReason::FailedWithoutResponse);

pub(crate) struct Interceptor {
    broker: Arc<Broker>,
    faults: Arc<Faults>,
    /// Keeps the controller from learning that a broker's connection has closed. Like Kafka's, it then goes by the
    /// session timeout alone, both to fence the broker and to let its next run register.
    hides_disconnects: bool,
}

/// A fault that has matched a request.
enum Met {
    Failure(Failure, When),
    Delay(Duration, When),
    Disconnect(When),
}

impl Interceptor {
    pub(crate) fn new(broker: Arc<Broker>, faults: Arc<Faults>, hides_disconnects: bool) -> Self {
        Interceptor {
            broker,
            faults,
            hides_disconnects,
        }
    }

    fn id(&self) -> i32 {
        self.broker.controller.broker_id().0
    }

    fn of_client(
        self: &Arc<Self>,
        ctx: &mut RequestContext,
        frame: Bytes,
        request: Request,
    ) -> Dispatched {
        request.leave_header_in(ctx);
        let (image, exchange) = (self.broker.image(), request.exchange);
        let mut cleared = self.faults.cleared.subscribe();
        let met = self.take_fault(ctx, &request, &image);
        let error = self.faults.log(LoggedRequest {
            broker: self.id(),
            api: exchange.name,
            version: ctx.api_version,
            client_id: ctx.client_id.as_ref().map(|id| shortened(id.as_bytes())),
            topics: request.topics(&image),
            error: None,
            fault: met.as_ref().map(|(fault, _)| fault.kind()),
        });
        let broker = Arc::clone(&self.broker);
        let dispatched = match met.map(|(_, met)| met) {
            None => broker.handle(ctx, frame),
            Some(Met::Failure(failure, When::Before)) => self.carry_out(ctx, &request, failure),
            Some(Met::Failure(failure, When::After)) => {
                let dispatched = broker.handle(ctx, request.with_body(&failure.part));
                let (this, mut ctx) = (Arc::clone(self), ctx.clone());
                running(async move {
                    drop(completed(dispatched).await);
                    completed(this.carry_out(&mut ctx, &request, failure)).await
                })
            }
            Some(Met::Disconnect(When::Before)) => DISCONNECT.into(),
            Some(Met::Disconnect(When::After)) => {
                let dispatched = broker.handle(ctx, frame);
                running(async move {
                    drop(completed(dispatched).await);
                    DISCONNECT
                })
            }
            Some(Met::Delay(delay, When::Before)) => {
                let (mut ctx, counted) = (ctx.clone(), Arc::clone(&self.faults.delayed));
                running(async move {
                    let _counted = counted;
                    match broker
                        .until_stopping(timeout(delay, cleared.changed()))
                        .await
                    {
                        Some(_) => completed(broker.handle(&mut ctx, frame)).await,
                        None => DISCONNECT,
                    }
                })
            }
            Some(Met::Delay(delay, When::After)) => {
                let (dispatched, counted) =
                    (broker.handle(ctx, frame), Arc::clone(&self.faults.delayed));
                running(async move {
                    let _counted = counted;
                    let reply = completed(dispatched).await;
                    broker
                        .until_stopping(timeout(delay, cleared.changed()))
                        .await;
                    reply
                })
            }
        };
        map_response(dispatched, move |response| {
            note_error(exchange, response, &error)
        })
    }

    /// Finds the first fault that matches `request`, and decrements the fault's remaining count.
    fn take_fault(
        &self,
        ctx: &RequestContext,
        request: &Request,
        image: &ClusterImage,
    ) -> Option<(Fault, Met)> {
        let meet = |wanted: &Requests, fault: Fault| {
            let names =
                |role, id: &Option<String>| id.as_ref().is_none_or(|id| request.names(role, id));
            let is_of_client = |id: &String| ctx.client_id.as_deref() == Some(id);
            if wanted.api != request.exchange.name
                || wanted.broker.is_some_and(|id| id != self.id())
                || !wanted.client_id.as_ref().is_none_or(is_of_client)
                || !names(Role::GroupId, &wanted.group)
                || !names(Role::TransactionalId, &wanted.transactional_id)
            {
                return None;
            }
            let target = wanted.topic.as_deref().map(|name| Target {
                name,
                id: image.topic(name).map(|topic| topic.id.0.into_bytes()),
                partition: wanted.partition,
            });
            match fault {
                Fault::Fail(code, when) => {
                    Some(Met::Failure(request.fail(target.as_ref(), code)?, when))
                }
                _ if target.is_some_and(|target| target.part_of(&request.body).is_none()) => None,
                Fault::Delay(delay, when) => Some(Met::Delay(delay, when)),
                Fault::Disconnect(when) => Some(Met::Disconnect(when)),
            }
        };
        let mut rules = self.faults.rules.lock();
        let met = rules.iter_mut().find_map(|rule| {
            let met = meet(&rule.requests, rule.fault)?;
            rule.requests.count -= 1;
            rule.must_fire = false;
            Some((rule.fault, met))
        });
        rules.retain(|rule| rule.requests.count > 0);
        met
    }

    fn carry_out(
        &self,
        ctx: &mut RequestContext,
        request: &Request,
        failure: Failure,
    ) -> Dispatched {
        let (Failure { refused, rest, .. }, exchange) = (failure, request.exchange);
        let rest = rest.map(|rest| self.broker.handle(ctx, request.with_body(&rest)));
        if !request.has_response() {
            return running(async move {
                if let Some(rest) = rest {
                    drop(completed(rest).await);
                }
                DISCONNECT
            });
        }
        let Some(rest) = rest else {
            return Reply::Ready(exchange.encode(&refused)).into();
        };
        map_response(rest, move |response| match exchange.decode(&response) {
            Some(mut answered) => {
                merge(&mut answered, refused);
                exchange.encode(&answered)
            }
            None => response,
        })
    }

    /// Handles a request on the inter-broker listener. In a follower's Fetch, rejects the partitions for which that
    /// follower is held.
    fn of_broker(&self, ctx: &mut RequestContext, frame: Bytes) -> Dispatched {
        // The lock is kept until the leader has noted the fetch offset, so that no fetch advances a follower's position
        // once its hold is set.
        let holds = self.faults.holds.read();
        let is_fetch = frame.starts_with(&(ApiKey::Fetch as i16).to_be_bytes());
        let Some(mut request) = (is_fetch && !holds.is_empty())
            .then(|| Request::read(&frame))
            .flatten()
        else {
            return self.broker.handle(ctx, frame);
        };
        request.leave_header_in(ctx);
        let sender = ctx.client_id.as_deref().and_then(|id| {
            id.strip_prefix("broker-")?
                .split_once("-fetcher")?
                .0
                .parse()
                .ok()
        });
        let mut all: Option<Failure> = None;
        for (topic, partition, _) in holds.iter().filter(|hold| Some(hold.2) == sender) {
            let target = Target {
                name: "",
                id: Some(topic.0.into_bytes()),
                partition: Some(*partition),
            };
            let Some(mut failure) =
                request.fail(Some(&target), ResponseError::NotLeaderOrFollower.code())
            else {
                continue;
            };
            if let Some(before) = all.take() {
                merge(&mut failure.refused, before.refused);
            }
            match &all.insert(failure).rest {
                Some(rest) => request.body = rest.clone(),
                None => break,
            }
        }
        match all {
            Some(failure) => self.carry_out(ctx, &request, failure),
            None => self.broker.handle(ctx, frame),
        }
    }
}

impl RequestHandler for Interceptor {
    fn handle(self: &Arc<Self>, ctx: &mut RequestContext, frame: Bytes) -> Dispatched {
        if ctx.listener.name != FOR_CLIENTS && ctx.session.principal() != NODE_PRINCIPAL {
            ctx.session = Arc::new(Session::new(NODE_PRINCIPAL, ctx.session.proof()));
        }
        if ctx.listener.name == FOR_BROKERS {
            return self.of_broker(ctx, frame);
        }
        match (ctx.listener.name == FOR_CLIENTS)
            .then(|| Request::read(&frame))
            .flatten()
        {
            Some(request) => self.of_client(ctx, frame, request),
            None => self.broker.handle(ctx, frame),
        }
    }

    fn on_connection_end(&self, ctx: &RequestContext) {
        if !self.hides_disconnects {
            self.broker.on_connection_end(ctx);
        }
    }

    fn may_overlap(&self, parked_api_key: i16, api_key: i16) -> bool {
        self.broker.may_overlap(parked_api_key, api_key)
    }

    fn weight(&self, frame: &[u8], limit: usize) -> usize {
        self.broker.weight(frame, limit)
    }
}

fn note_error(exchange: Exchange, response: ResponseBody, error: &OnceLock<i16>) -> ResponseBody {
    if let Some(code) = exchange.decode(&response).and_then(|it| it.first_error()) {
        error.get_or_init(|| code);
    }
    response
}

/// Runs `reply` as an asynchronous handler, so that the connection starts no other request until the reply is ready.
fn running(reply: impl Future<Output = Reply> + Send + 'static) -> Dispatched {
    Dispatched::Running(Box::pin(reply))
}

/// Waits until a request has taken effect, and returns its reply. For a parked reply, such as that of a produce with
/// `acks=all`, this includes waiting for the replicas.
async fn completed(dispatched: Dispatched) -> Reply {
    let reply = match dispatched {
        Dispatched::Done(reply) => reply,
        Dispatched::Running(running) => running.await,
    };
    match reply {
        Reply::Parked(parked) => Reply::Ready(parked.await),
        reply => reply,
    }
}

/// Applies `change` to the response, and keeps the reply as it is otherwise: ready, parked or running.
fn map_response(
    dispatched: Dispatched,
    change: impl FnOnce(ResponseBody) -> ResponseBody + Send + 'static,
) -> Dispatched {
    let map = |reply| match reply {
        Reply::Ready(response) => Reply::Ready(change(response)),
        Reply::Parked(parked) => Reply::Parked(Box::pin(async move { change(parked.await) })),
        reply => reply,
    };
    match dispatched {
        Dispatched::Done(reply) => map(reply).into(),
        Dispatched::Running(reply) => running(async move { map(reply.await) }),
    }
}
