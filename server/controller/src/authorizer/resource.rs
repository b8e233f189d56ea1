//! What a right is needed on, and what goes with each type of it.

use highwater_cluster::acls::{CLUSTER_NAME, ResourceType};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

/// A resource that a request names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Resource<'a> {
    /// A topic, whether or not it exists.
    Topic(&'a str),
    Group(&'a str),
    Cluster,
    TransactionalId(&'a str),
}

impl<'a> Resource<'a> {
    pub(crate) fn type_and_name(self) -> (ResourceType, &'a str) {
        match self {
            Self::Topic(name) => (ResourceType::Topic, name),
            Self::Group(name) => (ResourceType::Group, name),
            Self::Cluster => (ResourceType::Cluster, CLUSTER_NAME),
            Self::TransactionalId(name) => (ResourceType::TransactionalId, name),
        }
    }

    pub(crate) fn denial(self) -> ResponseError {
        match self {
            Self::Topic(_) => ResponseError::TopicAuthorizationFailed,
            Self::Group(_) => ResponseError::GroupAuthorizationFailed,
            Self::Cluster => ResponseError::ClusterAuthorizationFailed,
            Self::TransactionalId(_) => ResponseError::TransactionalIdAuthorizationFailed,
        }
    }
}

/// Every type of resource, with its name in the audit log and in metrics.
pub(crate) const TYPES: [(ResourceType, &str); 6] = [
    (ResourceType::Topic, "Topic"),
    (ResourceType::Group, "Group"),
    (ResourceType::Cluster, "Cluster"),
    (ResourceType::TransactionalId, "TransactionalId"),
    (ResourceType::DelegationToken, "DelegationToken"),
    (ResourceType::User, "User"),
];

pub(crate) fn type_name(resource_type: ResourceType) -> &'static str {
    let found = TYPES.iter().find(|(each, _)| *each == resource_type);
    found.map_or("Unknown", |(_, name)| name)
}

/// Kafka's error message for a denial; `None` for any other error.
pub fn denial_text(error: ResponseError) -> Option<StrBytes> {
    Some(StrBytes::from_static_str(match error {
        ResponseError::TopicAuthorizationFailed => "Topic authorization failed.",
        ResponseError::GroupAuthorizationFailed => "Group authorization failed.",
        ResponseError::ClusterAuthorizationFailed => "Cluster authorization failed.",
        ResponseError::TransactionalIdAuthorizationFailed => {
            "Transactional Id authorization failed."
        }
        _ => return None,
    }))
}
