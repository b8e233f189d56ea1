//! The requests that go to the active controller, and how each is refused by a controller that is not active.

use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    AllocateProducerIdsRequest, AlterPartitionReassignmentsRequest, AlterPartitionRequest,
    AssignReplicasToDirsRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest,
    ControllerRegistrationRequest, CreateTopicsRequest, DescribeAclsRequest, ElectLeadersRequest,
    EnvelopeRequest, IncrementalAlterConfigsRequest,
};
use kafka_protocol::protocol::Request;

pub trait ControllerRequest: Request {
    /// Kafka's name of the API, without "Request".
    const NAME: &'static str;

    /// Whether the response says that another controller is to be asked.
    fn is_not_controller(response: &Self::Response) -> bool;

    /// Whether the response says that this node may not act as a member of the cluster.
    fn lacks_cluster_action(_: &Self::Response) -> bool {
        false
    }
}

fn is_not_controller(error_code: i16) -> bool {
    error_code == ResponseError::NotController.code()
}

macro_rules! controller_requests {
    ($($name:literal $request:ty;)*) => {
        $(impl ControllerRequest for $request {
            const NAME: &'static str = $name;

            fn is_not_controller(response: &Self::Response) -> bool {
                is_not_controller(response.error_code)
            }

            fn lacks_cluster_action(response: &Self::Response) -> bool {
                response.error_code == ResponseError::ClusterAuthorizationFailed.code()
            }
        })*
    };
}

controller_requests! {
    "BrokerRegistration" BrokerRegistrationRequest;
    "ControllerRegistration" ControllerRegistrationRequest;
    "BrokerHeartbeat" BrokerHeartbeatRequest;
    "BrokerHeartbeat" highwater_wire::messages::BrokerHeartbeatRequest;
    "AlterPartition" AlterPartitionRequest;
    "AllocateProducerIds" AllocateProducerIdsRequest;
    "AssignReplicasToDirs" AssignReplicasToDirsRequest;
    "DescribeAcls" DescribeAclsRequest;
    "Envelope" EnvelopeRequest;
    "AlterPartitionReassignments" AlterPartitionReassignmentsRequest;
    "ElectLeaders" ElectLeadersRequest;
}

impl ControllerRequest for CreateTopicsRequest {
    const NAME: &'static str = "CreateTopics";

    fn is_not_controller(response: &Self::Response) -> bool {
        let mut topics = response.topics.iter();
        topics.any(|topic| is_to_be_repeated(topic.error_code))
    }
}

impl ControllerRequest for IncrementalAlterConfigsRequest {
    const NAME: &'static str = "IncrementalAlterConfigs";

    fn is_not_controller(response: &Self::Response) -> bool {
        let mut resources = response.responses.iter();
        resources.any(|resource| is_to_be_repeated(resource.error_code))
    }
}

/// A node only wants its change to be made, so it also asks again when the outcome is unknown.
fn is_to_be_repeated(error_code: i16) -> bool {
    is_not_controller(error_code) || error_code == ResponseError::RequestTimedOut.code()
}
