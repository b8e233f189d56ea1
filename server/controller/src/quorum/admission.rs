//! A controller without a [seat](super::seat) asks the others until it has one.

use std::time::Duration;

use highwater_host::clock;
use highwater_metadata::{MetadataError, RECOVERY_HINT};
use tokio::time::timeout;

use super::announce::ping_all;
use super::election::Electorate;
use super::network::QuorumNetwork;
use super::origin::Origin;
use super::place::{Change, Place};
use super::seat::{Admission, Awaited, Seat, decide};
use super::types::{node_id, raft_id};

/// Leases after which the log says what is waited for.
const LEASES_BEFORE_WARNING: u32 = 3;
/// The most that passes between two rounds.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// Returns when this node has a seat, on disk.
pub(super) async fn until_seated(
    electorate: &Electorate,
    network: &QuorumNetwork,
    place: &mut Place,
    origin: &Origin,
) -> Result<(), MetadataError> {
    let Electorate { roster, store, .. } = electorate;
    let change = origin.change;
    // Time for a leader to call that is newer than the copy.
    let listens = change == Some(Change::Copied);
    let listens_until = clock::now() + electorate.leader_lease * u32::from(listens);
    let warning_due = clock::now() + electorate.leader_lease * LEASES_BEFORE_WARNING;
    let (mut pause, mut explained) = (network.retry_backoff, None);
    let (id, floor, term) = loop {
        let own = electorate.standing(None);
        let has_listened = clock::now() >= listens_until;
        let mut round = ping_all(network).await;
        (round.is_declared_new, round.change) = (origin.is_declared_new, change);
        round.has_silent_server &= !origin.has_nobody_to_ask;
        match decide(&own, &round) {
            Admission::Join => {
                tracing::info!("the other controllers have taken this one in as an observer");
                break (own.id, None, 0);
            }
            Admission::Vote { .. } if !has_listened => {}
            Admission::Vote { id, floor, term } => {
                if let Some(last) = floor {
                    tracing::info!(
                        entries = last.index,
                        "this controller takes its place as a voter again, and votes only for the most complete log"
                    );
                }
                break (id, floor, term);
            }
            Admission::Wait(awaited) => {
                if clock::now() >= warning_due && explained.as_ref() != Some(&awaited) {
                    explain(&awaited, change.map(|_| &*place));
                    explained = Some(awaited);
                }
            }
        }
        // Either way the next round decides.
        let _ = timeout(pause, roster.news.notified()).await;
        pause = (pause * 2).min(MAX_PAUSE);
    };
    let seat = Seat {
        id: (id != raft_id(node_id(id))).then_some(id),
        floor,
    };
    store.take_seat(seat, term)?;
    place.adopt()?;
    roster.set_seat(id);
    Ok(())
}

/// `changed` is the place of a log that was used in another one.
fn explain(awaited: &Awaited, changed: Option<&Place>) {
    let vouch = changed.map_or_else(String::new, |place| {
        format!(
            ". This directory is a copy, or has a new address: if it is complete and the original never runs again, \
             remove {} and restart",
            place.pattern().display()
        )
    });
    match awaited {
        Awaited::Leader => tracing::warn!(
            "this controller does not vote: waiting for an active controller to take it in"
        ),
        Awaited::Founders(missing) => tracing::warn!(
            ?missing,
            "waiting for all voters, with the same controller.quorum.voters: this node is empty, and cannot know that \
             the cluster is new while one of them may have data"
        ),
        Awaited::Voters(missing) => tracing::warn!(
            ?missing,
            "this controller does not vote: waiting for controllers that may have metadata which it lacks. Start \
             them{vouch}. If a majority is gone for good, {RECOVERY_HINT}"
        ),
        Awaited::BootstrapServers => tracing::warn!(
            "this controller does not vote: waiting for all of controller.quorum.bootstrap.servers, which may have \
             newer metadata{vouch}"
        ),
        Awaited::Recovery => tracing::warn!(
            "this controller has no metadata, but the cluster is not new: waiting for an active controller. If a \
             majority of the voters have lost their metadata there will be none; {RECOVERY_HINT}"
        ),
        Awaited::Cluster => tracing::warn!(
            "no active controller found through controller.quorum.bootstrap.servers. A new cluster needs \
             controller.quorum.voters, or directories formatted with --standalone or --initial-controllers"
        ),
    }
}
