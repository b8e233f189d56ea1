//! The SASL mechanisms of a listener, and the node's own login, from settings and the JAAS file.

use std::sync::Arc;

use highwater_config::{
    ListenerSecurityConfig, MechanismConfig, OutgoingSecurityConfig, SecurityConfig,
};
use highwater_host::java::SystemProperties;
use highwater_network::{ListenerSasl, OfferedMechanism};
use highwater_security::sasl::{
    ClientLogin, Credentials, JaasEntry, JaasFile, SaslError, ServerMechanism,
};
use tokio::sync::Notify;

pub(super) struct Logins(Option<JaasFile>);

impl Logins {
    pub(super) fn read(config: &SecurityConfig) -> Result<Self, SaslError> {
        let served = config
            .listeners
            .values()
            .any(|listener| listener.protocol.has_sasl());
        let own = config.controller.iter().any(|to| to.mechanism.is_some());
        let path = config.jaas_file.as_ref().filter(|_| served || own);
        let read = path.map(|path| JaasFile::read(path, &SystemProperties::of_process()));
        read.transpose().map(Logins)
    }

    fn section(&self, listener: &str) -> Option<&[JaasEntry]> {
        self.0.as_ref()?.entries_for_listener(listener)
    }

    pub(super) fn served(
        &self,
        name: &str,
        listener: &ListenerSecurityConfig,
        credentials: Arc<dyn Credentials>,
    ) -> Result<Arc<ListenerSasl>, SaslError> {
        let mut mechanisms = Vec::new();
        for config in &listener.mechanisms {
            mechanisms.push(OfferedMechanism {
                server: ServerMechanism::new(
                    config.mechanism,
                    &config.settings.0,
                    self.section(name),
                )
                .map_err(|error| with_full_key(error, name, config))?,
                max_lifetime_ms: config.max_lifetime_ms,
            });
        }
        Ok(Arc::new(ListenerSasl {
            mechanisms,
            credentials,
            max_frame_bytes: listener.max_login_frame_bytes,
        }))
    }

    pub(super) fn own(
        &self,
        to: &OutgoingSecurityConfig,
    ) -> Result<Option<ClientLogin>, SaslError> {
        let config = to.mechanism.as_ref();
        let login = config.map(|config| {
            ClientLogin::new(
                config.mechanism,
                &config.settings.0,
                self.section(&to.listener),
            )
            .map_err(|error| with_full_key(error, &to.listener, config))
        });
        login.transpose()
    }
}

/// A JAAS entry counts only with both prefixes, so its errors name them.
fn with_full_key(mut error: SaslError, listener: &str, config: &MechanismConfig) -> SaslError {
    if error.key == "sasl.jaas.config" {
        let key = format!(
            "listener.name.{listener}.{}.{}",
            config.mechanism, error.key
        );
        error.key = key.to_ascii_lowercase();
    }
    error
}

/// Gets the mechanisms of a listener ready, and says what the operator should know of them. `withdrawn` is notified
/// when a key that signs tokens is gone.
pub(super) async fn prepare(
    listener: &str,
    sasl: &ListenerSasl,
    withdrawn: &Arc<Notify>,
) -> Result<(), String> {
    for offered in &sasl.mechanisms {
        for warning in offered.server.warnings() {
            tracing::warn!(listener, "{warning}");
        }
        offered.server.report_withdrawals(Arc::clone(withdrawn));
        let prepared = offered.server.prepare().await;
        prepared.map_err(|error| format!("listener {listener}: {error}"))?;
    }
    Ok(())
}
