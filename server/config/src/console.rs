//! What the console may do, and as whom.

use crate::BrokerConfig;
use crate::error::Findings;
use crate::layers::Layers;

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

pub(crate) fn access(layers: &Layers<'_>) -> ConsoleAccess {
    let given = layers.text(ACCESS).map_or("", str::trim);
    let mut levels = [ConsoleAccess::Read, ConsoleAccess::Write].into_iter();
    let named = levels.find(|level| level.name().eq_ignore_ascii_case(given));
    named.unwrap_or(ConsoleAccess::Overview)
}

pub(crate) fn principal(layers: &Layers<'_>) -> Option<String> {
    let given = layers.text(PRINCIPAL).map(str::trim);
    given.filter(|text| !text.is_empty()).map(str::to_owned)
}

impl BrokerConfig {
    /// A console that reads or writes needs a principal exactly if there is an authorizer.
    pub(crate) fn judge_console(&self, findings: &mut Findings) {
        let access = self.http_console_access;
        if access == ConsoleAccess::Overview {
            return;
        }
        if self.http_listeners.is_empty() {
            let warning = format!("{ACCESS} has no effect without http.listeners");
            return findings.warnings.push(warning);
        }
        let switch = format!("{ACCESS}={}", access.name());
        let given = self.http_console_principal.as_deref();
        let refusal = principal_refusal(self, "console", &switch, PRINCIPAL, given);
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
