//! A request handler in front of the broker's own, which logs requests and applies faults to them. It runs after TLS
//! decryption and SASL authentication, so it works with both.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_broker::broker::Broker;
use highwater_network::{RequestContext, RequestHandler, Session};
use highwater_replication::cluster::ClusterImage;
use highwater_wire::schema::Role;
use highwater_wire::{CloseReason, Dispatched, Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use tokio::sync::watch;
use tokio::time::timeout;

use super::faults::Hold;
use super::log::Entry;
use super::message::Struct;
use super::refusal::{Target, is_refusal, merge, overwrite};
use super::request::{Failure, Request};
use super::rules::{Arrival, Rule};
use super::{Fate, Fault, Faults};
use crate::plan::{FOR_BROKERS, FOR_CLIENTS, NODE_PRINCIPAL};

/// Closes a connection as the broker does when that is the only way to tell a client of a failure.
const DISCONNECT: Reply = Reply::Close(CloseReason::FailedWithoutResponse);
/// What a held follower gets for its partition.
const HELD: ResponseError = ResponseError::NotLeaderOrFollower;

pub(crate) struct Interceptor {
    broker: Arc<Broker>,
    faults: Arc<Faults>,
    /// Keeps the controller from learning that a broker's connection has closed. Like Kafka's, it then goes by the
    /// session timeout alone, both to fence the broker and to let its next run register.
    hides_disconnects: bool,
}

/// A fault that a request has met.
struct Met {
    rule: Rule,
    step: Step,
}

/// What the fault does next.
enum Step {
    Decided(Fate),
    Pause(Pause),
}

enum Pause {
    Delay {
        delay: Duration,
        cleared: watch::Receiver<()>,
        _counted: Arc<()>,
    },
    Hold(watch::Receiver<Option<Fate>>),
}

impl Pause {
    async fn until_over(self) -> Fate {
        match self {
            Self::Delay {
                delay,
                mut cleared,
                _counted,
            } => {
                let _cleared_or_over = timeout(delay, cleared.changed()).await;
                Fate::Release
            }
            Self::Hold(mut fate) => {
                let decided = fate.wait_for(Option::is_some).await;
                decided.ok().and_then(|fate| *fate).unwrap_or(Fate::Drop)
            }
        }
    }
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
        let entry = Entry::new(self.id(), ctx, &request, &image);
        let mut rules = self.faults.rules.lock();
        let arrival = rules.on_arrival(|rule| self.matches(rule, ctx, &request, &image));
        let (met, undecided) = match arrival {
            Arrival::Unaffected => (None, None),
            Arrival::Meets(rule) => (Some(self.meet(*rule, &entry)), None),
            Arrival::Undecided(ids) => (None, Some(ids)),
        };
        self.faults.log.lock().push(entry.clone());
        drop(rules);
        let dispatched = if let Some(met) = met {
            self.before_effect(ctx, frame, request, met)
        } else if let Some(undecided) = undecided {
            let (this, entry) = (Arc::clone(self), entry.clone());
            let dispatched = self.broker.handle(ctx, frame);
            running(async move {
                let reply = completed(dispatched).await;
                this.after_effect(&request, reply, &undecided, &entry).await
            })
        } else {
            self.broker.handle(ctx, frame)
        };
        map_response(dispatched, move |response| {
            if let Some(decoded) = exchange.decode(&response) {
                entry.note_answer(&decoded, &image);
            }
            response
        })
    }

    /// Applies a fault to a request that the broker has not seen.
    fn before_effect(
        self: &Arc<Self>,
        ctx: &mut RequestContext,
        frame: Bytes,
        request: Request,
        Met { rule, step }: Met,
    ) -> Dispatched {
        let this = Arc::clone(self);
        let apply = move |ctx: &mut RequestContext, fate: Fate| match fate {
            Fate::Release => this.broker.handle(ctx, frame),
            Fate::Fail(code) => {
                report(ctx, code);
                let target = Target::of(&rule.requests, &this.broker.image());
                match request.fail(target.as_ref(), code) {
                    Some(failure) => this.carry_out(ctx, &request, failure),
                    None => DISCONNECT.into(),
                }
            }
            Fate::Drop => {
                report(ctx, ResponseError::NetworkException.code());
                DISCONNECT.into()
            }
        };
        match step {
            Step::Decided(fate) => apply(ctx, fate),
            Step::Pause(pause) => {
                let (broker, mut ctx) = (Arc::clone(&self.broker), ctx.clone());
                running(async move {
                    let fate = broker.until_stopping(pause.until_over()).await;
                    completed(apply(&mut ctx, fate.unwrap_or(Fate::Drop))).await
                })
            }
        }
    }

    /// Applies the fault that an executed request meets, if any, to the broker's `reply`.
    async fn after_effect(
        &self,
        request: &Request,
        reply: Reply,
        undecided: &[u64],
        entry: &Entry,
    ) -> Reply {
        let (image, exchange) = (self.broker.image(), request.exchange);
        let response = match &reply {
            Reply::Ready(response) => exchange.decode(response),
            _ => None,
        };
        if let Some(response) = &response {
            entry.note_effect(response, &image);
        }
        let took_effect = |rule: &Rule| match &response {
            Some(response) => has_accepted(response, Target::of(&rule.requests, &image)),
            None => matches!(reply, Reply::Nothing),
        };
        let met = {
            let mut rules = self.faults.rules.lock();
            let rule = rules.on_response(undecided, took_effect);
            rule.map(|rule| self.meet(rule, entry))
        };
        let Some(Met { rule, step }) = met else {
            return reply;
        };
        let fate = match step {
            Step::Decided(fate) => fate,
            Step::Pause(pause) => {
                // A broker that shuts down sends the responses that are only late.
                let at_shutdown = match pause {
                    Pause::Delay { .. } => Fate::Release,
                    Pause::Hold(_) => Fate::Drop,
                };
                let fate = self.broker.until_stopping(pause.until_over()).await;
                fate.unwrap_or(at_shutdown)
            }
        };
        let target = Target::of(&rule.requests, &image);
        let failed = |code| {
            let Failure { refused, rest } = request.fail(target.as_ref(), code)?;
            let response = response?;
            Some(match rest {
                Some(_) => overwrite(response, target.as_ref(), refused),
                None => refused,
            })
        };
        match fate {
            Fate::Release => reply,
            Fate::Fail(code) => failed(code).map_or(DISCONNECT, |it| exchange.encode(&it).into()),
            Fate::Drop => DISCONNECT,
        }
    }

    fn matches(
        &self,
        rule: &Rule,
        ctx: &RequestContext,
        request: &Request,
        image: &ClusterImage,
    ) -> bool {
        let wanted = &rule.requests;
        let names =
            |role, id: &Option<String>| id.as_ref().is_none_or(|id| request.names(role, id));
        let is_of_client = |id: &String| ctx.client_id.as_deref() == Some(id);
        let is_about_target = || {
            let target = Target::of(wanted, image);
            match rule.fault {
                Fault::Fail(code, _) => request.fail(target.as_ref(), code).is_some(),
                _ => target.is_none_or(|target| target.part_of(&request.body).is_some()),
            }
        };
        wanted.api == request.exchange.name
            && wanted.broker.is_none_or(|id| id == self.id())
            && wanted.client_id.as_ref().is_none_or(is_of_client)
            && names(Role::GroupId, &wanted.group)
            && names(Role::TransactionalId, &wanted.transactional_id)
            && is_about_target()
    }

    /// Prepares and logs the fault of a rule that has fired. The rules must still be locked: as soon as a test sees that
    /// the rule has fired, it may read the log or end the pause.
    fn meet(&self, rule: Rule, entry: &Entry) -> Met {
        entry.note_fault(rule.fault.kind());
        let step = match rule.fault {
            Fault::Fail(code, _) => Step::Decided(Fate::Fail(code)),
            Fault::Disconnect(_) => Step::Decided(Fate::Drop),
            Fault::Delay(delay, _) => Step::Pause(Pause::Delay {
                delay,
                cleared: self.faults.cleared.subscribe(),
                _counted: Arc::clone(&self.faults.delayed),
            }),
            Fault::Hold(_) => Step::Pause(Pause::Hold(self.faults.fate.lock().subscribe())),
        };
        Met { rule, step }
    }

    fn carry_out(
        &self,
        ctx: &mut RequestContext,
        request: &Request,
        failure: Failure,
    ) -> Dispatched {
        let (Failure { refused, rest }, exchange) = (failure, request.exchange);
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

    /// Handles a request on the inter-broker listener.
    fn of_broker(&self, ctx: &mut RequestContext, frame: Bytes) -> Dispatched {
        if !frame.starts_with(&(ApiKey::Fetch as i16).to_be_bytes()) {
            return self.broker.handle(ctx, frame);
        }
        let faults = Arc::clone(&self.faults);
        // A fetch may already be waiting for records when its follower is held.
        map_response(self.of_follower(ctx, frame.clone()), move |response| {
            without_held(&faults, &frame, &response).unwrap_or(response)
        })
    }

    /// Rejects the partitions of a Fetch for which its follower is held.
    fn of_follower(&self, ctx: &mut RequestContext, frame: Bytes) -> Dispatched {
        // The lock is kept until the leader has noted the fetch offset, so that no fetch advances a follower's position
        // once its hold is set.
        let holds = self.faults.holds.read();
        let Some(mut request) = (!holds.is_empty()).then(|| Request::read(&frame)).flatten() else {
            return self.broker.handle(ctx, frame);
        };
        request.leave_header_in(ctx);
        let mut all: Option<Failure> = None;
        for target in held_partitions(&holds, &request) {
            let Some(mut failure) = request.fail(Some(&target), HELD.code()) else {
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

/// The partitions in which the sender of `fetch` is held.
fn held_partitions(holds: &BTreeSet<Hold>, fetch: &Request) -> Vec<Target<'static>> {
    let sender = fetch.client_id.as_deref().and_then(|id| {
        let (broker, _) = id.strip_prefix("broker-")?.split_once("-fetcher")?;
        broker.parse().ok()
    });
    let of_sender = holds.iter().filter(|hold| Some(hold.2) == sender);
    Vec::from_iter(of_sender.map(|(topic, partition, _)| Target {
        name: "",
        id: Some(topic.0.into_bytes()),
        partition: Some(*partition),
    }))
}

/// The response to a follower's `fetch` with an error for each partition in which it is held; `None` if there is none.
fn without_held(faults: &Faults, fetch: &Bytes, response: &ResponseBody) -> Option<ResponseBody> {
    let holds = Some(faults.holds.read().clone()).filter(|holds| !holds.is_empty())?;
    let fetch = Request::read(fetch)?;
    let held = Some(held_partitions(&holds, &fetch)).filter(|held| !held.is_empty())?;
    let exchange = fetch.exchange;
    let fail = |response, target| exchange.fail_in(response, target, HELD.code());
    Some(exchange.encode(&held.iter().fold(exchange.decode(response)?, fail)))
}

/// Lets the doctor see an injected error that clients retry in silence. It names the error only if it lasts.
fn report(ctx: &RequestContext, code: i16) {
    if let Some(error) = ResponseError::try_from_code(code).filter(|error| error.is_retriable()) {
        ctx.refuse(
            error,
            Default::default(),
            "the test cluster injects this fault",
        );
    }
}

/// Whether the broker has accepted any of the request, or any of its part about `target`.
fn has_accepted(response: &Struct, target: Option<Target<'_>>) -> bool {
    let part = target.and_then(|target| target.part_of(response));
    !is_refusal(part.as_ref().unwrap_or(response))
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
