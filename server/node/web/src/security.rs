//! The certificate and the login of the HTTP port, which follow their files.

use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use arc_swap::{ArcSwap, ArcSwapOption};
use highwater_config::text::read_text;
use highwater_config::{Anonymous, HttpSecurityConfig, REGISTRY_LISTENERS};
use highwater_host::task;
use highwater_security::tls::ServerTls;
use tokio::task::JoinHandle;

use crate::login::Login;

/// What protects the HTTP port. By default nothing does.
#[derive(Default)]
pub struct WebSecurity {
    /// The setting that lists the port's addresses, for messages.
    listeners_key: &'static str,
    config: HttpSecurityConfig,
    reload_interval: Option<Duration>,
    tls: ArcSwapOption<ServerTls>,
    login: ArcSwap<Login>,
}

impl fmt::Debug for WebSecurity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.config.fmt(f)
    }
}

impl WebSecurity {
    /// Reads key store and token for the addresses in the setting `listeners_key`. A server looks at them again after
    /// each `reload_interval`. Blocks.
    ///
    /// # Errors
    /// When one cannot be used; the text names the key.
    pub fn load(
        listeners_key: &'static str,
        config: HttpSecurityConfig,
        reload_interval: Option<Duration>,
    ) -> io::Result<Self> {
        let security = Self {
            listeners_key,
            config,
            reload_interval,
            ..Self::default()
        };
        security
            .read_key_store()
            .and_then(|()| security.read_login())
            .map_err(io::Error::other)?;
        Ok(security)
    }

    pub(crate) fn config(&self) -> &HttpSecurityConfig {
        &self.config
    }

    /// Why `path`, which is no probe, is served to nobody: clients need a login, and this port has none.
    pub(crate) fn withholds(&self, path: &str) -> Option<&'static str> {
        Some(match (self.config.withholds()?, self.listeners_key, path) {
            (_, REGISTRY_LISTENERS, _) => {
                "clients need a login, and the schema registry has none: set schema.registry.password, or open it to \
                 anybody with http.anonymous.access=registry\n"
            }
            (Anonymous::Metrics, _, "/metrics") => return None,
            (.., "/metrics") => {
                "clients need a login, and this port has none: set http.password or http.bearer.token.file, or open the \
                 metrics to anybody with http.anonymous.access=metrics\n"
            }
            _ => {
                "clients need a login, and this port has none: set http.password, or open the console to anybody with \
                 http.anonymous.access=console\n"
            }
        })
    }

    pub(crate) fn is_https(&self, index: usize) -> bool {
        self.config.https.contains(&index)
    }

    pub(crate) fn tls(&self) -> Option<Arc<ServerTls>> {
        self.tls.load_full()
    }

    pub(crate) fn login(&self) -> Arc<Login> {
        self.login.load_full()
    }

    fn read_key_store(&self) -> Result<(), String> {
        if self.config.https.is_empty() || self.tls().is_some_and(|tls| !tls.files_changed()) {
            return Ok(());
        }
        let key = self.listeners_key;
        let tls = ServerTls::new(&self.config.tls.0).map_err(|error| {
            let is_own = self.config.has_own_key_store && error.key.starts_with("ssl.key");
            format!(
                "https in {key}: {}{error}",
                if is_own { "http." } else { "" }
            )
        })?;
        for warning in tls.warnings() {
            tracing::warn!("https in {key}: {warning}");
        }
        self.tls.store(Some(Arc::new(tls)));
        Ok(())
    }

    fn read_login(&self) -> Result<(), String> {
        const KEY: &str = "http.bearer.token.file";
        let token = self.config.login.token_file().map(|path| {
            let text = read_text(path).map_err(|error| format!("{KEY}: {error}"))?;
            let token = text.trim();
            if !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic()) {
                Ok(token.to_owned())
            } else {
                Err(format!(
                    "{KEY}: {} must hold one word of ASCII characters",
                    path.display()
                ))
            }
        });
        let basic = self.config.login.basic().iter();
        let login = Login::new(basic.map(String::as_str), token.transpose()?.as_deref());
        self.login.store(Arc::new(login));
        Ok(())
    }

    /// The task that reads changed files, if there are any to follow. What cannot be used leaves the old in effect.
    pub(crate) fn follow_files(self: &Arc<Self>) -> Option<JoinHandle<()>> {
        let has_files = !self.config.https.is_empty() || self.config.login.token_file().is_some();
        let interval = self.reload_interval.filter(|_| has_files)?;
        let this = Arc::clone(self);
        Some(task::spawn(async move {
            let mut told = Vec::new();
            loop {
                tokio::time::sleep(interval).await;
                let this = Arc::clone(&this);
                let read = task::spawn_blocking(move || [this.read_key_store(), this.read_login()]);
                // The runtime is shutting down.
                let Ok(results) = read.await else { return };
                let errors: Vec<String> = results.into_iter().filter_map(Result::err).collect();
                for error in errors.iter().filter(|error| !told.contains(*error)) {
                    tracing::error!(
                        "{error}; the HTTP port keeps using its previous certificate or credentials"
                    );
                }
                told = errors;
            }
        }))
    }
}
