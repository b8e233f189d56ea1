//! What the console may do, and as whom.

use crate::error::Findings;
use crate::{BrokerConfig, StaticConfig};

const ACCESS: &str = "http.console.access";
const PRINCIPAL: &str = "http.console.principal";

/// The values of `http.console.access`. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConsoleAccess {
    /// Names, states and offsets.
    Overview,
    /// Records, members of groups, settings, ACLs, users and quotas.
    Read,
    /// Changes.
    Write,
}

impl ConsoleAccess {
    pub fn name(self) -> &'static str {
        match self {
            Self::Overview => "overview",
            Self::Read => "read",
            Self::Write => "write",
        }
    }
}

impl StaticConfig {
    /// `http.console.access`.
    #[doc(hidden)]
    pub fn console_access(&self) -> ConsoleAccess {
        let given = self.entries().get(ACCESS).map_or("", |text| text.trim());
        let mut levels = [ConsoleAccess::Read, ConsoleAccess::Write].into_iter();
        let named = levels.find(|level| level.name().eq_ignore_ascii_case(given));
        named.unwrap_or(ConsoleAccess::Overview)
    }

    /// `http.console.principal`.
    #[doc(hidden)]
    pub fn console_principal(&self) -> Option<&str> {
        let given = self.entries().get(PRINCIPAL).map(|text| text.trim());
        given.filter(|text| !text.is_empty())
    }

    /// A console that reads or writes needs a principal exactly if there is an authorizer.
    pub(crate) fn judge_console(&self, config: &BrokerConfig, findings: &mut Findings) {
        let access = self.console_access();
        if access == ConsoleAccess::Overview {
            return;
        }
        if config.http_listeners.is_empty() {
            let warning = format!("{ACCESS} has no effect without http.listeners");
            return findings.warnings.push(warning);
        }
        let switch = format!("{ACCESS}={}", access.name());
        let given = self.console_principal();
        let refusal = principal_refusal(config, "console", &switch, PRINCIPAL, given);
        findings.refusals.extend(refusal);
    }
}

/// What is wrong with the principal in `key` for a `service` that the setting `switch` has turned on.
pub(crate) fn principal_refusal(
    config: &BrokerConfig,
    service: &str,
    switch: &str,
    key: &str,
    given: Option<&str>,
) -> Option<String> {
    let is_principal = |text: &str| {
        let (kind, name) = text.split_once(':').unwrap_or_default();
        !kind.is_empty() && !name.is_empty()
    };
    Some(match (given, &config.authorizer) {
        (None, Some(_)) => format!(
            "with an authorizer, {switch} needs {key}: set it to the principal whose ACLs apply to \
             the {service}, such as User:{service}"
        ),
        (Some(_), None) => format!(
            "{key} restricts nothing without authorizer.class.name: configure an authorizer, or \
             remove the {service}'s principal"
        ),
        (Some(text), _) if !is_principal(text) => format!("{key}: User:NAME is expected"),
        _ => return None,
    })
}
