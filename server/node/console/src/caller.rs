//! Sends the requests of one call, and checks the rights of the console's principal.
//!
//! Another broker sees this node's login and not that principal. So a call asks [`Caller::permit`] before each request
//! that needs a right, and this node's authorizer decides by the same table and ACLs as the other broker's would.
//!
//! Checking the ACLs on this node means that the principal needs no credentials, and that no request has to let one
//! broker act as another principal on a second broker.

use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_cluster::{ClusterImage, TopicImage};
use highwater_controller::authorizer::{Purpose, Resource};
use highwater_coordinator::partition_for;
use highwater_diagnosis::{Query, Report};
use highwater_network::{ANONYMOUS, Proof, RequestContext, Session};
use highwater_peer::connections::Connections;
use highwater_storage::BrokerId;
use highwater_wire::Api;
use highwater_wire::client::Client;
use highwater_wire::messages::StreamsGroupDescribeRequest;
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::Request;
use tokio::time::timeout;

use crate::Shared;
use crate::failure::{Failure, Result, check};
use crate::health::{self, PING_TIMEOUT};
use crate::list_filter::containing;

/// How long the console waits for a broker's answer when it only reads state.
pub(crate) const OVERVIEW_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long the console waits for a broker to read records or to make a change.
pub(crate) const ACTION_TIMEOUT: Duration = Duration::from_secs(10);

/// The principal on whose behalf one call of the console sends requests, and the metadata as of the beginning of that
/// call.
pub(crate) struct Caller<'a> {
    pub(crate) console: &'a Shared,
    pub(crate) image: Arc<ClusterImage>,
    ctx: RequestContext,
    peers: &'a Connections,
    timeout: Duration,
    /// Whether an idle connection is probed before a request. The overview has no time for that, and is asked for again.
    probes: bool,
}

impl<'a> Caller<'a> {
    /// The node itself, which no ACL limits: for what `http.console.access=overview` shows.
    pub(crate) fn of_node(console: &'a Shared) -> Self {
        let ctx = (console.node.local).context_on(console.listener_name.clone(), "console".into());
        Caller {
            console,
            image: console.node.controller.image(),
            ctx,
            peers: &console.overview_peers,
            timeout: OVERVIEW_TIMEOUT,
            probes: false,
        }
    }

    /// The console's principal, on the host of the browser.
    pub(crate) fn of_principal(console: &'a Shared, browser: SocketAddr) -> Self {
        let config = console.node.config.current();
        let principal = config.http_console_principal.as_deref();
        let mut caller = Caller {
            peers: &console.action_peers,
            probes: true,
            timeout: ACTION_TIMEOUT,
            ..Self::of_node(console)
        };
        caller.ctx.peer = browser;
        caller.ctx.session = Arc::new(Session::new(principal.unwrap_or(ANONYMOUS), Proof::None));
        caller
    }

    /// The node itself, on the connections for the offsets of share groups.
    pub(crate) fn for_share_offsets(console: &'a Shared) -> Self {
        Caller {
            peers: &console.share_peers,
            ..Self::of_node(console)
        }
    }

    /// The node itself, on the connections for pings.
    pub(crate) fn for_pings(console: &'a Shared) -> Self {
        Caller {
            peers: &console.ping_peers,
            timeout: PING_TIMEOUT,
            ..Self::of_node(console)
        }
    }

    /// The node itself, on the connections for the reports on clients.
    pub(crate) fn for_reports(console: &'a Shared) -> Self {
        Caller {
            peers: &console.report_peers,
            probes: true,
            timeout: ACTION_TIMEOUT,
            ..Self::of_node(console)
        }
    }

    /// Removes from a report what the caller may not describe.
    pub(crate) fn restrict(&self, report: &mut Report, query: &Query) {
        let ctx = self.context_of(ApiKey::DescribeCluster as i16);
        self.console.node.authorizer.restrict(&ctx, report, query);
    }

    /// Fails unless the caller may send a request of this API for the resource.
    pub(crate) fn permit(&self, api: ApiKey, resource: Resource<'_>) -> Result<()> {
        self.permit_key(api as i16, resource)
    }

