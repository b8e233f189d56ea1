//! Kafka's `StandardAuthorizer` (KIP-801): which rights each request needs, and whether its client has them.
//!
//! `TABLE` has the operations of every API. A handler names only a [`Resource`], and the [`Authorizer`] takes the
//! operation from the line of the request's API. What the table does not have is denied.

mod audit;
mod checks;
#[cfg(test)]
mod documentation;
mod resource;
mod right;
mod rule;
mod table;
#[cfg(test)]
mod tests;

pub use checks::Authorizer;
pub use highwater_cluster::acls::{Operation, ResourceType};
pub use resource::{Resource, denial_text};
pub use right::{Line, Purpose, Right};
pub use table::line;
