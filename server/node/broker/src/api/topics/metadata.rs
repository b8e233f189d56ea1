//! Metadata: the brokers, and topics with the leaders of their partitions.

use std::collections::HashSet;
use std::sync::Arc;

use highwater_controller::authorizer::{Authorizer, Purpose, Resource};
use highwater_diagnosis::{About, Address, What};
use highwater_network::RequestContext;
use highwater_records::advertised::node;
use highwater_replication::cluster::{ClusterImage, TopicImage, topic_name};
use highwater_storage::TopicId;
use highwater_wire::{CloseReason, Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{BrokerId, MetadataRequest, MetadataResponse};
use tokio::time::timeout_at;

use super::mutation_quota;
use crate::api::cluster_nodes::{broker_ids, nodes, offline_replicas, reachable};
use crate::api::coordinator_answer::text;
use crate::api::leaders::Leaders;
use crate::node::ClusterPart;

/// A client that asks for more topics at once is probably no producer, and is not recorded for each.
const MAX_SOUGHT_TOPICS: usize = 4;

/// From this version on null asks for all topics and an empty list for none.
const NULL_IS_ALL_FROM: i16 = 1;
/// From this version on a leader without the client's listener is LISTENER_NOT_FOUND.
const LISTENER_NOT_FOUND_FROM: i16 = 6;
/// From this version on topics may be asked for by id; versions 10 and 11 have the field and refuse it.
const BY_ID_FROM: i16 = 12;
const CLUSTER_OPERATIONS_VERSIONS: std::ops::RangeInclusive<i16> = 8..=10;

/// Handles a Metadata request. One that has topics created waits for them, where Apache Kafka answers that they are
/// unknown: some clients give up on that.
pub(super) fn handle(
    part: &Arc<ClusterPart>,
    ctx: &RequestContext,
    request: MetadataRequest,
) -> Reply {
    if ctx.api_version < NULL_IS_ALL_FROM && request.topics.is_none() {
        return Reply::Close(CloseReason::MalformedRequest);
    }
    if let Some(error) = invalid_request(ctx.api_version, &request) {
        return refuse(ctx, &request, error);
    }
    let response = describe(part, ctx, &request);
    let unknown = response
        .topics
        .iter()
        .filter(|topic| topic.error_code == ResponseError::UnknownTopicOrPartition.code());
    let partitions = part.config.current().num_partitions;
    let unknown: Vec<&str> = unknown
        .take_while(|_| {
            creates_topics(part, &request) && mutation_quota::admits_automatic(ctx, partitions)
        })
        .filter_map(|topic| Some(topic.name.as_ref()?.as_str()))
        .collect();
    if unknown.is_empty() {
        return answer_after_failover(part, ctx, request, &response);
    }
    let created = part.auto_topics.create_and_wait(&unknown);
    let (part, ctx) = (Arc::clone(part), ctx.clone());
    Reply::Parked(Box::pin(async move {
        for name in part.stop.until_set(created).await.unwrap_or_default() {
            ctx.record(About::topic(&name), What::AutoCreated, "");
        }
        answer(&ctx, &request, &describe(&part, &ctx, &request))
    }))
}

/// Answers with `response`, unless that names a leader which is probably about to be replaced.
fn answer_after_failover(
    part: &Arc<ClusterPart>,
    ctx: &RequestContext,
    request: MetadataRequest,
    response: &MetadataResponse,
) -> Reply {
    let Some(hold) = part.failovers.awaited(ctx, &request, &response.topics) else {
        return answer(ctx, &request, response).into();
    };
    let (part, ctx) = (Arc::clone(part), ctx.clone());
    Reply::Parked(Box::pin(async move {
        let is_fenced =
            |image: &ClusterImage| image.broker(hold.leader).is_none_or(|broker| broker.fenced);
        let fenced = part.controller.publisher().wait_for(is_fenced);
        part.stop.until_set(timeout_at(hold.until, fenced)).await;
        answer(&ctx, &request, &describe(&part, &ctx, &request))
    }))
}

/// Versions below 4 cannot say that they do not want it; the field is true for them.
fn creates_topics(part: &ClusterPart, request: &MetadataRequest) -> bool {
    request.allow_auto_topic_creation && part.config.current().auto_create_topics_enable
}

/// Counts the errors of the response that is sent, and encodes it.
fn answer(
    ctx: &RequestContext,
    request: &MetadataRequest,
    response: &MetadataResponse,
) -> ResponseBody {
    let mut has_errors = false;
    for topic in &response.topics {
        let codes = topic
            .partitions
            .iter()
            .map(|partition| partition.error_code);
        codes
            .chain([topic.error_code])
            .filter(|code| *code != 0)
            .filter_map(ResponseError::try_from_code)
            .for_each(|error| {
                has_errors = true;
                let about = topic.name.as_ref().map(|name| About::topic(name));
                ctx.refuse(error, about.unwrap_or_default(), "");
            });
    }
    // After an error a client has a reason to ask again, and one that lists all topics need not want any.
    if !has_errors && (request.topics.as_ref()).is_some_and(|topics| !topics.is_empty()) {
        record_leaders(ctx, response);
        if response.topics.len() <= MAX_SOUGHT_TOPICS {
            for name in response.topics.iter().flat_map(|topic| &topic.name) {
                ctx.record(About::topic(name), What::SoughtTopic, "");
            }
        }
    } else if let (Some([]), Some(broker)) = (request.topics.as_deref(), response.brokers.first()) {
        let listener = ctx.listener.name.clone();
        let address = format!("{}:{}", broker.host, broker.port);
        ctx.record(About::default(), What::Bootstrapped { listener }, &address);
    }
    ctx.encode(response)
}

/// Records where the client is sent, so that it is noticed if it never arrives.
fn record_leaders(ctx: &RequestContext, response: &MetadataResponse) {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    let leaders: HashSet<_> = partitions.map(|partition| partition.leader_id).collect();
    for leader in (response.brokers.iter()).filter(|broker| leaders.contains(&broker.node_id)) {
        let address = Address::new(&leader.host, leader.port);
        let detail = address.to_string();
        let what = What::Directed {
            broker: leader.node_id.0,
            is_coordinator: false,
            listener: ctx.listener.name.clone(),
            address,
        };
        ctx.record(About::default(), what, &detail);
    }
}

fn describe(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &MetadataRequest,
) -> MetadataResponse {
    let leaders = Leaders::new(&part.controller, &part.replicas);
    let (image, mut listed) = (&leaders.image, leaders.nodes(ctx));
    let view = View {
        ctx,
        authorizer: &part.authorizer,
        reachable: reachable(&listed),
        image,
        leaders: &leaders,
        with_operations: request.include_topic_authorized_operations,
    };
    let topics = match &request.topics {
        None => view.all_topics(),
        Some(topics) if topics.is_empty() && ctx.api_version < NULL_IS_ALL_FROM => {
            view.all_topics()
        }
        Some(topics) if topics.iter().any(|topic| !topic.topic_id.is_nil()) => {
            view.topics_by_id(topics)
        }
        Some(topics) => view.topics_by_name(topics, || creates_topics(part, request)),
    };
    let kept = part.failovers.take_kept(ctx, request, image, &topics);
    if listed.is_empty() {
        // A client that is given no broker may forget all that it knows, and never connect again.
        listed = nodes(&part.controller, ctx, image, true);
    } else {
        let kept = kept.into_iter().filter(|id| !view.reachable.contains(id));
        listed.extend(kept.filter_map(|id| node(&part.controller, ctx, image.broker(id)?)));
    }
    let brokers = listed.into_iter().map(|node| {
        MetadataResponseBroker::default()
            .with_node_id(node.id)
            .with_host(node.host)
            .with_port(node.port)
            .with_rack(node.rack)
    });
    let mut response = MetadataResponse::default()
        .with_brokers(brokers.collect())
        .with_cluster_id(Some(text(image.cluster_id())))
        .with_controller_id(BrokerId(part.controller.broker_id().0))
        .with_topics(topics);
    if request.include_cluster_authorized_operations
        && CLUSTER_OPERATIONS_VERSIONS.contains(&ctx.api_version)
    {
        response.cluster_authorized_operations = part.authorizer.operations(ctx, Resource::Cluster);
    }
    response
}

/// What is wrong with the request as a whole.
fn invalid_request(version: i16, request: &MetadataRequest) -> Option<ResponseError> {
    let topics = request.topics.as_deref().unwrap_or_default();
    let neither = |topic: &MetadataRequestTopic| topic.name.is_none() && topic.topic_id.is_nil();
    let by_id = |topic: &MetadataRequestTopic| topic.name.is_none() || !topic.topic_id.is_nil();
    if version < BY_ID_FROM {
        topics
            .iter()
            .any(by_id)
            .then_some(ResponseError::InvalidRequest)
    } else {
        let none_by_id = topics.iter().all(|topic| topic.topic_id.is_nil());
        (none_by_id && topics.iter().any(neither)).then_some(ResponseError::InvalidRequest)
    }
}

/// Answers every topic of the request with the same error, and nothing else.
fn refuse(ctx: &RequestContext, request: &MetadataRequest, error: ResponseError) -> Reply {
    let topics = request.topics.iter().flatten().map(|topic| {
        ctx.count_error(error);
        MetadataResponseTopic::default()
            .with_error_code(error.code())
            .with_name(Some(topic.name.clone().unwrap_or_default()))
            .with_topic_id(topic.topic_id)
    });
    let response = MetadataResponse::default().with_error_code(error.code());
    ctx.encode(&response.with_topics(topics.collect())).into()
}

/// The image as one client sees it.
struct View<'a> {
    ctx: &'a RequestContext,
    authorizer: &'a Authorizer,
    image: &'a Arc<ClusterImage>,
    leaders: &'a Leaders<'a>,
    /// Brokers that this client can reach.
    reachable: HashSet<highwater_storage::BrokerId>,
    with_operations: bool,
}

