//! Loading a share partition from the share coordinator, and deciding where a new one starts.

use std::sync::Arc;
use std::time::Duration;

use highwater_config::share::OffsetReset;
use highwater_coordinator::share::{Failure, SharePartition};
use highwater_host::{clock, task};
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::read::{OffsetQuery, ReadIsolation};
use kafka_protocol::ResponseError;

use super::led::{LedPartition, for_members};

const PAUSE_BETWEEN_ATTEMPTS: Duration = Duration::from_millis(100);

/// Spawns the task that loads `led`, once its `predecessor` has stored all that it had. It retries for as long as the
/// share coordinator is unavailable, and fetches wait meanwhile, because Java's consumer would not survive that error.
pub(super) fn start(led: Arc<LedPartition>, predecessor: Option<Arc<LedPartition>>) {
    // Take the end offset now, so that a group that starts at `latest` does not skip what is produced during the load.
    let mut end_offset = look_up(&led.partition, OffsetQuery::Latest).ok().flatten();
    task::spawn(async move {
        if let Some(predecessor) = predecessor {
            predecessor.until_ended().await;
        }
        let mut state = None;
        while state.is_none() && !led.is_retired() && !led.context.records.stop.is_set() {
            match attempt(&led, &mut end_offset).await {
                Ok(loaded) => state = Some(loaded),
                Err(failure) if failure.error == ResponseError::OffsetNotAvailable => {
                    tokio::time::sleep(PAUSE_BETWEEN_ATTEMPTS).await;
                }
                Err(failure) => {
                    led.log_failure("loaded", &failure);
                    // A broker that is cut off may have asked a deposed coordinator, which lacks the newer states.
                    let may_be_stale = failure.error == ResponseError::InvalidRequest
                        && led.context.records.replicas.context().is_session_expired();
                    if may_be_stale || failure.error == ResponseError::CoordinatorNotAvailable {
                        tokio::time::sleep(PAUSE_BETWEEN_ATTEMPTS).await;
                    } else {
                        led.close(&for_members(failure));
                    }
                }
            }
            led.follow_leadership();
        }
        led.change(&led.settings(), |guarded| {
            debug_assert!(
                guarded.is_loading && guarded.state.is_none(),
                "a share partition is loaded once"
            );
            (guarded.state, guarded.is_loading) = (state, false);
        });
    });
}

/// Reads the state of `led` from the share coordinator. A share partition without a start offset gets one by the
/// group's `share.auto.offset.reset`, which is stored at once. `end_offset` keeps the offset for `latest` across
/// attempts.
async fn attempt(
    led: &LedPartition,
    end_offset: &mut Option<i64>,
) -> Result<SharePartition, Failure> {
    let leader_epoch = led.leader_epoch();
    let mut stored = led.read_state(leader_epoch).await?;
    let settings = led.settings();
    if stored.start_offset < 0 {
        let partition = &led.partition;
        if end_offset.is_none() {
            *end_offset = look_up(partition, OffsetQuery::Latest)?;
        }
        let found = match settings.offset_reset {
            OffsetReset::Latest => None,
            OffsetReset::Earliest => Some(partition.log().log_start_offset()),
            OffsetReset::ByDuration { ms } => {
                let query = OffsetQuery::AtTimestamp(clock::now_ms().saturating_sub(ms).max(0));
                let partition = Arc::clone(partition);
                let search = led
                    .context
                    .records
                    .lookups
                    .run(move || look_up(&partition, query));
                search.await.map_err(not_available)??
            }
        };
        stored.start_offset = found
            .or(*end_offset)
            .ok_or_else(|| not_available("no end offset"))?;
        (stored.leader_epoch, stored.delivery_complete_count) = (leader_epoch, 0);
        // Store the start before any delivery, or the next leader would choose anew and skip what was produced in
        // between.
        led.context
            .persister
            .write(&led.key, stored.clone())
            .await?;
    }
    let state = SharePartition::load(&stored, leader_epoch, &settings.limits);
    let log_end_offset = led.partition.log().log_end_offset();
    let known_end_offset = state.start_offset() + state.window_len();
    if known_end_offset > log_end_offset {
        tracing::warn!(
            group_id = &*led.key.group_id, topic_partition = %led.partition.topic_partition(), known_end_offset, log_end_offset,
            "a share group is ahead of the log end offset and will skip records; unless its offsets were set that \
             way on purpose, reset them"
        );
    }
    Ok(state)
}

/// Looks up an offset below the high watermark of `partition`. Any failure becomes `OFFSET_NOT_AVAILABLE`, which the
/// load retries: it passes soon after an election, or the share partition is closed.
fn look_up(partition: &Partition, query: OffsetQuery) -> Result<Option<i64>, Failure> {
    let found = partition.list_offset(query, ReadIsolation::HighWatermark, None, true);
    Ok(found.map_err(not_available)?.map(|found| found.offset))
}

/// Logs `cause`, and returns the failure that makes the load try again.
fn not_available(cause: impl std::fmt::Display) -> Failure {
    tracing::debug!(%cause, "cannot look up the start offset of a share partition");
    Failure::new(ResponseError::OffsetNotAvailable, cause.to_string())
}