    /// As [`permit`](Self::permit), also for an API that kafka-protocol lacks.
    pub(crate) fn permit_key(&self, api_key: i16, resource: Resource<'_>) -> Result<()> {
        let (authorizer, ctx) = (&self.console.node.authorizer, self.context_of(api_key));
        let verdict = match (ApiKey::try_from(api_key), resource) {
            // DescribeConfigs has a right for each type of resource. The other APIs on the cluster have one for the
            // whole request.
            (Ok(ApiKey::DescribeConfigs), _) => authorizer.check(&ctx, resource),
            (_, Resource::Cluster) => authorizer.admit(&ctx),
            _ => authorizer.check(&ctx, resource),
        };
        verdict.or_else(|error| {
            let text = format!(
                "The ACLs do not allow {} to {}.",
                Api::of(api_key).map_or("this", |api| api.name()),
                ctx.session.principal()
            );
            check(error.code(), Some(&text.into()))
        })
    }

    /// Whether the caller has Read on a topic that it has not asked for, so that no denial is logged.
    pub(crate) fn may_read(&self, topic: &str) -> bool {
        let ctx = self.context_of(ApiKey::Fetch as i16);
        (self.console.node.authorizer).permits(&ctx, Purpose::Entry, Resource::Topic(topic))
    }

    fn context_of(&self, api_key: i16) -> RequestContext {
        RequestContext {
            api_key,
            api_version: version(api_key),
            ..self.ctx.clone()
        }
    }

    /// Sends a request to a broker, once.
    pub(crate) async fn call<R: Request>(
        &self,
        broker: BrokerId,
        request: R,
    ) -> Result<R::Response> {
        self.check_is_broker()?;
        let failed =
            |reason: &dyn Display| Failure::unavailable(format!("Broker {broker}: {reason}."));
        // The operating system's text for a failed connection is of no use on the page, so it is only logged.
        let unreachable = || Failure::unavailable(format!("Broker {broker} is unreachable."));
        if broker == self.own_broker() {
            let answer = timeout(self.timeout, self.call_here(&request)).await;
            let answer = answer.map_err(|_| failed(&"no answer in time"))?;
            return answer.map_err(|reason| failed(&reason));
        }
        let client = self.client(broker);
        let client = client.ok_or_else(|| failed(&"the broker has no inter-broker address"))?;
        let versions = version(R::KEY)..=version(R::KEY);
        // A distant broker may need longer for TLS and the login than a request may take, so a new connection gets
        // extra time. A ping's timeout includes that already, and a broker whose last ping has failed gets none.
        let is_ping = R::KEY == ApiKey::ApiVersions as i16;
        let is_doubted = is_ping || health::has_failed(&self.console.pings, broker);
        let setup = if is_doubted || client.is_connected() {
            Duration::ZERO
        } else {
            PING_TIMEOUT
        };
        let answer = async {
            if self.probes {
                client.live_connection().await?;
            }
            client.call_within(versions, |_| request).await
        };
        match timeout(self.timeout + setup, answer).await {
            Ok(Ok((_, response))) => Ok(response),
            Ok(Err(error)) if !error.is_retriable() => Err(failed(&error)),
            Ok(Err(error)) => {
                tracing::debug!(%error, "the console cannot reach broker {broker}");
                Err(unreachable())
            }
            Err(_) if is_doubted => Err(unreachable()),
            Err(_) => Err(failed(&"no answer in time")),
        }
    }

    /// Has this node serve a request, however long that takes.
    pub(crate) async fn call_here<R: Request>(
        &self,
        request: &R,
    ) -> std::result::Result<R::Response, String> {
        let local = &self.console.node.local;
        let answer = local
            .call_as(self.ctx.clone(), version(R::KEY), request)
            .await;
        answer.map_err(|error| error.to_string())
    }

    fn client(&self, broker: BrokerId) -> Option<Arc<Client>> {
        self.peers.to(self.image.broker(broker)?)
    }

