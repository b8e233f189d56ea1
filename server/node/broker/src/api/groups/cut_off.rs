//! Ends the waits of a rebalance at a coordinator that is cut off. It can commit nothing, and the other members may have
//! gone to its successor.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::FutureExt;
use highwater_groups::OFFSETS_TOPIC;
use highwater_groups::runtime::Answer;
use tokio::time::timeout;

use crate::node::GroupsPart;

/// Also keeps a member that finds no other coordinator from spinning.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// `answer`, or `refusal` once the coordinator of `group_id` is found to be cut off while the answer is parked.
pub(super) fn unless_cut_off<T: Send + 'static>(
    part: &GroupsPart,
    group_id: &str,
    answer: Answer<T>,
    refusal: impl FnOnce() -> T + Send + 'static,
) -> Answer<T> {
    let Answer::Parked(mut later) = answer else {
        return answer;
    };
    let (replicas, index) = (
        Arc::clone(&part.replicas),
        part.groups.partition_for(group_id),
    );
    let answered = async move {
        loop {
            if let Ok(answer) = timeout(CHECK_INTERVAL, &mut later).await {
                return answer;
            }
            let replica = replicas.partition(OFFSETS_TOPIC, index);
            if replica.is_ok_and(|replica| replica.check_not_cut_off().is_err()) {
                return refusal();
            }
        }
    };
    Answer::Parked(answered.boxed())
}