impl View<'_> {
    fn all_topics(&self) -> Vec<MetadataResponseTopic> {
        let is_seen = |name| {
            self.authorizer
                .permits(self.ctx, Purpose::Entry, Resource::Topic(name))
        };
        let seen = self.image.topics().filter(|topic| is_seen(&topic.name));
        seen.map(|topic| self.topic(topic)).collect()
    }

    fn topics_by_id(&self, topics: &[MetadataRequestTopic]) -> Vec<MetadataResponseTopic> {
        let mut asked = HashSet::new();
        let ids = topics
            .iter()
            .map(|topic| topic.topic_id)
            .filter(|id| !id.is_nil() && asked.insert(*id));
        let (mut unknown, mut known, mut denied) = (Vec::new(), Vec::new(), Vec::new());
        for id in ids {
            let nameless = |error: ResponseError| {
                MetadataResponseTopic::default()
                    .with_name(None)
                    .with_topic_id(id)
                    .with_error_code(error.code())
            };
            let Some(topic) = self.image.topic_by_id(TopicId(id)) else {
                unknown.push(nameless(ResponseError::UnknownTopicId));
                continue;
            };
            match self
                .authorizer
                .check(self.ctx, Resource::Topic(&topic.name))
            {
                Ok(()) => known.push(self.topic(topic)),
                Err(error) => denied.push(nameless(error)),
            }
        }
        unknown.append(&mut known);
        unknown.append(&mut denied);
        unknown
    }

    fn topics_by_name(
        &self,
        topics: &[MetadataRequestTopic],
        creates_topics: impl Fn() -> bool,
    ) -> Vec<MetadataResponseTopic> {
        let mut asked = HashSet::new();
        let names = topics
            .iter()
            .filter_map(|topic| topic.name.as_ref())
            .filter(|name| asked.insert(name.as_str()));
        let (mut known, mut absent, mut denied) = (Vec::new(), Vec::new(), Vec::new());
        for name in names {
            let resource = Resource::Topic(name);
            let refused = |error: ResponseError| {
                MetadataResponseTopic::default()
                    .with_error_code(error.code())
                    .with_name(Some(name.clone()))
            };
            if let Err(error) = self.authorizer.check(self.ctx, resource) {
                denied.push(refused(error));
                continue;
            }
            if let Some(topic) = self.image.topic(name) {
                known.push(self.topic(topic));
                continue;
            }
            let absent_topic =
                |error| refused(error).with_is_internal(topic_name::is_internal(name));
            if creates_topics()
                && let Err(error) = self
                    .authorizer
                    .require(self.ctx, Purpose::AutoCreate, resource)
            {
                denied.push(absent_topic(error));
                continue;
            }
            let error = match topic_name::validate(name) {
                Err(_) => ResponseError::InvalidTopicException,
                Ok(()) => ResponseError::UnknownTopicOrPartition,
            };
            absent.push(self.with_operations(name, absent_topic(error)));
        }
        known.append(&mut absent);
        known.append(&mut denied);
        known
    }

    fn with_operations(&self, name: &str, topic: MetadataResponseTopic) -> MetadataResponseTopic {
        if self.with_operations {
            topic.with_topic_authorized_operations(
                self.authorizer.operations(self.ctx, Resource::Topic(name)),
            )
        } else {
            topic
        }
    }

    fn topic(&self, topic: &TopicImage) -> MetadataResponseTopic {
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        partitions.extend((0..).map_while(|index| self.partition(topic, index)));
        let response = MetadataResponseTopic::default()
            .with_name(Some(text(&topic.name).into()))
            .with_topic_id(topic.id.0)
            .with_is_internal(topic_name::is_internal(&topic.name))
            .with_partitions(partitions);
        self.with_operations(&topic.name, response)
    }

    fn partition(&self, topic: &TopicImage, index: i32) -> Option<MetadataResponsePartition> {
        let (partition, image) = self.leaders.partition(topic, index)?;
        let reachable = |id: highwater_storage::BrokerId| self.reachable.contains(&id);
        let mut replicas = broker_ids(&partition.replicas);
        let mut isr = broker_ids(&partition.isr);
        let leader = partition.leader.filter(|leader| reachable(*leader));
        let mut error = match (partition.leader, leader) {
            (_, Some(_)) => None,
            (Some(_), None) if self.ctx.api_version >= LISTENER_NOT_FOUND_FROM => {
                Some(ResponseError::ListenerNotFound)
            }
            _ => Some(ResponseError::LeaderNotAvailable),
        };
        if self.ctx.api_version == 0 {
            // The oldest clients look up every id among the brokers.
            let all = replicas.len() + isr.len();
            let present = |id: &BrokerId| reachable(highwater_storage::BrokerId(id.0));
            replicas.retain(present);
            isr.retain(present);
            if replicas.len() + isr.len() < all && error.is_none() {
                error = Some(ResponseError::ReplicaNotAvailable);
            }
        }
        let response = MetadataResponsePartition::default()
            .with_error_code(error.map_or(0, |error| error.code()))
            .with_partition_index(index)
            .with_leader_id(BrokerId(leader.map_or(-1, |leader| leader.0)))
            .with_leader_epoch(partition.leader_epoch.0)
            .with_replica_nodes(replicas)
            .with_isr_nodes(isr)
            .with_offline_replicas(offline_replicas(image, partition));
        Some(response)
    }
}
