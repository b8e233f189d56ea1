//! The users of clients, and those that nodes log in as.

use std::path::Path;

use highwater_host::text::has_placeholder;
use highwater_security::sasl::{JaasEntry, Mechanism, SCRAM_USERS};

use super::{Image, OWN};
use crate::bitnami_variables::{BROKER, CONTROLLER, PASSWORDS, Role, USERS};
use crate::container::listeners::{list, listeners};
use crate::error::ConfigError;
use crate::security::{JAAS_CONFIG, JAAS_FILE, MECHANISMS, listener_prefix};

impl Image<'_> {
    /// The names and passwords of clients.
    fn clients(&self) -> Result<Vec<(String, String)>, ConfigError> {
        let items = |text: &str| -> Vec<String> {
            let items = text.split([',', ';', ' ', '\t', '\r', '\n']);
            items
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
                .collect()
        };
        let Some(passwords) = self.variable(PASSWORDS).map(items) else {
            return Ok(Vec::new());
        };
        let users = items(self.variable(USERS).unwrap_or("user"));
        if users.len() != passwords.len() {
            let text = format!("{PASSWORDS} must have one password for each name in {USERS}");
            return Err(ConfigError::Conflict(text));
        }
        Ok(users.into_iter().zip(passwords).collect())
    }

    fn own_login(&self, role: &Role) -> Option<(String, String)> {
        let user = self.variable(role.user).unwrap_or(role.default_user);
        Some((user.to_owned(), self.variable(role.password)?.to_owned()))
    }

    /// The role in which nodes log in at this listener.
    fn role_at(&self, listener: &str) -> Option<&'static Role> {
        let is_it = |name: &str| name.eq_ignore_ascii_case(listener);
        let mut between_brokers = list(self.entries, "inter.broker.listener.name")
            .chain(list(self.entries, "security.inter.broker.protocol"));
        if list(self.entries, "controller.listener.names").any(is_it) {
            Some(&CONTROLLER)
        } else {
            is_it(between_brokers.next().unwrap_or("INTERNAL")).then_some(&BROKER)
        }
    }

    /// Gives the SASL listeners their mechanisms and JAAS entries, unless the set-up has its own.
    pub(super) fn logins(&mut self) -> Result<(), ConfigError> {
        let mut listeners = listeners(self.entries);
        listeners.retain(|(_, protocol)| protocol.has_sasl());
        let given = [PASSWORDS, USERS, BROKER.password, CONTROLLER.password];
        let given = given.into_iter().find(|name| self.variable(name).is_some());
        if let Some(mechanisms) = self
            .variable("KAFKA_CFG_SASL_ENABLED_MECHANISMS")
            .map(str::to_owned)
        {
            self.set_default(MECHANISMS, &mechanisms);
        }
        if !listeners.is_empty()
            && let Some(file) = self.find("kafka_jaas.conf")
        {
            self.set_default(JAAS_FILE, &file);
        }
        if self.has_own_file {
            let text = given.map(|name| {
                format!("{name} has no effect when a server.properties file is mounted")
            });
            self.findings.warnings.extend(text);
            return Ok(());
        }
        if given.is_none() && !self.has_defaults() {
            return Ok(());
        }
        if !listeners.is_empty() {
            self.set_default(MECHANISMS, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
        }
        for name in [PASSWORDS, BROKER.password, CONTROLLER.password] {
            if !listeners.is_empty() && self.variable(name).is_some_and(has_placeholder) {
                return Err(ConfigError::Conflict(format!(
                    "{name} has a variable such as ${{NAME}} that nothing has replaced, whose literal text would let others in: write the \
                     password itself"
                )));
            }
        }
        let mut has_made_entry = false;
        // Set-ups name the file that older versions of the image wrote.
        let file = self.entries.get(JAAS_FILE).map(Path::new);
        if file.is_none_or(|file| file.starts_with(OWN) && !file.exists()) {
            for (name, _) in &listeners {
                has_made_entry |= self.entries_of(name)?;
            }
        }
        // Beside JAAS entries of its own, a set-up may be for another image, which does not read these variables.
        if has_made_entry || (self.has_defaults() && !listeners.is_empty()) {
            self.add_scram_users()?;
        }
        if let Some(name) = given.filter(|_| !listeners.is_empty() && !has_made_entry) {
            let text = format!(
                "{name} adds no user to SASL/PLAIN, because the listeners have their own JAAS entries"
            );
            self.findings.warnings.push(text);
        }
        Ok(())
    }

    /// Gives a listener the JAAS entries that it lacks, and says whether it lacked one.
    fn entries_of(&mut self, listener: &str) -> Result<bool, ConfigError> {
        let (prefix, role) = (listener_prefix(listener), self.role_at(listener));
        let is_of_controller = role.is_some_and(|role| role.user == CONTROLLER.user);
        let own = role.and_then(|role| self.own_login(role));
        let own_mechanism = role.and_then(|role| self.entries.get(role.mechanism_key).cloned());
        if let Some(mechanism) = own_mechanism
            .as_ref()
            .filter(|_| is_of_controller && own.is_some())
        {
            self.set_default(&format!("{prefix}{MECHANISMS}"), mechanism);
        }
        let mut users = if is_of_controller {
            Vec::new()
        } else {
            self.clients()?
        };
        users.extend(own.clone());
        let mut has_made_entry = false;
        for mechanism in self.mechanisms(&prefix) {
            let key = format!("{prefix}{mechanism}.{JAAS_CONFIG}").to_ascii_lowercase();
            if self.entries.contains_key(&key) || mechanism == Mechanism::OAuthBearer {
                continue;
            }
            let logs_in = own_mechanism
                .as_ref()
                .is_some_and(|it| it.trim() == mechanism.name());
            let missing = match role {
                Some(role) if own.is_none() && logs_in => Some(role.password),
                _ if is_of_controller => None,
                _ if self.variable(USERS).is_some() && self.variable(PASSWORDS).is_none() => {
                    Some(PASSWORDS)
                }
                _ if users.is_empty() && mechanism == Mechanism::Plain => Some(PASSWORDS),
                _ => None,
            };
            if let Some(name) = missing {
                return Err(ConfigError::Conflict(format!(
                    "the listener {listener} needs {name} or {key}: the default password of Bitnami's image is public, and is not used"
                )));
            }
            let mut options = Vec::new();
            if let Some((user, password)) = &own {
                options.extend([
                    ("username".to_owned(), user),
                    ("password".to_owned(), password),
                ]);
            }
            if mechanism == Mechanism::Plain || is_of_controller {
                options.extend(
                    users
                        .iter()
                        .map(|(user, password)| (format!("user_{user}"), password)),
                );
            }
            let options = options
                .iter()
                .map(|(key, value)| (key.as_str(), value.as_str()));
            self.entries
                .insert(key, JaasEntry::text(mechanism, options));
            has_made_entry = true;
        }
        Ok(has_made_entry)
    }

    /// Those that are not known are left to the check of the key.
    fn mechanisms(&self, prefix: &str) -> Vec<Mechanism> {
        let own = format!("{prefix}{MECHANISMS}");
        let key = if self.entries.contains_key(&own) {
            &own
        } else {
            MECHANISMS
        };
        list(self.entries, key)
            .filter_map(|name| Mechanism::parse(name).ok())
            .collect()
    }

    /// They are not stored in the metadata, so each start has the passwords of its own variables.
    fn add_scram_users(&mut self) -> Result<(), ConfigError> {
        let mut users = self.clients()?;
        if list(self.entries, BROKER.mechanism_key).any(|it| it.starts_with("SCRAM")) {
            users.extend(self.own_login(&BROKER));
        }
        if !users.is_empty() {
            let options = Vec::from_iter(users.iter().map(|(user, _)| format!("user_{user}")));
            let options = options
                .iter()
                .zip(&users)
                .map(|(key, user)| (&**key, &*user.1));
            self.set_default(
                SCRAM_USERS,
                &JaasEntry::text(Mechanism::ScramSha256, options),
            );
        }
        Ok(())
    }
}
