//! The shape of a line in the table of rights.

use highwater_cluster::acls::{Operation, ResourceType};
use highwater_network::ListenerKind;

/// What a request needs a right for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// To be handled at all.
    Request,
    /// To be handled on a controller's listener.
    OnController,
    /// To be handled from this version on, which only brokers send.
    FromVersion(i16),
    /// To do what the API does to a resource that it names.
    Entry,
    /// To be told of a resource, or more about it.
    See,
    /// To have a missing topic created.
    AutoCreate,
    /// To do what is reserved for the cluster's nodes: fetch with a replica id, or change a controller's log levels.
    AsReplica,
    /// To get a producer id without a transactional id. The right on any one topic will do.
    AnyTopic,
}

/// An operation on a type of resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Right {
    /// When it is needed.
    pub purpose: Purpose,
    pub operation: Operation,
    pub resource_type: ResourceType,
    /// An operation on the cluster that does as well. It is asked for first, and its denial is not logged.
    pub or_on_cluster: Option<Operation>,
}

/// The rights of one API.
#[derive(Debug)]
pub struct Line {
    pub key: i16,
    /// Kafka's name of the API, without "Request".
    pub api: &'static str,
    /// In the order in which they are asked for; none for an API that is open to every client.
    pub rights: &'static [Right],
}

impl Line {
    /// The right on the cluster without which the handler does not run.
    pub fn for_request(&self, listener: ListenerKind, version: i16) -> Option<&'static Right> {
        self.rights.iter().find(|right| match right.purpose {
            Purpose::Request => true,
            Purpose::OnController => listener == ListenerKind::Controller,
            Purpose::FromVersion(first) => version >= first,
            _ => false,
        })
    }

    pub(crate) fn right(
        &self,
        purpose: Purpose,
        resource_type: ResourceType,
    ) -> Option<&'static Right> {
        let mut rights = self.rights.iter();
        rights.find(|right| right.purpose == purpose && right.resource_type == resource_type)
    }
}
