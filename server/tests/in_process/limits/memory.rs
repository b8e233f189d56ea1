//! What a broker still serves when its allocator says that the memory is full.

use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use super::*;

const MEMORY: usize = 256 * MIB;
const COORDINATOR_NOT_AVAILABLE: i16 = 15;

/// The bytes that are allocated.
struct Measured(AtomicUsize);

impl highwater_host::Host for Measured {
    fn memory_limit(&self) -> Option<u64> {
        Some(MEMORY as u64)
    }

    fn allocated_bytes(&self) -> Option<usize> {
        Some(self.0.load(Relaxed))
    }
}

/// The one member of a classic group joins, and gets an assignment of so many bytes. Returns the error of that.
fn rebalance(client: &mut Client, member_id: &mut StrBytes, bytes: usize) -> i16 {
    let protocol = join_group_request::JoinGroupRequestProtocol::default().with_name(text("p"));
    let join = JoinGroupRequest::default()
        .with_group_id(text("g").into())
        .with_member_id(member_id.clone())
        .with_session_timeout_ms(600_000)
        .with_rebalance_timeout_ms(600_000)
        .with_protocol_type(text("t"))
        .with_protocols(vec![protocol]);
    let joined = client.call(&join, 3);
    assert_eq!(joined.error_code, 0);
    *member_id = joined.member_id;
    let assignment = sync_group_request::SyncGroupRequestAssignment::default()
        .with_member_id(member_id.clone())
        .with_assignment(vec![0; bytes].into());
    let sync = SyncGroupRequest::default()
        .with_group_id(join.group_id)
        .with_generation_id(joined.generation_id)
        .with_member_id(member_id.clone())
        .with_assignments(vec![assignment]);
    client.call(&sync, 3).error_code
}

#[test]
fn a_full_broker_takes_a_rebalance_that_adds_nothing_and_a_shorter_retention() {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};

    let host = Arc::new(Measured(0.into()));
    let node = node_on(host.clone(), &[]).with_coordinators();
    node.create_topic("t", 1, &[]);
    let (mut client, mut member_id) = (node.connect(), text(""));
    assert_eq!(rebalance(&mut client, &mut member_id, 1000), 0);

    host.0.store(MEMORY / 10 * 9, Relaxed);
    // So large a request has the memory measured.
    assert_eq!(
        rebalance(&mut client, &mut member_id, 2 * MIB),
        COORDINATOR_NOT_AVAILABLE
    );
    assert_eq!(rebalance(&mut client, &mut member_id, 1000), 0);
    let setting = AlterableConfig::default()
        .with_name(text("retention.ms"))
        .with_value(Some(text("1000")));
    let resource = AlterConfigsResource::default()
        .with_resource_type(2)
        .with_resource_name(text("t"));
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(vec![resource.with_configs(vec![setting])]);
    assert_eq!(client.call(&request, 1).responses[0].error_code, 0);
}
