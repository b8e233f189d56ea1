//! What is wrong with the cluster itself.

use highwater_config::BrokerConfig;
use highwater_controller::{ControllerHandle, replication_defaults};
use highwater_diagnosis::Query;
use highwater_diagnosis::outages::{Outages, Trouble};
use highwater_peer::outages::{of_topic, silence_limit};
use highwater_replication::cluster::topic_name::is_internal;

/// The outages in one report.
const MAX_OUTAGES: usize = 1024;

/// The outages for a node's report. A query for nothing else gets only those that clients notice.
pub(super) fn report(
    controller: &ControllerHandle,
    config: &BrokerConfig,
    query: &Query,
) -> Outages {
    let (image, quorum) = (controller.image(), controller.quorum());
    let defaults = replication_defaults(config);
    let examined = match &query.only_outages_of {
        Some(names) => Vec::from_iter(names.iter().filter_map(|name| image.topic(name))),
        None => Vec::from_iter(image.topics()),
    };
    let mut topics: Vec<_> = examined
        .into_iter()
        .flat_map(|topic| of_topic(&image, topic, &defaults, query.group.as_deref(), &|_| false))
        .filter(|outage| {
            outage.trouble != Trouble::UnderReplicated || query.only_outages_of.is_none()
        })
        .collect();
    topics.sort_by_key(|outage| {
        let is_wanted = query.topic.as_ref() == Some(&outage.topic) || is_internal(&outage.topic);
        (
            outage.trouble == Trouble::UnderReplicated,
            !is_wanted,
            outage.trouble,
        )
    });
    topics.truncate(MAX_OUTAGES);
    Outages {
        metadata_offset: image.offset(),
        lacks_controller: quorum
            .silence()
            .is_none_or(|age| age >= silence_limit(config)),
        silence_ms: quorum.silence().map(|age| age.as_millis() as u64),
        voters: quorum.voter_ids(),
        topics,
    }
}
