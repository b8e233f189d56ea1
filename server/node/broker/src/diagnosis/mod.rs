//! Gathers this broker's report for `highwater doctor` and the console.

mod groups;
mod outages;
mod reasons;
pub(crate) mod replicas;
mod scrub;
mod topics;

use std::collections::BTreeSet;
use std::sync::Arc;

use highwater_diagnosis::replicas::{Replicas, Selection};
use highwater_diagnosis::stored::MAX_PLACES;
use highwater_diagnosis::{Address, Client, Event, Query, Report, What};
use highwater_host::aside;
use highwater_network::RequestContext;
use highwater_records::api::produce::limits_of;
use highwater_replication::cluster::ClusterImage;
use highwater_security::quotas::{Allowance, QuotaKind};
use highwater_storage::BrokerId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use crate::node::Broker;

/// Reads all components of a broker, for a handler that has access to only some.
pub(crate) struct Reporter<'a>(&'a Broker);

impl<'a> Reporter<'a> {
    pub(crate) fn of(broker: &'a Broker) -> Self {
        Self(broker)
    }

    /// What the caller in `ctx` may see of the recent events and the present state.
    pub(crate) async fn report(&self, ctx: &RequestContext, query: &Query) -> Report {
        let broker = self.0;
        let outages = outages::report(&broker.controller, &broker.config.current(), query);
        let mut report = match query.only_outages_of {
            Some(_) => Report::default(),
            None => self.of_clients(query).await,
        };
        report.broker = broker.controller.broker_id().0;
        report.outages = outages;
        if query.only_outages_of.is_none() || query.replicas.is_some() {
            report.replicas = Some(aside::run(|| Replicas {
                given_up: (query.give_up.as_ref())
                    .and_then(|it| replicas::give_up(broker, ctx, it)),
                ..replicas::report(broker, query.replicas.as_ref())
            }));
        }
        for place in query.places.iter().take(MAX_PLACES) {
            if broker.authorizer.may_read(ctx, &place.topic) {
                report
                    .stored
                    .extend(broker.parts.records.stored_at(place).await);
            }
        }
        report.scrubbed =
            (query.scrub.as_ref()).map(|place| aside::run(|| scrub::replica(broker, ctx, place)));
        (broker.authorizer).restrict(ctx, &mut report, query);
        // With any other selection, it would tell whether a certain topic exists, or how it is.
        if let Some(replicas) = &mut report.replicas {
            replicas.hides_topics &= query.replicas == Some(Selection::default());
        }
        report
    }

    async fn of_clients(&self, query: &Query) -> Report {
        let broker = self.0;
        let image = broker.image();
        let mut report = broker.network_metrics.census().report(query);
        (report.events)
            .retain(|event| !event.is_schema_probe() && still_holds(broker, &image, event));
        for event in &mut report.events {
            if is_throttled_now(broker, event) {
                event.age_ms = 0;
            }
            if event.detail.is_empty() {
                event.detail = reasons::of(broker, &image, event).unwrap_or_default();
            }
        }
        for listener in &mut report.listeners {
            listener.lacking_on = lacking_on(&image, &listener.name);
        }
        (report.groups, report.traffic) = groups::report(broker, query).await;
        report.topics = topics::problems(broker, &image, &report).await;
        report.lookalikes = topics::lookalikes(&image, &report);
        report.uncreatable = topics::uncreatable(broker, &image, &report);
        report.repaired_disks = scrub::repaired_disks(broker);
        report.certificates = broker.security.certificates(broker.now_ms());
        report
    }
}

impl Broker {
    /// This broker's report on the replicas of `selection`, without regard to ACLs.
    pub fn report_of_replicas(&self, selection: &Selection) -> Report {
        Report {
            broker: self.controller.broker_id().0,
            replicas: Some(replicas::report(self, Some(selection))),
            ..Report::default()
        }
    }
}

/// The unfenced brokers that lack `listener`. Empty if all do, as with that of the controllers.
fn lacking_on(image: &ClusterImage, listener: &str) -> BTreeSet<i32> {
    let unfenced = image.brokers().values().filter(|broker| !broker.fenced);
    let (having, lacking): (Vec<_>, Vec<_>) =
        unfenced.partition(|broker| broker.end_points.iter().any(|it| it.name == listener));
    let lacking = lacking.into_iter().filter(|_| !having.is_empty());
    lacking.map(|broker| broker.id.0).collect()
}

/// False if the ACL, quota, setting or address behind `event` has changed since.
fn still_holds(broker: &Broker, image: &ClusterImage, event: &Event) -> bool {
    let Some(client) = &event.client else {
        return true;
    };
    match &event.what {
        What::Denied(denial) => (broker.authorizer).still_denies(client, denial, &event.about),
        What::Throttled { quota } => {
            quota_of(broker, client, quota).is_some_and(|(allowance, kind)| allowance.limits(kind))
        }
        What::BadBatch(limit) => {
            let topic = (event.about.topic.as_deref()).and_then(|name| image.topic(name));
            let hosted = topic.and_then(|topic| {
                let mut numbers = (0..).take(topic.partitions.len());
                numbers.find_map(|number| broker.replicas.partition(&topic.name, number).ok())
            });
            hosted.is_some_and(|hosted| limits_of(&hosted.log().config()).any(|now| now == *limit))
        }
        What::Directed {
            broker,
            listener,
            address,
            ..
        } => {
            let active = image.broker(BrokerId(*broker)).filter(|each| !each.fenced);
            (active.and_then(|active| active.end_point(listener)))
                .is_some_and(|now| Address::new(&now.host, now.port.into()) == *address)
        }
        What::Refused { api_key, code } | What::KeepsFailing { api_key, code }
            if *api_key == ApiKey::CreateTopics as i16 =>
        {
            let exists =
                (event.about.topic.as_deref()).is_some_and(|name| image.topic(name).is_some());
            exists == (*code == ResponseError::TopicAlreadyExists.code())
        }
        _ => true,
    }
}

/// Whether the client of `event` is still waiting. One that is far above its quota is silent for minutes.
fn is_throttled_now(broker: &Broker, event: &Event) -> bool {
    let (Some(client), What::Throttled { quota }) = (&event.client, &event.what) else {
        return false;
    };
    event.is_connected
        && quota_of(broker, client, quota)
            .is_some_and(|(allowance, kind)| allowance.throttle_ms(kind) > 0)
}

fn quota_of(broker: &Broker, client: &Client, key: &str) -> Option<(Arc<Allowance>, QuotaKind)> {
    let kind = QuotaKind::ALL.into_iter().find(|kind| kind.key() == key)?;
    let (_, user) = client.user.split_once(':').unwrap_or_default();
    Some((broker.quotas.allowance(None, user, &client.id), kind))
}
