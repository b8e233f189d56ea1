//! The clients. They speak the wire protocol and report every answer to the `history`.
//!
//! Each kind of client is a loop over its own `Operation` enum. A new operation needs a variant, a
//! weight in the table below it, and a method that calls `report` with the outcome.

mod admin;
mod batch;
mod client;
mod commits;
mod consumer;
mod context;
mod deadline;
mod fetch_session;
mod finish;
mod member;
mod moves;
mod offsets;
mod operator;
mod producer;
mod share;
mod topics;
mod transactions;
mod tuner;

use std::sync::Arc;

use tokio::task::{JoinHandle, JoinSet};

use self::admin::Admin;
use self::consumer::Consumer;
use self::context::Context;
pub(crate) use self::fetch_session::{FetchSession, NO_SESSION_EPOCH};
use self::member::Member;
pub(crate) use self::producer::MAX_IN_FLIGHT;
use self::producer::Producer;
use self::share::{ShareConsumer, ShareGroup};
pub(crate) use self::topics::{FLAPPING_TOPIC, SHARE_STATE_TOPIC};
use self::transactions::{Reader, TRANSACTIONAL_IDS, TransactionalProducer};
pub(crate) use self::tuner::TUNED_TOPIC;
use self::tuner::Tuner;
use crate::exposure::Exposure;
use crate::invariants::Observer;
use crate::plan::Plan;

/// All clients of a seed.
pub(crate) struct Load {
    context: Arc<Context>,
    share_group: Option<Arc<ShareGroup>>,
    clients: JoinSet<()>,
    operator: JoinHandle<()>,
}

impl Load {
    /// Creates the first topics, calls `on_topics`, and starts the clients.
    pub(crate) async fn start(
        plan: &Plan,
        exposure: Exposure,
        observer: Observer,
        on_topics: impl FnOnce(),
    ) -> Load {
        let mut rng = simulation_machine::rng();
        let context = Arc::new(Context::new(plan, topics::draw(&mut rng, plan), exposure));
        let mut admin = Admin::new(&context);
        admin.create_first_topics().await;
        on_topics();
        let mut clients = JoinSet::new();
        let mut share_group = None;
        if plan.has_share_group() {
            let group = share_group
                .insert(Box::pin(ShareGroup::start(&context, plan.has_share_crowd())).await);
            for number in 1..=rng.u32(2..=3) {
                clients.spawn(ShareConsumer::new(group, format!("share-consumer-{number}")).run());
            }
        }
        if plan.has_tuner() {
            clients.spawn(Tuner::start(&context, observer.clone()).await.run());
            clients.spawn(tuner::produce(Arc::clone(&context), observer));
        }
        clients.spawn(admin.run());
        clients.spawn(offsets::run(Arc::clone(&context)));
        clients.spawn(moves::run(Arc::clone(&context), plan.nodes.clone()));
        // Transactions take the place of other work, so that such a seed costs about the same.
        let (producers, consumers, members) = if plan.has_transactions() {
            for id in TRANSACTIONAL_IDS {
                clients.spawn(TransactionalProducer::new(&context, id).run());
            }
            clients.spawn(Reader::new(&context, "reader").run());
            (1, 1, 1)
        } else if plan.has_consumer_protocol() {
            (2, 1, rng.u32(2..=3))
        } else if plan.has_streams_group() {
            (2, 1, 3)
        } else {
            (rng.u32(2..=3), rng.u32(1..=2), rng.u32(1..=2))
        };
        for number in 1..=producers {
            clients.spawn(Producer::new(&context, format!("producer-{number}")).run());
        }
        for number in 1..=consumers {
            clients.spawn(Consumer::new(&context, format!("consumer-{number}")).run());
        }
        for number in 1..=members {
            clients.spawn(Member::new(&context, format!("member-{number}")).run());
        }
        let operator = tokio::spawn(operator::run(Arc::clone(&context)));
        Load {
            context,
            share_group,
            clients,
            operator,
        }
    }

    /// While paused, clients begin no new operation.
    pub(crate) fn set_paused(&self, is_paused: bool) {
        self.context.set_paused(is_paused);
    }

    /// Stops the clients, proves that everything is available, reads it all back and judges it.
    pub(crate) async fn finish(mut self) {
        self.clients.shutdown().await;
        Box::pin(finish::run(&self.context)).await;
        if self
            .context
            .topics
            .iter()
            .any(|topic| topic.is_transactional)
        {
            Box::pin(transactions::finish(&self.context)).await;
        }
        if let Some(group) = &self.share_group {
            Box::pin(share::finish(group)).await;
        }
        self.operator.abort();
    }
}
