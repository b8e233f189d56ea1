//! Requests that may only go to a controller with an authorizer.
//!
//! A broker leaves it to the controller to judge what it forwards, so it must know that the controller does. What it
//! learns holds for one process only, and a request may wait through a restart or a failover. So the question is asked
//! on each connection, and the request goes over that same connection or not at all.

use highwater_wire::client::{Client, ClientError, ConnectionMark, PinnedConnection};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::DescribeAclsRequest;
use kafka_protocol::protocol::{Request, StrBytes};
use parking_lot::Mutex;

/// Kafka's codes in a filter of ACLs.
const ANY: i8 = 1;
const LITERAL: i8 = 3;

/// The latest connection whose controller was found to have an authorizer.
#[derive(Default)]
pub(super) struct Judge(Mutex<Option<ConnectionMark>>);

impl Judge {
    /// Sends `request` if the controller behind `client` has an authorizer; `None` if it has not.
    pub(super) async fn call<R: Request>(
        &self,
        client: &Client,
        request: &R,
    ) -> Result<Option<R::Response>, ClientError> {
        let connection = client.pinned().await?;
        if !self.has_authorizer(&connection).await? {
            return Ok(None);
        }
        connection.call(request).await.map(Some)
    }

    /// Whether the controller at the other end of `connection` has an authorizer.
    pub(super) async fn has_authorizer(
        &self,
        connection: &PinnedConnection,
    ) -> Result<bool, ClientError> {
        if self.0.lock().as_ref() != Some(&connection.mark()) {
            // Apache Kafka's controllers and those of every release answer this, whether they are active or not.
            let no_acls = DescribeAclsRequest::default()
                .with_resource_type_filter(ANY)
                .with_resource_name_filter(Some(StrBytes::default()))
                .with_pattern_type_filter(LITERAL)
                .with_operation(ANY)
                .with_permission_type(ANY);
            let answer = connection.call(&no_acls).await?;
            if answer.error_code == ResponseError::SecurityDisabled.code() {
                return Ok(false);
            }
            *self.0.lock() = Some(connection.mark());
        }
        Ok(true)
    }
}
