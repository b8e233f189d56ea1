//! Which limit a client has, and with whom it shares it.

use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaKind {
    /// Bytes of Produce requests a second.
    Produce,
    /// Bytes of Fetch responses a second.
    Fetch,
    /// Percent of one thread's time.
    Request,
    /// Partitions created or deleted a second.
    ControllerMutation,
}

impl QuotaKind {
    /// Every kind, in the order of its discriminant.
    pub const ALL: [Self; 4] = [
        Self::Produce,
        Self::Fetch,
        Self::Request,
        Self::ControllerMutation,
    ];

    /// The key under which a quota of this kind is set.
    pub fn key(self) -> &'static str {
        match self {
            Self::Produce => "producer_byte_rate",
            Self::Fetch => "consumer_byte_rate",
            Self::Request => "request_percentage",
            Self::ControllerMutation => "controller_mutation_rate",
        }
    }
}

/// What an entity says of the user, or of the client id. The order is that of precedence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Name {
    /// The user or client id with this name.
    Exact(String),
    /// Each that has no quota of its own, for itself.
    Default,
    /// The entity leaves this part out, so all share the quota.
    Absent,
}

/// A limit, and whether each user and each client id has it for itself.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Limit {
    pub(crate) value: f64,
    pub(crate) by_user: bool,
    pub(crate) by_client_id: bool,
}

/// All quotas of users and client ids.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct QuotaRules(BTreeMap<(QuotaKind, Name, Name), f64>);

impl QuotaRules {
    pub fn insert(&mut self, kind: QuotaKind, user: Name, client_id: Name, limit: f64) {
        self.0.insert((kind, user, client_id), limit);
    }

    /// Whether nobody has a quota.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The limit of the most specific entity that has one of this kind.
    pub(crate) fn limit(&self, kind: QuotaKind, user: &str, client_id: &str) -> Option<Limit> {
        let names = |name: &str| [Name::Exact(name.to_owned()), Name::Default, Name::Absent];
        names(user).into_iter().find_map(|user| {
            names(client_id).into_iter().find_map(|client_id| {
                let (by_user, by_client_id) = (user != Name::Absent, client_id != Name::Absent);
                let value = *self.0.get(&(kind, user.clone(), client_id))?;
                Some(Limit {
                    value,
                    by_user,
                    by_client_id,
                })
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Name::{Absent, Default, Exact};
    use super::*;

    #[test]
    fn the_most_specific_entity_wins_for_each_kind_by_itself() {
        let (user, client) = (|| Exact("a".into()), || Exact("c".into()));
        let weakest_first = [
            (Absent, Default),
            (Absent, client()),
            (Default, Absent),
            (Default, Default),
            (Default, client()),
            (user(), Absent),
            (user(), Default),
            (user(), client()),
        ];
        let mut rules = QuotaRules::default();
        rules.insert(QuotaKind::Fetch, Absent, Default, 99.0);
        assert_eq!(rules.limit(QuotaKind::Produce, "a", "c"), None);
        for ((user, client_id), value) in weakest_first.into_iter().zip(1..) {
            let expected = Limit {
                value: f64::from(value),
                by_user: user != Absent,
                by_client_id: client_id != Absent,
            };
            rules.insert(QuotaKind::Produce, user, client_id, expected.value);
            assert_eq!(rules.limit(QuotaKind::Produce, "a", "c"), Some(expected));
        }
        let value = |kind, user| rules.limit(kind, user, "c").map(|limit| limit.value);
        assert_eq!(value(QuotaKind::Fetch, "a"), Some(99.0));
        assert_eq!(value(QuotaKind::Produce, "b"), Some(5.0));
    }
}
