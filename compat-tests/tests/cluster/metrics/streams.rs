//! The metrics of Streams groups are those of what their members have done.

use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::groups::coordinator;
use compat_tests::process::eventually;
use compat_tests::raw::{Batch, StreamsMember, code, counting_topology};

use super::page::{Page, expect};
use super::with_http;
use crate::support::{LONG, produce};

const GROUPS: &str = "kafka_server_group_coordinator_metrics";

#[test]
fn streams_groups_are_counted_by_state_and_have_a_lag() {
    let options = ClusterOptions::new()
        .set("group.streams.initial.rebalance.delay.ms", 0)
        .set("group.streams.max.session.timeout.ms", 3_600_000)
        .set("group.streams.session.timeout.ms", 3_600_000);
    let (options, ports) = with_http(options, &[1, 2, 3]);
    let all = Vec::from_iter(ports.values().copied());
    let on_one = |name: &str, label: &str| {
        expect(
            &all,
            &format!("{GROUPS}_{name}"),
            &[label],
            &[0.0, 0.0, 1.0],
        );
    };
    for_highwater_cluster(&options, |cluster| {
        let mut member = StreamsMember::new("g", "member", counting_topology("g", "words"));
        let mut connection = eventually(Cluster::PATIENCE, "a member joins", || {
            let mut connection = coordinator::connect(cluster.address(1).unwrap(), "g").ok()?;
            let reply = member.heartbeat(&mut connection).unwrap();
            (reply.error_code == code::NONE).then_some(connection)
        });
        on_one("group_count", "streams");
        on_one("streams_group_count", "NotReady");

        cluster.create_topic("words", &[&[1, 2, 3]], &[]);
        let (mut leader, batch) = (cluster.connect(1).unwrap(), Batch::small(20).encode());
        let written = produce(&mut leader, "words", -1, LONG, batch);
        assert_eq!(written.error_code, code::NONE);
        member.join(&mut connection).unwrap();
        let committed = member.commit(&mut connection, "words", 0, 8).unwrap();
        assert_eq!(committed, code::NONE);
        on_one("streams_group_count", "Stable");
        let group = [r#"consumergroup="g""#];
        expect(&all, "kafka_consumergroup_lag", &group, &[12.0]);
        expect(&all, "kafka_consumergroup_members", &group, &[1.0]);
        let name = format!("{GROUPS}_streams_group_rebalance_count_total");
        let counts = all.iter().map(|port| Page::of(*port).one(&name, &[]));
        assert_eq!(counts.filter(|count| *count > 0.0).count(), 1);

        member.leave(&mut connection).unwrap();
        on_one("streams_group_count", "Empty");
    });
}
