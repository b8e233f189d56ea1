//! Runs the checks that need both the entries as they were written and the [`BrokerConfig`] made of them. A restriction
//! that would have no effect stops the start; lesser findings are warnings.

use std::path::Path;

use crate::broker_config::BrokerConfig;
use crate::error::ConfigError;
use crate::java_options::{check_java_options, java_defaults};
use crate::keys;
use crate::protection::Protection;
use crate::security::JAAS_FILE;
use crate::static_config::StaticConfig;

impl StaticConfig {
    /// Checks that `config`, which is made of these entries, has all the protection that the entries, the variables and
    /// the options for Java ask for. Returns the warnings.
    ///
    /// # Errors
    /// Names each restriction that is asked for and would have no effect.
    pub fn check_protection(&self, config: &BrokerConfig) -> Result<Vec<String>, ConfigError> {
        let mut findings = self.of_variables.clone();
        let protection = Protection {
            entries: self.entries(),
            config,
        };
        protection.judge(&mut findings);
        config.judge_console(&mut findings);
        config.schema_registry.judge(config, &mut findings);
        self.judge_memory(config, &mut findings);
        findings.refusals.extend(self.given.unexpanded());
        findings
            .refusals
            .extend(self.check_java_options(config).err());
        let java = self.given.system_properties();
        for (name, value, variable) in java.given() {
            let is_key = keys::find_with_any_prefix(name).is_some() && name != JAAS_FILE;
            if is_key
                && self
                    .entries()
                    .get(name)
                    .is_none_or(|own| own.trim() != value)
            {
                let text = format!(
                    "{variable}: -D{name} has no effect, as in Apache Kafka: set it as a key"
                );
                if protection.lacks(name, value) {
                    findings.refusals.push(text);
                } else {
                    findings.warnings.push(text);
                }
            }
        }
        for (key, value) in java_defaults(java, "server") {
            let own = self.entries().get(&key).map(Path::new);
            if key == JAAS_FILE && own.map(Path::file_name) != Some(Path::new(&value).file_name()) {
                (findings.warnings).push(format!(
                    "-D{key} has no effect because the configuration key of the same name is set"
                ));
            }
        }
        if findings.refusals.is_empty() {
            Ok(findings.warnings)
        } else {
            Err(ConfigError::Conflict(findings.refusals.join("\n  also: ")))
        }
    }

    /// See [`check_java_options`].
    pub(crate) fn check_java_options(&self, config: &BrokerConfig) -> Result<(), String> {
        let (served, own) = (&config.security.listeners, &config.security.controller);
        let has_tls =
            served.values().any(|it| it.tls.is_some()) || own.iter().any(|it| it.tls.is_some());
        let mechanisms = config.security.mechanisms();
        let logins = Vec::from_iter(mechanisms.map(|it| (it.mechanism, &it.settings.0)));
        check_java_options(
            self.given.system_properties(),
            self.entries(),
            has_tls,
            &logins,
        )
    }
}
