//! JAAS keys and sections under a misspelt name. The listener that they were meant for falls back on the JAAS file, or
//! on its section `KafkaServer`, and so lets other users in.

use highwater_host::java::SystemProperties;
use highwater_security::sasl::JaasFile;
use strsim::levenshtein;

use super::{Protection, is_near, mechanism_in};
use crate::error::Findings;
use crate::keys;
use crate::security::{JAAS_CONFIG, listener_prefix};
use crate::stray_keys::listener_names;

const SERVER: &str = "KafkaServer";

/// A listener, and the name of a key or section that it would read if there were one.
type Missing<'a> = (&'a str, String);

impl Protection<'_> {
    /// Refuses a JAAS file that cannot be read, and a key or section that nobody reads while a listener lacks its own.
    pub(super) fn judge_jaas_names(&self, findings: &mut Findings) {
        let missing_keys = self.missing_jaas_keys();
        let path = self.config.security.jaas_file.as_ref();
        let Some(path) = path.filter(|_| !missing_keys.is_empty()) else {
            return;
        };
        let file = match JaasFile::read(path, &SystemProperties::of_process()) {
            Ok(file) => file,
            Err(error) => {
                findings.refusals.push(error.to_string());
                return;
            }
        };
        let path = path.display();
        for key in self.unread_jaas_keys() {
            if let Some((listener, right)) = nearest(key, &missing_keys)
                && !self.may_be_for_brokers(listener_in(key), listener)
            {
                findings.refusals.push(format!(
                    "{key} has no effect, so the users in {path} would be accepted on the listener {listener}: \
                     rename the key to {right}, or remove it"
                ));
            }
        }
        let mut missing_sections: Vec<Missing<'_>> = (missing_keys.iter())
            .map(|(listener, _)| (*listener, format!("{}.{SERVER}", listener.to_lowercase())))
            .filter(|(_, own)| file.section_names().all(|name| name != own))
            .collect();
        missing_sections.dedup();
        for section in file.section_names() {
            let Some((listener, right)) = nearest(section, &missing_sections) else {
                return;
            };
            if section.eq_ignore_ascii_case(right)
                || (self.is_unread_section(section) && !self.may_be_for_brokers(section, right))
            {
                findings.refusals.push(format!(
                    "the section {section} of {path} has no effect, so the users in the {SERVER} section would be \
                     accepted on the listener {listener}: rename the section to {right}, or remove it"
                ));
            }
        }
    }

    /// The key of each mechanism that is served without a `sasl.jaas.config`.
    fn missing_jaas_keys(&self) -> Vec<Missing<'_>> {
        let mut missing = Vec::new();
        for (name, listener) in &self.config.security.listeners {
            let mechanisms = listener.mechanisms.iter();
            for served in mechanisms.filter(|it| !it.settings.0.contains_key(JAAS_CONFIG)) {
                let mechanism = served.mechanism.name().to_ascii_lowercase();
                let key = format!("{}{mechanism}.{JAAS_CONFIG}", listener_prefix(name));
                missing.push((name.as_str(), key));
            }
        }
        missing
    }

    /// The keys that look like a listener's `sasl.jaas.config`, and that no node with these entries reads.
    fn unread_jaas_keys(&self) -> impl Iterator<Item = &str> {
        (self.entries.keys())
            .map(|name| keys::without_value(name))
            .filter(|name| name.starts_with("listener") && name.ends_with(JAAS_CONFIG))
            .filter(|name| self.well_formed(name).is_none() || mechanism_in(name).is_none())
    }

    /// A controller may share its files with brokers whose listeners it does not know.
    fn may_be_for_brokers(&self, written: &str, right: &str) -> bool {
        !self.config.quorum.roles.broker && !is_near(&written.to_lowercase(), &right.to_lowercase())
    }

    /// Whether a section looks like a listener's, and no node with these entries reads it.
    fn is_unread_section(&self, section: &str) -> bool {
        section.rsplit_once('.').is_some_and(|(listener, rest)| {
            let is_read = rest == SERVER && listener_names(self.entries).contains(listener);
            !is_read && is_near(&rest.to_lowercase(), &SERVER.to_lowercase())
        })
    }
}

/// The word of a key that stands where a listener's name does.
fn listener_in(key: &str) -> &str {
    key.split('.').nth(2).unwrap_or_default()
}

fn nearest<'a>(written: &str, missing: &'a [Missing<'a>]) -> Option<&'a Missing<'a>> {
    let written = written.to_lowercase();
    (missing.iter()).min_by_key(|(_, right)| levenshtein(&written, &right.to_lowercase()))
}
