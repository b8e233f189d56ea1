//! Starting a node, part by part.
//!
//! What a node has depends on its roles: a controller takes part in the quorum, a broker hosts partitions, registers and
//! sends heartbeats. A node with one of them only lacks the other's parts, but is built the same way.

use std::sync::Arc;

use highwater_config::Budget;
use highwater_config::{BrokerConfig, DynamicConfig};
use highwater_controller::jaas_users_features;
use highwater_controller::metadata::notice_unchecked_acls;
use highwater_host::clock::now_ms;
use highwater_network::ListenerKind;
use highwater_peer::controller_channel::{ControllerChannels, LocalController};
use highwater_peer::internal_topics::warn_of_too_few_replicas;
use highwater_peer::lifecycle::LifecycleEnded;
use highwater_peer::outranked_settings::warn_of_outranked_settings;
use highwater_peer::unregistered_listeners::warn_of_unregistered_listeners;
use highwater_replication::cluster::{ClusterImage, ConfigResource, statements};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::BrokerId;

use super::background::Background;
use super::components::components;
use super::existing_topics::apply_to_existing_topics;
use super::initial_topics::create_at_start;
use super::listeners::BoundListeners;
use super::membership::Membership;
use super::metadata_source::MetadataSource;
use super::running::RunningBroker;
use super::start_error::StartError;
use super::variable_users::hand_users_to_variables;
use super::wiring::{
    apply_stored_settings, broker_subscribers, config_subscriber, controller_registration,
    not_started, own_voter, recover_metadata, registration,
};
use crate::log_dirs::LogDirs;
use crate::node::{Broker, Stage};
use crate::security::{NodeSecurity, quotas};

impl RunningBroker {
    /// Starts a node on its listeners and data directories, and waits until it serves: a broker until the controllers have let it in.
    /// Blocks on the disk and must run inside a tokio runtime, on a thread that may block.
    ///
    /// `on_built` is shown the node before it waits for any other. If `cancelled` completes while the broker waits for the
    /// controllers, it stops in order.
    ///
    /// # Errors
    /// When the node would be more open than its settings ask, the data or the metadata cannot be used, or the
    /// controllers do not let the broker in. [`LifecycleEnded::Stopping`] when it was cancelled.
    pub async fn start(
        listeners: BoundListeners,
        log_dirs: LogDirs,
        config: Arc<DynamicConfig>,
        cancelled: impl Future<Output = ()>,
        on_built: impl FnOnce(&Arc<Broker>),
    ) -> Result<Self, StartError> {
        let BoundListeners {
            mut server,
            metrics: network_metrics,
            serve,
        } = listeners;
        let LogDirs {
            manager,
            cluster_id,
            directory_ids,
            metadata_directory_id,
            ..
        } = log_dirs;
        let logs = Arc::new(manager);
        let configured = config.current();
        let judged = config.static_config().check_protection(&configured);
        let refused = |error| not_started(&logs, StartError::Security(format!("{error}")));
        for warning in judged.map_err(refused)? {
            tracing::warn!("{warning}");
        }
        let topics = config.static_config().initial_topics().to_vec();
        let replica = recover_metadata(&logs, &cluster_id, &configured)?;
        let id = BrokerId(configured.node_id);
        let image = Arc::clone(replica.image());
        config.remember(&statements::in_force(&image, id));
        let current = apply_stored_settings(&config, &image, id);
        if current.quorum.roles.broker {
            // Before a registration changes the cluster. The metadata on the disk may be out of date, so also after it.
            check_dead_keys(&config).map_err(|error| not_started(&logs, error))?;
        }
        server.settings().replace(current.network());
        let given = |budget| config.static_config().given_budget(budget);
        (server.settings()).set_budgets(given(Budget::WAITING), given(Budget::RESPONSES));
        server.settings().set_listeners(current.network_listeners());
        logs.reconfigure(current.log_manager());
        let security = NodeSecurity::start(&config, &configured.security, server.settings())
            .await
            .map_err(|error| not_started(&logs, StartError::Security(error)))?;
        let jaas_users = jaas_users_features(&security.jaas_users(), &image, id);

        let own = own_voter(id, server.listeners());
        let directory_id = metadata_directory_id.0;
        let metadata = MetadataSource::start(replica, &current, own, directory_id)?;
        let controller = metadata.handle().clone();
        let reloading = security.follow(&controller);
        let log_dirs = logs.log_dirs().into_iter().map(|dir| dir.path);
        let ids = log_dirs.zip(directory_ids.iter().map(|id| id.0)).collect();
        let replicas = ReplicaManager::new(id, logs, current.topic_defaults.clone());
        replicas.set_directory_ids(ids);
        replicas.configure(current.replication());
        let local = Arc::new(LocalController::new(Arc::clone(&network_metrics)));
        let channels = ControllerChannels::new(
            id.0,
            controller.active_controller(),
            Arc::clone(&local),
            current.controller_client(),
        );
        let broker = components(
            (network_metrics, &server.settings()),
            Arc::new(replicas),
            controller,
            channels,
            config,
            Arc::clone(&security),
        );
        local.open(&broker);
        on_built(&broker);
        quotas::follow(
            broker.controller.publisher(),
            &broker.quotas,
            server.settings(),
        );
        let follow_config = config_subscriber(
            &broker.config,
            &broker.replicas,
            &broker.groups,
            &broker.transactions,
            server.settings(),
            security,
        );
        // From the image that the configuration above was taken from, so that no change is missed. Before all others: the
        // default of min.insync.replicas is to be known before a smaller ISR is.
        broker
            .controller
            .publisher()
            .join(&image, vec![follow_config]);
        // The other controllers are answered at once: without this one they may have no majority.
        serve(&mut server, ListenerKind::Controller, &broker);
        metadata.until_usable().await?;
        let mut as_controller = controller_registration(&current, server.listeners());
        as_controller.features.extend_from_slice(&jaas_users);
        let metadata = metadata.with_background(&broker, as_controller);

        let mut running = RunningBroker {
            broker,
            server,
            metadata,
            membership: None,
            background: None,
            _reloading: reloading,
        };
        if current.quorum.roles.broker {
            let mut registration = registration(
                &current,
                running.server.listeners(),
                &cluster_id,
                &directory_ids,
                running.broker.replicas.logs(),
            );
            registration.request.features.extend(jaas_users);
            let failed = running.metadata.until_failed();
            let entering = async {
                running.enter(&current, &image, registration).await?;
                let (server, broker) = (&mut running.server, &running.broker);
                let serve_clients = || serve(server, ListenerKind::Broker, broker);
                let created = create_at_start(broker, &topics, serve_clients).await;
                created.map_err(|refusal| StartError::MetadataSource(refusal.into()))
            };
            let entered = tokio::select! {
                entered = entering => entered,
                reason = failed => Err(StartError::MetadataSource(reason)),
                () = cancelled => Err(LifecycleEnded::Stopping.into()),
            };
            if let Err(error) = entered {
                // As if it had been asked to stop: the next start finds closed logs.
                running.stop().await?;
                return Err(error);
            }
        }
        // A node without the broker role has no other periodic work here, but it has the metadata log.
        (running.background)
            .get_or_insert_with(|| Background::new(&running.broker.replicas))
            .start_scrubs(&running.broker);
        running.broker.enter(Stage::Running);
        Ok(running)
    }

