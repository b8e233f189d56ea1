//! A controller registers with the active one (KIP-919): the cluster's features are changed only when it is known what
//! every controller supports.

use std::time::Duration;

use highwater_controller::ControllerHandle;
use highwater_host::clock;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::registration::ControllerRegistrationRequest as Registration;
use highwater_replication::log_at;
use highwater_replication::runtime::log_names;
use highwater_replication::runtime::outage::Outage;
use highwater_wire::kafka_names::error_text;
use highwater_wire::strings::text;
use kafka_protocol::messages::ControllerRegistrationRequest;
use kafka_protocol::messages::controller_registration_request::{Feature, Listener};

use super::controller_channel::ControllerChannel;

/// The first backoff after a registration that was not taken.
const FIRST_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// How long an accepted registration may at first be missing from this controller's metadata before it is sent again.
/// The time doubles with each repetition, so a controller that is slow to catch up adds few records to the log.
const FIRST_REPLAY_WAIT: Duration = Duration::from_secs(2);

/// Registers this run of the controller, and again whenever the metadata do not have it: after it was unregistered,
/// or under another active controller. Never ends by itself.
pub async fn keep_registered(
    registration: Registration,
    channel: ControllerChannel,
    controller: ControllerHandle,
) {
    let request = request(&registration);
    let mut active = controller.active_controller();
    let mut voters = controller.quorum().voter_set();
    let mut backoff = FIRST_BACKOFF;
    let mut replay_wait = FIRST_REPLAY_WAIT;
    let mut outage = Outage::default();
    loop {
        let is_known = active.borrow_and_update().is_some();
        // Only voters are registered, and the only one knows itself.
        let is_one_of_several = {
            let set = voters.borrow_and_update();
            set.voters.len() > 1
                && set.contains(registration.id)
                && !controller.quorum().is_without_vote()
        };
        let is_needed = is_known && is_one_of_several;
        let is_due = is_needed && !is_registered(&controller.image(), &registration);
        let failure = if !is_due {
            None
        } else {
            match channel.call(&request).await {
                Ok(response) if response.error_code == 0 => {
                    tracing::info!("registered this controller with the active controller");
                    None
                }
                Ok(response) => Some(error_text(response.error_code)),
                Err(error) => Some(error.to_string()),
            }
        };
        let Some(reason) = failure else {
            backoff = FIRST_BACKOFF;
            outage.end();
            // Only a removed registration is renewed. If a second process with this id has replaced it, the two must
            // not keep replacing each other's.
            let is_in = |image: &ClusterImage| image.controllers().contains_key(&registration.id);
            let removed = async {
                // The registration never shows if it is replayed in one step with its removal.
                let replayed = controller.publisher().wait_for(is_in);
                if tokio::time::timeout(replay_wait, replayed).await.is_ok() {
                    replay_wait = FIRST_REPLAY_WAIT;
                    controller.publisher().wait_for(|it| !is_in(it)).await;
                } else {
                    replay_wait = (replay_wait * 2).min(MAX_BACKOFF);
                }
            };
            let changed = tokio::select! {
                () = removed, if is_needed => Ok(()),
                changed = active.changed() => changed,
                changed = voters.changed() => changed,
            };
            if changed.is_err() {
                return;
            }
            continue;
        };
        let level = outage.on_failure(clock::now());
        log_at!(
            level, name: log_names::OUTAGE,
            reason,
            "this controller is not registered yet with the active controller; retrying"
        );
        tokio::time::sleep(backoff).await;
        backoff = (backoff * 2).min(MAX_BACKOFF);
    }
}

fn is_registered(image: &ClusterImage, registration: &Registration) -> bool {
    let known = image.controllers().get(&registration.id);
    known.is_some_and(|known| known.incarnation_id == registration.incarnation_id)
}

fn request(registration: &Registration) -> ControllerRegistrationRequest {
    let listeners = registration.end_points.iter().map(|end_point| {
        Listener::default()
            .with_name(text(&end_point.name))
            .with_host(text(&end_point.host))
            .with_port(end_point.port)
            .with_security_protocol(end_point.security_protocol)
    });
    let features = registration.features.iter().map(|feature| {
        Feature::default()
            .with_name(text(&feature.name))
            .with_min_supported_version(feature.min_supported_version)
            .with_max_supported_version(feature.max_supported_version)
    });
    ControllerRegistrationRequest::default()
        .with_controller_id(registration.id)
        .with_incarnation_id(registration.incarnation_id)
        .with_listeners(listeners.collect())
        .with_features(features.collect())
}
