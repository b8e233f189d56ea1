//! Makes a client ask another broker when this one is cut off.
//!
//! A leader that is cut off refuses its clients, which then ask for metadata. But librdkafka and Java's clients ask over
//! a connection that they already have, and so hear again and again that this broker leads. They try another broker only
//! when that connection closes.

use std::time::Duration;

use highwater_controller::QuorumView;
use highwater_network::RequestContext;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::node::ClusterPart;

/// For how long after its first refusal a connection stays open. That is the least time between two closings for one
/// client, which may find no other broker.
const GRACE: Duration = Duration::from_secs(3);

/// Whether the connection is to be closed in place of a Metadata response with `topics`.
pub(super) fn is_stranded(
    part: &ClusterPart,
    ctx: &RequestContext,
    topics: &[MetadataResponseTopic],
) -> bool {
    let has_cut_off_leader = |topic: &MetadataResponseTopic| {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        let indexes = topic
            .partitions
            .iter()
            .map(|partition| partition.partition_index);
        let mut replicas = indexes.filter_map(|index| part.replicas.partition(name, index).ok());
        replicas.any(|replica| replica.check_not_cut_off().is_err())
    };
    part.replicas.context().is_session_expired()
        && (ctx.session.misdirected_at()).is_some_and(|at| at.elapsed() >= GRACE)
        && !is_quorum_gone(part.controller.quorum())
        && topics.iter().any(has_cut_off_leader)
}

/// Whether so many controllers refuse connections that none can have elected another leader. This may then be the last
/// broker, and some clients give up when they have lost their last connection.
fn is_quorum_gone(quorum: &QuorumView) -> bool {
    let gone = quorum.gone().borrow().len();
    gone > 0 && 2 * gone >= quorum.voter_ids().len()
}