    /// Registers, catches up with the metadata, and hosts what it assigns to this broker. `stored` is
    /// the metadata that was on the disk: it may be older than the partitions there, so nothing is done on its basis.
    async fn enter(
        &mut self,
        current: &BrokerConfig,
        stored: &Arc<ClusterImage>,
        registration: super::wiring::BrokerRegistration,
    ) -> Result<(), StartError> {
        let broker = &self.broker;
        let id = broker.controller.broker_id();
        let has_crashed = !registration.last_stop_was_clean;
        let entering = Membership::enter(broker, current, registration, stored, &self.metadata);
        let membership = self.membership.insert(entering.await?);
        let image = membership.until_caught_up(broker).await?;
        // Not by the metadata on the disk, which may lack the key or its deletion.
        if let Some(own) = image.configs(&ConfigResource::broker(id)) {
            let checked = broker.config.check_stored_restrictions(own);
            checked.map_err(|error| StartError::Security(error.to_string()))?;
        }
        check_dead_keys(&broker.config)?;
        broker.enter(Stage::Recovering);
        broker.authorizer.on_metadata_loaded();
        warn_of_outranked_settings(&broker.config, &image);
        if has_crashed {
            let deleted_topics = || {
                // Earlier deletions were carried out, so an operator has put such a log there.
                let metadata_log = broker.controller.metadata_log();
                let deleted = metadata_log.topics_deleted_from(stored.offset());
                deleted.unwrap_or_else(|error| {
                    tracing::warn!(%error, "cannot read which topics were deleted; their logs are only set aside");
                    Default::default()
                })
            };
            (broker.replicas).load_after_crash(stored, &image, deleted_topics, now_ms());
            broker.replicas.warn_of_unsynced_leaders(stored);
        } else {
            broker.replicas.load(stored, &image, now_ms());
        }
        broker.share_coordinator.on_start(&image, id);
        broker.groups.on_start(&image, id);
        broker.transactions.on_start(&image, id);
        let mut subscribers = broker_subscribers(
            id,
            &broker.replicas,
            &broker.groups,
            &broker.transactions,
            &broker.share_coordinator,
        );
        let share = Arc::clone(&broker.parts.share);
        subscribers.push(Box::new(move |image, delta| {
            share.on_metadata(image, delta)
        }));
        let failovers = &broker.parts.cluster.failovers;
        subscribers.push(failovers.subscriber(broker.controller.publisher()));
        subscribers.push(warn_of_too_few_replicas(&broker.config, &image));
        subscribers.push(warn_of_unregistered_listeners(&broker.config, &image));
        if !broker.authorizer.is_enabled() {
            subscribers.push(notice_unchecked_acls(&image));
        }
        broker.controller.publisher().join(&image, subscribers);
        // Before retention can run under the settings that they replace.
        let applied = apply_to_existing_topics(broker).await;
        applied.map_err(StartError::Settings)?;
        hand_users_to_variables(broker).await?;
        broker.enter(Stage::Unfencing);
        membership.serve(broker, current).await?;
        broker.enter(Stage::CreatingTopics);
        let mut background = Background::start(&broker.replicas, current);
        background.start_watching_memory(broker);
        background.start_sampling(broker);
        background.start_cleaner(&broker.config, broker.controller.publisher());
        self.background = Some(background);
        Ok(())
    }
}

fn check_dead_keys(config: &DynamicConfig) -> Result<(), StartError> {
    let checked = config.check_dead_keys();
    checked.map_err(|error| StartError::Settings(error.to_string()))
}
