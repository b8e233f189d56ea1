//! The requests and settings of Streams groups (KIP-1071).

use std::sync::Arc;
use std::sync::atomic::Ordering;

use highwater_config::streams::StreamsConfig;
use highwater_coordinator::Answer;
use highwater_replication::cluster::image::STREAMS_VERSION_FEATURE;
use kafka_protocol::ResponseError;

use super::GroupCoordinator;
use crate::state::{
    GroupReply, Refusal, StreamsGroupDescription, StreamsHeartbeat, StreamsReply, too_large,
};

impl GroupCoordinator {
    /// Sets `group.streams.*`, at startup and on a dynamic configuration change.
    pub fn set_streams_config(&self, config: StreamsConfig) {
        self.streams.config.store(Arc::new(config));
    }

    /// Whether the settings and the feature `streams.version` allow Streams groups. If not, their requests are refused
    /// with UNSUPPORTED_VERSION.
    pub fn serves_streams_groups(&self) -> bool {
        let image = &self.cluster.load().image;
        self.streams.config.load().is_enabled && image.feature_level(STREAMS_VERSION_FEATURE) >= 1
    }

    /// StreamsGroupHeartbeat, for a request that has passed [`StreamsHeartbeat::validate`].
    pub fn streams_heartbeat(
        &self,
        request: &StreamsHeartbeat,
    ) -> Answer<Result<StreamsReply, Refusal>> {
        let started = self.shard(&request.member.group_id).and_then(|shard| {
            shard.run_with_token(|groups, token, now| groups.streams_heartbeat(request, token, now))
        });
        let (reply, waiting) = match started {
            Err(error) => return Answer::Ready(Err(error.into())),
            Ok((Err(refusal), _)) => return Answer::Ready(Err(refusal)),
            Ok((Ok(reply), waiting)) => (reply, waiting),
        };
        let answer = waiting.answer(|written| match written {
            Some(GroupReply::Written(Ok(()))) => Ok(reply),
            Some(GroupReply::Written(Err(ResponseError::UnknownServerError))) => Err(too_large()),
            Some(GroupReply::Written(Err(error))) => Err(error.into()),
            _ => Err(ResponseError::NotCoordinator.into()),
        });
        let timed_out = Err(ResponseError::CoordinatorNotAvailable.into());
        answer.timeout(self.commit_timeout(), timed_out)
    }

    pub fn describe_streams_group(
        &self,
        group_id: &str,
    ) -> Result<StreamsGroupDescription, Refusal> {
        self.shard_of_named(group_id)?
            .read_committed(|groups| groups.describe_streams_group(group_id))?
    }

    /// How many new epochs of Streams groups were committed since startup.
    pub fn streams_group_rebalances(&self) -> u64 {
        self.streams.rebalances.load(Ordering::Relaxed)
    }
}
