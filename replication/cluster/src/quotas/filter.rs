//! Which entities a DescribeClientQuotas request means.

use std::collections::BTreeMap;

use super::{CLIENT_ID, IP, QuotaEntity, USER};
use crate::error::ClusterError;

/// Kafka's match type for the entity with the given name.
pub const MATCH_EXACT: i8 = 0;
/// Kafka's match type for the default entity.
pub const MATCH_DEFAULT: i8 = 1;
/// Kafka's match type for every entity that has the type, also its default.
pub const MATCH_ANY: i8 = 2;

#[derive(Debug)]
pub struct QuotaFilter<'a> {
    /// By entity type, the name that [`QuotaEntity::name`] must give, or `None` for any.
    names: BTreeMap<&'a str, Option<Option<&'a str>>>,
    is_strict: bool,
}

impl<'a> QuotaFilter<'a> {
    /// The filter of `components`: entity type, match type and name. A strict one selects no entity with further types.
    ///
    /// # Errors
    /// When the components contradict themselves or each other.
    pub fn new(
        components: impl IntoIterator<Item = (&'a str, i8, Option<&'a str>)>,
        is_strict: bool,
    ) -> Result<Self, ClusterError> {
        let invalid = |text: &str| Err(ClusterError::InvalidRequest(text.to_owned()));
        let mut names = BTreeMap::new();
        for (entity_type, match_type, name) in components {
            if entity_type.is_empty() {
                return invalid("Invalid empty entity type.");
            }
            if names.contains_key(entity_type) {
                return invalid(&format!(
                    "Entity type {entity_type} cannot appear more than once in the filter."
                ));
            }
            if ![USER, CLIENT_ID, IP].contains(&entity_type) {
                return Err(ClusterError::UnsupportedVersion(format!(
                    "Unsupported entity type {entity_type}"
                )));
            }
            let wanted = match (match_type, name) {
                (MATCH_EXACT, Some(_)) | (MATCH_DEFAULT, None) => Some(name),
                (MATCH_ANY, None) => None,
                (MATCH_EXACT, None) => {
                    return invalid(
                        "Request specified MATCH_TYPE_EXACT, but set match string to null.",
                    );
                }
                (MATCH_DEFAULT, Some(_)) => {
                    return invalid(
                        "Request specified MATCH_TYPE_DEFAULT, but also specified a match string.",
                    );
                }
                (MATCH_ANY, Some(_)) => {
                    return invalid(
                        "Request specified MATCH_TYPE_SPECIFIED, but also specified a match string.",
                    );
                }
                _ => return invalid(&format!("Unknown match type {match_type}")),
            };
            names.insert(entity_type, wanted);
        }
        if names.contains_key(IP) && names.len() > 1 {
            return invalid(
                "Invalid entity filter component combination. IP filter component should not be used with user or \
                 clientId filter component.",
            );
        }
        Ok(Self { names, is_strict })
    }

    pub fn matches(&self, entity: &QuotaEntity) -> bool {
        let has = |(entity_type, wanted): (&&str, &Option<Option<&str>>)| {
            entity
                .name(entity_type)
                .is_some_and(|name| wanted.is_none_or(|wanted| wanted == name))
        };
        self.names.iter().all(has) && !(self.is_strict && entity.0.len() > self.names.len())
    }
}
