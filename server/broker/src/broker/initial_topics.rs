//! Creating the topics of `create.topics`.

use std::time::Duration;

use highwater_config::InitialTopic;
use highwater_host::clock;
use highwater_peer::auto_topics::creatable;
use highwater_replication::cluster::ClusterImage;
use highwater_wire::kafka_names::error_text;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::CreateTopicsRequest;
use tokio::time::{timeout, timeout_at};

use crate::node::Broker;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Nodes that were started together have registered within this time.
const STARTUP_WINDOW: Duration = Duration::from_secs(5);

/// Why the topics do not all exist. Each text names the entry.
pub enum NotCreated {
    /// More brokers have to register first.
    TooFewBrokers(String),
    /// The controller refuses for another reason, or does not answer.
    Refused(String),
}

/// Creates those of `topics` that do not exist, and waits until this node's metadata has all.
///
/// # Errors
/// For the first topic that is refused. The others are created all the same.
pub async fn create_topics(broker: &Broker, topics: &[InitialTopic]) -> Result<(), NotCreated> {
    let image = broker.image();
    let missing = Vec::from_iter(topics.iter().filter(|it| image.topic(&it.name).is_none()));
    let Some(first) = missing.first() else {
        return Ok(());
    };
    let request = CreateTopicsRequest::default()
        .with_topics(missing.iter().map(|topic| creatable(topic)).collect())
        .with_timeout_ms(TIMEOUT.as_millis() as i32);
    let response = broker.forwarding.call(&request).await;
    let response = response.map_err(|error| NotCreated::Refused(first.refusal(error)))?;
    let mut too_few = None;
    for topic in &missing {
        let mut results = response.topics.iter();
        let Some(result) = results.find(|result| *result.name == *topic.name) else {
            return Err(NotCreated::Refused(
                topic.refusal("the controller's answer lacks it"),
            ));
        };
        let refusal = || match result.error_message.as_deref() {
            Some(message) => topic.refusal(message),
            None => topic.refusal(error_text(result.error_code)),
        };
        match ResponseError::try_from_code(result.error_code) {
            None => tracing::info!(topic = topic.name, "created a topic of create.topics"),
            Some(ResponseError::TopicAlreadyExists) => {}
            Some(ResponseError::InvalidReplicationFactor) => {
                too_few.get_or_insert_with(refusal);
            }
            Some(ResponseError::TopicAuthorizationFailed) => {
                let reason = "this broker's own principal needs the permission Create";
                return Err(NotCreated::Refused(topic.refusal(reason)));
            }
            Some(_) => return Err(NotCreated::Refused(refusal())),
        }
    }
    if let Some(refusal) = too_few {
        return Err(NotCreated::TooFewBrokers(refusal));
    }
    let has_all = |image: &ClusterImage| missing.iter().all(|it| image.topic(&it.name).is_some());
    let arrived = timeout(TIMEOUT, broker.controller.publisher().wait_for(has_all)).await;
    let late =
        |_| NotCreated::Refused(first.refusal("it does not arrive in this broker's metadata"));
    arrived.map(drop).map_err(late)
}

/// Creates the topics of a starting broker, and calls `serve` once: after that, or as soon as it has to wait for other
/// brokers. A broker that waits already leads and follows partitions, so it must not keep its listeners closed.
pub(super) async fn create_at_start(
    broker: &Broker,
    topics: &[InitialTopic],
    serve: impl FnOnce(),
) -> Result<(), String> {
    let (config, publisher) = (broker.config.current(), broker.controller.publisher());
    let patience_ms = config.initial_broker_registration_timeout_ms.unsigned_abs();
    let deadline = clock::now() + Duration::from_millis(patience_ms.into());
    let active =
        |image: &ClusterImage| image.brokers().values().filter(|it| it.is_active()).count();
    let mut serve = Some(serve);
    let mut serve_once = || serve.take().map(|serve| serve());

    // In a new cluster, the first broker to come up must not get all partitions.
    let image = broker.image();
    let voters = config.quorum.voters.len();
    if config.quorum.roles.controller
        && active(&image) < voters
        && topics
            .iter()
            .any(|topic| image.topic(&topic.name).is_none())
    {
        serve_once();
        // A voter that is no broker, or is down, is no error.
        let _ = timeout(
            STARTUP_WINDOW,
            publisher.wait_for(|it| active(it) >= voters),
        )
        .await;
    }
    loop {
        let known = active(&broker.image());
        match create_topics(broker, topics).await {
            Ok(()) => break,
            Err(NotCreated::TooFewBrokers(refusal)) if can_grow(broker) => {
                if serve_once().is_some() {
                    tracing::warn!("{refusal} Waiting up to {patience_ms} ms for more brokers.");
                }
                let grown = publisher.wait_for(|image| active(image) > known);
                timeout_at(deadline, grown).await.map_err(|_| refusal)?;
            }
            Err(NotCreated::TooFewBrokers(refusal) | NotCreated::Refused(refusal)) => {
                return Err(refusal);
            }
        }
    }
    serve_once();
    Ok(())
}

/// Whether other brokers can reach the controller.
fn can_grow(broker: &Broker) -> bool {
    let config = broker.config.current();
    let mut listeners = config.network_listeners().into_iter();
    !config.quorum.roles.controller
        || listeners.any(|it| it.kind == highwater_network::ListenerKind::Controller)
}