    pub(crate) fn is_connected_to(&self, broker: BrokerId) -> bool {
        let client = self.client(broker);
        client.is_some_and(|client| client.is_connected())
    }

    /// A node that is only a controller has neither a listener nor a login by which to reach brokers.
    pub(crate) fn check_is_broker(&self) -> Result<()> {
        if self.console.listener_name.is_empty() {
            Err(Failure::forbidden(
                "This node is only a controller and cannot query the brokers. Open a broker's console.",
            ))
        } else {
            Ok(())
        }
    }

    /// The address of the browser that made the call.
    pub(crate) fn address(&self) -> SocketAddr {
        self.ctx.peer
    }

    /// The brokers that are neither fenced nor shutting down.
    pub(crate) fn active_brokers(&self) -> impl Iterator<Item = BrokerId> {
        let brokers = self.image.brokers().values();
        brokers
            .filter(|broker| broker.is_active())
            .map(|broker| broker.id)
    }

    /// What all active brokers list under a name that contains `part`, sorted by name; and why some gave no list.
    pub(crate) async fn list_everywhere<T, F: Future<Output = Result<Vec<T>>>>(
        &self,
        list: impl Fn(BrokerId) -> F,
        name: fn(&T) -> &str,
        part: &str,
    ) -> (Vec<(BrokerId, T)>, Vec<String>) {
        let brokers = Vec::from_iter(self.active_brokers());
        let lists = join_all(brokers.iter().copied().map(list)).await;
        let (mut all, mut problems) = (Vec::new(), Vec::new());
        for (broker, list) in brokers.into_iter().zip(lists) {
            match list {
                Ok(list) => all.extend(list.into_iter().map(|entry| (broker, entry))),
                Err(failure) => problems.push(failure.text),
            }
        }
        let is_wanted = containing(part);
        all.retain(|(_, entry)| is_wanted(name(entry)));
        all.sort_by(|(_, one), (_, other)| name(one).cmp(name(other)));
        (all, problems)
    }

    pub(crate) fn own_broker(&self) -> BrokerId {
        self.console.node.controller.broker_id()
    }

    pub(crate) fn topic(&self, name: &str) -> Result<&Arc<TopicImage>> {
        self.image
            .topic(name)
            .ok_or_else(|| Failure::missing(format!("topic {name}")))
    }

    pub(crate) fn leader(&self, topic: &str, number: i32) -> Result<BrokerId> {
        let partition = self.image.partition(topic, number);
        let partition =
            partition.ok_or_else(|| Failure::missing(format!("partition {topic}-{number}")))?;
        partition
            .leader
            .ok_or_else(|| Failure::unavailable(format!("{topic}-{number} has no leader.")))
    }

    /// The coordinator of a group or a transactional id; `None` before its internal topic exists. FindCoordinator would
    /// create that topic.
    pub(crate) fn coordinator(&self, internal_topic: &str, id: &str) -> Result<Option<BrokerId>> {
        let leader = |topic: &Arc<TopicImage>| {
            let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            self.leader(internal_topic, partition_for(id, partitions))
        };
        self.image.topic(internal_topic).map(leader).transpose()
    }
}

/// The version in which a request is sent: one that names topics, and that every release with the API serves.
fn version(api_key: i16) -> i16 {
    use ApiKey::*;
    match ApiKey::try_from(api_key) {
        Ok(Fetch) => 12,
        Ok(Produce) => 9,
        Ok(OffsetCommit | OffsetFetch) => 8,
        Ok(ListOffsets | CreateTopics) => 7,
        Ok(DeleteTopics) => 6,
        Ok(ListGroups | DescribeGroups) => 5,
        Ok(DescribeConfigs | DescribeLogDirs) => 4,
        Ok(DescribeAcls | CreatePartitions) => 3,
        Ok(ShareGroupDescribe | DescribeShareGroupOffsets | IncrementalAlterConfigs) => 1,
        _ if api_key == StreamsGroupDescribeRequest::KEY => 1,
        _ => 0,
    }
}
